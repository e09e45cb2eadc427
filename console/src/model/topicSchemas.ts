// The schemas that a topic's keys and values are expected to have.

import { ApiError, optional, request } from "../api/http";
import { type RecordSchema, readPage, SIDES, type Side } from "../api/records";
import { loadSettings } from "../api/session";
import type { Row } from "./scan";
import type { Summary } from "./schemas";

export interface TopicSchema extends RecordSchema {
  /** Where it comes from, such as "orders-value, version 2". */
  origin: string;
}

export type TopicSchemas = Partial<Record<Side, TopicSchema>>;

const RECENT_RECORDS = 20;
/** A topic without a leader must not block the dialog. */
const RECENT_TIMEOUT_MS = 5000;

/** A missing subject, registry or permission means no schema. An outage does not. */
function unlessUnavailable(error: unknown): undefined {
  if (error instanceof ApiError && (error.status === 403 || error.status === 404)) return undefined;
  throw error;
}

/** The latest versions of TOPIC-key and TOPIC-value, in the registry that decodes the records. */
export async function loadSubjectSchemas(topic: string): Promise<TopicSchemas> {
  const registry = (await loadSettings()).schema_registry ? "schemas" : "registry";
  const [key, value] = await Promise.all(
    SIDES.map(async (side) => {
      const path = [registry, "subjects", `${topic}-${side}`, "versions", "latest"];
      const found = await request<Summary>("GET", path).catch(unlessUnavailable);
      if (!found) return undefined;
      const origin = `${found.subject}, version ${found.version}`;
      return { id: found.id, type: found.schemaType ?? "AVRO", origin };
    }),
  );
  return { key, value };
}

/** For subjects that are named after record types, and not after the topic. */
async function loadRecentSchemas(topic: string): Promise<TopicSchemas> {
  const query = { last: RECENT_RECORDS, limit: RECENT_RECORDS, decode: "true" } as const;
  const page = await optional(readPage(topic, query, AbortSignal.timeout(RECENT_TIMEOUT_MS)));
  const found: TopicSchemas = {};
  for (const record of page?.records ?? []) {
    for (const side of SIDES) {
      if (record[`${side}_decoded`] !== undefined)
        found[side] = { ...record[`${side}_schema`], origin: "a recent record" };
    }
  }
  return found;
}

/** Whether the id is a version of the topic's subject, and means the same as in `source`. */
async function hasVersion(topic: string, source: string, side: Side, id: number) {
  if ((await loadSettings()).schema_registry) return false;
  const get = <T>(name: string, ...rest: string[]) =>
    optional(
      request<T>("GET", ["registry", "schemas", "ids", id, ...rest], {
        query: { subject: `${name}-${side}` },
      }),
    );
  const [here, there, subjects] = await Promise.all([
    get<{ guid: string }>(topic),
    get<{ guid: string }>(source),
    get<string[]>(topic, "subjects"),
  ]);
  return (
    here?.guid === there?.guid &&
    !!subjects?.some((subject) => subject.replace(/^:\.[^:]*:/, "") === `${topic}-${side}`)
  );
}

export interface Target {
  /** Of the topic. */
  schemas: TopicSchemas;
  /** The sides of the copied record whose own schema suits the topic. */
  suits: Side[];
}

/** `original` is a record of the topic `source` that is to be copied. */
export async function loadTarget(topic: string, source: string, original?: Row): Promise<Target> {
  const [named, recent] = await Promise.all([loadSubjectSchemas(topic), loadRecentSchemas(topic)]);
  const schemas = { key: named.key ?? recent.key, value: named.value ?? recent.value };
  const suits: Side[] = [];
  for (const side of SIDES) {
    const own = original?.[side];
    if (own?.json === undefined) continue;
    // Without a subject, a topic can have many types, and no schema is known to be wrong.
    if (
      topic === source ||
      !named[side] ||
      (own.id && (await hasVersion(topic, source, side, own.id)))
    )
      suits.push(side);
  }
  return { schemas, suits };
}
