"""Nodes started by the image's entry script and its environment variables, as plain processes."""

import os
import subprocess
import urllib.error
import urllib.request
from pathlib import Path

from harness import ROOT, capture
from launcher import Cluster

ENTRY = os.path.join(ROOT, "deploy/image/root/etc/kafka/docker/run")
CLIENT, INTERNAL, PEER, ADMIN = range(4)  # the ports of each node


class Containers:
    """Up to ten nodes, numbered from 0, each with four ports and a data directory."""

    def __init__(self, build: str, folder: Path, port: int) -> None:
        self.folder = folder
        self.cluster = cluster = Cluster(build, 10, port, data=str(folder), dev=False)
        cluster.ports = {node: port + 4 * node for node in range(10)}
        self.address, self.log, self.stop = cluster.address, cluster.log, cluster.end
        self.wait_log, self.wait_ready = cluster.wait_log, cluster.wait_ready
        self.binary, self.processes = cluster.binary, cluster.started_by_hand

    def start(self, node: int, **variables: object) -> None:
        environment = {
            "PATH": os.path.dirname(self.binary) + os.pathsep + os.environ["PATH"],
            "KAFKA_LOG_DIRS": self.cluster.path(node, "data"),
            "FLOTILLA_ADMIN_LISTENER": self.address(node, ADMIN),
            "FLOTILLA_SHARDS": 1,
            "KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS": 1,
            "KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS": 0,
            **variables,
        }
        self.cluster.spawn(node, ["bash", ENTRY], env={k: str(v) for k, v in environment.items()})

    def failure(self, node: int) -> str:
        """The log of a node that must not start."""
        assert self.processes[node].wait(timeout=60) == 1
        return self.log(node)

    def run(
        self, node: int, command: str, *more: object, stdin: str = "", kind: int = CLIENT
    ) -> subprocess.CompletedProcess[str]:
        """Runs a `flotilla` command against one node."""
        words = [self.binary, *command.split(), "-b", self.address(node, kind), *map(str, more)]
        return capture(words, input=stdin, text=True, timeout=120)

    def call(self, node: int, command: str, *more: object, stdin: str = "") -> str:
        """The output of a command that must succeed."""
        done = self.run(node, command, *more, stdin=stdin)
        assert done.returncode == 0, f"{command}: {done.stdout}{done.stderr}"
        return done.stdout

    def http(self, node: int, path: str) -> tuple[int, str]:
        """Status and body of a GET request to the admin port."""
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        try:
            with opener.open(f"http://{self.address(node, ADMIN)}{path}", timeout=60) as response:
                return response.status, response.read().decode()
        except urllib.error.HTTPError as error:
            return error.code, error.read().decode()
