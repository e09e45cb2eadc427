#!/usr/bin/env python3
"""Three brokers in containers, as deploy/compose.yaml has them.

The image is loaded and three brokers started with one command. Clients use them
from this machine and from another container. Under acks=all load one container
after the other is killed, removed and made again on its volume; then the same
with all at once. What was acknowledged is there, once, where it was said.
Where no Docker answers, one is started (as root) and ended again.

    tests/packaging/container_test.py --image ARCHIVE
The last line is "N passed, M failed"."""

import argparse
import contextlib
import glob
import gzip
import json
import os
import re
import subprocess
import sys
import tempfile
import urllib.request

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "harness"))
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "operations"))

from confluent import NO_REBOOTSTRAP, ka, need_confluent
from engine import Engine, compose_command, docker
from harness import ROOT, expect, run, until
from kafka_jars import jars
from kill_test import CLIENT, KillTest, now
from launcher import Cluster

COMPOSE = os.path.join(ROOT, "deploy", "compose.yaml")
CONSOLE = os.path.join(ROOT, "deploy", "console.yaml")
REGISTRY = os.path.join(ROOT, "deploy", "registry.yaml")
PROJECT = "flotilla-test"
NETWORK = PROJECT + "_default"
# Brokers go in quick succession here.
CLIENT["reconnect.backoff.max.ms"] = 500


TOOL = os.path.join(ROOT, "deploy/image/root/opt/kafka/bin/kafka-tool")


def properties_are_read():
    """--command-config of the image's tools, beside a `flotilla` that tells its arguments:
    nothing of the file is among them, where everybody could read it."""
    with tempfile.TemporaryDirectory() as d:
        os.symlink(TOOL, os.path.join(d, "kafka-topics.sh"))
        with open(os.path.join(d, "flotilla"), "w", encoding="utf-8") as f:
            f.write('#!/bin/sh\nprintf "%s\\n" "$@"\n')
        os.chmod(f.name, 0o755)
        with open(os.path.join(d, "c.properties"), "w", encoding="utf-8") as f:
            f.write("sasl.password=hush\n")
        told = run(
            ["env", "PATH=%s:%s" % (d, os.environ["PATH"]), os.path.join(d, "kafka-topics.sh"),
             "--describe", "--topic", "t", "--command-config", f.name],
        )  # fmt: skip
    expect(told.decode().splitlines()[3:] == ["--command-config", f.name], repr(told))


def bitnami_compose(n=3):
    """Nodes as compose files for Bitnami's image have them."""
    voters = ",".join("%d@kafka-%d:9093" % (i, i) for i in range(n))
    services = {}
    for i in range(n):
        settings = {
            "NODE_ID": i,
            "PROCESS_ROLES": "controller,broker",
            "CONTROLLER_QUORUM_VOTERS": voters,
            "LISTENERS": "PLAINTEXT://:9092,CONTROLLER://:9093",
            "ADVERTISED_LISTENERS": "PLAINTEXT://:9092",
            "LISTENER_SECURITY_PROTOCOL_MAP": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
            "CONTROLLER_LISTENER_NAMES": "CONTROLLER",
            "INTER_BROKER_LISTENER_NAME": "PLAINTEXT",
            "OFFSETS_TOPIC_REPLICATION_FACTOR": n,
        }
        services["kafka-%d" % i] = {
            "image": "flotilla",
            "environment": {
                "ALLOW_PLAINTEXT_LISTENER": "yes",
                "KAFKA_KRAFT_CLUSTER_ID": "MkU3OEVBNTcwNTJENDM2Qg",
                **{"KAFKA_CFG_" + key: str(value) for key, value in settings.items()},
            },
            "volumes": ["data-%d:/bitnami/kafka" % i],
        }
    volumes = {"data-%d" % i: {} for i in range(n)}
    return json.dumps({"version": "3", "services": services, "volumes": volumes})


