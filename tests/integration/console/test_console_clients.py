"""The clients of topics in the command, REST, previews and the console, and who may see them."""

import json
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
from command_line import tool
from confluent_kafka import Producer
from console_cluster import ConsoleCluster
from console_page import Console
from harness import comes_to
from playwright.sync_api import expect

HOSTILE = "<img src=x onerror=alert(1)>\x1b[2J"


def write(cluster: ConsoleCluster, user: str, topic: str, client_id: str) -> None:
    settings = {"client.id": client_id, "acks": 1, "log_level": 0}
    producer = Producer(cluster.login(user) | settings)
    producer.produce(topic, b"x")
    assert producer.flush(60) == 0


def rows(cluster: ConsoleCluster, topic: str) -> list[tuple[str, str, str]]:
    found = cluster.ask(f"topic clients {topic}")["clients"]
    return [(row["role"], row["user"], row["client_id"]) for row in found]


def affected(found: Any) -> set[str]:
    """The client ids anywhere in a JSON value."""
    if isinstance(found, dict):
        return {found["client_id"]} if "client_id" in found else affected(list(found.values()))
    return set().union(*map(affected, found)) if isinstance(found, list) else set()


@pytest.fixture(scope="module", autouse=True)
def _used(cluster: ConsoleCluster) -> Iterator[None]:
    topics, users = ("tc.a", "tc.b", "tc.c"), ("tc-shop", "tc-viewer")
    acls = [
        "tc-shop write topic:tc.a",
        "tc-shop write topic:tc.b",
        "tc-shop all topic:tc.b",
        "tc-viewer describe topic:tc.a",
        "tc-viewer describe cluster",
        "tc-viewer describe-configs cluster",
    ]
    for topic in topics:
        cluster.topic(topic)
    for acl in acls:
        cluster.call(f"acl allow {acl}")
    for user in users:
        cluster.add_user(user)
    write(cluster, "tc-shop", "tc.a", HOSTILE)
    write(cluster, "tc-shop", "tc.b", "second")
    write(cluster, "tc-viewer", "tc.a", "script")
    yield
    for acl in acls:
        tool(cluster, f"acl remove {acl}")
    for user in users:
        cluster.call(f"user delete {user} --yes")
    cluster.call(f"topic delete {' '.join(topics)} --yes --now")


def test_each_client_is_listed_under_its_topic(cluster: ConsoleCluster) -> None:
    assert rows(cluster, "tc.a") == [
        ("writes", "tc-shop", HOSTILE),
        ("denied", "tc-viewer", "script"),
    ]
    table = tool(cluster, "topic clients tc.a").stdout
    assert "acks=1, not idempotent" in table
    assert "Complete since" in table
    assert "\x1b" not in table
    assert tool(cluster, "topic clients tc.none").returncode == 3

    assert cluster.http("/v1/topics/tc.c/records", {"records": [{"value": "x"}]}).status == 200
    read = "/v1/topics/tc.c/records?from=earliest&limit=1"
    assert cluster.http(read, X_Requested_With="flotilla-console").status == 200
    with closing(cluster.share_consumer("tc", "tc.c")) as consumer:
        comes_to(lambda: consumer.poll(0.5), bool)
    assert rows(cluster, "tc.c") == [
        ("writes", "admin", "flotilla-http"),
        ("reads", "ANONYMOUS", "worker"),
        ("console", "admin", "flotilla-http"),
    ]
    assert [row["records"] for row in cluster.ask("topic clients tc.c")["clients"]] == [1, 1, 1]
    for line in "group delete tc", "topic delete dlq.tc --now":
        tool(cluster, f"{line} --yes")


def test_a_limited_user_sees_no_other_topic(cluster: ConsoleCluster) -> None:
    def get(topic: str, user: str) -> Any:
        return cluster.http(f"/v1/topics/{topic}/clients", user=user)

    assert affected(get("tc.a", "tc-viewer").body) == {HOSTILE, "script"}
    assert affected(get("tc.b", "tc-shop").body) == {"second"}  # it has all permissions there
    assert (get("tc.b", "tc-viewer").status, get("tc.a", "tc-shop").status) == (403, 403)
    every = cluster.http("/v1/admin/describe_topic_usage", {"include_clients": True}, "tc-viewer")
    assert {row["topic"] for row in every.body["clients"]} == {"tc.a"}
    deletion = {
        "changes": [{"operation": "delete-user", "name": "tc-shop"}],
        "include_clients": True,
    }
    assert affected(cluster.http("/v1/admin/preview_changes", deletion, "tc-viewer").body) == {
        HOSTILE
    }
    preview = cluster.http("/v1/admin/preview_changes", deletion, "tc-shop").body
    assert affected(preview) == {"second"}
    assert "hidden from this user" in preview["clients_gap"]


def test_commands_say_what_is_hidden_from_a_team(cluster: ConsoleCluster, tmp_path: Path) -> None:
    config = tmp_path / "shop.properties"
    config.write_text("".join(f"{k}={v}\n" for k, v in cluster.login("tc-shop").items()))

    def as_team(line: str) -> str:
        servers = cluster.login("tc-shop")["bootstrap.servers"]
        return tool(cluster, f"{line} -b {servers} --command-config {config}").stderr

    assert "Only transactions that this user may describe" in as_team("txn list")
    assert "Only transactions" not in tool(cluster, "txn list").stderr
    assert "Only the topics that this user may see" in as_team("topic clients")
    assert "`describe-configs` on the topic" in as_team("topic clients tc.a")
    cluster.call("acl allow tc-shop all group:tc-own")
    cluster.call("group reset-offsets tc-own --topic tc.c --to earliest --yes")
    for line in "group describe tc-own", "group delete tc-own --dry-run":
        assert "Only topics that this user may describe" in as_team(line)
    cluster.call("group delete tc-own --yes")
    cluster.call("acl remove tc-shop all group:tc-own")


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("topic delete tc.a", {HOSTILE}),
        ("user delete tc-shop", {HOSTILE, "second"}),
        ("acl remove tc-shop write topic:tc.a", {HOSTILE}),
        ("acl remove tc-shop write topic:tc.b", set()),
        ("acl deny tc-shop write topic:tc.b", {"second"}),
        ("apply -f - --prune topics --prefix tc.b", {"second"}),
    ],
)
def test_previews_name_the_clients(cluster: ConsoleCluster, line: str, expected: set[str]) -> None:
    done = tool(cluster, f"{line} --dry-run -o json --wait 100", "topics: []")
    assert done.returncode == 0, done.stderr
    assert affected(json.loads(done.stdout)) == expected
    assert done.stderr.count("Affected client") == len(expected)
    assert "\x1b" not in done.stderr
    assert len(cluster.ask("acl list --user tc-shop")) == 3


def test_the_console_shows_names_as_text(console: Console) -> None:
    console.open("topics/tc.a/clients")
    console.shows("<img src=x onerror=alert(1)>")
    console.shows("acks=1, not idempotent")
    console.click("Delete topic")
    expect(console.dialog).to_contain_text("This affects 1 client of the last hour.")
    expect(console.page.locator("img[src=x]")).to_have_count(0)


def test_an_owner_sees_its_clients_and_that_groups_are_hidden(visitor: Console) -> None:
    console = visitor
    console.log_in("tc-shop")
    console.open("topics/tc.b/clients")
    console.shows("second")
    console.click("Delete topic")
    expect(console.dialog).to_contain_text("unknown (some groups are hidden from you)")
    expect(console.dialog).to_contain_text("This affects 1 client of the last hour.")
    console.open("topics/tc.b/groups")
    console.shows("No groups that you may see")
