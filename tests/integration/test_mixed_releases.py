"""The operations that have an old form, between the commands and brokers of two releases."""

import contextlib
import json
import os
import shutil
import signal
import socket
import socketserver
import threading
import urllib.request
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import messages
import pytest
from command_line import tool
from harness import ROOT, comes_to
from members import TOLERATE_FULL_DISK, TOLERATE_STALLS, Members
from release import release
from wire_client import APIS

PREVIOUS = "0.5.0"
REFUSED = 4
BY_KEY = {api.key: api for api in APIS.values()}
NAMED = {
    *("describe_broker", "describe_replicas", "salvage_replicas", "describe_tier"),
    *("drain_broker", "replace_disk", "balance_cluster", "adopt_tier"),
}
SETTINGS = {
    "broker.drain": "drain_broker",
    "broker.disk.replace": "replace_disk",
    "cluster.balance": "balance_cluster",
    "tier.adopt": "adopt_tier",
    "tier.adopt.discard": "adopt_tier",
}


def form_of(frame: bytes) -> str:
    """The name of the request's API, or "old NAME" for the old form of a private API."""
    key, version, _, client_id = (
        int.from_bytes(frame[a:b], signed=True) for a, b in ((0, 2), (2, 4), (4, 8), (8, 10))
    )
    api = BY_KEY[key]
    body = frame[10 + max(client_id, 0) + (version >= api.request.flexible) :]
    request = messages.Decoder(api.request, version, body).fields(api.request.body)
    old = None
    if api.name == "describe_quorum" and (topic := request["topics"][0]["topic_name"])[0] == "/":
        old = "describe_broker" if topic == "/" else "describe_replicas"
    elif request.get("election_type", 0) >= 100:
        old = "salvage_replicas"
    elif request.get("describe_tier"):
        old = "describe_tier"
    elif api.name == "incremental_alter_configs":
        old = SETTINGS.get(request["resources"][0]["configs"][0]["name"])
    return f"old {old}" if old else api.name


class Recorder(socketserver.ThreadingTCPServer):
    """Forwards connections to a broker, and notes the forms of their requests."""

    allow_reuse_address = daemon_threads = True

    def __init__(self, port: int, broker_port: int) -> None:
        super().__init__(("127.0.0.1", port), socketserver.BaseRequestHandler)
        self.broker_port = broker_port
        self.forms: set[str] = set()
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def finish_request(self, request: Any, _: Any) -> None:
        def return_responses() -> None:
            with contextlib.suppress(OSError):
                while data := broker.recv(65536):
                    request.sendall(data)
            with contextlib.suppress(OSError):
                request.shutdown(socket.SHUT_RDWR)

        with (
            contextlib.suppress(OSError),
            socket.create_connection(("127.0.0.1", self.broker_port)) as broker,
            request.makefile("rb") as requests,
        ):
            threading.Thread(target=return_responses, daemon=True).start()
            while size := requests.read(4):
                frame = requests.read(int.from_bytes(size))
                self.forms.add(form_of(frame))
                broker.sendall(size + frame)
            broker.shutdown(socket.SHUT_RDWR)


class RecordedCluster(Members):
    """Four brokers that clients reach through recorders. `binary` runs the commands."""

    ports_per_broker = 4  # clients, peers, recorders, HTTP

    def __init__(self, build: str, port: int) -> None:
        settings = [TOLERATE_STALLS, TOLERATE_FULL_DISK, "shards=1"]
        super().__init__(build, 4, port, settings, dev=False)
        self.recorders = {n: Recorder(p + 2 * self.n, p) for n, p in self.ports.items()}
        self.entry = 1  # the broker that commands connect to first
        Path(self.data, "tier").mkdir()

    @property
    def bootstrap(self) -> str:
        return self.address(self.entry, 2 * self.n)

    def settings(self, node: int) -> dict[str, Any]:
        return super().settings(node) | {
            "advertised.listeners": "PLAINTEXT://" + self.address(node, 2 * self.n),
            "http.listener": self.address(node, 3 * self.n),
            "tier.url": f"file://{self.data}/tier",
            "tier.check.interval.ms": 500,
        }

    def forms(self, *nodes: int) -> set[str]:
        return set().union(*(self.recorders[node].forms for node in nodes))

    def close(self, failed: bool = False) -> None:
        for recorder in self.recorders.values():
            recorder.shutdown()
            recorder.server_close()
        super().close(failed)


