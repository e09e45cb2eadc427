// The key, the value or a part of a header, while it is being edited.

import { type Bytes, fromHex, fromText, toHex, toPrintable } from "../decode/bytes";

/** "Schema" is JSON that the broker encodes. */
export type Format = "Schema" | "Text" | "Hex" | "Null";

export interface Draft {
  format: Format;
  text: string;
}

export function draftOf(data: Bytes | null): Draft {
  if (!data) return { format: "Null", text: "" };
  const text = toPrintable(data);
  // A text area would turn carriage returns into line feeds.
  return text === undefined || text.includes("\r")
    ? { format: "Hex", text: toHex(data) }
    : { format: "Text", text };
}

/** JSON counts as its text. */
export const dataOf = ({ format, text }: Draft) =>
  format === "Null" ? null : format === "Hex" ? fromHex(text) : fromText(text);

export function convert(draft: Draft, format: Format): Draft {
  const data = format !== "Null" && dataOf(draft);
  if (!data) return { format, text: "" };
  if (format === "Hex") return { format, text: toHex(data) };
  const converted = draftOf(data);
  if (converted.format !== "Text") throw new Error("These bytes cannot be edited as text.");
  return { ...converted, format };
}

/** Whether the bytes start with a schema's id or GUID, in Confluent's wire format. */
export function hasSchemaId({ format, text }: Draft): boolean {
  return format === "Hex" && /^(00(?!0{8}).{8}|01.{32})/.test(text.replace(/\s/g, ""));
}
