import assert from "node:assert/strict";
import { test } from "node:test";
import type { Broker } from "../src/model/cluster";
import { warnings } from "../src/model/health";
import { intervalsOf, percentile, type Reading, ratesOf } from "../src/model/rates";

function reading(started_ms: string, uptime_ms: string, bytes_in: string, counts: number[]) {
  return {
    node_id: 1,
    started_ms,
    uptime_ms,
    traffic: { bytes_in },
    bucket_limits_us: ["1000", "3000"],
    produce_latency: { counts: counts.map(String) },
  } as Reading;
}

test("rates and percentiles cover only the interval, and never a restart", () => {
  const before = reading("1", "1000", "9223372036854775797", [500, 0, 0]);
  const after = reading("1", "3000", "9223372036854775807", [500, 80, 20]);
  const intervals = intervalsOf([before], [after]);
  assert.equal(ratesOf(before.traffic, after.traffic, intervals[0].seconds).bytesIn, 5);
  assert.equal(percentile(intervals, "produce_latency", 0.4), 2);
  assert.equal(percentile(intervals, "produce_latency", 0.99), 3);
  assert.equal(percentile([], "produce_latency", 0.5), undefined);
  assert.deepEqual(intervalsOf([before], [{ ...after, started_ms: "2" }]), []);
});

test("warnings about disks", () => {
  const disks = [
    { path: "/a", used: 0.5 },
    { path: "/b", used: 0.95, free: 5 },
    { path: "/c", state: "offline" },
  ];
  assert.deepEqual(warnings({ id: 1, disks } as Broker), [
    "broker 1 is low on disk space: /b has 5 B free",
    "broker 1 has an offline log directory: /c",
  ]);
});
