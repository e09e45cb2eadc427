import { byteRate, compact } from "../../lib/format";
import { useQuery } from "../../lib/query";
import { loadClients } from "../../model/traffic";
import { Card, Page } from "../../ui/layout";
import { Badge, Empty, Loaded } from "../../ui/status";
import { type Column, FilteredTable, numeric } from "../../ui/Table";

const COLUMNS: Column<Awaited<ReturnType<typeof loadClients>>[number]>[] = [
  { title: "Client id", value: (c) => c.clientId || undefined, kind: "wrap" },
  { title: "User", value: (c) => c.user, kind: "wrap" },
  { title: "Host", value: (c) => c.host },
  numeric("Produced", (c) => c.bytesIn, byteRate),
  numeric("Consumed", (c) => c.bytesOut, byteRate),
  numeric("Requests/s", (c) => c.requests, compact),
  {
    title: "Throttled",
    value: (c) => c.throttledBy ?? undefined,
    cell: (c) =>
      c.throttledBy ? <Badge tone="warn">{c.throttledBy}</Badge> : <span class="muted">No</span>,
  },
];

export function Clients() {
  return (
    <Page
      title="Clients"
      about="Recently active producers and consumers, and the quotas that throttle them."
    >
      <Card>
        <Loaded query={useQuery(["clients"], loadClients, 3000)}>
          {(clients) => (
            <FilteredTable
              noun="clients"
              rows={clients}
              rowKey={(c) => c.key}
              columns={COLUMNS}
              sort="-Produced"
              empty={
                <Empty icon="clients" title="No active clients">
                  A client appears here when it produces or fetches records.
                </Empty>
              }
            />
          )}
        </Loaded>
      </Card>
    </Page>
  );
}
