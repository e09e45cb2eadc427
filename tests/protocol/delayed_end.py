"""An EndTxn of a producer that keeps its epoch arrives in the middle of the next
transaction, on a connection that is still open (coordinator/README.md)."""
import contextlib
import itertools

import messages
from harness import expect, run, until
from suite_wire import batch

NAME = "delayed"  # of the topic, and the transactional id
TRANSACTIONAL = 0x10
# no such partition yet, not its leader, and a coordinator that is not ready
RETRIABLE = (3, 6, 14, 15, 16, 19, 51)


class Client:
    """One connection to each broker, of which it uses the one that agrees."""

    def __init__(self, cluster):
        apis = messages.load()
        self.connections = [messages.Connection("127.0.0.1", cluster.port + i, apis)
                            for i in range(cluster.n)]

    def close(self):
        for c in self.connections:
            c.close()

    def ask(self, name, version, values, code=lambda a: a["error_code"]):
        answers = []
        brokers = itertools.cycle(self.connections)

        def final():
            answers.append(next(brokers).ask(name, version, values))
            return code(answers[-1]) not in RETRIABLE
        until(final, lambda: "%s: %r" % (name, answers[-1]))
        expect(code(answers[-1]) == 0, "%s: %r" % (name, answers[-1]))
        return answers[-1]

    def write(self, me, sequence):
        """A record whose value is its sequence number."""
        self.ask("add_partitions_to_txn", 3, {
            "v3_and_below_topics": [{"name": NAME, "partitions": [0]}],
            **{"v3_and_below_" + k: v for k, v in me.items()}},
            lambda a: a["results_by_topic_v3_and_below"][0]
            ["results_by_partition"][0]["partition_error_code"])
        records = batch(b"%d" % sequence, attributes=TRANSACTIONAL, producer=(
            me["producer_id"], me["producer_epoch"], sequence))
        self.ask("produce", 9, {
            "transactional_id": NAME, "acks": -1, "timeout_ms": 30000,
            "topic_data": [{"name": NAME, "partition_data": [
                {"index": 0, "records": records}]}]},
            lambda a: a["responses"][0]["partition_responses"][0]["error_code"])


def delayed_end(cluster):
    def tool(*args):
        return run([cluster.tool, *args, "-b", cluster.bootstrap]).decode()

    def begin_anew():
        """Answered when all markers of the id are written."""
        with contextlib.closing(Client(cluster)) as c:
            c.ask("find_coordinator", 3, {"key": NAME, "key_type": 1})
            told = c.ask("init_producer_id", 4, {
                "transactional_id": NAME, "transaction_timeout_ms": 600000})
        return {"transactional_id": NAME, "producer_id": told["producer_id"],
                "producer_epoch": told["producer_epoch"]}
    tool("topic", "create", NAME, "-p", "1", "-r", "3")
    me = begin_anew()
    for first, commits in ((0, True), (3, False)):
        end = dict(me, committed=commits)
        with contextlib.closing(Client(cluster)) as given_up:
            given_up.write(me, first)
            with contextlib.closing(Client(cluster)) as retry:
                retry.ask("end_txn", 3, end)
                retry.write(me, first + 1)
                for c in given_up.connections:
                    c.ask("end_txn", 3, end)
                retry.write(me, first + 2)
                retry.ask("end_txn", 3, dict(me, committed=not commits))
    begin_anew()
    got = tool("consume", NAME, "-e", "-X", "isolation.level=read_committed").split()
    expect(got == ["0", "4", "5"], "committed are 0, 4 and 5; read were %r" % got)
