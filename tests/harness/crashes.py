"""Broker processes whose crash fails the test, even if the rest of the cluster hides it.

The launcher starts brokers as a BrokerProcess, and `flotilla dev` as a DevProcess. pytest and
Report call take() after each test. A crash that nobody has taken fails the program when it exits.
"""

import atexit
import contextlib
import os
import queue
import re
import signal
import subprocess
import sys
import threading
from pathlib import Path

# A broker's own exit statuses, and the signals with which tests stop one.
ORDERLY = (0, 1, 2, -signal.SIGKILL, -signal.SIGTERM, -signal.SIGINT, -signal.SIGHUP)
FATAL_EXIT = 70  # the broker stopped itself, as it does when a disk fails
DEV_REPORT = re.compile(r"Broker (\d+) .*\b(signal|status) (\d+)\.")
LOG_BYTES = 8000
# By default a sanitizer exits with 1, like a broker that rejects its configuration.
for _name in ("ASAN_OPTIONS", "UBSAN_OPTIONS"):
    os.environ[_name] = "abort_on_error=1:" + os.environ.get(_name, "")
# Without this, a broker only logs that an event loop has touched a file.
os.environ["ABORT_ON_EVENT_LOOP_FILE_IO"] = "1"

_lock = threading.RLock()
_running = []
_crashes = []  # (status, description)


def record_exit(name, status, log=None):
    """Records a crash if `status`, as in Popen.returncode, is one."""
    if status in ORDERLY:
        return
    how = signal.strsignal(-status) if status < 0 else f"exit status {status}"
    text = f"{name} crashed: {how}"
    if log is not None:
        with contextlib.suppress(OSError):
            text += "\n" + Path(log).read_bytes()[-LOG_BYTES:].decode(errors="replace")
    with _lock:
        _crashes.append((status, text))


def record_shell_exit(name, status):
    """The same for a status from a shell or a container, where signal N is 128 + N."""
    record_exit(name, 128 - status if status - 128 in signal.valid_signals() else status)


class BrokerProcess(subprocess.Popen):
    def __init__(self, args, **options):
        super().__init__(args, **options)
        name = getattr(options.get("stderr"), "name", None)
        self.log_path = name if isinstance(name, str) else None
        with _lock:
            _running.append(self)

    def wait(self, timeout=None):
        status = super().wait(timeout)
        self.check()  # while its log still exists
        return status

    def wait_or_kill(self, timeout):
        """A shutdown that hangs counts as a crash."""
        try:
            self.wait(timeout)
        except subprocess.TimeoutExpired:
            self.kill()
            status = self.wait()
            with _lock:
                _crashes.append((status, f"{self.args} did not stop within {timeout} s"))

    def check(self):
        with _lock:
            if self in _running and self.poll() is not None:
                _running.remove(self)
                record_exit(" ".join(map(str, self.args)), self.returncode, self.log_path)


class DevProcess(BrokerProcess):
    """`flotilla dev` reports on stderr how its brokers exit."""

    def __init__(self, args, **options):
        self.lines = queue.Queue()
        self.reader = threading.Thread(target=self._read, daemon=True)
        with _lock:
            super().__init__(args, stderr=subprocess.PIPE, **options)
            self.reader.start()

    def _read(self):
        data = self.args[self.args.index("--data") + 1] if "--data" in self.args else None
        for line in self.stderr:
            self.lines.put(line)
            if report := DEV_REPORT.search(line.decode(errors="replace")):
                node, kind, number = report.groups()
                status = -int(number) if kind == "signal" else int(number)
                record_exit(f"broker {node}", status, data and f"{data}/broker-{node}/broker.log")
        self.lines.put(None)

    def stderr_lines(self):
        return iter(self.lines.get, None)

    def check(self):
        if self.poll() is not None:
            self.reader.join()
        super().check()


def take(excused=None):
    """The crashes since the last call, as text. Empty if there were none.

    A test that makes a disk fail ends with `assert not take(excused=FATAL_EXIT)`.
    """
    with _lock:
        processes = list(_running)
    for process in processes:
        process.check()
    with _lock:
        text = "\n".join(text for status, text in _crashes if status != excused)
        _crashes.clear()
    return text


@atexit.register
def _fail_at_exit():
    if text := take():
        sys.stdout.flush()
        print("FAIL", text, file=sys.stderr, flush=True)
        os._exit(1)
