// The record browser.

import { useLayoutEffect, useState } from "preact/hooks";
import { SIDES } from "../../api/records";
import { count, plural } from "../../lib/format";
import { useQuery } from "../../lib/query";
import { setParams, useParam, useRoute } from "../../lib/router";
import { Feed } from "../../model/feed";
import { rowId } from "../../model/scan";
import { loadSubjectSchemas } from "../../model/topicSchemas";
import type { Topic } from "../../model/topics";
import { Button } from "../../ui/controls";
import { Card } from "../../ui/layout";
import { Badge, Empty, Failure, Notice, Skeleton } from "../../ui/status";
import { useRecordsVersion } from "./changes";
import { QueryBar } from "./QueryBar";
import { RecordPanel } from "./RecordPanel";
import { RecordTable } from "./RecordTable";
import { type Plan, planOf, selectionOf } from "./selection";

function LiveState({ feed: { running, error, scan } }: { feed: Feed }) {
  if (!running) return <Badge>Paused</Badge>;
  if (error) return <Badge tone="warn">Reconnecting</Badge>;
  return scan.atEnd ? <Badge tone="good">Following</Badge> : <Badge tone="info">Catching up</Badge>;
}

function summary(
  { mode, rows, passed, matches, scan }: Feed,
  range: string,
  searching: boolean,
): string {
  const found = searching
    ? `${plural(matches, "match", "matches")} among ${plural(scan.records, "record")}`
    : plural(matches, "record");
  if (rows.length === matches) return `${found} ${range}`;
  const shown = `${count(passed + 1)}–${count(passed + rows.length)}`;
  if (mode !== "forward" || scan.atEnd) return `${shown} of ${found} ${range}`;
  return `${searching ? "Matches" : "Records"} ${shown} ${range}`;
}

function Controls({ feed, searching }: { feed: Feed; searching: boolean }) {
  const live = feed.mode === "live";
  if (feed.running)
    return (
      <Button icon="pause" onClick={() => feed.stop()}>
        {live ? "Pause" : "Stop"}
      </Button>
    );
  if (feed.mode === "forward" && feed.hasNextPage) return null;
  if (live || !feed.scan.atEnd)
    return (
      <Button icon="play" onClick={() => feed.run()}>
        Continue
      </Button>
    );
  if (feed.mode === "newest" && searching)
    return <Button onClick={() => setParams({ from: "oldest" })}>Search from the beginning</Button>;
  return null;
}

function Pager({ feed }: { feed: Feed }) {
  const shifting = feed.running && feed.mode !== "forward";
  if (shifting || !(feed.hasPreviousPage || feed.hasNextPage)) return null;
  return (
    <div class="row">
      <Button
        icon="left"
        label="Previous page"
        disabled={!feed.hasPreviousPage}
        onClick={() => feed.previousPage()}
      />
      <Button
        icon="right"
        label="Next page"
        disabled={!feed.hasNextPage}
        onClick={() => feed.nextPage()}
      />
    </div>
  );
}

function NoRows({ feed, searching }: { feed: Feed; searching: boolean }) {
  if (feed.error) return <Failure error={feed.error} retry={() => feed.run()} />;
  if (feed.mode === "live")
    return (
      <Empty icon="overview" title="Waiting for records">
        New records appear here as they are committed.
      </Empty>
    );
  if (feed.running) return <Skeleton />;
  if (searching)
    return (
      <Empty icon="search" title="No matching records">
        The search looks for this text, ignoring case. “Exact key” needs the whole key, in the same
        case.
      </Empty>
    );
  return (
    <Empty icon="topics" title="No records here">
      Produce a record, or choose another start or partition.
    </Empty>
  );
}

function Results({ topic, plan, search }: { topic: string; plan: Plan; search: string }) {
  const [, setVersion] = useState(0);
  const [feed] = useState(
    () => new Feed(plan.newScan(), plan.mode, () => setVersion((n) => n + 1)),
  );
  const [selected, select] = useParam("record");
  useLayoutEffect(() => {
    void feed.run();
    return () => feed.stop();
  }, [feed]);
  const schemas = useQuery(["subjects of", topic], () => loadSubjectSchemas(topic), 0).data;
  const expected = SIDES.filter(
    (side) => schemas?.[side] || feed.rows.some((row) => row[side]?.json !== undefined),
  );
  const warning = (feed.rows.length > 0 && feed.error?.message) || feed.scan.warning;
  return (
    <>
      {warning && <Notice tone="warn">{warning}</Notice>}
      <div class="record-browser">
        <Card>
          <div class="toolbar record-summary">
            {feed.mode === "live" && <LiveState feed={feed} />}
            <p class="muted">
              {feed.error && feed.matches === 0 ? "" : summary(feed, plan.range, !!search)}
            </p>
            <Controls feed={feed} searching={!!search} />
            <Pager feed={feed} />
          </div>
          {feed.rows.length > 0 ? (
            <RecordTable
              rows={feed.rows}
              search={search}
              selected={selected}
              expected={expected}
              onSelect={select}
            />
          ) : (
            <NoRows feed={feed} searching={!!search} />
          )}
        </Card>
        {selected && (
          <RecordPanel
            key={selected}
            topic={topic}
            id={selected}
            loaded={feed.rows.find((row) => rowId(row) === selected)}
            expected={expected}
            onClose={() => select("")}
          />
        )}
      </div>
    </>
  );
}

export function Records({ topic }: { topic: Topic }) {
  const selection = selectionOf(useRoute().params);
  const version = useRecordsVersion();
  const plan = planOf(topic, selection);
  return (
    <>
      <QueryBar topic={topic} selection={selection} />
      <Results
        key={JSON.stringify([selection, plan.mode === "live" || [version, topic.offline]])}
        topic={topic.name}
        plan={plan}
        search={selection.q}
      />
    </>
  );
}
