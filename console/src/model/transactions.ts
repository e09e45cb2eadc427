// Transactions, as their coordinators and their partitions know them.

import { admin, adminUnchecked, amount, check, offset } from "../api/admin";
import { hasCode, optional } from "../api/http";
import { chunks } from "../lib/collections";
import { byTopic, ITEMS_PER_REQUEST, type PartitionId } from "./topics";

export interface Transaction {
  id: string;
  state: string;
  producerId: string;
  /** These are missing for a transaction that was listed, but not described. */
  epoch?: number;
  timeoutMs?: number;
  startedMs?: number;
  openMs?: number;
  partitions: PartitionId[];
}

/** The most transactions that the page describes. The open ones come first. */
const DESCRIBED_MAX = 3 * ITEMS_PER_REQUEST;

const isOpen = (state: string) => /^(Ongoing|Prepare)/.test(state);

export async function loadTransactions() {
  const listed = await adminUnchecked("list_transactions", {});
  if (listed.transaction_states.length === 0) check(listed);
  const all = listed.transaction_states.sort(
    (a, b) => Number(isOpen(b.transaction_state)) - Number(isOpen(a.transaction_state)),
  );
  const transactions: Transaction[] = all.slice(DESCRIBED_MAX).map((t) => ({
    id: t.transactional_id,
    state: t.transaction_state,
    producerId: t.producer_id,
    partitions: [],
  }));
  let incomplete = listed.error;
  for (const ids of chunks(
    all.slice(0, DESCRIBED_MAX).map((t) => t.transactional_id),
    ITEMS_PER_REQUEST,
  )) {
    for (const t of (await adminUnchecked("describe_transactions", { transactional_ids: ids }))
      .transaction_states) {
      incomplete ??= t.error;
      if (t.error) continue;
      const started = isOpen(t.transaction_state) ? amount(t.transaction_start_time_ms) : undefined;
      transactions.push({
        id: t.transactional_id,
        state: t.transaction_state,
        producerId: t.producer_id,
        epoch: t.producer_epoch,
        timeoutMs: t.transaction_timeout_ms,
        startedMs: started,
        openMs: started && Math.max(Date.now() - started, 0),
        partitions: t.topics.flatMap(({ topic, partitions }) =>
          partitions.map((partition) => ({ topic, partition })),
        ),
      });
    }
  }
  return { transactions, incomplete };
}

/** Fences the producer, which aborts its open transaction, unless that is a later one by now. */
export async function abortTransaction({ id, timeoutMs, startedMs }: Transaction): Promise<void> {
  const described = await admin("describe_transactions", { transactional_ids: [id] });
  const now = check(described.transaction_states[0]);
  if (now.transaction_state !== "Ongoing" || amount(now.transaction_start_time_ms) !== startedMs) {
    throw new Error(
      `This transaction of ${id} has already ended, and may have committed. The producer was not fenced.`,
    );
  }
  await admin("init_producer_id", {
    transactional_id: id,
    transaction_timeout_ms: timeoutMs,
  }).catch((error) => {
    if (!hasCode(error, "CONCURRENT_TRANSACTIONS")) throw error; // that one means it is ending
  });
}

export interface OpenTransaction extends PartitionId {
  first: bigint;
  /** The transactional id, or else the producer id. */
  owner: string;
}

export async function loadOpenTransactions(partitions: PartitionId[]): Promise<OpenTransaction[]> {
  if (partitions.length === 0) return [];
  const topics = byTopic(partitions.slice(0, ITEMS_PER_REQUEST), (p) => p.partition).map((t) => ({
    name: t.name,
    partition_indexes: t.partitions,
  }));
  const open = (await adminUnchecked("describe_producers", { topics })).topics.flatMap((topic) =>
    topic.partitions.flatMap((p) =>
      p.active_producers.flatMap((producer) => {
        const first = offset(producer.current_txn_start_offset);
        return first === undefined
          ? []
          : [
              {
                topic: topic.name,
                partition: p.partition_index,
                first,
                producer: producer.producer_id,
              },
            ];
      }),
    ),
  );
  if (open.length === 0) return [];
  const listed = await optional(
    adminUnchecked("list_transactions", { producer_id_filters: open.map((t) => t.producer) }),
  );
  const ids = new Map(
    listed?.transaction_states.map((t) => [
      t.producer_id,
      `transactional id ${t.transactional_id}`,
    ]),
  );
  return open.map((t) => ({ ...t, owner: ids.get(t.producer) ?? `producer ${t.producer}` }));
}
