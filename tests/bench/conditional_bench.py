#!/usr/bin/env python3
"""Conditional writes per second to one partition or stream, beside NATS JetStream, in turns."""

import argparse
import itertools
import socket
import statistics
import sys
from collections import defaultdict
from contextlib import ExitStack
from functools import partial
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "harness"))

import systems  # noqa: E402
from harness import ROOT, run, until  # noqa: E402

WORKLOADS = {"1 key": (1, 1), "10,000 keys": (10000, 200)}  # keys and writers
# The system, and its append.conditions. With off, the header is stored but not checked.
CONTENDERS = [("flotilla", "required"), ("flotilla", "off"), ("nats", ""), ("nats-sync", "")]
NAMES = (f"run{i}" for i in itertools.count())


def is_listening(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def measure(client, system, mode, keys, writers, seconds):
    name = next(NAMES)
    if mode:
        system.call(f"topic create {name} -p 1 -r 3 -c append.conditions={mode}")
    return float(run([client, "-servers", system.bootstrap if mode else system.url, "-name", name,
                      f"-keys={keys}", f"-writers={writers}", f"-length={seconds}s"], 300))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", default="build")
    parser.add_argument("--port", type=int, default=29592)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=int, default=4)
    options = parser.parse_args()
    systems.install(["nats"], options.build)
    client = Path(ROOT, options.build, "nats", "conditional")
    run(["env", "-C", HERE / "conditional", "go", "build", "-o", client], 900)
    rates, running = defaultdict(list), {}
    with ExitStack() as stack:
        for name in dict(CONTENDERS):
            running[name] = systems.ALL[name](options)
            stack.callback(running[name].stop)
            running[name].start()
            if name != "flotilla":  # the next one looks for free ports
                until(partial(is_listening, running[name].port), lambda: "NATS did not start")
        for number, workload in itertools.product(range(options.rounds), WORKLOADS):
            for name, mode in CONTENDERS[:: -1 if number % 2 else 1]:
                rate = measure(client, running[name], mode, *WORKLOADS[workload], options.seconds)
                rates[workload, f"{name} {mode}"].append(rate)
    for (workload, contender), values in rates.items():
        print(f"{workload:12} {contender:18} {statistics.median(values):9,.0f} writes/s"
              f"  ({min(values):,.0f} to {max(values):,.0f})")


if __name__ == "__main__":
    main()
