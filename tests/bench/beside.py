#!/usr/bin/env python3
"""Brokers' CPU per GB of this build and of an earlier release of ours, under the
same paced load at the same time. On a machine that others use, turns are not
alike: how much a batch costs depends on how many come together. Here whatever
disturbs one disturbs the other.

  tests/bench/beside.py [--rounds 3] [--client java] [--rate 2000]
                        [--records 50000]
"""
import argparse
import concurrent.futures
import copy
import os
import statistics
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, HERE)
sys.path.insert(0, os.path.join(HERE, "..", "harness"))
import harness  # noqa: E402
import loads  # noqa: E402
import rows  # noqa: E402
import systems  # noqa: E402
from timed.machine import usage  # noqa: E402

APART = 100  # ports


def together(clusters, work):
    with concurrent.futures.ThreadPoolExecutor(len(clusters)) as threads:
        return list(threads.map(work, clusters))


def measure(options, clusters):
    driver = loads.Driver(options)
    row = rows.Row("beside", "produce", records=options.records,
                   rate=options.rate)
    topics = {c.name: driver.make_topic(c, row.partitions) for c in clusters}
    costs = {c.name: [] for c in clusters}
    for _ in range(options.rounds):
        before = [usage(c.pids()).cpu for c in clusters]
        figures = together(clusters, lambda c: getattr(
            driver, "produce_" + options.client)(c, topics[c.name], row))
        after = [usage(c.pids()).cpu for c in clusters]
        for c, a, b, f in zip(clusters, before, after, figures,
                              strict=True):
            costs[c.name].append((b - a) / (row.records * row.size / 1e9))
            print("%-10s %6.2f s per GB at %.0f records/s" % (
                c.name, costs[c.name][-1], f["rate"]), flush=True)
    for name, all_of in costs.items():
        print("%-10s %6.2f s per GB, the median" % (
            name, statistics.median(all_of)))


def main():
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--build", default="build")
    parser.add_argument("--port", type=int, default=29592)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--client", choices=("java", "rdkafka"),
                        default="java")
    parser.add_argument("--rate", type=int, default=2000,
                        help="records of 1 KiB a second, to each")
    parser.add_argument("--records", type=int, default=50000)
    options = parser.parse_args()
    clusters = []
    try:
        for i, system in enumerate((systems.Flotilla, systems.Release)):
            its = copy.copy(options)
            its.port += i * APART
            clusters.append(system(its))
            clusters[-1].start()
        measure(options, clusters)
    finally:
        for cluster in clusters:
            cluster.stop()


if __name__ == "__main__":
    try:
        main()
    except harness.Failed as e:
        sys.exit("beside: %s" % e)
