// The clients that write and read a topic, or were denied.

import { admin, type ResponseOf } from "../../api/admin";
import { ago, byteRate, duration, UNKNOWN } from "../../lib/format";
import { useQuery } from "../../lib/query";
import { Card } from "../../ui/layout";
import { Empty, Loaded, Notice } from "../../ui/status";
import { type Column, FilteredTable, numeric } from "../../ui/Table";

type Client = ResponseOf<"describe_topic_usage">["clients"][number];

const COLUMNS: Column<Client>[] = [
  { title: "Activity", value: (c) => c.role },
  { title: "User", value: (c) => c.user, kind: "wrap" },
  { title: "Client id", value: (c) => c.client_id, kind: "wrap" },
  { title: "Host", value: (c) => c.host, kind: "mono" },
  { title: "Library", value: (c) => c.library || UNKNOWN, kind: "wrap" },
  numeric("Rate", (c) => Number(c.bytes_per_second), byteRate),
  numeric("Last seen", (c) => Number(c.idle_ms), ago),
  { title: "Notes", value: (c) => c.notes.join(", "), kind: "wrap" },
];

export function Clients({ topic }: { topic: string }) {
  const query = useQuery(
    ["topic-clients", topic],
    () => admin("describe_topic_usage", { topics: [topic], include_clients: true }),
    5000,
  );
  return (
    <Card>
      <Loaded query={query}>
        {({ clients, clients_coverage: { complete_ms, reason } }) => (
          <>
            {Number(complete_ms) > 0 ? (
              <Notice tone="info">
                Complete for the last {duration(Number(complete_ms))}, since {reason}.
              </Notice>
            ) : (
              <Notice tone="warn" title="This list may be incomplete:">
                {reason}.
              </Notice>
            )}
            <FilteredTable
              noun="clients"
              rows={clients}
              rowKey={(c) => JSON.stringify([c.role, c.user, c.client_id, c.host, c.library])}
              columns={COLUMNS}
              sort="-Activity"
              empty={<Empty icon="topics" title="No client was seen" />}
            />
          </>
        )}
      </Loaded>
    </Card>
  );
}
