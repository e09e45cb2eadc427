#!/usr/bin/env python3
"""seeds.py PROGRAM FIRST COUNT [brief] [gateway] [queues] [corrupt] [tier] [registers]
[no-regressions] [AIM=NUMBER ...]: runs seeds of whole brokers, one for each core at a time, and prints the totals. Those that once
failed (seeds.txt) come first, unless no-regressions leaves them out.
Every twentieth runs a second time and must have the same event hash. A seed
that fails is shrunk (fewer kinds of faults, one client of a kind, no longer
than until it fails) and printed with the violation and the command that runs it
again; after five it gives up. Fails too when the totals miss an aim: seeds, days (simulated),
or one of NAMES."""
import concurrent.futures
import os
import re
import signal
import subprocess
import sys
import threading
import time

LIST = os.path.join(os.path.dirname(os.path.abspath(__file__)), "seeds.txt")
SEED_SECONDS = 600
AGAIN = 20
FAILURES_MAX = 5
SHRINK_SECONDS = 180

NAMES = ("events", "hours", "acknowledged", "read", "faults", "restarts",
         "elections", "requests", "commits", "rebalances", "admin",
         "moves", "drained", "wiped", "transactions", "rotten", "compacted", "passes",
         "joined", "removed", "forced", "restored", "cloned", "deliveries", "dead",
         "objects", "pages", "remote", "deleted", "copies", "erased",
         "swaps", "retried", "conflicts", "unknown", "unchecked")


def listed(form):
    """The seeds that once failed, in their order, each with its NAME=VALUE options."""
    seeds = []
    with open(LIST) as f:
        for line in f:
            if not (words := line.partition("#")[0].split()):
                continue
            seed = int(words[0])
            if [word for word in words[1:] if "=" not in word] == form:
                seeds.append((seed, tuple(word for word in words if "=" in word)))
    return list(dict.fromkeys(seeds))


def complaint(text):
    found = [line for line in text.splitlines()
             if re.search(r"VIOLATION|ASSERT|ERROR: |runtime error|^failed:",
                          line)]
    return "\n".join(found[:4]) or "\n".join(text.splitlines()[-3:])


def numbers(text):
    """What one seed did, by name, and its hash."""
    done = {}
    for value, name in re.findall(r"([\d.]+) (?:simulated )?(\w+)", text):
        if name in NAMES:
            done.setdefault(name, float(value))
    found = re.search(r"^hash (\w+)", text, re.M)
    return done, found.group(1) if found else None


def faults_of(plan):
    """The kinds that a plan's line names and that can be left out."""
    found = re.search(r"every \d+ ms:(.*)", plan)
    return [f for f in (found.group(1) if found else "").split()
            if f != "heal"]


def shrink(program, seed, form):
    """What the seed can be cut down to and still fails, as arguments."""
    until = time.monotonic() + SHRINK_SECONDS

    def fails(cut):
        left = until - time.monotonic()
        if left <= 0:
            return None
        try:
            run = subprocess.run([program, str(seed)] + cut, text=True,
                                 capture_output=True, errors="replace",
                                 timeout=left)
        except subprocess.TimeoutExpired:
            return None
        return run if run.returncode != 0 else None

    def arguments():
        return actors + (["clients=1"] if alone else []) + \
            (["without=" + ",".join(without)] if without else []) + ends

    actors, alone, without, ends = list(form), False, [], []
    newest = fails(form)
    if newest is None:
        return []
    for cut in ("groups=0", "admins=0", "moves=0", "keys=0",
                "transactions=0"):
        actors.append(cut)
        run = fails(arguments())
        newest = run or newest
        if run is None:
            actors.pop()
    for fault in faults_of(newest.stdout):
        without.append(fault)
        run = fails(arguments())
        newest = run or newest
        if run is None:
            without.pop()
    alone = True
    run = fails(arguments())
    newest, alone = run or newest, run is not None
    when = re.findall(r"^(\d+)\.\d{6} \S+ (?:VIOLATION|ASSERT)",
                      newest.stderr, re.M)
    if when:
        ends = [f"chaos={int(when[-1]) + 1}"]
        ends = ends if fails(arguments()) else []
    return arguments()


