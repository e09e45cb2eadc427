#!/usr/bin/env python3
"""A million scheduled jobs in one partition of three brokers, with Kafka's Java clients."""

import argparse
import json
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import ExitStack, closing

from queue_bench import Client, Queues, start_flotilla

WATCH_MS = 20_000
FAILOVER_JOBS = 1000  # due within WATCH_MS, so that some fall into the election


def peak_memory(queues: Queues, command: str) -> float:
    samples = [queues.memory_mib()]
    with ThreadPoolExecutor() as pool:
        running = pool.submit(queues.client.call, command)
        while not wait([running], 0.02).done:
            samples.append(queues.memory_mib())
        running.result()
    return float(max(samples))


def measure(queues: Queues, options: argparse.Namespace) -> None:
    def row(name: str, command: str) -> None:
        print(f"| {name} | {queues.client.call(command)[-1]} |", flush=True)

    queues.coordinator("workers")
    queues.command("topic create jobs -p 1 -r 3 --config retention.ms=-1")
    queues.command("config set --group workers share.auto.offset.reset=earliest"
                   " share.delivery.time.header=deliver-at")
    queues.client.call(f"connect {queues.bootstrap} {options.batch_bytes}")
    # As many immediate jobs warm the JVM, and fill the brokers' ordinary buffers.
    without = peak_memory(queues, f"produce {options.jobs} 0")
    queues.client.call("immediate 5000")
    print("| | jobs | p50 ms | p99 ms | max ms | bytes received per byte of jobs |")
    print("| --- " * 6 + "|")
    row("Immediate job, none pending", "immediate 2000")
    pending = peak_memory(queues, f"produce {options.jobs} {int(options.hours * 3_600_000)}")
    row("Lateness of due jobs", f"watch {WATCH_MS} 0")
    row(f"Immediate job, {options.jobs:,} pending", "immediate 2000")
    leader = json.loads(queues.command("topic describe jobs -o json"))["partitions"][0]["leader"]
    queues.client.call(f"produce {FAILOVER_JOBS} {WATCH_MS}")
    pid = queues.cluster.pid(leader)
    row("Lateness across kill -9 of the leader", f"watch {WATCH_MS} {pid}")
    queues.cluster.wait_dead(leader, pid)
    queues.cluster.restart(leader)
    queues.cluster.healthy()
    print(f"Largest broker: at most {without:.0f} MiB with immediate jobs and {pending:.0f} MiB"
          f" with scheduled ones; {queues.memory_mib():.0f} MiB after the failover")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", default="build")
    parser.add_argument("--port", type=int, default=26092)
    parser.add_argument("--jobs", type=int, default=1_000_000)
    parser.add_argument("--hours", type=float, default=7 * 24, help="over which the jobs are due")
    parser.add_argument("--batch-bytes", type=int, default=1_000_000, help="of the producer")
    options = parser.parse_args()
    with ExitStack() as stack, closing(Client("ScheduleClient.java")) as client:
        measure(start_flotilla(options, client, stack), options)


if __name__ == "__main__":
    main()
