"""The command line, the metrics, the REST API and the console agree on lag and health."""

import json
import re
import time
from collections import Counter
from contextlib import ExitStack, closing, contextmanager

import pytest
from confluent_kafka import Consumer
from console_cluster import http
from harness import capture, comes_to
from playwright.sync_api import expect


def label_of(state):
    return {"gone": "No consumer", "waits": "Open transaction"}.get(state, state.title())


@contextmanager
def killed(cluster, *nodes):
    for node in nodes:
        cluster.end(node)
    try:
        yield
    finally:
        for node in nodes:
            cluster.restart(node)
        cluster.healthy()


class Situation(ExitStack):
    """A topic and a group with the same name. Each step of the table is a method."""

    def __init__(self, cluster, name):
        super().__init__()
        self.cluster, self.name, self.nodes = cluster, name, [1, 2, 3]
        self.timestamp = int(time.time() - 3600) * 1000

    def topic(self, *sizes):
        record = {"value": "x", "timestamp": self.timestamp}
        records = [record | {"partition": p} for p, n in enumerate(sizes) for _ in range(n)]
        self.cluster.topic(self.name, records, len(sizes))

    def fresh(self):
        self.timestamp += 7_200_000

    def commit(self, *offsets):
        self.cluster.commit(self.name, self.name, *offsets)

    def trim(self, offset):
        topics = [{"name": self.name, "partitions": [{"partition_index": 0, "offset": offset}]}]
        self.cluster.http("/v1/admin/delete_records", {"topics": topics, "timeout_ms": 30_000})

    def transaction(self):
        self.open_transaction().commit_transaction(60)

    def open_transaction(self):
        producer = self.cluster.open_transaction(self.name, self.name, timestamp=self.timestamp)
        self.callback(
            lambda: self.cluster.client(
                type(producer), transactional_id=self.name
            ).init_transactions(60)
        )
        return producer

    def join(self, protocol="classic"):
        consumer = self.cluster.client(
            Consumer, group_id=self.name, group_protocol=protocol, enable_auto_commit=False
        )
        self.enter_context(closing(consumer)).subscribe([self.name])
        comes_to(lambda: (consumer.poll(0.1), consumer.assignment())[1], bool)

    def join_kip848(self):
        self.join("consumer")

    def lose(self, partition):
        self.cluster.call(f"partition move {self.name}/{partition} --to 3 --wait 60")
        self.enter_context(killed(self.cluster, 3))
        self.nodes.remove(3)


def samples(cluster, nodes, pattern):
    pages = (http(cluster.address(node, 40), "/metrics").body.decode() for node in nodes)
    return re.findall(f"^flotilla_{pattern}$", "".join(pages), re.M)


def becomes(look, expected):
    comes_to(look, lambda seen: seen == expected)


def without_numbers(text):
    return re.sub(r"\d+", "N", text).lower()


# The steps, the total lag, and the state of each partition, the most urgent first.
LAGS = [
    ("trimmed", "topic 1000, commit 10, trim 900", 100, "gone"),
    ("marker", "topic 0, transaction, commit 1, join", 0, "read"),
    ("after-marker", "topic 0, transaction, commit 1, open_transaction, join", 2, "waits"),
    ("empty", "fresh, topic 5 0, commit 2, join_kip848", 3, "current read"),
    ("uncommitted", "topic 19 100, commit 0", 19, "gone unknown"),
    ("beyond", "topic 5, commit 9, join", 0, "stuck"),
    pytest.param("stalled", "topic 5, commit 1, join", 4, "stuck", marks=pytest.mark.slow),
    pytest.param(
        "offline", "topic 19 100, commit 0 0, lose 1", 19, "gone unknown", marks=pytest.mark.slow
    ),
]


@pytest.mark.parametrize(("name", "steps", "lag", "states"), LAGS)
def test_lag(console, cluster, name, steps, lag, states):
    name, states = f"lag-{name}", states.split()
    unknown = states.count("unknown")
    total = f"{lag} or more" if unknown else str(lag)
    with Situation(cluster, name) as situation:
        for step, *numbers in map(str.split, steps.split(",")):
            getattr(situation, step)(*map(int, numbers))

        group = comes_to(
            lambda: cluster.ask(f"group explain {name}"),
            lambda group: [row["state"] for row in group["offsets"]] == states,
            pause=1,
        )
        assert (group["lag"], group["unknown_partitions"]) == (lag, unknown)
        assert f"lag {total}" in cluster.call(f"group describe {name}").decode()
        why = without_numbers(group["offsets"][0]["why"])

        def rest():
            body = cluster.http(f"/v1/groups/{name}/offsets").body
            [row] = [row for row in body["offsets"] if row["partition"] == 0]
            return (
                body["lag"],
                body["unknown_partitions"],
                row["lag"],
                row["state"],
                without_numbers(row["why"]),
            )

        becomes(rest, (lag, unknown, lag, states[0], why.split(" (transactional id")[0]))

        def metric(suffix, labels=""):
            return samples(
                cluster,
                situation.nodes,
                f'group_{suffix}{{group="{name}",topic="{name}"{labels}}} (.*)',
            )

        becomes(lambda: metric("lag"), [str(lag)])
        becomes(
            lambda: [float(s) > 0 for s in metric("lag_seconds")],
            [lag > 0 and "fresh" not in steps],
        )
        becomes(
            lambda: {s: int(n) for s, n in metric("partitions", ',state="(.*)"')}, Counter(states)
        )

        console.open(f"groups?q={name}")
        expect(console.cell(name, "Lag")).to_have_text(total)
        expect(console.cell(name, "Progress")).to_have_text(label_of(states[0]))
        console.open(f"groups/{name}")
        assert why in without_numbers(console.cell(f"{name}/0", "Reason").inner_text())


