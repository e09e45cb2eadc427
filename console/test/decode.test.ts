import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeAssignment } from "../src/decode/assignment";
import { avroDecoder, type Schema } from "../src/decode/avro";
import { fromBase64, fromHex, toBase64, toEscaped, toHex } from "../src/decode/bytes";
import { prettyTokens } from "../src/decode/json";

const avro = (schema: Schema, hex: string) => avroDecoder(schema)(fromHex(hex));

test("every byte survives base64 and hex", () => {
  const data = Uint8Array.from({ length: 300_000 }, (_, i) => i % 256);
  assert.deepEqual(fromBase64(toBase64(data)), data);
  assert.deepEqual(fromHex(toHex(data)), data);
  assert.throws(() => fromHex("0g"));
  assert.throws(() => fromHex("abc"));
});

test("only invalid bytes and control characters are escaped", () => {
  assert.equal(toEscaped(fromHex("c3bc ff 41 00 0a e282")), "ü\\xffA\\x00\n\\xe2\\x82");
});

test("indenting JSON keeps numbers, escapes and duplicate keys", () => {
  const tokens = prettyTokens('{"a":1e400, "a":[{},"\\"],\\\\"]}');
  assert.equal(
    tokens.map(({ text }) => text).join(""),
    '{\n  "a": 1e400,\n  "a": [\n    {},\n    "\\"],\\\\"\n  ]\n}',
  );
});

test("Avro blocks may carry their size", () => {
  assert.equal(avro({ type: "array", items: "int" }, "03 04 02 04 02 05 00"), "[1,2,-3]");
});

test("malformed or endless Avro is an error", () => {
  assert.throws(() => avro({ type: "array", items: "null" }, "fe ff ff ff ff 7f"), /too large/);
  assert.throws(
    () => avro({ type: "record", name: "A", fields: [{ name: "a", type: "A" }] }, ""),
    /too deeply/,
  );
  assert.throws(() => avro("string", "01"), /ends too early/);
  assert.throws(() => avro("long", "ff".repeat(11)), /64 bits/);
  assert.throws(() => avro(["null"], "02"), /does not match/);
  assert.throws(() => avro("int", "02 02"), /bytes after/);
  assert.throws(() => avro("Other", ""), /does not define/);
});

test("a truncated assignment is empty", () => {
  assert.deepEqual(decodeAssignment(fromHex("0000 00000001 0001 74 00000001 00000005")), [
    { topic: "t", partition: 5 },
  ]);
  assert.deepEqual(decodeAssignment(fromHex("0000 7fffffff 0001 74 7fffffff 00")), []);
});

test("only top-level Avro bytes have no length", () => {
  assert.equal(avro("bytes", "02 ff"), '"02 ff"');
  assert.equal(avro({ type: "bytes", logicalType: "decimal", scale: 1 }, "01 00"), "25.6");
  assert.equal(avro(["null", "bytes"], "02 02 ff"), '"ff"');
});