def apache_compose(nodes=(1, 2, 3)):
    """Nodes as compose files for apache/kafka have them, at the ports of compose.yaml."""
    services = {}
    for n in nodes:
        host, port = "kafka-%d" % n, 9091 + n
        settings = {
            "NODE_ID": n,
            "PROCESS_ROLES": "broker,controller",
            "CONTROLLER_QUORUM_VOTERS": ",".join(f"{i}@kafka-{i}:9093" for i in nodes),
            "CONTROLLER_LISTENER_NAMES": "QUORUM",
            "INTER_BROKER_LISTENER_NAME": "IN",
            "LISTENERS": "IN://:19092,QUORUM://:9093,FROM_HOST://:9092",
            "ADVERTISED_LISTENERS": f"IN://{host}:19092,FROM_HOST://localhost:{port}",
            "LISTENER_SECURITY_PROTOCOL_MAP": "IN:PLAINTEXT,QUORUM:PLAINTEXT,FROM_HOST:PLAINTEXT",
            "LOG_DIRS": "/tmp/logs",
        }
        services[host] = {
            "image": "flotilla",
            "hostname": host,
            "ports": ["%d:9092" % port],
            "environment": {
                "CLUSTER_ID": "MkU3OEVBNTcwNTJENDM2Qg",
                **{"KAFKA_" + key: str(value) for key, value in settings.items()},
            },
        }
    return json.dumps({"version": "3", "services": services})


@contextlib.contextmanager
def composed(name, text):
    """Runs a compose file's services; gives the command for them."""
    with tempfile.NamedTemporaryFile("w", suffix=".yml") as f:
        print(text, file=f, flush=True)
        compose = [*compose_command(), "-f", f.name, "-p", "%s-%s" % (PROJECT, name)]
        try:
            run([*compose, "up", "-d"], timeout=120)
            yield compose
        finally:
            run([*compose, "down", "-v"], timeout=120)


class Containers(Cluster):
    """The three services of compose.yaml; broker N is service flotilla-(N-1)."""

    def __init__(self, build):
        super().__init__(build, 3, data="-")
        self.port = 9092  # the file's own
        self.bootstrap_of = ["localhost:%d" % (self.port + i) for i in range(3)]

    @property
    def bootstrap(self):
        return ",".join(self.bootstrap_of)

    def compose(self, *args):
        return run([*compose_command(), "-f", COMPOSE, "-p", PROJECT, *args], timeout=180)

    def start(self, timeout=60):
        self.compose("up", "-d")
        self.wait_all(timeout)

    def check_not_restarted(self, container):
        """The restart policy would hide a crash."""
        restarts = int(docker("inspect", "-f", "{{.RestartCount}}", container))
        expect(restarts == 0, "container %s crashed %d times" % (container, restarts))

    def stop(self):
        try:
            for container in self.compose("ps", "-q").decode().split():
                self.check_not_restarted(container)
        finally:
            self.compose("down", "-v", "-t", "30")

    def remove(self):
        """Went with stop."""

    def service(self, node):
        return "flotilla-%d" % (node - 1)

    def pid(self, node):
        """The container's id; "" when it does not run."""
        return self.compose("ps", "-q", self.service(node)).decode().strip()

    def kill(self, node, signo=9):
        container = self.pid(node)
        expect(container, "broker %d has no container" % node)
        self.check_not_restarted(container)
        docker("kill", "-s", str(int(signo)), container)
        return container

    def wait_dead(self, node, pid, timeout=40):
        run(["docker", "wait", pid], timeout=timeout)
        docker("rm", pid)

    def restart(self, node):
        """A new container on the old one's volume."""
        self.compose("up", "-d", "--no-deps", self.service(node))

    def logs(self, n=1500):
        return self.compose("logs", "--tail", "20").decode(errors="replace")[-4 * n :]


