#!/usr/bin/env python3
"""Builds the program with one defect at a time (mutants.txt) and sees which
check kills it: a unit test's program, crash points, seeds of the simulator,
chaos. Prints `killed NAME by CHECK in S s: how` or `survived NAME`, then
`K of M killed`; fails when one survives that is not marked as equivalent,
and when a defect cannot be planted any more.

The test that mutants.md names for a defect goes first. If it passes, the defect's
checks run, the cheapest first, and the first kill ends it; with
--matrix each kind of check has its say within a fixed budget (BUDGET), and
--write FILE keeps the table. Seconds are those of the processor, so that load
does not change them.

Copies of the tree are in build-mutants/, so that the one that is worked on
stays as it is; what is built there is kept for the next run. What a matrix
found is kept there too (results.json), by defect, check and commit: one that
was ended goes on where it was, and --since COMMIT takes over what was found at
an earlier commit, which the table then tells."""
import argparse
import contextlib
import copy
import hashlib
import json
import os
import queue
import re
import resource
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time

from defects import defects_read, locate

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(
    os.path.abspath(__file__))))
COPIES = os.path.join(ROOT, "build-mutants")
FOLDERS = tuple(entry.name for entry in os.scandir(ROOT)
                if entry.is_dir() and not entry.name.startswith((".", "build")))
LIST = os.path.join(ROOT, "tests", "fault", "mutants.txt")
PAGE = os.path.join(ROOT, "tests", "fault", "mutants.md")
PAGE_TABLE = "| defect | detected by | first failure |\n| --- | --- | --- |\n"
FIRST_PORT = int(os.environ.get("FLOTILLA_TEST_PORT", 21000))
# A check with real brokers may use the whole range of ports, so one runs at a time.
PORTS_LOCK = threading.Lock()
KINDS = ("unit", "crash", "sim", "chaos", "real")
# What a kind of check does where the defect names none of it.
USUAL = {"crash": ["crash:1000"], "sim": ["raft:10", "whole:2"]}
# What each kind may do about a defect in a matrix; unit tests: those it names.
BUDGET = {"crash": ["crash:1000"], "sim": ["raft:20", "whole:4"]}
# Crash points are those of one broker's store: nothing of these runs there.
NOT_AT_CRASH_POINTS = ("raft/core/guard.c", "raft/peer/", "coordinator/",
                       "auth/", "metadata/", "broker/", "net/")
CHAOS_S = 150  # of real time; a run without a defect takes 40 s


class Mutant:
    def __init__(self, defect):
        fields = defect.fields
        self.defect = defect
        self.name = defect.name
        self.file = fields["file"]
        self.checks = fields["checks"].split()
        self.why = fields["why"]
        self.equivalent = fields.get("equivalent")
        self.verdicts = {}  # kind -> Verdict

    def checks_of(self, kind):
        """What a kind does in a matrix."""
        if kind == "crash" and self.file.startswith(NOT_AT_CRASH_POINTS):
            return []
        return BUDGET.get(kind) or \
            [c for c in self.checks if kind_of(c) == kind]

    def mark(self):
        """Changes when the defect does."""
        return hashlib.sha256((self.file + self.defect.old + "====" +
                               self.defect.new).encode()).hexdigest()[:16]


class Verdict:
    def __init__(self, check, result, seconds, how="", output=""):
        self.check, self.result = check, result
        self.seconds, self.how, self.output = seconds, how, output

    def killed(self):
        return self.result in ("fails", "hangs")


class Results:
    """What was found, kept in a file."""

    def __init__(self, path, commits):
        self.path, self.commits = path, commits
        self.lock = threading.Lock()
        self.all = {}
        if os.path.exists(path):
            with open(path) as f:
                self.all = json.load(f)

    def get(self, name, mark, kind, checks=None):
        """The verdict of a kind of these checks, or of any; None: not yet."""
        r = self.all.get(name, {}).get(kind)
        if r is None or r["commit"] not in self.commits or r["mark"] != mark \
                or (checks is not None and r["checks"] != sorted(checks)):
            return None
        return Verdict(r["check"], r["result"], r["seconds"], r["how"])

    def put(self, name, mark, kind, checks, verdict):
        with self.lock:
            self.all.setdefault(name, {})[kind] = {
                "commit": self.commits[0], "mark": mark,
                "checks": sorted(checks),
                "check": verdict.check, "result": verdict.result,
                "seconds": verdict.seconds, "how": verdict.how}
            with open(self.path + ".new", "w") as f:
                json.dump(self.all, f, indent=1, sort_keys=True)
            os.replace(self.path + ".new", self.path)


