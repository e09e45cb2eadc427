import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { hasCode } from "../../api/http";
import { OPERATIONS, type Operation, onCluster } from "../../api/permissions";
import { plural } from "../../lib/format";
import { useQuery } from "../../lib/query";
import { link } from "../../lib/router";
import {
  type Access,
  type Acl,
  ALLOW,
  CLUSTER,
  CLUSTER_NAME,
  createAcls,
  DENY,
  deleteAcl,
  LITERAL,
  operationName,
  PREFIXED,
  RESOURCES,
  TOPIC,
  useAccess,
} from "../../model/acls";
import { aclRemoval, usePreview } from "../../model/risks";
import { roleOf } from "../../model/roles";
import { ChangeButton } from "../../ui/ChangeButton";
import { Checkbox, Input, Select } from "../../ui/controls";
import { FormDialog } from "../../ui/Dialog";
import { Card, Page } from "../../ui/layout";
import { Badge, Empty, Loaded, Notice } from "../../ui/status";
import { actions, type Column, FilteredTable } from "../../ui/Table";
import { Risks } from "../Risks";

type Rule = Omit<Acl, "operation">;

const permission = (rule: Rule) => (rule.permission_type === ALLOW ? "Allow" : "Deny");

function resourcePhrase({ resource_type, resource_name, resource_pattern_type }: Rule): string {
  const type = RESOURCES.get(resource_type)?.name.toLowerCase();
  if (resource_type === CLUSTER) return "the cluster";
  if (resource_pattern_type === PREFIXED)
    return `every ${type} that starts with “${resource_name}”`;
  return resource_name === "*" ? `every ${type}` : `the ${type} “${resource_name}”`;
}

function sentence(rule: Rule, operations: string[]): string {
  return `${permission(rule)} ${operations.join(", ")} on ${resourcePhrase(rule)} for ${rule.principal}, from ${rule.host === "*" ? "any host" : rule.host}.`;
}

function CreateAcls({ principal = "" }: { principal?: string }) {
  const [draft, setDraft] = useState<Rule>({
    principal,
    host: "",
    permission_type: ALLOW,
    resource_type: TOPIC,
    resource_name: "",
    resource_pattern_type: LITERAL,
  });
  const [checked, setChecked] = useState<Operation[]>([]);
  const bind = <K extends keyof Rule>(key: K) => ({
    value: draft[key],
    onChange: (value: Rule[K]) => setDraft({ ...draft, [key]: value }),
  });
  const offered = RESOURCES.get(draft.resource_type)?.operations ?? [];
  const operations = offered.filter((name) => checked.includes(name));
  const rule = {
    ...draft,
    host: draft.host || "*",
    ...(draft.resource_type === CLUSTER && {
      resource_name: CLUSTER_NAME,
      resource_pattern_type: LITERAL,
    }),
  };
  const complete = draft.principal && rule.resource_name && operations.length > 0;
  const creations = operations.map((name) => ({ ...rule, operation: OPERATIONS[name] }));
  const { data: meant, error } = useQuery(
    ["acl-preview", creations],
    async () => (complete ? (await createAcls(creations, true))[0] : undefined),
    0,
  );
  const run = async () => `Created ${plural((await createAcls(creations)).length, "ACL")}.`;
  return (
    <FormDialog title="Create ACLs" action="Create" wide disabled={!meant} run={run}>
      <div class="fields">
        <Input label="Principal" placeholder="User:name or Role:name" {...bind("principal")} />
        <Select
          label="Permission"
          options={[
            [ALLOW, "Allow"],
            [DENY, "Deny"],
          ]}
          {...bind("permission_type")}
        />
        <Input label="Host" placeholder="Any IP address" {...bind("host")} />
      </div>
      <div class="fields">
        <Select
          label="Resource type"
          options={Array.from(RESOURCES, ([type, { name }]) => [type, name] as const)}
          {...bind("resource_type")}
        />
        {draft.resource_type !== CLUSTER && (
          <>
            <Select
              label="Pattern"
              options={[
                [LITERAL, "Literal"],
                [PREFIXED, "Prefixed"],
              ]}
              {...bind("resource_pattern_type")}
            />
            <Input
              label="Resource name"
              placeholder="A name, or * for all"
              {...bind("resource_name")}
            />
          </>
        )}
      </div>
      <fieldset class="choices">
        <legend>Operations</legend>
        {offered.map((name) => (
          <Checkbox
            key={name}
            label={name}
            value={checked.includes(name)}
            onChange={(on) =>
              setChecked(on ? [...checked, name] : checked.filter((other) => other !== name))
            }
          />
        ))}
      </fieldset>
      {error && <Notice tone="bad">{error.message}</Notice>}
      {meant && (
        <Notice tone={rule.permission_type === DENY ? "warn" : "info"}>
          {sentence(meant, operations)} <strong>{meant.warning}</strong>
        </Notice>
      )}
    </FormDialog>
  );
}

