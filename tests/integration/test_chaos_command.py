"""`flotilla chaos`: its faults, exit statuses and cleanup, and the example applications."""

import contextlib
import os
import pty
import re
import select
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import time
import urllib.request
from pathlib import Path
from xml.etree import ElementTree

import pytest
from harness import until
from jvm import java
from manual import REPOSITORY

TIMEOUT = 180
CLUSTER_FAILED = 125
CALM = ("--faults", "none")
WRITE_BUGS = {"payments": "was booked twice", "invoices": "never got an invoice"}
GROUP_BUGS = {"deposits": "was credited twice", "shipments": "was loaded twice"}
BUGS = WRITE_BUGS | GROUP_BUGS
CLIENTS = Path(__file__).with_name("chaos")


def parent_of(pid):
    return int(re.search(r"PPid:\s+(\d+)", Path(f"/proc/{pid}/status").read_text())[1])


class Chaos:
    def __init__(self, command, folder, **variables):
        self.tmp, self.log = folder / "tmp", folder / "stderr"
        self.tmp.mkdir()
        with self.log.open("w") as log:
            self.process = subprocess.Popen(
                # The run has its own session, and would otherwise outlive a killed pytest.
                ["setpriv", "--pdeathsig=KILL", *command],
                env={**os.environ, "TMPDIR": str(self.tmp), **variables},
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=log,
                text=True,
                start_new_session=True,
            )

    def timeline(self):
        return self.log.read_text()

    def wait_for(self, pattern):
        return until(lambda: re.search(pattern, self.timeline()), self.timeline, TIMEOUT, 0.02)

    def address(self):
        return self.wait_for(r"cluster +(\S+)\n")[1]

    def broker_pid(self, node):
        return int(next(self.tmp.glob(f"*/broker-{node}/pid")).read_text())

    def runner_pid(self):
        return parent_of(self.broker_pid(1))

    def leftovers(self):
        """The files of the run, and the processes that name its directory."""
        found = list(self.tmp.iterdir())
        for process in Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                if any(
                    bytes(self.tmp) in (process / f).read_bytes() for f in ("cmdline", "environ")
                ):
                    found.append(process)
        return found

    def finish(self, *statuses, stdin=None):
        try:
            output, _ = self.process.communicate(stdin, TIMEOUT)
        except subprocess.TimeoutExpired:
            pytest.fail(f"No end after {TIMEOUT} s:\n{self.timeline()}")
        assert self.process.returncode in statuses, self.timeline()
        assert self.leftovers() == []
        return output

    def stop(self):
        self.process.terminate()
        return self.finish(0)


@pytest.fixture
def chaos(flotilla, tmp_path):
    runs = []

    def start(*arguments, wrapper=(), **options):
        command = [*wrapper, flotilla, "chaos", *map(str, arguments)]
        runs.append(Chaos(command, Path(tempfile.mkdtemp(dir=tmp_path)), **options))
        return runs[-1]

    yield start
    for run in runs:
        run.process.kill()
        run.process.wait()


def example(name, *options):
    return "--", sys.executable, REPOSITORY / f"docs/examples/{name}.py", *options


def outcomes(report):
    cases = ElementTree.parse(report).iter("testcase")
    return {case.get("name"): [child.tag for child in case] for case in cases}


def connect(run):
    host, port = run.address().split(",")[0].split(":")
    return socket.create_connection((host, int(port)), TIMEOUT)


def hold_connection(run):
    """Faults occur only while a client is connected, so this connects to all brokers."""
    stack = contextlib.ExitStack()
    for address in run.address().split(","):
        host, port = address.split(":")
        stack.enter_context(socket.create_connection((host, int(port)), TIMEOUT))
    return stack


def test_passes_streams_arguments_and_status_through(chaos, tmp_path):
    script = 'cat; echo "[$1] $2 $KAFKA_BOOTSTRAP_SERVERS $FLOTILLA_BOOTSTRAP_SERVER"; exit 7'
    run = chaos(*CALM, "--junit", tmp_path / "report", "sh", "-c", script, "sh", "", "--seed")
    assert run.finish(7, stdin="input\n") == f"input\n[] --seed {run.address()} {run.address()}\n"
    assert outcomes(tmp_path / "report") == {"cluster": [], "sh": ["failure"]}
    failure = ElementTree.parse(tmp_path / "report").find(".//failure").text
    assert re.search(r"(?m)^\d{4}-\S+Z chaos .* exited with status 7$", failure)


