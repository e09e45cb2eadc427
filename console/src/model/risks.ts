// What a change would delete or expose, and what prevents it. The broker decides both.

import { adminUnchecked, check, type RequestOf, type ResponseOf } from "../api/admin";
import { useQuery } from "../lib/query";
import type { Acl } from "./acls";
import { BROKER, type Config, type Resource, TOPIC } from "./configs";

export type Change = NonNullable<RequestOf<"preview_changes">["changes"]>[number];

export interface Risk {
  kind: string;
  message: string;
}

export interface Preview {
  risks: Risk[];
  /** What the broker could not check. */
  gaps: string[];
  /** Why the broker would reject the change. */
  obstacle?: string;
  /** The clients of the last hour that the change would break. */
  clients?: ResponseOf<"preview_changes">["results"][number]["clients"];
  moreClients?: number;
  /** Why clients may be missing. */
  clientsGap?: string | null;
}

const NAMES_SHOWN = 10;

/** A broker's default can affect many topics, which then share one warning. */
function byMessage(risks: (Risk & { resource: string; name: string })[], change: Change): Risk[] {
  const merged = new Map<string, { kind: string; names: string[] }>();
  for (const { kind, message, resource, name } of risks) {
    const entry = merged.get(message) ?? { kind, names: [] };
    const inherits = change.operation === "alter-broker-config" && resource.endsWith("topic");
    if (inherits && kind !== "jobs") entry.names.push(name);
    merged.set(message, entry);
  }
  return [...merged].map(([message, { kind, names }]) => {
    const more = names.length > NAMES_SHOWN ? ` and ${names.length - NAMES_SHOWN} more` : "";
    const topics = ` Topics: ${names.slice(0, NAMES_SHOWN).join(", ")}${more}.`;
    return { kind, message: names.length > 0 ? message + topics : message };
  });
}

async function loadPreview(change?: Change): Promise<Preview> {
  if (!change) return { risks: [], gaps: [] };
  const { gaps, results, clients_gap } = check(
    await adminUnchecked("preview_changes", {
      changes: [change],
      check_obstacles: true,
      include_clients: true,
    }),
  );
  return {
    risks: byMessage(results[0]?.risks ?? [], change),
    gaps,
    obstacle: results[0]?.error && (results[0].error_message ?? results[0].error),
    clients: results[0]?.clients,
    moreClients: results[0]?.more_clients,
    clientsGap: clients_gap,
  };
}

/** Without a change, the preview is empty. */
export const usePreview = (change?: Change) =>
  useQuery(["preview", change], () => loadPreview(change), 0);

/** A null value removes the override. A secret is sent only when it is saved. */
export function settingChange(resource: Resource, config: Config, value: string | null) {
  const scope = resource.type === BROKER ? "broker" : resource.type === TOPIC ? "topic" : "group";
  if (config.is_sensitive || value === (config.value ?? "")) return undefined;
  return {
    operation: `alter-${scope}-config`,
    name: resource.name,
    configs: [{ name: config.name, value }],
  };
}

export const aclAddition = (acl: Acl) => ({ operation: "add-acl", acl });
export const aclRemoval = ({ warning: _, ...acl }: Acl) => ({ operation: "remove-acl", acl });
