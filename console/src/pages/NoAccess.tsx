// Tells a user without permissions why the cluster looks empty.

import { on, onCluster } from "../api/permissions";
import { isAllowed, loadSession, type Session } from "../api/session";
import { type Query, useQuery } from "../lib/query";
import type { Topic } from "../model/topics";
import { CopyButton } from "../ui/CopyButton";
import { Empty } from "../ui/status";

export interface Denial {
  session: Session;
  /** The user may not describe the cluster or any group either. */
  total: boolean;
}

/** A check for any resource ignores that the other operations imply Describe. */
async function mayDescribeAny(resource: "topic" | "group"): Promise<boolean> {
  for (const operation of ["Describe", "Read", "Write", "Delete", "Alter"] as const) {
    if (await isAllowed(on(resource, undefined, operation))) return true;
  }
  return false;
}

async function loadDenial(): Promise<Denial | null> {
  if (await mayDescribeAny("topic")) return null;
  const [session, cluster, groups] = await Promise.all([
    loadSession(),
    isAllowed(onCluster("Describe")),
    mayDescribeAny("group"),
  ]);
  return { session, total: !cluster && !groups };
}

/** The result is null if the user may describe some topic, even one that does not exist yet. */
export function useDenial(topics?: Topic[]): Query<Denial | null> {
  const empty = topics?.length === 0;
  const query = useQuery(["denial", empty], async () => (empty ? loadDenial() : null));
  return empty ? query : { data: null };
}

export function NoAccess({ denial: { session, total } }: { denial: Denial }) {
  const { user, method, roles = [], oidc_groups_missing } = session;
  return (
    <Empty
      icon="lock"
      title={`You have no permission to see ${total ? "anything in this cluster" : "any topics"}`}
    >
      <span class="no-access">
        <span>
          You are the user <code>{user}</code>
          {user && <CopyButton what="user name" text={user} />}
        </span>
        <span>
          {roles.length > 0 ? `Your roles: ${roles.join(", ")}.` : "You have no roles."} Ask an
          administrator to add your user{method === "oidc" && " or one of your groups"} to a role
          that may describe the topics that you need, or to give your user that permission.
        </span>
        {oidc_groups_missing && (
          <span>
            Your ID token had no groups. If you belong to one, the identity provider probably lacks
            a mapper that adds groups to the ID token. Log in again after that is fixed.
          </span>
        )}
      </span>
    </Empty>
  );
}