def test_parallel_runs_report_a_missing_and_a_killed_command(chaos, tmp_path):
    name = '/missing<&">'
    missing = chaos(*CALM, "--junit", tmp_path / "report", "--", name)
    killed = chaos(*CALM, "--", "sh", "-c", "setsid sleep 1000 & kill -9 $$")
    missing.finish(127)
    killed.finish(137)
    assert outcomes(tmp_path / "report")[name] == ["failure"]


@pytest.mark.parametrize("option", ["--faults=kil", "--faults=kill,", "--advertise=a:1"])
def test_rejects_invalid_options(chaos, option):
    chaos(option, "--", "true").finish(2)


def test_ignores_the_cluster_in_the_environment(chaos, tmp_path, port):
    with socket.create_server(("127.0.0.1", port)) as other:
        address = f"127.0.0.1:{port}"
        variables = {
            "FLOTILLA_BOOTSTRAP_SERVER": address,
            "FLOTILLA_SEEDS": address,
            "KAFKA_LOG_DIRS": str(tmp_path / "other"),
            "KAFKA_OPTS": "-Djava.security.auth.login.config=/missing",
        }
        chaos(*CALM, "--", "true", **variables).finish(0)
        chaos("--port", port, "--", "true").finish(CLUSTER_FAILED)
        assert select.select([other], [], [], 0)[0] == []
    assert not (tmp_path / "other").exists()


def test_a_run_without_faults_does_not_count_as_passed(chaos, tmp_path, port):
    with socket.create_server(("127.0.0.1", port + 4)):  # one of the registry's ports
        lenient = chaos("--junit", tmp_path / "lenient", "--port", port, "--", "true")
        strict = chaos("--junit", tmp_path / "strict", "--min-faults", 1, "--", "true")
        lenient.finish(0)
    assert f"port {port + 4} is not available" in lenient.timeline()
    assert re.search("not tested +after 0 faults", lenient.timeline())
    assert outcomes(tmp_path / "lenient") == {"cluster": [], "true": ["skipped"]}
    strict.finish(1)
    assert outcomes(tmp_path / "strict") == {"cluster": [], "true": ["failure"]}
    chaos(*CALM, "--min-faults", 1, "--", "true").finish(2)
    chaos("--repeat-for", "1m").finish(2)


def test_repeats_the_command_until_it_fails(chaos):
    script = 'echo "$CHAOS_RUN $(ulimit -Sn)"; [ "$CHAOS_RUN" -lt 3 ] || exit 7'
    limit = ("prlimit", "--nofile=900:")
    run = chaos(*CALM, "--repeat-for", "1h", "--", "sh", "-c", script, wrapper=limit)
    assert run.finish(7) == "1 900\n2 900\n3 900\n"


@pytest.mark.slow
def test_a_repeated_short_command_meets_faults(chaos, flotilla, tmp_path):
    options = "--faults", "slow", "--repeat-for", 8, "--min-faults", 1, "--junit", tmp_path / "r"
    run = chaos(*options, "--", "sh", "-c", 'echo a | "$0" produce t', flotilla)
    run.finish(0)
    assert "run 2 passed" in run.timeline()
    assert outcomes(tmp_path / "r") == {"cluster": [], "sh": []}


def test_serves_an_advertised_address_until_stopped(chaos, flotilla, port):
    run = chaos(*CALM, "--advertise", "127.0.0.2", "--port", port)
    nodes = subprocess.check_output([flotilla, "node", "list", "-b", run.address()], text=True)
    assert f"127.0.0.2 {port + 2}" in nodes
    with urllib.request.urlopen(f"http://127.0.0.2:{port + 5}/subjects", timeout=TIMEOUT) as answer:
        assert answer.read().strip() == b"[]"
    ready, registry = run.stop().splitlines()
    assert ready == f"ready: {run.address()}"
    assert registry == "registry: " + ",".join(f"http://127.0.0.2:{port + i}" for i in (3, 4, 5))
    assert "stored once and in order" in run.timeline()


