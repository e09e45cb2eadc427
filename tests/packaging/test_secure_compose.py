"""Follows "A secured cluster" of docs/containers.md with Docker, while a client writes."""

import itertools
import json
import os
import re
import shutil
import socket
import ssl
import subprocess
import threading
from pathlib import Path

import pytest
from confluent_kafka import Producer
from engine import Engine, compose_command, docker
from harness import capture, until
from manual import REPOSITORY, blocks
from release import RELEASES, release

PAGE = blocks(REPOSITORY / "docs/containers.md")
PROJECT = "flotilla-manual"  # instead of the page's `cluster`, which may be somebody's own
OLD, NEW = f"{PROJECT}:old", f"{PROJECT}:new"
BOOTSTRAP = "localhost:9092,localhost:9093,localhost:9094"


@pytest.fixture(scope="module")
def image(build):
    engine = Engine()
    engine.start()
    try:
        docker("load", "-q", "-i", f"{build}/flotilla-image.tar.gz", timeout=300)
        docker("tag", "flotilla:latest", NEW)
        yield
        docker("rmi", OLD, NEW, status=None)
    finally:
        engine.stop()


def make_old_image(binary):
    container = docker("create", NEW).decode().strip()
    docker("cp", binary, f"{container}:/usr/bin/flotilla")
    docker("commit", container, OLD, timeout=300)
    docker("rm", "-v", container)


class Reader:
    """Runs the page's blocks, each in a new shell that has the page's function."""

    def __init__(self, home):
        self.folder = home / "cluster"
        self.functions = ""
        self.env = {
            **os.environ,
            "HOME": str(home),
            "DOCKER_CONFIG": os.environ.get("DOCKER_CONFIG", str(Path.home() / ".docker")),
            "COMPOSE_PROJECT_NAME": PROJECT,
        }

    def shell(self, code):
        code = (self.functions + code).replace("docker compose", " ".join(compose_command()))
        code = code.replace("cluster_data", f"{PROJECT}_data").replace("flotilla:NEW", NEW)
        done = capture(
            ["bash", "-euxo", "pipefail", "-c", code],
            timeout=900,
            cwd=self.folder if self.folder.exists() else REPOSITORY,
            env=self.env,
            stdin=subprocess.DEVNULL,
            text=True,
        )
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def follow(self, section):
        found = [block for block in PAGE if block.section == section]
        assert found
        for block in found:
            if name := block.directive("file"):
                (self.folder / name).write_text(block.code)
                continue
            self.shell(block.code)
            self.functions += "".join(
                line for line in block.code.splitlines(keepends=True) if "() {" in line
            )

    def inspect(self, template):
        """Sorted values for the running containers."""
        return sorted(self.shell(f"docker inspect -f '{template}' $(docker compose ps -q)").split())


class Writer(threading.Thread):
    """The page's user `shop`, which produces numbers until it is stopped."""

    def __init__(self, ca):
        super().__init__(daemon=True)
        self.acknowledged, self.errors, self.stopping = [], [], threading.Event()
        self.producer = Producer({
            "bootstrap.servers": BOOTSTRAP, "security.protocol": "SASL_SSL",
            "ssl.ca.location": str(ca), "sasl.mechanism": "SCRAM-SHA-512",
            "sasl.username": "shop", "sasl.password": "choose-a-long-password",
            "enable.idempotence": True, "reconnect.backoff.max.ms": 500, "log_level": 0,
        })  # fmt: skip

    def delivered(self, error, message):
        if error:
            self.errors.append(error)
        else:
            self.acknowledged.append(message.value())

    def run(self):
        for n in itertools.count():
            self.producer.produce("orders", b"%d" % n, b"%d" % n, on_delivery=self.delivered)
            self.producer.poll(0)
            if self.stopping.wait(0.05):
                break
        self.producer.flush(120)

    def wait_for_progress(self):
        wanted = len(self.acknowledged) + 20
        until(lambda: len(self.acknowledged) > wanted, lambda: f"no progress: {self.errors}")

    def stop(self):
        self.stopping.set()
        self.join()


@pytest.fixture
def reader(image, tmp_path):
    reader = Reader(tmp_path)
    yield reader
    if reader.folder.exists():
        print(reader.shell("docker compose logs --tail 30"))
        reader.shell("docker compose down -v --remove-orphans")
        shutil.rmtree(reader.folder)


