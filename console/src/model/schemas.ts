// Decodes keys and values in the schema registry's framing: a zero byte, a schema id, the payload.

import { request } from "../api/http";
import { bytesOf, type Pair, type Side } from "../api/records";
import { avroDecoder, type Schema } from "../decode/avro";
import { type Bytes, toEscaped } from "../decode/bytes";

export interface Decoded {
  schemaId: number;
  json?: string;
  error?: string;
}

interface Registered {
  schema: string;
  schemaType?: string;
  references?: { subject: string; version: number }[];
}

type Decode = (data: Bytes) => string;

const HEADER_SIZE = 5;
const REFERENCES_MAX = 100;
/** Binary data can look like the framing, with a different id in each record. */
const FAILED_LOOKUPS_MAX = 10;

async function loadReferences(parent: Registered, found = new Map<string, Schema>()) {
  for (const { subject, version } of parent.references ?? []) {
    const key = `${version}/${subject}`;
    if (found.has(key)) continue;
    if (found.size >= REFERENCES_MAX) throw new Error("the schema has too many references");
    const child = await request<Registered>("GET", [
      "schemas",
      "subjects",
      subject,
      "versions",
      version,
    ]);
    await loadReferences(child, found.set(key, JSON.parse(child.schema)));
  }
  return [...found.values()];
}

async function loadDecoder(id: number): Promise<Decode> {
  const registered = await request<Registered>("GET", ["schemas", "ids", id]);
  const type = registered.schemaType ?? "AVRO";
  if (type === "JSON") return toEscaped;
  if (type !== "AVRO") throw new Error(`the console does not decode ${type}`);
  return avroDecoder(JSON.parse(registered.schema), await loadReferences(registered));
}

/** Looks up each schema once. */
export class Schemas {
  private readonly decoders = new Map<number, Promise<Decode>>();
  private failures = 0;

  /** Undefined if the data does not have the framing. */
  async decode(pair: Pair, side: Side): Promise<Decoded | undefined> {
    const data = bytesOf(pair, side);
    if (!data || data.length < HEADER_SIZE || data[0] !== 0) return undefined;
    const schemaId = new DataView(data.buffer).getInt32(1);
    if (schemaId <= 0) return undefined;
    try {
      return { schemaId, json: (await this.decoder(schemaId))(data.subarray(HEADER_SIZE)) };
    } catch (error) {
      return { schemaId, error: (error as Error).message };
    }
  }

  private decoder(id: number): Promise<Decode> {
    let decoder = this.decoders.get(id);
    if (!decoder) {
      if (this.failures >= FAILED_LOOKUPS_MAX)
        throw new Error("too many schema lookups have failed");
      decoder = loadDecoder(id);
      decoder.catch(() => this.failures++);
      this.decoders.set(id, decoder);
    }
    return decoder;
  }
}
