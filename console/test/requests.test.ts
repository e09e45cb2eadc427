// Models against scripted responses, for states that are hard to time in a real cluster.

import assert from "node:assert/strict";
import { test } from "node:test";
import { fromText } from "../src/decode/bytes";
import { PARTITIONERS } from "../src/decode/partitioners";
import { placeKey } from "../src/model/keys";
import { describeReaders, loadLags } from "../src/model/lags";
import { Redrive } from "../src/model/redrive";
import { Scan } from "../src/model/scan";
import { checkNotRecreated, type Topic } from "../src/model/topics";
import { abortTransaction, loadTransactions, type Transaction } from "../src/model/transactions";

/** Responds by the last segment of the path, and returns the list of those requested. */
function serve(
  routes: Record<string, (query: URLSearchParams, body: Record<string, unknown>) => unknown>,
): string[] {
  const requested: string[] = [];
  Object.assign(globalThis, {
    location: new URL("http://localhost/"),
    fetch: async (url: URL, init: { body?: string }) => {
      const name = url.pathname.split("/").at(-1) ?? "";
      requested.push(name);
      const body = routes[name]?.(url.searchParams, JSON.parse(init.body ?? "{}"));
      return Response.json(body ?? {}, { status: body ? 200 : 503 });
    },
  });
  return requested;
}

test("only the previewed transaction is aborted", async () => {
  for (const [transaction_state, transaction_start_time_ms, fenced] of [
    ["Ongoing", "5", true],
    ["Ongoing", "6", false],
    ["CompleteCommit", "5", false],
  ]) {
    const requested = serve({
      describe_transactions: () => ({
        transaction_states: [{ transaction_state, transaction_start_time_ms }],
      }),
      init_producer_id: () => ({}),
    });
    const abort = abortTransaction({ id: "writer", startedMs: 5 } as Transaction);
    await (fenced ? abort : assert.rejects(abort, /already ended/));
    assert.equal(requested.includes("init_producer_id"), fenced);
  }
});

test("a recreated topic is not the previewed one", async () => {
  const partitions = [{ isr_nodes: [1], replica_nodes: [1] }];
  serve({ metadata: () => ({ topics: [{ name: "t", topic_id: "new", partitions }] }) });
  await checkNotRecreated({ name: "t", id: "new" } as Topic);
  await assert.rejects(checkNotRecreated({ name: "t", id: "old" } as Topic), /created again/);
});

const describe_cluster = () => ({ brokers: [{ broker_id: 1 }, { broker_id: 2 }] });
/** Broker 1 has ListGroupLags, and broker 2 runs an earlier release. */
const api_versions = (query: URLSearchParams) => ({
  private_apis: query.get("broker") === "1" ? [{ api_key: 10005 }] : [],
});
const NO_LAGS = { complete: true, checked_groups: 0, matching_groups: 0, groups: [], topics: [] };

test("a group that cannot be described may read the topic", async () => {
  const brokers = { describe_cluster, api_versions, list_group_lags: () => NO_LAGS };
  for (const allowed of [true, false]) {
    const permission = () => ({ allowed });
    serve({ ...brokers, permission, list_groups: () => ({ groups: [], lags: NO_LAGS }) });
    assert.match(await describeReaders("t"), allowed ? /^none$/ : /hidden from you/);
  }
  const groups = [{ group_id: "g", group_type: "classic" }];
  serve({ ...brokers, list_groups: () => ({ groups, lags: NO_LAGS }) });
  assert.match(await describeReaders("t"), /^unknown .* not be checked/);
});

test("the lag is incomplete if a broker fails, is late or runs an earlier release", async () => {
  const lags = { ...NO_LAGS, topics: [{ name: "t", lag: "7", partial: false }] };
  for (const second of [undefined, { lags: { ...NO_LAGS, complete: false } }, { lags: null }]) {
    serve({
      describe_cluster,
      api_versions,
      list_group_lags: () => lags,
      list_groups: () => second,
    });
    const { complete, topics } = await loadLags({ include_topics: true });
    assert.equal(complete, false);
    assert.deepEqual(topics.get("t"), { lag: 7, partial: true });
  }
});

