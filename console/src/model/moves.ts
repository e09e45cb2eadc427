// Partition reassignments and their progress.

import { admin, adminUnchecked, CHANGE_TIMEOUT_MS } from "../api/admin";
import { optional } from "../api/http";
import { groupBy, max, sum } from "../lib/collections";
import { fromEachBroker } from "./cluster";
import { BROKER, configValues } from "./configs";
import {
  byTopic,
  ITEMS_PER_REQUEST,
  loadReassignments,
  type PartitionId,
  partitionName,
} from "./topics";

export interface Move extends PartitionId {
  from: number[];
  to: number[];
  /** Bytes that the new replicas have, and need. */
  copied: number;
  total: number;
  /** New replicas whose broker does not respond. */
  waitsFor: number[];
}

export const PAUSED_KEY = "moves.paused";

async function loadReplicaSizes(partitions: PartitionId[]) {
  const named = byTopic(partitions, (p) => p.partition).map(({ name, partitions }) => ({
    topic: name,
    partitions,
  }));
  const topics = partitions.length > ITEMS_PER_REQUEST ? null : named;
  const responses = await fromEachBroker(async (broker) => ({
    broker,
    ...(await adminUnchecked("describe_log_dirs", { topics }, broker)),
  }));
  const replicas = responses.flatMap(({ broker, results }) =>
    results
      .flatMap((dir) => dir.topics)
      .flatMap(({ name, partitions }) =>
        partitions
          .filter((p) => !p.is_future_key)
          .map((p) => ({
            broker,
            topic: name,
            partition: p.partition_index,
            size: Number(p.partition_size),
          })),
      ),
  );
  return {
    responding: responses.map(({ broker }) => broker),
    sizes: groupBy(replicas, partitionName),
  };
}

export async function loadMoves() {
  const [list, settings] = await Promise.all([
    loadReassignments(),
    optional(configValues(BROKER, "", [PAUSED_KEY, "moves.bytes.per.second"])),
  ]);
  const { responding, sizes } = await loadReplicaSizes(list);
  const moves = list.map(
    ({
      topic,
      partition,
      replicas,
      adding_replicas: adding,
      removing_replicas: removing,
    }): Move => {
      const copies = sizes.get(partitionName({ topic, partition })) ?? [];
      return {
        topic,
        partition,
        from: replicas.filter((broker) => !adding.includes(broker)),
        to: replicas.filter((broker) => !removing.includes(broker)),
        copied: sum(copies, ({ broker, size }) => (adding.includes(broker) ? size : 0)),
        total: (max(copies, ({ size }) => size) ?? 0) * adding.length,
        waitsFor: adding.filter((broker) => !responding.includes(broker)),
      };
    },
  );
  return { moves, paused: settings?.[0] === "true", limit: settings && Number(settings[1] ?? 0) };
}

/** Null cancels the partition's move. */
export async function reassign(partition: PartitionId, replicas: number[] | null): Promise<void> {
  const topics = byTopic([partition], (p) => ({ partition_index: p.partition, replicas }));
  await admin("alter_partition_reassignments", { topics, timeout_ms: CHANGE_TIMEOUT_MS });
}