def certificate(ca):
    context = ssl.create_default_context(cafile=ca)
    with socket.create_connection(("127.0.0.1", 9092), timeout=60) as connection:
        with context.wrap_socket(connection, server_hostname="localhost") as tls:
            return tls.getpeercert()["serialNumber"]


def check_security(reader, shop):
    admin = (reader.folder / "secrets/users").read_text().strip().partition("=")[2]
    assert admin not in reader.shell("docker inspect $(docker compose ps -q); docker compose logs")
    assert (reader.folder / "secrets").stat().st_mode & 0o077 == 0
    assert shop("topic list").returncode == 0
    assert "AUTHORIZATION_FAILED" in shop("topic create other").stderr
    assert shop("topic list -X sasl.password=wrong").returncode != 0
    for protocol in ("PLAINTEXT", "SSL"):
        assert shop(f"topic list --wait 3 -X security.protocol={protocol}").returncode != 0


@pytest.mark.parametrize("first", ["current", "released"])
def test_the_pages_steps(reader, build, flotilla, first):
    def shop(command):
        options = ["-b", BOOTSTRAP, "--command-config", "shop.properties"]
        return capture([flotilla, *command.split(), *options], 120, cwd=reader.folder, text=True)

    def brokers():
        return reader.shell("flotilla node list")

    def replicas():
        described = json.loads(reader.shell("flotilla topic describe orders -o json"))
        return str([partition["replicas"] for partition in described["partitions"]])

    old = build if first == "current" else REPOSITORY / release(build, list(RELEASES)[-1])
    make_old_image(f"{old}/flotilla")
    reader.env["FLOTILLA_IMAGE"] = OLD
    reader.follow("A secured cluster")
    del reader.env["FLOTILLA_IMAGE"]
    (reader.folder / ".env").write_text(f"FLOTILLA_IMAGE={OLD}\n")
    check_security(reader, shop)

    ca = reader.folder / "secrets/ca.pem"
    writer = Writer(ca)
    writer.start()
    try:
        writer.wait_for_progress()
        reader.follow("Adding a container")
        assert "flotilla-3" in brokers()
        assert re.search(r"\b4\b", replicas())
        writer.wait_for_progress()

        before = reader.inspect("{{.Id}}")
        reader.follow("Replacing a container")
        assert len(set(reader.inspect("{{.Id}}")) - set(before)) == 2
        writer.wait_for_progress()

        reader.follow("Upgrading the containers")
        assert reader.inspect("{{.Config.Image}}") == [NEW] * 4
        reader.shell("flotilla cluster finalize --yes")
        writer.wait_for_progress()

        serial = certificate(ca)
        reader.follow("Renewing certificates")
        until(lambda: certificate(ca) != serial, lambda: "the broker has its old certificate")

        reader.follow("Removing a container")
        assert "flotilla-3" not in brokers()
        writer.wait_for_progress()
    finally:
        writer.stop()

    reader.shell("flotilla cluster health --until-healthy --wait 120")
    assert reader.inspect("{{.RestartCount}}") == ["0"] * 3
    assert writer.errors == []
    assert sorted(shop("consume orders -e").stdout.encode().split()) == sorted(writer.acknowledged)


def test_bootstrap_topics_and_two_lost_volumes(reader):
    shutil.copytree(REPOSITORY / "deploy/secure", reader.folder)
    settings = reader.folder / "broker.yaml"
    settings.write_text(settings.read_text() + "      BOOTSTRAP_TOPICS: orders:2\n")
    reader.env["FLOTILLA_IMAGE"] = NEW
    reader.functions = 'flotilla() { docker compose run --rm admin "$@"; }\n'
    reader.shell("./secrets.sh flotilla-0 flotilla-1 flotilla-2; docker compose up -d")
    until(
        lambda: reader.inspect("{{.State.Health.Status}}") == ["healthy"] * 3,
        lambda: "the containers are not healthy",
    )
    reader.shell("echo kept | flotilla produce orders")
    reader.shell(
        "docker compose rm --stop --force flotilla-1 flotilla-2;"
        "docker volume rm cluster_data-1 cluster_data-2; docker compose up -d"
    )
    until(
        lambda: "no controller responds" in reader.shell("docker compose logs flotilla-1"),
        lambda: "the emptied broker does not say what it waits for",
    )
    reader.follow("Recovering from two lost volumes")
    assert reader.shell("flotilla consume orders -e").split() == ["kept"]
