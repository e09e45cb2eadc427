// Saves all matching records as JSON lines, in the form that the REST API's produce accepts.

import { useLayoutEffect, useState } from "preact/hooks";
import { download } from "../../lib/download";
import { bytes, count, plural } from "../../lib/format";
import type { Row } from "../../model/scan";
import type { Topic } from "../../model/topics";
import { Checkbox, Select } from "../../ui/controls";
import { FormDialog } from "../../ui/Dialog";
import { Facts } from "../../ui/layout";
import { planOf, type Selection } from "./selection";

const FILE_BYTES_MAX = 512 << 20;

function line({ record, key, value }: Row, decode: boolean): string {
  const decoded = decode && {
    ...(key?.json && { key: key.json, key_encoding: undefined }),
    ...(value?.json && { value: value.json, value_encoding: undefined }),
  };
  return `${JSON.stringify({ ...record, ...decoded })}\n`;
}

export function Export({ topic, selection }: { topic: Topic; selection: Selection }) {
  const [from, setFrom] = useState(selection.from);
  const [decode, setDecode] = useState(false);
  const [progress, setProgress] = useState("");
  const [abort] = useState(new AbortController());
  useLayoutEffect(() => () => abort.abort(), [abort]);

  const run = async () => {
    const scan = planOf(topic, { ...selection, from }).newScan();
    let file = new Blob();
    let records = 0;
    let undecoded = 0;
    while (!scan.atEnd && !scan.stalled && file.size < FILE_BYTES_MAX) {
      const rows = await scan.next(abort.signal);
      file = new Blob([file, rows.map((row) => line(row, decode)).join("")]);
      records += rows.length;
      if (decode) undecoded += rows.filter((row) => row.key?.error || row.value?.error).length;
      setProgress(
        `${count(records)} of ${plural(scan.records, "record")} read, ${bytes(file.size)}`,
      );
    }
    const problem =
      scan.warning ??
      (scan.atEnd
        ? undefined
        : `A file holds at most ${bytes(FILE_BYTES_MAX)}. Use flotilla consume for more.`);
    download(`${topic.name}${problem ? ".partial" : ""}.jsonl`, [file]);
    if (problem) throw new Error(`The export is incomplete. ${problem}`);
    if (undecoded > 0)
      throw new Error(
        `The file has the original bytes of ${plural(undecoded, "record")} that could not be decoded. Open such a record to see why.`,
      );
    return `Exported ${plural(records, "record")}.`;
  };

  const ranges = [...new Set([selection.from, "oldest"])].map(
    (start) => [start, `Records ${planOf(topic, { ...selection, from: start }).range}`] as const,
  );
  return (
    <FormDialog title="Export records" action="Export" run={run}>
      <Select label="Range" options={ranges} value={from} onChange={setFrom} />
      <Checkbox
        label="Decode data that has a registered schema"
        value={decode}
        onChange={setDecode}
      />
      <Facts
        facts={{
          Partition: selection.partition || "all",
          Search: selection.q || "none",
          Format: "JSON lines, with binary data in base64",
          ...(progress && { Exported: progress }),
        }}
      />
    </FormDialog>
  );
}
