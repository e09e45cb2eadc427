// Resetting the offsets of a group, and deleting it.

import { useState } from "preact/hooks";
import { admin } from "../../api/admin";
import { sum, unique } from "../../lib/collections";
import { count, examples, plural } from "../../lib/format";
import { useQuery } from "../../lib/query";
import { link, navigate } from "../../lib/router";
import { type Group, lagText, summarize } from "../../model/groups";
import { applyReset, planReset, type Step, type Target } from "../../model/reset";
import { usePreview } from "../../model/risks";
import { partitionName } from "../../model/topics";
import { Input, Select } from "../../ui/controls";
import { FormDialog } from "../../ui/Dialog";
import { useMayBeHidden } from "../../ui/hidden";
import { Card, Facts } from "../../ui/layout";
import { Loaded, Notice } from "../../ui/status";
import { type Column, numeric, offsets, Table } from "../../ui/Table";
import { Risks } from "../Risks";

const TARGETS = [
  ["earliest", "The beginning"],
  ["latest", "The end"],
  ["time", "A time"],
  ["offset", "An offset"],
  ["shift", "A relative offset"],
] as const;

const STEP_COLUMNS: Column<Step>[] = [
  { title: "Partition", value: partitionName },
  offsets("Now", (step) => step.from),
  {
    title: "New offset",
    value: (step) => step.to,
    cell: (step) => <b>{String(step.to)}</b>,
    kind: "number",
  },
  numeric(
    "Change",
    (step) => step.skipped,
    (n) => (n > 0 ? `+${count(n)}` : count(n)),
  ),
  numeric("Lag afterwards", (step) => step.lag),
];

const topicsOf = (group: Group) => unique(group.progress.map((p) => p.topic)).sort();

function StopFirst({ group: { members } }: { group: Group }) {
  if (members.length === 0) return null;
  return (
    <Notice tone="warn" title="Stop the group's consumers first.">
      It has {plural(members.length, "member")}: {examples(members.map((m) => m.clientId))}.
    </Notice>
  );
}

function Preview({ plan }: { plan: Step[] }) {
  const skipped = sum(plan, (step) => Math.max(step.skipped ?? 0, 0));
  const repeated = sum(plan, (step) => Math.max(-(step.skipped ?? 0), 0));
  return (
    <Card
      title="Preview"
      about={`The group will read ${plural(repeated, "record")} again and skip ${count(skipped)}.`}
    >
      <Table
        rows={plan}
        rowKey={partitionName}
        columns={STEP_COLUMNS}
        sort="Partition"
        pageSize={8}
      />
    </Card>
  );
}

/** Undefined while the input is incomplete. */
function parseValue(target: Target, text: string): bigint | undefined {
  if (target === "earliest" || target === "latest") return 0n;
  const digits = target === "time" ? String(new Date(text).getTime()) : text.trim();
  return (target === "shift" ? /^[-+]?\d+$/ : /^\d+$/).test(digits) ? BigInt(digits) : undefined;
}

function resetChange(group: Group, plan: { topic: string; partition: number; to?: bigint }[]) {
  const partitions = plan
    .filter(({ to }) => to !== undefined)
    .map(({ topic, partition, to }) => ({ topic, partition_index: partition, offset: String(to) }));
  if (group.type !== "share" || partitions.length === 0) return undefined;
  return { operation: "reset-offsets", name: group.name, partitions };
}

export function ResetOffsets({ group }: { group: Group }) {
  const [topic, setTopic] = useState("");
  const [partition, setPartition] = useState("");
  const [{ target, text }, setGoal] = useState({ target: "earliest" as Target, text: "" });
  const value = parseValue(target, text);
  const load = async () =>
    value === undefined
      ? []
      : planReset(
          group.name,
          topic ? [topic] : topicsOf(group),
          partition ? Number(partition) : undefined,
          target,
          value,
        );
  const query = useQuery(["reset", group.name, topic, partition, target, text], load, 0);
  const plan = query.data ?? [];
  const run = () =>
    applyReset(group, plan).then(() => `Reset the offsets of ${plural(plan.length, "partition")}.`);
  const input = { value: text, onChange: (next: string) => setGoal({ target, text: next }) };
  return (
    <FormDialog
      title={`Reset the offsets of ${group.name}`}
      action="Reset offsets"
      destructive
      wide
      disabled={plan.length === 0 || group.members.length > 0}
      run={run}
    >
      <StopFirst group={group} />
      <div class="fields">
        <Select
          label="Topic"
          options={[["", "All topics"], ...topicsOf(group).map((name) => [name, name] as const)]}
          value={topic}
          onChange={setTopic}
        />
        <Input
          label="Partition"
          type="number"
          min={0}
          placeholder="All"
          value={partition}
          onChange={setPartition}
        />
        <Select
          label="Reset to"
          options={TARGETS}
          value={target}
          onChange={(next) => setGoal({ target: next, text: "" })}
        />
      </div>
      {target === "time" && <Input label="Local time" type="datetime-local" {...input} />}
      {target === "offset" && <Input label="Offset" {...input} />}
      {target === "shift" && (
        <Input
          label="Shift by"
          hint="1 skips a record, and -100 reads the last hundred again."
          {...input}
        />
      )}
      {group.type === "share" && (
        <p class="muted">
          A reset also discards the acknowledgements and delivery counts of these partitions.
        </p>
      )}
      <Risks query={usePreview(resetChange(group, plan))} />
      {value !== undefined && <Loaded query={query}>{() => <Preview plan={plan} />}</Loaded>}
    </FormDialog>
  );
}

export function DeleteGroup({ group }: { group: Group }) {
  const run = async () => {
    await admin("delete_groups", { groups_names: [group.name] });
    navigate(link(["groups"]));
    return `Deleted the group ${group.name}.`;
  };
  return (
    <FormDialog
      title={`Delete ${group.name}?`}
      action="Delete group"
      destructive
      disabled={group.members.length > 0}
      run={run}
    >
      <StopFirst group={group} />
      <p>
        Its offsets are deleted permanently. Consumers that join later start as a new group, and may
        skip or repeat records.
      </p>
      <Facts
        facts={{
          Topics: useMayBeHidden("topic")
            ? `${examples(topicsOf(group), 10) || "unknown"} (some topics are hidden from you)`
            : examples(topicsOf(group), 10) || "none",
          Partitions: count(group.progress.length),
          "Unread records": lagText(summarize(group.progress)),
        }}
      />
      <Risks query={usePreview({ operation: "delete-group", name: group.name })} />
    </FormDialog>
  );
}
