#!/usr/bin/env python3
"""Time and peak memory of `flotilla backup create`, `verify` and `restore` at several sizes.

It needs free disk space for (1 + brokers) times the largest size. With --attach, the topic is
tiered to a directory store, and restored from a tier snapshot without a download."""

import argparse
import contextlib
import json
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "harness"))

from harness import comes_to, expect
from members import Members

ROW = "{:>8} {:<12} {:>8} {:>7} {:>7} {:>11} {:>10}"


@contextlib.contextmanager
def running(options, settings=()):
    cluster = Members(options.build, options.brokers, options.port, settings)
    try:
        cluster.start()
        yield cluster
    finally:
        cluster.close(failed=False)


def peak_mb(pid):
    """wait4's figure would include this script's memory from before the exec."""
    lines = Path(f"/proc/{pid}/status").read_text().splitlines()
    return sum(int(line.split()[1]) for line in lines if line.startswith("VmHWM")) / 1000


def measure(cluster, mb, step, *words):
    began, memory = time.monotonic(), 0
    environment = {**os.environ, "FLOTILLA_BOOTSTRAP_SERVER": cluster.bootstrap}
    command = [cluster.binary, "backup", *words, "-o", "json"]
    with tempfile.TemporaryFile() as log:
        process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=log, env=environment)
        while not (ended := os.wait4(process.pid, os.WNOHANG))[0]:
            memory = max(memory, peak_mb(process.pid))
            time.sleep(0.005)
        seconds = time.monotonic() - began
        log.seek(0)
        expect(ended[1] == 0, log.read().decode())
    cpu = ended[2].ru_utime + ended[2].ru_stime
    broker = max(peak_mb(cluster.pid(node)) for node in cluster.ports)
    figures = f"{seconds:.2f} {mb / seconds:.0f} {cpu:.2f} {memory:.0f} {broker:.0f}"
    print(ROW.format(f"{mb:g}", step, *figures.split()), flush=True)
    return json.loads(process.communicate()[0])


def run_size(options, mb, folder):
    with running(options) as source:
        source.call(f"topic create bench -p {options.partitions} -r {options.brokers}")
        source.call(f"bench produce bench -s 1000 -n {mb * 1000}")
        measure(source, mb, "create", "create", folder)
        measure(source, mb, "verify", "verify", folder)
        source.call(f"bench produce bench -s 1000 -n {mb * 10}")
        measure(source, mb / 100, "incremental", "create", folder)
    with running(options) as target:
        result = measure(target, mb, "restore", "restore", folder, "--snapshot", "1")
        expect(result["topics"][0]["records"] == mb * 1000, repr(result))


def run_attached(options, mb, folder):
    store, snapshots = Path(folder, "tier"), f"{folder}/snapshots"
    store.mkdir()
    settings = [f"tier.url=file://{store}", "tier.upload.interval.ms=5000"]
    tiered = "-c remote.storage.enable=true -c local.retention.bytes=1 -c segment.bytes=67108864"
    with running(options, settings) as source:
        source.call(f"topic create bench -p {options.partitions} -r {options.brokers} {tiered}")
        source.call(f"bench produce bench -s 1000 -n {mb * 1000}", timeout=3600)
        comes_to(
            lambda: source.ask("tier status")["topics"][0],
            lambda topic: topic["remote_bytes"] >= mb * 10**6 and topic["pending_bytes"] == 0,
            3600,
        )
        measure(source, mb, "snapshot", "create", snapshots, "--tier")
    with running(options, settings) as target:
        measure(target, mb, "attach", "restore", snapshots, "--attach")
        target.call(f"bench consume bench --wait 3600 -n {mb * 1000}", timeout=3600)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", default="build")
    parser.add_argument("--mb", default="500,5000", help="the sizes")
    parser.add_argument("--brokers", type=int, default=1)
    parser.add_argument("--partitions", type=int, default=12)
    parser.add_argument("--port", type=int, default=29092)
    parser.add_argument("--attach", action="store_true", help="measure `restore --attach`")
    options = parser.parse_args()
    print(ROW.format("MB", "step", "seconds", "MB/s", "CPU s", "command MB", "broker MB"))
    for mb in options.mb.split(","):
        with tempfile.TemporaryDirectory(prefix="flotilla-backup-") as folder:
            (run_attached if options.attach else run_size)(options, int(mb), folder)


if __name__ == "__main__":
    main()
