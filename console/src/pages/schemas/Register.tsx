// Registers a schema, after showing whether it is compatible.

import { useId, useState } from "preact/hooks";
import { words } from "../../lib/format";
import { useQuery } from "../../lib/query";
import { link, navigate } from "../../lib/router";
import {
  checkDraft,
  type Draft,
  FORMATS,
  indented,
  loadVersion,
  registerDraft,
  type Verdict,
  type Version,
} from "../../model/schemas";
import { Button, Checkbox, Input, Select } from "../../ui/controls";
import { FormDialog, openDialog } from "../../ui/Dialog";
import { Notice } from "../../ui/status";

function VerdictNotice({ verdict }: { verdict: Verdict }) {
  if (verdict.kind === "registered")
    return <Notice tone="info">This schema is already version {verdict.version}.</Notice>;
  const level = verdict.level ? `The compatibility level is ${words(verdict.level)}.` : "";
  if (verdict.kind === "compatible")
    return (
      <Notice tone="good" title={verdict.first ? "Valid." : "Compatible."}>
        {verdict.first ? "This will be the subject's first version." : level}
      </Notice>
    );
  return (
    <Notice tone="warn" title="Incompatible.">
      {level}
      <ul>
        {verdict.messages.map((message) => (
          <li key={message}>{message}</li>
        ))}
      </ul>
    </Notice>
  );
}

interface Check {
  /** The subject and the draft that were checked. */
  input: string;
  verdict?: Verdict;
  error?: Error;
}

function Register({ name, latest }: { name: string; latest?: Version }) {
  const id = useId();
  const [typed, setSubject] = useState(name);
  const [schemaType, setType] = useState(latest?.schemaType ?? "AVRO");
  const [schema, setSchema] = useState(latest ? indented(latest.schema) : "");
  const [keepsReferences, setKeepsReferences] = useState(true);
  const [check, setCheck] = useState<Check>({ input: "" });
  const subject = typed.trim();
  const known = latest?.references ?? [];
  const draft: Draft = { schemaType, schema, references: keepsReferences ? known : [] };
  const input = JSON.stringify([subject, draft]);
  const { verdict, error }: Partial<Check> = check.input === input ? check : {};
  const runCheck = () =>
    checkDraft(subject, draft).then(
      (result) => setCheck({ input, verdict: result }),
      (failure: Error) => setCheck({ input, error: failure }),
    );
  const run = async () => {
    const added = await registerDraft(subject, draft);
    navigate(link(["schemas", added.subject], { version: added.version }));
    return `Registered version ${added.version} of ${added.subject}, with id ${added.id}.`;
  };
  return (
    <FormDialog
      title={latest ? `Register a version of ${name}` : "Register a schema"}
      action="Register"
      wide
      disabled={verdict?.kind !== "compatible"}
      run={run}
    >
      {!latest && (
        <Input
          label="Subject"
          hint="Serializers use TOPIC-value and TOPIC-key by default."
          required
          value={typed}
          onChange={setSubject}
        />
      )}
      <Select label="Format" value={schemaType} onChange={setType} options={FORMATS} />
      <div class="field">
        <label for={id}>Schema</label>
        <textarea
          id={id}
          rows={12}
          spellcheck={false}
          value={schema}
          onInput={(event) => setSchema(event.currentTarget.value)}
        />
      </div>
      {known.length > 0 && (
        <Checkbox
          label="Keep the references of the latest version"
          value={keepsReferences}
          onChange={setKeepsReferences}
        />
      )}
      <div>
        <Button disabled={!subject || !schema.trim()} onClick={runCheck}>
          Check compatibility
        </Button>
      </div>
      {verdict && <VerdictNotice verdict={verdict} />}
      {error && <Notice tone="bad">{error.message}</Notice>}
    </FormDialog>
  );
}

/** The permission depends on the subject, so the broker's response names a missing one. */
export function RegisterSchema({ topic }: { topic?: string }) {
  return (
    <Button
      kind="primary"
      icon="plus"
      onClick={() => openDialog(<Register name={topic ? `${topic}-value` : ""} />)}
    >
      Register schema
    </Button>
  );
}

export function RegisterVersion({ name, latest }: { name: string; latest: number }) {
  const version = useQuery(["version", name, latest], () => loadVersion(name, latest), 0).data;
  return (
    <Button
      kind="primary"
      icon="plus"
      disabled={!version}
      onClick={() => openDialog(<Register name={name} latest={version} />)}
    >
      Register version
    </Button>
  );
}
