// Drains. The console only sets `broker.drain`; the controller does the work.

import { admin } from "../api/admin";
import type { Broker } from "./cluster";
import { BROKER, configChange } from "./configs";
import type { Topic } from "./topics";

export type Drain = "leaders" | "replicas";

/** Null ends the drain. Any broker takes the request, because this one may be down. */
export async function setDrain(id: number, drain: Drain | null, forMs = 0): Promise<void> {
  const configs = [configChange("broker.drain", drain)];
  if (forMs > 0) configs.push(configChange("broker.drain.until.ms", String(Date.now() + forMs)));
  await admin("incremental_alter_configs", {
    resources: [{ resource_type: BROKER, resource_name: String(id), configs }],
  });
}

/** The partitions that a drain still has to move, and those that no other broker can take. */
export function drainWork(id: number, brokers: Broker[], topics: Topic[]) {
  const others = brokers.filter((b) => b.id !== id && b.state === "up");
  const leaders = others.filter((b) => !b.drain);
  const hosts = others.filter(
    (b) =>
      (b.drain ?? "leaders") === "leaders" &&
      (b.disks.length === 0 || b.disks.some((disk) => disk.state === "online")),
  );
  const held = topics.flatMap((topic) => topic.partitions).filter((p) => p.replicas.includes(id));
  const led = held.filter((p) => p.leader === id);
  return {
    held,
    led,
    keptLeaders: led.filter((p) => !leaders.some((b) => p.isr.includes(b.id))),
    keptReplicas: held.filter(
      (p) => p.adding.length === 0 && hosts.every((b) => p.replicas.includes(b.id)),
    ),
    /** These have no majority while the broker is stopped. */
    dependent: held.filter(
      (p) =>
        2 * p.isr.filter((other) => other !== id).length <= p.replicas.length - p.adding.length,
    ),
  };
}
