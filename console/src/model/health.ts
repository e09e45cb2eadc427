// The broker's verdict on the cluster, and warnings that do not make it unhealthy.

import { admin } from "../api/admin";
import { bytes } from "../lib/format";
import { useQuery } from "../lib/query";
import type { Broker } from "./cluster";

export const DISK_WARNING = 0.9;

async function loadHealth() {
  const cluster = await admin("describe_cluster", {
    include_fenced_brokers: true,
    include_health: true,
  });
  const { brokers, brokers_up, problems } = cluster;
  return {
    up: brokers_up,
    down: brokers.length - brokers_up,
    problems,
    clusterWarnings: cluster.warnings,
    tolerance: tolerance(cluster.survives_broker_loss, cluster.survives_rack_loss),
  };
}

/** The verdicts are "yes", "no", or empty if there is none. */
function tolerance(broker: string, rack: string): string {
  if (broker !== "yes") return broker ? "The loss of one broker can stop partitions." : "";
  const racks = rack === "yes" ? " or rack" : rack ? ", but not of any one rack" : "";
  return `It would survive the loss of any one broker${racks}.`;
}
export type Health = Awaited<ReturnType<typeof loadHealth>>;
export const useHealth = () => useQuery(["health"], loadHealth, 3000);

export function warnings({ id, state, notReady, unfit, disks, tierWarnings }: Broker): string[] {
  return [
    state === "unresponsive" && "does not respond",
    notReady && `is not ready, so do not restart another broker yet (${notReady})`,
    unfit && !unfit.faulty && `is unfit to lead (${unfit.cause}): ${unfit.detail}`,
    ...(tierWarnings ?? []),
    ...disks.map(({ state, path, used = 0, free }) =>
      state === "offline"
        ? `has an offline log directory: ${path}`
        : used >= DISK_WARNING && `is low on disk space: ${path} has ${bytes(free)} free`,
    ),
  ].flatMap((text) => (text ? [`broker ${id} ${text}`] : []));
}
