"""The image's start script, in a mount namespace with volumes as Docker mounts them."""

import os
import secrets
import signal

import pytest
from containers import ENTRY, PEER
from harness import capture

PARENT, DATA = "/var/lib/kafka", "/var/lib/kafka/data"
LAUNCH = """mount -t tmpfs layer /var/lib
while [ "$1" != -- ]; do mkdir -p "$1" "$2"; mount --bind "$1" "$2"; shift 2; done
shift; exec "$@"
"""


class Container:
    def __init__(self, nodes, folder):
        self.nodes, self.folder = nodes, folder
        self.environment = {
            "PATH": os.path.dirname(os.path.abspath(nodes.binary)) + ":" + os.environ["PATH"],
            "FLOTILLA_LISTENERS": f"PLAINTEXT://{nodes.address(0)}",
            "FLOTILLA_PEER_LISTENER": nodes.address(0, PEER),
            "FLOTILLA_ADMIN_LISTENER": nodes.address(0, PEER + 1),
            "FLOTILLA_SHARDS": "1",
        }
        self.inside = []

    def create(self, volumes, **variables):
        """Docker adds an anonymous volume at the image's VOLUME, unless one is given."""
        self.inside = ["unshare", "-rm", "sh", "-ec", LAUNCH, "sh"]
        for path, name in sorted({DATA: secrets.token_hex(32), **volumes}.items()):
            self.inside += [f"{self.folder}/volumes/{name}/_data", path]
        self.inside += ["--", "env", "-i"]
        self.inside += [f"{k}={v}" for k, v in {**self.environment, **variables}.items()]
        return self

    def refusal(self):
        result = capture([*self.inside, "bash", ENTRY], text=True, timeout=60)
        assert result.returncode == 1, result.stderr
        return result.stderr

    def run(self, value, expected):
        """Appends a record, checks all of them, and returns the log."""
        self.nodes.cluster.spawn(0, [*self.inside, "bash", ENTRY])
        self.nodes.wait_ready(0)
        self.nodes.call(0, "topic create t -p 1 --if-not-exists")
        self.nodes.call(0, "produce t", stdin=value + "\n")
        assert self.nodes.call(0, "consume t -e").split() == list(expected)
        health = capture([*self.inside, "flotilla", "cluster", "health", "--local"], text=True)
        assert "no broker is running" not in health.stdout + health.stderr
        self.nodes.stop(0, signal.SIGTERM)
        return self.nodes.log(0)


@pytest.fixture
def container(containers, tmp_path):
    return Container(containers, tmp_path)


@pytest.mark.parametrize("variables", [{}, {"KAFKA_LOG_DIRS": DATA + "/"}], ids=["default", "set"])
def test_a_volume_at_the_parent_keeps_the_data(container, variables):
    assert "0.5.0 or earlier" in container.create({PARENT: "mine"}, **variables).run("a", "a")
    log = container.create({PARENT: "mine"}, **variables).run("b", "ab")
    assert "anonymous" not in log
    container.create({DATA: "mine"}, **variables).run("c", "abc")


def test_data_on_an_anonymous_volume_is_used_and_never_silently_left(container):
    old = secrets.token_hex(32)
    assert "is empty and on an anonymous volume" in container.create({DATA: old}).run("a", "a")
    log = container.create({PARENT: "mine", DATA: old}).run("b", "ab")
    assert f"is on the anonymous volume {old}" in log
    assert old in container.create({PARENT: "mine"}).refusal()
    (container.folder / "volumes" / old).rename(container.folder / "volumes/named")
    assert "anonymous" not in container.create({PARENT: "mine", DATA: "named"}).run("c", "abc")


def test_two_data_directories_need_a_choice(container):
    container.create({PARENT: "mine"}).run("a", "a")
    container.create({DATA: "other"}).run("x", "x")
    both = {PARENT: "mine", DATA: "other"}
    assert "Set KAFKA_LOG_DIRS" in container.create(both).refusal()
    container.create(both, KAFKA_LOG_DIRS=DATA).run("y", "xy")
    container.create(both, KAFKA_LOG_DIRS=PARENT + "/flotilla").run("b", "ab")


def test_every_directory_is_checked(container):
    directories = f"{PARENT}/first, {DATA}/second"
    log = container.create({PARENT: "mine"}, KAFKA_LOG_DIR=directories).run("a", "a")
    assert f"{DATA}/second is empty and on an anonymous volume" in log
    assert f"{PARENT}/first is" not in log
