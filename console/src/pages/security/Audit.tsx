import { admin, type ResponseOf } from "../../api/admin";
import { timestamp } from "../../lib/format";
import { useQuery } from "../../lib/query";
import { useParam } from "../../lib/router";
import { Segments } from "../../ui/controls";
import { Card, Page } from "../../ui/layout";
import { Badge, Empty, Loaded } from "../../ui/status";
import { type Column, FilteredTable } from "../../ui/Table";

const PERIODS = [
  ["", "All"],
  ["168", "7 days"],
  ["24", "24 hours"],
  ["1", "1 hour"],
] as const;

const COLUMNS: Column<ResponseOf<"describe_audit">["events"][number] & { position: number }>[] = [
  {
    title: "Time",
    value: (e) => e.position,
    cell: (e) => <span class="muted">{timestamp(e.time_ms).slice(0, 19)}</span>,
    kind: "mono",
  },
  { title: "User", value: (e) => e.user ?? undefined },
  { title: "Address", value: (e) => e.address ?? undefined },
  { title: "Action", value: (e) => e.action, cell: (e) => <Badge>{e.action}</Badge> },
  { title: "Resource", value: (e) => e.resource, kind: "wrap" },
  { title: "Detail", value: (e) => e.detail || undefined, kind: "wrap" },
];

async function loadEvents(hours: number) {
  const { events } = await admin("describe_audit", {
    since_ms: String(hours ? Date.now() - hours * 3_600_000 : 0),
    name_roles: true,
  });
  return events.map((event, position) => ({ ...event, position }));
}

export function Audit() {
  const [hours, setHours] = useParam("hours");
  return (
    <Page
      title="Audit log"
      about="Recent changes to the cluster, from any client, and the users who made them."
    >
      <Card>
        <Loaded query={useQuery(["audit", hours], () => loadEvents(Number(hours)))}>
          {(events) => (
            <FilteredTable
              noun="events"
              rows={events}
              rowKey={(e) => e.position}
              columns={COLUMNS}
              sort="-Time"
              tools={
                <Segments label="Period" options={PERIODS} value={hours} onChange={setHours} />
              }
              empty={<Empty icon="audit" title="No changes in this period" />}
            />
          )}
        </Loaded>
      </Card>
    </Page>
  );
}