def previous_binary(build: str) -> str:
    return os.path.join(ROOT, release(os.path.relpath(build, ROOT), PREVIOUS), "flotilla")


@contextlib.contextmanager
def running(build: str, port: int, old_nodes: tuple[int, ...]) -> Iterator[RecordedCluster]:
    """A mixed cluster begins with the previous release, as in a rolling upgrade."""
    cluster = RecordedCluster(build, port)
    new = cluster.binary
    cluster.binaries = dict.fromkeys(cluster.ports, previous_binary(build) if old_nodes else new)
    with cluster:
        for node in set(cluster.ports) - set(old_nodes) if old_nodes else ():
            cluster.end(node, signal.SIGTERM)
            cluster.binaries[node] = new
            cluster.restart(node)
            cluster.wait_ready(node)
        cluster.wait_all()
        cluster.call("topic create single -p 4 -r 1")
        cluster.call("topic create triple -p 4 -r 3")
        cluster.call("topic create tiered -p 4 -r 3 -c remote.storage.enable=true")
        for partition in range(4):
            cluster.call(f"produce triple -p {partition}", stdin=b"a\nb\nc\n")
        cluster.healthy()
        yield cluster


def old_forms(cluster: RecordedCluster, *nodes: int) -> set[str]:
    return {form[4:] for form in cluster.forms(*nodes) if form.startswith("old ")}


def use_tier(cluster: RecordedCluster) -> None:
    def owned(status: dict[str, Any]) -> list[str]:
        return [g["generation"] for g in status["generations"] if g["state"] == "current"]

    status = comes_to(lambda: cluster.ask("tier status"), owned)
    assert [topic["topic"] for topic in status["topics"]] == ["tiered"]
    cluster.call(f"tier adopt {owned(status)[0]} --yes --discard-unused")
    for key in "tier.adopt", "tier.adopt.discard":
        assert f"{key}={owned(status)[0]}" in cluster.call("audit -o json").decode()


def use_recovery(cluster: RecordedCluster) -> None:
    rows = cluster.ask("partition force-recover triple --dry-run")
    assert [row["state"] for row in rows] == ["has a leader"] * 4
    for row in rows:
        assert sorted(replica["node"] for replica in row["left"]) == sorted(row["from"])
        assert sum(replica["leads"] for replica in row["left"]) == 1
        for replica in row["left"]:
            assert (replica["end"], replica["condition"]) == (3, "usable")
            assert replica["term"] > 0 and replica["last_record"] and not replica["problem"]
    cluster.call("partition force-recover triple --yes")


def use_drain(cluster: RecordedCluster) -> None:
    cluster.call("node drain 4 --for 10m")
    assert (cluster.nodes()[4]["drain"], cluster.nodes()[4]["leads"]) == ("leaders", 1)
    assert b"broker.drain.until.ms" in cluster.call("config get --node 4")
    cluster.call("node drain 4 --data")
    assert cluster.nodes()[4]["replicas"] == 0
    cluster.call("node undrain 4")
    cluster.call("cluster balance")
    assert cluster.nodes()[4]["replicas"] > 0


def use_disk_replacement(cluster: RecordedCluster) -> None:
    cluster.call("partition move single/0 --to 4")
    cluster.healthy()
    cluster.end(4, signal.SIGTERM)
    cluster.wait_state(4, "down")

    def needed() -> set[tuple[str, str]]:
        done = tool(cluster, "node replace-disk 4 --dry-run -o json")
        assert done.returncode == REFUSED, done.stderr
        return {(row["topic"], row["why"]) for row in json.loads(done.stdout)}

    comes_to(needed, lambda rows: rows == {("single", "its only replica was on this broker")})
    cluster.refused("node replace-disk 4 --yes", REFUSED, "--lose-data")
    shutil.rmtree(cluster.path(4, "data"))
    cluster.call("node replace-disk 4 --yes --lose-data --no-wait")
    cluster.restart(4)
    cluster.wait_state(4, "up")


def use_all(cluster: RecordedCluster) -> None:
    for use in use_tier, use_recovery, use_drain, use_disk_replacement:
        use(cluster)


