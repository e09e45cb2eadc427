// Deleted topics that the cluster still keeps.

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { admin, CHANGE_TIMEOUT_MS, type ResponseOf } from "../../api/admin";
import { CREATE_TOPIC, missing, on } from "../../api/permissions";
import { isAllowed } from "../../api/session";
import { count, timestamp } from "../../lib/format";
import { useQuery } from "../../lib/query";
import { link, navigate } from "../../lib/router";
import { usePreview } from "../../model/risks";
import { ChangeButton } from "../../ui/ChangeButton";
import { Input } from "../../ui/controls";
import { FormDialog } from "../../ui/Dialog";
import { NoneVisible } from "../../ui/hidden";
import { Facts } from "../../ui/layout";
import { Loaded } from "../../ui/status";
import { actions, type Column, FilteredTable, numeric } from "../../ui/Table";
import { Risks } from "../Risks";

type Deleted = ResponseOf<"list_deleted_topics">["topics"][number];

function Undelete({ topic }: { topic: Deleted }) {
  const [name, setName] = useState(topic.name);
  const run = async () => {
    // A denial would not say whether it is for the old name or the new one.
    const create = { ...CREATE_TOPIC, name };
    if (!(await isAllowed(create))) throw new Error(`${missing(create)}.`);
    const rename = { ...on("topic", topic.name, "Delete"), orCluster: true };
    if (name !== topic.name && !(await isAllowed(rename))) throw new Error(`${missing(rename)}.`);
    await admin("undelete_topic", {
      topic_id: topic.topic_id,
      new_name: name,
      timeout_ms: CHANGE_TIMEOUT_MS,
    });
    navigate(link(["topics", name]));
    return `Undeleted the topic ${name}.`;
  };
  return (
    <FormDialog title={`Undelete ${topic.name}?`} action="Undelete" run={run}>
      <p>The topic returns with its records, its settings and the offsets of its groups.</p>
      <Facts
        facts={{ Deleted: timestamp(topic.deleted_ms), Partitions: count(topic.partitions) }}
      />
      <Input
        label="Name"
        required
        hint="Choose another name if this one is in use. ACLs stay with the names."
        value={name}
        onChange={setName}
      />
      <Risks
        query={usePreview({ operation: "undelete-topic", name: topic.name, new_name: name })}
      />
    </FormDialog>
  );
}

const COLUMNS: Column<Deleted>[] = [
  { title: "Topic", value: (t) => t.name, cell: (t) => <span class="name">{t.name}</span> },
  { title: "Deleted", value: (t) => timestamp(t.deleted_ms) },
  { title: "Kept until", value: (t) => timestamp(t.purge_ms) },
  numeric("Partitions", (t) => t.partitions),
  actions((t) => (
    <ChangeButton
      needs={[on("topic", t.name, "Read"), CREATE_TOPIC]}
      dialog={<Undelete topic={t} />}
    >
      Undelete
    </ChangeButton>
  )),
];

export function DeletedTopics({ tools }: { tools: ComponentChildren }) {
  return (
    <Loaded query={useQuery(["deleted-topics"], () => admin("list_deleted_topics", {}))}>
      {({ topics }) => (
        <FilteredTable
          noun="topics"
          rows={topics}
          rowKey={(t) => t.topic_id}
          columns={COLUMNS}
          sort="Topic"
          tools={tools}
          empty={
            <NoneVisible resource="topic" icon="topics" title="No deleted topics">
              A deleted topic is kept for the cluster's <code>topic.delete.grace.ms</code>, if set.
            </NoneVisible>
          }
        />
      )}
    </Loaded>
  );
}
