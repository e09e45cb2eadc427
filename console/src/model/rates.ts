// Rates and percentiles from two readings of a broker's counters. Pure.

import type { ResponseOf } from "../api/admin";
import { sum } from "../lib/collections";

export type Reading = ResponseOf<"describe_statistics">;
type Counters = Reading["traffic"];

export interface Interval {
  before: Reading;
  after: Reading;
  seconds: number;
}

export interface Rates {
  bytesIn: number;
  bytesOut: number;
  recordsIn: number;
  recordsOut: number;
}

/** Pairs the readings of each broker, unless it restarted between them. */
export function intervalsOf(earlier: Reading[], later: Reading[]): Interval[] {
  return later.flatMap((after) => {
    const before = earlier.find(
      (r) => r.node_id === after.node_id && r.started_ms === after.started_ms,
    );
    const seconds = increase(before?.uptime_ms, after.uptime_ms) / 1000;
    return before && seconds > 0 ? [{ before, after, seconds }] : [];
  });
}

export function increase(before = "0", after = "0"): number {
  return before === after ? 0 : Math.max(Number(BigInt(after) - BigInt(before)), 0);
}

export function ratesOf(before: Counters | undefined, after: Counters, seconds: number): Rates {
  const rate = (name: keyof Counters) => increase(before?.[name], after[name]) / seconds;
  return {
    bytesIn: rate("bytes_in"),
    bytesOut: rate("bytes_out"),
    recordsIn: rate("records_in"),
    recordsOut: rate("records_out"),
  };
}

export function totalRates(parts: Rates[]): Rates {
  const total = (name: keyof Rates) => sum(parts, (part) => part[name]);
  return {
    bytesIn: total("bytesIn"),
    bytesOut: total("bytesOut"),
    recordsIn: total("recordsIn"),
    recordsOut: total("recordsOut"),
  };
}

/** In milliseconds, interpolated within a bucket. Undefined if nothing was measured. */
export function percentile(
  intervals: Interval[],
  name: "produce_latency" | "fsync_latency",
  share: number,
) {
  const limits = intervals[0]?.after.bucket_limits_us.map((us) => Number(us) / 1000) ?? [];
  const counts = Array.from({ length: limits.length + 1 }, (_, i) =>
    sum(intervals, ({ before, after }) => increase(before[name].counts[i], after[name].counts[i])),
  );
  let rank = sum(counts, (n) => n) * share;
  for (const [i, n] of counts.entries()) {
    const low = limits[i - 1] ?? 0;
    if (n > 0 && rank <= n) return low + ((limits[i] ?? low) - low) * (rank / n);
    rank -= n;
  }
  return undefined;
}
