"""A full disk makes the cluster unhealthy for the command and for every broker."""

import contextlib
import json
import shutil
import subprocess

import pytest
from command_line import tool
from harness import comes_to, http_get
from members import TOLERATE_STALLS, Members


@pytest.mark.slow
def test_every_broker_reports_a_full_disk(build, port, tmp_path):
    def full_disks(node):
        health = json.loads(http_get(f"127.0.0.1:{port + 20 + node}", "/v1/cluster/health"))
        return [p["reason"] for p in health["problems"] if p["kind"] == "disk-full"]

    def fill():
        """The broker may be creating or removing a WAL file at the same time."""
        with contextlib.suppress(OSError), (disk / "filler").open("ab") as filler:
            filler.write(bytes(max(0, shutil.disk_usage(disk).free - 2**19)))

    def all_report(*reasons, each_time=lambda: None):
        def reports():
            each_time()
            return [full_disks(node) for node in (1, 2, 3)]

        comes_to(reports, ([[*reasons]] * 3).__eq__)

    disk, reason = tmp_path / "3", "broker 3 rejects writes because its disk is full"
    settings = TOLERATE_STALLS, f"http.listener=127.0.0.1:{port + 21}", f"log.dirs={tmp_path}/{{n}}"
    disk.mkdir()
    if subprocess.call(["mount", "-t", "tmpfs", "-o", "size=100m", "none", disk]) != 0:
        pytest.skip("mounting a tmpfs needs root")
    with contextlib.ExitStack() as stack:
        stack.callback(subprocess.call, ["umount", disk])
        cluster = stack.enter_context(Members(build, 3, port, settings))
        cluster.healthy()
        all_report(reason, each_time=fill)
        assert reason in tool(cluster, "cluster health").stdout
        (disk / "filler").unlink()
        all_report()
        cluster.healthy()
