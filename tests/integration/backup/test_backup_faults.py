"""Killed brokers and commands, corrupt files, full disks and unusual directories."""

import os
import shutil
import signal
import subprocess

import pytest
from backup_cluster import (
    FETCH,
    OFFSET_COMMIT,
    RESTORE_RECORDS,
    TIMEOUT,
    Once,
    backup,
    commit,
    committed,
    producer,
    read,
    write,
)
from command_line import tool

AS_COPY = ("--topic", "data", "--as", "copy")


def fill(cluster, kilobytes):
    """Writes so much to each of three partitions, and returns all records."""
    cluster.call("topic create data -p 3 -r 3 --if-not-exists")
    client = producer(cluster)
    for partition in range(3):
        pairs = [("key", os.urandom(50 * kilobytes)) for _ in range(20)]
        write(client, "data", pairs, partition)
    return read(cluster, "data")


def has_records(request):
    return len(request) > 100_000


def test_a_broker_is_killed_during_backup_and_restore(cluster, tmp_path):
    records = fill(cluster, 3000)
    cluster.stepped(Once(FETCH, lambda: cluster.end(1), 2), "create", tmp_path)
    cluster.restart(1)
    cluster.healthy()

    def kill_a_leader():
        cluster.end(cluster.partitions("copy")[0]["leader"])

    hook = Once(RESTORE_RECORDS, kill_a_leader, 2, has_records)
    cluster.stepped(hook, "restore", tmp_path, *AS_COPY)
    assert read(cluster, "copy") == records


def test_killed_commands_resume(cluster, tmp_path):
    records = fill(cluster, 3000)
    commit(cluster, "resumed", "data", 7)

    def kill():
        cluster.process.kill()

    def interrupt():
        assert "Another" in backup(cluster, "create", tmp_path, status=4)
        cluster.process.terminate()

    assert "resume" in cluster.stepped(Once(FETCH, interrupt), "create", tmp_path, status=1)
    cluster.stepped(Once(FETCH, kill, 3), "create", tmp_path, status=-9)
    assert "no complete snapshot" in backup(cluster, "restore", tmp_path, status=3)
    for file in tmp_path.glob("data/*/*"):
        with file.open("ab") as torn:
            torn.write(b"written after the checkpoint")
    result = backup(cluster, "create", tmp_path)
    assert result["copied_bytes"] < result["bytes"]
    assert sum(file.stat().st_size for file in tmp_path.glob("data/*/*")) == result["bytes"]

    for hook in (Once(RESTORE_RECORDS, kill, 2, has_records), Once(OFFSET_COMMIT, kill)):
        cluster.stepped(hook, "restore", tmp_path, *AS_COPY, status=-9)
        assert "POLICY_VIOLATION" in tool(cluster, "produce copy", "too early\n").stderr
    requests = []
    cluster.stepped(lambda _, request: requests.append(request), "restore", tmp_path, *AS_COPY)
    assert not any(map(has_records, requests))
    assert read(cluster, "copy") == records
    assert committed(cluster, "resumed", "copy").offset == 7


def flipped(data, at):
    return data[:at] + bytes([data[at] ^ 1]) + data[at + 1 :]


