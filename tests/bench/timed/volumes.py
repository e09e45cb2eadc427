"""Journalled ext4 on loop devices with the latency of a network volume. Needs root."""

import contextlib
import mmap
import os
import statistics
import subprocess
import tempfile
import time
from pathlib import Path

import harness
from timed import plan

VOLUME_BYTES = 16 << 30  # only the blocks in use take memory
PROBES = 100
SECTOR_BYTES = 512


def call(*command):
    return harness.run([str(word) for word in command], timeout=120).decode().strip()


def stop(server):
    server.kill()
    server.wait()


@contextlib.contextmanager
def volume(build, bandwidth=0, size=VOLUME_BYTES, iops=0):
    """Yields a folder on an empty file system. Reads and writes share `bandwidth`, in bytes/s."""
    harness.expect(os.geteuid() == 0, "a slow volume needs root, to mount it")
    with contextlib.ExitStack() as stack:
        folder = Path(tempfile.mkdtemp(prefix="flotilla-bench-volume-"))
        stack.callback(folder.rmdir)
        file, mounted = folder / "device", folder / "mounted"
        file.touch()
        stack.callback(file.unlink)
        mounted.mkdir()
        stack.callback(mounted.rmdir)
        # In its own session, the server outlives Ctrl-C and can serve the unmount.
        server = subprocess.Popen(
            [Path(harness.ROOT, build, "bench", "slow_volume"), file, str(size),
             str(plan.VOLUME_DELAY_US), str(bandwidth), str(iops)],
            stdout=subprocess.PIPE, start_new_session=True, preexec_fn=harness.die_with_parent)
        stack.callback(stop, server)
        harness.expect(server.stdout.readline(), "slow_volume did not start")
        stack.callback(call, "umount", "--lazy", file)
        device = call("losetup", "--find", "--show", "--direct-io=on", file)
        stack.callback(call, "losetup", "--detach", device)
        call("mkfs.ext4", "-q", "-O", "has_journal", "-E",
             "assume_storage_prezeroed=1", device)
        call("mount", "-o", "discard", device, mounted)
        stack.callback(call, "umount", mounted)
        (mounted / "data").mkdir()
        yield mounted / "data"


def device_counters(folder):
    number = os.stat(folder).st_dev
    stat = Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}/stat")
    return [int(field) for field in stat.read_text().split()]


def transferred(folder):
    """The bytes that the folder's device has read and written."""
    counters = device_counters(folder)
    return counters[2] * SECTOR_BYTES, counters[6] * SECTOR_BYTES


@contextlib.contextmanager
def counting(cluster):
    """Yields figures that will have the mean writes and written bytes of the brokers' volumes."""

    def means():
        os.sync()
        counters = [device_counters(folder) for folder in cluster.data_folders()]
        return {"writes": statistics.mean(c[4] for c in counters),
                "bytes": statistics.mean(c[6] for c in counters) * SECTOR_BYTES}

    before, figures = means(), {}
    yield figures
    figures |= {name: count - before[name] for name, count in means().items()}


def write_latency_ms(folder):
    """The median time of a direct 4 KiB overwrite, which is one request to the device."""
    path, times = Path(folder, "..", "probe"), []
    descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_DIRECT)
    try:
        with mmap.mmap(-1, 4096) as block:
            for _ in range(PROBES):
                start = time.monotonic()
                os.pwrite(descriptor, block, 0)
                times.append(time.monotonic() - start)
    finally:
        os.close(descriptor)
    return 1000 * statistics.median(times)
