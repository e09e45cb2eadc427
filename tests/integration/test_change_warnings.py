"""Commands say what a change would delete or expose."""

import contextlib
import json
import os
import signal
import time

import pytest
from command_line import tool
from harness import ROOT, comes_to
from members import TOLERATE_STALLS, Members
from release import release

DAY_MS = 86_400_000
AUTHORIZER = [
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users=User:ANONYMOUS",
]


def warnings(cluster, line):
    done = tool(cluster, f"{line} --wait 100")
    assert done.returncode == 0, done.stderr
    return done.stderr


def risks(cluster, line):
    rows = cluster.ask(f"{line} --wait 100")
    return [(risk["kind"], risk["name"]) for row in rows for risk in row.get("risks", [])]


def rejected_risks(cluster, text, options=""):
    done = tool(cluster, f"apply -f - -o json --wait 100 {options}", text)
    assert done.returncode == 4, done.stderr
    assert "--yes" in done.stderr
    changes = json.loads(done.stdout)["changes"]
    return [risk for change in changes for risk in change.get("risks", [])]


def kinds(found):
    return [risk["kind"] for risk in found]


def schedule_jobs(cluster, count):
    cluster.call("topic create jobs -p 1")
    cluster.call("config set --group w share.delivery.time.header=at")
    cluster.call("group reset-offsets w --share -t jobs --to beginning -y")
    due = int(time.time() * 1000) + DAY_MS
    cluster.call(f"produce jobs -H at={due}", stdin=b"job\n" * count)
    comes_to(
        lambda: cluster.ask("group explain w")["offsets"][0], lambda row: row["waiting"] == count
    )


@pytest.fixture(params=["broker", pytest.param("command", marks=pytest.mark.slow)])
def start_cluster(request, build, port):
    """With brokers of release 0.5.0, the command computes the preview."""
    brokers = build if request.param == "broker" else release(build, "0.5.0")
    with contextlib.ExitStack() as stack:

        def start(n, *settings):
            cluster = stack.enter_context(Members(brokers, n, port, settings))
            cluster.binary = os.path.join(ROOT, build, "flotilla")
            return cluster

        yield start


def test_a_shorter_default_names_the_topics_that_inherit_it(start_cluster):
    cluster = start_cluster(1, "log.retention.hours=48")
    cluster.call("topic create plain -p 1")
    cluster.call("topic create own -p 1 -c retention.ms=-1")
    cluster.call("topic create table -p 1 -c cleanup.policy=compact")
    for line in "config set", "config set --node 1":
        shorter = f"{line} log.retention.ms={DAY_MS} --dry-run"
        assert "Topic plain: Records older than 1 day will" in warnings(cluster, shorter)
        assert risks(cluster, shorter) == [("records", "plain")]
    assert "Topic own: Records older than 2 days" in warnings(
        cluster, "topic alter own --unset retention.ms --dry-run"
    )
    assert warnings(cluster, "config set log.retention.ms=-1") == ""
    assert "Topic plain" in warnings(cluster, "config set --unset log.retention.ms")
    assert risks(cluster, "config set log.cleaner.delete.retention.ms=1") == [("records", "table")]
    cluster.call("topic delete plain --yes")
    assert "topics that use the default" in warnings(cluster, "config set log.retention.ms=1")


def test_removing_an_override_considers_the_default_of_every_broker(start_cluster):
    cluster = start_cluster(3, TOLERATE_STALLS)
    cluster.call(f"topic create t -p 1 -c retention.ms={DAY_MS}")
    cluster.call("config set --node 2 log.retention.ms=1000")
    unset = f"topic alter t --unset retention.ms --dry-run -b {cluster.address(1)}"
    comes_to(lambda: tool(cluster, unset).stderr, lambda text: "older than 1 second" in text)


@pytest.mark.slow
def test_a_change_that_cannot_be_checked_needs_confirmation(start_cluster):
    cluster = start_cluster(3, TOLERATE_STALLS)
    cluster.call("topic create t -p 1")
    cluster.call("group reset-offsets w --share -t t --to beginning -y")
    cluster.kill(3, signal.SIGSTOP)
    try:
        [risk] = rejected_risks(
            cluster, "topics: [{name: t, partitions: 2}]", f"-b {cluster.address(1)}"
        )
    finally:
        cluster.kill(3, signal.SIGCONT)
    assert "could not be checked" in risk["message"]


def test_disabling_tiered_storage_needs_confirmation(start_cluster, tmp_path):
    cluster = start_cluster(1, f"tier.url=file://{tmp_path}")
    cluster.call(
        "topic create t -c remote.storage.enable=true -c remote.log.delete.on.disable=true"
    )
    text = "topics: [{name: t, config: {remote.log.delete.on.disable: true, %s}}]"
    assert kinds(rejected_risks(cluster, text % "remote.storage.enable: false")) == ["history"]
    assert kinds(rejected_risks(cluster, text % "", "--prune settings --all")) == ["history"]
    assert risks(cluster, "topic alter t -c remote.storage.enable=false") == [("history", "t")]


