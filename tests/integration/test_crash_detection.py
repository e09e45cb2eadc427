"""A broker that crashes fails its test, however it was started and whatever runs the test."""

import os
import re
import resource
import signal
import subprocess
import sys
from pathlib import Path

import crashes
import pytest
from harness import ROOT, Failed, comes_to, until

ABORT = """
import crashes, harness, sys
def test_abort():
    crashes.BrokerProcess(["sh", "-c", "ulimit -c 0; kill -ABRT $$"]).wait()
"""
REPORT = "r = harness.Report(); r.suite('s'); r.check('c', test_abort); sys.exit(r.failed())"


def abort(cluster):
    pid = until(lambda: cluster.pid(1), lambda: cluster.log(1))
    resource.prlimit(pid, resource.RLIMIT_CORE, (0, 0))
    os.kill(pid, signal.SIGABRT)
    os.kill(pid, signal.SIGCONT)
    cluster.wait_dead(1, pid)


def test_crash_while_dev_shuts_down(start_cluster):
    cluster = start_cluster(1)
    status = Path(f"/proc/{cluster.kill(1, signal.SIGSTOP)}/status")
    comes_to(status.read_text, lambda text: "(stopped)" in text)
    cluster.dev.terminate()
    comes_to(status.read_text, lambda text: f"ShdPnd:\t{1 << signal.SIGTERM - 1:016x}" in text)
    abort(cluster)
    with pytest.raises(Failed, match="broker 1 crashed: Aborted"):
        cluster.close(failed=False)


def test_restart_does_not_hide_a_crash(start_cluster):
    cluster = start_cluster(1)
    cluster.stop()
    cluster.restart(1)
    abort(cluster)
    cluster.restart(1)
    with pytest.raises(Failed, match="server.properties crashed: Aborted"):
        cluster.close(failed=False)


def test_hanging_shutdown_is_reported():
    with crashes.BrokerProcess(["cat"], stdin=subprocess.PIPE) as process:
        process.wait_or_kill(0)
    assert "did not stop" in crashes.take()


@pytest.mark.parametrize(
    ("runner", "code", "expected"),
    [
        ([], "test_abort()", "FAIL sh"),
        ([], REPORT, "FAIL s: c"),
        (["-m", "pytest", "-p", "conftest"], "", "1 failed"),
    ],
    ids=["script", "suite", "pytest"],
)
def test_every_runner_fails(tmp_path, runner, code, expected):
    (tmp_path / "test_it.py").write_text(ABORT + code)
    done = subprocess.run(
        [sys.executable, *runner, "test_it.py"],
        cwd=tmp_path,
        env={**os.environ, "PYTHONPATH": f"{ROOT}/tests:{ROOT}/tests/harness"},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=120,
    )
    assert done.returncode == 1 and expected in done.stdout and "crashed: Aborted" in done.stdout


def test_no_broker_is_started_with_plain_popen():
    launch = re.compile(r'Popen\(\s*\[[^\]]*"(server|dev)"')
    sources = Path(ROOT, "tests").rglob("*.py")
    assert not [path for path in sources if launch.search(path.read_text())]
