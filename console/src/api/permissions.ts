// The permissions that requests need, and the words for a missing one.

import type { Apis } from "../../generated/apis";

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

/** The other APIs need Describe. The error code says on which type of resource. */
const NEEDED: Partial<Record<keyof Apis, Operation[]>> = {
  alter_client_quotas: ["AlterConfigs"],
  alter_link: ["Alter", "AlterConfigs"],
  alter_partition_reassignments: ["Alter"],
  alter_share_group_offsets: ["Read"],
  alter_user_scram_credentials: ["Alter"],
  create_acls: ["Alter"],
  create_partitions: ["Alter"],
  create_topics: ["Create"],
  delete_acls: ["Alter"],
  delete_groups: ["Delete"],
  delete_records: ["Delete"],
  delete_topics: ["Delete"],
  describe_audit: ["Describe", "DescribeConfigs"],
  describe_broker_impact: ["DescribeConfigs"],
  describe_client_quotas: ["DescribeConfigs"],
  describe_configs: ["DescribeConfigs"],
  describe_links: ["Describe", "DescribeConfigs"],
  describe_producers: ["Read"],
  describe_statistics: ["Describe", "DescribeConfigs"],
  describe_topic_usage: ["Describe", "DescribeConfigs"],
  drain_broker: ["AlterConfigs"],
  incremental_alter_configs: ["AlterConfigs"],
  init_producer_id: ["Write"],
  offset_commit: ["Read"],
  undelete_topic: ["Read", "Create"],
};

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
  // Permissions on the topic suffice there, although the error names the cluster.
  const resource = denied && api === "describe_topic_usage" ? "topic" : denied;
  if (resource) {
    const names = {
      topic,
      group: part.group_id ?? part.resource_name,
      "transactional id": part.transactional_id,
      cluster: undefined,
    };
    part.error_message = missing(on(resource, names[resource], ...(NEEDED[api] ?? ["Describe"])));
  }
  for (const inner of Object.values(part)) explainDenials(api, inner, topic);
}