def git(*words):
    return subprocess.run(("git",) + words, cwd=ROOT, check=True, text=True,
                          stdout=subprocess.PIPE).stdout.strip()


def commit_now():
    """With what says that the tree is another one."""
    dirty = git("status", "--porcelain", "--untracked-files=no")
    return git("rev-parse", "--short=12", "HEAD") + ("-dirty" if dirty else "")


# ---- copies of the tree

def copy_tree(to):
    """Brings a copy up to date; files that are the same keep their times, and
    a new copy gets what is built already."""
    if not os.path.isdir(to):
        # With the files' times, so that make finds the objects up to date.
        built = [os.path.join("build", part) for part in FOLDERS + ("gen", "libraft")]
        for folder in FOLDERS + tuple(built):
            if os.path.isdir(os.path.join(ROOT, folder)):
                shutil.copytree(os.path.join(ROOT, folder), os.path.join(to, folder),
                                ignore=shutil.ignore_patterns("corpus", "node_modules"))
    for folder in FOLDERS:
        copy_folder(os.path.join(ROOT, folder), os.path.join(to, folder))
    for name in ("Makefile", "VERSION", "pytest.ini"):
        copy_file(os.path.join(ROOT, name), os.path.join(to, name))


def copy_folder(source, target):
    os.makedirs(target, exist_ok=True)
    names = set(os.listdir(source))
    for name in set(os.listdir(target)) - names:
        path = os.path.join(target, name)
        shutil.rmtree(path) if os.path.isdir(path) else os.unlink(path)
    for name in names:
        path = os.path.join(source, name)
        if name in ("corpus", "node_modules"):
            continue
        if os.path.isdir(path):
            copy_folder(path, os.path.join(target, name))
        else:
            copy_file(path, os.path.join(target, name))


def copy_file(source, target):
    with open(source, "rb") as f:
        data = f.read()
    if os.path.exists(target):
        with open(target, "rb") as f:
            if f.read() == data:
                return
    shutil.copyfile(source, target)  # new, so that what is built of it is too
    shutil.copymode(source, target)


# ---- checks

def kind_of(check):
    name = check.split(":")[0]
    return {"raft": "sim", "members": "sim", "whole": "sim", "crash": "crash",
            "chaos": "chaos", "pytest": "real", "access": "real"}.get(name, "unit")


def programs_of(check):
    kind = kind_of(check)
    if kind == "sim":
        return ["build/sim_main"]
    if kind == "real":
        return ["build/flotilla"]
    if kind == "chaos":
        return ["build/flotilla", "build/jepsen-worker", "build/jepsen-check",
                "build/jepsen-nosync.so"]
    return ["build/unit/" + ("test_crash_points" if kind == "crash"
                             else check.partition(":")[0])]


def command_of(check):
    name, _, n = check.partition(":")
    # A slow machine must not count as a detection: run() limits CPU time instead.
    env = dict(os.environ, CK_FORK="yes", CK_TIMEOUT_MULTIPLIER="1000",
               CK_LOG_FILE_NAME="-")
    if kind_of(check) in ("chaos", "real"):
        env.pop("GLIBC_TUNABLES", None)  # real brokers keep the default allocator settings
    if name in ("raft", "members"):
        return ["build/sim_main", name, "1", n], env
    if name == "whole":
        return ["build/sim_main", "1", n], env
    if name == "chaos":
        return [sys.executable, "jepsen/run.py", "--time", "30", "--seed", "1",
                "--pace", "fast", "--nemesis", n], env
    if name == "pytest":
        return [sys.executable, "-m", "pytest", "-qx", "tests/integration/" + n], env
    if name == "access":
        return [sys.executable, "tests/protocol/access_table.py", "--port", str(FIRST_PORT),
                "--only", n], env
    if name == "crash":
        env["N"] = n
    elif n:
        env["FLOTILLA_UNIT_TEST"] = n
    return [programs_of(check)[0]], env


