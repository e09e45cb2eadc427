import { useMemo } from "preact/hooks";
import type { Side } from "../../api/records";
import { fromText, toEscaped } from "../../decode/bytes";
import { find } from "../../decode/search";
import { timestamp } from "../../lib/format";
import { type Row, rowId, textOf } from "../../model/scan";
import { Badge } from "../../ui/status";

const EXCERPT = 240;
const BEFORE_MATCH = 24;
/** Binary data is slow to escape, so only this much of its base64 is looked at. */
const BINARY_PREFIX = 4096;

/** The start of the text, or the part around the first match: before, match, after. */
function excerpt(row: Row, side: Side, search: string): string[] {
  const { record } = row;
  const pair = record[`${side}_encoding`]
    ? { ...record, [side]: record[side]?.slice(0, BINARY_PREFIX) ?? null }
    : record;
  const content = row[side]?.json ?? textOf(pair, side);
  const { text, at, end } = find(content, search) ?? { text: content, at: -1, end: -1 };
  const before = at > BEFORE_MATCH ? `…${text.slice(at - BEFORE_MATCH, at)}` : text.slice(0, at);
  const parts =
    at < 0
      ? [text.slice(0, EXCERPT)]
      : [before, text.slice(at, end), text.slice(end, end + EXCERPT)];
  return parts.map((part) => toEscaped(fromText(part)));
}

function Excerpt({ row, side, search }: { row: Row; side: Side; search: string }) {
  const [before, match, after] = useMemo(() => excerpt(row, side, search), [row, side, search]);
  if (!row.record[side]) return <i class="muted">{row.record[side] === null ? "null" : "empty"}</i>;
  return (
    <>
      {before}
      {match && <mark>{match}</mark>}
      {after}
    </>
  );
}

/** Marks data that the topic's consumers may not be able to read. */
function SchemaMark({ row, side, expected }: { row: Row; side: Side; expected: Side[] }) {
  const decoded = row[side];
  const sound = decoded?.json !== undefined && !decoded.warning;
  if (sound || row.record[side] === null || !expected.includes(side)) return null;
  return (
    <Badge tone="warn">
      {!decoded ? "No schema" : decoded.error ? "Not decoded" : "Ambiguous"}
    </Badge>
  );
}

function onArrowKey(event: KeyboardEvent & { currentTarget: Element }): void {
  const row = event.currentTarget.closest("tr");
  const next = { ArrowDown: row?.nextElementSibling, ArrowUp: row?.previousElementSibling }[
    event.key
  ]?.querySelector("button");
  if (!next) return;
  event.preventDefault();
  next.focus();
  next.click();
}

interface Props {
  rows: Row[];
  search: string;
  selected: string;
  /** The sides that have a schema in this topic. */
  expected: Side[];
  onSelect: (id: string) => void;
}

export function RecordTable({ rows, search, selected, expected, onSelect }: Props) {
  return (
    <div class="table">
      <table class="records">
        <thead>
          <tr>
            <th class="time">Time</th>
            <th class="narrow number">Partition</th>
            <th class="offset number">Offset</th>
            <th class="key">Key</th>
            <th class="optional">Value</th>
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <tr
              key={rowId(row)}
              class={rowId(row) === selected ? "selected" : undefined}
              onClick={() => onSelect(rowId(row))}
            >
              <td class="mono muted">{timestamp(row.record.timestamp)}</td>
              <td class="number">{row.record.partition}</td>
              <td class="number">
                <button
                  type="button"
                  aria-label={`Open record ${rowId(row)}`}
                  onKeyDown={onArrowKey}
                >
                  {row.record.offset}
                </button>
              </td>
              <td class="mono">
                <SchemaMark row={row} side="key" expected={expected} />
                <Excerpt row={row} side="key" search={search} />
              </td>
              <td class="mono optional">
                <SchemaMark row={row} side="value" expected={expected} />
                <Excerpt row={row} side="value" search={search} />
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}
