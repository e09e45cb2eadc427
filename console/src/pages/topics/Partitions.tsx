import { useState } from "preact/hooks";
import { on, onCluster } from "../../api/permissions";
import { byteRate, bytes, UNKNOWN, words } from "../../lib/format";
import { link, navigate } from "../../lib/router";
import { useCluster } from "../../model/cluster";
import { reassign } from "../../model/moves";
import { type Partition, partitionName, type Topic, useRanges } from "../../model/topics";
import { usePartitionUsage } from "../../model/traffic";
import { ChangeButton } from "../../ui/ChangeButton";
import { Checkbox } from "../../ui/controls";
import { FormDialog } from "../../ui/Dialog";
import { Card, Facts, Name } from "../../ui/layout";
import { Badge, Notice } from "../../ui/status";
import { actions, type Column, numeric, offsets, Table } from "../../ui/Table";
import { AddPartitions } from "./dialogs";

const TONES = { healthy: "good", "under-replicated": "warn", offline: "bad" } as const;

function MovePartition({ partition, size }: { partition: Partition; size?: number }) {
  const brokers = useCluster().data?.brokers ?? [];
  const [chosen, setChosen] = useState(partition.replicas);
  const added = chosen.filter((id) => !partition.replicas.includes(id));
  const removed = partition.replicas.filter((id) => !chosen.includes(id));
  const run = async () => {
    await reassign(partition, chosen);
    navigate(link(["moves"]));
    return `Started to move ${partitionName(partition)}.`;
  };
  return (
    <FormDialog
      title={`Move ${partitionName(partition)}`}
      action="Start move"
      run={run}
      destructive={removed.length > added.length}
      disabled={chosen.length === 0 || added.length + removed.length === 0}
    >
      <div class="row">
        {brokers.map(({ broker_id: id, is_fenced }) => (
          <Checkbox
            key={id}
            label={`Broker ${id}${is_fenced ? " (down)" : ""}`}
            value={chosen.includes(id)}
            onChange={(on) =>
              setChosen(on ? [...chosen, id] : chosen.filter((other) => other !== id))
            }
          />
        ))}
      </div>
      <Facts
        facts={{
          "Copy to brokers": added.join(", ") || "none",
          "Delete from brokers": removed.join(", ") || "none",
          "Data to copy": bytes(size && size * added.length),
        }}
      />
      {chosen.length < 3 && (
        <Notice tone="warn">
          A partition with fewer than three replicas tolerates no broker failure.
        </Notice>
      )}
    </FormDialog>
  );
}

function Replica({ id, partition: { isr, adding } }: { id: number; partition: Partition }) {
  const [tone, state] = isr.includes(id)
    ? ["neutral", "in sync"]
    : adding.includes(id)
      ? ["info", "being added"]
      : ["bad", "out of sync"];
  return (
    <span class={`replica ${tone}`} title={`Broker ${id} is ${state}`}>
      {id}
      <span class="visually-hidden"> {state} </span>
    </span>
  );
}

export function Partitions({ topic }: { topic: Topic }) {
  const ranges = useRanges(topic).data;
  const usage = usePartitionUsage(topic.name).data;
  const remote = (p: Partition) => usage?.get(p.partition)?.remote;
  const columns: Column<Partition>[] = [
    {
      title: "Partition",
      value: (p) => p.partition,
      cell: (p) => (
        <a class="name" href={link(["topics", p.topic], { partition: p.partition })}>
          {p.partition}
        </a>
      ),
    },
    {
      title: "State",
      value: (p) => p.state,
      cell: (p) => <Badge tone={TONES[p.state]}>{words(p.state)}</Badge>,
    },
    {
      title: "Leader",
      value: (p) => p.leader,
      cell: (p) => (p.leader === undefined ? UNKNOWN : <Name kind="brokers" name={p.leader} />),
    },
    {
      title: "Replicas",
      cell: (p) => p.replicas.map((id) => <Replica key={id} id={id} partition={p} />),
    },
    offsets("Start offset", (p) => ranges?.[p.partition]?.start),
    offsets("End offset", (p) => ranges?.[p.partition]?.end),
    numeric("Size", (p) => usage?.get(p.partition)?.size, bytes),
    ...(topic.partitions.some(remote) ? [numeric("Remote", remote, bytes)] : []),
    numeric("Produced", (p) => usage?.get(p.partition)?.bytesIn, byteRate),
    actions((p) => (
      <ChangeButton
        disabled={p.adding.length > 0}
        needs={[onCluster("Alter")]}
        dialog={<MovePartition partition={p} size={usage?.get(p.partition)?.size} />}
      >
        Move
      </ChangeButton>
    )),
  ];
  return (
    <Card
      title="Partitions"
      actions={
        !topic.internal && (
          <ChangeButton
            icon="plus"
            needs={[on("topic", topic.name, "Alter")]}
            dialog={<AddPartitions topic={topic} />}
          >
            Add partitions
          </ChangeButton>
        )
      }
    >
      <Table
        rows={topic.partitions}
        rowKey={(p) => p.partition}
        columns={columns}
        sort="Partition"
      />
    </Card>
  );
}
