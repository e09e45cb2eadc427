// Avro's binary encoding as JSON text, with exact longs and decimals.
//
// Schemas and records are untrusted, so nesting and output are limited. The usual library
// compiles schemas to code, which the console's content security policy forbids.

import { type Bytes, toHex, toText } from "./bytes";

export type Schema = string | Schema[] | Complex;

interface Complex {
  type: Schema;
  name?: string;
  namespace?: string;
  fields?: { name: string; type: Schema }[];
  symbols?: string[];
  items?: Schema;
  values?: Schema;
  size?: number;
  logicalType?: string;
  scale?: number;
}

type Names = Map<string, Complex>;

const DEPTH_MAX = 100;
const OUTPUT_MAX = 4 << 20;
const DECIMAL_BYTES_MAX = 128;
const DECIMAL_SCALE_MAX = 300;

const qualify = (name: string, space: string) =>
  name.includes(".") || !space ? name : `${space}.${name}`;
const namespaceOf = (name: string) => name.slice(0, Math.max(name.lastIndexOf("."), 0));
const fullName = (schema: Complex, space: string) =>
  qualify(schema.name ?? "", schema.namespace ?? space);

function collectNames(schema: Schema | undefined, space: string, names: Names): void {
  if (schema === undefined || typeof schema === "string") return;
  if (Array.isArray(schema)) {
    for (const branch of schema) collectNames(branch, space, names);
    return;
  }
  const name = fullName(schema, space);
  if (schema.name) names.set(name, { ...schema, namespace: namespaceOf(name) });
  for (const field of schema.fields ?? []) collectNames(field.type, namespaceOf(name), names);
  collectNames(schema.items ?? schema.values ?? schema.type, space, names);
}

function decimal(data: Bytes, scale: number): string {
  if (data.length > DECIMAL_BYTES_MAX || scale > DECIMAL_SCALE_MAX)
    throw new Error("a decimal is too long");
  const value = BigInt.asIntN(
    data.length * 8,
    data.reduce((n, byte) => (n << 8n) | BigInt(byte), 0n),
  );
  if (!(scale > 0)) return String(value);
  const digits = String(value < 0n ? -value : value).padStart(scale + 1, "0");
  return `${value < 0n ? "-" : ""}${digits.slice(0, -scale)}.${digits.slice(-scale)}`;
}

const binary = (data: Bytes, { logicalType, scale }: Complex) =>
  logicalType === "decimal" ? decimal(data, scale ?? 0) : `"${toHex(data)}"`;

class Decoder {
  output = "";
  position = 0;
  private depth = 0;

  constructor(
    private readonly data: Bytes,
    private readonly names: Names,
  ) {}

  value(schema: Schema | undefined, space: string): void {
    if (schema === undefined) throw new Error("the record does not match the schema");
    if (++this.depth > DEPTH_MAX) throw new Error("the record is nested too deeply");
    if (Array.isArray(schema)) this.value(schema[Number(this.long())], space);
    else this.typed(typeof schema === "string" ? { type: schema } : schema, space);
    this.depth--;
  }

  private typed(schema: Complex, space: string): void {
    const { type } = schema;
    const scalar = this.scalar(schema);
    if (scalar !== undefined) this.write(scalar);
    else if (type === "record" || type === "error") this.record(schema, space);
    else if (type === "array" || type === "map") this.blocks(schema, space);
    else if (typeof type !== "string") this.value(type, space);
    else {
      const named = this.names.get(qualify(type, space)) ?? this.names.get(type);
      if (!named) throw new Error(`the schema does not define the type ${type}`);
      this.value(named, space);
    }
  }

  private scalar(schema: Complex): string | undefined {
    switch (schema.type) {
      case "null":
        return "null";
      case "boolean":
        return String(this.take(1)[0] !== 0);
      case "int":
      case "long":
        return String(this.long());
      case "float":
        return this.float(4);
      case "double":
        return this.float(8);
      case "string":
        return this.string();
      case "enum": {
        const symbol = schema.symbols?.[Number(this.long())];
        if (symbol === undefined) throw new Error("an enum's index is out of range");
        return JSON.stringify(symbol);
      }
      case "bytes":
        return binary(this.take(Number(this.long())), schema);
      case "fixed":
        return binary(this.take(Number(schema.size)), schema);
      default:
        return undefined;
    }
  }

  private record(schema: Complex, space: string): void {
    this.write("{");
    for (const [i, field] of (schema.fields ?? []).entries()) {
      this.write(`${i > 0 ? "," : ""}${JSON.stringify(field.name)}:`);
      this.value(field.type, namespaceOf(fullName(schema, space)));
    }
    this.write("}");
  }

  private blocks(schema: Complex, space: string): void {
    const isMap = schema.type === "map";
    let separator = "";
    this.write(isMap ? "{" : "[");
    for (let n = Number(this.long()); n !== 0; n = Number(this.long())) {
      if (n < 0) this.long(); // the block's size in bytes
      for (let i = 0; i < Math.abs(n); i++) {
        this.write(isMap ? `${separator}${this.string()}:` : separator);
        this.value(isMap ? schema.values : schema.items, space);
        separator = ",";
      }
    }
    this.write(isMap ? "}" : "]");
  }

  private long(): bigint {
    let zigzag = 0n;
    for (let shift = 0n; shift < 70n; shift += 7n) {
      const byte = this.take(1)[0] ?? 0;
      zigzag |= BigInt(byte & 0x7f) << shift;
      if (byte < 0x80) return (zigzag >> 1n) ^ -(zigzag & 1n);
    }
    throw new Error("a number is longer than 64 bits");
  }

  private float(size: 4 | 8): string {
    const view = new DataView(this.take(size).slice().buffer);
    const value = size === 4 ? view.getFloat32(0, true) : view.getFloat64(0, true);
    const rounded = Number(value.toPrecision(7));
    if (!Number.isFinite(value)) return `"${value}"`;
    return String(size === 4 && Math.fround(rounded) === value ? rounded : value);
  }

  private string(): string {
    const text = toText(this.take(Number(this.long())));
    if (text === undefined) throw new Error("a string is not valid UTF-8");
    return JSON.stringify(text);
  }

  private take(size: number): Bytes {
    if (!(size >= 0 && size <= this.data.length - this.position))
      throw new Error("the record ends too early");
    this.position += size;
    return this.data.subarray(this.position - size, this.position);
  }

  private write(text: string): void {
    this.output += text;
    if (this.output.length > OUTPUT_MAX) throw new Error("the decoded record is too large");
  }
}

/** `references` are the schemas that define the other types that `schema` names. */
export function avroDecoder(schema: Schema, references: Schema[] = []): (data: Bytes) => string {
  const top = typeof schema === "string" || Array.isArray(schema) ? { type: schema } : schema;
  // Confluent's serializers write top-level bytes without a length.
  if (top.type === "bytes")
    return (data) => {
      if (data.length > OUTPUT_MAX / 3) throw new Error("the decoded record is too large");
      return binary(data, top);
    };
  const names: Names = new Map();
  collectNames([...references, schema], "", names);
  return (data) => {
    const decoder = new Decoder(data, names);
    decoder.value(schema, "");
    if (decoder.position < data.length) throw new Error("there are bytes after the record");
    return decoder.output;
  };
}