def build(tree, *checks):
    """What is wrong; None: it compiles and links."""
    env = dict(os.environ, CCACHE_NOHASHDIR="1")
    programs = sorted({p for c in checks for p in programs_of(c)})
    done = subprocess.run(["make", "-s"] + programs, cwd=tree,
                          env=env, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT)
    return None if done.returncode == 0 else \
        done.stdout.decode("utf-8", "replace")


def how_of(text):
    """What a check that fails says first."""
    for pattern in (r"^\S+:[FE]:[^:]*:(\w+):", r"VIOLATION (.*)",
                    r"^(?:FAILED|ERROR) \S+::(\w+)", r"^FAIL access: (.*) \(",
                    r"(assertion failed.*)", r"^PROBLEM +(.*)",
                    r"^  ([\w-]+: \d+) - "):
        found = re.search(pattern, text, re.M)
        if found:
            return found.group(1)[:100]
    return ""


def run(tree, check, cpu_max):
    """A check against what is built in the tree: a Verdict. Too much of the
    processor's time, or of real time with nothing done, is a hang."""
    command, env = command_of(check)
    wall_max = CHAOS_S if kind_of(check) == "chaos" else 300 + 20 * cpu_max

    def limit():
        if kind_of(check) != "chaos":
            seconds = int(cpu_max) + 1
            resource.setrlimit(resource.RLIMIT_CPU, (seconds, seconds + 5))
    ports = PORTS_LOCK if kind_of(check) == "real" else contextlib.nullcontext()
    with ports, tempfile.TemporaryFile() as out:
        p = subprocess.Popen(command, cwd=tree, env=env, stdout=out,
                             stderr=subprocess.STDOUT, preexec_fn=limit,
                             process_group=0)
        deadline = time.monotonic() + wall_max
        while True:
            pid, status, usage = os.wait4(p.pid, os.WNOHANG)
            late = time.monotonic() > deadline
            if pid != 0:
                break
            # The first failed unit test settles it.
            if late or re.search(rb"^\S+:[FE]:.*\n", os.pread(out.fileno(), 1 << 20, 0), re.M):
                os.killpg(p.pid, signal.SIGKILL)
            time.sleep(0.1)
        p.returncode = os.waitstatus_to_exitcode(status)
        out.seek(0)
        text = out.read().decode("utf-8", "replace")
    seconds = usage.ru_utime + usage.ru_stime
    if late or p.returncode == -signal.SIGXCPU or "Killed by signal 24" in \
            text or "signal 24 " in text:
        return Verdict(check, "hangs", seconds, output=text)
    if p.returncode == 2 and kind_of(check) == "chaos":
        return Verdict(check, "impossible", seconds)
    if p.returncode == 0:
        return Verdict(check, "passes", seconds)
    return Verdict(check, "fails", seconds, how_of(text), text)


class Baseline:
    """The CPU time of each check without a defect. A check that fails then
    cannot detect anything: it is left out, and counts as a failure of the run."""

    NAME = "without a defect"

    def __init__(self, results):
        self.seconds, self.results = {}, results
        self.wrong = None
        self.failing = []

    def measure(self, tree, checks):
        for check in checks:
            known = self.results.get(self.NAME, "", check)
            wrong = build(tree, check) if known is None else None
            if wrong is not None:
                self.wrong = "%s does not build without a defect:\n%s" % (
                    check, wrong[-2000:])
                return
            if kind_of(check) == "chaos":
                self.seconds[check] = 60
                continue
            verdict = known or run(tree, check, 600)
            if verdict.result == "passes":
                self.results.put(self.NAME, "", check, [check], verdict)
                self.seconds[check] = verdict.seconds
            else:
                self.failing.append(check)
                print("error: %s %s without a defect: %s; it is left out\n%s" % (
                    check, verdict.result, verdict.how, verdict.output[-4000:]), flush=True)

    def order(self, checks):
        return sorted((c for c in checks if c in self.seconds),
                      key=lambda c: self.seconds[c])


# ---- the defects

def try_checks(tree, checks, baseline):
    """The first that kills, with the time that all took; else the last that
    did not; a text: it does not compile."""
    verdict, before = None, 0
    for check in checks:
        wrong = build(tree, check)
        if wrong is not None:
            return wrong[-600:]
        verdict = run(tree, check, 10 + 4 * baseline.seconds[check])
        verdict.seconds += before
        if verdict.killed():
            break
        before = verdict.seconds
    return verdict


