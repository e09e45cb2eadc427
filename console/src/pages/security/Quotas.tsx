import { useState } from "preact/hooks";
import { admin } from "../../api/admin";
import { onCluster } from "../../api/permissions";
import { byteRate } from "../../lib/format";
import { useQuery } from "../../lib/query";
import { ChangeButton } from "../../ui/ChangeButton";
import { Input, Select } from "../../ui/controls";
import { FormDialog } from "../../ui/Dialog";
import { Card, Facts, Page } from "../../ui/layout";
import { Empty, Loaded, Notice } from "../../ui/status";
import { actions, type Column, FilteredTable } from "../../ui/Table";

interface Quota {
  entity: { entity_type: string; entity_name: string | null }[];
  key: string;
  value: number;
}

const DEFAULT = "<default>";
const ENTITIES: Record<string, string> = {
  user: "User",
  "client-id": "Client id",
  ip: "IP address",
};
const UNITS: Record<string, string> = {
  producer_byte_rate: "bytes per second",
  consumer_byte_rate: "bytes per second",
  request_percentage: "percent of a thread",
  controller_mutation_rate: "partitions per second",
  connection_creation_rate: "connections per second",
};

const limitOf = ({ key, value }: Quota) =>
  key.endsWith("byte_rate") ? byteRate(value) : `${value} ${UNITS[key]}`;
const namesOf = (quota?: Quota): Record<string, string> =>
  Object.fromEntries(quota?.entity.map((e) => [e.entity_type, e.entity_name ?? DEFAULT]) ?? []);
const subjectOf = (quota: Quota) =>
  Object.entries(namesOf(quota))
    .sort()
    .map(([type, name]) => `${type} ${name}`)
    .join(", ");
const idOf = (quota: Quota) => `${quota.key} ${subjectOf(quota)}`;

async function loadQuotas(): Promise<Quota[]> {
  const { entries } = await admin("describe_client_quotas", {});
  return (entries ?? []).flatMap(({ entity, values }) =>
    values.map((value) => ({ entity, ...value })),
  );
}

const useQuotas = () => useQuery(["quotas"], loadQuotas);
const alter = ({ entity, key, value }: Quota, remove: boolean) =>
  admin("alter_client_quotas", { entries: [{ entity, ops: [{ key, value, remove }] }] });

function SetQuota({ existing }: { existing?: Quota }) {
  const [key, setKey] = useState(existing?.key ?? "producer_byte_rate");
  const [names, setNames] = useState(namesOf(existing));
  const [limit, setLimit] = useState(String(existing?.value ?? ""));
  const types = key === "connection_creation_rate" ? ["ip"] : ["user", "client-id"];
  const entity =
    existing?.entity ??
    types.flatMap((type) =>
      names[type]
        ? [{ entity_type: type, entity_name: names[type] === DEFAULT ? null : names[type] }]
        : [],
    );
  const quota = { entity, key, value: Number(limit) };
  const current = useQuotas().data?.find((other) => idOf(other) === idOf(quota));
  const namesRole = !existing && /^(Role|Group):/.test(names.user ?? "");
  const complete = entity.length > 0 && quota.value > 0 && !namesRole;
  return (
    <FormDialog
      title={existing ? key : "Set a quota"}
      action="Save"
      disabled={!complete}
      run={() => alter(quota, false).then(() => `Set ${key}.`)}
    >
      {!existing && (
        <>
          <Select
            label="Quota"
            options={Object.keys(UNITS).map((name) => [name, name] as const)}
            value={key}
            onChange={setKey}
          />
          <div class="fields">
            {types.map((type) => (
              <Input
                key={type}
                label={ENTITIES[type] ?? type}
                placeholder={`A name, or ${DEFAULT}`}
                value={names[type] ?? ""}
                onChange={(name) => setNames({ ...names, [type]: name })}
              />
            ))}
          </div>
          {namesRole && (
            <Notice tone="warn">
              A quota cannot name a role or a group. Set one for each user.
            </Notice>
          )}
        </>
      )}
      <Input
        label="Limit"
        hint={`In ${UNITS[key]}, on each broker.`}
        value={limit}
        onChange={setLimit}
      />
      {complete && (
        <Facts
          facts={{
            "Applies to": subjectOf(quota),
            Now: current ? limitOf(current) : "not set",
            "After saving": limitOf(quota),
          }}
        />
      )}
    </FormDialog>
  );
}

function DeleteQuota({ quota }: { quota: Quota }) {
  return (
    <FormDialog
      title="Delete this quota?"
      action="Delete quota"
      destructive
      run={() => alter(quota, true).then(() => "Deleted the quota.")}
    >
      <p>These clients then get the next matching quota, or no limit if there is none.</p>
      <Facts facts={{ "Applies to": subjectOf(quota), [quota.key]: limitOf(quota) }} />
    </FormDialog>
  );
}

const COLUMNS: Column<Quota>[] = [
  ...Object.entries(ENTITIES).map(([type, title]) => ({
    title,
    value: (quota: Quota) => namesOf(quota)[type],
  })),
  { title: "Quota", value: (quota) => quota.key },
  { title: "Limit", value: (quota) => quota.value, cell: limitOf, kind: "number" },
  actions((quota) => (
    <>
      <ChangeButton needs={[onCluster("AlterConfigs")]} dialog={<SetQuota existing={quota} />}>
        Edit
      </ChangeButton>
      <ChangeButton
        kind="danger"
        needs={[onCluster("AlterConfigs")]}
        dialog={<DeleteQuota quota={quota} />}
      >
        Delete
      </ChangeButton>
    </>
  )),
];

export function Quotas() {
  const query = useQuotas();
  return (
    <Page
      title="Quotas"
      about="Limits for users, client ids and addresses. Each broker enforces them separately."
      actions={
        query.data && (
          <ChangeButton
            kind="primary"
            icon="plus"
            needs={[onCluster("AlterConfigs")]}
            dialog={<SetQuota />}
          >
            Set quota
          </ChangeButton>
        )
      }
    >
      <Card>
        <Loaded query={query}>
          {(quotas) => (
            <FilteredTable
              noun="quotas"
              rows={quotas}
              rowKey={idOf}
              columns={COLUMNS}
              sort="User"
              empty={
                <Empty icon="quotas" title="No quotas">
                  Set a quota to keep one client from slowing down the others.
                </Empty>
              }
            />
          )}
        </Loaded>
      </Card>
    </Page>
  );
}