@pytest.mark.parametrize("signo", [signal.SIGTERM, signal.SIGKILL])
def test_signal_during_a_pause_leaves_nothing(chaos, signo):
    run = chaos("--faults", "pause", "--", "sh", "-c", "setsid sleep 1000 & wait")
    with hold_connection(run):
        run.wait_for("pause +broker")  # The result is the same if the pause is already over.
    if signo == signal.SIGTERM:
        run.process.terminate()
        run.finish(128 + signo)
    else:
        os.killpg(run.process.pid, signo)
        until(lambda: not run.leftovers(), lambda: str(run.leftovers()), TIMEOUT)


@pytest.mark.parametrize("process", ["runner", "guard"])
def test_sigkill_to_an_inner_process_leaves_nothing(chaos, process):
    run = chaos(*CALM, "--", "sh", "-c", "setsid sleep 1000 & echo started >&2; wait")
    run.wait_for("started")
    runner = run.runner_pid()
    os.kill(runner if process == "runner" else parent_of(runner), signal.SIGKILL)
    assert run.process.wait(TIMEOUT) == CLUSTER_FAILED
    until(lambda: not run.leftovers(), lambda: str(run.leftovers()), TIMEOUT)


def test_faults_wait_for_a_client(chaos):
    """The first fault would be due after at most two seconds."""
    run = chaos("--faults", "reset", "--", "sh", "-c", "sleep 2.5; echo compiled >&2; read _")
    run.wait_for("compiled")
    assert "reset" not in run.timeline()
    with hold_connection(run):
        run.wait_for("connections reset: [1-9]")
    run.finish(0, stdin="\n")
    assert re.search(r"reached clients +[1-9] of [1-9] reset", run.timeline())


def test_applies_a_file_and_keeps_the_data(chaos, flotilla, tmp_path):
    (tmp_path / "topics.yaml").write_text(
        "topics: [{name: orders, partitions: 5, replication-factor: 5}, {name: plain}]\n"
        "users: [{name: shop, password-env: UNSET}]\n"
        "acls: [{user: shop, topic: orders, operations: [read]}]\n"
    )
    script = 'echo a | "$0" produce orders -p 4 && echo b | "$0" produce new -p 2 >&2'
    options = "--apply", tmp_path / "topics.yaml", "--partitions=3", "--keep-data", "--timestamps"
    run = chaos(*CALM, *options, "--", "sh", "-c", script, flotilla)
    assert run.process.wait(TIMEOUT) == 0, run.timeline()
    assert run.process.stdout.read() == ""
    kept = Path(run.wait_for(r"Z chaos +\S+ +data +(\S+)")[1])
    assert run.leftovers() == [kept]
    assert list(kept.glob("broker-*/data/partitions/orders-4.*/*.log"))


def test_invalid_file_does_not_start_the_command(chaos, tmp_path):
    (tmp_path / "topics.yaml").write_text("topcis: []\n")
    run = chaos("--apply", tmp_path / "topics.yaml", "--", "echo", "started")
    assert run.finish(1) == ""
    assert "topics.yaml:1" in run.timeline()


def test_command_reads_the_terminal_and_gets_ctrl_c(chaos):
    keyboard, terminal = pty.openpty()
    script = "trap 'exit 9' INT; read a; echo got $a >&2; while :; do sleep 0.1; done"
    take_terminal = ["sh", "-c", f'exec env --default-signal "$@" <>{os.ttyname(terminal)}', "sh"]
    run = chaos(*CALM, "--", "sh", "-c", script, wrapper=take_terminal)
    os.write(keyboard, b"line\n")
    run.wait_for("got line")
    os.write(keyboard, b"\x03")
    run.finish(9)
    os.close(keyboard)
    os.close(terminal)


