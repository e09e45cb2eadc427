// The tabs of a group's page.

import { ago, due, duration, examples, UNKNOWN } from "../../lib/format";
import { link } from "../../lib/router";
import type { Group, Progress } from "../../model/groups";
import { inputsOf, type Member, type Subtopology } from "../../model/members";
import { partitionName } from "../../model/topics";
import { NoneVisible } from "../../ui/hidden";
import { Card, Name } from "../../ui/layout";
import { Empty } from "../../ui/status";
import { type Column, FilteredTable, numeric, offsets, Table } from "../../ui/Table";
import { verdictColumn } from "./Groups";

const PARTITION: Column<Progress> = {
  title: "Partition",
  value: partitionName,
  cell: (p) => (
    <a
      class="name"
      title="Show the records that the group reads next"
      href={link(["topics", p.topic], {
        partition: p.partition,
        from: "offset",
        at: String(p.committed ?? 0),
      })}
    >
      {partitionName(p)}
    </a>
  ),
};

const COMMIT_COLUMNS: Column<Progress>[] = [
  PARTITION,
  { title: "Member", value: (p) => p.owner?.clientId },
  offsets("Committed", (p) => p.committed),
  offsets("End offset", (p) => p.end),
  numeric("Lag", (p) => p.lag),
  numeric("Behind by", (p) => p.lagMs, duration),
  verdictColumn((p) => p.verdict),
  { title: "Reason", value: (p) => p.reason || undefined, kind: "wrap" },
];

const SHARE_COLUMNS: Column<Progress>[] = [
  PARTITION,
  offsets("Start offset", (p) => p.committed),
  numeric("Backlog", (p) => p.lag),
  numeric("In flight", (p) => p.deliveries?.inFlight),
  numeric("Delayed", (p) => p.deliveries?.waiting),
  numeric("Next due", (p) => p.nextDueMs, due),
  numeric("Oldest record", (p) => p.lagMs, duration),
  numeric("Redeliveries", (p) => p.deliveries?.redeliveries),
  numeric("Dead letters", (p) => p.deliveries?.deadLetters),
  verdictColumn((p) => p.verdict),
];

export function ProgressTable({ group }: { group: Group }) {
  return (
    <Card>
      <FilteredTable
        noun="partitions"
        rows={group.progress}
        rowKey={partitionName}
        columns={group.type === "share" ? SHARE_COLUMNS : COMMIT_COLUMNS}
        sort="Partition"
        empty={
          <NoneVisible resource="topic" icon="topics" title="No partitions">
            The group has no assignment and no offsets.
          </NoneVisible>
        }
      />
    </Card>
  );
}

function names(title: string, list: (member: Member) => string[] | undefined): Column<Member> {
  return {
    title,
    value: (m) => list(m)?.join(),
    cell: (m) => examples(list(m) ?? [], 12) || UNKNOWN,
    kind: "wrap",
  };
}

export function Members({ group: { type, members } }: { group: Group }) {
  const columns: Column<Member>[] = [
    {
      title: "Member",
      value: (m) => `${m.clientId} ${m.id}`,
      cell: (m) => (
        <>
          <span class="name">{m.clientId}</span>
          <small>{m.id}</small>
        </>
      ),
      kind: "wrap",
    },
    { title: "Host", value: (m) => m.host },
    ...(type === "streams"
      ? [
          names("Active tasks", (m) => m.tasks?.active),
          names("Standby tasks", (m) => m.tasks?.standby),
          names("Warm-up tasks", (m) => m.tasks?.warmup),
        ]
      : [names("Partitions", (m) => m.assigned.map(partitionName))]),
    ...(members.some((m) => m.silentMs !== undefined)
      ? [numeric("Last seen", (m: Member) => m.silentMs, ago)]
      : []),
  ];
  return (
    <Card>
      <FilteredTable
        noun="members"
        rows={members}
        rowKey={(m) => m.id}
        columns={columns}
        sort="Member"
        empty={
          <Empty icon="groups" title="No members">
            No consumer of this group is running.
          </Empty>
        }
      />
    </Card>
  );
}

function topics(title: string, list: (part: Subtopology) => string[]): Column<Subtopology> {
  return {
    title,
    cell: (part) =>
      list(part).length === 0
        ? UNKNOWN
        : list(part).map((name) => (
            <div key={name}>
              <Name kind="topics" name={name} />
            </div>
          )),
    kind: "wrap",
  };
}

const TOPOLOGY_COLUMNS: Column<Subtopology>[] = [
  { title: "Subtopology", value: (part) => part.subtopology_id },
  topics("Reads", inputsOf),
  topics("Repartitions to", (part) => part.repartition_sink_topics),
  topics("Changelogs", (part) => part.state_changelog_topics.map((topic) => topic.name)),
];

export function Topology({ parts }: { parts: Subtopology[] }) {
  return (
    <Card>
      <Table
        rows={parts}
        rowKey={(part) => part.subtopology_id}
        columns={TOPOLOGY_COLUMNS}
        sort="Subtopology"
        empty={
          <Empty icon="groups" title="No topology yet">
            Check that the application's source topics exist.
          </Empty>
        }
      />
    </Card>
  );
}
