// Roles. A role exists while it has a member or an ACL.

import { request } from "../api/http";
import { onCluster } from "../api/permissions";
import { type Access, type Acl, ALLOW, LITERAL, type Member, USER } from "./acls";

export const ROLE_PREFIX = "Role:";
const ALL = 2;

export interface Role {
  name: string;
  members: Member[];
  acls: Acl[];
}

/** The role that an ACL is for, if its principal is one. */
export const roleOf = ({ principal }: Acl) =>
  principal.startsWith(ROLE_PREFIX) ? principal.slice(ROLE_PREFIX.length) : undefined;

export function rolesOf({ acls, members }: Access): Map<string, Role> {
  const roles = new Map<string, Role>();
  const named = (name: string) => {
    const role = roles.get(name) ?? { name, members: [], acls: [] };
    roles.set(name, role);
    return role;
  };
  for (const member of members) named(member.role).members.push(member);
  for (const acl of acls) {
    const name = roleOf(acl);
    if (name) named(name).acls.push(acl);
  }
  return roles;
}

/** The names of the roles that list each principal, such as `User:alice`. */
export function rolesByMember(members: Member[]): Map<string, string[]> {
  const roles = new Map<string, string[]>();
  for (const { role, member } of members) {
    const names = roles.get(member) ?? [];
    names.push(role);
    roles.set(member, names);
  }
  return roles;
}

/** The broker stores a membership as this ACL, and previews and deletes it as one. */
export const membership = ({ role, member }: Member): Acl => ({
  principal: member,
  host: "*",
  permission_type: ALLOW,
  operation: ALL,
  resource_type: USER,
  resource_name: ROLE_PREFIX + role,
  resource_pattern_type: LITERAL,
});

/** The broker interprets what the user typed, and returns the membership that this means. */
export const addMember = (role: string, member: string, validateOnly = false) =>
  request<Member>("POST", ["roles"], {
    needs: onCluster("Alter"),
    query: { validate_only: String(validateOnly) },
    body: { role, member },
  });
