"""The machine under the brokers: its counters, its page cache, and caps on its disk."""

import contextlib
import os
import platform
import re
import tempfile
import time
from pathlib import Path
from typing import NamedTuple

import harness

CGROUPS = Path("/sys/fs/cgroup")
SAMPLE_S = 0.1
IDLE_WAIT_S = 1.0  # a shared machine never becomes idle
IDLE_SHARE = 0.25


class Usage(NamedTuple):
    cpu: float  # seconds
    written: int  # bytes, including those that are still in the page cache
    resident: int  # bytes of the largest process
    read: int  # bytes from the device


def proc_number(file, key):
    return int(re.search(rf"^{key}:\s+(\d+)", Path("/proc", file).read_text(), re.M)[1])


def usage(pids):
    stats = [Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split() for pid in pids]
    return Usage(cpu=sum(int(s[11]) + int(s[12]) for s in stats) / os.sysconf("SC_CLK_TCK"),
                 written=sum(proc_number(f"{pid}/io", "write_bytes") for pid in pids),
                 resident=max(proc_number(f"{pid}/status", "VmRSS") for pid in pids) * 1024,
                 read=sum(proc_number(f"{pid}/io", "read_bytes") for pid in pids))


def compiler_seconds(pids):
    """The CPU time of the JVMs' compiler threads."""
    ticks = 0
    for thread in (path for pid in pids for path in Path(f"/proc/{pid}/task").glob("*/stat")):
        with contextlib.suppress(OSError):  # the thread has ended
            name, fields = thread.read_text().rsplit(")", 1)
            ticks += sum(map(int, fields.split()[11:13])) if "CompilerThre" in name else 0
    return ticks / os.sysconf("SC_CLK_TCK")


def description():
    cpus = Path("/proc/cpuinfo").read_text()
    model = re.search(r"^model name\s*: (.*)", cpus, re.M)
    name = re.sub(r"\((R|TM)\)", "", model[1]) if model else platform.machine()
    mount = harness.run(["findmnt", "-no", "FSTYPE,OPTIONS", "-T", tempfile.gettempdir()])
    kind, options = mount.decode().split()[-2:]
    return (f"{len(os.sched_getaffinity(0))} {'virtual ' if 'hypervisor' in cpus else ''}cores "
            f"({name}), {proc_number('meminfo', 'MemTotal') / 2**20:.0f} GiB of memory, "
            f"Linux {'.'.join(platform.release().split('.')[:2])} and {kind}"
            + (" with `discard`" if "discard" in options.split(",") else ""))


def disk_folder():
    """The data's disk in sysfs. Only whole disks count flushes and can be capped."""
    number = os.stat(tempfile.gettempdir()).st_dev
    folder = Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}").resolve()
    return folder.parent if (folder / "partition").exists() else folder


def device():
    """Writes, flushes and busy seconds so far; None if there is no single block device."""
    try:
        fields = [int(field) for field in (disk_folder() / "stat").read_text().split()]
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


def evict(folder, sync=True):
    """Drops the files below the folder from the page cache. Without `sync`, dirty pages stay."""
    if sync:
        os.sync()
    for parent, _, names in os.walk(folder):
        for path in filter(Path.is_file, (Path(parent, name) for name in names)):
            with contextlib.suppress(FileNotFoundError), path.open("rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def move_processes(source, destination):
    for pid in (source / "cgroup.procs").read_text().split():
        (destination / "cgroup.procs").write_text(pid)


@contextlib.contextmanager
def capped_disks(pids, rate):
    """Gives each process a cgroup that caps its reads, and separately its writes, in bytes/s."""
    harness.expect(device(), "capping the disk needs TMPDIR on a block device")
    disk = (disk_folder() / "dev").read_text().strip()
    if (CGROUPS / "blkio").exists():  # cgroup v1
        root, controller = CGROUPS / "blkio", "blkio"
        limits = {f"blkio.throttle.{way}_bps_device": f"{disk} {rate}" for way in ("read", "write")}
    else:
        root, controller = CGROUPS, ""
        limits = {"io.max": f"{disk} rbps={rate} wbps={rate}"}
        enabled = root / "cgroup.subtree_control"
        harness.expect("io" in enabled.read_text().split(),
                       f"capping the disk needs the io controller: echo +io > {enabled}")
    harness.expect(os.access(root, os.W_OK), f"capping the disk needs root, to write to {root}")
    with contextlib.ExitStack() as stack:
        for pid in pids:
            memberships = Path(f"/proc/{pid}/cgroup").read_text()
            origin = root / re.search(rf"^\d+:{controller}:/(.*)", memberships, re.M)[1]
            group = root / f"flotilla-bench-{pid}"
            group.mkdir()
            stack.callback(group.rmdir)
            stack.callback(move_processes, group, origin)
            for name, limit in limits.items():
                (group / name).write_text(limit)
            (group / "cgroup.procs").write_text(str(pid))
        yield
