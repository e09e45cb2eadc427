// Resetting a group's offsets: a plan to preview, and applying exactly that plan.

import { admin } from "../api/admin";
import { chunks } from "../lib/collections";
import { loadGroup } from "./groups";
import type { Listing } from "./members";
import {
  byTopic,
  ITEMS_PER_REQUEST,
  loadOffsets,
  loadTopics,
  type PartitionId,
  partitionName,
  withRanges,
} from "./topics";

export type Target = "earliest" | "latest" | "time" | "offset" | "shift";

export interface Step extends PartitionId {
  from?: bigint;
  to: bigint;
  /** Negative if records are read again. */
  skipped?: number;
  lag: number;
}

function clamp(value: bigint, low: bigint, high: bigint): bigint {
  if (value < low) return low;
  if (value > high) return high;
  return value;
}

/** `value` is a time in milliseconds, an offset or a distance. Results stay within the log. */
export async function planReset(
  group: string,
  topics: string[],
  only: number | undefined,
  target: Target,
  value: bigint,
): Promise<Step[]> {
  const current = new Map(
    (await loadGroup(group)).progress.map((p) => [partitionName(p), p.committed]),
  );
  const partitions = (await loadTopics(topics))
    .flatMap((topic) => topic.partitions)
    .filter((p) => p.partition === (only ?? p.partition));
  const atTime = target === "time" ? await loadOffsets(partitions, Number(value)) : undefined;
  return (await withRanges(partitions)).flatMap(({ topic, partition, start, end }) => {
    const name = partitionName({ topic, partition });
    if (start === undefined || end === undefined || atTime?.has(name) === false) {
      throw new Error(`The offsets of ${name} are not available. Try again when it has a leader.`);
    }
    const from = current.get(name);
    const wanted = {
      earliest: start,
      latest: end,
      time: atTime?.get(name) ?? end,
      offset: value,
      shift: from === undefined ? undefined : from + value,
    }[target];
    if (wanted === undefined) return [];
    const to = clamp(wanted, start, end);
    return [
      {
        topic,
        partition,
        from,
        to,
        skipped: from === undefined ? undefined : Number(to - from),
        lag: Number(end - to),
      },
    ];
  });
}

export async function applyReset({ name: group_id, type }: Listing, plan: Step[]): Promise<void> {
  for (const steps of chunks(plan, ITEMS_PER_REQUEST)) {
    if (type === "share") {
      const topics = byTopic(steps, (step) => ({
        partition_index: step.partition,
        start_offset: String(step.to),
      }));
      await admin("alter_share_group_offsets", {
        group_id,
        topics: topics.map(({ name, partitions }) => ({ topic_name: name, partitions })),
      });
    } else {
      const topics = byTopic(steps, (step) => ({
        partition_index: step.partition,
        committed_offset: String(step.to),
      }));
      await admin("offset_commit", { group_id, topics });
    }
  }
}
