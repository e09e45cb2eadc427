// Makes the record browser read again after the user has produced or deleted records.

import { useLayoutEffect, useState } from "preact/hooks";

const EVENT = "flotilla:records-changed";

export function recordsChanged(): void {
  dispatchEvent(new Event(EVENT));
}

export function useRecordsVersion(): number {
  const [version, setVersion] = useState(0);
  useLayoutEffect(() => {
    const changed = () => setVersion((n) => n + 1);
    addEventListener(EVENT, changed);
    return () => removeEventListener(EVENT, changed);
  }, []);
  return version;
}
