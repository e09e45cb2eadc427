// Shows in a dialog what its change would delete or expose, and what prevents it.

import { ago, plural } from "../lib/format";
import type { Query } from "../lib/query";
import type { Preview } from "../model/risks";
import { Notice } from "../ui/status";

const CLIENTS_SHOWN = 10;

function AffectedClients({ clients = [], moreClients = 0, clientsGap }: Preview) {
  if (clients.length === 0) return clientsGap ? <Notice tone="info">{clientsGap}</Notice> : null;
  const total = clients.length + moreClients;
  return (
    <Notice tone="info" title={`This affects ${plural(total, "client")} of the last hour.`}>
      {clientsGap}
      <ul>
        {clients.slice(0, CLIENTS_SHOWN).map((c) => (
          <li key={JSON.stringify(c)}>
            {c.client_id} of user {c.user} at {c.host} (topic {c.topic}, {c.role}, last seen{" "}
            {ago(Number(c.idle_ms))})
          </li>
        ))}
        {total > CLIENTS_SHOWN && <li>and {total - CLIENTS_SHOWN} more</li>}
      </ul>
    </Notice>
  );
}

export function Risks({ query: { data, error } }: { query: Query<Preview> }) {
  if (error)
    return (
      <Notice tone="warn" title="The effect of this change could not be checked.">
        {error.message}
      </Notice>
    );
  if (!data) return null;
  return (
    <>
      {data.obstacle && (
        <Notice tone="info" title="The broker would reject this change.">
          {data.obstacle}
        </Notice>
      )}
      {[...data.risks.map((risk) => risk.message), ...data.gaps].map((message) => (
        <Notice key={message} tone="warn">
          {message}
        </Notice>
      ))}
      <AffectedClients {...data} />
    </>
  );
}
