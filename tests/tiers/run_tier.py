#!/usr/bin/env python3
"""Runs one tier of the test suite (parts.py), or some of its parts.

Parts that compute run beside parts that wait for real brokers. The output of each part goes
to BUILD/test-logs/NAME.log, and is printed if the part fails. The last line is
"N passed, N failed". If the variable CI is set, a test that pytest skips counts as failed.

`test-all` and `test-release` resume: they leave out the parts that have passed on the same sources
(progress.py), unless they are named. `status` prints which parts of `test-all` have not.
"""

import argparse
import contextlib
import os
import re
import signal
import subprocess
import sys
import time
from dataclasses import dataclass
from pathlib import Path

from cpu_load import CpuLoad
from parts import PARTS, SKIPPED, WHOLE_TIERS, Kind, Part, Tier, parts_of, select
from progress import Attempt, Progress, duration

ROOT = Path(__file__).resolve().parents[2]
CORES = len(os.sched_getaffinity(0))
# How many parts of a kind run at a time. The parts that a release adds wait more than those of
# CI, or compute on one core. Its extra cluster lanes are used only while CPU time is left.
LANES = {Kind.COMPUTE: 1, Kind.CLUSTER: min(CORES + 1, 8)}
RELEASE_LANES = {Kind.COMPUTE: 2, Kind.CLUSTER: min(CORES + 3, 8)}
FIRST_PORT = int(os.environ.get("FLOTILLA_TEST_PORT", 10000))
PORTS_PER_LANE = 1500
# These limits only end a part that hangs.
HANG_SECONDS = {Tier.CHECK: 900, Tier.TEST: 2700, Tier.CI: 3600}
HANG_SECONDS |= dict.fromkeys(WHOLE_TIERS, 4 * 3600)
STOP_SECONDS = 10
EXCLUSIVE = (Kind.ALONE, Kind.BENCHMARK)
# Simulated disks and brokers allocate and free much memory. These settings avoid most of the
# page faults. Real brokers keep the defaults.
FAST_MALLOC = ":".join(
    f"glibc.malloc.{setting}"
    for setting in ("hugetlb=1", f"mmap_threshold={32 << 20}", f"trim_threshold={256 << 20}")
)
LOG_LINES = 150
SUMMARY_LINES = 10
FAILURE = re.compile(r"FAIL|PROBLEM|SKIPPED|seed \d+: |missed: |E  ")


@dataclass
class Result:
    part: Part
    passed: int = 0
    failed: int = 0
    skipped: int = 0
    seconds: float = 0.0
    cpu_seconds: float = 0.0


def count(output: str, status: int) -> tuple[int, int]:
    """The passed and failed checks in a part's output. A part without totals is one check."""
    ours = re.findall(r"^(\d+) passed, (\d+) failed$", output, re.M)
    pytest = re.findall(r"^((?:\d+ \w+,? )+)in [\d.]+s", output, re.M)
    seeds = re.findall(r"^(\d+) seeds, ", output, re.M)
    if ours:
        passed, failed = map(int, ours[-1])
    elif pytest:
        numbers = {word: int(n) for n, word in re.findall(r"(\d+) (\w+)", pytest[-1])}
        passed = numbers.get("passed", 0)
        failed = sum(numbers.get(word, 0) for word in ("failed", "error", "errors"))
    else:
        passed, failed = sum(map(int, seeds)) if seeds else int(status == 0), 0
    return passed, max(failed, int(status != 0 or passed == 0))


def judge(part: Part, output: str, status: int) -> Result:
    """Skipped are pytest's skips, and the faults that the chaos tests cannot inject here."""
    if status == SKIPPED:
        return Result(part, skipped=1)
    passed, failed = count(output, status)
    totals = re.findall(r"^(?:\d+ \w+, )*(\d+) skipped\b.* in [\d.]+s", output, re.M)
    by_pytest = int(totals[-1]) if totals else 0
    faults = len(re.findall("^NOT POSSIBLE HERE", output, re.M))
    if os.environ.get("CI"):
        return Result(part, passed, failed + by_pytest, faults)
    return Result(part, passed, failed, faults + by_pytest)


