// Remembers an explicit logout for all tabs, until the next single sign-on. The identity provider
// keeps its own session, and would otherwise log the same person in again without asking.

import { logOut } from "../api/session";

const KEY = "flotilla:logged-out";

/** Returns undefined if the browser blocks the storage. */
function withStorage<T>(use: (storage: Storage) => T): T | undefined {
  try {
    return use(localStorage);
  } catch {
    return undefined;
  }
}

export async function logOutAllTabs(): Promise<void> {
  await logOut();
  withStorage((storage) => storage.setItem(KEY, String(Date.now())));
  location.reload();
}

/** After a logout in another tab, this one keeps nothing, not even an open dialog. */
export function followLogouts(): void {
  addEventListener("storage", ({ key, newValue }) => key === KEY && newValue && location.reload());
}

/** Also true if the browser cannot remember a logout. */
export const hasLoggedOut = () => withStorage((storage) => storage.getItem(KEY)) !== null;
export const forgetLogout = () => withStorage((storage) => storage.removeItem(KEY));
