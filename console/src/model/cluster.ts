// The brokers and their disks.

import { admin, adminUnchecked, amount, check } from "../api/admin";
import { isDenied, optional } from "../api/http";
import { loadNotReadyReason, loadTierWarnings } from "../api/legacy";
import { useQuery } from "../lib/query";
import { BROKER, configValues } from "./configs";

export interface Disk {
  broker: number;
  path: string;
  state: "online" | "offline" | "full" | "cordoned";
  total?: number;
  free?: number;
  /** From 0 to 1. */
  used?: number;
}

export interface Broker {
  id: number;
  address: string;
  rack?: string;
  state: "up" | "down" | "unresponsive";
  notReady?: string;
  /** Why it is unfit to lead. It is not `faulty` while it only waits for its backoff. */
  unfit?: { cause: string; detail: string; faulty: boolean };
  /** The value of `broker.drain`. */
  drain?: string;
  disks: Disk[];
  /** Each continues a sentence about this broker. */
  tierWarnings?: string[];
}

export const loadCluster = () => admin("describe_cluster", { include_fenced_brokers: true });
export const useCluster = () => useQuery(["cluster"], loadCluster, 3000);

/** The responses of the brokers that are up. Throws only if none of them responds. */
export async function fromEachBroker<T>(call: (broker: number) => Promise<T>): Promise<T[]> {
  const up = (await loadCluster()).brokers.filter((broker) => !broker.is_fenced);
  const results = await Promise.allSettled(up.map((broker) => call(broker.broker_id)));
  const responses = results.flatMap((result) =>
    result.status === "fulfilled" ? [result.value] : [],
  );
  if (responses.length === 0 && results[0]?.status === "rejected") throw results[0].reason;
  return responses;
}

/** A broker reports a full disk as cordoned, so `cordoned` says whether an operator did that. */
async function loadDisks(broker: number, cordoned: (path: string) => boolean): Promise<Disk[]> {
  const { results } = check(await adminUnchecked("describe_log_dirs", { topics: [] }, broker));
  return results.map((dir) => {
    const [total, free] = [amount(dir.total_bytes), amount(dir.usable_bytes)];
    const closed = cordoned(dir.log_dir) ? "cordoned" : "full";
    const state = dir.error ? "offline" : dir.is_cordoned ? closed : "online";
    return {
      broker,
      path: dir.log_dir,
      state,
      total,
      free,
      used: total ? 1 - (free ?? 0) / total : undefined,
    };
  });
}

async function withDetails(broker: Broker): Promise<Broker> {
  const { id, state } = broker;
  const keys = ["broker.drain", "cordoned.log.dirs"];
  const settings = optional(
    configValues(BROKER, String(id), keys, state === "up" ? id : undefined),
  );
  const readiness = state === "up" ? loadNotReadyReason(id) : undefined;
  try {
    const [values, reason] = await Promise.all([settings, readiness]);
    const [drainValue, dirs] = values ?? [];
    const drain = drainValue && drainValue !== "none" ? drainValue : undefined;
    const cordoned = (path: string) =>
      !values || (!!drain && drain !== "leaders") || dirs === "*" || !!dirs?.includes(path);
    const notReady = reason || undefined;
    if (reason === undefined) return { ...broker, drain };
    const [disks, tierWarnings] = await Promise.all([
      loadDisks(id, cordoned),
      loadTierWarnings(id),
    ]);
    return { ...broker, drain, notReady, disks, tierWarnings };
  } catch (error) {
    return isDenied(error) ? broker : { ...broker, state: "unresponsive" };
  }
}

async function loadBrokers(): Promise<Broker[]> {
  const { brokers } = await loadCluster();
  return Promise.all(
    brokers.map(({ broker_id: id, host, port, rack, is_fenced, ...verdict }) =>
      withDetails({
        id,
        address: host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`,
        rack: rack ?? undefined,
        state: is_fenced ? "down" : "up",
        unfit: verdict.unfit_cause
          ? { cause: verdict.unfit_cause, detail: verdict.unfit_detail, faulty: verdict.is_faulty }
          : undefined,
        disks: [],
      }),
    ),
  );
}

export const useBrokers = () => useQuery(["brokers"], loadBrokers, 3000);

/** Null if there is none. DescribeCluster never names a dedicated controller, so the quorum is asked. */
async function loadController(): Promise<number | null | undefined> {
  const { error, topics } = await adminUnchecked("describe_quorum", {
    topics: [{ topic_name: "__cluster_metadata", partitions: [{ partition_index: 0 }] }],
  });
  if (error === "CLUSTER_AUTHORIZATION_FAILED") return undefined;
  const leader = topics[0]?.partitions[0]?.leader_id ?? -1;
  return leader < 0 ? null : leader;
}

export const useController = () => useQuery(["controller"], loadController);
