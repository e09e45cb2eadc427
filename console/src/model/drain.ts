// Drains. The console only sets `broker.drain`; the controller does the work.

import { admin } from "../api/admin";
import { useQuery } from "../lib/query";
import { BROKER, configChange } from "./configs";

export type Drain = "leaders" | "replicas";

/** Null ends the drain. Any broker takes the request, because this one may be down. */
export async function setDrain(id: number, drain: Drain | null, forMs = 0): Promise<void> {
  const configs = [configChange("broker.drain", drain)];
  if (forMs > 0) configs.push(configChange("broker.drain.until.ms", String(Date.now() + forMs)));
  await admin("incremental_alter_configs", {
    resources: [{ resource_type: BROKER, resource_name: String(id), configs }],
  });
}

/** The broker's preview of what a drain still has to move, and of its obstacles. */
export function useDrainPreview(id: number, drain: string) {
  const request = { include_health: true, drain, drain_broker_id: id };
  return useQuery(["drain", id, drain], () => admin("describe_cluster", request), 3000).data;
}