test("50,000 transactional ids take four requests, and the open one is described", async () => {
  const transaction_states = Array.from({ length: 50_000 }, (_, i) => ({
    transactional_id: `id-${i}`,
    transaction_state: i === 40_000 ? "Ongoing" : "CompleteCommit",
  }));
  const requested = serve({
    list_transactions: () => ({ transaction_states }),
    describe_transactions: () => ({ transaction_states: [] }),
  });
  const { transactions } = await loadTransactions();
  assert.equal(requested.length, 4);
  assert.equal(transactions.length, 47_000);
  assert.ok(transactions.every((t) => t.state !== "Ongoing"));
});

test("a search reads decoded data, and a row's record has only fields that can be resent", async () => {
  const raw = { offset: "0", key: null, value: "raw", headers: [] };
  const records = [
    { ...raw, value_schema: { id: 1 }, value_decoded: { city: "Bern" } },
    { ...raw, value_schema: { id: 2, error: "No such schema." } },
  ];
  serve({ records: () => ({ records, warnings: [] }) });
  const search = (text: string) => new Scan("t", {}, { text, scope: "" }).next();
  assert.deepEqual(await search("bern"), [
    { record: raw, key: undefined, value: { id: 1, json: '{"city":"Bern"}' } },
  ]);
  assert.deepEqual(
    (await search("raw")).map((row) => row.value?.error),
    ["No such schema."],
  );
});

test("a redrive ends where its preview did, and continues after an error", async () => {
  const redriven: number[] = [];
  let end = 3;
  let failing = false;
  serve({
    redrive: (_, { cursor = 0, until = end, dry_run }) => {
      const at = Number(cursor);
      if (failing && at === 1) return undefined;
      if (!dry_run) redriven.push(at);
      const partitions = [{ topic: "t", partition: 0, redriven: 1 }];
      return { partitions, cursor: at + 1, until, at_end: at + 1 === until };
    },
  });
  const redrive = (await Redrive.preview("g")).confirmed();
  [end, failing] = [5, true];
  await assert.rejects(redrive.finish(), /stopped after at least 1 record/);
  failing = false;
  await redrive.finish();
  assert.deepEqual([redriven, redrive.total("redriven")], [[0, 1, 2], 3]);
});

test("in a large topic, a tombstone follows the other keys or is not written", async () => {
  const partitions = Array(1000).fill({ isr_nodes: [1], replica_nodes: [1] });
  const place = (partition: number) => {
    const records = Array(10_000).fill({ key: "a", value: "", headers: [], partition });
    serve({
      metadata: () => ({ topics: [{ name: "t", partitions }] }),
      records: () => ({ records, warnings: [] }),
    });
    return placeKey("t", fromText("123456789"), true);
  };
  assert.deepEqual((await place(0xe8b7be43 % 1000)).partitions, [0xcbf43926 % 1000]); // CRC-32
  await assert.rejects(place(0), /no single partitioner/);
});

test("in a large topic, a key is not placed by a guess between partitioners", async () => {
  const partitions = Array(2).fill({ isr_nodes: [1], replica_nodes: [1] });
  const places = (key: string) => PARTITIONERS.map(({ hash }) => hash(fromText(key)) % 2).join("");
  const keys = Array.from({ length: 1000 }, (_, i) => `key-${i}`);
  const [common, disputed = ""] = ["000", "011"].map((p) => keys.find((k) => places(k) === p));
  const records = Array(10_000).fill({ key: common, value: "", headers: [], partition: 0 });
  serve({
    metadata: () => ({ topics: [{ name: "t", partitions }] }),
    records: () => ({ records, warnings: [] }),
  });
  await assert.rejects(placeKey("t", fromText(disputed), true), /several partitioners/);
});
