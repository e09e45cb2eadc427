"""Nodes started by the image's entry script and its environment variables, as plain processes."""

import os
import subprocess
import urllib.error
import urllib.request
from pathlib import Path

from crashes import BrokerProcess
from harness import ROOT, die_with_parent, until

ENTRY = os.path.join(ROOT, "deploy/image/root/etc/kafka/docker/run")
HOST = "127.0.0.1"
CLIENT, INTERNAL, PEER, ADMIN = range(4)  # the ports of each node


class Containers:
    """Up to ten nodes, numbered from 0, each with four ports and a data directory."""

    def __init__(self, binary: str, folder: Path, port: int) -> None:
        self.binary, self.folder, self.port = binary, folder, port
        self.processes: dict[int, subprocess.Popen[bytes]] = {}

    def address(self, node: int, kind: int = CLIENT) -> str:
        return f"{HOST}:{self.port + 4 * node + kind}"

    def start(self, node: int, **variables: object) -> None:
        home = self.folder / f"node-{node}"
        home.mkdir(exist_ok=True)
        environment = {
            "PATH": os.path.dirname(self.binary) + os.pathsep + os.environ["PATH"],
            "KAFKA_LOG_DIRS": home / "data",
            "FLOTILLA_ADMIN_LISTENER": self.address(node, ADMIN),
            "FLOTILLA_SHARDS": 1,
            "KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS": 1,
            "KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS": 0,
            **variables,
        }
        with open(home / "log", "wb") as log:
            self.processes[node] = BrokerProcess(
                ["bash", ENTRY],
                env={name: str(value) for name, value in environment.items()},
                stdout=log,
                stderr=log,
                preexec_fn=die_with_parent,  # noqa: PLW1509
            )

    def log(self, node: int) -> str:
        """Everything that the node has printed since its latest start."""
        return (self.folder / f"node-{node}" / "log").read_text()

    def wait_log(self, node: int, text: str) -> None:
        until(
            lambda: text in self.log(node) or self.processes[node].poll() is not None,
            lambda: f"node {node} never logged {text!r}",
        )
        assert text in self.log(node), f"node {node} exited: {self.log(node)[-1500:]}"

    def wait_ready(self, *nodes: int) -> None:
        for node in nodes:
            self.wait_log(node, "ready: ")

    def failure(self, node: int) -> str:
        """The log of a node that must not start."""
        assert self.processes[node].wait(timeout=60) == 1
        return self.log(node)

    def stop(self, node: int) -> None:
        self.processes[node].kill()
        self.processes.pop(node).wait()

    def run(
        self, node: int, command: str, *more: object, stdin: str = "", kind: int = CLIENT
    ) -> subprocess.CompletedProcess[str]:
        """Runs a `flotilla` command against one node."""
        words = [self.binary, *command.split(), "-b", self.address(node, kind), *map(str, more)]
        return subprocess.run(
            words, input=stdin, capture_output=True, text=True, timeout=120, check=False
        )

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

    def close(self) -> None:
        for node in list(self.processes):
            self.stop(node)
            print(f"---- node {node}\n{self.log(node)[-4000:]}")  # shown if the test failed