def test_corruption_is_found_and_never_restored(cluster, tmp_path):
    records = fill(cluster, 10)
    backup(cluster, "create", tmp_path)
    data = max(tmp_path.glob("data/*/*"), key=lambda file: file.stat().st_size)
    for file in (*tmp_path.glob("snapshots/*"), data):
        good = file.read_bytes()
        # A batch's own checksum does not cover its first 17 bytes.
        changed = [flipped(good, at) for at in (*range(18), len(good) // 2, len(good) - 1)]
        for bad in (*changed, good[:-1], good + b"\0", b""):
            file.write_bytes(bad)
            assert file.name in backup(cluster, "verify", tmp_path, status=1)
        file.write_bytes(flipped(good, 15))
        assert file.name in backup(cluster, "restore", tmp_path, *AS_COPY, status=1)
        file.write_bytes(good)
    backup(cluster, "restore", tmp_path, *AS_COPY)
    assert read(cluster, "copy") == records

    data.unlink()
    backup(cluster, "create", tmp_path)
    backup(cluster, "verify", tmp_path, status=1)
    backup(cluster, "verify", tmp_path, "--snapshot", 2)
    for file in tmp_path.glob("data/*/*"):
        file.write_bytes(flipped(file.read_bytes(), 70))
    backup(cluster, "create", tmp_path, "--full")
    backup(cluster, "verify", tmp_path, "--snapshot", 3)


def test_prune_deletes_nothing_while_a_kept_snapshot_is_corrupt(cluster, tmp_path):
    def assert_rejected(keep):
        before = sorted(tmp_path.rglob("*"))
        for option in ("--dry-run", "--yes"):
            messages = backup(cluster, "prune", tmp_path, "--keep", keep, option, status=1)
            assert "Nothing was deleted, because snapshot 2" in messages
        assert sorted(tmp_path.rglob("*")) == before

    fill(cluster, 1)
    for _ in range(2):
        backup(cluster, "create", tmp_path, "--full")
    newest = max(tmp_path.glob("data/*/*"))
    newest.write_bytes(flipped(newest.read_bytes(), 70))
    assert_rejected(keep=1)
    newest.unlink()
    assert_rejected(keep=1)
    backup(cluster, "create", tmp_path, "--full")
    assert_rejected(keep=2)
    backup(cluster, "prune", tmp_path, "--keep", 1, "--yes")
    assert [row["snapshot"] for row in backup(cluster, "verify", tmp_path)] == [3]


def test_file_systems_that_cannot_append_or_rename(cluster, tmp_path):
    def create(calls, error):
        return subprocess.run(
            ["strace", f"-o{trace}", f"-etrace={calls}", f"-einject={calls}:error={error}"]
            + cluster.command(f"backup create {folder} --wait {TIMEOUT}"),
            env=os.environ | {"LSAN_OPTIONS": "detect_leaks=0"},  # it fails under ptrace
            capture_output=True,
            text=True,
            check=False,
        )

    folder, trace = tmp_path / "backup", tmp_path / "trace"
    cluster.call("topic create data -p 1 -r 3")
    cluster.fill("data", 10)  # more than one fetch
    messages = create("/^rename", "ENOSYS").stderr
    assert "file system does not support" in messages
    assert "same command again" not in messages

    done = create("pwrite64", "ESPIPE")
    assert (done.returncode, done.stderr) == (0, "")
    assert trace.read_text().count("INJECTED") == 1
    backup(cluster, "restore", folder, *AS_COPY)
    assert read(cluster, "copy") == read(cluster, "data")


@pytest.fixture
def small_disk(tmp_path):
    mount = ["mount", "-t", "tmpfs", "-o", "size=2m", "none", tmp_path]
    if subprocess.run(mount, capture_output=True, check=False).returncode != 0:
        pytest.skip("mounting a tmpfs needs root")
    yield lambda options: subprocess.run(["mount", "-o", options, tmp_path], check=True)
    subprocess.run(["umount", tmp_path], check=True)


def test_a_full_disk_damages_nothing(cluster, tmp_path, small_disk):
    fill(cluster, 10)
    backup(cluster, "create", tmp_path)
    records = fill(cluster, 1000)
    assert "No space left" in backup(cluster, "create", tmp_path, status=1)
    assert len(backup(cluster, "verify", tmp_path)) == 1
    small_disk("remount,size=8m")
    assert backup(cluster, "create", tmp_path)["copied_bytes"] < 3_000_000
    small_disk("remount,ro")
    backup(cluster, "restore", tmp_path, *AS_COPY)
    assert read(cluster, "copy") == records


def test_unusual_directories(cluster, tmp_path, monkeypatch):
    records = fill(cluster, 1)
    monkeypatch.chdir(tmp_path)
    for name in ("a b\n%s%n*", "-dash", "größe/", os.fsdecode(b"\xff\xfe"), "x" * 255):
        backup(cluster, "create", "--", name)
        backup(cluster, "verify", "--", name)
    assert not any(file.stat().st_mode & 0o077 for file in tmp_path.rglob("*"))
    shutil.move("./-dash", "moved")
    os.symlink("moved", "link")
    backup(cluster, "restore", "link", *AS_COPY)
    assert read(cluster, "copy") == records

    before = sorted(tmp_path.rglob("*"))
    assert "is not a backup" in backup(cluster, "create", ".", status=4)
    for name in ("missing/parent", "moved/flotilla-backup.lock"):
        assert "Cannot" in backup(cluster, "create", name, status=1)
    backup(cluster, "verify", "missing", status=3)
    backup(cluster, "restore", "moved", "--as", "nameless", status=2)
    for name in ("bad name", "__consumer_offsets"):
        assert tool(cluster, f"backup restore moved -t data --as '{name}'").returncode in (1, 4)
    assert sorted(tmp_path.rglob("*")) == before


@pytest.mark.slow
def test_large_batches_in_several_files_while_a_broker_hangs(cluster, tmp_path):
    cluster.call("topic create data -p 1 -r 3 -c max.message.bytes=30000000")
    client = producer(cluster, **{"message.max.bytes": 30_000_000})
    write(client, "data", [("key", os.urandom(size)) for size in (*[24_000_000] * 3, 10_000_000)])
    leader = cluster.partitions("data")[0]["leader"]
    cluster.kill(leader, signal.SIGSTOP)
    try:
        backup(cluster, "create", tmp_path, "--wait", 60)
    finally:
        cluster.kill(leader, signal.SIGCONT)
    assert sum(file.stat().st_size > 1_000_000 for file in tmp_path.glob("data/*/*")) == 2
    backup(cluster, "restore", tmp_path, *AS_COPY, "--replicas", 1)
    assert read(cluster, "copy") == read(cluster, "data")
