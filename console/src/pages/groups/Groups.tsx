import { count, duration, UNKNOWN, words } from "../../lib/format";
import { type Lag, lagText, useListing, VERDICTS } from "../../model/groups";
import { dueLag, GROUPS_PER_BROKER, type GroupLag, type Lags, useLags } from "../../model/lags";
import type { Listing } from "../../model/members";
import { NoneVisible } from "../../ui/hidden";
import { Card, Name, Page } from "../../ui/layout";
import { Badge, Incomplete, Loaded, Notice, type Tone } from "../../ui/status";
import { type Column, FilteredTable, numeric } from "../../ui/Table";

export const VERDICT_TONES: Partial<Record<string, Tone>> = {
  stuck: "bad",
  waits: "bad",
  archiving: "warn",
  gone: "warn",
  slow: "warn",
  current: "good",
  read: "good",
};

/** The broker's names for these states are unclear without their reason. */
const VERDICT_LABELS: Partial<Record<string, string>> = {
  gone: "No consumer",
  waits: "Open transaction",
  archiving: "Writing dead letters",
};
export const verdictLabel = (verdict: string) => VERDICT_LABELS[verdict] ?? words(verdict);

export function verdictColumn<T>(verdictOf: (row: T) => string | undefined): Column<T> {
  return {
    title: "Progress",
    value: (row) => VERDICTS.indexOf(verdictOf(row) ?? "unknown"),
    cell: (row) => {
      const verdict = verdictOf(row);
      if (!verdict) return UNKNOWN;
      return <Badge tone={VERDICT_TONES[verdict]}>{verdictLabel(verdict)}</Badge>;
    },
  };
}

export const lagColumn = <T extends Lag>(title: string): Column<T> => ({
  ...numeric(title, (row: T) => row.lag),
  cell: lagText,
});

type Row = { name: string } & Partial<Listing & GroupLag>;

export const NAME_COLUMN: Column<Row> = {
  title: "Group",
  value: (g) => g.name,
  cell: (g) => <Name kind="groups" name={g.name} />,
};

export const LAG_COLUMNS: Column<Row>[] = [
  {
    ...numeric("Lag", dueLag),
    cell: (g) => (g.waiting ? `${lagText(g)} (${count(g.waiting)} delayed)` : lagText(g)),
  },
  numeric("Behind by", (g) => g.lagMs, duration),
  verdictColumn((g) => g.verdict),
];

export const GROUP_COLUMNS: Column<Row>[] = [
  NAME_COLUMN,
  { title: "Type", value: (g) => g.type && words(g.type) },
  { title: "State", value: (g) => g.state && words(g.state) },
  { title: "Topics", value: (g) => g.topics || undefined, kind: "wrap" },
  numeric("Members", (g) => g.members),
  ...LAG_COLUMNS,
];

export function NoGroups() {
  return (
    <NoneVisible resource="group" icon="groups" title="No groups">
      A group appears when a consumer with a <code>group.id</code> subscribes or commits.
    </NoneVisible>
  );
}

export function IncompleteLags({ lags }: { lags?: Lags }) {
  return lags && !lags.complete ? (
    <Notice tone="warn" title="The lag of some groups is missing.">
      A broker did not report all of its groups in time, or runs an earlier release.
    </Notice>
  ) : null;
}

export function OmittedLags({ lags }: { lags?: Lags }) {
  return lags && lags.groups.length >= GROUPS_PER_BROKER && lags.matching > lags.groups.length ? (
    <Notice tone="info" title={`Lag is shown for ${count(lags.groups.length)} groups.`}>
      They have the most lag on their brokers. Open any other group to see its lag.
    </Notice>
  ) : null;
}

export function Groups() {
  const listing = useListing();
  const lags = useLags({ max_groups: GROUPS_PER_BROKER }).data;
  const details = new Map(lags?.groups.map((group) => [group.name, group]));
  return (
    <Page
      title="Groups"
      about="Consumer, share and streams groups, with their lag in records and in time."
    >
      <Incomplete error={listing.data?.incomplete} />
      {!listing.data?.incomplete && <IncompleteLags lags={lags} />}
      <OmittedLags lags={lags} />
      <Card>
        <Loaded query={listing}>
          {({ groups }) => (
            <FilteredTable
              noun="groups"
              rows={groups.map((group) => ({ ...details.get(group.name), ...group }))}
              rowKey={(g) => g.name}
              columns={GROUP_COLUMNS}
              sort="Group"
              empty={<NoGroups />}
            />
          )}
        </Loaded>
      </Card>
    </Page>
  );
}
