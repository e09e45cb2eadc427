#!/usr/bin/env python3
"""Plants one defect at a time (planted.txt) in a copy of the tree and runs
seeds of the simulator until one fails. Prints for each defect which seed found
it, after how long, and the violation; fails when one survives or cannot be
planted any more. The copy is build-mutants/planted, kept for the next run."""
import os
import re
import resource
import signal
import subprocess
import sys
import time

from defects import defects_read, locate
from mutants import build, copy_tree

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(
    os.path.abspath(__file__))))
COPY = os.path.join(ROOT, "build-mutants", "planted")
SEED_SECONDS = 120  # of CPU time, so that a busy machine does not hide a detection
FORMS = {"whole": [], "brief": ["brief"],
         **{mode: ["brief", mode] for mode in ("queues", "corrupt", "tier", "registers")}}


def violation(text):
    found = re.search(r"VIOLATION (.*)|ASSERT.*|assert.*|seed \d+: .*", text)
    return found.group(0)[:100] if found else "ended by a signal"


def seed_run(mode, seed, count=1):
    """The violation; None: there is none."""
    command = [os.path.join(COPY, "build", "sim_main")]
    command += [mode] if mode not in FORMS else []
    command += [str(seed)] + ([str(count)] if count > 1 else [])
    command += FORMS.get(mode, [])
    seconds = SEED_SECONDS * (5 if count > 1 else 1)
    run = subprocess.run(
        command, capture_output=True, errors="replace",
        preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_CPU, (seconds, seconds + 5)))
    if run.returncode == -signal.SIGXCPU:
        return None
    return None if run.returncode == 0 else violation(run.stderr or run.stdout)


def seeds_of(text):
    """Of "1-3,7": 1, 2, 3, 7."""
    ends = [part.split("-") for part in text.split(",")]
    return [s for e in ends for s in range(int(e[0]), int(e[-1]) + 1)]


def hunt(checks):
    for check in checks.split():
        mode, text = check.split(":")
        seeds = seeds_of(text)
        if mode in ("lab", "change"):  # thousands in a few seconds, in one process
            found = seed_run(mode, seeds[0], len(seeds))
            if found is not None:
                return f"{mode} {found}"
            continue
        for seed in seeds:
            found = seed_run(mode, seed)
            if found is not None:
                return f"{mode} seed {seed}: {found}"
    return None


def defect_try(defect):
    name, fields = defect.name, defect.fields
    planted = locate(COPY, defect)
    if isinstance(planted, str):
        print(f"cannot plant {name}: {planted}")
        return False
    path = os.path.join(COPY, planted[0])
    with open(path) as f:
        text = f.read()
    with open(path, "w") as f:
        f.write(planted[1])
    try:
        if errors := build(COPY, "whole"):
            print(f"cannot plant {name}: it does not compile: {errors[-600:]}", flush=True)
            return False
        begun = time.monotonic()
        found = hunt(fields["checks"])
        took = time.monotonic() - begun
    finally:
        with open(path, "w") as f:
            f.write(text)
    print(f"killed {name} in {took:.0f} s by {found}" if found
          else f"SURVIVED {name}: {fields['why']}", flush=True)
    return found is not None


def main():
    copy_tree(COPY)
    only = sys.argv[1] if len(sys.argv) > 1 else ""
    defects = [d for d in defects_read(os.path.join(
        ROOT, "tests", "fault", "planted.txt")) if only in d.name]
    if any("registers:" in d.fields["checks"] for d in defects):
        subprocess.run(["make", "-s", "build/jepsen-register-check"], cwd=COPY, check=True)
    killed = sum(map(defect_try, defects))
    print(f"{killed} passed, {len(defects) - killed} failed")
    return killed != len(defects) or not defects


if __name__ == "__main__":
    sys.exit(main())
