// Why a group lags in a partition, by the rules of `flotilla group explain`. Pure.

import { ago, duration } from "../lib/format";

/** From the most to the least urgent. */
export const VERDICTS = [
  "Stuck",
  "Blocked",
  "No consumer",
  "Slow",
  "Unknown",
  "Keeping up",
  "Caught up",
] as const;
export type Verdict = (typeof VERDICTS)[number];

/** Consumers commit every few seconds, so a lag that is younger than this is normal. */
export const STUCK_MS = 30_000;

export interface Evidence {
  committed?: bigint;
  end?: bigint;
  /** The ages of the oldest unread record, of the last commit, and of the last that advanced. */
  unreadMs?: number;
  committedMs?: number;
  movedMs?: number;
  owner?: { silentMs?: number };
  blocker?: { owner: string; first: bigint };
}

export function explain({
  committed,
  end,
  unreadMs,
  committedMs,
  movedMs = 0,
  owner,
  blocker,
}: Evidence): [Verdict, string] {
  if (committed === undefined) return ["Unknown", "Its member has not committed an offset yet."];
  if (end === undefined)
    return ["Unknown", "The partition's leader did not report the end offset."];
  if (committed === end) return ["Caught up", ""];
  if (committed > end)
    return [
      owner ? "Stuck" : "No consumer",
      "The committed offset is beyond the end. Reset the offsets.",
    ];
  if (!owner)
    return ["No consumer", `Not assigned to a member. The last commit was ${ago(committedMs)}.`];
  if (unreadMs !== undefined && unreadMs < STUCK_MS) return ["Keeping up", ""];
  if (blocker)
    return [
      "Blocked",
      `The open transaction of ${blocker.owner} blocks read_committed consumers at offset ${blocker.first}.`,
    ];
  if (unreadMs === undefined) return ["Slow", "The age of the oldest unread record is unknown."];
  if (movedMs < STUCK_MS)
    return [
      "Slow",
      `The offset advances, but the oldest unread record is ${duration(unreadMs)} old.`,
    ];
  if ((committedMs ?? 0) < STUCK_MS)
    return [
      "Stuck",
      `Offset ${committed} has been committed repeatedly for ${duration(movedMs)}. The consumer may be failing on that record.`,
    ];
  return [
    "Stuck",
    `No commit for ${duration(committedMs)}. The member was last seen ${ago(owner.silentMs)}.`,
  ];
}

export function mostUrgent<T extends { verdict: Verdict }>(rows: readonly T[]): T | undefined {
  return VERDICTS.map((verdict) => rows.find((row) => row.verdict === verdict)).find(Boolean);
}
