#!/usr/bin/env python3
"""One partition across three regions, beside the measured capacity of the links.

Each region is a network namespace with one broker, joined to a bridge by a link that wirefilter
delays. The producer runs in the leader's region. The leader sends to two followers over its one
link, so the capacity is that of one of two simultaneous TCP streams. Run it under `unshare --net`.
"""

import argparse
import contextlib
import json
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "harness"))

from harness import die_with_parent, run, until
from launcher import Cluster

REGIONS = (1, 2, 3)
RECORD_BYTES = 10000
TCP_SETTINGS = (
    "net.ipv4.tcp_wmem=4096 131072 33554432",
    "net.ipv4.tcp_rmem=4096 131072 33554432",
    "net.ipv4.tcp_slow_start_after_idle=0",
)
SINK = """
import socket
server = socket.create_server(("", 5001))
print(flush=True)
peer = server.accept()[0]
peer.send(peer.recv(1))
while peer.recv(1 << 20):
    pass
"""
SOURCE = """
import socket, sys, time
peer = socket.create_connection((sys.argv[1], 5001))
start = time.monotonic()
peer.send(b"x")
peer.recv(1)
echoed, sent = time.monotonic(), 0
while time.monotonic() < echoed + float(sys.argv[2]):
    sent += peer.send(bytes(1 << 18))
peer.shutdown(socket.SHUT_WR)
peer.recv(1)
print(sent / 1e6 / (time.monotonic() - echoed), 1000 * (echoed - start))
"""


def address(region):
    return f"10.77.0.{region}"


class Regions(contextlib.ExitStack):
    def __init__(self):
        super().__init__()
        self.folder = Path(self.enter_context(tempfile.TemporaryDirectory(prefix="flotilla-")))
        self.inside = {}

    def spawn(self, words, stdout=subprocess.DEVNULL):
        process = subprocess.Popen(
            words,
            stdin=subprocess.PIPE,
            stdout=stdout,
            stderr=subprocess.DEVNULL,
            preexec_fn=die_with_parent,
        )
        self.enter_context(process)
        self.callback(process.kill)
        return process

    def connect(self, region, delay_ms):
        holder = self.spawn(["unshare", "--net", "sh", "-c", "echo; exec cat"], subprocess.PIPE)
        holder.stdout.readline()
        inside = self.inside[region] = ["nsenter", "--net", "--target", str(holder.pid)]
        near, far, hub = f"near{region}", f"far{region}", self.folder / f"hub{region}"
        for line in (
            "link set lo up",
            f"tuntap add {near} mode tap",
            f"addr add {address(region)}/24 dev {near}",
            f"link set {near} txqueuelen 20000 up",
        ):
            run([*inside, "ip", *line.split()])
        run([*inside, "sysctl", "-q", *TCP_SETTINGS])
        run(["ip", "tuntap", "add", far, "mode", "tap"])
        run(["ip", "link", "set", far, "txqueuelen", "20000", "master", "backbone", "up"])
        self.spawn([*inside, "vde_switch", "--hub", "--tap", near, "--sock", str(hub)])
        until((hub / "ctl").exists, lambda: "vde_switch did not start")
        self.spawn(["wirefilter", "-v", f"{hub}:tap://{far}", "-d", str(delay_ms)])

    def capacity(self, seconds):
        """MB/s of the faster stream, as a commit needs one follower; the round trip in ms."""
        for region in REGIONS[1:]:
            sink = self.spawn([*self.inside[region], sys.executable, "-c", SINK], subprocess.PIPE)
            sink.stdout.readline()
        source = [*self.inside[1], sys.executable, "-c", SOURCE]
        streams = [
            self.spawn([*source, address(region), str(seconds)], subprocess.PIPE)
            for region in REGIONS[1:]
        ]
        results = [[float(word) for word in s.stdout.read().split()] for s in streams]
        return max(rate for rate, _ in results), min(ms for _, ms in results)

    def start_broker(self, cluster, region):
        settings = {
            "broker.rack": f"region-{region}",
            "listeners": f"PLAINTEXT://{address(region)}:9092",
            "peer.listener": f"{address(region)}:9093",
            "seeds": ",".join(f"{address(r)}:9093" for r in REGIONS),
        }
        cluster.configure(region, settings)
        cluster.spawn(region, [*self.inside[region], *cluster.server_command(region)])


def measure(regions, options):
    cluster = Cluster(options.build, len(REGIONS), dev=False)
    regions.callback(cluster.close)

    def tool(line):
        words = [*regions.inside[1], cluster.binary, *line.split(), "-b", f"{address(1)}:9092"]
        return run(words, timeout=600)

    def partition():
        return json.loads(tool("topic describe long -o json"))["partitions"][0]

    capacity, round_trip = regions.capacity(options.seconds)
    for region in REGIONS:
        regions.start_broker(cluster, region)
    tool("cluster health --until-healthy --wait 120")
    until(lambda: len(json.loads(tool("node list -o json"))) == 3, lambda: "a broker is missing")
    tool("topic create long -p 1 -r 3 --config leader.racks=region-1")
    until(lambda: partition()["leader"] == 1, partition)
    records = int(capacity * 1e6 * options.seconds / RECORD_BYTES)
    produce = f"bench produce long -n {records} -s {RECORD_BYTES} -X enable.idempotence=false"
    result = json.loads(tool(produce + " --wait 300 -o json"))
    rate = records * RECORD_BYTES / 1e6 / result["seconds"]
    print(f"round trip                {round_trip:7.1f} ms")
    print(f"capacity to one follower  {capacity:7.1f} MB/s")
    print(f"one partition, acks=all   {rate:7.1f} MB/s ({rate / capacity:.0%} of the capacity)")
    print(f"1 MiB per round trip is   {2**20 / 1000 / round_trip:7.1f} MB/s")
    log = cluster.whole_log().splitlines()
    if unfit := [line for line in log if "unfit to lead" in line]:
        sys.exit("\n".join(unfit))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", default="build")
    parser.add_argument("--round-trip-ms", type=int, default=60)
    parser.add_argument("--seconds", type=float, default=20, help="of each measurement")
    options = parser.parse_args()
    if json.loads(run(["ip", "-json", "route"]) or "[]"):
        parser.error("this needs an empty network namespace: use `make bench-regions`")
    run(["ip", "link", "set", "lo", "up"])
    run(["ip", "link", "add", "backbone", "up", "type", "bridge"])
    with Regions() as regions:
        for region in REGIONS:
            regions.connect(region, options.round_trip_ms / 4)
        measure(regions, options)


if __name__ == "__main__":
    main()
