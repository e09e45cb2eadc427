// The frame of a page, and the blocks on it.

import type { ComponentChildren } from "preact";
import { useEffect } from "preact/hooks";
import { link } from "../lib/router";
import type { Options } from "./controls";
import { Icon } from "./Icon";
import type { Tone } from "./status";

interface BlockProps {
  title: string;
  about?: ComponentChildren;
  actions?: ComponentChildren;
  children: ComponentChildren;
}

export function Page({
  title,
  about,
  actions,
  parent,
  badges,
  children,
}: BlockProps & { parent?: string; badges?: ComponentChildren }) {
  useEffect(() => {
    document.title = `${title} · Flotilla`;
  }, [title]);
  return (
    <>
      <header class="page-header">
        <div>
          {parent && (
            <a class="crumb" href={link([parent.toLowerCase()])}>
              <Icon name="left" />
              {parent}
            </a>
          )}
          <div class="row">
            <h1>{title}</h1>
            {badges}
          </div>
          {about && <p>{about}</p>}
        </div>
        <div class="row">{actions}</div>
      </header>
      {children}
    </>
  );
}

export function Card({ title, about, actions, children }: Partial<BlockProps>) {
  return (
    <section class="card" aria-label={title}>
      {title && (
        <header>
          <div>
            <h2>{title}</h2>
            {about && <p>{about}</p>}
          </div>
          {actions}
        </header>
      )}
      {children}
    </section>
  );
}

/** The first tab is at `base`, and the others are one segment below it. */
export function Tabs({
  base,
  current,
  tabs,
}: {
  base: string[];
  current: string;
  tabs: Options<string>;
}) {
  return (
    <nav class="tabs" aria-label="Sections">
      {tabs.map(([tab, text], i) => (
        <a
          key={tab}
          href={link(i === 0 ? base : [...base, tab])}
          aria-current={tab === current ? "page" : undefined}
        >
          {text}
        </a>
      ))}
    </nav>
  );
}

export function Stats({ children }: { children: ComponentChildren }) {
  return <dl class="stats">{children}</dl>;
}

export function Stat({
  label,
  value,
  note,
  tone,
}: {
  label: string;
  value: string;
  note?: string;
  tone?: Tone;
}) {
  return (
    <div>
      <dt>{label}</dt>
      <dd>
        <span>{value}</span>
        {note && <small class={tone && `toned ${tone}`}>{note}</small>}
      </dd>
    </div>
  );
}

export function Facts({ facts }: { facts: Record<string, ComponentChildren> }) {
  return (
    <dl class="facts">
      {Object.entries(facts).map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

/** A link to a topic, group, subject, broker, cluster link or role. */
export function Name({
  kind,
  name,
}: {
  kind: "topics" | "groups" | "schemas" | "brokers" | "links" | "roles";
  name: string | number;
}) {
  const text = kind === "brokers" ? `Broker ${name}` : String(name);
  return (
    <a class="name" href={link([kind, name])} title={text}>
      {text}
    </a>
  );
}
