// Produces a new record, or a copy of one. Fields that the user does not edit keep their bytes.

import { useLayoutEffect, useState } from "preact/hooks";
import { bytesOf, type KafkaRecord, type Pair, pairOf, produce } from "../../api/records";
import { type Bytes, fromHex, fromText, toHex, toPrintable } from "../../decode/bytes";
import { type Placement, placeKey } from "../../model/keys";
import { Button, Checkbox, Input, Segments } from "../../ui/controls";
import { FormDialog } from "../../ui/Dialog";
import { recordsChanged } from "./changes";

interface Draft {
  format: "Text" | "Hex" | "Null";
  text: string;
}

type Drafts = Record<"key" | "value", Draft>;

const BLANK: Draft = { format: "Text", text: "" };
const FORMATS = [
  ["Text", "Text"],
  ["Hex", "Hex"],
  ["Null", "Null"],
] as const;

function draftOf(data: Bytes | null): Draft {
  if (!data) return { format: "Null", text: "" };
  const text = toPrintable(data);
  // A text area would turn carriage returns into line feeds.
  return text === undefined || text.includes("\r")
    ? { format: "Hex", text: toHex(data) }
    : { format: "Text", text };
}

const dataOf = ({ format, text }: Draft) =>
  format === "Null" ? null : format === "Hex" ? fromHex(text) : fromText(text);
const draftsOf = (pair: Pair): Drafts => ({
  key: draftOf(bytesOf(pair, "key")),
  value: draftOf(bytesOf(pair, "value")),
});
const encode = ({ key, value }: Drafts) => pairOf(dataOf(key), dataOf(value));

function hasKey(record: Pair, draft: Draft): boolean {
  const key = bytesOf(record, "key");
  const same = draft.format === "Hex" && key ? { format: "Hex", text: toHex(key) } : draftOf(key);
  return same.format === draft.format && same.text === draft.text;
}

function convert(draft: Draft, format: Draft["format"]): Draft {
  const data = format !== "Null" && dataOf(draft);
  if (!data) return { format, text: "" };
  const converted = format === "Hex" ? { format, text: toHex(data) } : draftOf(data);
  if (converted.format !== format) throw new Error("These bytes cannot be edited as text.");
  return converted;
}

function Editor({
  label,
  rows = 1,
  draft,
  onChange,
}: {
  label: string;
  rows?: number;
  draft: Draft;
  onChange: (draft: Draft) => void;
}) {
  const [problem, setProblem] = useState("");
  const change = (next: () => Draft) => {
    try {
      onChange(next());
      setProblem("");
    } catch (error) {
      setProblem((error as Error).message);
    }
  };
  return (
    <div class="field">
      <div class="row spread">
        <span class="name">{label}</span>
        <Segments
          label={`${label} format`}
          options={FORMATS}
          value={draft.format}
          onChange={(format) => change(() => convert(draft, format))}
        />
      </div>
      <textarea
        aria-label={label}
        rows={rows}
        spellcheck={false}
        placeholder={draft.format === "Null" ? "null" : ""}
        value={draft.text}
        onInput={(event) =>
          change(() => ({
            format: draft.format === "Hex" ? "Hex" : "Text",
            text: event.currentTarget.value,
          }))
        }
      />
      {problem && (
        <small class="toned bad" role="alert">
          {problem}
        </small>
      )}
    </div>
  );
}

export function Produce({ topic: source, original }: { topic: string; original?: KafkaRecord }) {
  const [topic, setTopic] = useState(source);
  const [chosenPartition, setPartition] = useState<string | undefined>(undefined);
  const [record, setRecord] = useState(() => draftsOf(original ?? { key: null, value: "" }));
  const [headers, setHeaders] = useState(() => original?.headers.map(draftsOf) ?? []);
  const [keepTime, setKeepTime] = useState(false);
  const [abort] = useState(new AbortController());
  useLayoutEffect(() => () => abort.abort(), [abort]);
  const sameKey = original && topic === source && hasKey(original, record.key);
  const partition = chosenPartition ?? (sameKey ? String(original.partition) : "");
  const tombstone = record.value.format === "Null";
  const searches = record.key.format !== "Null" && (tombstone || !!original);
  const run = async () => {
    const fields = {
      ...encode(record),
      headers: headers.map(encode),
      timestamp: keepTime ? original?.timestamp : undefined,
    };
    const key = dataOf(record.key);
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
      <Editor label="Key" draft={record.key} onChange={(key) => setRecord({ ...record, key })} />
      <Editor
        label="Value"
        rows={7}
        draft={record.value}
        onChange={(value) => setRecord({ ...record, value })}
      />
      {tombstone && (
        <small>
          A null value is a tombstone. In a compacted topic it deletes the key.
          {searches && !partition && " It goes to each partition in which the key is found."}
        </small>
      )}
      {headers.map((header, i) => (
        <div key={i} class="header-editor">
          <Editor
            label={`Header ${i + 1}`}
            draft={header.key}
            onChange={(key) => setHeaders(headers.with(i, { ...header, key }))}
          />
          <Editor
            label={`Header ${i + 1} value`}
            draft={header.value}
            onChange={(value) => setHeaders(headers.with(i, { ...header, value }))}
          />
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
