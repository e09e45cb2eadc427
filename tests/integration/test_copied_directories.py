"""Copies of data directories: clones, backups started beside the cluster, and restores."""

import json
import os
import shutil
import signal
from pathlib import Path

import pytest
from harness import capture
from launcher import Cluster

ORIGINALS = (1, 2, 3)
COPIES = (4, 5, 6)


class Machines(Cluster):
    """Machine n has its own ports and directory. Machines 4 to 6 run brokers 1 to 3."""

    def directory(self, n):
        return Path(self.path(n, "data"))

    def launch(self, *machines, seeds=ORIGINALS):
        for n in machines:
            self.configure(n, {"node.id": (n - 1) % 3 + 1, "seeds": self.seeds(seeds)})
            self.restart(n)

    def serves(self, n):
        return self.wait_log_or_exit(n, "ready: ")

    def run(self, *machines, seeds=ORIGINALS):
        self.launch(*machines, seeds=seeds)
        self.wait_ready(*machines)

    def copy(self, source, target):
        shutil.rmtree(self.directory(target), ignore_errors=True)
        shutil.copytree(self.directory(source), self.directory(target),
                        ignore=shutil.ignore_patterns("admin.socket"))

    def call(self, n, command, stdin=""):
        done = capture([self.binary, *command.split(), "-b", self.address(n)], input=stdin,
                       text=True, timeout=180)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def fork(self, n, name="staging"):
        return capture([self.binary, "cluster", "fork", name, "--yes",
                        f"-Dlog.dirs={self.directory(n)}"], text=True)

    def healthy(self, n):
        self.call(n, "cluster health --until-healthy --wait 60")

    def write(self, n, values, topic="t"):
        self.call(n, f"produce {topic} -K :", "".join(f"{v}:{v}\n" for v in values))

    def read(self, n, topic="t"):
        return sorted({int(v) for v in self.call(n, f"consume {topic} -e").split()})

    def status(self, n):
        return json.loads(self.call(n, "cluster status -o json"))

    def listed(self, n):
        """The machines to which the broker on machine n sends clients."""
        text = json.dumps(self.status(n)["brokers"])
        return tuple(m for m in ORIGINALS + COPIES if str(self.ports[m]) in text)


@pytest.fixture
def machines(build, port):
    """Three running brokers with the records 0 to 99 in topic t."""
    wal = [f"wal.file.bytes={4 << 20}", f"wal.bytes.max={32 << 20}"]
    m = Machines(build, 6, port, ["shards=2", "default.replication.factor=3", *wal], dev=False)
    try:
        m.run(*ORIGINALS)
        m.call(1, "topic create t -p 8")
        m.write(1, range(100))
        yield m
    finally:
        m.stop(signal.SIGKILL)
        m.close(failed=True)


def back_up_all(m):
    m.end_all(ORIGINALS, signal.SIGTERM)
    for n in ORIGINALS:
        m.copy(n, n + 3)


def test_copies_do_not_displace_live_brokers_and_can_be_forked(machines):
    m = machines
    back_up_all(m)
    m.run(*ORIGINALS)
    m.write(1, range(100, 200))
    m.healthy(1)

    for copies, seeds in (((6,), ORIGINALS), (COPIES, COPIES)):
        m.launch(*copies, seeds=seeds)
        for n in copies:
            assert not m.serves(n)
            assert m.started_by_hand[n].returncode == 1
            assert f"Broker {n - 3} is already running" in m.log(n)
            assert "flotilla cluster fork" in m.log(n)
        assert [m.listed(n) for n in ORIGINALS] == [ORIGINALS] * 3

    assert "A broker is running" in m.fork(1).stderr
    for n in (*COPIES, 4):  # forking twice changes nothing
        assert m.fork(n).returncode == 0
    m.run(*COPIES, seeds=COPIES)
    m.write(4, [1000])
    m.write(1, [200])
    assert m.read(4) == [*range(100), 1000]
    assert m.read(1) == list(range(201))
    assert (m.listed(1), m.listed(4)) == (ORIGINALS, COPIES)
    assert m.status(4)["cluster"] != m.status(1)["cluster"]


def test_all_brokers_are_restored_at_new_addresses(machines):
    m = machines
    back_up_all(m)
    m.run(*COPIES, seeds=COPIES)
    m.write(4, [100])
    assert m.read(4) == list(range(101))
    assert m.listed(4) == COPIES


def test_files_copied_at_different_times_are_explained(machines):
    m = machines
    m.end_all(ORIGINALS, signal.SIGTERM)
    m.copy(1, 4)
    m.run(*ORIGINALS)
    m.write(1, range(100, 200))
    m.end_all(ORIGINALS, signal.SIGTERM)
    for checkpoint in m.directory(1).glob("shard-0/checkpoint-*"):
        shutil.copy(checkpoint, m.directory(4) / "shard-0")
    m.launch(4, seeds=COPIES)
    assert not m.serves(4)
    assert "copied the files one by one" in m.log(4)
    assert "atomic snapshot" in m.log(4)


def snapshot(m, source, target):
    """Copies the directory of a running broker as of one moment."""
    os.waitpid(m.kill(source, signal.SIGSTOP), os.WUNTRACED)
    m.copy(source, target)
    m.kill(source, signal.SIGCONT)


@pytest.mark.parametrize("case", [
    "earlier run",
    pytest.param("same run", marks=pytest.mark.slow),
    pytest.param("witness restarted", marks=pytest.mark.slow),
])
def test_restored_broker_does_not_outvote_the_broker_with_the_records(machines, case):
    m = machines
    if case == "earlier run":
        m.end(3, signal.SIGTERM)
        m.copy(3, 6)
        m.run(3)
    else:
        snapshot(m, 3, 6)
    m.call(1, "topic create late -p 8")  # the backup has no replicas of it
    m.healthy(1)
    m.end(2, signal.SIGTERM)
    m.write(1, range(100, 200))
    m.write(1, range(100), "late")
    m.end(3)
    m.copy(6, 3)
    if case == "witness restarted":
        m.end(1, signal.SIGTERM)
        m.launch(1)
        m.wait_log(1, "cannot connect to peer")
    m.run(2, 3)
    m.healthy(1)
    assert m.read(1) == list(range(200))
    assert m.read(1, "late") == list(range(100))
    assert "was rolled back: broker" in m.log(3)

    m.wait_log(3, "have caught up after the rollback")
    m.end(1)  # broker 3 votes again
    m.write(2, [200])
    assert m.read(2) == list(range(201))


@pytest.mark.slow
def test_backups_of_different_ages_are_restored_together(machines):
    m = machines
    for n in ORIGINALS:
        m.write(1, range(100 * n, 100 * n + 100))
        m.healthy(1)
        m.end(n, signal.SIGTERM)
        m.copy(n, n + 3)
        m.run(n)
        m.healthy(1)
    m.end_all(ORIGINALS, signal.SIGTERM)
    m.run(*COPIES, seeds=COPIES)
    m.healthy(4)
    assert m.read(4) == list(range(400))
    assert ["was rolled back" in m.log(n) for n in COPIES] == [True, True, False]


@pytest.mark.slow
def test_crashes_are_not_taken_for_rollbacks(machines):
    m = machines
    for i, victims in enumerate([(1,), (2, 3), ORIGINALS, (3,), ORIGINALS]):
        m.write(1, [100 + i])
        m.end_all(victims)
        m.run(*victims)
        assert not any("rolled back" in m.log(n) for n in ORIGINALS)
    assert m.read(1) == list(range(105))
