// Which records the browser shows, as it is written in the URL.

import type { Position } from "../../api/records";
import { plural, timestamp } from "../../lib/format";
import { type Mode, newestDepth } from "../../model/feed";
import { Scan } from "../../model/scan";
import type { Topic } from "../../model/topics";

/** `from` is empty for the newest records, or `oldest`, `offset`, `time` or `live`. */
export type Selection = Record<"from" | "at" | "partition" | "q" | "in" | "uncommitted", string>;

export function selectionOf(params: URLSearchParams): Selection {
  const get = (name: string) => params.get(name) ?? "";
  return {
    from: get("from"),
    at: get("at"),
    partition: get("partition"),
    q: get("q"),
    in: get("in"),
    uncommitted: get("uncommitted"),
  };
}

export interface Plan {
  mode: Mode;
  /** Such as "from offset 12". */
  range: string;
  newScan: () => Scan;
}

/** A read cannot start while one of its partitions is offline, so those are left out. */
function readable(topic: Topic, chosen: string) {
  const numbers = (offline: boolean) =>
    topic.partitions.filter((p) => (p.state === "offline") === offline).map((p) => p.partition);
  if (chosen || topic.offline === 0 || topic.offline === topic.partitions.length)
    return { partitions: chosen || undefined };
  return { partitions: numbers(false).join(), omitted: numbers(true) };
}

export function planOf(
  topic: Topic,
  { from, at, partition, q, in: scope, uncommitted }: Selection,
): Plan {
  const filter = { text: q, scope };
  const { partitions, omitted } = readable(topic, partition);
  const common = {
    partitions,
    isolation: uncommitted ? "read_uncommitted" : undefined,
  };
  const plan = (mode: Mode, start: Position, range: string) => ({
    mode,
    range,
    newScan: () => new Scan(topic.name, { ...common, ...start }, filter, omitted),
  });
  if (from === "live") return plan("live", { from: "latest" }, "since the tail started");
  if (from === "offset" && at) return plan("forward", { from: at }, `from offset ${at}`);
  if (from === "time" && at) return plan("forward", { timestamp: at }, `since ${timestamp(at)}`);
  if (from) return plan("forward", { from: "earliest" }, "from the beginning");
  const last = newestDepth(partition ? 1 : topic.partitions.length, filter);
  return plan(
    "newest",
    { last },
    `in the last ${plural(last, "offset")} of ${partition ? "the" : "each"} partition`,
  );
}
