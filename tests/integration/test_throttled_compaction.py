"""A compacted topic is written faster than its move may copy it."""

import os
import signal
from contextlib import suppress
from pathlib import Path

from harness import Failed, comes_to
from links.link_clusters import Site

MIB = 1 << 20


def test_compaction_continues_during_a_throttled_move(build, port):
    def stored(node):
        total = 0
        for file in Path(c.path(node, "data")).glob("partitions/t-0.*/*.log"):
            with suppress(FileNotFoundError):
                total += file.stat().st_size
        return total

    def overwrite_all_keys(times):
        for _ in range(times):
            table.update({b"%d" % key: os.urandom(50000) for key in range(120)})
            c.write("t", [{"key": key, "value": value} for key, value in table.items()])

    def is_compacted(node):
        """Compaction waits for the copy once the producer stops, so keep writing until then."""
        with suppress(Failed):
            return comes_to(lambda: stored(node), lambda size: size < 16 * MIB, seconds=5)
        overwrite_all_keys(1)
        return False

    table = {}
    with Site(build, 3, port, "log.retention.check.interval.ms=200") as c:
        c.topic("t", options=f"-p 1 -r 1 -c cleanup.policy=compact -c segment.bytes={MIB}")
        (source,) = c.replicas("t")[0]
        target = source % 3 + 1
        overwrite_all_keys(1)
        c.end(source, signal.SIGTERM)  # empties the log buffer, so that the move copies segments
        c.restart(source)
        c.healthy()
        c.run("plan limit 100KB --yes")
        c.run(f"partition move t --to {target} --no-wait --yes")
        comes_to(c.whole_log, lambda log: "state transfer started" in log)

        overwrite_all_keys(6)
        comes_to(lambda: is_compacted(source), bool)
        assert c.json("partition moves")

        c.run("plan limit 100MB --yes")
        comes_to(lambda: c.replicas("t"), lambda replicas: replicas == [[target]])
        assert {record[1]: record[2] for record in c.read("t")} == table
