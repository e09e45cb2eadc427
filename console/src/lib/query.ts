// Polled server state. Components that use the same key share one request and its result.

import { useLayoutEffect, useState } from "preact/hooks";

/** After a failed refresh both are set, and `data` is the last good result. */
export interface Query<T> {
  data?: T;
  error?: Error;
}

const DEFAULT_INTERVAL_MS = 5000;
/** A query pauses at least this many times its own duration, so large clusters are polled less. */
const PAUSE_FACTOR = 4;
/** But at most this many intervals, because requests are also slow during an outage. */
const PAUSE_MAX_INTERVALS = 3;
/** How long a result that no component shows is kept, for going back to a page. */
const KEEP_MS = 30_000;

const entries = new Map<string, Entry>();

/** The style sheet draws a progress line while any part of the page waits for its first result. */
function showProgress(): void {
  document.body.classList.toggle(
    "loading",
    [...entries.values()].some((entry) => entry.awaited),
  );
}

class Entry {
  state: Query<unknown> = {};
  private readonly listeners = new Set<() => void>();
  private timer?: number;
  private generation = 0;

  constructor(
    readonly key: string,
    public load: () => Promise<unknown>,
    readonly intervalMs: number,
  ) {}

  get awaited(): boolean {
    return this.listeners.size > 0 && !("data" in this.state);
  }

  subscribe(listener: () => void): () => void {
    this.listeners.add(listener);
    if (this.listeners.size === 1) void this.refresh();
    showProgress();
    return () => {
      this.listeners.delete(listener);
      showProgress();
      if (this.listeners.size > 0) return;
      this.cancel();
      this.timer = setTimeout(() => this.forget(), this.intervalMs > 0 ? KEEP_MS : 0);
    };
  }

  async refresh(): Promise<void> {
    if (this.listeners.size === 0) return this.forget();
    const generation = this.cancel();
    const started = performance.now();
    const state = await this.load().then(
      (data) => ({ data }),
      (error: Error) => ({ data: this.state.data, error }),
    );
    if (generation !== this.generation) return;
    this.state = state;
    showProgress();
    for (const listener of this.listeners) listener();
    if (this.intervalMs === 0) return;
    const pause = Math.min(
      (performance.now() - started) * PAUSE_FACTOR,
      this.intervalMs * PAUSE_MAX_INTERVALS,
    );
    this.timer = setTimeout(
      () => document.hidden || this.refresh(),
      Math.max(this.intervalMs, pause),
    );
  }

  private cancel(): number {
    clearTimeout(this.timer);
    return ++this.generation;
  }

  private forget(): void {
    this.cancel();
    entries.delete(this.key);
  }
}

/** `key` identifies the result. An interval of 0 loads it once. */
export function useQuery<T>(
  key: readonly unknown[],
  load: () => Promise<T>,
  intervalMs = DEFAULT_INTERVAL_MS,
): Query<T> {
  const name = JSON.stringify(key);
  const entry = entries.get(name) ?? new Entry(name, load, intervalMs);
  entries.set(name, entry);
  entry.load = load;
  const [, setVersion] = useState(0);
  useLayoutEffect(() => entry.subscribe(() => setVersion((version) => version + 1)), [entry]);
  return entry.state as Query<T>;
}

/** Reloads the polled queries and those that failed. A preview stays as the user saw it. */
export function refreshAll(): void {
  for (const entry of entries.values()) {
    if (entry.intervalMs > 0 || entry.state.error) void entry.refresh();
  }
}
