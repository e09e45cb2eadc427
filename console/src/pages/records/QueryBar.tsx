import { useLayoutEffect, useState } from "preact/hooks";
import { timestamp } from "../../lib/format";
import { setParams } from "../../lib/router";
import type { Topic } from "../../model/topics";
import { Button, Checkbox, Input, Search, Segments, Select } from "../../ui/controls";
import { openDialog } from "../../ui/Dialog";
import { recordsChanged } from "./changes";
import { Export } from "./Export";
import type { Selection } from "./selection";

const STARTS = [
  ["", "Newest"],
  ["oldest", "Oldest"],
  ["offset", "Offset"],
  ["time", "Time"],
  ["live", "Live"],
] as const;
const SCOPES = [
  ["", "Everything"],
  ["key", "Keys"],
  ["exact-key", "Exact key"],
  ["value", "Values"],
  ["headers", "Headers"],
] as const;
const HOUR_MS = 3_600_000;

/** Choices apply at once, and typed values when the form is submitted. */
export function QueryBar({ topic, selection }: { topic: Topic; selection: Selection }) {
  const { from, q } = selection;
  const shownAt =
    from === "time" ? timestamp(selection.at).slice(0, 19).replace(" ", "T") : selection.at;
  const [text, setText] = useState(q);
  const [at, setAt] = useState(shownAt);
  useLayoutEffect(() => setText(q), [q]);
  useLayoutEffect(() => setAt(shownAt), [shownAt]);
  const apply = (changes: Partial<Selection>) =>
    setParams({
      q: text,
      at: from === "time" ? new Date(at).getTime() || 0 : at,
      record: undefined,
      ...changes,
    });
  const submit = (event: Event) => {
    event.preventDefault();
    apply({});
    recordsChanged();
  };
  const partitions = topic.partitions.map(
    ({ partition }) => [String(partition), String(partition)] as const,
  );
  return (
    <form class="card record-query" data-edited={text !== q || at !== shownAt} onSubmit={submit}>
      <div class="toolbar">
        <Segments
          label="Start"
          options={STARTS}
          value={from}
          onChange={(next) =>
            apply({ from: next, at: { time: String(Date.now() - HOUR_MS), offset: "0" }[next] })
          }
        />
        {from === "offset" && (
          <Input label="From offset" required pattern="[0-9]{1,19}" value={at} onChange={setAt} />
        )}
        {from === "time" && (
          <Input label="Since" type="datetime-local" required value={at} onChange={setAt} />
        )}
        <Select
          label="Partition"
          options={[["", "All"], ...partitions]}
          value={selection.partition}
          onChange={(partition) => apply({ partition })}
        />
        <Checkbox
          label="Include open and aborted transactions"
          value={!!selection.uncommitted}
          onChange={(on) => apply({ uncommitted: on ? "1" : "" })}
        />
      </div>
      <div class="toolbar">
        <Search label="Search records" value={text} onChange={setText} />
        <Select
          label="Search in"
          options={SCOPES}
          value={selection.in}
          onChange={(scope) => apply({ in: scope })}
        />
        <Button>{text === q && at === shownAt ? "Refresh" : "Search"}</Button>
        <Button
          icon="download"
          disabled={from === "live"}
          onClick={() => openDialog(<Export topic={topic} selection={selection} />)}
        >
          Export
        </Button>
      </div>
    </form>
  );
}
