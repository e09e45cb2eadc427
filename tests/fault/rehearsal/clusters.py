"""The rehearsal's clusters. Each broker has a volume of its own, and a memory limit."""

import os
import re
import signal
from pathlib import Path

from harness import ROOT, die_with_parent, free_ports, run
from kafka_peer import KafkaPeer
from members import Members
from soak import memory_cgroup
from suite_security import Authority
from timed import volumes

DEVICES = "/dev/fuse", "/dev/loop-control"
VOLUME_BYTES = 8 << 30
MEMORY = 2 << 30
DEFINES = ["log.cleaner.backoff.ms=1000", "log.retention.ms=60000", "log.segment.bytes=6000000",
           "log.retention.check.interval.ms=5000"]


class Machines:
    def __init__(self, build, stack, bandwidth, iops):
        self.build, self.stack, self.bandwidth, self.iops = build, stack, bandwidth, iops
        self.folders, self.cgroups = {}, {}

    def folder(self, node):
        if node not in self.folders:
            volume = volumes.volume(self.build, self.bandwidth, VOLUME_BYTES, self.iops)
            self.folders[node] = self.stack.enter_context(volume)
        return self.folders[node]

    def entrance(self, node):
        """A function with which a new process comes under the broker's memory limit."""
        def enter():
            die_with_parent()
            self.cgroups[node].write_text("0")

        if node not in self.cgroups:
            name = f"flotilla-rehearsal-{os.getpid()}-{node}"
            self.cgroups[node] = self.stack.enter_context(memory_cgroup(name, MEMORY))
        return enter


class Flotilla(Members):
    """Commands use a plain listener, and all other clients TLS."""

    def __init__(self, args, machines):
        super().__init__(args.build, 3, args.port, ["shards=8", *DEFINES, *args.define], dev=False)
        self.binaries = dict.fromkeys(range(1, 5), args.binary or self.binary)
        self.machines, self.authority = machines, Authority(self.data)
        self.keystore = self.authority.sign("broker")
        self.tls_port = free_ports(self.next_port, 4)
        self.next_port = self.tls_port + 4

    def tls_address(self, node):
        return f"127.0.0.1:{self.tls_port + node - 1}"

    def settings(self, node):
        return super().settings(node) | {
            "listeners": f"PLAINTEXT://{self.address(node)},SSL://{self.tls_address(node)}",
            "log.dirs": self.machines.folder(node),
            "ssl.keystore.type": "PEM", "ssl.keystore.location": self.keystore}

    def spawn(self, node, args, **options):
        return super().spawn(node, args, preexec_fn=self.machines.entrance(node), **options)

    def stop_broker(self, node):
        self.end(node, signal.SIGTERM)

    def start_broker(self, node):
        self.restart(node)
        self.wait_ready(node, timeout=300)

    def compacted_replicas(self):
        return sum(len(set(re.findall(r"(history-\d+): compacted up to", self.whole_log(node))))
                   for node in self.ports)

    def log_lines(self):
        return [f"{line} broker={node}"
                for node in self.ports for line in self.whole_log(node).splitlines()]

    def demotions(self):
        """The log lines that report one. Each broker that sees a demotion logs it."""
        return {line for line in self.whole_log().splitlines() if "demoted=yes" in line}


class Kafka(KafkaPeer):
    """For comparison. It acknowledges records before they are on disk, as by default."""

    machine = "-Xmx1g", "-Xms1g", "-XX:+UseG1GC"  # with the optimizing compiler, which TLS needs

    def __init__(self, args, machines):
        defines = ["min.insync.replicas=2", *DEFINES, *args.define]
        super().__init__(args.build, 3, args.port, defines)
        self.tool = os.path.join(ROOT, args.build, "flotilla")
        self.machines, self.authority = machines, Authority(self.dir)
        self.keystore = self.authority.sign("broker")
        self.tls_port = free_ports(self.port + 2 * self.n, self.n)

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        for process in self.processes:
            process.kill()
        self.stop()

    def tls_address(self, node):
        return f"127.0.0.1:{self.tls_port + node - 1}"

    def properties(self, i):
        return super().properties(i) + (
            f"listeners=PLAINTEXT://127.0.0.1:{self.port + i},SSL://{self.tls_address(i + 1)},"
            f"CONTROLLER://127.0.0.1:{self.port + self.n + i}\n"
            "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT\n"
            f"ssl.keystore.type=PEM\nssl.keystore.location={self.keystore}\n"
            f"log.dirs={self.machines.folder(i + 1)}\n")

    def spawn(self, i):
        return super().spawn(i, self.machines.entrance(i + 1))

    def call(self, verb):
        return run([self.tool, *verb.split(), "-b", self.bootstrap], 900)

    def stop_broker(self, node):
        self.processes[node - 1].terminate()
        self.processes[node - 1].wait(300)

    def start_broker(self, node):
        self.processes[node - 1] = self.spawn(node - 1)
        self.wait(300)

    def compacted_replicas(self):
        return sum(Path(folder, "cleaner-offset-checkpoint").read_text().count("history")
                   for folder in self.machines.folders.values())

    def log_lines(self):
        return []

    def demotions(self):
        return set()
