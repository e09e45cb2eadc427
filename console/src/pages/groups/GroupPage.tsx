import { hasCode } from "../../api/http";
import { on } from "../../api/permissions";
import { knownSum, max, unique } from "../../lib/collections";
import { count, due, duration, plural, words } from "../../lib/format";
import { useQuery } from "../../lib/query";
import { link } from "../../lib/router";
import { configValues, GROUP } from "../../model/configs";
import { type Deliveries, type Group, lagText, loadGroup, summarize } from "../../model/groups";
import { partitionName } from "../../model/topics";
import { ChangeButton } from "../../ui/ChangeButton";
import { useMayBeHidden } from "../../ui/hidden";
import { Name, Page, Stat, Stats, Tabs } from "../../ui/layout";
import { Badge, Empty, Loaded, Notice } from "../../ui/status";
import { Settings } from "../Settings";
import { DeleteGroup, ResetOffsets } from "./dialogs";
import { VERDICT_TONES, verdictLabel } from "./Groups";
import { RedriveDialog } from "./Redrive";
import { Members, ProgressTable, Topology } from "./tables";

function Totals({ group: { type, progress, members, assignor } }: { group: Group }) {
  const { lag, lagMs, partial } = summarize(progress);
  const [nextDueMs] = progress.flatMap((p) => p.nextDueMs ?? []).sort((a, b) => a - b);
  const visible = useMayBeHidden("topic") ? " that you may see" : "";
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
          <Stat label="In flight" value={total("inFlight")} note="locked by a consumer" />
          <Stat
            label="Delayed"
            value={total("waiting")}
            note={nextDueMs ? `next delivery due ${due(nextDueMs)}` : "waiting for delivery"}
          />
          <Stat label="Pending jobs" value={total("scheduled")} note="with a delivery time" />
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
            note={`of ${plural(unique(progress.map((p) => p.topic)).length, "topic")}${visible}`}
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
  const title = `${verdictLabel(worst.verdict)} in ${plural(affected, "partition")}.`;
  return (
    <Notice tone={tone} title={title}>
      {partitionName(worst)}: {worst.reason}
    </Notice>
  );
}

function Blocker({ group: { progress } }: { group: Group }) {
  const most = max(progress, (p) => p.blocker?.behind);
  const worst = progress.find((p) => p.blocker && p.blocker.behind === most);
  if (!worst?.blocker) return null;
  const {
    topic,
    partition,
    blocker: { offset, behind },
  } = worst;
  const record = { partition, from: "offset", at: offset, record: `${partition}:${offset}` };
  return (
    <Notice tone="info" title={`One record blocks ${plural(behind, "later record")} with its key:`}>
      <a href={link(["topics", topic], record)}>
        {partitionName(worst)}, offset {offset}
      </a>
      . In all partitions, {count(knownSum(progress, (p) => p.deliveries?.blocked))} wait for an
      earlier record.
    </Notice>
  );
}

function useDeadLetterTopic(group: string) {
  const load = () => configValues(GROUP, group, ["errors.deadletterqueue.topic.name"]);
  return useQuery(["dead-letter topic", group], load).data?.[0];
}

function DeadLetterTopic({ group }: { group: string }) {
  const topic = useDeadLetterTopic(group);
  return topic ? (
    <span class="muted">
      Dead letters go to <Name kind="topics" name={topic} />
    </span>
  ) : null;
}

function RedriveButton({ group }: { group: string }) {
  const topic = useDeadLetterTopic(group);
  return topic ? (
    <ChangeButton
      needs={[
        on("group", group, "Read"),
        on("group", `${group}.redrive`, "Read"),
        on("topic", topic, "Read"),
      ]}
      dialog={<RedriveDialog group={group} topic={topic} />}
    >
      Redrive dead letters
    </ChangeButton>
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
      <Blocker group={group} />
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
      {group.progress.some((p) => p.ordered) && <Badge>Ordered by key</Badge>}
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
      {group.type === "share" && <RedriveButton group={name} />}
    </>
  );
  return (
    <Page title={name} parent="Groups" badges={badges} actions={actions}>
      <Loaded query={query}>{(loaded) => <Details group={loaded} tab={tab} />}</Loaded>
    </Page>
  );
}
