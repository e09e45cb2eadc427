import assert from "node:assert/strict";
import { test } from "node:test";
import type { Broker } from "../src/model/cluster";
import { findings } from "../src/model/health";
import { type Evidence, explain } from "../src/model/lag";
import { intervalsOf, percentile, type Reading, ratesOf } from "../src/model/rates";
import type { Topic } from "../src/model/topics";

test("reasons for lag", () => {
  const behind = {
    committed: 5n,
    end: 9n,
    unreadMs: 60_000,
    committedMs: 0,
    movedMs: 0,
    owner: {},
  };
  const cases: [Evidence, RegExp][] = [
    [{}, /^Slow/],
    [{ end: 5n, owner: undefined }, /^Caught up/],
    [{ unreadMs: 1000, movedMs: 60_000 }, /^Keeping up/],
    [{ owner: undefined }, /^No consumer/],
    [{ end: undefined }, /^Unknown/],
    [{ end: 4n }, /^Stuck.*beyond the end/],
    [{ movedMs: 60_000 }, /^Stuck.*repeatedly/],
    [{ movedMs: 60_000, committedMs: 60_000 }, /^Stuck.*No commit for 1 min/],
    [{ blocker: { owner: "writer", first: 5n } }, /^Blocked.*writer/],
  ];
  for (const [change, expected] of cases)
    assert.match(explain({ ...behind, ...change }).join(), expected);
});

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

test("health findings, most urgent first", () => {
  const brokers = [
    { id: 1, state: "up", disks: [{ broker: 1, state: "online", used: 0.95 }] },
    { id: 2, state: "up", disks: [{ broker: 2, state: "full" }] },
    { id: 3, state: "down" },
    { id: 4, state: "down", drain: "replicas" },
  ] as Broker[];
  const topics = [
    { partitions: [{ topic: "t", replicas: [1, 2, 3], isr: [1, 2], state: "under-replicated" }] },
  ] as Topic[];
  assert.deepEqual(
    findings(brokers, null, topics, new Map([["t", 3]])).map(({ title }) => title),
    [
      "The cluster has no controller.",
      "Broker 2 has a full disk.",
      "Broker 3 is down.",
      "1 partition is below min.insync.replicas.",
      "Broker 1 is low on disk space.",
      "1 partition is under-replicated.",
    ],
  );
});
