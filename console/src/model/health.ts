// What is wrong with the cluster, most urgent first. Pure.

import { bytes, examples, plural } from "../lib/format";
import type { Broker, Disk } from "./cluster";
import { type Partition, partitionName, type Topic } from "./topics";

export interface Finding {
  tone: "bad" | "warn";
  title: string;
  detail: string;
  path: (string | number)[];
}

export const DISK_WARNING = 0.9;

function diskFindings({ broker, path: dir, state, free, used = 0 }: Disk): Finding[] {
  const path = ["brokers", broker];
  if (state === "offline")
    return [
      {
        tone: "bad",
        title: `Broker ${broker} has a failed disk.`,
        detail: `${dir} is offline.`,
        path,
      },
    ];
  const detail = `${dir} has ${bytes(free)} free. Add space or reduce retention.`;
  if (state === "full")
    return [{ tone: "bad", title: `Broker ${broker} has a full disk.`, detail, path }];
  return used >= DISK_WARNING
    ? [{ tone: "warn", title: `Broker ${broker} is low on disk space.`, detail, path }]
    : [];
}

function fitnessFindings({ id, unfit }: Broker): Finding[] {
  if (!unfit) return [];
  return [
    {
      tone: unfit.faulty ? "bad" : "warn",
      title: `Broker ${id} is unfit to lead.`,
      detail: `The cause is ${unfit.cause}: ${unfit.detail}.`,
      path: ["brokers", id],
    },
  ];
}

function brokerFindings(
  { id, state, address, notReady, drain, disks }: Broker,
  partitions: Partition[],
): Finding[] {
  const path = ["brokers", id];
  if (state === "up") {
    const detail = `Do not restart another broker yet (${notReady}).`;
    const readiness: Finding[] = notReady
      ? [{ tone: "warn", title: `Broker ${id} is not ready.`, detail, path }]
      : [];
    return [...readiness, ...disks.flatMap(diskFindings)];
  }
  const replicas = partitions.filter((p) => p.replicas.includes(id)).length;
  if (replicas === 0 && drain && drain !== "leaders") return [];
  const title = `Broker ${id} ${state === "down" ? "is down" : "does not respond"}.`;
  return [
    {
      tone: "bad",
      title,
      detail: `It holds ${plural(replicas, "replica")}. Check its process and network at ${address}.`,
      path,
    },
  ];
}

/** `minIsr` has `min.insync.replicas` of the under-replicated topics. */
export function findings(
  brokers: Broker[],
  controller: number | null | undefined,
  topics: Topic[],
  minIsr: Map<string, number>,
): Finding[] {
  const partitions = topics
    .toSorted((a, b) => Number(a.internal) - Number(b.internal))
    .flatMap((topic) => topic.partitions);
  const found = brokers.flatMap((b) => [...fitnessFindings(b), ...brokerFindings(b, partitions)]);
  const internal = new Set(topics.filter((topic) => topic.internal).map((topic) => topic.name));
  const add = (tone: Finding["tone"], list: Partition[], state: string, effect: string) => {
    const hidden = list.filter((p) => internal.has(p.topic)).length;
    const subject = plural(list.length, "partition is", "partitions are");
    const title = `${subject} ${state}${hidden > 0 ? ` (${hidden} internal)` : ""}.`;
    if (list.length > 0)
      found.push({
        tone,
        title,
        detail: `${effect}: ${examples(list.map(partitionName))}.`,
        path: ["topics"],
      });
  };
  if (controller === null) {
    found.unshift({
      tone: "bad",
      title: "The cluster has no controller.",
      detail: "Changes fail until a majority of the metadata voters is up.",
      path: ["brokers"],
    });
  }
  const degraded = partitions.filter((p) => p.state === "under-replicated");
  add(
    "bad",
    partitions.filter((p) => p.state === "offline"),
    "offline",
    "Reads and writes fail",
  );
  add(
    "bad",
    degraded.filter((p) => p.isr.length < (minIsr.get(p.topic) ?? 0)),
    "below min.insync.replicas",
    "Writes with acks=all fail",
  );
  add("warn", degraded, "under-replicated", "Fewer failures are tolerated");
  return found.sort((a, b) => Number(b.tone === "bad") - Number(a.tone === "bad"));
}
