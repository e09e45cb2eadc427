"""`debug bundle` describes every topic and group of a large cluster."""

import contextlib
import json
import tarfile

import messages
import pytest
from command_line import tool

TOPICS, GROUPS = 1100, 210  # topics: more than one batch of `topic describe`


@pytest.mark.slow
def test_bundle_describes_all_topics_and_groups(start_cluster, tmp_path):
    cluster = start_cluster(
        1, "offsets.topic.replication.factor=1", "offsets.topic.num.partitions=1"
    )
    topics = ["t%04d" % i for i in range(TOPICS)]
    groups = ["g%03d" % i for i in range(GROUPS)]
    with contextlib.closing(messages.Connection("127.0.0.1", cluster.port, messages.load())) as c:
        new = [{"name": t, "num_partitions": 1, "replication_factor": 1} for t in topics]
        c.ask("create_topics", 4, {"topics": new, "timeout_ms": 60000})
        cluster.call("produce t1099", stdin=b"a\nb\n")
        cluster.call("topic alter t1099 -c retention.ms=123456")
        cluster.call("group reset-offsets g000 --topic t1099 --to beginning --yes")
        offsets = [{"name": "t1099", "partitions": [{"committed_offset": 1}]}]
        for group in groups:
            c.ask("offset_commit", 5, {"group_id": group, "topics": offsets})

    path = tmp_path / "bundle.tar.gz"
    done = tool(cluster, "debug bundle --wait 100 -o %s" % path)
    assert done.returncode == 0, done.stderr
    assert "described" not in done.stderr

    def described(kind):
        with tarfile.open(path) as archive:
            lines = archive.extractfile("flotilla-debug/cluster/%ss-described.json" % kind)
            return {row[kind]: row for row in map(json.loads, lines)}

    assert list(described("topic")) == ["__consumer_offsets", *topics]
    assert described("topic")["t1099"] == cluster.ask("topic describe t1099")
    assert {name: row["lag"] for name, row in described("group").items()} == dict.fromkeys(
        groups, 1
    )