def test_share_group_states(console, cluster):
    name = "lag-shared"

    def agree_on(state):
        labels = f'group="{name}",topic="{name}",state="(.*)"'
        becomes(
            lambda: [row["state"] for row in cluster.ask(f"group explain {name}")["offsets"]],
            [state],
        )
        becomes(lambda: samples(cluster, [1, 2, 3], f"group_partitions{{{labels}}} 1"), [state])
        console.open(f"groups?q={name}")
        expect(console.cell(name, "Progress")).to_have_text(label_of(state))

    Situation(cluster, name).topic(3)
    with cluster.share_consumer(name, name) as consumer:
        comes_to(lambda: len(consumer.poll(0.1)), bool)
        agree_on("slow")
    agree_on("gone")


HEALTH = [
    ((), ""),
    ((3,), "broker-down leaderless under-replicated under-min-isr"),
    pytest.param(
        (2, 3), "no-controller broker-down leaderless under-replicated", marks=pytest.mark.slow
    ),
]


@pytest.mark.parametrize(("dead", "kinds"), HEALTH)
def test_health(console, cluster, dead, kinds):
    cluster.call(f"topic create health-single-{len(dead)} -p 3 -r 1")
    cluster.call(f"topic create health-strict-{len(dead)} -r 3 --config min.insync.replicas=3")
    cluster.healthy()

    def surfaces():
        done = capture(cluster.command("cluster health -o json"), timeout=120)
        # Where the broker has only lost contact, the command adds its own connection error.
        reasons = [
            re.sub("does not respond .*", "is down", r) for r in json.loads(done.stdout)["reasons"]
        ]
        rest = cluster.http("/v1/cluster/health").body
        return [
            (done.returncode, int(bool(dead))),
            (rest["healthy"], not dead),
            ({p["kind"] for p in rest["problems"]}, set(kinds.split())),
            (set(samples(cluster, [1], 'cluster_problem{kind="(.*)"} 1')), set(kinds.split())),
            (sorted(p["reason"] for p in rest["problems"]), sorted(reasons)),
        ]

    with killed(cluster, *dead):
        comes_to(surfaces, lambda pairs: all(a == b for a, b in pairs))
        console.open("")

        def unshown():
            text = console.region("Health").inner_text().lower()
            return [
                r for r in surfaces()[-1][1] or ["the cluster is healthy"] if r.lower() not in text
            ]

        becomes(unshown, [])
        expect(console.region("Health")).to_contain_text("partition move TOPIC --factor 3")
        assert cluster.http("/v1/cluster/health").body["survives_broker_loss"] is False
        expect(console.stat("Brokers")).to_have_text(f"{3 - len(dead)} of 3")
        sidebar = console.page.get_by_role("navigation", name="Main").get_by_role(
            "link", name="Brokers"
        )
        expect(sidebar).to_have_text(f"Brokers{len(dead)} down" if dead else "Brokers")


def test_drain_obstacles(console, cluster):
    for factor in (1, 2, 3):
        cluster.call(f"topic create drain-{factor} -p 3 -r {factor}")
    cluster.healthy()
    reasons = {
        "its only replica is on a broker that is down",
        "half of its replicas are down, and a move needs a majority",
        "every other eligible broker already has a replica",
    }

    def planned():
        command = cluster.command("node drain 3 --data --dry-run -o json")
        rows = json.loads(capture(command, timeout=120).stdout)
        return [row["why"] for row in rows]

    with killed(cluster, 3):
        becomes(lambda: set(planned()), reasons)
        console.open("brokers/3")
        console.click("Drain")
        console.field("Move").select_option("replicas")
        for why, n in Counter(planned()).items():
            expect(console.dialog).to_contain_text(re.compile(f" {n} partitions?, {why}"))
        expect(console.button("Drain", console.dialog)).to_be_disabled()


def test_a_drain_preview_needs_permission(cluster):
    cluster.add_user("drain-guest")
    request = {"include_health": True, "drain": "replicas", "drain_broker_id": 1}
    body = cluster.http("/v1/admin/describe_cluster", request, user="drain-guest").body
    assert body["error"] == "CLUSTER_AUTHORIZATION_FAILED"


def test_health_names_no_topic_that_the_user_may_not_describe(cluster):
    cluster.add_user("health-guest")
    cluster.topic("health-secret")
    with killed(cluster, 3):
        becomes(
            lambda: [
                p["reason"]
                for p in cluster.http("/v1/cluster/health", user="health-guest").body["problems"]
            ],
            ["broker 3 is down"],
        )
