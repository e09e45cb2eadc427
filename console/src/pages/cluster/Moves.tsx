import { onCluster } from "../../api/permissions";
import { sum } from "../../lib/collections";
import { byteRate, bytes, count } from "../../lib/format";
import { useQuery } from "../../lib/query";
import { link } from "../../lib/router";
import { BROKER, setConfig } from "../../model/configs";
import { loadMoves, type Move, PAUSED_KEY, reassign } from "../../model/moves";
import { partitionName } from "../../model/topics";
import { ChangeButton } from "../../ui/ChangeButton";
import { FormDialog } from "../../ui/Dialog";
import { Card, Facts, Page, Stat, Stats } from "../../ui/layout";
import { Badge, Empty, Loaded, Meter } from "../../ui/status";
import { actions, type Column, FilteredTable, numeric } from "../../ui/Table";

function CancelMove({ move }: { move: Move }) {
  const run = () =>
    reassign(move, null).then(() => `Cancelled the move of ${partitionName(move)}.`);
  return (
    <FormDialog
      title={`Cancel the move of ${partitionName(move)}?`}
      action="Discard move"
      destructive
      run={run}
    >
      <Facts
        facts={{
          "Stays on brokers": move.from.join(", "),
          "Copied data to discard": bytes(move.copied),
        }}
      />
    </FormDialog>
  );
}

function PauseMoves({ paused }: { paused: boolean }) {
  const action = paused ? "Resume" : "Pause";
  const run = () =>
    setConfig({ type: BROKER, name: "" }, PAUSED_KEY, paused ? null : "true").then(
      () => `${action}d all moves.`,
    );
  return (
    <FormDialog title={`${action} all moves?`} action={action} run={run}>
      <p>
        {paused
          ? "Brokers continue to copy records to new replicas."
          : "Brokers stop copying records to new replicas, also for drains and balancing. Progress is kept."}
      </p>
    </FormDialog>
  );
}

function MoveState({ move, paused }: { move: Move; paused: boolean }) {
  if (move.waitsFor.length > 0)
    return <Badge tone="bad">Waiting for broker {move.waitsFor.join(", ")}</Badge>;
  return paused ? <Badge tone="warn">Paused</Badge> : <Badge tone="info">Moving</Badge>;
}

const share = (move: Move) => move.copied / (move.total || 1);

const columns = (paused: boolean): Column<Move>[] => [
  {
    title: "Partition",
    value: partitionName,
    cell: (m) => (
      <a class="name" href={link(["topics", m.topic, "partitions"])}>
        {partitionName(m)}
      </a>
    ),
  },
  { title: "From brokers", value: (m) => m.from.join(", ") },
  { title: "To brokers", value: (m) => m.to.join(", ") },
  { title: "State", cell: (m) => <MoveState move={m} paused={paused} /> },
  { title: "Progress", value: share, cell: (m) => <Meter label="Copied" share={share(m)} /> },
  numeric("Remaining", (m) => m.total - m.copied, bytes),
  actions((m) => (
    <ChangeButton needs={[onCluster("Alter")]} dialog={<CancelMove move={m} />}>
      Cancel
    </ChangeButton>
  )),
];

export function Moves() {
  const query = useQuery(["moves"], loadMoves, 2000);
  const paused = query.data?.paused ?? false;
  return (
    <Page
      title="Moves"
      about="Replicas that are being reassigned to other brokers."
      badges={paused && <Badge tone="warn">Paused</Badge>}
      actions={
        query.data && (
          <ChangeButton
            icon={paused ? "play" : "pause"}
            needs={[onCluster("AlterConfigs")]}
            dialog={<PauseMoves paused={paused} />}
          >
            {paused ? "Resume moves" : "Pause moves"}
          </ChangeButton>
        )
      }
    >
      <Loaded query={query}>
        {({ moves, limit }) => (
          <>
            {moves.length > 0 && (
              <Stats>
                <Stat label="Partitions" value={count(moves.length)} />
                <Stat label="Copied" value={bytes(sum(moves, (m) => m.copied))} />
                <Stat label="Remaining" value={bytes(sum(moves, (m) => m.total - m.copied))} />
                <Stat label="Rate limit" value={limit === 0 ? "Automatic" : byteRate(limit)} />
              </Stats>
            )}
            <Card>
              <FilteredTable
                noun="moves"
                rows={moves}
                rowKey={partitionName}
                columns={columns(paused)}
                sort="Partition"
                empty={
                  <Empty icon="moves" title="No moves in progress">
                    Move a partition from its topic's Partitions tab, or spread all replicas evenly
                    with <code>flotilla cluster balance</code>.
                  </Empty>
                }
              />
            </Card>
          </>
        )}
      </Loaded>
    </Page>
  );
}
