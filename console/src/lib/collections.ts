// Helpers for arrays.

export function sum<T>(items: readonly T[], value: (item: T) => number | undefined): number {
  return items.reduce((total, item) => total + (value(item) ?? 0), 0);
}

/** Like `sum`, but undefined if no item has a value. */
export function knownSum<T>(items: readonly T[], value: (item: T) => number | undefined) {
  return items.some((item) => value(item) !== undefined) ? sum(items, value) : undefined;
}

/** Undefined if no item has a value. */
export function max<T>(items: readonly T[], value: (item: T) => number | undefined) {
  let best: number | undefined;
  for (const item of items) {
    const n = value(item);
    if (n !== undefined && (best === undefined || n > best)) best = n;
  }
  return best;
}

export function groupBy<T, K>(items: Iterable<T>, key: (item: T) => K): Map<K, T[]> {
  const groups = new Map<K, T[]>();
  for (const item of items) {
    const group = groups.get(key(item));
    if (group) group.push(item);
    else groups.set(key(item), [item]);
  }
  return groups;
}

export function unique<T>(items: Iterable<T>): T[] {
  return [...new Set(items)];
}

export function chunks<T>(items: readonly T[], size: number): T[][] {
  return Array.from({ length: Math.ceil(items.length / size) }, (_, i) =>
    items.slice(i * size, (i + 1) * size),
  );
}

/** A browser opens six connections to a server; these requests leave some for the rest of the page. */
const CONCURRENT_REQUESTS = 3;

export async function mapConcurrently<T, R>(items: readonly T[], call: (item: T) => Promise<R>) {
  const results: R[] = [];
  const queue = items.entries();
  const worker = async () => {
    for (const [i, item] of queue) results[i] = await call(item);
  };
  await Promise.all(Array.from({ length: CONCURRENT_REQUESTS }, worker));
  return results;
}
