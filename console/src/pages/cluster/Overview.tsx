import { CREATE_TOPIC } from "../../api/permissions";
import { sum } from "../../lib/collections";
import { byteRate, bytes, compact, count, plural, sentence } from "../../lib/format";
import { link } from "../../lib/router";
import { type Broker, useBrokers, useCluster } from "../../model/cluster";
import { useListing } from "../../model/groups";
import { type Health, useHealth, warnings } from "../../model/health";
import { useLags } from "../../model/lags";
import { type Topic, useTopics } from "../../model/topics";
import { type Usage, useHistory, useTopicUsage } from "../../model/traffic";
import { ChangeButton } from "../../ui/ChangeButton";
import { useMayBeHidden } from "../../ui/hidden";
import { Card, Name, Page, Stat, Stats } from "../../ui/layout";
import { Empty, Loaded, Notice } from "../../ui/status";
import { type Column, numeric, Table } from "../../ui/Table";
import { IncompleteLags, LAG_COLUMNS, NAME_COLUMN, NoGroups } from "../groups/Groups";
import { type Denial, NoAccess, useDenial } from "../NoAccess";
import { CreateTopic } from "../topics/dialogs";
import { BrokerTable } from "./Brokers";
import { LoadCharts } from "./LoadCharts";

const TOP = 5;
const NOT_TOLERANT = "The cluster is not fault tolerant.";
const TITLES: Record<string, string> = {
  restart: "A restart would fail.",
  certificate: "A certificate needs attention.",
  unchecked: "Some brokers are not checked.",
};

interface Props {
  brokers: Broker[];
  topics: Topic[];
  health: Health;
  denial: Denial | null;
}

function Problems({ brokers, health: { problems, clusterWarnings, tolerance } }: Props) {
  const warned = brokers.flatMap((b) =>
    warnings(b).map((reason) => ({ kind: "warning", broker_id: b.id, reason })),
  );
  const target = (kind: string, id: number) =>
    id >= 0
      ? link(["brokers", id])
      : kind === "no-controller"
        ? link(["brokers"])
        : link(["topics"], { show: "unhealthy" });
  return (
    <section class="stack" aria-label="Health">
      {problems.length === 0 && (
        <Notice tone="good" title="The cluster is healthy.">
          Every partition has a leader, and all replicas are in sync. {tolerance}
        </Notice>
      )}
      {[...problems, ...warned].map(({ kind, broker_id, reason }) => (
        <Notice
          key={reason}
          tone={kind === "warning" || kind === "under-replicated" ? "warn" : "bad"}
          title={sentence(reason)}
          action={<a href={target(kind, broker_id)}>View</a>}
        />
      ))}
      {clusterWarnings.map(({ kind, reason }) => (
        <Notice key={reason} tone="warn" title={TITLES[kind] ?? NOT_TOLERANT}>
          {reason}
        </Notice>
      ))}
    </section>
  );
}

function Totals({ topics, denial, health: { up, down } }: Props) {
  const load = useHistory().data?.at(-1)?.cluster;
  const usage = useTopicUsage().data;
  const groups = useListing().data?.groups;
  const active = groups?.filter((group) => group.state !== "Empty").length;
  const mayHideGroups = useMayBeHidden("group");
  const own = topics.filter((topic) => !topic.internal);
  return (
    <Stats>
      <Stat
        label="Brokers"
        value={`${up} of ${up + down}`}
        note={down ? `${down} down` : "all up"}
        tone={down ? "bad" : undefined}
      />
      <Stat
        label="Topics"
        value={count(denial ? undefined : own.length)}
        note={
          denial
            ? "hidden from you"
            : plural(
                sum(own, (topic) => topic.partitions.length),
                "partition",
              )
        }
      />
      <Stat
        label="Groups"
        value={count(mayHideGroups && !groups?.length ? undefined : groups?.length)}
        note={groups && (mayHideGroups ? "others are hidden from you" : `${count(active)} active`)}
      />
      <Stat
        label="Stored"
        value={bytes(usage && sum([...usage.values()], (topic) => topic.stored))}
        note="with replicas"
      />
      <Stat label="Produced" value={compact(load?.recordsIn)} note="records per second" />
      <Stat label="Consumed" value={compact(load?.recordsOut)} note="records per second" />
    </Stats>
  );
}

const TOPIC_COLUMNS: Column<{ name: string } & Partial<Usage>>[] = [
  { title: "Topic", cell: (row) => <Name kind="topics" name={row.name} /> },
  numeric("Produced", (row) => row.bytesIn, byteRate),
  numeric("Consumed", (row) => row.bytesOut, byteRate),
  numeric("Size", (row) => row.size, bytes),
];

function BusiestTopics({ topics }: { topics: Topic[] }) {
  const usage = useTopicUsage().data;
  const rows = topics
    .filter((topic) => !topic.internal)
    .map(({ name, id }) => ({ name, ...usage?.get(id) }));
  rows.sort((a, b) => (b.bytesIn ?? 0) - (a.bytesIn ?? 0) || (b.size ?? 0) - (a.size ?? 0));
  return (
    <Card
      title="Busiest topics"
      actions={<a href={link(["topics"], { sort: "-Produced" })}>All topics</a>}
    >
      <Table
        rows={rows.slice(0, TOP)}
        rowKey={(row) => row.name}
        columns={TOPIC_COLUMNS}
        empty={
          <Empty
            icon="topics"
            title="No topics yet"
            action={
              <ChangeButton icon="plus" needs={[CREATE_TOPIC]} dialog={<CreateTopic />}>
                Create topic
              </ChangeButton>
            }
          >
            Topics that your user may not describe are hidden.
          </Empty>
        }
      />
    </Card>
  );
}

function LaggingGroups() {
  return (
    <Card
      title="Groups with the most lag"
      actions={<a href={link(["groups"], { sort: "-Lag" })}>All groups</a>}
    >
      <Loaded query={useLags({ max_groups: TOP })}>
        {(lags) => (
          <>
            <IncompleteLags lags={lags} />
            <Table
              rows={lags.groups.slice(0, TOP)}
              rowKey={(row) => row.name}
              columns={[NAME_COLUMN, ...LAG_COLUMNS]}
              empty={lags.complete && <NoGroups />}
            />
          </>
        )}
      </Loaded>
    </Card>
  );
}

export function Overview() {
  const [cluster, brokers, topics] = [useCluster(), useBrokers(), useTopics()];
  const health = useHealth();
  const denial = useDenial(topics.data);
  const data =
    brokers.data && topics.data && health.data && denial.data !== undefined
      ? { health: health.data, brokers: brokers.data, topics: topics.data, denial: denial.data }
      : undefined;
  const error = brokers.error ?? topics.error ?? health.error ?? denial.error;
  return (
    <Page title="Overview" about={`Cluster ${cluster.data?.cluster_id ?? ""}`}>
      <Loaded query={{ data, error }}>
        {(props) =>
          props.denial?.total ? (
            <Card>
              <NoAccess denial={props.denial} />
            </Card>
          ) : (
            <>
              {!error && <Problems {...props} />}
              <Totals {...props} />
              <LoadCharts />
              <div class="columns">
                {props.denial ? (
                  <Card>
                    <NoAccess denial={props.denial} />
                  </Card>
                ) : (
                  <BusiestTopics topics={props.topics} />
                )}
                <LaggingGroups />
              </div>
              <Card title="Brokers">
                <BrokerTable brokers={props.brokers} />
              </Card>
            </>
          )
        }
      </Loaded>
    </Page>
  );
}
