"""Data directories that share a device or a file system."""

import contextlib
import re
import shutil
import subprocess

import pytest
from command_line import tool
from harness import comes_to, http_get, until
from members import TOLERATE_STALLS, Members
from small_disk import mount_small_disk
from wire_client import WireClient

SMALL = "shards=1", "wal.file.bytes=2097152", "wal.bytes.max=8388608"


def run(*words):
    return subprocess.check_output([str(word) for word in words], text=True).strip()


def loop_device(stack, image):
    with image.open("wb") as file:
        file.truncate(600 << 20)
    try:
        device = run("losetup", "--find", "--show", "--partscan", image)
    except (OSError, subprocess.CalledProcessError):
        pytest.skip("a loop device needs root")
    stack.callback(run, "losetup", "--detach", device)
    return device


def mount_new(stack, kind, device, path):
    if not shutil.which(f"mkfs.{kind}"):
        pytest.skip(f"mkfs.{kind} is not installed")
    run(f"mkfs.{kind}", "-q", device)
    path.mkdir()
    if subprocess.call(["mount", device, path]) != 0:
        pytest.skip(f"the kernel cannot mount {kind}")
    stack.callback(run, "umount", path)
    return path


def folders(stack, tmp_path):
    disk = mount_new(stack, "ext4", loop_device(stack, tmp_path / "image"), tmp_path / "disk")
    return disk / "a", disk / "b"


def subvolumes(stack, tmp_path):
    disk = mount_new(stack, "btrfs", loop_device(stack, tmp_path / "image"), tmp_path / "disk")
    for name in "ab":
        run("btrfs", "subvolume", "create", disk / name)
    return disk / "a", disk / "b"


def partitions(stack, tmp_path):
    device, sectors = loop_device(stack, tmp_path / "image"), 500_000
    for n in 1, 2:
        run("addpart", device, n, 2048 + (n - 1) * sectors, sectors)
    return [mount_new(stack, "ext4", f"{device}p{n}", tmp_path / str(n)) for n in (1, 2)]


def two_disks(stack, tmp_path):
    devices = [loop_device(stack, tmp_path / f"image-{n}") for n in (0, 1)]
    return [mount_new(stack, "btrfs", devices[n], tmp_path / str(n)) for n in (0, 1)]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("layout", "devices", "file_systems"),
    [(folders, 1, 1), (subvolumes, 1, 1), (partitions, 1, 2), (two_disks, 2, 2)],
)
def test_each_device_and_file_system_counts_once(
    build, port, tmp_path, layout, devices, file_systems
):
    with contextlib.ExitStack() as stack:
        dirs = [path / "data" for path in layout(stack, tmp_path)]
        admin = f"127.0.0.1:{port + 21}"
        settings = f"log.dirs={dirs[0]},{dirs[1]}", f"admin.listener={admin}", *SMALL
        cluster = stack.enter_context(Members(build, 1, port, settings))
        windows = re.findall(r"^flotilla_io_window_bytes\{", http_get(admin, "/metrics"), re.M)
        assert len(windows) == devices
        response = WireClient(cluster).request(
            "describe_log_dirs", 4, topics=None, mark_repeated_space=True
        )
        assert sum(not r["repeats_space"] for r in response["results"]) == file_systems
        comes_to(lambda: sum((d / "kept-space").exists() for d in dirs), file_systems.__eq__)


class TwoDirectories(Members):
    """Broker 2 has two directories on `disk`."""

    def __init__(self, build, port, disk):
        self.disk = disk
        super().__init__(build, 2, port, [TOLERATE_STALLS, *SMALL], dev=False)

    def settings(self, node):
        own = {"log.dirs": f"{self.disk}/a,{self.disk}/b"} if node == 2 else {}
        return super().settings(node) | own


@pytest.mark.slow
def test_a_drain_does_not_count_free_space_twice(build, port, tmp_path):
    with mount_small_disk(tmp_path / "disk", 100) as disk:
        with TwoDirectories(build, port, disk) as cluster:
            cluster.call("topic create orders -p 10 -r 1")
            cluster.call("partition move orders --to 1")
            cluster.fill("orders", 85)
            until(
                lambda: "space" in tool(cluster, "node drain 1 --data --dry-run").stderr,
                lambda: str(tool(cluster, "node drain 1 --data --dry-run")),
                seconds=20,
            )
            assert tool(cluster, "node drain 1 --data --no-wait").returncode != 0
