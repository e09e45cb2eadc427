"""Erasure on a small volume never takes the space that clients need."""

import os
import re

import pytest
from harness import comes_to, http_get, until
from members import Members
from small_disk import mount_small_disk

RECORDS = 600  # of 100 kB


@pytest.mark.slow
def test_a_trim_does_not_fill_the_disk(build, port, tmp_path):
    def metric(name):
        page = http_get(f"127.0.0.1:{port + 21}", "/metrics")
        return float(re.search(rf"^flotilla_disk_{name} (\S+)", page, re.MULTILINE)[1])

    settings = (
        f"log.dirs={tmp_path}/disk",
        f"admin.listener=127.0.0.1:{port + 21}",
        "log.erase.interval.ms=1000",
        "log.retention.check.interval.ms=200",
        "topic.delete.grace.ms=3600000",
        "shards=1",
        "wal.file.bytes=2097152",
        "wal.bytes.max=8388608",
    )
    with mount_small_disk(tmp_path / "disk", 120), Members(build, 1, port, settings) as cluster:
        for topic in "large", "other", "deleted":
            cluster.call(f"topic create {topic} -p 1")
        cluster.call("produce deleted", stdin=b"kept\n")
        cluster.call("topic delete deleted --yes")
        lines = b"".join(os.urandom(50_000).hex().encode() + b"\n" for _ in range(RECORDS))
        cluster.call("produce large", stdin=lines)

        cluster.call("topic trim large --before 10 --yes")
        until(lambda: re.search("waits for disk space|no space", cluster.whole_log()), cluster.logs)
        assert "no space" not in cluster.whole_log()
        assert metric("waiting_jobs") == 1
        assert metric("waiting_bytes") == pytest.approx((RECORDS - 10) * 100_000, rel=0.03)
        cluster.call("produce other", stdin=b"written\n")

        cluster.call(f"topic trim large --before {RECORDS - 10} --yes")
        comes_to(lambda: metric("available_bytes"), lambda free: free > 90e6)
        assert metric("waiting_jobs") == metric("reserved_bytes") == 0
        assert cluster.call("consume large -o beginning -e").split() == lines.split()[-10:]
        assert [t["topic"] for t in cluster.ask("topic list --deleted")] == ["deleted"]
        assert cluster.whole_log().count("waits for disk space") == 1
        assert "disk is full" not in cluster.whole_log()
