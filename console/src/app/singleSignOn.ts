// The page's part of a login with OpenID Connect. The broker does the rest.

import { beginSingleSignOn, logOut } from "../api/session";
import { hasLoggedOut } from "./logout";

const RETURN_TO_MAX = 1024;
/** At most this many automatic logins in this time, so that a fault cannot cause a redirect loop. */
const RENEWALS_MAX = 3;
const RENEWALS_MS = 300_000;
const RENEWALS_KEY = "flotilla:renewals";

const FAILURES = new Map([
  ["state", "The login took too long, or began in another browser. Try again."],
  ["denied", "The identity provider did not complete the login."],
  ["unavailable", "The broker could not reach the identity provider. Try again later."],
  ["groups", "Roles name more of your groups than a session can hold. Contact an administrator."],
]);
const REJECTED = "The broker rejected the identity provider's response.";

/** Removes the callback's error from the URL, and returns its message. */
export function takeFailure(): string | undefined {
  const kind = new URLSearchParams(location.search).get("login_error");
  if (kind === null) return undefined;
  history.replaceState(null, "", location.pathname + location.hash);
  return `${FAILURES.get(kind) ?? REJECTED} The broker's log has the details.`;
}

/** Opens the identity provider's page, which returns to the current page. */
async function openProvider(reauthenticate: boolean): Promise<void> {
  const page = [location.hash, location.hash.split("?")[0]].find(
    (hash) => hash?.startsWith("#/") && hash.length <= RETURN_TO_MAX,
  );
  location.assign((await beginSingleSignOn(page, reauthenticate)).url);
}

export const singleSignOn = () => openProvider(hasLoggedOut());

function countRenewal(): boolean {
  try {
    const now = Date.now();
    const times: number[] = JSON.parse(sessionStorage.getItem(RENEWALS_KEY) ?? "[]");
    const recent = times.filter((time) => Math.abs(now - time) < RENEWALS_MS);
    if (recent.length >= RENEWALS_MAX) return false;
    sessionStorage.setItem(RENEWALS_KEY, JSON.stringify([...recent, now]));
    return true;
  } catch {
    return false;
  }
}

/** Repeats the login after its session has ended. */
export async function renewSession(): Promise<void> {
  if (!countRenewal()) return;
  // If the provider is down, the Back button must lead to the login form, and not redirect again.
  await logOut();
  await openProvider(false);
}
