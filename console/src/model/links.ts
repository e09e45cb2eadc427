// Cluster links and the lag of their mirrors. A total is unknown if any of its parts is.

import {
  admin,
  adminUnchecked,
  amount,
  CHANGE_TIMEOUT_MS,
  check,
  offset,
  type ResponseOf,
} from "../api/admin";
import { max, sum } from "../lib/collections";

type DescribedLink = ResponseOf<"describe_links">["links"][number];
type DescribedTopic = DescribedLink["topics"][number];

export interface Lag {
  lag?: number;
  lagMs?: number;
}

const isReadOnly = ({ state }: { state: string }) =>
  state !== "promoted" && state !== "failed-over";

function total(parts: readonly Lag[]): Lag {
  const known = (field: keyof Lag) => parts.every((part) => part[field] !== undefined);
  return {
    lag: known("lag") ? sum(parts, (p) => p.lag) : undefined,
    lagMs: known("lagMs") ? (max(parts, (p) => p.lagMs) ?? 0) : undefined,
  };
}

function toPartition(topic: DescribedTopic, p: DescribedTopic["partitions"][number]) {
  const end = offset(p.end_offset);
  const sourceEnd = offset(p.source_end_offset);
  const lag =
    end === undefined || sourceEnd === undefined ? undefined : Math.max(Number(sourceEnd - end), 0);
  return {
    topic: topic.name,
    partition: p.partition_index,
    state: p.faulted ? "faulted" : topic.state,
    detail: p.leader_id < 0 ? "No leader reported its state." : p.detail || undefined,
    end,
    sourceEnd,
    sourceAgeMs: amount(p.source_age_ms),
    lag: p.writable ? 0 : lag,
    lagMs: p.writable ? 0 : amount(p.lag_ms),
  };
}

function toMirror(topic: DescribedTopic) {
  const partitions = topic.partitions.map((p) => toPartition(topic, p));
  const detail = topic.detail || partitions.find((p) => p.detail)?.detail;
  return { name: topic.name, state: topic.state, detail, partitions, ...total(partitions) };
}

function toLink(link: DescribedLink) {
  const topics = link.topics.map(toMirror);
  const mirrors = topics.filter(isReadOnly);
  return {
    name: link.name,
    state: link.state,
    error: link.error,
    source: link.configs.find((c) => c.name === "bootstrap.servers")?.value?.replaceAll(",", ", "),
    syncAgeMs: amount(link.sync_age_ms),
    groups: link.synced_groups,
    settings: link.configs,
    notices: link.notices,
    topics,
    mirrors: mirrors.length,
    faulted: topics.filter((t) => t.state === "faulted").map((t) => t.name),
    ...total(mirrors),
  };
}

export type Link = ReturnType<typeof toLink>;
export type Mirror = ReturnType<typeof toMirror>;
export type MirrorPartition = ReturnType<typeof toPartition>;

/** A link's `error` is part of its state, and not a failure of the request. */
export async function loadLinks(name?: string): Promise<Link[]> {
  return check(
    await adminUnchecked("describe_links", { name, include_partitions: true }),
  ).links.map(toLink);
}

/** The name of the link that keeps a topic read-only, or "". */
export async function loadMirroringLink(topic: string): Promise<string> {
  const { links } = await adminUnchecked("describe_links", { topics: [topic] });
  return links.find((link) => link.topics.some(isReadOnly))?.name ?? "";
}

const PAUSE = 3;
const RESUME = 4;

export function setPaused(name: string, paused: boolean) {
  return admin("alter_link", {
    name,
    action: paused ? PAUSE : RESUME,
    timeout_ms: CHANGE_TIMEOUT_MS,
  });
}