def prepare_child(kind: Kind) -> None:
    # nohup and background jobs ignore these signals, and children would inherit that.
    for number in (signal.SIGHUP, signal.SIGINT, signal.SIGQUIT):
        signal.signal(number, signal.SIG_DFL)
    if kind is Kind.COMPUTE:
        os.nice(10)
        # Linux may divide the processors between sessions first, and each part is a session.
        with contextlib.suppress(OSError):
            Path("/proc/self/autogroup").write_text("10")


def environment(part: Part, port: str) -> dict[str, str]:
    env = {**os.environ, "FLOTILLA_TEST_PORT": port}
    # Variables from make's command line stay; its job server is not inherited.
    env["MAKEFLAGS"] = re.sub(r" (-j\d*|--jobserver-\S+)", "", env.get("MAKEFLAGS", ""))
    # The parts start Python thousands of times, so all use this one, and cache its bytecode.
    env["PATH"] = os.path.dirname(sys.executable) + os.pathsep + env["PATH"]
    env.pop("PYTHONDONTWRITEBYTECODE", None)
    if part.kind is Kind.COMPUTE:
        env.setdefault("GLIBC_TUNABLES", FAST_MALLOC)
        # Check's timeouts count real time, and at a low priority a test may get 3% of a core.
        env.setdefault("CK_TIMEOUT_MULTIPLIER", "300")
    return env


class Job:
    """A running part, in a session of its own so that all of it can be stopped."""

    def __init__(self, part: Part, command: str, lane: int, log: Path) -> None:
        self.part, self.lane, self.log = part, lane, log
        self.started = time.monotonic()
        port = str(FIRST_PORT + lane * PORTS_PER_LANE)
        with log.open("wb") as output:
            self.process = subprocess.Popen(
                command.replace("{port}", port),
                shell=True,
                cwd=ROOT,
                env=environment(part, port),
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=subprocess.STDOUT,
                start_new_session=True,
                preexec_fn=lambda: prepare_child(part.kind),
            )

    def result(self, hang_seconds: float) -> Result | None:
        """None while the part runs."""
        seconds = time.monotonic() - self.started
        pid, status, usage = os.wait4(self.process.pid, os.WNOHANG)
        if pid != 0:
            self.process.returncode = os.waitstatus_to_exitcode(status)
        elif seconds > hang_seconds:
            self.stop()
            with self.log.open("a") as output:
                print(f"\nFAIL: stopped after {seconds:.0f} s", file=output)
            return Result(self.part, failed=1, seconds=seconds)
        else:
            return None
        result = judge(self.part, self.log.read_text(errors="replace"), self.process.returncode)
        result.seconds, result.cpu_seconds = seconds, usage.ru_utime + usage.ru_stime
        return result

    def stop(self) -> None:
        """Interrupts the part so that it can clean up, then kills what is left of it."""
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGINT)
            deadline = time.monotonic() + STOP_SECONDS
            while time.monotonic() < deadline:
                self.process.poll()
                os.killpg(self.process.pid, 0)  # raises when the group is empty
                time.sleep(0.1)
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()


def lanes_of(tier: Tier) -> dict[Kind, int]:
    return RELEASE_LANES if tier is Tier.RELEASE else LANES


def can_overlap(a: Part, b: Part, tier: Tier) -> bool:
    if a.lock and a.lock == b.lock:
        return False
    kinds = {a.kind, b.kind}
    if kinds == {Kind.BENCHMARK, Kind.COMPUTE}:
        # Benchmarks leave the cores idle for much of an hour. Their limits stay the same.
        return tier is Tier.RELEASE and not (a.idle or b.idle)
    return kinds.isdisjoint(EXCLUSIVE) or kinds == {Kind.ALONE, Kind.COMPUTE}


def can_start(
    part: Part, running: list[Part], tier: Tier = Tier.ALL, saturated: bool = False
) -> bool:
    # Parts that take turns form the longest chain, so they do not wait for CPU time.
    lanes = LANES if saturated and part.kind is Kind.CLUSTER and not part.lock else lanes_of(tier)
    if sum(other.kind is part.kind for other in running) >= lanes.get(part.kind, 1):
        return False
    return all(can_overlap(part, other, tier) for other in running)


