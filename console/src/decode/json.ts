// JSON handled as tokens, because JSON.parse rounds 64-bit numbers and drops duplicate keys.

export interface Token {
  kind: "key" | "string" | "number" | "literal" | "plain";
  text: string;
}

const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\],:]|[^\s{}[\],:"]+/g;
const INDENT_MAX = 40;

export function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/** Indents valid JSON. Strings and numbers stay exactly as they were written. */
export function prettyTokens(json: string): Token[] {
  const parts = json.match(TOKEN) ?? [];
  const opens = (text?: string) => text === "{" || text === "[";
  const closes = (text?: string) => text === "}" || text === "]";
  const newline = (depth: number) => `\n${"  ".repeat(Math.min(depth, INDENT_MAX))}`;
  const plain = (text: string): Token => ({ kind: "plain", text });
  let depth = 0;
  return parts.map((text, i) => {
    if (opens(text)) return plain(closes(parts[i + 1]) ? text : text + newline(++depth));
    if (closes(text)) return plain(opens(parts[i - 1]) ? text : newline(--depth) + text);
    if (text === ",") return plain(text + newline(depth));
    if (text === ":") return plain(": ");
    if (text.startsWith('"')) return { kind: parts[i + 1] === ":" ? "key" : "string", text };
    return { kind: /^[-\d]/.test(text) ? "number" : "literal", text };
  });
}
