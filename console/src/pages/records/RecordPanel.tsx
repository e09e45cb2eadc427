// One record, with its key and value as JSON, text or hex.

import { useLayoutEffect, useMemo, useState } from "preact/hooks";
import { on } from "../../api/permissions";
import { bytesOf, type Pair, type Side } from "../../api/records";
import { type Bytes, hexDump, toEscaped, toPrintable } from "../../decode/bytes";
import { isJson } from "../../decode/json";
import { download } from "../../lib/download";
import { bytes, timestamp, words } from "../../lib/format";
import { useQuery } from "../../lib/query";
import { loadRow, type Row } from "../../model/scan";
import { formatName } from "../../model/schemas";
import { ChangeButton } from "../../ui/ChangeButton";
import { coloredJson } from "../../ui/code";
import { Button, Segments } from "../../ui/controls";
import { Card } from "../../ui/layout";
import { Badge, Empty, Loaded, Notice } from "../../ui/status";
import { Produce } from "./Produce";

type View = "JSON" | "Text" | "Hex";

const SHOWN_BYTES_MAX = 256 << 10;
const SHOWN_HEADERS_MAX = 200;

function format(view: View, data: Bytes, json = "") {
  if (view !== "JSON")
    return (view === "Hex" ? hexDump : toEscaped)(data.subarray(0, SHOWN_BYTES_MAX));
  return coloredJson(json);
}

function inspect(row: Row, side: Side) {
  const data = bytesOf(row.record, side);
  const text = data ? toPrintable(data) : undefined;
  const json =
    row[side]?.json ?? (text && text.length <= SHOWN_BYTES_MAX && isJson(text) ? text : undefined);
  const views: View[] = json ? ["JSON", "Text", "Hex"] : ["Text", "Hex"];
  const best: View = json ? "JSON" : text ? "Text" : "Hex";
  return { data, json, views, best };
}

interface DataProps {
  topic: string;
  row: Row;
  side: Side;
  expectsSchema: boolean;
}

function Data({ topic, row, side, expectsSchema }: DataProps) {
  const { data, json, views, best } = useMemo(() => inspect(row, side), [row, side]);
  const [view, setView] = useState(best);
  const content = useMemo(() => data && format(view, data, json), [view, data, json]);
  const decoded = row[side];
  return (
    <section class="stack" aria-label={words(side)}>
      <div class="row spread">
        <div class="row">
          <h3>{words(side)}</h3>
          <span class="muted">{data ? bytes(data.length) : "null"}</span>
          {decoded?.json && (
            <Badge>
              {formatName(decoded.type)} · schema {decoded.id ?? decoded.guid}
              {decoded.message && ` · ${decoded.message}`}
            </Badge>
          )}
        </div>
        {data && content && (
          <div class="row">
            <Segments
              label="View"
              value={view}
              onChange={setView}
              options={views.map((v) => [v, v] as const)}
            />
            <Button
              kind="quiet"
              icon="download"
              label={`Download the ${side}`}
              onClick={() =>
                download(`${topic}-${row.record.partition}-${row.record.offset}.${side}`, [data])
              }
            />
          </div>
        )}
      </div>
      {decoded?.error && (
        <Notice tone="warn" title={`Not decoded with schema ${decoded.id ?? decoded.guid}:`}>
          {decoded.error}
        </Notice>
      )}
      {decoded?.warning && (
        <Notice tone="warn" title="This may be another message.">
          {decoded.warning}
        </Notice>
      )}
      {data && !decoded && expectsSchema && (
        <Notice tone="warn" title="No schema.">
          The topic's {side}s have a schema, but this one has no schema id. Consumers may fail on
          it.
        </Notice>
      )}
      {content && <pre class={view.toLowerCase()}>{content}</pre>}
      {data && view !== "JSON" && data.length > SHOWN_BYTES_MAX && (
        <small>
          These are the first {bytes(SHOWN_BYTES_MAX)}. Download the {side} to see the rest.
        </small>
      )}
    </section>
  );
}

function Headers({ headers }: { headers: Pair[] }) {
  const show = (data: Bytes | null) =>
    data ? <code>{format("Text", data)}</code> : <i class="muted">null</i>;
  return (
    <section class="stack" aria-label="Headers">
      <div class="row">
        <h3>Headers</h3>
        <span class="muted">{headers.length || "none"}</span>
      </div>
      {headers.length > 0 && (
        <dl class="facts">
          {headers.slice(0, SHOWN_HEADERS_MAX).map((header, i) => (
            <div key={i}>
              <dt>{show(bytesOf(header, "key"))}</dt>
              <dd>{show(bytesOf(header, "value"))}</dd>
            </div>
          ))}
        </dl>
      )}
      {headers.length > SHOWN_HEADERS_MAX && <small>Export the record to see the rest.</small>}
    </section>
  );
}

interface Props {
  topic: string;
  id: string;
  /** The record, if it is in the table. Otherwise it is fetched, as for a shared link. */
  loaded?: Row;
  /** The sides that have a schema in this topic. */
  expected: Side[];
  onClose: () => void;
}

export function RecordPanel({ topic, id, loaded, expected, onClose }: Props) {
  const query = useQuery(
    ["record", topic, id],
    async () => loaded ?? (await loadRow(topic, id)) ?? null,
    0,
  );
  useLayoutEffect(() => {
    const onKey = (event: KeyboardEvent) =>
      event.key === "Escape" && !document.querySelector("dialog") && onClose();
    addEventListener("keydown", onKey);
    return () => removeEventListener("keydown", onKey);
  }, [onClose]);
  const [partition, offset] = id.split(":");
  const record = query.data?.record;
  const actions = (
    <div class="row">
      {record && (
        <ChangeButton
          icon="send"
          needs={[on("topic", undefined, "Write")]}
          dialog={<Produce topic={topic} original={query.data ?? undefined} />}
        >
          Resend
        </ChangeButton>
      )}
      <Button kind="quiet" icon="close" label="Close the record" onClick={onClose} />
    </div>
  );
  return (
    <div class="record-panel">
      <Card
        title={`Partition ${partition}, offset ${offset}`}
        about={record && `${timestamp(record.timestamp)} · ${record.timestamp}`}
        actions={actions}
      >
        <Loaded query={query}>
          {(row) =>
            row ? (
              <>
                <Data topic={topic} row={row} side="key" expectsSchema={expected.includes("key")} />
                <Data
                  topic={topic}
                  row={row}
                  side="value"
                  expectsSchema={expected.includes("value")}
                />
                <Headers headers={row.record.headers} />
              </>
            ) : (
              <Empty icon="search" title="No record at this offset">
                It was deleted or compacted, is a transaction marker, or is not written yet.
              </Empty>
            )
          }
        </Loaded>
      </Card>
    </div>
  );
}
