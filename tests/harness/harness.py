"""What the conformance suites and the kill test share: free ports,
child commands with time-outs, checks that are counted."""
import ctypes
import fcntl
import os
import queue
import re
import signal
import socket
import subprocess
import sys
import textwrap
import threading
import time
import traceback
import urllib.request

import crashes
from kept import judge

# A shell that starts us in the background has it ignored, and so would have all
# whom we start, and interrupt.
signal.signal(signal.SIGINT, signal.default_int_handler)
# The same for SIGHUP under nohup: children start with the default for a handled signal.
if signal.getsignal(signal.SIGHUP) == signal.SIG_IGN:
    signal.signal(signal.SIGHUP, lambda number, frame: None)
# It would override the FLOTILLA_BOOTSTRAP_SERVER of a test.
os.environ.pop("FLOTILLA_PROFILE", None)

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(
    os.path.abspath(__file__))))
LEARNT_S = 30  # until every broker knows what one of them has told


class Failed(Exception):
    """A check did not hold; the text says what was seen."""


def expect(condition, text):
    if not condition:
        raise Failed(text)


def capture(args, timeout=60, **options):
    """Runs a command, and returns its status, stdout and stderr without checking them."""
    return subprocess.run(args, capture_output=True, timeout=timeout, **options)


def http_get(address, path, timeout=None):
    """Returns the body of a successful response as text."""
    with urllib.request.urlopen(f"http://{address}{path}", timeout=timeout) as response:
        return response.read().decode()


def run(args, timeout=60, status=0, stdin=None, env=None):
    """Runs a command and gives its stdout as bytes; fails on another exit
    status (None: any)."""
    try:
        done = capture(args, timeout, input=stdin, env=env)
    except subprocess.TimeoutExpired as e:
        raise Failed("%s: no end after %d s; stderr: %s" % (
            command_name(args), timeout, tail(e.stderr)))
    if status is not None and done.returncode != status:
        raise Failed("%s: status %d; stderr: %s" % (
            command_name(args), done.returncode, tail(done.stderr)))
    return done.stdout


def kcat_is_refused(args, env=None):
    """kcat -L gets no answer. Its status tells little: it calls exit() while
    threads of its library are in OpenSSL, and now and then dies of that."""
    done = subprocess.run(["kcat", "-L", "-m", "5", *args], env=env, timeout=60,
                          capture_output=True)
    expect(done.returncode != 0 and b"Failed to acquire metadata" in done.stderr,
           "%s: status %d; stderr: %s" % (
               command_name(done.args), done.returncode, tail(done.stderr)))


def until(condition, text, seconds=60, pause=0.1):
    """Waits until the condition holds; its last value. `text()` says what was
    there instead when the time is over."""
    end = time.monotonic() + seconds
    while True:
        value = condition()
        if value:
            return value
        if time.monotonic() >= end:
            raise Failed(text())
        time.sleep(pause)


def comes_to(ask, holds, seconds=60, pause=0.1):
    """The first answer of `ask()` of which `holds(answer)` is true."""
    answer = None

    def is_so():
        nonlocal answer
        answer = ask()
        return holds(answer)
    until(is_so, lambda: "after %d s: %.2000r" % (seconds, answer), seconds, pause)
    return answer


def command_name(args):
    return " ".join(str(a) for a in args)[:300]


def tail(data, n=600):
    text = (data or b"").decode("utf-8", "replace").strip()
    return text[-n:]


class Suite:
    """Counts of one suite. Expected are failures that a kept list has; n/a
    is what does not apply, case by case with the reason; second is what passed
    only then, with what was said at first."""

    def __init__(self, name):
        self.name = name
        self.passed = self.failed = 0
        self.seconds = 0.0
        self.expected, self.not_applicable = [], []  # (case, reason)
        self.second = []


