import { useMemo } from "preact/hooks";
import { CREATE_TOPIC } from "../../api/permissions";
import { byteRate, bytes, compact, count } from "../../lib/format";
import { useParam } from "../../lib/router";
import type { Lag } from "../../model/groups";
import { useLags } from "../../model/lags";
import { type Topic, useTopics } from "../../model/topics";
import { type Usage, useTopicUsage } from "../../model/traffic";
import { ChangeButton } from "../../ui/ChangeButton";
import { Segments } from "../../ui/controls";
import { Card, Name, Page } from "../../ui/layout";
import { Badge, Empty, Loaded } from "../../ui/status";
import { type Column, FilteredTable, numeric } from "../../ui/Table";
import { lagColumn } from "../groups/Groups";
import { NoAccess, useDenial } from "../NoAccess";
import { DeletedTopics } from "./DeletedTopics";
import { CreateTopic } from "./dialogs";

export function TopicState({ topic: { offline, underReplicated } }: { topic: Topic }) {
  if (offline > 0) return <Badge tone="bad">{count(offline)} offline</Badge>;
  if (underReplicated > 0)
    return <Badge tone="warn">{count(underReplicated)} under-replicated</Badge>;
  return <Badge tone="good">Healthy</Badge>;
}

type Row = Topic & Lag & { usage?: Usage };

const REMOTE = numeric<Row>("Remote", (t) => (t.offline ? undefined : t.usage?.remote), bytes);
const COLUMNS: Column<Row>[] = [
  { title: "Topic", value: (t) => t.name, cell: (t) => <Name kind="topics" name={t.name} /> },
  {
    title: "State",
    value: (t) => (t.offline ? 0 : t.underReplicated ? 1 : 2),
    cell: (t) => <TopicState topic={t} />,
  },
  numeric("Partitions", (t) => t.partitions.length),
  numeric("Replicas", (t) => t.replicas),
  numeric("Size", (t) => (t.offline ? undefined : t.usage?.size), bytes),
  REMOTE,
  numeric("Records/s", (t) => t.usage?.recordsIn, compact),
  numeric("Produced", (t) => t.usage?.bytesIn, byteRate),
  numeric("Consumed", (t) => t.usage?.bytesOut, byteRate),
  lagColumn("Highest lag"),
];
const LOCAL_COLUMNS = COLUMNS.filter((column) => column !== REMOTE);

export function Topics() {
  const [topics, usage] = [useTopics(), useTopicUsage().data];
  const lags = useLags({ max_groups: 0, include_topics: true }).data?.topics;
  const denial = useDenial(topics.data);
  const [show, setShow] = useParam("show");
  const rows = useMemo(() => {
    return (topics.data ?? [])
      .filter((t) =>
        show === "unhealthy"
          ? t.offline + t.underReplicated > 0
          : t.internal === (show === "internal"),
      )
      .map((t) => ({ ...t, usage: usage?.get(t.id), ...lags?.get(t.name) }));
  }, [topics.data, usage, lags, show]);
  const tools = (
    <Segments
      label="Show"
      value={show}
      onChange={setShow}
      options={[
        ["", "Regular"],
        ["internal", "Internal"],
        ["unhealthy", "Unhealthy"],
        ["deleted", "Deleted"],
      ]}
    />
  );
  return (
    <Page
      title="Topics"
      about="Sizes count one replica. Lag is in records, for the group that is furthest behind."
      actions={
        <ChangeButton kind="primary" icon="plus" needs={[CREATE_TOPIC]} dialog={<CreateTopic />}>
          Create topic
        </ChangeButton>
      }
    >
      <Card>
        <Loaded query={topics}>
          {() =>
            show === "deleted" ? (
              <DeletedTopics tools={tools} />
            ) : (
              <FilteredTable
                noun="topics"
                rows={rows}
                rowKey={(t) => t.name}
                columns={rows.some((t) => t.usage?.remote) ? COLUMNS : LOCAL_COLUMNS}
                sort="Topic"
                tools={tools}
                empty={
                  <Loaded query={denial}>
                    {(denied) =>
                      denied ? (
                        <NoAccess denial={denied} />
                      ) : (
                        <Empty icon="topics" title={`No ${show} topics`}>
                          {!show &&
                            "Create a topic to start. Topics that your user may not describe are hidden."}
                        </Empty>
                      )
                    }
                  </Loaded>
                }
              />
            )
          }
        </Loaded>
      </Card>
    </Page>
  );
}
