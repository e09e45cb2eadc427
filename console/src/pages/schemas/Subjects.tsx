// The registry's subjects: all of them, or those of one topic.

import { loadSettings } from "../../api/session";
import { count, UNKNOWN } from "../../lib/format";
import { useQuery } from "../../lib/query";
import { setParams, useParam } from "../../lib/router";
import {
  formatName,
  isRegistryOff,
  loadSummaries,
  SUBJECTS_PER_PAGE,
  type Summary,
} from "../../model/schemas";
import { Button, Search } from "../../ui/controls";
import { Card, Name, Page } from "../../ui/layout";
import { Empty, Loaded } from "../../ui/status";
import { type Column, Pager, Table } from "../../ui/Table";
import { RegisterSchema } from "./Register";

const REFRESH_MS = 15_000;

/** The broker orders the rows, so no column has a `value` to sort by. */
const COLUMNS: Column<Summary>[] = [
  { title: "Subject", cell: (s) => <Name kind="schemas" name={s.subject} /> },
  { title: "Format", cell: (s) => formatName(s.schemaType) },
  {
    title: "Topic",
    cell: (s) =>
      s.topic ? <Name kind="topics" name={s.topic} /> : <span class="muted">{UNKNOWN}</span>,
  },
  { title: "Latest version", cell: (s) => s.version, kind: "number" },
  { title: "Schema id", cell: (s) => s.id, kind: "number" },
];

export function RegistryOff() {
  const external = useQuery(["settings"], loadSettings, 0).data?.schema_registry;
  return (
    <Empty icon="schemas" title="The schema registry is off on this broker">
      To turn it on, set <code>schema.registry.listener=0.0.0.0:8081</code> and restart the broker.
      {external &&
        " Records are decoded with your external registry, whose subjects are not listed here."}
    </Empty>
  );
}

function NoSubjects({ topic, narrowed }: { topic?: string; narrowed: boolean }) {
  if (narrowed)
    return (
      <Empty
        icon="search"
        title="No matching subjects"
        action={
          <Button onClick={() => setParams({ q: undefined, page: undefined })}>Clear filter</Button>
        }
      />
    );
  return (
    <Empty icon="schemas" title="No subjects">
      Register a schema here, with a serializer, or with{" "}
      <code>flotilla schema register {topic ?? "TOPIC"}-value FILE</code>. You see only the subjects
      of topics that you may describe.
    </Empty>
  );
}

export function Subjects({ topic }: { topic?: string }) {
  const [filter] = useParam("q");
  const [pageText, setPage] = useParam("page", "1");
  const page = Math.max(Number.parseInt(pageText, 10) || 1, 1) - 1;
  const search = filter.trim();
  const query = useQuery(
    ["subjects", topic, search, page],
    () => loadSummaries(page, search, topic),
    REFRESH_MS,
  );
  if (isRegistryOff(query.error))
    return (
      <Card>
        <RegistryOff />
      </Card>
    );
  const first = page * SUBJECTS_PER_PAGE;
  return (
    <Card>
      <div class="toolbar">
        <Search
          label="Filter subjects"
          value={filter}
          onChange={(q) => setParams({ q, page: undefined })}
        />
        <RegisterSchema topic={topic} />
      </div>
      <Loaded query={query}>
        {({ rows, hasNext }) => (
          <>
            <Table
              rows={rows}
              rowKey={(s) => s.subject}
              columns={COLUMNS.filter(({ title }) => !topic || title !== "Topic")}
              pageSize={SUBJECTS_PER_PAGE}
              empty={<NoSubjects topic={topic} narrowed={!!search || page > 0} />}
            />
            {rows.length > 0 && (page > 0 || hasNext) && (
              <Pager page={page} hasNext={hasNext} onPage={(next) => setPage(String(next + 1))}>
                {count(first + 1)}–{count(first + rows.length)}
              </Pager>
            )}
          </>
        )}
      </Loaded>
    </Card>
  );
}

export function Schemas() {
  return (
    <Page title="Schemas" about="A subject holds the versions of one schema.">
      <Subjects />
    </Page>
  );
}