class ContainerTest(KillTest):
    NAME = "containers"
    MEMBER_SETTINGS = NO_REBOOTSTRAP  # an overlay restarts all brokers together

    def __init__(self, args):
        super().__init__(args)
        self.cluster.remove()
        self.cluster = Containers(args.build)
        self.engine = Engine()

    # ---- one container, as people run it ------------------------------------

    def image(self):
        docker("load", "-q", "-i", self.args.image, timeout=120)
        told = json.loads(docker("image", "inspect", "flotilla:latest"))[0]
        size = os.path.getsize(self.args.image)
        expect(size < 15e6, "%d bytes" % size)
        expect(told["Config"]["User"] == "1000:0", told["Config"])
        return "%.1f MB" % (size / 1e6)

    def authorities(self):
        """OpenSSL's default file, which fetching an OAuth provider's keys depends on."""
        read = "cat /usr/lib/ssl/cert.pem"
        bundle = run(["docker", "run", "--rm", "--entrypoint", "sh", "flotilla", "-c", read])
        n = bundle.count(b"-----BEGIN CERTIFICATE-----")
        expect(n > 50, "%d certificates" % n)
        return "%d certificates" % n

    def alone(self):
        """Any user, a read-only root, no capability."""
        name = PROJECT + "-alone"
        begun = now()
        docker(
            "run", "-d", "--rm", "--name", name, "--user", "123456:0", "--read-only",
            "--cap-drop", "ALL", "--security-opt", "no-new-privileges",
            "-e", "BOOTSTRAP_TOPICS=orders:3,payments", "flotilla",
        )  # fmt: skip
        try:
            inside = ["docker", "exec", "-i", name]
            until(
                lambda: run([*inside, "kafka-topics.sh", "--list", "--bootstrap-server",
                             "localhost:9092"], status=None).split() == [b"orders", b"payments"],
                lambda: "BOOTSTRAP_TOPICS were not made",
            )  # fmt: skip
            took = now() - begun
            run([*inside, "flotilla", "produce", "orders"], stdin=b"a\n")
            read = run([*inside, "flotilla", "consume", "orders", "-e"])
            expect(read == b"a\n", repr(read))
            state = ["docker", "inspect", "-f", "{{.State.Health.Status}}", name]
            until(lambda: run(state) == b"healthy\n", lambda: run(state).decode())
            said = run(["sh", "-c", 'docker logs "$0" 2>&1', name])
            expect(b"Read-only" not in said, repr(said))
        finally:
            docker("stop", name)
        return "topics after %.1f s" % took

    def unwritable(self):
        said = subprocess.run(
            ["docker", "run", "--rm", "--user", "4321:4321", "flotilla"],
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=60, check=False,
        )  # fmt: skip
        expect(said.returncode == 1, repr(said))
        expect(b"/var/lib/kafka/data" in said.stdout and b"4321" in said.stdout, repr(said.stdout))

    def bitnami(self):
        """What was written is there in new containers on the old volumes."""
        tools = "/opt/bitnami/kafka/bin/kafka-"
        to = ["--bootstrap-server", "kafka-1:9092", "--topic", "kept"]
        with composed("bitnami", bitnami_compose()) as compose:
            inside = [*compose, "exec", "-T", "kafka-2"]
            create = [*inside, tools + "topics.sh", "--create", "--if-not-exists",
                      "--replication-factor", "3", *to]  # fmt: skip
            until(
                lambda: b"kept" in run(create, status=None),
                lambda: run([*compose, "ps"]).decode(),
            )
            run([*inside, tools + "console-producer.sh", *to], stdin=b"a\n")
            run([*compose, "down"], timeout=120)
            run([*compose, "up", "-d"], timeout=120)
            read = [*inside, tools + "console-consumer.sh", "--from-beginning",
                    "--max-messages", "1", *to]  # fmt: skip
            until(
                lambda: run(read, status=None, timeout=60) == b"a\n",
                lambda: "the record is not there",
            )

    def parent_volume(self):
        """A volume at /var/lib/kafka, first with the data where releases up to 0.5.0 put it."""
        service = {"image": "flotilla", "network_mode": "none", "volumes": ["data:/var/lib/kafka"]}
        old = {**service, "command": ["flotilla", "server", "-D", "log.dirs=/var/lib/kafka/data"]}

        def text(broker):
            return json.dumps({"version": "3", "services": {"b": broker}, "volumes": {"data": {}}})

        def append(compose, expected):
            tool = [*compose, "exec", "-T", "b", "flotilla"]
            until(lambda: run([*tool, "cluster", "health", "--local"], status=None) == b"healthy\n",
                  lambda: run([*compose, "logs"]).decode())  # fmt: skip
            run([*tool, "topic", "create", "t", "-p", "1", "--if-not-exists"])
            run([*tool, "produce", "t"], stdin=b"a\n")
            read = run([*tool, "consume", "t", "-e"])
            expect(read == b"a\n" * expected, repr(read))

        def recreate(compose):
            run([*compose, "down"], timeout=120)
            run([*compose, "up", "-d"], timeout=120)

        with composed("parent", text(old)) as compose:
            append(compose, 1)
            with open(compose[compose.index("-f") + 1], "w", encoding="utf-8") as f:
                f.write(text(service))
            run([*compose, "up", "-d"], timeout=120)
            append(compose, 2)
            recreate(compose)
            until(lambda: b"of an earlier container" in run([*compose, "logs"]),
                  lambda: "the broker started without its data")  # fmt: skip
            name = re.search(rb"anonymous volume (\w{64})", run([*compose, "logs"]))[1]
            docker("volume", "rm", name.decode())
        with composed("parent", text(service)) as compose:
            append(compose, 1)
            recreate(compose)
            append(compose, 2)

    def apache(self):
        with composed("apache", apache_compose()) as compose:
            self.cluster.wait_all()
            inside = [*compose, "exec", "-T", "kafka-3"]
            run([*inside, "/opt/kafka/bin/kafka-console-producer.sh", "--topic", "t",
                 "--bootstrap-server", "kafka-1:19092"], stdin=b"a\n")  # fmt: skip
            read = run(["kcat", "-b", self.cluster.bootstrap, "-C", "-t", "t", "-e"])
            expect(read == b"a\n", repr(read))

    def limited(self):
        """With a mounted file, by which the health check must find the data, too."""
        name, memory = PROJECT + "-limited", 512 << 20
        with tempfile.NamedTemporaryFile("w") as f:
            print("log.dirs=/small/data", file=f, flush=True)
            os.chmod(f.name, 0o644)
            docker(
                "run", "-d", "--name", name, "--memory", str(memory), "--cpus", "1",
                "--tmpfs", "/small:size=1g,mode=1777",
                "-v", f.name + ":/bitnami/kafka/config/server.properties:ro", "flotilla",
            )  # fmt: skip
        try:
            health = ["exec", name, "sh", "-c", "flotilla cluster health --local && echo passed"]
            until(lambda: b"passed" in docker(*health, status=None), lambda: "it is not healthy")
            said = run(["sh", "-c", 'docker logs "$0" 2>&1', name])
            metrics = docker("exec", name, "wget", "-qO-", "http://127.0.0.1:9644/metrics")
        finally:
            docker("rm", "-f", "-v", name)
        bound = int(re.search(rb"memory limit computed.* bytes_max=(\d+)", said)[1])
        log = int(re.search(rb"\nflotilla_wal_max_bytes (\d+)", metrics)[1])
        text = "memory %d MiB, write-ahead log %d MiB" % (bound >> 20, log >> 20)
        expect(bound <= memory and log <= 512 << 20, text)
        return text

    # ---- three ----------------------------------------------------------------

    def from_a_container(self):
        tool = ["docker", "run", "-i", "--rm", "--network", NETWORK, "flotilla", "flotilla"]
        to = ["-b", "flotilla-1:19092"]
        run([*tool, "topic", "create", "inside", "-p", "3", *to])
        run([*tool, "produce", "inside", *to], stdin=b"a\nb\nc\n")
        read = run([self.cluster.tool, "consume", "inside", "-e", "-b", self.cluster.bootstrap])
        expect(sorted(read.split()) == [b"a", b"b", b"c"], repr(read))
        # and in a broker's own, without an address
        consume = ["flotilla", "consume", "inside", "-e"]
        read = self.cluster.compose("exec", "-T", "flotilla-2", *consume)
        expect(sorted(read.split()) == [b"a", b"b", b"c"], repr(read))

    def foreign_clients(self):
        """The container has this machine's programs mounted."""
        java = glob.glob("/usr/lib/jvm/java-17-openjdk-*/bin/java")[0]
        echo = os.path.join(ROOT, "tests/compat/programs/java/Echo.java")
        libraries = glob.glob(jars() + "/kafka-clients-*") + glob.glob(jars() + "/slf4j-api-*")
        mounts = [f"--volume={p}:{p}:ro" for p in ("/usr", "/etc/java-17-openjdk", jars(), echo)]
        container = ["docker", "run", "-i", "--rm", "--network", NETWORK, "--no-healthcheck",
                     "--user", str(os.getuid()), *mounts, "flotilla"]  # fmt: skip
        for topic, where, at in (
            ("from-host", [], "localhost:9092"),
            ("from-container", container, "flotilla-0:19092"),
        ):
            self.admin.create_topics([ka.NewTopic(topic, 3, 3)])[topic].result(60)
            read = run([*where, java, "-XX:TieredStopAtLevel=1", "-cp", ":".join(libraries), echo,
                        at, topic, "java"], timeout=180)  # fmt: skip
            expect(read == b"java\n" * 3, repr(read))
            run([*where, "kcat", "-b", at, "-P", "-t", topic], stdin=b"kcat\n")
            read = run([*where, "kcat", "-b", at, "-C", "-t", topic, "-e"])
            expect(sorted(read.split()) == [b"java"] * 3 + [b"kcat"], repr(read))

    def again(self, node):
        before, killed = self.acked(), now()
        self.cluster.end(node)
        until(lambda: self.acked() > before + 1000, lambda: "two brokers acknowledge nothing")
        self.cluster.restart(node)
        self.cluster.wait_all()
        self.wait_in_sync()
        return "in sync after %.1f s" % (now() - killed)

    def console(self):
        self.cluster.compose("-f", CONSOLE, "up", "-d")
        self.cluster.wait_all(60)
        self.wait_in_sync()
        for port in (8082, 8083, 8084):
            for path, text in (("v1/topics", b'"from-container"'), ("", b"<script")):
                with urllib.request.urlopen(f"http://localhost:{port}/{path}", timeout=60) as page:
                    body = page.read()
                    if page.headers["Content-Encoding"] == "gzip":
                        body = gzip.decompress(body)
                expect(text in body, f"port {port}, /{path}: {body[:200]!r}")

    def registry(self):
        self.cluster.compose("-f", REGISTRY, "up", "-d")
        self.cluster.wait_all(60)
        self.wait_in_sync()
        request = urllib.request.Request(
            "http://localhost:8081/subjects/orders-value/versions",
            rb'{"schema": "\"int\""}',
            {"Content-Type": "application/json"},
        )
        urllib.request.urlopen(request, timeout=60).close()
        for port in (8085, 8086):
            with urllib.request.urlopen(f"http://localhost:{port}/subjects", timeout=60) as page:
                expect(b"orders-value" in page.read(), f"port {port} lacks the subject")
        listed = self.cluster.compose(
            "exec", "-T", "flotilla-0", "flotilla", "schema", "list",
            "--registry=http://schema-registry:8081",
        )  # fmt: skip
        expect(b"orders-value" in listed, repr(listed))

    def rounds(self):
        check = self.report.check
        check("a client in another container", self.from_a_container)
        check("kcat and Java, from this machine and from a container", self.foreign_clients)
        for node in (1, 2, 3):
            name = "container %d is killed, removed and made again" % node
            if not check(name, lambda n=node: self.again(n)):
                return
        check("all of them at once", self.all_at_once)
        check("the overlay adds the console and the REST API", self.console)
        check("the overlay adds the schema registry", self.registry)

    def same_bytes(self):
        """The volumes are the engine's: nothing to compare from here."""
        self.cluster.stop()

    def all(self):
        check = self.report.check
        self.report.suite("image")
        check("a client's properties are handed on as a file", properties_are_read)
        try:
            if not (check("an engine", self.engine.start) and check("the image", self.image)):
                return self.report.finish()
            check("the public certificate authorities", self.authorities)
            check("one container, locked down", self.alone)
            check("a volume that is not writable is told", self.unwritable)
            check("a volume at /var/lib/kafka", self.parent_volume)
            check("three nodes as Bitnami's image has them", self.bitnami)
            check("three nodes as Kafka's image has them", self.apache)
            check("a container's limits are its machine", self.limited)
            return super().all()
        finally:
            self.engine.stop()


def main():
    p = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    p.add_argument("--image", default="build/flotilla-image.tar.gz")
    p.add_argument("--build", default="build")
    p.add_argument("--rate", type=float, default=1000.0)
    p.add_argument("--patience", type=float, default=1.0)
    args = p.parse_args()
    args.no_rolling, args.port, args.data = True, 29492, None
    need_confluent(args.build)
    return ContainerTest(args).all()


if __name__ == "__main__":
    sys.exit(main())
