// Kafka's admin APIs as JSON. The types are generated from net/schema; an int64 is a string.

import type { Apis } from "../../generated/apis";
import { ApiError, request } from "./http";
import { explainDenials } from "./permissions";

export type RequestOf<A extends keyof Apis> = Apis[A]["request"];
export type ResponseOf<A extends keyof Apis> = Apis[A]["response"];

export const CHANGE_TIMEOUT_MS = 10_000;
/** The time that one broker may delay a page about all of them. */
const BROKER_TIMEOUT_MS = 10_000;

interface Outcome {
  error?: string;
  error_message?: string | null;
}

const REASONS: Record<string, string> = {
  UNKNOWN_TOPIC_OR_PARTITION: "The topic or partition does not exist",
  GROUP_ID_NOT_FOUND: "The group does not exist",
  NON_EMPTY_GROUP: "The group has members. Stop its consumers first",
  UNKNOWN_MEMBER_ID: "The group has members. Stop its consumers first",
  COORDINATOR_NOT_AVAILABLE: "The coordinator is not available. Check that the brokers are up",
  LEADER_NOT_AVAILABLE: "A partition has no leader. Check that the brokers are up",
  NOT_LEADER_OR_FOLLOWER: "A partition has no leader. Check that the brokers are up",
  REQUEST_TIMED_OUT: "The request timed out, and may or may not have taken effect",
};

/** Throws the error of one part of a response. */
export function check<T extends Outcome>(part: T | undefined): T {
  if (!part) throw new ApiError("INCOMPLETE_RESPONSE", "The broker's response is incomplete.");
  if (!part.error) return part;
  const reason = (
    part.error_message ||
    REASONS[part.error] ||
    "The broker rejected the request"
  ).replace(/\.$/, "");
  throw new ApiError(
    part.error,
    `${reason.charAt(0).toUpperCase()}${reason.slice(1)} (${part.error}).`,
  );
}

function checkAll(value: unknown): void {
  if (typeof value === "object" && value !== null) Object.values(check(value)).forEach(checkAll);
}

/** Returns the response with its errors. Without `broker`, the request goes to its owners. */
export async function adminUnchecked<A extends keyof Apis>(
  api: A,
  body: RequestOf<A>,
  broker?: number,
) {
  const timeoutMs = broker === undefined ? undefined : BROKER_TIMEOUT_MS;
  const response = await request<ResponseOf<A>>("POST", ["admin", api], {
    body,
    query: { broker, int64: "string" },
    timeoutMs,
  });
  // A preview explains its own denials.
  if (api !== "preview_changes") explainDenials(api, response);
  return response;
}

/** Throws the first error in the response, at any depth. */
export async function admin<A extends keyof Apis>(api: A, body: RequestOf<A>, broker?: number) {
  const response = await adminUnchecked(api, body, broker);
  checkAll(response);
  return response;
}

/** A size, count or time, of which Kafka reports an unknown one as -1. */
export function amount(value: string | undefined): number | undefined {
  return Number(value) >= 0 ? Number(value) : undefined;
}

/** The same for offsets, which stay exact. */
export function offset(value: string | undefined): bigint | undefined {
  return value !== undefined && Number(value) >= 0 ? BigInt(value) : undefined;
}
