// The permissions that requests need, and the words for a missing one.

import { type Apis, NEEDED } from "../../generated/apis";

export const OPERATIONS = {
  All: 2,
  Read: 3,
  Write: 4,
  Create: 5,
  Delete: 6,
  Alter: 7,
  Describe: 8,
  ClusterAction: 9,
  DescribeConfigs: 10,
  AlterConfigs: 11,
  IdempotentWrite: 12,
  CreateTokens: 13,
  DescribeTokens: 14,
  TwoPhaseCommit: 15,
};
export type Operation = keyof typeof OPERATIONS;

export const RESOURCE_TYPES = { topic: 2, group: 3, cluster: 4, "transactional id": 5 };
type Resource = keyof typeof RESOURCE_TYPES;

export interface Need {
  operations: Operation[];
  resource: Resource;
  /** Without it, any resource of the type will do. */
  name?: string;
  /** The same permission on the cluster is enough too. */
  orCluster?: boolean;
}

export const on = (
  resource: Resource,
  name: string | undefined,
  ...operations: Operation[]
): Need => ({ resource, name, operations });
export const onCluster = (...operations: Operation[]) => on("cluster", undefined, ...operations);
export const CREATE_TOPIC: Need = { ...on("topic", undefined, "Create"), orCluster: true };

export function missing({ operations, resource, name, orCluster }: Need): string {
  const what = `${operations.join(" and ")} permission${operations.length > 1 ? "s" : ""}`;
  return `Your user needs the ${what} on the ${resource}${name ? ` “${name}”` : ""}${orCluster ? " or on the cluster" : ""}`;
}

const DENIED: Record<string, Resource> = {
  CLUSTER_AUTHORIZATION_FAILED: "cluster",
  TOPIC_AUTHORIZATION_FAILED: "topic",
  GROUP_AUTHORIZATION_FAILED: "group",
  TRANSACTIONAL_ID_AUTHORIZATION_FAILED: "transactional id",
};

/** Names the missing permission in the `error_message` of each denied part of a response. */
export function explainDenials(api: keyof Apis, value: unknown, outerTopic?: string): void {
  if (typeof value !== "object" || value === null) return;
  const part = value as Record<string, string | undefined>;
  const topic = part.name ?? part.topic_name ?? part.resource_name ?? outerTopic;
  const denied = DENIED[part.error ?? ""];
  if (denied) {
    const [resource, ...operations] = NEEDED[api][denied];
    const names = {
      topic,
      group: part.group_id ?? part.resource_name,
      "transactional id": part.transactional_id,
      cluster: undefined,
    };
    part.error_message = missing(on(resource, names[resource], ...operations));
  }
  for (const inner of Object.values(part)) explainDenials(api, inner, topic);
}
