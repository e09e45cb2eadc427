// Drains. The console only starts and ends them; the controller does the work.

import { admin } from "../api/admin";
import { useQuery } from "../lib/query";

export type Drain = "leaders" | "replicas";

/** Null ends the drain. Any broker takes the request, because this one may be down. */
export async function setDrain(id: number, drain: Drain | null, forMs = 0): Promise<void> {
  const until_ms = String(forMs > 0 ? Date.now() + forMs : 0);
  await admin("drain_broker", { broker_id: id, mode: drain ?? "none", until_ms });
}

/** The broker's preview of what a drain still has to move, and of its obstacles. */
export function useDrainPreview(id: number, drain: string) {
  const load = () => admin("describe_broker_impact", { broker_id: id });
  const impact = useQuery(["drain", id], load, 3000).data;
  if (!impact) return undefined;
  const { leaders, replicas } = impact;
  return drain === "leaders"
    ? { leaders, replicas, left: impact.transferable_leaders, obstacles: impact.leader_obstacles }
    : { leaders, replicas, left: replicas, obstacles: impact.replica_obstacles };
}