@pytest.mark.parametrize(
    "damage",
    [
        '"$0" topic trim _chaos_canary --before end --yes',
        'echo 0:0 | "$0" produce _chaos_canary -p 0',
    ],
    ids=["lost", "duplicated"],
)
def test_canary_check_detects_damage(chaos, flotilla, tmp_path, damage):
    script = f'"$0" consume _chaos_canary -n 1 && {damage}'
    run = chaos(*CALM, "--junit", tmp_path / "report", "--", "sh", "-c", script, flotilla)
    run.finish(CLUSTER_FAILED)
    assert "canary records were lost, duplicated or changed" in run.timeline()
    assert outcomes(tmp_path / "report") == {"cluster": ["error"], "sh": ["skipped"]}


def test_unplanned_broker_exit_fails_the_run(chaos):
    run = chaos(*CALM, "--", "sleep", 1000)
    run.address()
    os.kill(run.broker_pid(2), signal.SIGKILL)
    run.finish(CLUSTER_FAILED)
    assert "broker 2 exited unexpectedly on signal 9" in run.timeline()


def test_broker_shutdown_by_another_process_is_an_interruption(chaos):
    run = chaos(*CALM, "--", "sleep", 1000)
    run.address()
    os.kill(run.broker_pid(2), signal.SIGTERM)
    run.finish(128 + signal.SIGTERM)
    assert "another process shut down broker 2" in run.timeline()


def test_other_failures_do_not_get_the_status_of_the_cluster(chaos, tmp_path):
    chaos(*CALM, "--", "sh", "-c", "exit 125").finish(1)
    chaos(*CALM, "--junit", tmp_path / "missing/report", "--", "true").finish(1)
    chaos(*CALM, "--junit", "/dev/full", "--", "sh", "-c", "exit 7").finish(7)


def test_application_may_delete_the_canary_topic(chaos, flotilla, tmp_path):
    delete = (flotilla, "topic", "delete", "_chaos_canary", "--yes")
    run = chaos(*CALM, "--junit", tmp_path / "report", "--", *delete)
    run.finish(0)
    assert "the application deleted _chaos_canary" in run.timeline()
    assert outcomes(tmp_path / "report")["cluster"] == ["skipped"]


def test_application_may_make_compaction_the_default(chaos, flotilla):
    compact = (flotilla, "config", "set", "log.cleanup.policy=compact")
    chaos(*CALM, "--", *compact).finish(0)


@pytest.mark.slow
def test_frozen_run_does_not_time_out(chaos):
    run = chaos(*CALM)
    run.address()
    brokers = [run.broker_pid(node) for node in (1, 2, 3)]
    runner = run.runner_pid()
    for pid in brokers:
        os.kill(pid, signal.SIGSTOP)
    run.process.terminate()
    run.wait_for("stopping")  # The runner now waits for the last canary records.
    os.kill(runner, signal.SIGSTOP)
    try:
        time.sleep(61)  # This exceeds the limit of that wait.
    finally:
        for pid in (runner, *brokers):
            os.kill(pid, signal.SIGCONT)
    run.finish(0)


@pytest.mark.slow
def test_pause_freezes_a_broker(chaos):
    run = chaos("--faults", "pause")
    run.address()
    states = [Path(f"/proc/{run.broker_pid(node)}/status") for node in (1, 2, 3)]
    with hold_connection(run):
        until(lambda: any("State:\tT" in s.read_text() for s in states), run.timeline, TIMEOUT)
    run.stop()


@pytest.mark.slow
def test_connections_are_reset_and_slowed(chaos):
    reset, slow = chaos("--faults", "reset"), chaos("--faults", "slow")
    with pytest.raises(ConnectionResetError), connect(reset) as client:
        client.recv(1)
    reset.stop()

    def round_trip():
        with connect(slow) as client:
            start = time.monotonic()
            client.sendall(struct.pack(">ihhih", 10, 18, 0, 1, -1))  # ApiVersions
            assert client.recv(1)
            return time.monotonic() - start

    with hold_connection(slow):
        until(lambda: round_trip() > 0.19, slow.timeline, TIMEOUT)
    slow.stop()