def try_kinds(m, tree, baseline, args):
    """Each kind has its say; what is known already is taken over. None, or
    what the compiler says."""
    todo = []
    for kind in args.kinds:
        checks = baseline.order(m.checks_of(kind))
        known = args.results.get(m.name, m.mark(), kind,
                                 None if args.any_budget else checks)
        if known is not None:
            m.verdicts[kind] = known
        elif checks:
            todo.append((kind, checks))
    wrong = build(tree, *(c for _, checks in todo for c in checks)) if todo \
        else None
    if wrong is not None:
        return wrong[-600:]
    for kind, checks in todo:
        verdict = try_checks(tree, checks, baseline)
        if isinstance(verdict, str):
            return verdict
        args.results.put(m.name, m.mark(), kind, checks, verdict)
        m.verdicts[kind] = verdict
    return None


def try_first(m, tree, baseline):
    """Until one kills. None, or what the compiler says."""
    verdict = try_checks(tree, baseline.order(m.checks), baseline)
    if isinstance(verdict, str):
        return verdict
    if verdict is not None:
        m.verdicts[kind_of(verdict.check)] = verdict
    return None


def try_mutant(m, tree, baseline, args):
    """The line to print."""
    found = locate(tree, m.defect)
    if isinstance(found, str):
        return "error %s: %s" % (m.name, found)
    path = os.path.join(tree, found[0])
    with open(path) as f:
        text = f.read()
    try:
        with open(path, "w") as f:
            f.write(found[1])
        wrong = try_kinds(m, tree, baseline, args) if args.matrix else \
            try_first(m, tree, baseline)
        if wrong is not None:
            return "error %s: does not compile: %s" % (m.name, wrong)
    finally:
        with open(path, "w") as f:
            f.write(text)
    kills = [v for v in m.verdicts.values() if v.killed()]
    if not kills:
        return "survived %s (%s)%s" % (
            m.name, m.why, " - explained: " + m.equivalent if m.equivalent
            else "")
    return "killed %s by %s" % (m.name, ", ".join(
        "%s in %.1f s%s" % (v.check, v.seconds, ": " + v.how if v.how else
                            " (hangs)" if v.result == "hangs" else "")
        for v in kills))


def table(mutants):
    text = "| defect | %s |\n|%s\n" % (" | ".join(KINDS),
                                       " --- |" * (1 + len(KINDS)))
    for m in mutants:
        cells = []
        for kind in KINDS:
            v = m.verdicts.get(kind)
            cells.append("" if v is None else "- (%.0f s)" % v.seconds
                         if not v.killed() else "%s %.1f s%s" % (
                             v.check, v.seconds,
                             ", hangs" if v.result == "hangs" else ""))
        text += "| %s | %s |\n" % (m.name, " | ".join(cells))
    tried = [[m.verdicts[k] for m in mutants if k in m.verdicts]
             for k in KINDS]
    return text + "| **killed** | %s |\n" % " | ".join(
        "%d of %d" % (sum(v.killed() for v in vs), len(vs)) for vs in tried)


def read_page() -> tuple[str, dict[str, str]]:
    """The text of mutants.md before the rows of its table, and each defect's row."""
    with open(PAGE) as f:
        text, head, rest = f.read().partition(PAGE_TABLE)
    return text + head, {row.split()[1]: row for row in rest.splitlines()}


def with_recorded_checks(mutants: list[Mutant]) -> list[Mutant]:
    """Copies whose only check is the one in mutants.md, narrowed to its failing unit test."""
    rows = read_page()[1]
    copies = []
    for mutant in mutants:
        cells = [cell.strip(" `") for cell in rows.get(mutant.name, "").split("|")]
        if len(cells) < 4 or cells[2] not in mutant.checks:
            continue
        check, failure = cells[2:4]
        if kind_of(check) == "unit" and failure.startswith("test_"):
            check += ":" + failure
        copies.append(copy.copy(mutant))
        copies[-1].checks, copies[-1].verdicts = [check], {}
    return copies


