// Starting, following and ending a broker's drain.

import { useState } from "preact/hooks";
import { on, onCluster } from "../../api/permissions";
import { count, plural } from "../../lib/format";
import type { Broker } from "../../model/cluster";
import { type Drain, setDrain, useDrainPreview } from "../../model/drain";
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

const obstacle = (text: string) => (
  <Notice key={text} tone="warn">
    {text}
  </Notice>
);

function StartDrain({ id }: { id: number }) {
  const [drain, setMode] = useState<Drain>("leaders");
  const [forMs, setForMs] = useState(0);
  const work = useDrainPreview(id, drain);
  return (
    <FormDialog
      title={`Drain broker ${id}?`}
      action="Drain"
      disabled={!work || (drain === "replicas" && work.obstacles.length > 0)}
      run={() => setDrain(id, drain, forMs).then(() => `Draining broker ${id}.`)}
    >
      <p>Other brokers take over while clients keep working.</p>
      <div class="fields">
        <Select label="Move" options={MODES} value={drain} onChange={setMode} />
        <Select label="Duration" options={DURATIONS} value={forMs} onChange={setForMs} />
      </div>
      <Facts facts={{ Leaders: count(work?.leaders), Replicas: count(work?.replicas) }} />
      {work?.obstacles.map(obstacle)}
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
  const work = useDrainPreview(id, drain);
  if (!work) return null;
  return (
    <>
      <Notice tone="info" title={`This broker is ${work.left > 0 ? "draining" : "drained"}.`}>
        It leads {plural(work.leaders, "partition")} and has {plural(work.replicas, "replica")} of
        the topics that you may describe.
      </Notice>
      {work.obstacles.map(obstacle)}
    </>
  );
}
