"""A group's position is restored together with its settings."""

from backup_cluster import backup
from command_line import tool

QUEUE = "share.ordering=key errors.deadletterqueue.topic.name=dlq.workers"


def settings(cluster, group):
    return cluster.ask(f"config get -g {group}")


def test_one_topic_brings_the_settings_of_its_groups(new_cluster, tmp_path):
    old, new = new_cluster(1), new_cluster(1)
    old.call("topic create jobs -p 1")
    old.call("produce jobs", stdin=b"a\nb\n")
    for group in "workers", "tuned", "unrelated":
        old.call(f"config set -g {group} {QUEUE}")
    for group in "workers", "tuned":
        old.call(f"group reset-offsets {group} --share -t jobs --to 1 --yes")
    old.call("config set -g readers consumer.session.timeout.ms=50000")
    old.call("group reset-offsets readers -t jobs --to 1 --yes")
    old.call("topic create mail -p 1")
    old.call(f"config set -g senders {QUEUE}")
    old.call("group reset-offsets senders --share -t mail --to 0 --yes")
    backup(old, "create", tmp_path)
    new.call("config set -g tuned share.retry.backoff.ms=5")
    before = {group: settings(new, group) for group in ("tuned", "unrelated")}

    for more in "--as jobs-before", "":
        done = tool(new, f"backup restore {tmp_path} --topic jobs {more}")
        assert done.returncode == 0, done.stderr
        for group in "workers", "readers":
            assert settings(new, group) == settings(old, group)
        assert {group: settings(new, group) for group in before} == before
        assert "topic dlq.workers, which this cluster lacks" in done.stderr
    assert new.call("consume jobs --share -g workers -n 1") == b"b\n"

    (advice,) = (line for line in done.stderr.splitlines() if "keeps its own" in line)
    new.call(advice.split("`")[1].removeprefix("flotilla "))
    assert b"key" in new.call("config get -g tuned share.ordering").split()

    assert "the other topics that they read: senders." in done.stderr
    (advice,) = (line for line in done.stderr.splitlines() if "has no offsets" in line)
    new.call(advice.split("`")[1].removeprefix("flotilla "))
    assert settings(new, "unrelated") == settings(old, "unrelated")
