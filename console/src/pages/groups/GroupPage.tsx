import { hasCode } from "../../api/http";
import { on } from "../../api/permissions";
import { knownSum, unique } from "../../lib/collections";
import { count, duration, plural, words } from "../../lib/format";
import { useQuery } from "../../lib/query";
import { configValues, GROUP } from "../../model/configs";
import { type Deliveries, type Group, lagText, loadGroup, summarize } from "../../model/groups";
import { partitionName } from "../../model/topics";
import { ChangeButton } from "../../ui/ChangeButton";
import { Name, Page, Stat, Stats, Tabs } from "../../ui/layout";
import { Badge, Empty, Loaded, Notice } from "../../ui/status";
import { Settings } from "../Settings";
import { DeleteGroup, ResetOffsets } from "./dialogs";
import { VERDICT_TONES } from "./Groups";
import { Members, ProgressTable, Topology } from "./tables";

function Totals({ group: { type, progress, members, assignor } }: { group: Group }) {
  const { lag, lagMs, partial } = summarize(progress);
  const caveat = partial ? "; some partitions are unknown" : "";
  const total = (name: keyof Deliveries) => count(knownSum(progress, (p) => p.deliveries?.[name]));
  return (
    <Stats>
      {type === "share" ? (
        <>
          <Stat
            label="Backlog"
            value={lagText({ lag, partial })}
            note={`unfinished records${caveat}`}
          />
          <Stat label="In flight" value={total("inFlight")} note={`${total("waiting")} delayed`} />
          <Stat
            label="Oldest record"
            value={duration(lagMs)}
            note={`${total("expired")} lost to retention`}
          />
          <Stat label="Redeliveries" value={total("redeliveries")} note="in total" />
          <Stat
            label="Dead letters"
            value={total("deadLetters")}
            note={`${total("discarded")} discarded`}
          />
        </>
      ) : (
        <>
          <Stat label="Lag" value={lagText({ lag, partial })} note={`unread records${caveat}`} />
          <Stat label="Behind by" value={duration(lagMs)} note="age of the oldest unread record" />
          <Stat
            label="Partitions"
            value={count(progress.length)}
            note={`of ${plural(unique(progress.map((p) => p.topic)).length, "topic")}`}
          />
        </>
      )}
      <Stat
        label="Members"
        value={count(members.length)}
        note={assignor && `${assignor} assignor`}
      />
    </Stats>
  );
}

function Diagnosis({ group: { progress } }: { group: Group }) {
  const { worst } = summarize(progress);
  const tone = worst && VERDICT_TONES[worst.verdict];
  if (!worst || !tone || tone === "good") return null;
  const affected = progress.filter((p) => p.verdict === worst.verdict).length;
  return (
    <Notice tone={tone} title={`${words(worst.verdict)} in ${plural(affected, "partition")}.`}>
      {partitionName(worst)}: {worst.reason}
    </Notice>
  );
}

function DeadLetterTopic({ group }: { group: string }) {
  const load = () => configValues(GROUP, group, ["errors.deadletterqueue.topic.name"]);
  const topic = useQuery(["dead-letter topic", group], load).data?.[0];
  return topic ? (
    <span class="muted">
      Dead letters go to <Name kind="topics" name={topic} />
    </span>
  ) : null;
}

function Details({ group, tab }: { group: Group; tab: string }) {
  const tabs = [
    "partitions",
    "members",
    ...(group.topology ? ["topology"] : []),
    ...(group.type === "classic" ? [] : ["settings"]),
  ];
  return (
    <>
      <Diagnosis group={group} />
      <Totals group={group} />
      <Tabs
        base={["groups", group.name]}
        current={tab}
        tabs={tabs.map((name) => [name, words(name)])}
      />
      {tab === "partitions" && <ProgressTable group={group} />}
      {tab === "members" && <Members group={group} />}
      {tab === "topology" && <Topology parts={group.topology ?? []} />}
      {tab === "settings" && <Settings type={GROUP} name={group.name} />}
    </>
  );
}

export function GroupPage({ name, tab = "partitions" }: { name: string; tab?: string }) {
  const query = useQuery(["group", name], () => loadGroup(name), 3000);
  if (hasCode(query.error, "GROUP_ID_NOT_FOUND")) {
    return (
      <Page title={name} parent="Groups">
        <Empty icon="groups" title="This group does not exist">
          It may have been deleted, or its offsets have expired.
        </Empty>
      </Page>
    );
  }
  const group = query.data;
  const badges = group && (
    <>
      <Badge>{words(group.type)} group</Badge>
      <Badge>{words(group.state)}</Badge>
      {group.type === "share" && <DeadLetterTopic group={name} />}
    </>
  );
  const actions = group && (
    <>
      <ChangeButton
        kind="danger"
        needs={[on("group", name, "Delete")]}
        dialog={<DeleteGroup group={group} />}
      >
        Delete group
      </ChangeButton>
      <ChangeButton
        disabled={group.progress.length === 0}
        needs={[on("group", name, "Read")]}
        dialog={<ResetOffsets group={group} />}
      >
        Reset offsets
      </ChangeButton>
    </>
  );
  return (
    <Page title={name} parent="Groups" badges={badges} actions={actions}>
      <Loaded query={query}>{(loaded) => <Details group={loaded} tab={tab} />}</Loaded>
    </Page>
  );
}
