"""The cluster launcher: ports, configuration, processes, readiness and logs of test brokers."""

import contextlib
import json
import os
import shutil
import signal
import subprocess
import tempfile
import time
import zlib
from pathlib import Path

import crashes
from harness import ROOT, Failed, Lines, die_with_parent, expect, free_ports, run, until

CHILD = {"stdin": subprocess.DEVNULL, "start_new_session": True, "preexec_fn": die_with_parent}


class Cluster:
    """Brokers 1 to n on loopback. `defines` are "key=value" settings for all of them.

    By default `flotilla dev` configures and starts them. With dev=False, each is a
    `flotilla server` configured by settings(). Both use the same ports and files.
    """

    call_timeout = 180  # seconds after which a command counts as hung
    more = ()  # options of `flotilla dev`
    dev_store = False  # whether `flotilla dev` keeps its default object store
    env = None  # the environment of the brokers; None inherits ours
    ports_per_broker = 2  # blocks of n ports: clients, peers, then any that a subclass needs

    def __init__(self, build, n=3, port=29092, defines=(), data=None, dev=True):
        self.binary = os.path.join(ROOT, build, "flotilla")
        self.tool = self.binary  # the binary that wait_all() uses as a client
        self.n, self.defines, self.uses_dev = n, list(defines), dev
        if "VARY_SHARDS" in os.environ and not any(d.startswith("shards=") for d in self.defines):
            self.defines.insert(0, f"shards={varied_shards()}")
        self.keep = data is not None
        self.data = data or tempfile.mkdtemp(prefix="flotilla-test-")
        reused = os.path.exists(self.path(1, ""))  # existing brokers keep their addresses
        self.port = port if reused else free_ports(port, self.ports_per_broker * n)
        self.ports = {i + 1: self.port + i for i in range(n)}
        self.next_port = self.port + self.ports_per_broker * n
        self.dev = None
        self.started_by_hand = {}  # the latest process of each broker, unless dev started it
        self.log_starts = {}
        self.binaries = {}  # of the brokers that run another program, such as an earlier release
        self.killed = {}  # the pid that each broker had when it was sent SIGKILL

    def __enter__(self):
        try:
            self.start()
        except BaseException:
            self.close(failed=True)
            raise
        return self

    def __exit__(self, error, *_):
        # A fixture cannot see whether its test failed, and pytest hides the output if not.
        self.close(failed=error is not None or "PYTEST_CURRENT_TEST" in os.environ)

    # ---- addresses and configuration

    def address(self, node, shift=0):
        return f"127.0.0.1:{self.ports[node] + shift}"

    @property
    def bootstrap(self):
        return ",".join(map(self.address, self.ports))

    def seeds(self, nodes):
        return ",".join(self.address(node, self.n) for node in nodes)

    def path(self, node, name):
        return os.path.join(self.data, f"broker-{node}", name)

    def settings(self, node):
        return {
            "node.id": node,
            "listeners": "PLAINTEXT://" + self.address(node),
            "peer.listener": self.address(node, self.n),
            "admin.listener": "",
            "log.dirs": self.path(node, "data"),
            **({"seeds": self.seeds(self.ports)} if self.n > 1 else {}),
        }

    def configure(self, node, changes=()):
        """Writes server.properties from settings(), `defines` and `changes`. The last one wins."""
        settings = self.settings(node) | dict(d.split("=", 1) for d in self.defines) | dict(changes)
        file = Path(self.path(node, "server.properties"))
        file.parent.mkdir(exist_ok=True)
        file.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))

    def properties(self, node, name="server.properties"):
        with open(self.path(node, name), encoding="utf-8") as f:
            return dict(line.strip().split("=", 1) for line in f if "=" in line)

    # ---- starting

    def start(self, timeout=60):
        """Starts all brokers, waits until they are ready, and returns their addresses."""
        if self.uses_dev:
            return self._start_dev(timeout)
        for node in self.ports:
            self.configure(node)
            self.restart(node)
        self.wait_ready(*self.ports, timeout=timeout)
        return self.bootstrap

    def _start_dev(self, timeout):
        # Restore the server's defaults where `flotilla dev` has its own.
        defines = ["group.initial.rebalance.delay.ms=3000"]
        if "release-" not in self.binary:  # earlier releases do not have the key
            defines += ["topic.delete.grace.ms=0", "schema.registry.listener="]
            defines += [] if self.dev_store else ["tier.url="]
        args = [self.binary, "dev", "-n", str(self.n), "--port", str(self.port)]
        args += ["--data", self.data, *self.more, *define_options(defines + self.defines)]
        self.log_starts = {node: len(self._read_log(node)) for node in self.ports}
        begun = time.monotonic()
        self.dev = crashes.DevProcess(args, stdout=subprocess.PIPE, env=self.env, **CHILD)
        self.err = Lines(self.dev.stderr_lines())
        line = Lines(self.dev.stdout).next(timeout)
        if line is None or not line.startswith("ready: "):
            self.stop()
            raise Failed(f"`flotilla dev` is not ready: {line!r}\n{self.logs()}")
        self.start_seconds = time.monotonic() - begun
        return line.removeprefix("ready: ")

    def server_command(self, node):
        binary = self.binaries.get(node, self.binary)
        return [binary, "server", "--config", self.path(node, "server.properties")]

    def restart(self, node, *defines):
        """Starts a stopped broker without waiting for it. `defines` override its file."""
        if node in self.killed:  # it holds the directory's lock until it has exited
            self.wait_dead(node, self.killed[node])
        return self.spawn(node, self.server_command(node) + define_options(defines))

    def spawn(self, node, args, **options):
        """Runs any command as broker `node`. The options are those of Popen."""
        os.makedirs(self.path(node, ""), exist_ok=True)
        with open(self.path(node, "broker.log"), "ab") as log:
            self.log_starts[node] = log.tell()
            options = {"stdout": log, "stderr": log, "env": self.env, **CHILD, **options}
            self.started_by_hand[node] = crashes.BrokerProcess(args, **options)
        return self.started_by_hand[node]

    # ---- commands

    def command(self, verb):
        return [self.binary, *verb.split(), "-b", self.bootstrap]

    def call(self, verb, status=0, timeout=None, stdin=None):
        return run(self.command(verb), timeout or self.call_timeout, status, stdin)

    def ask(self, verb):
        return json.loads(self.call(verb + " -o json"))

    # ---- readiness

    def wait_log_or_exit(self, node, text, timeout=60):
        """Whether a broker from restart() or spawn() logs the text before it exits."""
        until(
            lambda: self.started_by_hand[node].poll() is not None or text in self.log(node),
            lambda: f"broker {node} did not log {text!r}:\n{self.log(node)[-3000:]}",
            timeout,
            pause=0.02,
        )
        return text in self.log(node)

    def wait_log(self, node, text, timeout=60):
        if not self.wait_log_or_exit(node, text, timeout):
            raise Failed(f"broker {node} exited without {text!r}:\n{self.log(node)[-3000:]}")

    def wait_ready(self, *nodes, timeout=60):
        for node in nodes:
            self.wait_log(node, "ready: ", timeout)

    def wait_all(self, timeout=60):
        """Waits until every broker reports n brokers and a controller."""

        def seen():
            return [self._status(self.port + i) for i in range(self.n)]

        until(
            lambda: seen() == [(self.n, True)] * self.n,
            lambda: f"the brokers do not know each other: {seen()}\n{self.logs()}",
            timeout,
        )

    def _status(self, port):
        args = [self.tool, *f"cluster status -o json --wait 2 -b 127.0.0.1:{port}".split()]
        with contextlib.suppress(ValueError, KeyError, subprocess.TimeoutExpired):
            status = json.loads(subprocess.run(args, capture_output=True, timeout=10).stdout)
            return len(status["brokers"]), status["controller"] >= 0

    # ---- logs

    def _read_log(self, node):
        file = Path(self.path(node, "broker.log"))
        return file.read_bytes() if file.exists() else b""

    def log(self, node):
        """The broker's output since its latest start."""
        return self._read_log(node)[self.log_starts.get(node, 0) :].decode(errors="replace")

    def whole_log(self, *nodes):
        """The output of every run of these brokers, or of all brokers."""
        return b"".join(map(self._read_log, nodes or self.log_starts)).decode(errors="replace")

    def logs(self, n=3000):
        """The end of each log, for a failure report."""
        lines = iter(lambda: self.err.next(0.2), None) if self.dev else ()
        return "".join(f"dev: {line}\n" for line in lines) + "".join(
            f"broker {node}: …{self.whole_log(node)[-n:]}\n" for node in self.log_starts
        )

    # ---- stopping

    def pid(self, node):
        """0 if the broker is not running."""
        if not self.uses_dev:
            process = self.started_by_hand.get(node)
            return process.pid if process and process.poll() is None else 0
        try:
            pid = int(Path(self.path(node, "pid")).read_text())
            os.kill(pid, 0)
            return pid
        except (OSError, ValueError):
            return 0

    def pids(self):
        return [self.pid(node) for node in self.ports]

    def kill(self, node, signo=signal.SIGKILL):
        """Sends a signal without waiting, and returns the pid."""
        pid = self.pid(node)
        expect(pid > 0, f"broker {node} has no process")
        os.kill(pid, signo)
        if signo == signal.SIGKILL:
            self.killed[node] = pid
        return pid

    def wait_dead(self, node, pid, timeout=40):
        self.killed.pop(node, None)

        def is_dead():
            process = self.started_by_hand.get(node)
            if process is not None and process.pid == pid:
                return process.poll() is not None
            try:
                stat = Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
            except OSError:
                return True
            # A zombie holds its file locks until its last thread has exited.
            return stat[0] == "Z" and int(stat[17]) <= 1

        until(is_dead, lambda: f"broker {node} (process {pid}) did not exit", timeout, pause=0.01)

    def end(self, node, signo=signal.SIGKILL):
        self.end_all([node], signo)

    def end_all(self, nodes, signo=signal.SIGKILL):
        """Signals the brokers together, then waits until they have exited."""
        for node, pid in [(node, self.kill(node, signo)) for node in nodes]:
            self.wait_dead(node, pid)

    def stop(self, signo=signal.SIGTERM):
        """Stops every process, and returns the exit status of `flotilla dev`."""
        processes = [p for p in (*self.started_by_hand.values(), self.dev) if p]
        for process in processes:
            process.send_signal(signo)
        for process in processes:
            process.wait_or_kill(60)
        return self.dev and self.dev.returncode

    def remove(self):
        if not self.keep:
            shutil.rmtree(self.data, ignore_errors=True)

    def close(self, failed=False):
        """Stops and deletes the cluster. Prints its logs if `failed`; raises after a crash."""
        self.stop()
        if failed:
            print(self.logs())
        self.remove()
        crashed = crashes.take()
        expect(not crashed, crashed)


def varied_shards():
    """From 1 to 16, by the running test and the value of VARY_SHARDS, so that a failure repeats."""
    test = os.environ.get("PYTEST_CURRENT_TEST", "").split(" ")[0]
    return 1 + zlib.crc32((os.environ["VARY_SHARDS"] + test).encode()) % 16


def define_options(defines):
    return [word for define in defines for word in ("-D", define)]