@pytest.mark.slow
def test_brokers_restart_and_leaders_move(chaos):
    payments = example("payments", "--fixed", "--seconds=400")
    restarts = chaos("--seed", 1, "--faults", "kill,rolling-restart", *payments)
    moves = chaos(
        "--faults", "leader,coordinator", *example("invoices", "--fixed", "--seconds=400")
    )
    moves.wait_for("leaders changed: [1-9]")
    moves.wait_for("coordinators changed: [1-9]")
    moves.process.terminate()
    moves.finish(128 + signal.SIGTERM)
    restarts.wait_for("(?s)(back in sync.*){4}")
    logs = list(restarts.tmp.glob("*/*/broker.log"))
    until(lambda: sum(log.read_text().count("ready: ") > 1 for log in logs) == 3, restarts.timeline)
    restarts.process.terminate()
    restarts.finish(128 + signal.SIGTERM)


@pytest.mark.parametrize("name", WRITE_BUGS)
def test_the_examples_pass_with_several_partitions(chaos, name):
    chaos(*CALM, "--partitions=16", *example(name, "--seconds=2")).finish(0)


@pytest.mark.slow
def test_lost_responses_expose_both_bugs(chaos):
    faults = ("--seed", 1, "--faults", "lost-response")
    buggy = {name: chaos(*faults, *example(name, "--seconds=150")) for name in WRITE_BUGS}
    fixed = chaos(*faults, *example("payments", "--fixed", "--seconds=3"))
    for name, run in buggy.items():
        run.finish(1)
        assert BUGS[name] in run.timeline()
    fixed.finish(0)


@pytest.mark.parametrize(
    "protocol", ["consumer", pytest.param("classic", marks=pytest.mark.slow)]
)
def test_group_faults_expose_both_bugs(chaos, protocol):
    """The faults repeat until each bug shows, so the speed of the machine does not matter."""
    options = f"--protocol={protocol}", "--seconds=400"
    runs = {
        name: chaos("--seed=1", "--partitions=4", "--faults", fault, *example(name, *options))
        for name, fault in [("deposits", "expire-session"), ("shipments", "rebalance")]
    }
    for name, run in runs.items():
        run.finish(1)
        assert BUGS[name] in run.timeline()


@pytest.mark.slow
@pytest.mark.parametrize("library", ["librdkafka", "java"])
def test_clients_notice_each_fault_and_recover(chaos, tmp_path, library):
    (tmp_path / "topics.yaml").write_text("topics: [{name: events}, {name: ledger}, {name: jobs}]")
    command = [sys.executable, CLIENTS / "clients.py"]
    if library == "java":
        command = java(CLIENTS / "Clients.java")
    faults = "--faults=rebalance,expire-session,abort-txn,expire-lock"
    run = chaos(faults, "--partitions=4", "--apply", tmp_path / "topics.yaml", "--", *command)
    for group in "classic", "cooperative", "consumer":
        for event in "revoked", "lost":
            run.wait_for(f"(?s){group} {event}.*{group} assigned")
    run.wait_for("transaction recovered")
    run.wait_for("share expired")
    run.wait_for("(?s)group workers: removed.*expire-lock.*share redelivered")
    run.process.terminate()
    run.finish(128 + signal.SIGTERM)


@pytest.mark.slow
@pytest.mark.parametrize("name", BUGS)
def test_ten_seeds(chaos, name):
    chaos(*CALM, *example(name)).finish(0)
    seconds_to_failure = []
    for seeds in range(1, 6), range(6, 11):
        buggy = [chaos("--seed", seed, *example(name)) for seed in seeds]
        fixed = [chaos("--seed", seed, *example(name, "--fixed")) for seed in seeds]
        for run in buggy:
            run.finish(0, 1)
            if BUGS[name] in run.timeline():
                seconds_to_failure.append(float(run.wait_for(r"([\d.]+)s +command +exited")[1]))
        for run in fixed:
            run.finish(0)
    print(name, seconds_to_failure)
    assert len(seconds_to_failure) >= 9, seconds_to_failure
    if name in WRITE_BUGS:
        assert sum(seconds < 30 for seconds in seconds_to_failure) >= 9, seconds_to_failure
