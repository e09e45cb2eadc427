// The REST API's records.

import { type Bytes, fromBase64, fromText, toBase64 } from "../decode/bytes";
import { quoteMembers } from "../decode/json";
import { request } from "./http";
import { on } from "./permissions";

/** A key and a value. Each is text, unless its encoding says otherwise. */
export interface Pair {
  key: string | null;
  key_encoding?: "base64" | "utf8";
  value: string | null;
  value_encoding?: "base64" | "utf8";
}

export const SIDES = ["key", "value"] as const;
export type Side = (typeof SIDES)[number];

export interface KafkaRecord extends Pair {
  partition: number;
  offset: string;
  timestamp: string;
  headers: Pair[];
}

/** The schema that a key or value names. `error` says why the data was not decoded. */
export interface RecordSchema {
  id?: number;
  guid?: string;
  type?: string;
  error?: string;
  /** The Protobuf message, unless it is the schema's first. */
  message?: string;
  /** Why the decoded data may be wrong. */
  warning?: string;
}

/** The decoded key and value are JSON text, because parsing would round their numbers. */
export interface DecodedRecord extends KafkaRecord {
  key_schema?: RecordSchema;
  key_decoded?: string;
  value_schema?: RecordSchema;
  value_decoded?: string;
}

export interface RecordPage {
  records: DecodedRecord[];
  cursor: string;
  at_end: boolean;
  warnings: { partition: number; error: string; skipped?: string }[];
}

export type Position = {
  cursor?: string;
  from?: string;
  last?: number;
  timestamp?: string;
  partitions?: string | number;
  isolation?: string;
};

export function bytesOf(pair: Pair, side: Side): Bytes | null {
  const text = pair[side];
  if (text === null) return null;
  return pair[`${side}_encoding`] === "base64" ? fromBase64(text) : fromText(text);
}

export function pairOf(key: Bytes | null, value: Bytes | null): Pair {
  return {
    ...(key ? { key: toBase64(key), key_encoding: "base64" } : { key }),
    ...(value ? { value: toBase64(value), value_encoding: "base64" } : { value }),
  };
}

export function readPage(
  topic: string,
  query: Position & { limit: number; wait_ms?: number; decode?: "true" },
  signal?: AbortSignal,
) {
  return request<RecordPage>("GET", ["topics", topic, "records"], {
    query: { ...query, int64: "string" },
    signal,
    needs: on("topic", topic, "Read"),
    parse: (text) => JSON.parse(quoteMembers(text, ["key_decoded", "value_decoded"])),
  });
}

/** `json` must be valid. */
export async function encode(
  topic: string,
  side: Side,
  { id, guid, message }: RecordSchema,
  json: string,
) {
  const schema = JSON.stringify({ id, guid, message });
  const pair = await request<Pair>("POST", ["topics", topic, "encode"], {
    json: `{"${side}_schema":${schema},"${side}_decoded":${json}}`,
    needs: on("topic", topic, "Describe"),
  });
  return bytesOf(pair, side);
}

export async function produce(topic: string, records: (Pair & Partial<KafkaRecord>)[]) {
  const { results } = await request<{ results: { partition: number; offset: string }[] }>(
    "POST",
    ["topics", topic, "records"],
    { query: { int64: "string" }, body: { records }, needs: on("topic", topic, "Write") },
  );
  return results;
}
