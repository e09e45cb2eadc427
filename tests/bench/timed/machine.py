"""Counters of the disk that holds the brokers' data, and waiting for an idle machine."""

import os
import tempfile
import time
from pathlib import Path

SAMPLE_S = 0.1
IDLE_WAIT_S = 1.0  # a shared machine never becomes idle
IDLE_SHARE = 0.25


def device():
    """Writes, flushes and busy seconds so far; None if there is no single block device."""
    number = os.stat(tempfile.gettempdir()).st_dev
    folder = Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}").resolve()
    if (folder / "partition").exists():  # only whole disks count flushes
        folder = folder.parent
    try:
        fields = [int(field) for field in (folder / "stat").read_text().split()]
        return {"writes": fields[4], "flushes": fields[15], "busy": fields[9] / 1000}
    except (OSError, IndexError):
        return None


def busy_seconds():
    """Of all cores and the disk together."""
    ticks = Path("/proc/stat").read_text().split()[1:4]
    return sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK") + (device() or {"busy": 0})["busy"]


def wait_until_idle():
    """Keeps the dirty pages, discards and JIT compilation of one run out of the next."""
    os.sync()
    deadline = time.monotonic() + IDLE_WAIT_S
    while time.monotonic() < deadline:
        before = busy_seconds()
        time.sleep(SAMPLE_S)
        if busy_seconds() - before < SAMPLE_S * IDLE_SHARE:
            return
