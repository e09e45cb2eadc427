// Polls the brokers' statistics. Brokers keep no history, so it begins when the page opens.

import { admin, type RequestOf } from "../api/admin";
import { groupBy, max, sum } from "../lib/collections";
import { useQuery } from "../lib/query";
import { fromEachBroker } from "./cluster";
import {
  type Interval,
  increase,
  intervalsOf,
  percentile,
  type Rates,
  type Reading,
  ratesOf,
  totalRates,
} from "./rates";

const HISTORY_MS = 15 * 60_000;
const INTERVAL_MS = 2000;
const MEASURE_MIN_MS = 500;
const BASELINE_MAX_MS = 60_000;

/** The previous readings for each kind of request. */
const baselines = new Map<string, { time: number; readings: Reading[] }>();

async function measure(request: RequestOf<"describe_statistics">): Promise<Interval[]> {
  const read = async () => ({
    readings: await fromEachBroker((id) => admin("describe_statistics", request, id)),
    time: performance.now(),
  });
  for (const [key, { time }] of baselines) {
    if (performance.now() - time > BASELINE_MAX_MS) baselines.delete(key);
  }
  const before = baselines.get(JSON.stringify(request)) ?? (await read());
  await new Promise((resolve) =>
    setTimeout(resolve, before.time + MEASURE_MIN_MS - performance.now()),
  );
  const after = await read();
  baselines.set(JSON.stringify(request), after);
  return intervalsOf(before.readings, after.readings);
}

function loadOf(intervals: Interval[]) {
  return {
    ...totalRates(
      intervals.map(({ before, after, seconds }) =>
        ratesOf(before.traffic, after.traffic, seconds),
      ),
    ),
    produceP50: percentile(intervals, "produce_latency", 0.5),
    produceP99: percentile(intervals, "produce_latency", 0.99),
    fsyncP50: percentile(intervals, "fsync_latency", 0.5),
    fsyncP99: percentile(intervals, "fsync_latency", 0.99),
    cores: sum(
      intervals,
      ({ before, after, seconds }) => increase(before.cpu_us, after.cpu_us) / seconds / 1e6,
    ),
    memory: sum(intervals, ({ after }) => Number(after.memory_bytes)),
    connections: sum(intervals, ({ after }) => Number(after.connections)),
    uptime: max(intervals, ({ after }) => Number(after.uptime_ms)),
  };
}

export type Load = ReturnType<typeof loadOf>;

export interface Sample {
  time: number;
  cluster?: Load;
  brokers?: Map<number, Load>;
}

let history: Sample[] = [];

async function extendHistory(): Promise<Sample[]> {
  const intervals = await measure({});
  const time = Date.now();
  const brokers = new Map(
    intervals.map((interval) => [interval.after.node_id, loadOf([interval])]),
  );
  history = history.filter((sample) => sample.time > time - HISTORY_MS && sample.time < time);
  if (time - (history.at(-1)?.time ?? time) > BASELINE_MAX_MS) history.push({ time: time - 1 }); // a gap
  history.push({ time, cluster: loadOf(intervals), brokers });
  return history;
}

export const useHistory = () => useQuery(["history"], extendHistory, INTERVAL_MS);

/** Pairs each row of a later reading with the same row of the earlier one. */
function changes<R extends { traffic: Reading["traffic"] }>(
  intervals: Interval[],
  rows: (reading: Reading) => R[],
  id: (row: R) => unknown,
) {
  return intervals.flatMap(({ before, after, seconds }) => {
    const earlier = new Map(rows(before).map((row) => [id(row), row]));
    return rows(after).map((row) => {
      const was = earlier.get(id(row));
      return { row, was, seconds, ...ratesOf(was?.traffic, row.traffic, seconds) };
    });
  });
}

/** `size` counts one replica, and `stored` all replicas on the brokers that are up. */
export type Usage = Rates & { size: number; stored: number; remote: number };

async function loadTopicUsage(): Promise<Map<string, Usage>> {
  const all = changes(
    await measure({ include_topics: true }),
    (r) => r.topics,
    (topic) => topic.topic_id,
  );
  return new Map(
    Array.from(
      groupBy(all, ({ row }) => row.topic_id),
      ([id, parts]) => [
        id,
        {
          ...totalRates(parts),
          size: sum(parts, ({ row }) => Number(row.leader_bytes)),
          stored: sum(parts, ({ row }) => Number(row.replica_bytes)),
          remote: sum(parts, ({ row }) => Number(row.remote_bytes)),
        },
      ],
    ),
  );
}

/** By topic id. */
export const useTopicUsage = () => useQuery(["topic usage"], loadTopicUsage);

async function loadPartitionUsage(topic: string): Promise<Map<number, Usage>> {
  const all = changes(
    await measure({ partitions_of: topic }),
    (r) => r.partitions,
    (p) => p.index,
  );
  const size = ({ row }: (typeof all)[number]) => Number(row.size_bytes);
  return new Map(
    Array.from(
      groupBy(all, ({ row }) => row.index),
      ([index, parts]) => [
        index,
        {
          ...totalRates(parts),
          size: max(parts, size) ?? 0,
          stored: sum(parts, size),
          remote: max(parts, ({ row }) => Number(row.remote_bytes)) ?? 0,
        },
      ],
    ),
  );
}

export const usePartitionUsage = (topic: string) =>
  useQuery(["partition usage", topic], () => loadPartitionUsage(topic), 3000);

export async function loadClients() {
  const all = changes(
    await measure({ include_clients: true }),
    (r) => r.clients,
    (client) => client.row_id,
  );
  return Array.from(
    groupBy(all, ({ row }) => JSON.stringify([row.user, row.client_id, row.host])),
    ([key, parts]) => ({
      key,
      user: parts[0]?.row.user,
      clientId: parts[0]?.row.client_id,
      host: parts[0]?.row.host,
      ...totalRates(parts),
      requests: sum(
        parts,
        ({ row, was, seconds }) => increase(was?.requests, row.requests) / seconds,
      ),
      throttledBy: parts.find(({ row, was }) => increase(was?.throttled_ms, row.throttled_ms) > 0)
        ?.row.quota,
    }),
  );
}
