import { hasCode } from "../../api/http";
import { onCluster } from "../../api/permissions";
import { ago, count, duration, examples, plural } from "../../lib/format";
import { useQuery } from "../../lib/query";
import {
  type Link,
  loadLinks,
  type Mirror,
  type MirrorPartition,
  setPaused,
} from "../../model/links";
import { partitionName } from "../../model/topics";
import { ChangeButton } from "../../ui/ChangeButton";
import { FormDialog } from "../../ui/Dialog";
import { Card, Name, Page, Stat, Stats, Tabs } from "../../ui/layout";
import { Empty, Loaded, Notice } from "../../ui/status";
import { type Column, FilteredTable, numeric, offsets, Table } from "../../ui/Table";
import { LAG_COLUMNS, LinkState, STATE_COLUMN } from "./Links";

const TOPIC_COLUMNS: Column<Mirror>[] = [
  { title: "Topic", value: (t) => t.name, cell: (t) => <Name kind="topics" name={t.name} /> },
  STATE_COLUMN,
  numeric("Partitions", (t) => t.partitions.length),
  ...LAG_COLUMNS,
  { title: "Detail", value: (t) => t.detail, kind: "wrap" },
];

const PARTITION_COLUMNS: Column<MirrorPartition>[] = [
  { title: "Partition", value: partitionName },
  STATE_COLUMN,
  offsets("End", (p) => p.end),
  offsets("Source end", (p) => p.sourceEnd),
  numeric("Source seen", (p) => p.sourceAgeMs, ago),
  ...LAG_COLUMNS,
  { title: "Detail", value: (p) => p.detail, kind: "wrap" },
];

const NOTICE_COLUMNS: Column<Link["notices"][number]>[] = [
  { title: "Resource", value: (n) => n.resource },
  { title: "Notice", value: (n) => n.message, kind: "wrap" },
];

const SETTING_COLUMNS: Column<Link["settings"][number]>[] = [
  { title: "Key", value: (s) => s.name, kind: "mono" },
  {
    title: "Value",
    value: (s) =>
      s.sensitive ? "(hidden)" : s.value?.includes("-----BEGIN") ? "(PEM text)" : (s.value ?? ""),
    kind: "wrap",
  },
];

function Pause({ name }: { name: string }) {
  return (
    <FormDialog
      title={`Pause link ${name}?`}
      action="Pause link"
      run={() => setPaused(name, true).then(() => `Paused link ${name}.`)}
    >
      <p>
        Its mirrors stay readable, and fall behind. Records that the source deletes during the pause
        are never copied.
      </p>
    </FormDialog>
  );
}

function Resume({ name }: { name: string }) {
  return (
    <FormDialog
      title={`Resume link ${name}?`}
      action="Resume link"
      run={() => setPaused(name, false).then(() => `Resumed link ${name}.`)}
    >
      <p>All its mirrors continue where they stopped. A pending promotion is cancelled.</p>
    </FormDialog>
  );
}

function Action({ link: { name, state } }: { link: Link }) {
  if (state === "stopped") return null;
  return state === "paused" ? (
    <ChangeButton
      icon="play"
      needs={[onCluster("Alter", "AlterConfigs")]}
      dialog={<Resume name={name} />}
    >
      Resume
    </ChangeButton>
  ) : (
    <ChangeButton
      icon="pause"
      needs={[onCluster("Alter", "AlterConfigs")]}
      dialog={<Pause name={name} />}
    >
      Pause
    </ChangeButton>
  );
}

function Summary({ link }: { link: Link }) {
  return (
    <>
      {link.error && (
        <Notice tone="bad" title="The last sync failed.">
          {link.error}
        </Notice>
      )}
      {link.faulted.length > 0 && (
        <Notice tone="bad" title={`Copying has stopped for ${examples(link.faulted)}.`}>
          A faulted mirror does not recover automatically.
        </Notice>
      )}
      <Stats>
        <Stat label="Lag" value={count(link.lag)} note="records, when the source last responded" />
        <Stat label="Behind by" value={duration(link.lagMs)} note="since it was last caught up" />
        <Stat
          label="Mirrors"
          value={count(link.mirrors)}
          note={`${count(link.topics.length - link.mirrors)} made writable`}
        />
        <Stat
          label="Last sync"
          value={ago(link.syncAgeMs)}
          note={`offsets of ${plural(link.groups, "group")}`}
        />
      </Stats>
    </>
  );
}

function TabTable({ link, tab }: { link: Link; tab: string }) {
  const empty = <Empty icon="links" title={`No ${tab}`} />;
  if (tab === "notices")
    return (
      <Table
        rows={link.notices}
        rowKey={(n) => n.resource + n.message}
        columns={NOTICE_COLUMNS}
        empty={empty}
      />
    );
  if (tab === "settings")
    return (
      <Table rows={link.settings} rowKey={(s) => s.name} columns={SETTING_COLUMNS} sort="Key" />
    );
  if (tab === "partitions")
    return (
      <FilteredTable
        noun="partitions"
        rows={link.topics.flatMap((t) => t.partitions)}
        rowKey={partitionName}
        columns={PARTITION_COLUMNS}
        sort="Partition"
        empty={empty}
      />
    );
  return (
    <FilteredTable
      noun="topics"
      rows={link.topics}
      rowKey={(t) => t.name}
      columns={TOPIC_COLUMNS}
      sort="Topic"
      empty={empty}
    />
  );
}

function Details({ link, tab }: { link: Link; tab: string }) {
  const tabs = [
    ["topics", "Topics"],
    ["partitions", "Partitions"],
    ["notices", `Notices (${count(link.notices.length)})`],
    ["settings", "Settings"],
  ] as const;
  return (
    <>
      <Summary link={link} />
      <Tabs base={["links", link.name]} current={tab} tabs={tabs} />
      <Card>
        <TabTable key={tab} link={link} tab={tab} />
      </Card>
    </>
  );
}

export function LinkPage({ name, tab = "topics" }: { name: string; tab?: string }) {
  const query = useQuery(["link", name], async () => (await loadLinks(name))[0], 3000);
  if (hasCode(query.error, "RESOURCE_NOT_FOUND")) {
    return (
      <Page title={name} parent="Links">
        <Empty icon="links" title="This link does not exist">
          It may have been deleted.
        </Empty>
      </Page>
    );
  }
  const link = query.data;
  return (
    <Page
      title={name}
      parent="Links"
      about={link && `Source: ${link.source}`}
      badges={link && <LinkState state={link.state} />}
      actions={link && <Action link={link} />}
    >
      <Loaded query={query}>{() => link && <Details link={link} tab={tab} />}</Loaded>
    </Page>
  );
}
