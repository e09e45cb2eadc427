import { unique } from "../../lib/collections";
import { duration, examples, UNKNOWN, words } from "../../lib/format";
import {
  type Group,
  type Lag,
  lagText,
  summarize,
  useGroups,
  useListing,
  VERDICTS,
} from "../../model/groups";
import type { Listing } from "../../model/members";
import { Card, Name, Page } from "../../ui/layout";
import { Badge, Empty, Incomplete, Loaded, type Tone } from "../../ui/status";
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

export function verdictColumn<T>(verdictOf: (row: T) => string | undefined): Column<T> {
  return {
    title: "Progress",
    value: (row) => VERDICTS.indexOf(verdictOf(row) ?? "unknown"),
    cell: (row) => {
      const verdict = verdictOf(row);
      return verdict ? <Badge tone={VERDICT_TONES[verdict]}>{words(verdict)}</Badge> : UNKNOWN;
    },
  };
}

export const lagColumn = <T extends Lag>(title: string): Column<T> => ({
  ...numeric(title, (row: T) => row.lag),
  cell: lagText,
});

export const groupRow = (group: Listing & Partial<Group>) => ({
  ...group,
  ...summarize(group.progress),
});
type Row = ReturnType<typeof groupRow>;

export const NAME_COLUMN: Column<Row> = {
  title: "Group",
  value: (g) => g.name,
  cell: (g) => <Name kind="groups" name={g.name} />,
};

export const LAG_COLUMNS: Column<Row>[] = [
  lagColumn("Lag"),
  numeric("Behind by", (g) => g.lagMs, duration),
  verdictColumn((g) => g.worst?.verdict),
];

export const GROUP_COLUMNS: Column<Row>[] = [
  NAME_COLUMN,
  { title: "Type", value: (g) => words(g.type) },
  { title: "State", value: (g) => words(g.state) },
  {
    title: "Topics",
    value: (g) => examples(unique(g.progress?.map((p) => p.topic) ?? []), 2) || undefined,
    kind: "wrap",
  },
  numeric("Members", (g) => g.members?.length),
  ...LAG_COLUMNS,
];

export function NoGroups() {
  return (
    <Empty icon="groups" title="No groups">
      A group appears when a consumer with a <code>group.id</code> subscribes or commits.
    </Empty>
  );
}

export function Groups() {
  const listing = useListing();
  const details = new Map(useGroups().data?.map((group) => [group.name, group]));
  return (
    <Page
      title="Groups"
      about="Consumer, share and streams groups, with their lag in records and in time."
    >
      <Incomplete error={listing.data?.incomplete} />
      <Card>
        <Loaded query={listing}>
          {({ groups }) => (
            <FilteredTable
              noun="groups"
              rows={groups.map((group) => groupRow({ ...details.get(group.name), ...group }))}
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
