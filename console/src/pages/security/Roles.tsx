import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { onCluster } from "../../api/permissions";
import { plural } from "../../lib/format";
import { useQuery } from "../../lib/query";
import { type Access, DENY, deleteAcl, type Member, useAccess } from "../../model/acls";
import { aclAddition, aclRemoval, usePreview } from "../../model/risks";
import { addMember, membership, ROLE_PREFIX, type Role, rolesOf } from "../../model/roles";
import { ChangeButton } from "../../ui/ChangeButton";
import { Input, Select } from "../../ui/controls";
import { FormDialog } from "../../ui/Dialog";
import { Card, Name, Page } from "../../ui/layout";
import { Empty, Notice } from "../../ui/status";
import { actions, type Column, FilteredTable, numeric, Table } from "../../ui/Table";
import { Risks } from "../Risks";
import { ACL_COLUMNS, CreateAclsButton, LoadedAccess } from "./Acls";

const MEMBERS_SHOWN = 5;

const roleNamed = (access: Access, name: string): Role =>
  rolesOf(access).get(name) ?? { name, members: [], acls: [] };

function aclCounts({ acls }: Role): string {
  const denials = acls.filter((acl) => acl.permission_type === DENY).length;
  return `${plural(acls.length - denials, "Allow ACL")} and ${plural(denials, "Deny ACL")}`;
}

function AddMember({ role: fixedRole }: { role?: string }) {
  const [role, setRole] = useState(fixedRole ?? "");
  const [type, setType] = useState("User:");
  const [name, setName] = useState("");
  const member = name.startsWith(type) ? name : type + name;
  const typedRole = fixedRole === undefined ? role : ROLE_PREFIX + role;
  const { data: meant, error } = useQuery(
    ["member-preview", typedRole, member],
    async () => (role && name ? addMember(typedRole, member, true) : undefined),
    0,
  );
  const access = useAccess().data;
  const preview = usePreview(meant && aclAddition(membership(meant)));
  const run = async () => {
    const added = await addMember(typedRole, member);
    return `Added ${added.member} to the role ${added.role}.`;
  };
  return (
    <FormDialog
      title={fixedRole === undefined ? "Add a member to a role" : `Add a member to ${role}`}
      action="Add member"
      disabled={!meant}
      run={run}
    >
      {fixedRole === undefined && (
        <Input label="Role" hint="A new name creates the role." value={role} onChange={setRole} />
      )}
      <div class="fields">
        <Select
          label="Type"
          options={[
            ["User:", "User"],
            ["Group:", "Group in a token"],
          ]}
          value={type}
          onChange={setType}
        />
        <Input label="Name" value={name} onChange={setName} />
      </div>
      {error && <Notice tone="bad">{error.message}</Notice>}
      {meant && access && (
        <Notice tone="info">
          {meant.member} gets the role “{meant.role}”, which has{" "}
          {aclCounts(roleNamed(access, meant.role))}. <strong>{meant.warning}</strong>
        </Notice>
      )}
      <Risks query={preview} />
    </FormDialog>
  );
}

function AddMemberButton({ role }: { role?: string }) {
  return (
    <ChangeButton
      kind="primary"
      icon="plus"
      needs={[onCluster("Alter")]}
      dialog={<AddMember role={role} />}
    >
      Add member
    </ChangeButton>
  );
}

function RemoveMember({ member }: { member: Member }) {
  const acl = membership(member);
  return (
    <FormDialog
      title={`Remove ${member.member} from ${member.role}?`}
      action="Remove member"
      destructive
      run={() => deleteAcl(acl).then(() => `Removed ${member.member} from the role.`)}
    >
      <p>The role's ACLs stop applying to this member at once, also on open connections.</p>
      <Risks query={usePreview(aclRemoval(acl))} />
    </FormDialog>
  );
}

function LoadedRoles({ children }: { children: (access: Access) => ComponentChildren }) {
  return (
    <LoadedAccess>
      {(access) =>
        access.has_roles ? (
          children(access)
        ) : (
          <Empty icon="roles" title="Roles are not available yet">
            Brokers of earlier releases would ignore them. Upgrade all brokers, then run{" "}
            <code>flotilla cluster finalize</code>.
          </Empty>
        )
      }
    </LoadedAccess>
  );
}

const MEMBER_COLUMNS: Column<Member>[] = [
  {
    title: "Member",
    value: (m) => m.member,
    cell: (m) => (
      <>
        <span class="name">{m.member}</span>
        {m.warning && <p class="toned warn">{m.warning}</p>}
      </>
    ),
    kind: "wrap",
  },
  { title: "Type", value: (m) => (m.member.startsWith("Group:") ? "Group in a token" : "User") },
  actions((m) => (
    <ChangeButton kind="danger" needs={[onCluster("Alter")]} dialog={<RemoveMember member={m} />}>
      Remove
    </ChangeButton>
  )),
];

export function RolePage({ name }: { name: string }) {
  return (
    <Page title={name} parent="Roles">
      <LoadedRoles>
        {(access) => {
          const { members, acls } = roleNamed(access, name);
          return (
            <>
              <Card title="Members" actions={<AddMemberButton role={name} />}>
                <Table
                  rows={members}
                  rowKey={(m) => m.member}
                  columns={MEMBER_COLUMNS}
                  sort="Member"
                  empty={
                    <Empty icon="user" title="No members">
                      The role's ACLs apply to nobody.
                    </Empty>
                  }
                />
              </Card>
              <Card title="ACLs" actions={<CreateAclsButton principal={ROLE_PREFIX + name} />}>
                <Table
                  rows={acls}
                  rowKey={(acl) => JSON.stringify(acl)}
                  columns={ACL_COLUMNS}
                  sort="Resource name"
                  empty={
                    <Empty icon="lock" title="No ACLs">
                      Create ACLs to give the members access to topics and groups.
                    </Empty>
                  }
                />
              </Card>
            </>
          );
        }}
      </LoadedRoles>
    </Page>
  );
}

const memberNames = (members: Member[]) => members.map((m) => m.member).join(", ");

const COLUMNS: Column<Role>[] = [
  {
    title: "Role",
    value: (role) => role.name,
    cell: (role) => <Name kind="roles" name={role.name} />,
  },
  {
    title: "Members",
    value: (role) => memberNames(role.members),
    cell: ({ members }) => (
      <>
        {memberNames(members.slice(0, MEMBERS_SHOWN)) || <span class="muted">None</span>}
        {members.length > MEMBERS_SHOWN && ` and ${members.length - MEMBERS_SHOWN} more`}
      </>
    ),
    kind: "wrap",
  },
  numeric("Allow ACLs", ({ acls }) => acls.filter((acl) => acl.permission_type !== DENY).length),
  numeric("Deny ACLs", ({ acls }) => acls.filter((acl) => acl.permission_type === DENY).length),
];

export function Roles() {
  const access = useAccess().data;
  return (
    <Page
      title="Roles"
      about="A role's ACLs apply to its members, which are users and the groups in OAuth tokens."
      actions={access?.has_roles && <AddMemberButton />}
    >
      <Card>
        <LoadedRoles>
          {(loaded) => (
            <FilteredTable
              noun="roles"
              rows={[...rolesOf(loaded).values()]}
              rowKey={(role) => role.name}
              columns={COLUMNS}
              sort="Role"
              empty={
                <Empty icon="roles" title="No roles">
                  Add a member to create a role, then give the role ACLs.
                </Empty>
              }
            />
          )}
        </LoadedRoles>
      </Card>
    </Page>
  );
}
