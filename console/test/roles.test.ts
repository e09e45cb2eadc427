import assert from "node:assert/strict";
import { test } from "node:test";
import { type Acl, ALLOW, LITERAL, TOPIC } from "../src/model/acls";
import { membership, rolesByMember, rolesOf } from "../src/model/roles";

const acl = (principal: string): Acl => ({
  principal,
  host: "*",
  permission_type: ALLOW,
  operation: 3,
  resource_type: TOPIC,
  resource_name: "orders",
  resource_pattern_type: LITERAL,
});
const members = [
  { role: "billing", member: "Group:ann" },
  { role: "billing", member: "User:ann" },
  { role: "a:b", member: "User:ann" },
];

test("a role exists while it has a member or an ACL", () => {
  const acls = ["Role:billing", "Role:empty", "User:Role:x", "role:y", "Role:"].map(acl);
  const roles = [...rolesOf({ acls, members, has_roles: true }).values()];
  assert.deepEqual(
    roles.map((role) => [role.name, role.members.length, role.acls.length]),
    [
      ["billing", 2, 1],
      ["a:b", 1, 0],
      ["empty", 0, 1],
    ],
  );
});

test("a user does not get the roles of a group with its name", () => {
  assert.deepEqual(rolesByMember(members).get("User:ann"), ["billing", "a:b"]);
  assert.deepEqual(rolesByMember(members).get("Group:ann"), ["billing"]);
});

test("a membership keeps its member's type", () => {
  const { principal, resource_name } = membership(members[0]);
  assert.deepEqual([principal, resource_name], ["Group:ann", "Role:billing"]);
});
