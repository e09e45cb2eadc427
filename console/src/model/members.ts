// The members of classic, consumer, share and streams groups, in one form.

import { admin, check, type ResponseOf } from "../api/admin";
import { decodeAssignment } from "../decode/assignment";
import { fromBase64 } from "../decode/bytes";
import type { PartitionId } from "./topics";

export interface Listing {
  name: string;
  type: string;
  state: string;
}

export interface Member {
  id: string;
  clientId: string;
  host: string;
  assigned: PartitionId[];
  silentMs?: number;
  tasks?: Record<"active" | "standby" | "warmup", string[]>;
}

type StreamsGroup = ResponseOf<"streams_group_describe">["groups"][number];
type Tasks = StreamsGroup["members"][number]["assignment"]["active_tasks"];
export type Subtopology = NonNullable<
  NonNullable<StreamsGroup["topology"]>["subtopologies"]
>[number];

export interface Membership {
  members: Member[];
  assignor?: string;
  topology?: Subtopology[];
}

function identity(member: { member_id: string; client_id: string; client_host: string }) {
  return {
    id: member.member_id,
    clientId: member.client_id,
    host: member.client_host.replace(/^\//, ""),
  };
}

export function inputsOf(part: Subtopology | undefined): string[] {
  return part
    ? [...part.source_topics, ...part.repartition_source_topics.map((topic) => topic.name)]
    : [];
}

async function loadClassic(name: string): Promise<Membership> {
  const group = check((await admin("describe_groups", { groups: [name] })).groups[0]);
  const members = group.members.map((member) => ({
    ...identity(member),
    assigned:
      group.protocol_type === "consumer"
        ? decodeAssignment(fromBase64(member.member_assignment))
        : [],
  }));
  return { members, assignor: group.protocol_data };
}

async function loadStreams(name: string): Promise<Membership> {
  const group = check((await admin("streams_group_describe", { group_ids: [name] })).groups[0]);
  const topology = group.topology?.subtopologies ?? [];
  const names = (tasks: Tasks) =>
    tasks.flatMap((task) => task.partitions.map((p) => `${task.subtopology_id}_${p}`));
  const members = group.members.map(({ assignment, ...member }) => ({
    ...identity(member),
    tasks: {
      active: names(assignment.active_tasks),
      standby: names(assignment.standby_tasks),
      warmup: names(assignment.warmup_tasks),
    },
    assigned: assignment.active_tasks.flatMap(({ subtopology_id, partitions }) =>
      inputsOf(topology.find((part) => part.subtopology_id === subtopology_id)).flatMap((topic) =>
        partitions.map((partition) => ({ topic, partition })),
      ),
    ),
  }));
  return { members, topology };
}

export async function loadMembership({ name, type, state }: Listing): Promise<Membership> {
  if (type === "streams") return loadStreams(name);
  if (state === "Empty") return { members: [] };
  if (type === "classic") return loadClassic(name);
  const api = type === "share" ? "share_group_describe" : "consumer_group_describe";
  const group = check((await admin(api, { group_ids: [name] })).groups[0]);
  const members = group.members.map((member) => ({
    ...identity(member),
    assigned: member.assignment.topic_partitions.flatMap((t) =>
      t.partitions.map((partition) => ({ topic: t.topic_name, partition })),
    ),
  }));
  return { members, assignor: group.assignor_name };
}
