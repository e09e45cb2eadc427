// Requests to the broker that served the page. Paths are relative, so a proxy may add a prefix.

import { missing, type Need } from "./permissions";

export class ApiError extends Error {
  /** `code` names a Kafka error or an HTTP status, or is NO_RESPONSE or the registry's number. */
  constructor(
    readonly code: string,
    message: string,
    readonly status = 0,
  ) {
    super(message);
  }
}

const REGISTRY_DENIED = "40301";

export const hasCode = (error: unknown, code: string) =>
  error instanceof ApiError && error.code === code;
export const isDenied = (error: unknown) =>
  error instanceof ApiError &&
  (error.code.endsWith("AUTHORIZATION_FAILED") || error.code === REGISTRY_DENIED);
export const isTemporary = (error: unknown) =>
  error instanceof ApiError &&
  (error.code === "NO_RESPONSE" || error.status === 429 || error.status >= 502);

/** The window gets this event when the broker no longer accepts the login. */
export const LOGGED_OUT = "flotilla:logged-out";

const TIMEOUT_MS = 40_000;

interface RequestOptions {
  query?: Record<string, string | number | undefined>;
  body?: unknown;
  /** The body as JSON text, in which numbers stay exact. */
  json?: string;
  signal?: AbortSignal;
  timeoutMs?: number;
  /** For the message, if the request is denied. */
  needs?: Need;
  /** Replaces JSON.parse. */
  parse?: (text: string) => unknown;
}

async function errorOf(response: Response, needs?: Need): Promise<ApiError> {
  const {
    error_code = "HTTP_ERROR",
    error = String(error_code),
    message = `The server returned HTTP status ${response.status}.`,
  } = await response.json().catch(() => ({}));
  const denied = needs && error.endsWith("AUTHORIZATION_FAILED");
  return new ApiError(error, denied ? `${missing(needs)} (${error}).` : message, response.status);
}

export async function request<T>(
  method: string,
  path: readonly (string | number)[],
  {
    query = {},
    body,
    json = JSON.stringify(body),
    signal,
    needs,
    parse = JSON.parse,
    timeoutMs = TIMEOUT_MS,
  }: RequestOptions = {},
): Promise<T> {
  const url = new URL(
    `v1/${path.map(encodeURIComponent).join("/")}`,
    location.origin + location.pathname,
  );
  for (const [name, value] of Object.entries(query)) {
    if (value !== undefined) url.searchParams.set(name, String(value));
  }
  const noResponse = () => {
    throw new ApiError("NO_RESPONSE", `The broker at ${location.host} did not respond.`);
  };
  const response = await fetch(url, {
    method,
    headers: {
      "X-Requested-With": "flotilla-console",
      ...(json ? { "Content-Type": "application/json" } : {}),
    },
    body: json,
    signal: AbortSignal.any([AbortSignal.timeout(timeoutMs), ...(signal ? [signal] : [])]),
  }).catch(noResponse);
  if (response.status === 401 && path[0] !== "session") dispatchEvent(new Event(LOGGED_OUT));
  if (!response.ok) throw await errorOf(response, needs);
  return (response.status === 204 ? undefined : response.text().then(parse).catch(noResponse)) as T;
}

/** For details that a page can do without, such as those that need further permissions. */
export function optional<T>(promise: Promise<T>): Promise<T | undefined> {
  return promise.catch((error) => {
    if (error instanceof ApiError) return undefined;
    throw error;
  });
}
