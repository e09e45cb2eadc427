"""What a backup reports to its user and to the audit log."""

import json
import re

import pytest
from backup_cluster import RESTORE_RECORDS, TIMEOUT, Once, backup, producer, read, write
from command_line import tool
from harness import comes_to

pytestmark = pytest.mark.slow


def test_a_topic_is_left_out_until_its_restore_is_finished(cluster, tmp_path):
    cluster.call("topic create data -p 1 -r 3")
    write(producer(cluster), "data", [("key", "value")])
    backup(cluster, "create", tmp_path)
    restore = ("restore", tmp_path, "--snapshot", 1, "--topic", "data", "--as", "copy")

    def kill():
        cluster.process.kill()

    cluster.stepped(Once(RESTORE_RECORDS, kill), *restore, status=-9)
    done = tool(cluster, f"backup create {tmp_path} -o json --wait {TIMEOUT}")
    assert done.returncode == 5, done.stderr
    assert done.stderr.count("Topic copy is not in this snapshot") == 1
    result = json.loads(done.stdout)
    assert (result["topics"], result["skipped_topics"]) == (1, ["copy"])
    backup(cluster, "verify", tmp_path)
    again = ("restore", tmp_path, "--topic", "copy", "--as", "again")
    backup(cluster, *again, status=3)
    prune = ("prune", tmp_path, "--keep", 1, "--yes")
    assert "were being restored" in backup(cluster, *prune, status=4)

    backup(cluster, *restore)
    assert backup(cluster, "create", tmp_path)["skipped_topics"] == []
    backup(cluster, *prune)
    backup(cluster, *again)
    assert read(cluster, "again") == read(cluster, "data") != {}


def test_a_hold_of_commits_is_audited(cluster, tmp_path):
    def holds():
        return [event for event in cluster.ask("audit") if event["action"] == "hold-commits"]

    backup(cluster, "create", tmp_path)
    for event in comes_to(holds, bool, TIMEOUT):
        assert event["user"].removeprefix("User:") == "ANONYMOUS"
        assert re.fullmatch(r"hold=\S{22} max_ms=[1-9]\d* partitions=[1-9]\d*", event["detail"])
