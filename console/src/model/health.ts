// The broker's verdict on the cluster, and warnings that do not make it unhealthy.

import { admin } from "../api/admin";
import { bytes } from "../lib/format";
import { useQuery } from "../lib/query";
import type { Broker } from "./cluster";

export const DISK_WARNING = 0.9;

async function loadHealth() {
  const { brokers, brokers_up, problems } = await admin("describe_cluster", {
    include_fenced_brokers: true,
    include_health: true,
  });
  return { up: brokers_up, down: brokers.length - brokers_up, problems };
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
