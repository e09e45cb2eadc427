"""Background work passes through its device's scheduler, which counts it."""

import os
import re
import signal
from pathlib import Path

from harness import http_get, until
from members import TOLERATE_STALLS, Members

MB = 1_000_000


class TwoDirectories(Members):
    """Both directories of each broker are on one device."""

    ports_per_broker = 3

    def settings(self, node):
        return super().settings(node) | {
            "admin.listener": self.address(node, 2 * self.n),
            "log.dirs": f"{self.path(node, 'data')},{self.path(node, 'second')}",
        }

    def io(self, node, metric, io_class=None):
        labels = re.escape(f'directory="{self.path(node, "data")}"')
        labels += f',class="{io_class}"' if io_class else ""
        page = http_get(self.address(node, 2 * self.n), "/metrics")
        assert self.path(node, "second") not in "".join(re.findall(r"(?m)^flotilla_io_.*", page))
        return float(re.search(rf"(?m)^flotilla_io_{metric}{{{labels}}} (\S+)", page)[1])


def test_each_class_is_counted(build, first_port):
    settings = [TOLERATE_STALLS, "settle.interval.ms=100", "log.buffer.bytes=4194304",
                "log.scrub.interval.ms=0", "log.scrub.max.bytes.per.second=100000000",
                "log.retention.check.interval.ms=200", "read.cache.writes=false",
                "read.cache.replay.bytes=0"]
    with TwoDirectories(build, 3, first_port, settings, dev=False) as c:
        c.call("topic create t -p 1 -r 3 -c segment.bytes=2000000")
        c.healthy()
        c.end(3, signal.SIGTERM)
        lines = b"".join(b"k:%09999d\n" % i for i in range(2000))
        c.call("produce t --key-separator :", stdin=lines)
        assert 20 * MB < c.io(1, "bytes_total", "commit") < 40 * MB
        assert c.io(1, "bytes_total", "copy") == 0
        c.restart(3)
        c.wait_ready(3)
        c.healthy()
        assert c.io(3, "bytes_total", "copy") > 15 * MB
        assert c.io(1, "bytes_total", "copy") + c.io(2, "bytes_total", "copy") > 15 * MB
        assert c.io(3, "steps_total", "copy") >= 15
        assert c.io(3, "wait_seconds_total", "copy") > 0
        assert c.io(3, "window_bytes") > 0
        until(lambda: c.io(3, "bytes_total", "scrub") > 20 * MB, c.logs)

        c.call("partition move t/0 --to 3 --yes")
        for segment in Path(c.path(3, "")).glob("*/partitions/t-0.*/*.log"):
            with segment.open("rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        assert c.call("consume t --exit") == lines.replace(b"k:", b"")
        page = http_get(c.address(3, 2 * c.n), "/metrics")
        uncached = int(re.search(r'segment_read_bytes_total{source="device"} (\d+)', page)[1])
        assert c.io(3, "bytes_total", "consume") >= uncached / 2  # 0 on tmpfs

        c.call("topic alter t -c cleanup.policy=compact")
        until(lambda: c.io(3, "bytes_total", "compact") > 15 * MB, c.logs)