def update_page(mutants):
    """Replaces the rows of these defects in the table that ends mutants.md."""
    text, rows = read_page()
    for m in mutants:
        v = next((v for v in m.verdicts.values() if v.killed()), None)
        how = v and (v.how.replace("|", "/") or
                     ("hangs" if v.result == "hangs" else "crashes"))
        rows[m.name] = "| %s | %s |" % (
            m.name, "%s | `%s`" % (v.check, how) if v else "**survived** |")
    with open(PAGE, "w") as f:
        f.write(text + "".join(
            rows[d.name] + "\n" for d in defects_read(LIST) if d.name in rows))


def work(jobs, tree, baseline, args, lines):
    while True:
        try:
            m = jobs.get_nowait()
        except queue.Empty:
            return
        begun = time.monotonic()
        line = try_mutant(m, tree, baseline, args)
        lines.append((m, line))
        print("%s [%.0f s]" % (line, time.monotonic() - begun), flush=True)


def try_all(chosen: list[Mutant], trees: list[str], baseline: Baseline,
            args: argparse.Namespace) -> list[tuple[Mutant, str]]:
    """Runs the checks without a defect, then with each. Returns what was printed for each."""
    checks = sorted({c for m in chosen for k in args.kinds
                     for c in (m.checks_of(k) if args.matrix else m.checks)})
    parts = [threading.Thread(target=baseline.measure,
                              args=(t, checks[i::args.jobs]))
             for i, t in enumerate(trees)]
    for t in parts:
        t.start()
    for t in parts:
        t.join()
    if baseline.wrong is not None:
        sys.exit(baseline.wrong)
    jobs, lines = queue.Queue(), []
    for m in chosen:
        jobs.put(m)
    workers = [threading.Thread(target=work, args=(jobs, t, baseline, args,
                                                   lines)) for t in trees]
    for t in workers:
        t.start()
    for t in workers:
        t.join()
    return lines


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", help="names that contain this; with commas")
    parser.add_argument("--jobs", type=int, default=os.cpu_count())
    parser.add_argument("--matrix", action="store_true")
    parser.add_argument("--kinds", default=",".join(KINDS),
                        help="of checks, with commas")
    parser.add_argument("--write", help="the table goes to this file")
    parser.add_argument("--update-page", action="store_true",
                        help="record the results in mutants.md")
    parser.add_argument("--any-budget", action="store_true",
                        help="what was found with another budget counts too")
    parser.add_argument("--since", action="append", default=[],
                        help="a commit whose results count too")
    args = parser.parse_args()
    args.kinds = args.kinds.split(",")
    chosen = [m for m in map(Mutant, defects_read(LIST))
        if not args.only or any(o in m.name for o in args.only.split(","))]
    for m in chosen:
        m.checks = [c for c in m.checks if kind_of(c) in args.kinds]
    trees = [os.path.join(COPIES, str(i)) for i in range(args.jobs)]
    for tree in trees:
        copy_tree(tree)
    args.results = Results(os.path.join(COPIES, "results.json"),
                           [commit_now()] + args.since)
    baseline = Baseline(args.results)
    lines = []
    if not (args.matrix or args.update_page or args.write):
        tried = try_all(with_recorded_checks(chosen), trees, baseline, args)
        lines = [(m, line) for m, line in tried if line.startswith("killed")]
    killed = {m.name for m, _ in lines}
    remaining = [m for m in chosen if m.name not in killed]
    if lines and remaining:
        print("Trying all checks of:", *(m.name for m in remaining), flush=True)
    lines += try_all(remaining, trees, baseline, args)
    return judge(chosen, lines, baseline, args)


def judge(chosen, lines, baseline, args):
    killed = sum(line.startswith("killed") for _, line in lines)
    errors = sum(line.startswith("error") for _, line in lines)
    lost = sum(line.startswith("survived") and m.equivalent is None
               for m, line in lines)
    if args.write:
        for m in chosen:  # kinds that had their say in an earlier run
            for kind in KINDS:
                v = args.results.get(m.name, m.mark(), kind)
                if v is not None:
                    m.verdicts.setdefault(kind, v)
        with open(args.write, "w") as f:
            f.write(table(chosen))
    if args.update_page:
        update_page([m for m, line in lines if not line.startswith("error")])
    print("%d of %d killed" % (killed, len(chosen)), flush=True)
    passed = len(lines) - lost - errors
    failed = len(chosen) - passed + len(baseline.failing)
    print(f"{passed} passed, {failed} failed")
    return 1 if failed or not chosen else 0


if __name__ == "__main__":
    sys.exit(main())
