// Shows the login form or the current page. Logging in or out reloads the document, so that
// no data of one user remains for the next.

import { useErrorBoundary, useLayoutEffect, useState } from "preact/hooks";
import { LOGGED_OUT } from "../api/http";
import { loadSession, type Session } from "../api/session";
import { useQuery } from "../lib/query";
import { useRoute } from "../lib/router";
import { DialogHost, openDialog } from "../ui/Dialog";
import { Empty, Failure, Loaded } from "../ui/status";
import { Login } from "./Login";
import { Palette } from "./Palette";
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

function Shell({ session }: { session: Session }) {
  const { path } = useRoute();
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
          <CurrentPage key={path.slice(0, 2).join("/")} path={path} />
        </main>
      </div>
      <DialogHost />
    </>
  );
}

export function App() {
  const [failure] = useState(takeFailure);
  const [expired, setExpired] = useState(false);
  const query = useQuery(["session", expired], loadSession, 0);
  useLayoutEffect(() => addEventListener(LOGGED_OUT, () => setExpired(true)), []);
  return (
    <Loaded query={query}>
      {(session) =>
        session.user === null || expired ? (
          <Login session={session} expired={expired} failure={expired ? undefined : failure} />
        ) : (
          <Shell session={session} />
        )
      }
    </Loaded>
  );
}
