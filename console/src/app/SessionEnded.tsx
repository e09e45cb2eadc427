// Keeps the page while its session has ended, so that the user's input is not lost.

import { useLayoutEffect } from "preact/hooks";
import { optional } from "../api/http";
import { loadSession } from "../api/session";
import { refreshAll } from "../lib/query";
import { Notice } from "../ui/status";

const POLL_MS = 1000;

export const hasUnsavedInput = () => !!document.querySelector("dialog, form[data-edited=true]");

/** While `waiting`, calls `resume` when `user` has logged in again. Another user gets a new page. */
export function useLoginInOtherTab(waiting: boolean, user: string | null, resume: () => void) {
  useLayoutEffect(() => {
    if (!waiting) return;
    let polling = false;
    const timer = setInterval(async () => {
      if (polling || document.hidden) return;
      polling = true;
      const current = (await optional(loadSession()))?.user;
      polling = false;
      if (!current) return;
      if (current !== user) return location.reload();
      resume();
      refreshAll();
    }, POLL_MS);
    return () => clearInterval(timer);
  }, [waiting]);
}

export function SessionEnded() {
  return (
    <div role="alert" class="session-ended">
      <Notice tone="warn" title="Your session has ended.">
        Your input is kept.{" "}
        <a href={location.pathname} target="_blank" rel="noopener">
          Log in in a new tab
        </a>
        , then continue here.
      </Notice>
    </div>
  );
}
