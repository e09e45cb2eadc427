"""The number of the console's requests does not depend on the number of groups."""

import collections
from contextlib import closing

import pytest
from console_cluster import ConsoleCluster
from console_page import Console
from harness import comes_to
from playwright.sync_api import expect
from wire_client import RETRIABLE, WireClient

RECORDS = 100
# The last groups to be created have the most lag. All others have a lag of 1.
LAGGING = {f"late-{i}": 50 + i for i in range(6)}


def api_of(url):
    return url.partition("?")[0].split("/")[-1]


def commit_all(cluster, topic, offsets):
    """Offers each commit to the brokers in turn, until the group's coordinator has taken it."""
    wire, left, node = WireClient(cluster), list(offsets), 0
    wire.retrying(lambda: wire.request("find_coordinator", 3, key="any"))
    while left:
        node, retry = node % cluster.n + 1, []
        with closing(WireClient(cluster, node).connect()) as connection:
            for first in range(0, len(left), 200):
                for group in left[first : first + 200]:
                    partition = {"partition_index": 0, "committed_offset": offsets[group]}
                    topics = [{"name": topic, "partitions": [partition]}]
                    request = {"group_id": group, "generation_id_or_member_epoch": -1}
                    connection.send("offset_commit", 5, request | {"topics": topics})
                for group in left[first : first + 200]:
                    response = connection.receive("offset_commit", 5)
                    error = response["topics"][0]["partitions"][0]["error_code"]
                    assert error in (0, *RETRIABLE)
                    retry += [group] if error else []
        left = retry


@pytest.mark.parametrize("n", [2000, pytest.param(30_000, marks=pytest.mark.slow)])
def test_pages_rank_many_groups_with_few_requests(browser, build, first_port, n):
    with ConsoleCluster(build, first_port + 300) as cluster:
        cluster.topic("events", ["x"] * RECORDS)
        lags = {f"idle-{i}": 1 for i in range(n - len(LAGGING))} | LAGGING
        commit_all(cluster, "events", {group: RECORDS - lag for group, lag in lags.items()})
        console = Console(browser, cluster.url())
        console.log_in("admin")
        requests = collections.Counter()
        console.page.on("request", lambda request: requests.update([api_of(request.url)]))

        console.open("")
        card = console.region("Groups with the most lag")
        expect(card.locator("tbody td:first-child")).to_have_text(list(LAGGING)[:0:-1])
        console.open("groups?sort=-Lag")
        console.shows(f"{n:,} total")
        expect(console.cell("late-5", "Lag")).to_have_text("55")
        console.open("topics")
        expect(console.main.locator("h1")).to_have_text("Topics")
        expect(console.cell("events", "Highest lag")).to_have_text("55")
        console.open("topics/events/groups?sort=-Lag")
        expect(console.cell("late-4", "Lag")).to_have_text("54")
        console.click("Delete topic")
        expect(console.dialog).to_contain_text(f"and {n - 10:,} more")
        console.page.context.close()

        print(requests.total(), "requests")
        assert requests["explain_group"] == 0
        # Polling depends on the elapsed time, so DescribeCluster serves as a clock.
        polls = requests["describe_cluster"]
        assert requests.total() < 50 + 10 * polls
        assert console.problems == []


def test_the_ranking_has_only_what_the_user_may_describe(cluster):
    cluster.topic("ranked-open", ["x"] * 10)
    cluster.topic("ranked-secret", ["x"] * 100)
    for group, offset in ("ranked-ours", 7), ("ranked-theirs", 0):
        cluster.commit(group, "ranked-open", offset)
        cluster.commit(group, "ranked-secret", offset)
    for resource in "topic:ranked-open", "group:ranked-ours", "cluster":
        cluster.call(f"acl allow ranker describe {resource}")
    cluster.add_user("ranker")

    def ranked(user, **query):
        body = {"lag_query": {"max_groups": 10_000, "include_topics": True} | query}
        paths = (f"/v1/admin/list_groups?broker={node}" for node in cluster.ports)
        parts = [cluster.http(path, body, user).body["lags"] for path in paths]
        return (
            {g["group_id"]: (g["topics"], g["lag"]) for part in parts for g in part["groups"]},
            max(((t["lag"], t["name"]) for part in parts for t in part["topics"]), default=None),
        )

    ours = ({"ranked-ours": (["ranked-open"], 3)}, (3, "ranked-open"))
    comes_to(lambda: ranked("ranker"), lambda got: got == ours)
    secret = {"ranked-ours": (["ranked-secret"], 93), "ranked-theirs": (["ranked-secret"], 100)}
    comes_to(
        lambda: ranked("admin", topic="ranked-secret"),
        lambda got: got == (secret, (100, "ranked-secret")),
    )
    both = (["ranked-open", "ranked-secret"], 96)
    comes_to(lambda: ranked("admin")[0].get("ranked-ours"), lambda got: got == both)
