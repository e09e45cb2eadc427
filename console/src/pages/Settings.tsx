// The Settings tab of a topic, broker or group.

import { useState } from "preact/hooks";
import { bytes, duration } from "../lib/format";
import { useQuery } from "../lib/query";
import {
  type Config,
  isOverride,
  loadConfigs,
  needToAlter,
  type Resource,
  setConfig,
  sourceName,
} from "../model/configs";
import { ChangeButton } from "../ui/ChangeButton";
import { Checkbox, Input } from "../ui/controls";
import { FormDialog } from "../ui/Dialog";
import { Card, Facts } from "../ui/layout";
import { Badge, Loaded, Notice } from "../ui/status";
import { actions, type Column, FilteredTable } from "../ui/Table";

function inUnits(name: string, value: string): string | undefined {
  const format = name.endsWith(".ms") ? duration : name.endsWith(".bytes") ? bytes : undefined;
  if (value === "9223372036854775807" || (value === "-1" && name.includes("retention")))
    return "no limit";
  return Number(value) >= 1000 ? format?.(Number(value)) : undefined;
}

function Value({ config, value }: { config: Config; value?: string | null }) {
  if (config.is_sensitive || !value)
    return <span class="muted">{config.is_sensitive ? "hidden" : "not set"}</span>;
  const readable = inUnits(config.name, value);
  return (
    <>
      <code>{value}</code> {readable && <span class="muted">({readable})</span>}
    </>
  );
}

/** The records that a change deletes, if any. */
function lossFrom(
  { name, value: before }: Config,
  after: string | null | undefined,
): string | undefined {
  const key = name.replace(/^log\./, "");
  // The broker reports no default that comes from log.retention.hours.
  if (key === "retention.ms" && after === undefined)
    return "Records older than the default retention";
  if (!after || after === before) return undefined;
  const lowered =
    Number(after) >= 0 && (!before || Number(before) < 0 || Number(after) < Number(before));
  const gains = (policy: string) => after.includes(policy) && !before?.includes(policy);
  if (key === "retention.ms" && lowered) return `Records older than ${duration(Number(after))}`;
  if (key === "retention.bytes" && lowered)
    return `The oldest records beyond ${bytes(Number(after))} in each partition`;
  if (key === "cleanup.policy" && gains("compact")) return "All records but the latest of each key";
  if (key === "cleanup.policy" && gains("delete")) return "Records beyond the retention limits";
  return undefined;
}

function EditSetting({ resource, config }: { resource: Resource; config: Config }) {
  const [value, setValue] = useState(config.value ?? "");
  const [inherit, setInherit] = useState(false);
  const inherited = config.synonyms.find(({ source }) => source !== config.config_source);
  const next = inherit ? inherited?.value : value;
  const loss = lossFrom(config, next);
  const run = () =>
    setConfig(resource, config.name, inherit ? null : value).then(() => `Changed ${config.name}.`);
  return (
    <FormDialog
      title={config.name}
      action="Save"
      destructive={!!loss}
      disabled={!inherit && value === (config.value ?? "")}
      run={run}
    >
      <p class="muted">{config.documentation}</p>
      {!inherit && (
        <Input
          label="Value"
          type={config.is_sensitive ? "password" : undefined}
          value={value}
          onChange={setValue}
        />
      )}
      {isOverride(resource, config) && (
        <Checkbox label="Use the default" value={inherit} onChange={setInherit} />
      )}
      <Facts
        facts={{
          Now: <Value config={config} value={config.value} />,
          "After saving":
            next === undefined ? "the default" : <Value config={config} value={next} />,
        }}
      />
      {loss && <Notice tone="warn">{loss} will be deleted permanently.</Notice>}
    </FormDialog>
  );
}

/** Changed settings first, and those without effect last. */
const relevance = (c: Config) =>
  sourceName(c) !== "Default"
    ? c.config_source
    : c.documentation?.startsWith("No effect")
      ? 101
      : 100;

export function Settings(resource: Resource) {
  const columns: Column<Config>[] = [
    {
      title: "Key",
      value: (c) => c.name,
      cell: (c) => (
        <>
          <span class="name">{c.name}</span>
          <small>{c.documentation}</small>
        </>
      ),
      kind: "wrap",
    },
    {
      title: "Value",
      value: (c) => c.value ?? undefined,
      cell: (c) => <Value config={c} value={c.value} />,
      kind: "wrap",
    },
    {
      title: "Source",
      value: relevance,
      cell: (c) =>
        sourceName(c) === "Default" ? (
          <span class="muted">Default</span>
        ) : (
          <Badge tone={isOverride(resource, c) ? "info" : undefined}>{sourceName(c)}</Badge>
        ),
    },
    actions(
      (c) =>
        !c.read_only && (
          <ChangeButton
            label={`Edit ${c.name}`}
            needs={[needToAlter(resource)]}
            dialog={<EditSetting resource={resource} config={c} />}
          >
            Edit
          </ChangeButton>
        ),
    ),
  ];
  return (
    <Card>
      <Loaded
        query={useQuery(["configs", resource.type, resource.name], () => loadConfigs(resource))}
      >
        {(configs) => (
          <FilteredTable
            noun="settings"
            rows={configs}
            rowKey={(c) => c.name}
            columns={columns}
            sort="Source"
          />
        )}
      </Loaded>
    </Card>
  );
}
