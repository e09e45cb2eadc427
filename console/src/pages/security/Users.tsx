import { Fragment } from "preact";
import { useMemo, useState } from "preact/hooks";
import { admin, type ResponseOf } from "../../api/admin";
import { onCluster } from "../../api/permissions";
import { fromText, toBase64 } from "../../decode/bytes";
import { useQuery } from "../../lib/query";
import { link } from "../../lib/router";
import { useAccess } from "../../model/acls";
import { usePreview } from "../../model/risks";
import { rolesByMember } from "../../model/roles";
import { ChangeButton } from "../../ui/ChangeButton";
import { Input } from "../../ui/controls";
import { FormDialog } from "../../ui/Dialog";
import { Card, Facts, Name, Page } from "../../ui/layout";
import { Empty, Loaded, Notice } from "../../ui/status";
import { actions, type Column, FilteredTable } from "../../ui/Table";
import { Risks } from "../Risks";

type User = ResponseOf<"describe_user_scram_credentials">["results"][number];

const NEW_CREDENTIALS = [
  { mechanism: 1, iterations: 4096 },
  { mechanism: 2, iterations: 4096 },
];

const hashBits = (mechanism: number) => (mechanism === 1 ? 256 : 512);
const mechanismsOf = (user: User) =>
  user.credential_infos.map(({ mechanism }) => `SCRAM-SHA-${hashBits(mechanism)}`).join(", ");
const useUsers = () =>
  useQuery(
    ["users"],
    async () => (await admin("describe_user_scram_credentials", { users: null })).results,
  );

/** Sends only the salted hash, as Kafka's clients do. */
async function setPassword(
  name: string,
  password: string,
  credentials = NEW_CREDENTIALS,
): Promise<void> {
  const key = await crypto.subtle.importKey("raw", fromText(password), "PBKDF2", false, [
    "deriveBits",
  ]);
  const upsertions = [];
  for (const { mechanism, iterations } of credentials) {
    const salt = crypto.getRandomValues(new Uint8Array(24));
    const bits = hashBits(mechanism);
    const salted = new Uint8Array(
      await crypto.subtle.deriveBits(
        { name: "PBKDF2", hash: `SHA-${bits}`, salt, iterations },
        key,
        bits,
      ),
    );
    upsertions.push({
      name,
      mechanism,
      iterations,
      salt: toBase64(salt),
      salted_password: toBase64(salted),
    });
  }
  await admin("alter_user_scram_credentials", { upsertions });
}

function EditUser({ user }: { user?: User }) {
  const [name, setName] = useState(user?.user ?? "");
  const [password, setText] = useState("");
  const taken = useUsers().data?.some((other) => !user && other.user === name);
  const run = () =>
    setPassword(name, password, user?.credential_infos).then(() =>
      user ? `Changed the password of ${name}.` : `Created the user ${name}.`,
    );
  return (
    <FormDialog
      title={user ? `Change the password of ${name}` : "Create a user"}
      action={user ? "Change password" : "Create"}
      disabled={taken || !isSecureContext}
      run={run}
    >
      {!isSecureContext && (
        <Notice tone="warn">
          Browsers hash passwords only over HTTPS or on localhost. Enable TLS, or use{" "}
          <code>flotilla user</code>.
        </Notice>
      )}
      {user ? (
        <p>Clients with the old password can no longer log in.</p>
      ) : (
        <Input
          label="Name"
          required
          hint={taken ? "This user already exists." : undefined}
          value={name}
          onChange={setName}
        />
      )}
      <Input
        label="Password"
        type="password"
        autocomplete="new-password"
        required
        value={password}
        onChange={setText}
      />
    </FormDialog>
  );
}

function DeleteUser({ user }: { user: User }) {
  const run = async () => {
    const deletions = user.credential_infos.map(({ mechanism }) => ({
      name: user.user,
      mechanism,
    }));
    await admin("alter_user_scram_credentials", { deletions });
    return `Deleted the user ${user.user}.`;
  };
  return (
    <FormDialog title={`Delete the user ${user.user}?`} action="Delete user" destructive run={run}>
      <p>
        Clients can no longer log in with this user's password. Its ACLs, roles and quotas stay.
      </p>
      <Facts facts={{ "Credentials to delete": mechanismsOf(user) }} />
      <Risks query={usePreview({ operation: "delete-user", name: user.user })} />
    </FormDialog>
  );
}

function rolesColumn(roles: Map<string, string[]>): Column<User> {
  const of = (u: User) => roles.get(`User:${u.user}`) ?? [];
  return {
    title: "Roles",
    value: (u) => of(u).join(", "),
    cell: (u) =>
      of(u).map((role, i) => (
        <Fragment key={role}>
          {i > 0 && ", "}
          <Name kind="roles" name={role} />
        </Fragment>
      )),
    kind: "wrap",
  };
}

/** The column of roles is shown if the cluster has any members. */
const columnsWith = (roles: Map<string, string[]>): Column<User>[] => [
  {
    title: "User",
    value: (u) => u.user,
    cell: (u) => <span class="name">{u.user}</span>,
    kind: "wrap",
  },
  { title: "Mechanisms", value: mechanismsOf },
  ...(roles.size > 0 ? [rolesColumn(roles)] : []),
  {
    title: "Permissions",
    cell: (u) => <a href={link(["acls"], { q: `User:${u.user}` })}>View ACLs</a>,
  },
  actions((u) => (
    <>
      <ChangeButton needs={[onCluster("Alter")]} dialog={<EditUser user={u} />}>
        Change password
      </ChangeButton>
      <ChangeButton kind="danger" needs={[onCluster("Alter")]} dialog={<DeleteUser user={u} />}>
        Delete
      </ChangeButton>
    </>
  )),
];

export function Users() {
  const query = useUsers();
  const members = useAccess().data?.members;
  const columns = useMemo(() => columnsWith(rolesByMember(members ?? [])), [members]);
  return (
    <Page
      title="Users"
      about="Users whose passwords the cluster stores. OAuth, Kerberos and certificate users are not listed."
      actions={
        query.data && (
          <ChangeButton
            kind="primary"
            icon="plus"
            needs={[onCluster("Alter")]}
            dialog={<EditUser />}
          >
            Create user
          </ChangeButton>
        )
      }
    >
      <Card>
        <Loaded query={query}>
          {(users) => (
            <FilteredTable
              noun="users"
              rows={users}
              rowKey={(u) => u.user}
              columns={columns}
              sort="User"
              empty={
                <Empty icon="user" title="No users">
                  Create a user for each application that connects to a SASL listener.
                </Empty>
              }
            />
          )}
        </Loaded>
      </Card>
    </Page>
  );
}
