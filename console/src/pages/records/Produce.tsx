// Produces a new record, or a copy of one. Fields that the user does not edit keep their bytes,
// unless the topic needs another schema.

import { useLayoutEffect, useState } from "preact/hooks";
import { bytesOf, encode, type Pair, pairOf, produce, SIDES, type Side } from "../../api/records";
import { type Bytes, toHex } from "../../decode/bytes";
import { isJson } from "../../decode/json";
import { words } from "../../lib/format";
import { useQuery } from "../../lib/query";
import { type Draft, dataOf, draftOf, type Format, hasSchemaId } from "../../model/drafts";
import { type Placement, placeKey } from "../../model/keys";
import type { Row } from "../../model/scan";
import { formatName, indented } from "../../model/schemas";
import { loadTarget, type Target, type TopicSchema } from "../../model/topicSchemas";
import { Button, Checkbox, Input } from "../../ui/controls";
import { FormDialog } from "../../ui/Dialog";
import { Notice } from "../../ui/status";
import { recordsChanged } from "./changes";
import { DraftEditor } from "./DraftEditor";

type Header = Record<Side, Draft>;

/** What the user has entered for a side. Without a format, the topic decides it. */
interface Edit {
  format?: Format;
  text?: string;
  message?: string;
}

/** A key or a value as it will be written. */
interface Part {
  draft: Draft;
  schema?: TopicSchema;
  /** The schema is that of the original record. */
  own: boolean;
  /** The original's bytes, if the user has not changed them and they suit the topic. */
  kept?: Bytes | null;
  unedited: boolean;
}

const BLANK: Draft = { format: "Text", text: "" };
const TYPING_PAUSE_MS = 200;

const headerOf = (pair: Pair): Header => ({
  key: draftOf(bytesOf(pair, "key")),
  value: draftOf(bytesOf(pair, "value")),
});
const isIdHeader = (header: Header, side: Side) => header.key.text === `__${side}_schema_id`;
/** A condition belongs to the original write, and would fail now. */
const isCondition = (header: Header) => /^flotilla-if-(end|unchanged)$/.test(header.key.text);
const retyped = (draft: Draft, text: string): Draft => ({
  format: draft.format === "Null" ? "Text" : draft.format,
  text,
});

/** The original's side in a format, or undefined if it has no such form. */
function originalAs(original: Row, side: Side, format: Format): Draft | undefined {
  const data = bytesOf(original.record, side);
  const json = original[side]?.json;
  if (format === "Schema") return json === undefined ? undefined : { format, text: indented(json) };
  const draft: Draft = format === "Hex" && data ? { format, text: toHex(data) } : draftOf(data);
  return draft.format === format ? draft : undefined;
}

function partOf(side: Side, edit: Edit, target?: Target, original?: Row): Part {
  const decoded = original?.[side];
  const own = decoded?.json !== undefined && (!target || target.suits.includes(side));
  const base = own ? { ...decoded, origin: "the original record" } : target?.schemas[side];
  const schema = base && { ...base, message: edit.message ?? decoded?.message ?? base.message };
  const start = original
    ? (originalAs(original, side, "Schema") ?? draftOf(bytesOf(original.record, side)))
    : draftOf(null);
  const typed =
    start.format === "Null" && (edit.text !== undefined || (!original && side === "value"));
  const format = edit.format ?? (typed ? "Schema" : start.format);
  const draft: Draft = {
    format: format === "Schema" && !schema ? "Text" : format,
    text: edit.text ?? start.text,
  };
  const unedited =
    !!original &&
    originalAs(original, side, draft.format)?.text === draft.text &&
    (draft.format !== "Schema" || (schema?.message ?? "") === (decoded?.message ?? ""));
  const keeps = original && unedited && (own || draft.format !== "Schema");
  return { draft, schema, own, unedited, kept: keeps ? bytesOf(original.record, side) : undefined };
}

/** An id has its meaning in a topic, so the original's schema is looked up in `source`. */
async function bytesFor(side: Side, part: Part, topic: string, source: string) {
  const { draft, schema, kept, own } = part;
  if (kept !== undefined) return kept;
  if (draft.format !== "Schema" || !schema) return dataOf(draft);
  if (!isJson(draft.text))
    throw new Error(`The ${side} is not JSON. Enter it as JSON, which its schema then encodes.`);
  return encode(own ? source : topic, side, schema, draft.text);
}

function useSettled<T>(value: T): T {
  const [settled, setSettled] = useState(value);
  useLayoutEffect(() => {
    const timer = setTimeout(() => setSettled(value), TYPING_PAUSE_MS);
    return () => clearTimeout(timer);
  }, [value]);
  return settled;
}

interface SideProps {
  side: Side;
  part: Part;
  original?: Row;
  onEdit: (edit: Edit) => void;
}

function SideEditor({
  side,
  part: { draft, schema, kept, unedited },
  original,
  onEdit,
}: SideProps) {
  const encodes = draft.format === "Schema" && schema;
  return (
    <>
      <DraftEditor
        label={words(side)}
        rows={side === "value" ? 7 : Math.min(draft.text.split("\n").length, 4)}
        draft={draft}
        hasSchema={!!schema}
        converted={(format) =>
          original && unedited ? originalAs(original, side, format) : undefined
        }
        onText={(text) => onEdit(draft.format === "Null" ? { text, format: undefined } : { text })}
        onConvert={onEdit}
      >
        {encodes && (
          <small>
            {kept ? "Keeps its bytes, in" : "Encoded as"} {formatName(schema.type)} with schema{" "}
            {schema.id ?? schema.guid}, from {schema.origin}.
          </small>
        )}
      </DraftEditor>
      {encodes && schema.type === "PROTOBUF" && (
        <Input
          label={`${words(side)} message`}
          placeholder="The schema's first message"
          value={schema.message ?? ""}
          onChange={(message) => onEdit({ message })}
        />
      )}
    </>
  );
}

