// Badges, notices, and the loading, empty and error states.

import type { ComponentChildren } from "preact";
import { isDenied } from "../api/http";
import { type Query, refreshAll } from "../lib/query";
import { Button } from "./controls";
import { Icon, type IconName } from "./Icon";

export type Tone = "good" | "warn" | "bad" | "info";

export function Badge({ tone, children }: { tone?: Tone; children: ComponentChildren }) {
  return <span class={`badge ${tone ?? "neutral"}`}>{children}</span>;
}

export function Meter({
  label,
  share,
  tone = "info",
}: {
  label: string;
  share: number;
  tone?: Tone;
}) {
  return (
    <span class={`meter ${tone}`}>
      <progress aria-label={label} value={share} />
      <span>{Math.floor(share * 100)}%</span>
    </span>
  );
}

interface MessageProps {
  title?: string;
  action?: ComponentChildren;
  children?: ComponentChildren;
}

export function Notice({ tone, title, action, children }: MessageProps & { tone: Tone }) {
  return (
    <div class={`notice ${tone}`} role={tone === "bad" ? "alert" : undefined}>
      <Icon name={tone} />
      <div>
        {title && <strong>{title}</strong>} {children}
      </div>
      {action}
    </div>
  );
}

/** For a list that is merged from all coordinators. */
export function Incomplete({ error }: { error?: string }) {
  if (!error) return null;
  return (
    <Notice tone="warn" title="This list may be incomplete.">
      A coordinator reported {error}.
    </Notice>
  );
}

export function Empty({ icon, title, action, children }: MessageProps & { icon: IconName }) {
  return (
    <div class="empty">
      <Icon name={icon} />
      <strong>{title}</strong>
      {children && <p>{children}</p>}
      {action}
    </div>
  );
}

export function Failure({ error, retry = refreshAll }: { error: Error; retry?: () => void }) {
  if (isDenied(error))
    return (
      <Empty icon="lock" title="Permission denied">
        {error.message}
      </Empty>
    );
  return (
    <Empty icon="bad" title="Could not load" action={<Button onClick={retry}>Try again</Button>}>
      {error.message}
    </Empty>
  );
}

export function Skeleton() {
  return (
    <div class="skeleton" role="status" aria-label="Loading">
      <i />
      <i />
      <i />
    </div>
  );
}

/** Renders a query's result, or why there is none. */
export function Loaded<T>({
  query: { data, error },
  children,
}: {
  query: Query<T>;
  children: (data: T) => ComponentChildren;
}) {
  if (error && (data === undefined || isDenied(error))) return <Failure error={error} />;
  if (data === undefined) return <Skeleton />;
  return (
    <>
      {error && (
        <Notice tone="warn" title="This view is out of date.">
          {error.message}
        </Notice>
      )}
      {children(data)}
    </>
  );
}
