import { useMemo } from "preact/hooks";
import { groupBy } from "../../lib/collections";
import { byteRate, bytes, duration, UNKNOWN, words } from "../../lib/format";
import { type Broker, type Disk, useBrokers, useController } from "../../model/cluster";
import { DISK_WARNING } from "../../model/health";
import { useTopics } from "../../model/topics";
import { useHistory } from "../../model/traffic";
import { Card, Name, Page } from "../../ui/layout";
import { Badge, Loaded, Meter } from "../../ui/status";
import { type Column, numeric, Table } from "../../ui/Table";

export function BrokerState({ broker: { state, notReady, unfit, drain } }: { broker: Broker }) {
  if (unfit?.faulty) return <Badge tone="bad">Unfit: {unfit.cause}</Badge>;
  if (state !== "up") return <Badge tone="bad">{words(state)}</Badge>;
  if (notReady) return <Badge tone="warn">Not ready</Badge>;
  if (unfit?.cause === "clock") return <Badge tone="warn">Wrong clock</Badge>;
  if (unfit) return <Badge tone="warn">Recovering: {unfit.cause}</Badge>;
  return drain ? <Badge tone="info">Drain: {drain}</Badge> : <Badge tone="good">Up</Badge>;
}

function useReplicaCounts() {
  const topics = useTopics().data;
  return useMemo(() => {
    const partitions = topics?.flatMap((topic) => topic.partitions);
    return (
      partitions && {
        leaders: groupBy(partitions, (p) => p.leader),
        replicas: groupBy(
          partitions.flatMap((p) => p.replicas),
          (id) => id,
        ),
      }
    );
  }, [topics]);
}

export function BrokerTable({ brokers }: { brokers: Broker[] }) {
  const counts = useReplicaCounts();
  const controller = useController().data;
  const loads = useHistory().data?.at(-1)?.brokers;
  const columns: Column<Broker>[] = [
    {
      title: "Broker",
      value: (b) => b.id,
      cell: (b) => (
        <>
          <Name kind="brokers" name={b.id} />
          {b.id === controller && <Badge>Controller</Badge>}
        </>
      ),
    },
    { title: "State", value: (b) => b.state, cell: (b) => <BrokerState broker={b} /> },
    { title: "Address", value: (b) => b.address },
    ...(brokers.some((b) => b.rack) ? [{ title: "Rack", value: (b: Broker) => b.rack }] : []),
    numeric("Leaders", (b) => counts && (counts.leaders.get(b.id)?.length ?? 0)),
    numeric("Replicas", (b) => counts && (counts.replicas.get(b.id)?.length ?? 0)),
    numeric("Produced", (b) => loads?.get(b.id)?.bytesIn, byteRate),
    numeric("Consumed", (b) => loads?.get(b.id)?.bytesOut, byteRate),
    numeric("Produce p99", (b) => loads?.get(b.id)?.produceP99, duration),
    numeric("Uptime", (b) => loads?.get(b.id)?.uptime, duration),
  ];
  return <Table rows={brokers} rowKey={(b) => b.id} columns={columns} sort="Broker" />;
}

const DISK_TONES = { online: "good", cordoned: "info", full: "bad", offline: "bad" } as const;

const DISK_COLUMNS: Column<Disk>[] = [
  { title: "Broker", value: (d) => d.broker, cell: (d) => <Name kind="brokers" name={d.broker} /> },
  { title: "Directory", value: (d) => d.path, kind: "wrap" },
  {
    title: "State",
    value: (d) => d.state,
    cell: (d) => <Badge tone={DISK_TONES[d.state]}>{words(d.state)}</Badge>,
  },
  {
    title: "Used",
    value: (d) => d.used,
    cell: ({ used }) =>
      used === undefined ? (
        UNKNOWN
      ) : (
        <Meter label="Used space" share={used} tone={used >= DISK_WARNING ? "warn" : "info"} />
      ),
  },
  numeric("Free", (d) => d.free, bytes),
  numeric("Capacity", (d) => d.total, bytes),
];

export function Disks({ disks }: { disks: Disk[] }) {
  if (disks.length === 0) return null;
  return (
    <Card title="Disks">
      <Table
        rows={disks}
        rowKey={(d) => `${d.broker}:${d.path}`}
        columns={DISK_COLUMNS}
        sort="Broker"
      />
    </Card>
  );
}

export function Brokers() {
  return (
    <Page title="Brokers" about="The state, load and disks of each broker.">
      <Loaded query={useBrokers()}>
        {(brokers) => (
          <>
            <Card>
              <BrokerTable brokers={brokers} />
            </Card>
            <Disks disks={brokers.flatMap((broker) => broker.disks)} />
          </>
        )}
      </Loaded>
    </Page>
  );
}