export function Produce({ topic: source, original }: { topic: string; original?: Row }) {
  const [topic, setTopic] = useState(source);
  const [chosenPartition, setPartition] = useState<string | undefined>(undefined);
  const [edits, setEdits] = useState<Record<Side, Edit>>({ key: {}, value: {} });
  const [headers, setHeaders] = useState(
    () => original?.record.headers.map(headerOf).filter((header) => !isCondition(header)) ?? [],
  );
  const [keepTime, setKeepTime] = useState(false);
  const [rawTopic, allowRaw] = useState("");
  const [abort] = useState(new AbortController());
  useLayoutEffect(() => () => abort.abort(), [abort]);
  const settled = useSettled(topic);
  const { data: target, error } = useQuery(
    ["produce", settled, source, original?.record.partition, original?.record.offset],
    () => loadTarget(settled, source, original),
    0,
  );
  const parts = {
    key: partOf("key", edits.key, target, original),
    value: partOf("value", edits.value, target, original),
  };
  const raw = SIDES.filter((side) => {
    const { draft } = parts[side];
    return (
      target?.schemas[side] &&
      (draft.format === "Text" || draft.format === "Hex") &&
      !hasSchemaId(draft) &&
      !(parts[side].unedited && headers.some((header) => isIdHeader(header, side)))
    );
  });
  const unchecked = raw.length > 0 || !!error;
  const sameKey = original && topic === source && parts.key.unedited;
  const partition = chosenPartition ?? (sameKey ? String(original.record.partition) : "");
  const tombstone = parts.value.draft.format === "Null";
  const searches = parts.key.draft.format !== "Null" && (tombstone || !!original);
  const run = async () => {
    const key = await bytesFor("key", parts.key, topic, source);
    const value = await bytesFor("value", parts.value, topic, source);
    // New bytes have their id as a prefix, which the original's header would override.
    const encoded = SIDES.filter(
      (side) => parts[side].draft.format === "Schema" && !parts[side].kept,
    );
    const fields = {
      ...pairOf(key, value),
      headers: headers
        .filter((header) => !encoded.some((side) => isIdHeader(header, side)))
        .map((header) => pairOf(dataOf(header.key), dataOf(header.value))),
      timestamp: keepTime ? original?.record.timestamp : undefined,
    };
    const { partitions, note = "" }: Placement =
      key && searches && !partition
        ? await placeKey(topic, key, tombstone, abort.signal)
        : { partitions: [partition ? Number(partition) : undefined] };
    const results = await produce(
      topic,
      partitions.map((partition) => ({ ...fields, partition })),
    ).finally(recordsChanged);
    const places = results.map(
      (written) => `offset ${written.offset} of ${topic}/${written.partition}`,
    );
    return `Wrote ${places.join(" and ")}. ${note}`.trim();
  };
  return (
    <FormDialog
      title={original ? "Resend a record" : "Produce a record"}
      action="Produce"
      wide
      disabled={settled !== topic || !(target || error) || (unchecked && rawTopic !== topic)}
      run={run}
    >
      <div class="fields">
        <Input label="Topic" required value={topic} onChange={setTopic} />
        <Input
          label="Partition"
          type="number"
          min={0}
          placeholder={searches ? "Where the key is" : "By key, as in Java"}
          value={partition}
          onChange={setPartition}
        />
      </div>
      {SIDES.map((side) => (
        <SideEditor
          key={side}
          side={side}
          part={parts[side]}
          original={original}
          onEdit={(edit) => setEdits({ ...edits, [side]: { ...edits[side], ...edit } })}
        />
      ))}
      {tombstone && (
        <small>
          A null value is a tombstone. In a compacted topic it deletes the key.
          {searches && !partition && " It goes to each partition in which the key is found."}
        </small>
      )}
      {unchecked && (
        <>
          <Notice
            tone="warn"
            title={error ? "The topic's schema is unknown." : "This topic has a schema."}
          >
            {error?.message ??
              `Its consumers may fail on a ${raw.join(" and a ")} without it. Choose Schema, and enter JSON.`}
          </Notice>
          <Checkbox
            label="Produce without the schema"
            value={rawTopic === topic}
            onChange={(allowed) => allowRaw(allowed ? topic : "")}
          />
        </>
      )}
      {headers.map((header, i) => (
        <div key={i} class="header-editor">
          {SIDES.map((side) => (
            <DraftEditor
              key={side}
              label={side === "key" ? `Header ${i + 1}` : `Header ${i + 1} value`}
              draft={header[side]}
              onText={(text) =>
                setHeaders(headers.with(i, { ...header, [side]: retyped(header[side], text) }))
              }
              onConvert={(draft) => setHeaders(headers.with(i, { ...header, [side]: draft }))}
            />
          ))}
          <Button
            kind="quiet"
            icon="close"
            label={`Remove header ${i + 1}`}
            onClick={() => setHeaders(headers.toSpliced(i, 1))}
          />
        </div>
      ))}
      <div class="row spread">
        <Button icon="plus" onClick={() => setHeaders([...headers, { key: BLANK, value: BLANK }])}>
          Add header
        </Button>
        {original && (
          <Checkbox label="Keep the original timestamp" value={keepTime} onChange={setKeepTime} />
        )}
      </div>
    </FormDialog>
  );
}
