// Starting, following and ending a broker's drain.

import { useState } from "preact/hooks";
import { on, onCluster } from "../../api/permissions";
import { count, examples, plural } from "../../lib/format";
import { type Broker, useBrokers } from "../../model/cluster";
import { type Drain, drainWork, setDrain } from "../../model/drain";
import { type Partition, partitionName, useTopics } from "../../model/topics";
import { ChangeButton } from "../../ui/ChangeButton";
import { Select } from "../../ui/controls";
import { FormDialog } from "../../ui/Dialog";
import { Facts } from "../../ui/layout";
import { Notice } from "../../ui/status";

const MODES = [
  ["leaders", "Leadership"],
  ["replicas", "Leadership and replicas"],
] as const;
const DURATIONS = [
  [0, "Until it is undrained"],
  [600_000, "10 minutes"],
  [3_600_000, "1 hour"],
  [86_400_000, "1 day"],
] as const;

function useWork(id: number) {
  const [brokers, topics] = [useBrokers().data, useTopics().data];
  return brokers && topics && drainWork(id, brokers, topics);
}

function Obstacles({ work, drain }: { work: ReturnType<typeof drainWork>; drain: string }) {
  const warn = (partitions: Partition[], title: string) =>
    partitions.length > 0 && (
      <Notice tone="warn" title={title}>
        {examples(partitions.map(partitionName))}
      </Notice>
    );
  if (drain !== "leaders")
    return (
      <>{warn(work.keptReplicas, "Add a broker, because no other can take these replicas:")}</>
    );
  return (
    <>
      {warn(work.keptLeaders, "No other broker can lead these partitions:")}
      {warn(work.dependent, "These partitions are offline while this broker is stopped:")}
    </>
  );
}

function StartDrain({ id }: { id: number }) {
  const [drain, setMode] = useState<Drain>("leaders");
  const [forMs, setForMs] = useState(0);
  const work = useWork(id);
  return (
    <FormDialog
      title={`Drain broker ${id}?`}
      action="Drain"
      disabled={!work || (drain === "replicas" && work.keptReplicas.length > 0)}
      run={() => setDrain(id, drain, forMs).then(() => `Draining broker ${id}.`)}
    >
      <p>Other brokers take over while clients keep working.</p>
      <div class="fields">
        <Select label="Move" options={MODES} value={drain} onChange={setMode} />
        <Select label="Duration" options={DURATIONS} value={forMs} onChange={setForMs} />
      </div>
      <Facts facts={{ Leaders: count(work?.led.length), Replicas: count(work?.held.length) }} />
      {work && <Obstacles work={work} drain={drain} />}
    </FormDialog>
  );
}

function EndDrain({ broker: { id, drain } }: { broker: Broker }) {
  return (
    <FormDialog
      title={`Undrain broker ${id}?`}
      action="Undrain"
      run={() => setDrain(id, null).then(() => `Undrained broker ${id}.`)}
    >
      <p>
        The broker can lead partitions and get replicas again. Replicas that were moved off it do
        not move back.
      </p>
      {drain === "remove" && <Notice tone="warn">This cancels the broker's removal.</Notice>}
    </FormDialog>
  );
}

export function DrainButton({ broker }: { broker: Broker }) {
  const alter = onCluster("AlterConfigs");
  const observe = [onCluster("Describe", "DescribeConfigs"), on("topic", "*", "Describe")];
  return broker.drain ? (
    <ChangeButton needs={[alter]} dialog={<EndDrain broker={broker} />}>
      Undrain
    </ChangeButton>
  ) : (
    <ChangeButton needs={[alter, ...observe]} dialog={<StartDrain id={broker.id} />}>
      Drain
    </ChangeButton>
  );
}

export function DrainProgress({ id, drain }: { id: number; drain: string }) {
  const work = useWork(id);
  if (!work) return null;
  const left = drain === "leaders" ? work.led.length - work.keptLeaders.length : work.held.length;
  return (
    <>
      <Notice tone="info" title={`This broker is ${left > 0 ? "draining" : "drained"}.`}>
        It leads {plural(work.led.length, "partition")} and has{" "}
        {plural(work.held.length, "replica")} of the topics that you may describe.
      </Notice>
      <Obstacles work={work} drain={drain} />
    </>
  );
}
