"""Copies of data directories: clones, backups started beside the cluster, and restores."""

import json
import os
import shutil
import signal
import subprocess

import pytest
from crashes import BrokerProcess
from harness import die_with_parent, until

ORIGINALS = (1, 2, 3)
COPIES = (4, 5, 6)


class Machines:
    """Machine n has its own ports and directory. Machines 4 to 6 run brokers 1 to 3."""

    def __init__(self, flotilla, port, folder):
        self.flotilla, self.port, self.folder = flotilla, port, folder
        self.processes = {}

    def data(self, n):
        return self.folder / str(n) / "data"

    def log(self, n):
        return (self.folder / f"{n}.log").read_text()

    def start(self, *machines, seeds=ORIGINALS):
        for n in machines:
            settings = {
                "node.id": (n - 1) % 3 + 1,
                "listeners": f"PLAINTEXT://127.0.0.1:{self.port + n}",
                "peer.listener": f"127.0.0.1:{self.port + 10 + n}",
                "admin.listener": "",
                "seeds": ",".join(f"127.0.0.1:{self.port + 10 + s}" for s in seeds),
                "log.dirs": self.data(n),
                "shards": 2,
                "wal.file.bytes": 4 << 20,
                "wal.bytes.max": 32 << 20,
                "default.replication.factor": len(seeds),
            }
            with open(self.folder / f"{n}.log", "w") as log:
                self.processes[n] = BrokerProcess(
                    [self.flotilla, "server", *(f"-D{k}={v}" for k, v in settings.items())],
                    stdout=log, stderr=log, preexec_fn=die_with_parent)

    def serves(self, n):
        """Waits until the broker is ready or has ended."""
        process = self.processes[n]
        until(lambda: "ready: " in self.log(n) or process.poll() is not None, lambda: self.log(n))
        return process.poll() is None

    def run(self, *machines, seeds=ORIGINALS):
        self.start(*machines, seeds=seeds)
        for n in machines:
            assert self.serves(n), self.log(n)

    def stop(self, *machines, how=signal.SIGTERM):
        for n in machines:
            self.processes[n].send_signal(how)
        for n in machines:
            self.processes[n].wait(60)

    def copy(self, source, target):
        shutil.rmtree(self.data(target), ignore_errors=True)
        shutil.copytree(self.data(source), self.data(target),
                        ignore=shutil.ignore_patterns("admin.socket"))

    def call(self, n, command, stdin=""):
        done = subprocess.run(
            [self.flotilla, *command.split(), "-b", f"127.0.0.1:{self.port + n}"],
            input=stdin, capture_output=True, text=True, timeout=180, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def fork(self, n, name="staging"):
        return subprocess.run(
            [self.flotilla, "cluster", "fork", name, "--yes", f"-Dlog.dirs={self.data(n)}"],
            capture_output=True, text=True, timeout=60, check=False)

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
        return tuple(m for m in ORIGINALS + COPIES if str(self.port + m) in text)


@pytest.fixture
def machines(flotilla, port, tmp_path):
    """Three running brokers with the records 0 to 99 in topic t."""
    m = Machines(flotilla, port, tmp_path)
    try:
        m.run(*ORIGINALS)
        m.call(1, "topic create t -p 8")
        m.write(1, range(100))
        yield m
    finally:
        m.stop(*m.processes, how=signal.SIGKILL)
        for n in m.processes:
            print(f"machine {n}:\n{m.log(n)[-3000:]}")
        shutil.rmtree(tmp_path)


def back_up_all(m):
    m.stop(*ORIGINALS)
    for n in ORIGINALS:
        m.copy(n, n + 3)


def test_copies_do_not_displace_live_brokers_and_can_be_forked(machines):
    m = machines
    back_up_all(m)
    m.run(*ORIGINALS)
    m.write(1, range(100, 200))
    m.healthy(1)

    for copies, seeds in (((6,), ORIGINALS), (COPIES, COPIES)):
        m.start(*copies, seeds=seeds)
        for n in copies:
            assert not m.serves(n)
            assert m.processes[n].returncode == 1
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
    m.stop(*ORIGINALS)
    m.copy(1, 4)
    m.run(*ORIGINALS)
    m.write(1, range(100, 200))
    m.stop(*ORIGINALS)
    for checkpoint in m.data(1).glob("shard-0/checkpoint-*"):
        shutil.copy(checkpoint, m.data(4) / "shard-0")
    m.start(4, seeds=COPIES)
    assert not m.serves(4)
    assert "copied the files one by one" in m.log(4)
    assert "atomic snapshot" in m.log(4)


def snapshot(m, source, target):
    """Copies the directory of a running broker as of one moment."""
    process = m.processes[source]
    process.send_signal(signal.SIGSTOP)
    os.waitpid(process.pid, os.WUNTRACED)
    m.copy(source, target)
    process.send_signal(signal.SIGCONT)


@pytest.mark.parametrize("case", [
    "earlier run",
    pytest.param("same run", marks=pytest.mark.slow),
    pytest.param("witness restarted", marks=pytest.mark.slow),
])
def test_restored_broker_does_not_outvote_the_broker_with_the_records(machines, case):
    m = machines
    if case == "earlier run":
        m.stop(3)
        m.copy(3, 6)
        m.run(3)
    else:
        snapshot(m, 3, 6)
    m.call(1, "topic create late -p 8")  # the backup has no replicas of it
    m.healthy(1)
    m.stop(2)
    m.write(1, range(100, 200))
    m.write(1, range(100), "late")
    m.stop(3, how=signal.SIGKILL)
    m.copy(6, 3)
    if case == "witness restarted":
        m.stop(1)
        m.start(1)
        until(lambda: "cannot connect to peer" in m.log(1), lambda: m.log(1))
    m.run(2, 3)
    m.healthy(1)
    assert m.read(1) == list(range(200))
    assert m.read(1, "late") == list(range(100))
    assert "was rolled back: broker" in m.log(3)

    until(lambda: "have caught up after the rollback" in m.log(3), lambda: m.log(3))
    m.stop(1, how=signal.SIGKILL)  # broker 3 votes again
    m.write(2, [200])
    assert m.read(2) == list(range(201))


@pytest.mark.slow
def test_backups_of_different_ages_are_restored_together(machines):
    m = machines
    for n in ORIGINALS:
        m.write(1, range(100 * n, 100 * n + 100))
        m.healthy(1)
        m.stop(n)
        m.copy(n, n + 3)
        m.run(n)
        m.healthy(1)
    m.stop(*ORIGINALS)
    m.run(*COPIES, seeds=COPIES)
    m.healthy(4)
    assert m.read(4) == list(range(400))
    assert ["was rolled back" in m.log(n) for n in COPIES] == [True, True, False]


@pytest.mark.slow
def test_crashes_are_not_taken_for_rollbacks(machines):
    m = machines
    for i, victims in enumerate([(1,), (2, 3), ORIGINALS, (3,), ORIGINALS]):
        m.write(1, [100 + i])
        m.stop(*victims, how=signal.SIGKILL)
        m.run(*victims)
        assert not any("rolled back" in m.log(n) for n in ORIGINALS)
    assert m.read(1) == list(range(105))
