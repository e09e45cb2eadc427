// The rows of the record browser: the newest records, pages from a position, or a live tail.
// Every run reads a bounded amount, and the rows in memory are bounded.

import { isTemporary } from "../api/http";
import { type Filter, type Row, rowSize, type Scan } from "./scan";

export type Mode = "newest" | "forward" | "live";

const PAGE_ROWS = 100;
const KEPT_ROWS_MAX = 5000;
const KEPT_BYTES_MAX = 64 << 20;
const RUN_RECORDS_MAX = 500_000;
const RUN_BYTES_MAX = 256 << 20;
const LIVE_WAIT_MS = 10_000;
const LIVE_PAUSE_MS = 250;
const RETRY_MS = 1000;

const pause = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

/** How many offsets before the end of each partition the "newest" mode starts. */
export function newestDepth(partitions: number, filter: Filter): number {
  if (filter.text) return Math.ceil(50_000 / partitions);
  return Math.min(
    Math.max(PAGE_ROWS, Math.floor(500 / partitions)),
    Math.floor(KEPT_ROWS_MAX / partitions),
  );
}

function newestFirst({ record: a }: Row, { record: b }: Row): number {
  return Number(b.timestamp) - Number(a.timestamp) || Number(BigInt(b.offset) - BigInt(a.offset));
}

/** Interleaves partitions by time, but keeps each partition in the order of its offsets. */
function interleave(rows: Row[]): Row[] {
  const latest = new Map<number, number>();
  const timed = rows.map((row) => {
    const time = Math.max(Number(row.record.timestamp), latest.get(row.record.partition) ?? 0);
    latest.set(row.record.partition, time);
    return { row, time };
  });
  return timed.sort((a, b) => a.time - b.time).map(({ row }) => row);
}

/** How many of the first rows fit the limits; at least one. */
function fitting(rows: Row[], limit: number): number {
  let bytes = 0;
  const last = rows.findIndex((row, i) => {
    bytes += rowSize(row);
    return i + 1 >= limit || bytes >= KEPT_BYTES_MAX;
  });
  return last < 0 ? rows.length : last + 1;
}

export class Feed {
  matches = 0;
  running = true;
  error?: Error;
  private kept: Row[] = [];
  /** Where the current page starts in `kept`, and how many rows were dropped before `kept`. */
  private start = 0;
  private dropped = 0;
  private abort = new AbortController();

  constructor(
    readonly scan: Scan,
    readonly mode: Mode,
    private readonly changed: () => void,
  ) {}

  get rows(): Row[] {
    const rest = this.kept.slice(this.start);
    return rest.slice(0, fitting(rest, PAGE_ROWS));
  }

  /** The number of matches before the current page. */
  get passed(): number {
    return this.dropped + this.start;
  }

  get hasPreviousPage(): boolean {
    return this.start > 0;
  }

  get hasNextPage(): boolean {
    return this.start + this.rows.length < this.kept.length;
  }

  /** Starts or continues. */
  async run(): Promise<void> {
    this.abort.abort();
    this.abort = new AbortController();
    const { signal } = this.abort;
    this.running = true;
    this.error = undefined;
    this.changed();
    const error = await (this.mode === "live" ? this.follow(signal) : this.fill(signal)).catch(
      (e) => e,
    );
    if (signal.aborted) return;
    this.error = error;
    this.stop();
  }

  stop(): void {
    this.abort.abort();
    this.running = false;
    this.changed();
  }

  previousPage(): void {
    this.start = Math.max(this.start - PAGE_ROWS, 0);
    this.changed();
  }

  nextPage(): void {
    this.start += this.rows.length;
    this.changed();
    if (this.mode !== "forward") return;
    const excess = this.start - fitting(this.kept.slice(0, this.start).reverse(), KEPT_ROWS_MAX);
    this.kept.splice(0, excess);
    this.start -= excess;
    this.dropped += excess;
    void this.run();
  }

  private async fill(signal: AbortSignal): Promise<void> {
    const { scan } = this;
    const { records, bytes } = scan;
    while (!scan.atEnd && (this.mode === "newest" || !this.hasNextPage)) {
      this.add(await scan.next(signal));
      if (
        scan.stalled ||
        scan.records - records >= RUN_RECORDS_MAX ||
        scan.bytes - bytes >= RUN_BYTES_MAX
      )
        return;
    }
  }

  /** Long polls instead of an event stream, so that a fast topic cannot flood the page. */
  private async follow(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        const rows = await this.scan.next(signal, {
          waitMs: this.scan.atEnd && !this.error ? LIVE_WAIT_MS : 0,
        });
        this.error = undefined;
        this.add(rows);
        if (this.scan.atEnd || this.scan.stalled) await pause(LIVE_PAUSE_MS);
      } catch (error) {
        if (signal.aborted || !isTemporary(error)) throw error;
        this.error = error as Error;
        this.changed();
        await pause(RETRY_MS);
      }
    }
  }

  private add(found: Row[]): void {
    this.matches += found.length;
    if (this.mode === "forward") {
      this.kept.push(...interleave(found));
    } else {
      const rows = [...interleave(found).reverse(), ...this.kept];
      if (this.mode === "newest") rows.sort(newestFirst);
      this.kept = rows.slice(0, fitting(rows, KEPT_ROWS_MAX));
      this.start = 0;
    }
    this.changed();
  }
}
