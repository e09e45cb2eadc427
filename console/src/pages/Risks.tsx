// Shows in a dialog what its change would delete or expose, and what prevents it.

import type { Query } from "../lib/query";
import type { Preview } from "../model/risks";
import { Notice } from "../ui/status";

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
    </>
  );
}
