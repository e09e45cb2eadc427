import { duration, words } from "../../lib/format";
import { useQuery } from "../../lib/query";
import { type Lag, type Link, loadLinks } from "../../model/links";
import { Card, Name, Page } from "../../ui/layout";
import { Badge, Empty, Loaded, type Tone } from "../../ui/status";
import { type Column, FilteredTable, numeric } from "../../ui/Table";

const TONES: Record<string, Tone> = {
  active: "good",
  mirroring: "good",
  connecting: "info",
  promoting: "info",
  "failing-over": "info",
  paused: "warn",
  unavailable: "bad",
  faulted: "bad",
};

export function LinkState({ state }: { state: string }) {
  return <Badge tone={TONES[state]}>{words(state.replace("-", " "))}</Badge>;
}

export const STATE_COLUMN: Column<{ state: string }> = {
  title: "State",
  value: (row) => row.state,
  cell: (row) => <LinkState state={row.state} />,
};

export const LAG_COLUMNS: Column<Lag>[] = [
  numeric("Lag", (row) => row.lag),
  numeric("Behind by", (row) => row.lagMs, duration),
];

const COLUMNS: Column<Link>[] = [
  { title: "Link", value: (l) => l.name, cell: (l) => <Name kind="links" name={l.name} /> },
  STATE_COLUMN,
  { title: "Source", value: (l) => l.source, kind: "wrap" },
  numeric("Mirrors", (l) => l.mirrors),
  numeric("Faulted", (l) => l.faulted.length),
  ...LAG_COLUMNS,
];

export function Links() {
  const query = useQuery(["links"], () => loadLinks(), 3000);
  return (
    <Page
      title="Links"
      about="A cluster link mirrors topics from another cluster, with the same offsets."
    >
      <Card>
        <Loaded query={query}>
          {(links) => (
            <FilteredTable
              noun="links"
              rows={links}
              rowKey={(l) => l.name}
              columns={COLUMNS}
              sort="Link"
              empty={
                <Empty icon="links" title="No links">
                  Create one with <code>flotilla link create</code>.
                </Empty>
              }
            />
          )}
        </Loaded>
      </Card>
    </Page>
  );
}
