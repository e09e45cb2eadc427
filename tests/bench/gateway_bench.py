#!/usr/bin/env python3
"""Measures a gateway listener and the direct listeners of the same three brokers, in turns.

Fails if the gateway's median throughput is below 60 % of the direct one.
"""

import argparse
import json
import statistics
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "harness"))

from gateway_cluster import GatewayCluster
from harness import run

TARGET = 0.6
# By default, librdkafka 2.0 pauses for a second whenever its queue is full.
UNPAUSED = "-X queued.min.messages=10000000 -X queued.max.messages.kbytes=2000000"


def turn(cluster, address, records):
    def bench(line):
        words = [cluster.binary, "bench", *line.split(), "-b", address, "-o", "json"]
        return json.loads(run(words, timeout=900))

    cluster.call("topic create bench -p 12 -r 3")
    written = bench(f"produce bench -n {records} -s 1024")
    read = bench(f"consume bench -n {records} {UNPAUSED}")
    paced = bench("produce bench -n 2000 --rate 1000 -X linger.ms=0")
    cluster.call("topic delete bench --yes")
    return {
        "produce MB/s": written["mb_per_second"],
        "consume MB/s": read["mb_per_second"],
        "produce p50 ms": paced["p50_ms"],
        "produce p99 ms": paced["p99_ms"],
    }


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", default="build")
    parser.add_argument("--records", type=int, default=1_000_000, help="of 1 KiB, in each turn")
    parser.add_argument("--rounds", type=int, default=5)
    options = parser.parse_args()
    direct, gateway = [], []
    with GatewayCluster(options.build, 29092, balanced=False) as cluster:
        turn(cluster, cluster.gateway, options.records)  # warms up
        sides = [(direct, cluster.bootstrap), (gateway, cluster.gateway)]
        for _ in range(options.rounds):
            for results, address in sides:
                results.append(turn(cluster, address, options.records))
            sides.reverse()
    missed = False
    print(f"{'median':16}{'direct':>10}{'gateway':>10}{'ratio':>8}")
    for name in direct[0]:
        a, b = (statistics.median(result[name] for result in side) for side in (direct, gateway))
        print(f"{name:16}{a:10.2f}{b:10.2f}{b / a:8.0%}")
        missed |= name.endswith("MB/s") and b < TARGET * a
    return int(missed)


if __name__ == "__main__":
    sys.exit(main())