def progress_of(build: str, tier: Tier = Tier.ALL) -> Progress:
    return Progress(ROOT / build / "test-logs" / tier.value, ROOT)


class Run:
    def __init__(self, tier: Tier, build: str) -> None:
        self.tier, self.build = tier, build
        self.progress = progress_of(build, tier) if tier in WHOLE_TIERS else None
        self.logs = ROOT / build / "test-logs"
        self.jobs: list[Job] = []
        self.results: list[Result] = []
        self.started = time.monotonic()

    def log(self, part: Part) -> Path:
        return self.logs / f"{part.name}.log"

    def make(self, jobs: int) -> str:
        return f"make --no-print-directory -s -j{jobs} B={self.build}"

    def prepare(self, parts: list[Part]) -> None:
        """Builds what the parts need. Exits if that fails, so that none tests an older build."""
        runnable = [part for part in parts if part.needs and (not part.root or os.geteuid() == 0)]
        for goal, part in {part.needs: part for part in runnable}.items():
            env = environment(part, str(FIRST_PORT))
            if subprocess.call(f"{self.make(CORES)} {goal}", shell=True, cwd=ROOT, env=env):
                sys.exit(f"`make {goal}` failed, and the part {part.name} needs it.")

    def start(self, part: Part) -> None:
        if part.root and os.geteuid() != 0:
            # CI must not pass without these parts.
            in_ci = bool(os.environ.get("CI"))
            self.log(part).write_text("This part needs root.\n")
            self.finish(Result(part, failed=int(in_ci), skipped=int(not in_ci)))
            return
        command = part.command_in(self.tier)
        command = command.format(
            make=self.make(CORES if part.kind is Kind.COMPUTE else 1),
            python=sys.executable,
            build=self.build,
            port="{port}",
        )
        # Computing takes the first lanes, so a part that runs alone has the ports of all others.
        first = 0 if part.kind is Kind.COMPUTE else lanes_of(self.tier)[Kind.COMPUTE]
        lane = min(set(range(first, first + len(self.jobs) + 1)) - {job.lane for job in self.jobs})
        self.jobs.append(Job(part, command, lane, self.log(part)))

    def finish(self, result: Result) -> None:
        self.results.append(result)
        word = "FAIL" if result.failed else "ok  " if result.passed else "skip"
        times = f"{result.seconds:.0f} s, CPU {result.cpu_seconds:.0f} s"
        note = times if result.seconds else "needs root"
        if result.seconds and result.skipped:
            note += f"; {result.skipped} skipped, see {self.log(result.part)}"
        if self.progress and self.progress.revision:
            if self.progress.sources_changed():
                note += "; not recorded, because the sources have changed during the run"
            else:
                started = time.time() - result.seconds
                counts = result.passed, result.failed, result.skipped
                attempt = Attempt(self.progress.revision, started, result.seconds, *counts)
                self.progress.record(result.part, attempt)
        print(f"{word} {result.part.name}: {result.part.what} ({note})", flush=True)

    def resume(self, parts: list[Part], named: list[str]) -> list[Part]:
        """The parts that must still run, in order. The others keep their recorded results."""
        if not self.progress:
            return parts
        remaining = []
        for part in parts:
            if part.name not in named and (done := self.progress.success(part)):
                self.results.append(Result(part, done.passed, 0, done.skipped, done.seconds))
            else:
                remaining.append(part)
        if self.results:
            print(f"Resuming: {len(self.results)} of {len(parts)} parts have passed.", flush=True)
        return self.progress.stalest_first(remaining) if self.tier is Tier.ALL else remaining

    def show_progress(self) -> None:
        if self.progress:
            print("\n".join(self.progress.summary(parts_of(self.tier))))
            print(f"This run took {duration(time.monotonic() - self.started)}.")

    def run(self, parts: list[Part]) -> None:
        self.logs.mkdir(parents=True, exist_ok=True)
        self.prepare(parts)
        waiting, load = list(parts), CpuLoad(time.monotonic())
        try:
            while waiting or self.jobs:
                for part in list(waiting):
                    running = [job.part for job in self.jobs]
                    if can_start(part, running, self.tier, load.is_saturated(time.monotonic())):
                        waiting.remove(part)
                        self.start(part)
                        if part.kind is Kind.CLUSTER:
                            load.reset(time.monotonic())
                    elif part.kind in EXCLUSIVE:
                        break  # otherwise it would wait for all later parts
                time.sleep(0.1)
                for job in list(self.jobs):
                    if result := job.result(HANG_SECONDS[self.tier]):
                        self.jobs.remove(job)
                        self.finish(result)
        finally:
            for job in self.jobs:
                job.stop()

    def show_failure(self, part: Part) -> None:
        """The lines that report failures, then the end of the log."""
        lines = self.log(part).read_text(errors="replace").splitlines()
        start = max(0, len(lines) - LOG_LINES)
        early = [
            i + k
            for i, line in enumerate(lines[:start])
            if FAILURE.match(line)
            for k in range(4)
        ]
        print(f"\n== {part.name} failed; all of its output is in {self.log(part)}")
        for i in sorted({*early[:LOG_LINES], *range(start, len(lines))}):
            print(lines[i][:400])

    def name_failures(self, part: Part) -> None:
        """Repeats the first failures at the end, because CI may keep only the last lines."""
        log = self.log(part).read_text(errors="replace")
        # A suite prints the reason indented below the failure. A traceback ends with it.
        log = re.sub(r"^(FAIL .*)(?:\n {5}(.+))+", r"\1: \2", log, flags=re.M)
        lines = [line for line in log.splitlines() if FAILURE.match(line)]
        for line in lines[:SUMMARY_LINES]:
            print(f"{part.name}: {line[:300]}")

    def report(self) -> int:
        for result in self.results:
            if result.failed:
                self.show_failure(result.part)
        row = "{:<22} {:>7} {:>7} {:>8} {:>6}"
        print("\n" + row.format("PART", "PASSED", "FAILED", "SECONDS", "CPU"))
        for r in self.results:
            print(row.format(r.part.name, r.passed, r.failed, int(r.seconds), int(r.cpu_seconds)))
        self.show_progress()
        for result in self.results:
            if result.failed:
                self.name_failures(result.part)
        passed = sum(r.passed for r in self.results)
        failed = sum(r.failed for r in self.results)
        if skipped := [f"{r.part.name} ({r.skipped})" for r in self.results if r.skipped]:
            print("Skipped: " + ", ".join(skipped))
        total = f"{passed} passed, {failed} failed"
        (self.logs / f"{self.tier.value}.total").write_text(total + "\n")
        print(total)
        return int(failed > 0 or passed == 0)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("tier", choices=[tier.value for tier in Tier] + ["list", "status"])
    parser.add_argument("--parts", default="", help="names or kinds of parts, with commas")
    parser.add_argument("--build", default="build")
    args = parser.parse_args()
    if args.tier == "list":
        for part in PARTS:
            print(f"{part.name:<20} {part.tier.value:<9} {part.kind.value:<10} {part.what}")
        return 0
    if args.tier == "status":
        progress = progress_of(args.build)
        print("\n".join(progress.summary(parts_of(Tier.ALL))))
        return int(not all(map(progress.success, parts_of(Tier.ALL))))
    tier = Tier(args.tier)
    named = args.parts.replace(",", " ").split()
    try:
        parts = select(tier, named)
    except KeyError as unknown:
        parser.error(f"there is no part {unknown}; `make test-list` shows them")

    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) is not signal.SIG_IGN:
            signal.signal(number, signal.default_int_handler)
    run = Run(tier, args.build)
    try:
        run.run(run.resume(parts, named))
    except KeyboardInterrupt:
        run.show_progress()
        print("interrupted", file=sys.stderr)
        return 130
    return run.report()


if __name__ == "__main__":
    sys.exit(main())