function DeleteAcl({ acl }: { acl: Acl }) {
  return (
    <FormDialog
      title="Delete this ACL?"
      action="Delete ACL"
      destructive
      run={() => deleteAcl(acl).then(() => "Deleted the ACL.")}
    >
      <Notice tone="info">
        {sentence(acl, [operationName(acl)])} <strong>{acl.warning}</strong>
      </Notice>
      {acl.permission_type === ALLOW && (
        <p>Clients that depend on it lose this permission at once.</p>
      )}
      <Risks query={usePreview(aclRemoval(acl))} />
    </FormDialog>
  );
}

/** All but the principal. */
export const ACL_COLUMNS: Column<Acl>[] = [
  {
    title: "Permission",
    value: permission,
    cell: (acl) => (
      <Badge tone={acl.permission_type === ALLOW ? "good" : "bad"}>{permission(acl)}</Badge>
    ),
  },
  { title: "Operation", value: operationName },
  { title: "Resource type", value: (acl) => RESOURCES.get(acl.resource_type)?.name },
  { title: "Resource name", value: (acl) => acl.resource_name, kind: "wrap" },
  {
    title: "Pattern",
    value: (acl) => (acl.resource_pattern_type === PREFIXED ? "Prefixed" : "Literal"),
  },
  { title: "Host", value: (acl) => (acl.host === "*" ? "Any" : acl.host) },
  actions((acl) => (
    <ChangeButton kind="danger" needs={[onCluster("Alter")]} dialog={<DeleteAcl acl={acl} />}>
      Delete
    </ChangeButton>
  )),
];

function Principal({ acl }: { acl: Acl }) {
  const role = roleOf(acl);
  return (
    <>
      {role ? (
        <a class="name" href={link(["roles", role])}>
          {acl.principal}
        </a>
      ) : (
        <span class="name">{acl.principal}</span>
      )}
      {acl.warning && <p class="toned warn">{acl.warning}</p>}
    </>
  );
}

const COLUMNS: Column<Acl>[] = [
  {
    title: "Principal",
    value: (acl) => acl.principal,
    cell: (acl) => <Principal acl={acl} />,
    kind: "wrap",
  },
  ...ACL_COLUMNS,
];

export function CreateAclsButton({ principal }: { principal?: string }) {
  return (
    <ChangeButton
      kind="primary"
      icon="plus"
      needs={[onCluster("Alter")]}
      dialog={<CreateAcls principal={principal} />}
    >
      Create ACLs
    </ChangeButton>
  );
}

/** Renders the ACLs and roles, or why there are none. */
export function LoadedAccess({ children }: { children: (access: Access) => ComponentChildren }) {
  const query = useAccess();
  return hasCode(query.error, "SECURITY_DISABLED") ? (
    <Empty icon="lock" title="Authorization is off">
      Every client may do everything. To use ACLs, set <code>authorizer.class.name</code> and{" "}
      <code>super.users</code> on all brokers.
    </Empty>
  ) : (
    <Loaded query={query}>{children}</Loaded>
  );
}

export function Acls() {
  const access = useAccess().data;
  return (
    <Page
      title="ACLs"
      about="The same rules apply to Kafka clients, the REST API and this console. Deny overrides Allow."
      actions={access && <CreateAclsButton />}
    >
      <Card>
        <LoadedAccess>
          {({ acls }) => (
            <FilteredTable
              noun="ACLs"
              rows={acls}
              rowKey={(acl) => JSON.stringify(acl)}
              columns={COLUMNS}
              sort="Principal"
              empty={
                <Empty icon="lock" title="No ACLs">
                  Create ACLs to give users access to topics and groups.
                </Empty>
              }
            />
          )}
        </LoadedAccess>
      </Card>
    </Page>
  );
}
