#!/usr/bin/env python3
"""Reports pauses of the whole machine, such as those of a hypervisor's CPU quota.

Run it as root beside a benchmark. It only sleeps, at real-time priority, so neither the disk nor
ordinary processes delay it. The pauses that it sees are in every system's latency.
"""
import argparse
import itertools
import os
import statistics
import time

SLEEP_S = 0.001
PAUSE_MIN_S = 0.003


def watch(seconds: float) -> dict[float, float]:
    """Returns the length of each pause, by the time at which it ended."""
    pauses = {}
    before = start = time.monotonic()
    while before - start < seconds:
        time.sleep(SLEEP_S)
        now = time.monotonic()
        if (late := now - before - SLEEP_S) >= PAUSE_MIN_S:
            pauses[now] = late
        before = now
    return pauses


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("seconds", type=float, help="how long to watch")
    seconds = parser.parse_args().seconds
    try:
        os.sched_setscheduler(0, os.SCHED_FIFO, os.sched_param(1))
    except PermissionError:
        parser.error("real-time priority needs root or CAP_SYS_NICE, "
                     "and a cgroup with a real-time budget")
    pauses = watch(seconds)
    print(f"pauses of at least {PAUSE_MIN_S * 1000:.0f} ms: {len(pauses)}")
    if len(pauses) > 1:
        interval = statistics.median(b - a for a, b in itertools.pairwise(pauses))
        print(f"median length: {statistics.median(pauses.values()) * 1000:.1f} ms")
        print(f"median interval: {interval * 1000:.1f} ms")


if __name__ == "__main__":
    main()