class Report:
    """Counts checks, suite by suite, and prints them as they end."""

    def __init__(self):
        self.suites = []
        self.lock = threading.Lock()

    def suite(self, name):
        self.suites.append(Suite(name))
        return self.suites[-1]

    def check(self, name, function, *args):
        suite = self.suites[-1]
        begun = time.monotonic()
        try:
            note = function(*args)
            error = None
        except Failed as e:
            error = str(e) or "nothing was said"
        except Exception:  # a bug of the test counts as a failure
            error = traceback.format_exc()
        error = "\n".join(filter(None, (error, crashes.take()))) or None
        seconds = time.monotonic() - begun
        self._count(suite, name, "failed" if error else "passed",
                    error or note, seconds)
        return error is None

    def outcome(self, suite, kept, case, outcome, note="", seconds=0.0):
        """Counts what a foreign suite told of a case ("pass", "fail", "skip")
        by the kept list."""
        word, text = judge(kept, case, outcome, note)
        self._count(suite, case, word, text, seconds)
        return word != "failed"

    def second_try(self, suite, case, note):
        """A case missed a limit of time of its own and will run again."""
        first = next((line for line in note.split("\n") if line.strip()), "")
        with self.lock:
            suite.second.append((case, first.strip()[:200]))
            print("again %s: %s: %s" % (suite.name, case, first), flush=True)

    def _count(self, suite, name, word, text, seconds):
        with self.lock:
            suite.seconds += seconds
            if word == "passed":
                suite.passed += 1
            elif word == "failed":
                suite.failed += 1
            elif word == "expected":
                suite.expected.append((name, text))
            else:
                suite.not_applicable.append((name, text))
            label = {"passed": "ok  ", "failed": "FAIL", "n/a": "n/a ",
                     "expected": "fail, as expected"}[word]
            line = "%s %s: %s (%.1f s)" % (label, suite.name, name, seconds)
            if word != "failed" and text:
                line += ": %s" % text
            print(line, flush=True)
            if word == "failed":
                print("     " + (text or "").replace("\n", "\n     "),
                      flush=True)

    def result(self, suite, name, ok, note=""):
        """Counts a check that was made elsewhere."""
        def told():
            expect(ok, note)
            return note
        if not self.suites or self.suites[-1].name != suite:
            self.suite(suite)
        self.check(name, told)

    def failed(self):
        return sum(s.failed for s in self.suites)

    def finish(self):
        """Prints the table, what does not apply and what failed as expected,
        each with its reason, and the closing line; gives the exit status."""
        if crashed := crashes.take():
            self.result("brokers", "no broker crashed", False, crashed)
        for head, key in (("NOT APPLICABLE", "not_applicable"),
                          ("FAILED, AS EXPECTED", "expected"),
                          ("LATE, AND RUN A SECOND TIME", "second")):
            self._reasons(head, key)
        print()
        row = "%-32s %7s %7s %9s %5s %8s"
        print(row % ("SUITE", "PASSED", "FAILED", "EXPECTED", "N/A",
                     "SECONDS"))
        for s in self.suites:
            print(row % (s.name, s.passed, s.failed, len(s.expected),
                         len(s.not_applicable), "%.1f" % s.seconds))
        passed = sum(s.passed for s in self.suites)
        failed = self.failed()
        print("%d passed, %d failed" % (passed, failed), flush=True)
        return 1 if failed or not passed else 0

    def _reasons(self, head, key):
        reasons = {}
        for s in self.suites:
            for case, reason in getattr(s, key):
                reasons.setdefault((s.name, reason), []).append(case)
        if not reasons:
            return
        print("\n%s" % head)
        for (suite, reason), cases in reasons.items():
            print("%s: %s\n    %s" % (suite, reason, "\n    ".join(
                textwrap.wrap(", ".join(cases), 74))))


def die_with_parent():
    """In a child, before it runs: it ends when the test does, however."""
    PR_SET_PDEATHSIG = 1
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL)


class Lines:
    """Lines of a pipe, read by a thread so that waiting has a limit."""

    def __init__(self, pipe):
        self.queue = queue.Queue()
        threading.Thread(target=self._pump, args=(pipe,), daemon=True).start()

    def _pump(self, pipe):
        for line in pipe:
            self.queue.put(line.decode("utf-8", "replace").rstrip("\n"))
        self.queue.put(None)

    def next(self, timeout):
        try:
            return self.queue.get(timeout=timeout)
        except queue.Empty:
            return None


def free_ports(first, n):
    """The first of n ports in a row that nobody listens on: `first`, or one a
    little above where another run has that."""
    for port in range(first, first + 2000, 20):
        try:
            for p in range(port, port + n):
                with socket.socket() as s:
                    s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                    s.bind(("127.0.0.1", p))
            return port
        except OSError:
            pass
    raise Failed("no %d free ports in a row above %d" % (n, first))


class External:
    """Another cluster that is running already (a comparison)."""

    def __init__(self, bootstrap, n):
        self.bootstrap = bootstrap
        self.n = n
        self.start_seconds = 0.0

    def stop(self):
        return 0

    def remove(self):
        pass

    def logs(self):
        return ""


def text_lines(path, count):
    """Makes a file of `count` numbered real lines from what every Debian
    machine has: licences, C headers and Python sources, in a fixed order."""
    if os.path.exists(path):
        return
    number = 0
    with open(path + ".new", "wb") as out:
        while number < count:
            begun_with = number
            for folder in ("/usr/share/common-licenses", "/usr/include",
                           "/usr/lib/python3", "/usr/lib/python3.11",
                           "/usr/share/perl"):
                number = _add_folder(out, folder, number, count)
            expect(number > begun_with, "no text on this machine")
    os.rename(path + ".new", path)


def _add_folder(out, folder, number, count):
    for where, folders, names in os.walk(folder):
        folders.sort()
        for name in sorted(names):
            if name.endswith((".pyc", ".so", ".gz")) or number >= count:
                continue
            try:
                with open(os.path.join(where, name), "rb") as f:
                    data = f.read()
            except OSError:
                continue
            for line in data.splitlines():
                if line.strip() and b"\0" not in line and number < count:
                    out.write(b"%07d %s\n" % (number, line[:2000]))
                    number += 1
    return number


def venv_python(build, packages):
    """A Python with these packages, made once."""
    folder = os.path.join(ROOT, build, "venv")
    python = os.path.join(folder, "bin", "python")
    stamp = os.path.join(folder, ".has-" + re.sub(r"\W+", "-",
                                                   "-".join(packages)))
    os.makedirs(folder, exist_ok=True)
    with open(os.path.join(folder, ".lock"), "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # suites run side by side
        if not os.path.exists(os.path.join(folder, "bin", "pip")):
            run([sys.executable, "-m", "venv", folder], timeout=300)
        if not os.path.exists(stamp):
            run([python, "-m", "pip", "-q", "install", "--no-input",
                 "--disable-pip-version-check"] + packages, timeout=300)
            open(stamp, "w").close()
    return python
