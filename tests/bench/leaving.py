#!/usr/bin/env python3
"""Measures rebalance time in groups that share a topic. Once the groups are stable, one
member of each leaves, and the time until the others own its partitions is measured.
Members leave at random times, because members that joined together heartbeat in step.
Uses librdkafka: a thousand Java consumers would starve the brokers on two cores.

    leaving.py BUILD BOOTSTRAP TOPIC PARTITIONS PROTOCOL GROUPS MEMBERS"""
import json
import os
import random
import resource
import statistics
import sys
import threading
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "harness"))
from confluent import ck, need_confluent  # noqa: E402
from harness import expect  # noqa: E402

LIMIT_S = 120
LEAVING_S = 20  # in which one of each group leaves
TURN_S = 0.02


class Group:
    def __init__(self, config, topic, partitions, members):
        self.partitions = partitions
        self.has = {}  # by consumer
        self.left = self.took = None
        for _ in range(members):
            consumer = ck.Consumer(config)
            self.has[consumer] = set()
            consumer.subscribe([topic], on_assign=self.given, on_revoke=self.taken)

    def given(self, consumer, partitions):
        self.has[consumer] |= {p.partition for p in partitions}

    def taken(self, consumer, partitions):
        self.has.get(consumer, set()).difference_update(p.partition for p in partitions)

    def poll(self):
        """Returns whether all partitions are assigned, and evenly."""
        for consumer in self.has:
            consumer.poll(0)
        counts = [len(partitions) for partitions in self.has.values()]
        return (sum(counts) == self.partitions and
                min(counts) >= self.partitions // len(counts))

    def leave(self):
        consumer, _ = self.has.popitem()
        self.left = time.monotonic()
        threading.Thread(target=consumer.close, daemon=True).start()


def turns(is_over):
    end = time.monotonic() + LIMIT_S
    while not is_over():
        expect(time.monotonic() < end, "a group does not settle")
        time.sleep(TURN_S)


def main():
    build, bootstrap, topic, partitions, protocol, count, members = sys.argv[1:]
    need_confluent(build)
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    groups = [Group({"bootstrap.servers": bootstrap, "group.protocol": protocol,
                     "group.id": "%s-%d" % (topic, i), "enable.metrics.push": False,
                     "fetch.wait.max.ms": 10000, "log_level": 0},
                    topic, int(partitions), int(members)) for i in range(int(count))]
    turns(lambda: sum(g.poll() for g in groups) == len(groups))
    chance, begun = random.Random(1), time.monotonic()
    times = {g: begun + chance.uniform(0, LEAVING_S) for g in groups}

    def all_have_settled():
        for g in groups:
            if g.left is None and time.monotonic() >= times[g]:
                g.leave()
            elif g.left is not None and g.took is None and g.poll():
                g.took = time.monotonic() - g.left
        return all(g.took is not None for g in groups)
    turns(all_have_settled)
    print(json.dumps({"settled": 1000 * statistics.median(g.took for g in groups)}), flush=True)
    os._exit(0)  # to close the others one by one takes minutes


if __name__ == "__main__":
    main()
