// Finds the partitions of a key. Clients hash keys differently, and partitions can be added, so
// the topic's records decide.

import { isDenied } from "../api/http";
import { bytesOf, type Position, readPage } from "../api/records";
import type { Bytes } from "../decode/bytes";
import { PARTITIONERS } from "../decode/partitioners";
import { plural } from "../lib/format";
import { PAGE_RECORDS, rowSize } from "./scan";
import { loadTopics } from "./topics";

const RECORDS_MAX = 200_000;
const BYTES_MAX = 64 << 20;

export interface Placement {
  /** Undefined leaves the choice to the broker. */
  partitions: (number | undefined)[];
  /** How they were chosen, unless the key was simply found. */
  note?: string;
}

async function survey(topic: string, key: Bytes, count: number, signal?: AbortSignal) {
  /** By partition: the timestamp of the key's last value. */
  const found = new Map<number, number>();
  let fitting = PARTITIONERS;
  let position: Position = { from: "earliest", isolation: "read_uncommitted" };
  let [records, bytes, keys, complete] = [0, 0, 0, false];
  while (!complete && records < RECORDS_MAX && bytes < BYTES_MAX) {
    const page = await readPage(topic, { ...position, limit: PAGE_RECORDS }, signal);
    const offline = page.warnings.find(({ skipped }) => skipped === undefined);
    if (offline) throw new Error(`Partition ${offline.partition} is unavailable.`);
    for (const record of page.records) {
      bytes += rowSize({ record });
      const other = record.value !== null && bytesOf(record, "key");
      if (!other) continue;
      if (other.length === key.length && other.every((byte, i) => byte === key[i]))
        found.set(record.partition, Number(record.timestamp));
      if (other.length === 0) continue; // librdkafka sends these anywhere
      fitting = fitting.filter(({ hash }) => hash(other) % count === record.partition);
      keys++;
    }
    records += page.records.length;
    position = { cursor: page.cursor };
    complete = page.at_end;
  }
  const newestFirst = [...found].sort(([, a], [, b]) => b - a).map(([partition]) => partition);
  return { found: newestFirst, fitting: keys > 0 ? fitting : [], records, complete };
}

async function place(
  topic: string,
  key: Bytes,
  tombstone: boolean,
  signal?: AbortSignal,
): Promise<Placement> {
  const count = (await loadTopics([topic]))[0]?.partitions.length ?? 0;
  if (count === 1) return { partitions: [0] };
  const { found, fitting, records, complete } = await survey(topic, key, count, signal);
  if (complete && found.length > 0) return { partitions: tombstone ? found : found.slice(0, 1) };
  const searched = complete
    ? "The key was not in the topic."
    : `Only the first ${plural(records, "record")} were searched.`;
  if (!complete && new Set(fitting.map(({ hash }) => hash(key) % count)).size > 1)
    throw new Error(`${searched} They fit several partitioners, which disagree on this key.`);
  const [partitioner] = fitting;
  if (partitioner)
    return {
      partitions: [partitioner.hash(key) % count],
      note: `${searched} The topic's keys are partitioned as by ${partitioner.client}.`,
    };
  if (complete) return { partitions: [undefined], note: searched };
  throw new Error(`${searched} They follow no single partitioner.`);
}

/** A tombstone goes to every partition that has the key, and a value to the latest one. */
export const placeKey: typeof place = (topic, key, tombstone, signal) =>
  place(topic, key, tombstone, signal).catch((error: Error) => {
    if (!tombstone && isDenied(error))
      return { partitions: [undefined], note: "The topic could not be searched for the key." };
    throw new Error(`Cannot find the key's partition. ${error.message} Enter a partition.`);
  });
