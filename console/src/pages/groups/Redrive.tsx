// Delivers a share group's dead letters again, as `flotilla group redrive` does.

import { useMemo, useState } from "preact/hooks";
import { count, plural } from "../../lib/format";
import { useQuery } from "../../lib/query";
import { type Counts, Redrive } from "../../model/redrive";
import { partitionName } from "../../model/topics";
import { Input, Select } from "../../ui/controls";
import { FormDialog } from "../../ui/Dialog";
import { Card } from "../../ui/layout";
import { Loaded, Notice } from "../../ui/status";
import { type Column, numeric, Table } from "../../ui/Table";
import { Risks } from "../Risks";

const STARTS = [
  ["last", "After the last redrive"],
  ["beginning", "At the beginning"],
  ["time", "At a time"],
] as const;
type Start = (typeof STARTS)[number][0];

const COLUMNS: Column<Counts>[] = [
  { title: "Partition", value: partitionName },
  numeric("Letters", (c) => c.letters),
  numeric("To redrive", (c) => c.redriven),
  numeric("Skipped", (c) => c.skipped),
  numeric("Original missing", (c) => c.gone),
];

function Warnings({ preview, topic }: { preview: Redrive; topic: string }) {
  const [gone, mismatched] = [preview.total("gone"), preview.total("mismatched")];
  return (
    <>
      <Risks query={{ data: { risks: preview.risks, gaps: [] } }} />
      {gone > 0 && (
        <Notice tone="warn" title={`${plural(gone, "dead letter")} cannot be redriven.`}>
          The original records, or the group's offsets in their topic, were deleted. The letters
          remain in {topic}.
        </Notice>
      )}
      {mismatched > 0 && (
        <Notice tone="warn" title="The topic was probably recreated.">
          The record at the offset is another one for {plural(mismatched, "letter")}. To redrive
          those offsets anyway, run <code>flotilla group redrive</code> with{" "}
          <code>--no-verify</code> and <code>--from</code>.
        </Notice>
      )}
      {preview.malformed > 0 && (
        <Notice
          tone="warn"
          title={`Ignoring ${plural(preview.malformed, "record")} without valid dead-letter headers.`}
        >
          Check whether another producer writes to {topic}.
        </Notice>
      )}
      {!preview.atEnd && (
        <Notice tone="info" title="There are more dead letters.">
          When these are done, start another redrive after the last one.
        </Notice>
      )}
    </>
  );
}

function Preview({ preview, topic }: { preview: Redrive; topic: string }) {
  return (
    <>
      <Warnings preview={preview} topic={topic} />
      {preview.partitions.length === 0 ? (
        <Notice tone="info">{topic} has no dead letters of this group from there on.</Notice>
      ) : (
        <Card
          title="Preview"
          about="Duplicate letters and records that are already queued are skipped."
        >
          <Table
            rows={preview.partitions}
            rowKey={partitionName}
            columns={COLUMNS}
            sort="Partition"
            pageSize={8}
          />
        </Card>
      )}
    </>
  );
}

export function RedriveDialog({ group, topic }: { group: string; topic: string }) {
  const [start, setStart] = useState<Start>("last");
  const [time, setTime] = useState("");
  const timestamp = { last: undefined, beginning: 0, time: Math.max(new Date(time).getTime(), 0) }[
    start
  ];
  const query = useQuery(
    ["redrive", group, start, timestamp],
    async () => (Number.isNaN(timestamp) ? null : Redrive.preview(group, timestamp)),
    0,
  );
  const redrive = useMemo(() => query.data?.confirmed(), [query.data]);
  const run = async () => {
    await redrive?.finish();
    const gone = redrive?.total("gone");
    return `Redrove ${plural(redrive?.total("redriven") ?? 0, "record")}${gone ? `; ${count(gone)} could not be redriven` : ""}.`;
  };
  return (
    <FormDialog
      title={`Redrive the dead letters of ${group}`}
      action="Redrive"
      run={run}
      disabled={!query.data || (query.data.atEnd && query.data.partitions.length === 0)}
      wide
    >
      <p>
        The original records become available to this group alone, with a new delivery count. The
        group may be running.
      </p>
      <Select label="Start" options={STARTS} value={start} onChange={setStart} />
      {start === "time" && (
        <Input label="Local time" type="datetime-local" value={time} onChange={setTime} />
      )}
      <Loaded query={query}>
        {(preview) => preview && <Preview preview={preview} topic={topic} />}
      </Loaded>
    </FormDialog>
  );
}
