// Shows in a dialog what its change would delete or expose.

import type { Query } from "../lib/query";
import type { Risk } from "../model/risks";
import { Notice } from "../ui/status";

export function Risks({ query: { data, error } }: { query: Query<Risk[]> }) {
  if (error)
    return (
      <Notice tone="warn" title="The effect of this change could not be checked.">
        {error.message}
      </Notice>
    );
  return (
    <>
      {data?.map(({ message }) => (
        <Notice key={message} tone="warn">
          {message}
        </Notice>
      ))}
    </>
  );
}
