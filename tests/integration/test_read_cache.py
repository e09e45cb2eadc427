"""Consumers that lag are served from the real page cache, also after a failover."""

import os
import re
from pathlib import Path

import pytest
from links.link_clusters import Site

MB = 1_000_000


@pytest.mark.slow
def test_a_backlog_is_read_from_the_device_at_most_once(build, port):
    def device_bytes(nodes):
        counters = (Path(f"/proc/{c.pid(node)}/io").read_text() for node in nodes)
        return sum(int(re.search(r"read_bytes: (\d+)", text)[1]) for text in counters)

    def read_backlog(nodes):
        before = device_bytes(nodes)
        assert c.values("t") == values
        return device_bytes(nodes) - before

    values = [os.urandom(100_000) for _ in range(1000)]
    with Site(build, 3, port, "log.scrub.max.bytes.per.second=0") as c:
        c.topic("t", values, "-p 1 -r 3")
        assert read_backlog([1, 2, 3]) < 10 * MB

        leader = c.partitions("t")[0]["leader"]
        c.end(leader)
        survivors = {1, 2, 3} - {leader}
        if read_backlog(survivors) == 0:
            pytest.skip("this file system has no device, or no direct I/O")
        assert read_backlog(survivors) < 10 * MB
