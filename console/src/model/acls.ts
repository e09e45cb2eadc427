// ACLs, with the numbers of Kafka's protocol.

import { admin } from "../api/admin";
import { request } from "../api/http";
import { OPERATIONS, type Operation, onCluster } from "../api/permissions";
import { useQuery } from "../lib/query";

export interface Acl {
  principal: string;
  host: string;
  permission_type: number;
  operation: number;
  resource_type: number;
  resource_name: string;
  resource_pattern_type: number;
  /** Why the ACL matches nothing, or probably not what its author meant. */
  warning?: string | null;
}

export interface Member {
  role: string;
  /** `User:NAME` or `Group:NAME`. */
  member: string;
  warning?: string | null;
}

export interface Access {
  acls: Acl[];
  members: Member[];
  /** False until the cluster's upgrade is finalized. */
  has_roles: boolean;
}

export const DENY = 2;
export const ALLOW = 3;
export const LITERAL = 3;
export const PREFIXED = 4;
export const TOPIC = 2;
export const CLUSTER = 4;
export const USER = 7;
export const CLUSTER_NAME = "kafka-cluster";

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
  [USER, { name: "User", operations: ["CreateTokens", "DescribeTokens", "All"] }],
]);

export const operationName = ({ operation }: Acl) =>
  Object.entries(OPERATIONS).find(([, code]) => code === operation)?.[0] ?? String(operation);

export const useAccess = () =>
  useQuery(["acls"], () => request<Access>("GET", ["acls"], { needs: onCluster("Describe") }));

/** The broker interprets what the user typed, and returns the ACLs that this means. */
export async function createAcls(creations: Acl[], validateOnly = false): Promise<Acl[]> {
  const query = { validate_only: String(validateOnly) };
  return (
    await request<{ acls: Acl[] }>("POST", ["acls"], {
      needs: onCluster("Alter"),
      query,
      body: { creations },
    })
  ).acls;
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
