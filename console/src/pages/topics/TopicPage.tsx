import { hasCode } from "../../api/http";
import { on } from "../../api/permissions";
import { sum } from "../../lib/collections";
import { byteRate, bytes, compact, count, plural } from "../../lib/format";
import { useQuery } from "../../lib/query";
import { TOPIC } from "../../model/configs";
import { useListing } from "../../model/groups";
import { GROUPS_PER_BROKER, useLags } from "../../model/lags";
import { loadMirroringLink } from "../../model/links";
import { totalRates } from "../../model/rates";
import { loadTopics, recordCount, type Topic, useRanges } from "../../model/topics";
import { usePartitionUsage } from "../../model/traffic";
import { ChangeButton } from "../../ui/ChangeButton";
import { Card, Name, Page, Stat, Stats, Tabs } from "../../ui/layout";
import { Empty, Loaded, Notice } from "../../ui/status";
import { FilteredTable } from "../../ui/Table";
import { GROUP_COLUMNS, IncompleteLags, NoGroups, OmittedLags } from "../groups/Groups";
import { Produce } from "../records/Produce";
import { Records } from "../records/Records";
import { Settings } from "../Settings";
import { Subjects } from "../schemas/Subjects";
import { Clients } from "./Clients";
import { DeleteRecords, DeleteTopic } from "./dialogs";
import { Partitions } from "./Partitions";
import { TopicState } from "./Topics";

const TABS = [
  ["records", "Records"],
  ["partitions", "Partitions"],
  ["groups", "Groups"],
  ["clients", "Clients"],
  ["schemas", "Schemas"],
  ["settings", "Settings"],
] as const;

function Totals({ topic }: { topic: Topic }) {
  const ranges = useRanges(topic).data;
  const usage = usePartitionUsage(topic.name).data;
  const parts = usage?.size ? [...usage.values()] : undefined;
  const rates = parts && totalRates(parts);
  const remote = sum(parts ?? [], (p) => p.remote);
  return (
    <Stats>
      <Stat
        label="Records"
        value={count(ranges && recordCount(ranges))}
        note="counted by offsets"
      />
      <Stat
        label={remote > 0 ? "Local size" : "Size"}
        value={bytes(parts && sum(parts, (p) => p.size))}
        note={parts && `${bytes(sum(parts, (p) => p.stored))} with replicas`}
      />
      {remote > 0 && <Stat label="Remote size" value={bytes(remote)} note="in the object store" />}
      <Stat
        label="Partitions"
        value={count(topic.partitions.length)}
        note={`${plural(topic.replicas, "replica")} each`}
      />
      <Stat
        label="Produced"
        value={byteRate(rates?.bytesIn)}
        note={rates && `${compact(rates.recordsIn)} records/s`}
      />
      <Stat
        label="Consumed"
        value={byteRate(rates?.bytesOut)}
        note={rates && `${compact(rates.recordsOut)} records/s`}
      />
    </Stats>
  );
}

function MirrorNotice({ topic }: { topic: string }) {
  const link = useQuery(["mirror", topic], () => loadMirroringLink(topic), 5000).data;
  return link ? (
    <Notice tone="info" title="This topic is a read-only mirror.">
      Its records come from the link <Name kind="links" name={link} />
    </Notice>
  ) : null;
}

function Readers({ topic }: { topic: string }) {
  const lags = useLags({ topic, max_groups: GROUPS_PER_BROKER });
  const listed = new Map(useListing().data?.groups.map((group) => [group.name, group]));
  return (
    <Card>
      <IncompleteLags lags={lags.data} />
      <OmittedLags lags={lags.data} />
      <Loaded query={lags}>
        {({ groups, complete }) => (
          <FilteredTable
            noun="groups"
            rows={groups.map((group) => ({ ...listed.get(group.name), ...group }))}
            rowKey={(g) => g.name}
            columns={GROUP_COLUMNS}
            sort="Group"
            empty={complete && <NoGroups />}
          />
        )}
      </Loaded>
    </Card>
  );
}

export function TopicPage({ name, tab = "records" }: { name: string; tab?: string }) {
  const query = useQuery(["topic", name], async () => (await loadTopics([name]))[0], 3000);
  if (hasCode(query.error, "UNKNOWN_TOPIC_OR_PARTITION")) {
    return (
      <Page title={name} parent="Topics">
        <Empty icon="topics" title="This topic does not exist">
          It may be among the <a href="#/topics?show=deleted">deleted topics</a>.
        </Empty>
      </Page>
    );
  }
  const topic = query.data;
  const actions = topic && !topic.internal && (
    <>
      <ChangeButton needs={[on("topic", name, "Delete")]} dialog={<DeleteRecords topic={topic} />}>
        Delete records
      </ChangeButton>
      <ChangeButton
        kind="danger"
        needs={[{ ...on("topic", name, "Delete"), orCluster: true }]}
        dialog={<DeleteTopic topic={topic} />}
      >
        Delete topic
      </ChangeButton>
      <ChangeButton
        kind="primary"
        icon="send"
        needs={[on("topic", name, "Write")]}
        dialog={<Produce topic={name} />}
      >
        Produce record
      </ChangeButton>
    </>
  );
  return (
    <Page
      title={name}
      parent="Topics"
      badges={topic && <TopicState topic={topic} />}
      actions={actions}
    >
      <Loaded query={query}>
        {() =>
          topic && (
            <>
              <MirrorNotice topic={name} />
              <Totals topic={topic} />
              <Tabs base={["topics", name]} current={tab} tabs={TABS} />
              {tab === "records" && <Records key={topic.id} topic={topic} />}
              {tab === "partitions" && <Partitions topic={topic} />}
              {tab === "groups" && <Readers topic={name} />}
              {tab === "clients" && <Clients topic={name} />}
              {tab === "schemas" && <Subjects topic={name} />}
              {tab === "settings" && <Settings type={TOPIC} name={name} />}
            </>
          )
        }
      </Loaded>
    </Page>
  );
}
