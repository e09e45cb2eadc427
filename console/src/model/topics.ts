// Topics, their partitions and their offsets.

import { adminUnchecked, check, offset } from "../api/admin";
import { optional } from "../api/http";
import { chunks, groupBy, max, sum } from "../lib/collections";
import { useQuery } from "../lib/query";

export interface PartitionId {
  topic: string;
  partition: number;
}

export interface Partition extends PartitionId {
  leader?: number;
  replicas: number[];
  isr: number[];
  /** Replicas that a move is adding. They do not count as missing. */
  adding: number[];
  state: "healthy" | "under-replicated" | "offline";
}

export interface Topic {
  name: string;
  id: string;
  internal: boolean;
  replicas: number;
  partitions: Partition[];
  offline: number;
  underReplicated: number;
}

export const EARLIEST = -2;
export const LATEST = -1;
/** Keeps a request below the broker's limit on its size, with names of any length. */
export const ITEMS_PER_REQUEST = 1000;

export const partitionName = ({ topic, partition }: PartitionId) => `${topic}/${partition}`;

/** Nests partitions under their topics, as Kafka's requests do. */
export function byTopic<P extends PartitionId, R>(
  partitions: readonly P[],
  entry: (partition: P) => R,
) {
  return Array.from(
    groupBy(partitions, (p) => p.topic),
    ([name, list]) => ({ name, partitions: list.map(entry) }),
  );
}

export async function loadReassignments() {
  const { topics } = check(
    await adminUnchecked("list_partition_reassignments", { timeout_ms: 1000 }),
  );
  return topics.flatMap(({ name, partitions }) =>
    partitions.map((p) => ({ ...p, topic: name, partition: p.partition_index })),
  );
}

/** Without `names`, all topics that the user may describe. */
export async function loadTopics(names?: string[]): Promise<Topic[]> {
  const { topics } = await adminUnchecked("metadata", {
    topics: names?.map((name) => ({ name })) ?? null,
    allow_auto_topic_creation: false,
  });
  const allInSync = topics.every((t) =>
    t.partitions.every((p) => p.isr_nodes.length >= p.replica_nodes.length),
  );
  const moves = allInSync ? [] : await optional(loadReassignments());
  const additions = new Map(moves?.map((move) => [partitionName(move), move.adding_replicas]));
  return topics.map((topic) => {
    if (names && topic.partitions.length === 0) check(topic);
    const name = topic.name ?? "";
    const partitions = topic.partitions.map(
      ({ partition_index, leader_id, replica_nodes: replicas, isr_nodes: isr }): Partition => {
        const id = { topic: name, partition: partition_index };
        const adding = additions.get(partitionName(id)) ?? [];
        const whole = replicas.every((broker) => isr.includes(broker) || adding.includes(broker));
        const state = leader_id < 0 ? "offline" : whole ? "healthy" : "under-replicated";
        return {
          ...id,
          leader: leader_id < 0 ? undefined : leader_id,
          replicas,
          isr,
          adding,
          state,
        };
      },
    );
    return {
      name,
      id: topic.topic_id,
      internal: topic.is_internal,
      replicas: max(partitions, (p) => p.replicas.length - p.adding.length) ?? 0,
      partitions: partitions.sort((a, b) => a.partition - b.partition),
      offline: partitions.filter((p) => p.state === "offline").length,
      underReplicated: partitions.filter((p) => p.state === "under-replicated").length,
    };
  });
}

/** For requests that identify a topic only by its name. */
export async function checkNotRecreated({ name, id }: Topic): Promise<void> {
  if ((await loadTopics([name]))[0]?.id === id) return;
  throw new Error(
    `Nothing was changed, because ${name} was deleted and created again. Reopen this dialog to review the new topic.`,
  );
}

export const useTopics = () => useQuery(["topics"], () => loadTopics());

/**
 * The offsets at a time, by partition name. A partition that is unavailable is left out, and
 * one without a record since that time has the value `undefined`.
 */
export async function loadOffsets(partitions: readonly PartitionId[], time: number) {
  const offsets = new Map<string, bigint | undefined>();
  for (const chunk of chunks(partitions, ITEMS_PER_REQUEST)) {
    const topics = byTopic(chunk, (p) => ({
      partition_index: p.partition,
      timestamp: String(time),
    }));
    for (const topic of (await adminUnchecked("list_offsets", { replica_id: -1, topics })).topics) {
      for (const p of topic.partitions.filter((p) => !p.error)) {
        offsets.set(
          partitionName({ topic: topic.name, partition: p.partition_index }),
          offset(p.offset),
        );
      }
    }
  }
  return offsets;
}

export interface Range {
  start?: bigint;
  end?: bigint;
  records?: number;
}

export async function withRanges<P extends PartitionId>(
  partitions: readonly P[],
): Promise<(P & Range)[]> {
  const [starts, ends] = await Promise.all([
    loadOffsets(partitions, EARLIEST),
    loadOffsets(partitions, LATEST),
  ]);
  return partitions.map((p) => {
    const [start, end] = [starts.get(partitionName(p)), ends.get(partitionName(p))];
    return {
      ...p,
      start,
      end,
      records: start === undefined || end === undefined ? undefined : Number(end - start),
    };
  });
}

export const useRanges = (topic: Topic) =>
  useQuery(["ranges", topic.id], () => withRanges(topic.partitions), 3000);

/** Undefined if a partition is unavailable. */
export function recordCount(ranges: Range[]): number | undefined {
  return ranges.every(({ records }) => records !== undefined)
    ? sum(ranges, ({ records }) => records)
    : undefined;
}
