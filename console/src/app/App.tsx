// Shows the login form or the current page. Logging in or out reloads the document, so that
// no data of one user remains for the next.

import { useErrorBoundary, useLayoutEffect, useState } from "preact/hooks";
import { LOGGED_OUT } from "../api/http";
import { loadSession, type Session } from "../api/session";
import { useQuery } from "../lib/query";
import { useRoute } from "../lib/router";
import { DialogHost, DialogNotice, openDialog } from "../ui/Dialog";
import { Empty, Failure, Loaded } from "../ui/status";
import { Login } from "./Login";
import { forgetLogout } from "./logout";
import { Palette } from "./Palette";
import { hasUnsavedInput, SessionEnded, useLoginInOtherTab } from "./SessionEnded";
import { Sidebar } from "./Sidebar";
import { SECTIONS } from "./sections";
import { takeFailure } from "./singleSignOn";

function onShortcut(event: KeyboardEvent): void {
  if (document.querySelector("dialog")) return;
  const typing = event.target instanceof Element && event.target.matches("input, textarea, select");
  if (event.key === "k" && (event.ctrlKey || event.metaKey)) openDialog(<Palette />);
  else if (event.key === "/" && !typing)
    document.querySelector<HTMLElement>(".search input")?.focus();
  else return;
  event.preventDefault();
}

function CurrentPage({ path: [first, name, tab] }: { path: string[] }) {
  const [error, retry] = useErrorBoundary(reportError);
  useLayoutEffect(() => {
    scrollTo(0, 0);
  }, []);
  const section = SECTIONS.find(({ path }) => path === first);
  if (error) return <Failure error={error} retry={retry} />;
  if (!section)
    return (
      <Empty icon="search" title="Page not found">
        <a href="#/">Go to the overview</a>
      </Empty>
    );
  return name && section.Detail ? <section.Detail name={name} tab={tab} /> : <section.Index />;
}

function Shell({ session, expire }: { session: Session; expire: () => void }) {
  const { path } = useRoute();
  const [ended, setEnded] = useState(false);
  useLoginInOtherTab(ended, session.user, () => setEnded(false));
  useLayoutEffect(() => {
    if (session.method === "oidc") forgetLogout();
    // Polling repeats the event, so the page expires soon after its dialog is closed.
    const onLoggedOut = () => (hasUnsavedInput() ? setEnded(true) : expire());
    addEventListener(LOGGED_OUT, onLoggedOut);
    return () => removeEventListener(LOGGED_OUT, onLoggedOut);
  }, []);
  const notice = ended && <SessionEnded />;
  useLayoutEffect(() => {
    addEventListener("keydown", onShortcut);
    return () => removeEventListener("keydown", onShortcut);
  }, []);
  return (
    <>
      <button type="button" class="skip" onClick={() => document.querySelector("main")?.focus()}>
        Skip to content
      </button>
      <div class="shell">
        <Sidebar session={session} current={path[0]} />
        <main tabIndex={-1}>
          {notice}
          <CurrentPage key={path.slice(0, 2).join("/")} path={path} />
        </main>
      </div>
      <DialogNotice.Provider value={notice}>
        <DialogHost />
      </DialogNotice.Provider>
    </>
  );
}

export function App() {
  const [failure] = useState(takeFailure);
  const [expired, setExpired] = useState(false);
  const query = useQuery(["session", expired], loadSession, 0);
  return (
    <Loaded query={query}>
      {(session) =>
        session.user === null || expired ? (
          <Login session={session} expired={expired} failure={expired ? undefined : failure} />
        ) : (
          <Shell session={session} expire={() => setExpired(true)} />
        )
      }
    </Loaded>
  );
}
