// A text area with a choice of formats.

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { convert, type Draft, type Format } from "../../model/drafts";
import { Segments } from "../../ui/controls";

const RAW_FORMATS: Format[] = ["Text", "Hex", "Null"];

interface Props {
  label: string;
  rows?: number;
  draft: Draft;
  /** Offers the format "Schema". */
  hasSchema?: boolean;
  /** Replaces the usual conversion. */
  converted?: (format: Format) => Draft | undefined;
  onText: (text: string) => void;
  onConvert: (draft: Draft) => void;
  children?: ComponentChildren;
}

export function DraftEditor({
  label,
  rows = 1,
  draft,
  hasSchema,
  converted,
  onText,
  onConvert,
  children,
}: Props) {
  const [problem, setProblem] = useState("");
  const formats: Format[] = hasSchema ? ["Schema", ...RAW_FORMATS] : RAW_FORMATS;
  const choose = (format: Format) => {
    try {
      onConvert(converted?.(format) ?? convert(draft, format));
      setProblem("");
    } catch (error) {
      setProblem((error as Error).message);
    }
  };
  return (
    <div class="field">
      <div class="row spread">
        <span class="name">{label}</span>
        <Segments
          label={`${label} format`}
          options={formats.map((format) => [format, format] as const)}
          value={draft.format}
          onChange={choose}
        />
      </div>
      <textarea
        aria-label={label}
        rows={rows}
        spellcheck={false}
        placeholder={{ Null: "null", Schema: "JSON", Text: "", Hex: "" }[draft.format]}
        value={draft.text}
        onInput={(event) => {
          onText(event.currentTarget.value);
          setProblem("");
        }}
      />
      {problem && (
        <small class="toned bad" role="alert">
          {problem}
        </small>
      )}
      {children}
    </div>
  );
}
