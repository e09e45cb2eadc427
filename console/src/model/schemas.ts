// The subjects and versions of the built-in schema registry.

import { hasCode, optional, request } from "../api/http";
import { isJson, prettyTokens } from "../decode/json";

/** A subject's latest version. */
export interface Summary {
  subject: string;
  version: number;
  id: number;
  schemaType?: string;
  /** The topic whose permissions the subject has. */
  topic?: string;
}

export interface Reference {
  name: string;
  subject: string;
  version: number;
}

export interface Version extends Omit<Summary, "topic"> {
  guid: string;
  schema: string;
  references?: Reference[];
  metadata?: unknown;
  ruleSet?: unknown;
  deleted?: boolean;
}

export interface Subject {
  name: string;
  /** From the newest to the oldest. */
  versions: number[];
  compatibility?: string;
  mode?: string;
}

export const SUBJECTS_PER_PAGE = 50;

const FORMAT_NAMES: Record<string, string> = {
  AVRO: "Avro",
  PROTOBUF: "Protobuf",
  JSON: "JSON Schema",
};

export const FORMATS = Object.entries(FORMAT_NAMES);
export const formatName = (type = "AVRO") => FORMAT_NAMES[type] ?? type;
export const isRegistryOff = (error: unknown) => hasCode(error, "404");
export const isUnknownSubject = (error: unknown) => hasCode(error, "40401");

const get = <T>(path: (string | number)[], query?: Record<string, string | number | undefined>) =>
  request<T>("GET", ["registry", ...path], { query });

/** One page. The broker filters, so the cost does not depend on the registry's size. */
export async function loadSummaries(page: number, search: string, topic?: string) {
  const found = await get<Summary[]>(["summaries"], {
    search,
    topic,
    offset: page * SUBJECTS_PER_PAGE,
    limit: SUBJECTS_PER_PAGE + 1,
  });
  return { rows: found.slice(0, SUBJECTS_PER_PAGE), hasNext: found.length > SUBJECTS_PER_PAGE };
}

export const searchSubjects = (search: string, limit: number) =>
  get<Summary[]>(["summaries"], { search, limit });

export async function loadSubject(name: string): Promise<Subject> {
  const inherited = { defaultToGlobal: "true" };
  const [versions, config, mode] = await Promise.all([
    get<number[]>(["subjects", name, "versions"]),
    optional(get<{ compatibilityLevel: string }>(["config", name], inherited)),
    optional(get<{ mode: string }>(["mode", name], inherited)),
  ]);
  return {
    name,
    versions: versions.reverse(),
    compatibility: config?.compatibilityLevel,
    mode: mode?.mode,
  };
}

/** A schema that is not registered yet. */
export interface Draft {
  schemaType: string;
  schema: string;
  references: Reference[];
}

export type Verdict =
  | { kind: "registered"; version: number }
  | { kind: "compatible"; level?: string; first: boolean }
  | { kind: "incompatible"; level?: string; messages: string[] };

const post = <T>(path: string[], body: Draft, query?: Record<string, string>) =>
  request<T>("POST", ["registry", ...path], { body, query });

/** What registering the draft would do. An invalid schema is an error. */
export async function checkDraft(subject: string, draft: Draft): Promise<Verdict> {
  const [found, versions, config] = await Promise.all([
    optional(post<Version>(["subjects", subject], draft)),
    optional(get<number[]>(["subjects", subject, "versions"])),
    optional(get<{ compatibilityLevel: string }>(["config", subject], { defaultToGlobal: "true" })),
  ]);
  // A lookup also searches the subjects of this name in other contexts.
  if (found?.subject === subject) return { kind: "registered", version: found.version };
  const { is_compatible, messages } = await post<{ is_compatible: boolean; messages: string[] }>(
    ["compatibility", "subjects", subject, "versions"],
    draft,
    { verbose: "true" },
  );
  const level = config?.compatibilityLevel;
  return is_compatible
    ? { kind: "compatible", level, first: !versions }
    : { kind: "incompatible", level, messages };
}

export const registerDraft = (subject: string, draft: Draft) =>
  post<Version>(["subjects", subject, "versions"], draft);

/** Also finds a soft-deleted version, to which a reference or a shared link may point. */
export const loadVersion = (subject: string, version: number) =>
  get<Version>(["subjects", subject, "versions", version], { deleted: "true" });

/** A reference without a context is in the context of the version that has it. */
export function referencedSubject({ subject }: Version, reference: Reference): string {
  const contextOf = (name: string) => name.match(/^:\.[^:]*:/)?.[0] ?? "";
  return (contextOf(reference.subject) ? "" : contextOf(subject)) + reference.subject;
}

/** Avro and JSON schemas are stored on one line. */
export function indented(text: string): string {
  return isJson(text)
    ? prettyTokens(text)
        .map((token) => token.text)
        .join("")
    : text;
}

/** What a version has besides its text, as JSON; empty if there is nothing. */
export function attachments({ references, metadata, ruleSet }: Version): string {
  return references || metadata || ruleSet
    ? JSON.stringify({ references, metadata, ruleSet }, undefined, 2)
    : "";
}