def test_these_commands_send_no_old_form_to_these_brokers(build: str, port: int) -> None:
    with running(build, port, ()) as cluster:
        use_all(cluster)
        assert old_forms(cluster, 1, 2, 3, 4) == set()
        assert cluster.forms(1, 2, 3, 4) >= NAMED | {"describe_broker_impact"}


@pytest.mark.slow
def test_these_commands_and_previous_brokers(build: str, port: int) -> None:
    with running(build, port, (1, 2, 3, 4)) as cluster:
        use_all(cluster)
        assert old_forms(cluster, 1, 2, 3, 4) == NAMED
        assert "unsupported API" not in cluster.whole_log()


@pytest.mark.slow
@pytest.mark.parametrize("entry", [1, 2])
def test_these_commands_choose_the_form_per_broker(build: str, port: int, entry: int) -> None:
    with running(build, port, (1, 3)) as cluster:
        cluster.entry = entry
        use_all(cluster)
        assert old_forms(cluster, 1, 3) and not cluster.forms(1, 3) & NAMED
        assert cluster.forms(2, 4) & NAMED and not old_forms(cluster, 2, 4)
        assert "unsupported API" not in cluster.whole_log()


@pytest.mark.slow
@pytest.mark.parametrize(("old_nodes", "entry"), [((), 1), ((1, 3), 1), ((1, 3), 2)])
def test_previous_commands(build: str, port: int, old_nodes: tuple[int, ...], entry: int) -> None:
    with running(build, port, old_nodes) as cluster:
        cluster.binary, cluster.entry = previous_binary(build), entry
        use_all(cluster)
        assert old_forms(cluster, 1, 2, 3, 4) == NAMED


@pytest.mark.slow
def test_the_fallback_previews_a_drain_as_the_broker_does(build: str, port: int) -> None:
    with running(build, port, (1, 3)) as cluster:

        def previews(command: str) -> list[Any]:
            found = []
            for cluster.entry in 1, 2:
                rows = cluster.ask(command + " --dry-run")
                found.append([[r[k] for k in ("topic", "partition", "from", "to")] for r in rows])
            return found

        for command in "node drain 2", "node drain 2 --data", "node remove 3":
            comes_to(lambda c=command: previews(c), lambda both: both[0] and both[0] == both[1])
        assert "describe_broker_impact" in cluster.forms(2) - cluster.forms(1)


@pytest.mark.slow
def test_the_console_routes_of_both_releases(build: str, port: int) -> None:
    with running(build, port, (1, 3)) as cluster:

        def admin(via: int, api: str, broker: int, **body: object) -> dict[str, Any]:
            url = f"http://{cluster.address(via, 3 * cluster.n)}/v1/admin/{api}?broker={broker}"
            headers = {"Content-Type": "application/json"}
            request = urllib.request.Request(url, json.dumps(body).encode(), headers)
            with urllib.request.urlopen(request, timeout=60) as response:
                return json.load(response)

        software = {"client_software_name": "test", "client_software_version": "1"}
        for node in cluster.ports:
            found = admin(2, "api_versions", node, include_private_apis=True, **software)
            assert bool(found["private_apis"]) == (node in (2, 4))

        def drain_fields(node: int, drain: str) -> dict[str, Any]:
            request = {"include_health": True, "drain": drain, "drain_broker_id": 4}
            found = admin(1, "describe_cluster", node, **request)
            return {name: value for name, value in found.items() if name.startswith("drain_")}

        for drain in "leaders", "replicas":
            comes_to(
                lambda d=drain: (drain_fields(3, d), drain_fields(4, d)),
                lambda both: both[0]["drain_replicas"] and both[0] == both[1],
            )

        def groups(api: str, **body: object) -> list[Any]:
            parts = (admin(2, api, node, **body) for node in (2, 4))
            return [g | {"lag_ms": 0} for part in parts for g in part.get("lags", part)["groups"]]

        for group in range(8):
            cluster.call(f"consume triple --group group-{group} --exit")
        comes_to(
            lambda: (
                groups("list_group_lags", max_groups=9),
                groups("list_groups", lag_query={"max_groups": 9}),
            ),
            lambda both: both[0] and both[0] == both[1],
        )