class Runs:
    def __init__(self, program, form):
        self.program, self.form = program, form
        self.lock = threading.Lock()
        self.sums = dict.fromkeys(NAMES, 0.0)
        self.seeds = self.violations = 0

    def once(self, seed, form):
        # The limit is on CPU time, because seeds run at a low priority beside other tests.
        limited = ["prlimit", f"--cpu={SEED_SECONDS}:", self.program]
        run = subprocess.run([*limited, str(seed), *form], text=True,
                             capture_output=True, errors="replace")
        if run.returncode == -signal.SIGXCPU:
            return None, f"no end after {SEED_SECONDS} s of CPU time"
        if run.returncode != 0:
            return None, complaint(run.stderr)
        # the first line is the plan
        return numbers(run.stdout.split("\n", 1)[1]), None

    def fails(self, seed, form, why):
        cut = " ".join(shrink(self.program, seed, form))
        with self.lock:
            self.violations += 1
            print(f"seed {seed}: {why}\nreplay: make sim SEED={seed}"
                  + (f" CUT='{' '.join(form)}'" if form else "")
                  + (f"\nsmaller: make sim SEED={seed} CUT=\"{cut}\""
                     if cut else ""), flush=True)

    def run(self, seed, options):
        if self.violations >= FAILURES_MAX:
            return
        form = [*self.form, *options]
        result, why = self.once(seed, form)
        if why is not None:
            self.fails(seed, form, why)
            return
        done, hash_ = result
        if seed % AGAIN == 0:
            again, why = self.once(seed, form)
            if why is not None or again[1] != hash_:
                self.fails(seed, form, why or f"hash {hash_}, then {again[1]}")
                return
        with self.lock:
            self.seeds += 1
            for name, value in done.items():
                self.sums[name] += value


def main():
    program, first, count = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
    aims = dict(a.split("=") for a in sys.argv[4:] if "=" in a)
    form = [word for word in ("brief", "gateway", "queues", "corrupt", "tier", "registers")
            if word in sys.argv[4:]]
    seeds = [] if "no-regressions" in sys.argv[4:] else listed(form)
    seeds += [(s, ()) for s in range(first, first + count) if (s, ()) not in seeds]
    runs = Runs(program, form)
    cores = len(os.sched_getaffinity(0))
    with concurrent.futures.ThreadPoolExecutor(cores) as pool:
        list(pool.map(lambda case: runs.run(*case), seeds))
    sums = runs.sums
    reached = {**sums, "seeds": runs.seeds, "days": sums["hours"] / 24}
    missed = [f"{name} {reached[name]:.2f} of {aim}"
              for name, aim in aims.items() if reached[name] < float(aim)]
    for line in missed:
        print(f"missed: {line}")
    if "tier" in form:
        print(f"{sums['objects']:.0f} objects in {sums['pages']:.0f} pages, "
              f"{sums['remote']:.0f} offsets only in the bucket, "
              f"{sums['deleted']:.0f} objects deleted, {sums['copies']:.0f} copies detected")
    if "registers" in form:
        print(f"{sums['swaps']:.0f} swaps, {sums['retried']:.0f} of them retried, "
              f"{sums['conflicts']:.0f} conflicts, {sums['unknown']:.0f} unknown outcomes, "
              f"{sums['unchecked']:.0f} conditions too old to check")
    print(f"{runs.seeds} seeds, {reached['days']:.2f} simulated days, "
          f"{sums['acknowledged']:.0f} records acknowledged and checked, "
          f"{sums['read']:.0f} read, {sums['faults']:.0f} faults, "
          f"{sums['restarts']:.0f} restarts, {sums['elections']:.0f} "
          f"elections, {sums['requests']:.0f} requests, "
          f"{sums['commits']:.0f} commits, {sums['rebalances']:.0f} "
          f"rebalances, {sums['admin']:.0f} admin changes, "
          f"{sums['moves']:.0f} moves, {sums['drained']:.0f} drained, {sums['wiped']:.0f} wiped, "
          f"{sums['joined']:.0f} joined, {sums['removed']:.0f} removed, "
          f"{sums['forced']:.0f} forced, "
          f"{sums['restored']:.0f} restored, {sums['cloned']:.0f} cloned, "
          f"{sums['transactions']:.0f} transactions, "
          f"{sums['rotten']:.0f} rotten bytes, "
          f"{sums['compacted']:.0f} records compacted in "
          f"{sums['passes']:.0f} passes, "
          f"{runs.violations} violations")
    return 1 if runs.violations or missed else 0


if __name__ == "__main__":
    sys.exit(main())
