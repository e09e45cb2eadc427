import { on } from "../api/permissions";
import { duration, examples, words } from "../lib/format";
import { useQuery } from "../lib/query";
import { partitionName } from "../model/topics";
import { abortTransaction, loadTransactions, type Transaction } from "../model/transactions";
import { ChangeButton } from "../ui/ChangeButton";
import { FormDialog } from "../ui/Dialog";
import { NoneVisible } from "../ui/hidden";
import { Card, Facts, Page } from "../ui/layout";
import { Badge, Incomplete, Loaded, type Tone } from "../ui/status";
import { actions, type Column, FilteredTable, numeric } from "../ui/Table";

const TONES: Record<string, Tone> = {
  Ongoing: "info",
  CompleteCommit: "good",
  PrepareAbort: "warn",
  CompleteAbort: "warn",
};

function Abort({ transaction }: { transaction: Transaction }) {
  const { id, openMs, partitions } = transaction;
  return (
    <FormDialog
      title={`Abort the transaction of ${id}?`}
      action="Abort transaction"
      destructive
      run={() => abortTransaction(transaction).then(() => `Fenced the producer ${id}.`)}
    >
      <p>
        Consumers with read_committed will never see its records. The producer is fenced, and must
        be restarted.
      </p>
      <Facts
        facts={{
          "Open for": duration(openMs),
          Partitions: examples(partitions.map(partitionName), 20),
        }}
      />
    </FormDialog>
  );
}

const COLUMNS: Column<Transaction>[] = [
  { title: "Transactional id", value: (t) => t.id, kind: "wrap" },
  {
    title: "State",
    value: (t) => words(t.state),
    cell: (t) => <Badge tone={TONES[t.state]}>{words(t.state)}</Badge>,
  },
  {
    title: "Partitions",
    value: (t) => examples(t.partitions.map(partitionName)) || undefined,
    kind: "wrap",
  },
  numeric("Open for", (t) => t.openMs, duration),
  numeric("Timeout", (t) => t.timeoutMs, duration),
  { title: "Producer id", value: (t) => t.producerId, kind: "number" },
  numeric("Epoch", (t) => t.epoch),
  actions(
    (t) =>
      t.state === "Ongoing" &&
      t.startedMs !== undefined && (
        <ChangeButton
          kind="danger"
          needs={[on("transactional id", t.id, "Write")]}
          dialog={<Abort transaction={t} />}
        >
          Abort
        </ChangeButton>
      ),
  ),
];

export function Transactions() {
  const query = useQuery(["transactions"], loadTransactions, 3000);
  return (
    <Page
      title="Transactions"
      about="An open transaction blocks read_committed consumers of its partitions until it ends."
    >
      <Incomplete error={query.data?.incomplete} />
      <Card>
        <Loaded query={query}>
          {({ transactions }) => (
            <FilteredTable
              noun="transactions"
              rows={transactions}
              rowKey={(t) => t.id}
              columns={COLUMNS}
              sort="-Open for"
              empty={
                <NoneVisible
                  resource="transactional id"
                  icon="transactions"
                  title="No transactions"
                >
                  Producers with a <code>transactional.id</code> appear here.
                </NoneVisible>
              }
            />
          )}
        </Loaded>
      </Card>
    </Page>
  );
}
