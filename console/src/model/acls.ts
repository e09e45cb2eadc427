// ACLs, with the numbers of Kafka's protocol.

import { admin } from "../api/admin";

export interface Acl {
  principal: string;
  host: string;
  permission_type: number;
  operation: number;
  resource_type: number;
  resource_name: string;
  resource_pattern_type: number;
}

const ANY = 1;
export const DENY = 2;
export const ALLOW = 3;
export const LITERAL = 3;
export const PREFIXED = 4;
export const TOPIC = 2;
export const CLUSTER = 4;
export const CLUSTER_NAME = "kafka-cluster";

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

export const RESOURCES = new Map<number, { name: string; operations: Operation[] }>([
  [
    TOPIC,
    {
      name: "Topic",
      operations: [
        "Read",
        "Write",
        "Describe",
        "Create",
        "Delete",
        "Alter",
        "DescribeConfigs",
        "AlterConfigs",
        "All",
      ],
    },
  ],
  [
    3,
    {
      name: "Group",
      operations: ["Read", "Describe", "Delete", "DescribeConfigs", "AlterConfigs", "All"],
    },
  ],
  [
    CLUSTER,
    {
      name: "Cluster",
      operations: [
        "Describe",
        "Create",
        "Alter",
        "DescribeConfigs",
        "AlterConfigs",
        "ClusterAction",
        "IdempotentWrite",
        "All",
      ],
    },
  ],
  [5, { name: "Transactional id", operations: ["Write", "Describe", "All"] }],
  [6, { name: "Delegation token", operations: ["Describe", "All"] }],
  [7, { name: "User", operations: ["CreateTokens", "DescribeTokens", "All"] }],
]);

export const operationName = ({ operation }: Acl) =>
  Object.entries(OPERATIONS).find(([, code]) => code === operation)?.[0] ?? String(operation);

export async function loadAcls(): Promise<Acl[]> {
  const { resources } = await admin("describe_acls", {
    resource_type_filter: ANY,
    resource_name_filter: null,
    pattern_type_filter: ANY,
    principal_filter: null,
    host_filter: null,
    operation: ANY,
    permission_type: ANY,
  });
  return resources.flatMap(({ resource_type, resource_name, pattern_type, acls }) =>
    acls.map((acl) => ({
      ...acl,
      resource_type,
      resource_name,
      resource_pattern_type: pattern_type,
    })),
  );
}

/** The filter matches this ACL and no other. */
export async function deleteAcl(acl: Acl): Promise<void> {
  const filter = {
    resource_type_filter: acl.resource_type,
    resource_name_filter: acl.resource_name,
    pattern_type_filter: acl.resource_pattern_type,
    principal_filter: acl.principal,
    host_filter: acl.host,
    operation: acl.operation,
    permission_type: acl.permission_type,
  };
  await admin("delete_acls", { filters: [filter] });
}
