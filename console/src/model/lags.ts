// The lag of many groups at once. Each broker ranks its own, so this takes one request per broker.

import { amount, type RequestOf } from "../api/admin";
import { optional } from "../api/http";
import { loadGroupLags } from "../api/legacy";
import { describesEvery } from "../api/session";
import { mapConcurrently, sum } from "../lib/collections";
import { examples } from "../lib/format";
import { useQuery } from "../lib/query";
import { loadCluster } from "./cluster";
import { type Lag, loadListing, VERDICTS } from "./groups";

/** The most groups whose lag a page loads from each broker. */
export const GROUPS_PER_BROKER = 5000;

export interface GroupLag extends Lag {
  name: string;
  members: number;
  /** The first few, for display. */
  topics: string;
  lagMs?: number;
  verdict?: string;
  /** A share group's delayed records. */
  waiting: number;
  /** The lag of some partition is not known. */
  unknown: boolean;
}

/** Records in a delay or a backoff are not late, so they do not count when groups are ranked. */
export const dueLag = ({ lag, waiting = 0 }: Partial<GroupLag>) =>
  lag === undefined ? undefined : Math.max(0, lag - waiting);

export interface Lags {
  /** With the most lag first. */
  groups: GroupLag[];
  /** The highest lag in each topic, if it was requested. */
  topics: Map<string, Lag>;
  /** The numbers of groups that the brokers looked at, and that match the query. */
  checked: number;
  matching: number;
  /** False if a broker did not respond, ran out of time, or runs an earlier release. */
  complete: boolean;
}

type LagQuery = RequestOf<"list_group_lags">;

export async function loadLags(query: LagQuery): Promise<Lags> {
  const up = (await loadCluster()).brokers.filter((broker) => !broker.is_fenced);
  const responses = await mapConcurrently(up, ({ broker_id }) =>
    optional(loadGroupLags(broker_id, query)),
  );
  const parts = responses.flatMap((response) => response ?? []);
  const complete = parts.length === up.length && parts.every((part) => part.complete);

  const groups = new Map<string, GroupLag>(); // a group whose coordinator moves may come twice
  for (const g of parts.flatMap((part) => part.groups)) {
    groups.set(g.group_id, {
      name: g.group_id,
      members: g.members,
      topics: examples(g.topics, 2, g.topic_count),
      lag: amount(g.lag),
      partial: g.partial,
      lagMs: amount(g.lag_ms),
      verdict: VERDICTS.find((verdict) => g.states.includes(verdict)),
      waiting: Number(g.waiting),
      unknown: g.states.includes("unknown"),
    });
  }
  const topics = new Map<string, Lag>();
  for (const { name, lag, partial } of parts.flatMap((part) => part.topics)) {
    const other = topics.get(name);
    topics.set(name, {
      lag: Math.max(Number(lag), other?.lag ?? 0),
      partial: partial || other?.partial || !complete,
    });
  }
  return {
    groups: [...groups.values()].sort(
      (a, b) => (dueLag(b) ?? 0) - (dueLag(a) ?? 0) || a.name.localeCompare(b.name),
    ),
    topics,
    checked: sum(parts, (part) => part.checked_groups),
    matching: sum(parts, (part) => part.matching_groups),
    complete,
  };
}

export const useLags = (query: LagQuery) => useQuery(["lags", query], () => loadLags(query));

/** The groups that read a topic. `complete` says that every listed group was checked. */
async function loadReaders(topic: string) {
  const listed = await loadListing();
  const lags = await loadLags({ topic, max_groups: GROUPS_PER_BROKER });
  const complete = lags.complete && !listed.incomplete && lags.checked >= listed.groups.length;
  return { ...lags, complete };
}

/** The names of a topic's readers. It says "none" only if every group could be checked. */
export async function describeReaders(topic: string): Promise<string> {
  const { groups, matching, complete } = await loadReaders(topic);
  const names = examples(groups.map((group) => group.name).sort(), 10, matching);
  if (!complete) return `${names || "unknown"} (some groups could not be checked)`;
  if (await describesEvery("group")) return names || "none";
  return `${names || "unknown"} (some groups are hidden from you)`;
}