def test_pruning_acls_that_grants_access_needs_confirmation(start_cluster):
    cluster = start_cluster(1, *AUTHORIZER, "allow.everyone.if.no.acl.found=true")
    ann = "{user: ann, topic: pay, operations: read}"
    bob = "{user: bob, topic: pay, operations: read}"
    deny = "{user: eve, topic: pay, operations: read, permission: deny}"
    cluster.call("apply -f -", stdin=f"acls: [{ann}, {bob}, {deny}]".encode())
    prune = "--prune acls --all"
    cluster.call(f"apply -f - {prune}", stdin=f"acls: [{ann}, {deny}]".encode())
    [risk] = rejected_risks(cluster, f"acls: [{ann}]", prune)
    assert "Deny" in risk["message"]
    assert "Removing a Deny" in warnings(cluster, "acl remove eve read topic:pay")
    [risk] = rejected_risks(cluster, "acls: []", prune)
    assert "every user" in risk["message"]
    assert risks(cluster, "acl remove ann read topic:pay") == [("access", "")]


def test_settings_that_drop_pending_jobs_say_so(start_cluster):
    cluster = start_cluster(1)
    schedule_jobs(cluster, 5)
    lost = "Share group w can lose up to 5 pending jobs in topic jobs"
    for line in [
        "topic alter jobs -c retention.ms=1000",
        "config set log.retention.bytes=1000",
        "config set --group w share.delivery.count.limit=2",
    ]:
        assert lost in warnings(cluster, f"{line} --dry-run")
    assert warnings(cluster, "config set --group idle share.delivery.count.limit=2") == ""
    text = "topics: [{name: jobs, config: {retention.ms: 1000}}]"
    assert kinds(rejected_risks(cluster, text)) == ["records", "jobs"]


def test_deletions_that_drop_pending_jobs_say_so(start_cluster):
    cluster = start_cluster(1)
    schedule_jobs(cluster, 5)
    for line, count, name in [
        ("topic trim jobs --before 2", 2, "jobs"),
        ("topic trim jobs --before end", 5, "jobs"),
        ("group reset-offsets w --to 3", 3, "w"),
        ("group delete-offsets w -t jobs", 5, "w"),
        ("group delete w", 5, "w"),
        ("topic delete jobs", 5, "jobs"),
    ]:
        assert f"up to {count} pending jobs" in warnings(cluster, f"{line} --dry-run")
        assert risks(cluster, f"{line} --dry-run") == [("jobs", name)]
    assert warnings(cluster, "topic trim jobs --before 0 --dry-run") == ""
    assert tool(cluster, "topic trim jobs --before 2").returncode == 4
    assert "up to 2 pending jobs" in warnings(cluster, "topic trim jobs --before 2 --yes")


def test_a_link_reports_differing_defaults_until_they_are_aligned(start_cluster, build, port):
    cluster = start_cluster(1)
    align = f"config set log.retention.ms={30 * DAY_MS}"
    with Members(build, 1, port + 20) as source:
        source.call(align)
        source.call("topic create orders -p 1")
        create = (
            f"link create old --from {source.bootstrap} --topics orders -c sync.interval.ms=500"
        )
        for line in create, "link status old", "link promote old --dry-run -o json":
            text = warnings(cluster, line)
            assert f"`flotilla {align}`" in text
            assert "Records older than 7 days will be deleted" in text
        cluster.call(align)
        comes_to(lambda: warnings(cluster, "link status old"), lambda text: text == "")


def test_a_new_default_names_the_topics_that_can_be_undeleted(start_cluster):
    cluster = start_cluster(1, "topic.delete.grace.ms=3600000")
    for name in "live", "gone":
        cluster.call(f"topic create {name} -p 1")
    cluster.call("topic delete gone --yes")
    shorter = "config set log.retention.ms=1000 --dry-run"
    assert risks(cluster, shorter) == [("records", "live"), ("records", "gone")]
    assert "Deleted topic gone: Records older than 1 second" in warnings(cluster, shorter)


def test_disabling_tiered_storage_warns_of_a_default_that_compacts(start_cluster, tmp_path):
    cluster = start_cluster(1, f"tier.url=file://{tmp_path}", "log.cleanup.policy=compact")
    cluster.call("config set log.cleanup.policy=delete")
    cluster.call("topic create t -c remote.storage.enable=true")
    cluster.call("config set --unset log.cleanup.policy")
    off = "topic alter t -c remote.storage.enable=false -c remote.log.delete.on.disable=true"
    assert risks(cluster, off) == [("history", "t"), ("records", "t")]
