// Creating, growing, emptying and deleting a topic.

import { useState } from "preact/hooks";
import { admin, CHANGE_TIMEOUT_MS as timeout_ms } from "../../api/admin";
import { count, plural } from "../../lib/format";
import { useQuery } from "../../lib/query";
import { link, navigate } from "../../lib/router";
import { describeReaders } from "../../model/lags";
import { usePreview } from "../../model/risks";
import {
  byTopic,
  checkNotRecreated,
  type Range,
  recordCount,
  type Topic,
  withRanges,
} from "../../model/topics";
import { Input, Select } from "../../ui/controls";
import { FormDialog } from "../../ui/Dialog";
import { Facts } from "../../ui/layout";
import { Loaded, Notice } from "../../ui/status";
import { Risks } from "../Risks";
import { recordsChanged } from "../records/changes";

const DEFAULT = "Cluster default";
const RETENTIONS = [
  ["", DEFAULT],
  ["3600000", "1 hour"],
  ["86400000", "1 day"],
  ["604800000", "7 days"],
  ["2592000000", "30 days"],
  ["-1", "No limit"],
] as const;
const POLICIES = [
  ["", DEFAULT],
  ["delete", "Delete"],
  ["compact", "Compact"],
  ["compact,delete", "Compact and delete"],
] as const;

export function CreateTopic() {
  const [name, setName] = useState("");
  const [partitions, setPartitions] = useState("");
  const [replicas, setReplicas] = useState("");
  const [retention, setRetention] = useState("");
  const [policy, setPolicy] = useState("");
  const run = async () => {
    const configs = [
      { name: "retention.ms", value: retention },
      { name: "cleanup.policy", value: policy },
    ].filter(({ value }) => value);
    await admin("create_topics", {
      topics: [
        {
          name,
          num_partitions: Number(partitions || -1),
          replication_factor: Number(replicas || -1),
          configs,
        },
      ],
      timeout_ms,
    });
    navigate(link(["topics", name]));
    return `Created the topic ${name}.`;
  };
  return (
    <FormDialog title="Create a topic" action="Create" run={run}>
      <Input
        label="Name"
        required
        pattern="[a-zA-Z0-9._\-]{1,249}"
        hint="Letters, digits, dots, underscores and hyphens."
        value={name}
        onChange={setName}
      />
      <div class="fields">
        <Input
          label="Partitions"
          type="number"
          min={1}
          placeholder={DEFAULT}
          value={partitions}
          onChange={setPartitions}
        />
        <Input
          label="Replicas"
          type="number"
          min={1}
          placeholder={DEFAULT}
          value={replicas}
          onChange={setReplicas}
        />
      </div>
      <div class="fields">
        <Select label="Retention" options={RETENTIONS} value={retention} onChange={setRetention} />
        <Select label="Cleanup policy" options={POLICIES} value={policy} onChange={setPolicy} />
      </div>
      {replicas === "2" && (
        <Notice tone="warn">
          Two replicas tolerate no failure, because a partition needs a majority. Use three.
        </Notice>
      )}
    </FormDialog>
  );
}

export function AddPartitions({ topic: { name, partitions } }: { topic: Topic }) {
  const [total, setTotal] = useState(String(partitions.length + 1));
  const run = async () => {
    await admin("create_partitions", {
      topics: [{ name, count: Number(total), assignments: null }],
      timeout_ms,
    });
    return `${name} now has ${total} partitions.`;
  };
  return (
    <FormDialog title={`Add partitions to ${name}`} action="Add partitions" run={run}>
      <Input
        label="New total"
        type="number"
        required
        min={partitions.length + 1}
        hint={`The topic has ${plural(partitions.length, "partition")} now.`}
        value={total}
        onChange={setTotal}
      />
      <Notice tone="warn" title="This cannot be undone.">
        Keys will map to other partitions, so a key's new records may be read before its old ones.
      </Notice>
      <Risks query={usePreview({ operation: "add-partitions", name, count: Number(total) })} />
    </FormDialog>
  );
}

const useSnapshot = (topic: Topic) =>
  useQuery(["snapshot", topic.id], () => withRanges(topic.partitions), 0);

function Loss({ topic, ranges }: { topic: Topic; ranges: Range[] }) {
  const readers = useQuery(["readers", topic.id], () => describeReaders(topic.name), 0);
  const records = recordCount(ranges);
  return (
    <Facts
      facts={{
        Records: records === undefined ? "unknown: a partition is offline" : count(records),
        Partitions: count(ranges.length),
        "Groups that read it": readers.data ?? (readers.error ? "unknown" : "checking…"),
      }}
    />
  );
}

export function DeleteTopic({ topic }: { topic: Topic }) {
  const run = async () => {
    // By id, in case another topic has taken the name since the preview.
    await admin("delete_topics", { topics: [{ topic_id: topic.id }], timeout_ms });
    navigate(link(["topics"]));
    return `Deleted the topic ${topic.name}.`;
  };
  return (
    <FormDialog
      title={`Delete ${topic.name}?`}
      action="Delete topic"
      destructive
      confirm={topic.name}
      run={run}
    >
      <p>The topic, its records and the offsets of its groups are deleted.</p>
      <p>
        They can be recovered only within the cluster's <code>topic.delete.grace.ms</code>, if set.
      </p>
      <Loaded query={useSnapshot(topic)}>
        {(ranges) => <Loss topic={topic} ranges={ranges} />}
      </Loaded>
      <Risks query={usePreview({ operation: "delete-topic", name: topic.name })} />
    </FormDialog>
  );
}

export function DeleteRecords({ topic }: { topic: Topic }) {
  const snapshot = useSnapshot(topic);
  const records = snapshot.data && recordCount(snapshot.data);
  const run = async () => {
    const topics = byTopic(snapshot.data ?? [], (p) => ({
      partition_index: p.partition,
      offset: String(p.end),
    }));
    await checkNotRecreated(topic);
    await admin("delete_records", { topics, timeout_ms }).finally(recordsChanged);
    return `Deleted ${plural(records ?? 0, "record")}.`;
  };
  return (
    <FormDialog
      title={`Delete all records of ${topic.name}?`}
      action="Delete records"
      destructive
      confirm={topic.name}
      disabled={!records}
      run={run}
    >
      <p>
        These records are deleted permanently. The topic stays, and so do records that arrive from
        now on.
      </p>
      <Loaded query={snapshot}>{(ranges) => <Loss topic={topic} ranges={ranges} />}</Loaded>
      <Risks query={usePreview({ operation: "trim-topic", name: topic.name })} />
    </FormDialog>
  );
}
