"""With the default timeouts, healthy brokers keep their leaders.

Most tests raise peer.silence.ms, and would not notice a broker that stalls by itself or suspects
its peers too soon. This one runs alone. A round that fails is repeated only if this process saw
the machine stall too.
"""

import contextlib
import signal
import subprocess
import threading
import time

import pytest
from harness import comes_to, die_with_parent
from wire_client import WireClient, wait_for_preferred_leaders

ROUNDS = 4
LOAD_SECONDS = 6
PAUSE_SECONDS = 0.2
# With a pause and a ping interval, this nearly reaches the default of 600 ms.
MACHINE_STALL_SECONDS = 0.2
TICK_SECONDS = 0.01


@contextlib.contextmanager
def machine_stalls():
    """Yields a list of the times for which a thread of this process could not run."""
    stalls, stop = [], threading.Event()

    def watch():
        last = time.monotonic()
        while not stop.wait(TICK_SECONDS):
            now = time.monotonic()
            if now - last > MACHINE_STALL_SECONDS:
                stalls.append(now - last)
            last = now

    thread = threading.Thread(target=watch)
    thread.start()
    try:
        yield stalls
    finally:
        stop.set()
        thread.join()


@contextlib.contextmanager
def paused(cluster, node):
    cluster.kill(node, signal.SIGSTOP)
    try:
        yield
    finally:
        cluster.kill(node, signal.SIGCONT)


def leadership(cluster, nodes):
    """The partitions' leaders and epochs, and the logged losses of peers, by broker."""
    seen = {}
    for node in nodes:
        for topic in WireClient(cluster, node).request("metadata", 9, topics=None)["topics"]:
            for p in topic["partitions"]:
                seen[node, topic["name"], p["partition_index"]] = p["leader_id"], p["leader_epoch"]
        seen[node, "peer down"] = cluster.log(node).count("peer down")
    return seen


def changes(before, after):
    return {key: (old, after[key]) for key, old in before.items() if after[key] != old}


def load_and_pause(cluster):
    command = cluster.command(f"bench produce busy --duration {LOAD_SECONDS} -r 5000 -s 1000")
    with subprocess.Popen(command, preexec_fn=die_with_parent) as producer:
        for node in cluster.ports:
            time.sleep(LOAD_SECONDS / (cluster.n + 1))
            with paused(cluster, node):
                time.sleep(PAUSE_SECONDS)
    assert producer.returncode == 0
    cluster.call("consume busy -o beginning -e")


def test_only_a_long_pause_causes_a_failover(start_cluster):
    cluster = start_cluster(3)
    cluster.call("topic create busy -p 6 -r 3")
    cluster.call("topic create idle -p 30 -r 3")
    for _ in range(ROUNDS):
        wait_for_preferred_leaders(cluster)
        with machine_stalls() as stalls:
            before = leadership(cluster, cluster.ports)
            load_and_pause(cluster)
            changed = changes(before, leadership(cluster, cluster.ports))
        if not changed:
            break
        assert stalls, f"a failover without a stall of the machine: {changed}"
    else:
        pytest.fail(f"the machine stalled in every round, last for {max(stalls):.2f} s: {changed}")

    before = leadership(cluster, [1])
    with paused(cluster, 3):
        comes_to(
            lambda: changes(before, leadership(cluster, [1])),
            lambda changed: (1, "peer down") in changed and len(changed) > 1,
        )
