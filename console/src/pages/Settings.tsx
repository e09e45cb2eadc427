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
import { settingChange, usePreview } from "../model/risks";
import { ChangeButton } from "../ui/ChangeButton";
import { Checkbox, Input } from "../ui/controls";
import { FormDialog } from "../ui/Dialog";
import { Card, Facts } from "../ui/layout";
import { Badge, Loaded } from "../ui/status";
import { actions, type Column, FilteredTable } from "../ui/Table";
import { Risks } from "./Risks";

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

interface EditProps {
  resource: Resource;
  config: Config;
}

function EditSetting({ resource, config }: EditProps) {
  const [value, setValue] = useState(config.value ?? "");
  const [inherit, setInherit] = useState(false);
  const inherited = config.synonyms.find(({ source }) => source !== config.config_source);
  const next = inherit ? inherited?.value : value;
  const risks = usePreview(settingChange(resource, config, inherit ? null : value));
  const run = () =>
    setConfig(resource, config.name, inherit ? null : value).then(() => `Changed ${config.name}.`);
  return (
    <FormDialog
      title={config.name}
      action="Save"
      destructive={!!risks.data?.risks.length}
      disabled={(!inherit && value === (config.value ?? "")) || !(risks.data || risks.error)}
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
      <Risks query={risks} />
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
  const query = useQuery(["configs", resource.type, resource.name], () => loadConfigs(resource));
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
      <Loaded query={query}>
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
