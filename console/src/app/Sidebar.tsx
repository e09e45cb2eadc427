import { Fragment } from "preact";
import { loadSettings, type Session } from "../api/session";
import { useQuery } from "../lib/query";
import { link } from "../lib/router";
import { useHealth } from "../model/health";
import { useHistory } from "../model/traffic";
import { CopyButton } from "../ui/CopyButton";
import { Button } from "../ui/controls";
import { openDialog, useSubmit } from "../ui/Dialog";
import { Icon } from "../ui/Icon";
import { Badge, Notice } from "../ui/status";
import { logOutAllTabs } from "./logout";
import { Palette } from "./Palette";
import { SECTIONS } from "./sections";
import { toggleTheme } from "./theme";

function Account({ session: { user, method, display_name, roles } }: { session: Session }) {
  const { error, submit } = useSubmit(logOutAllTabs);
  return (
    <>
      {error && (
        <Notice tone="bad" title="You are still logged in.">
          {error.message}
        </Notice>
      )}
      <form class="account" onSubmit={submit}>
        <div title={roles?.length ? `${user}\nRoles: ${roles.join(", ")}` : (user ?? "")}>
          {method === "none" ? "Anonymous" : (display_name ?? user)}
          <small>
            {method === "none" ? "No authentication" : display_name ? user : "Logged in"}
          </small>
        </div>
        {method === "oidc" && user && <CopyButton what="user name" text={user} />}
        <Button kind="quiet" icon="theme" label="Switch theme" onClick={toggleTheme} />
        {(method === "password" || method === "token" || method === "oidc") && (
          <Button kind="quiet" icon="logout" label="Log out" />
        )}
      </form>
    </>
  );
}

export function Sidebar({ session, current }: { session: Session; current?: string }) {
  const settings = useQuery(["settings"], loadSettings, 0);
  const down = useHealth().data?.down ?? 0;
  useHistory(); // keeps the charts' history growing on every page
  return (
    <aside class="sidebar" aria-label="Sidebar">
      <div class="brand">
        <img src="assets/logo.svg" width={32} height={32} alt="" />
        <strong>
          {settings.data?.cluster_name || "Flotilla"}
          <small>{location.host}</small>
        </strong>
      </div>
      <Button icon="search" onClick={() => openDialog(<Palette />)}>
        Jump to…<kbd>{navigator.userAgent.includes("Mac") ? "⌘ K" : "Ctrl K"}</kbd>
      </Button>
      <nav aria-label="Main">
        {SECTIONS.map(({ path, title, icon, heading }) => (
          <Fragment key={path}>
            {heading && <small>{heading}</small>}
            <a href={link([path])} aria-current={path === current ? "page" : undefined}>
              <Icon name={icon} />
              {title}
              {path === "brokers" && down > 0 && <Badge tone="bad">{down} down</Badge>}
            </a>
          </Fragment>
        ))}
      </nav>
      <Account session={session} />
    </aside>
  );
}
