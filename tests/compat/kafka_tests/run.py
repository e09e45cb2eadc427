#!/usr/bin/env python3
"""Runs Apache Kafka's own integration tests on Flotilla. README.md explains how."""

import argparse
import hashlib
import json
import os
import queue
import sys
from collections import Counter, defaultdict
from concurrent.futures import ThreadPoolExecutor
from fnmatch import fnmatchcase
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parents[1] / "harness"))

from adapter import Jvm, class_path  # noqa: E402
from harness import Failed, expect  # noqa: E402
from listed import KINDS, Listed  # noqa: E402
from outcomes import Results, describe  # noqa: E402

GRACE_SECONDS = 30  # for a test's cleanup, after its time limit has interrupted it
PROBLEM_CHARACTERS = 500


def arguments():
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("only", nargs="*", help="globs for Class.method; by default every test of the plan")
    add("--build", default="build", type=Path)
    add("--plan", default=HERE / "plan.txt", type=Path)
    add("--peer", default="flotilla", choices=("flotilla", "kafka"))
    add("--results", type=Path, help="the folder for results and logs")
    add("--jobs", default=3, type=int, help="JVMs that run side by side")
    add("--limit", default=180, type=int, help="seconds for each test")
    add("--shards", default=2, type=int, help="of each broker")
    add("--verbose", action="store_true", help="keep the whole logs of brokers and clients")
    add("--rerun", default="stale", choices=("all", "stale", "failed", "none"),
        help="which finished tests run again; stale ones ran on another binary")  # fmt: skip
    add("--report", action="store_true", help="only print the results so far")
    args = parser.parse_args()
    if args.jobs < 1:
        parser.error("--jobs must be at least 1")
    args.binary = (args.build / "flotilla").resolve()
    default = args.build / "test-logs" / f"kafka-tests-{args.plan.stem}-{args.peer}"
    args.results = (args.results or default).resolve()
    return args


def read_plan(path):
    """Yields the area, the class and the globs of its methods."""
    area = None
    for line in path.read_text().splitlines():
        if line.startswith("["):
            area = line.strip("[]")
        elif line and not line.startswith("#"):
            name, *globs = line.split()
            yield area, name, globs or ["*"]


def short(test):
    """Class.method, without the package."""
    return ".".join(test.split(".")[-2:])


def find_tests(args):
    """Maps each selected package.Class.method to its area."""
    plan = list(read_plan(args.plan))
    adapter_id = hashlib.sha256(args.class_path.encode()).hexdigest()[:12]
    cache = args.results / f"methods-{adapter_id}.json"
    methods = json.loads(cache.read_text()) if cache.exists() else {}
    if missing := [name for _, name, _ in plan if name not in methods]:
        log = args.results / "list.log"
        jvm = Jvm(args, log)
        for name in missing:
            jvm.send("list", name)
            event = jvm.next_event(args.limit)
            expect(event and event["methods"], f"found no tests in {name}; see {log}")
            methods[name] = event["methods"]
        jvm.stop()
        cache.write_text(json.dumps(methods))
    tests = {}
    for area, name, globs in plan:
        for glob in globs:
            found = [f"{name}.{method}" for method in methods[name] if fnmatchcase(method, glob)]
            expect(found, f"{name} has no test {glob}")
            tests |= dict.fromkeys(found, area)
    only = args.only or ["*"]
    for glob in only:
        expect(any(fnmatchcase(short(t), glob) for t in tests), f"no test of the plan is {glob}")
    return {t: area for t, area in tests.items() if any(fnmatchcase(short(t), g) for g in only)}


class Run:
    def __init__(self, args):
        self.args = args
        self.tests = find_tests(args)
        self.listed = Listed((HERE / "listed.txt").read_text() if args.peer == "flotilla" else "")
        build_id = hashlib.sha256(args.binary.read_bytes()).hexdigest()[:12]
        name = "results.jsonl" if args.peer == "flotilla" else f"results-{args.peer}.jsonl"
        self.results = Results(args.results / name, build_id)

    def verdicts(self, test):
        """The name, the verdict and the unexplained problems of each variant of a method."""
        if kind := self.listed.kind_if_not_run(short(test)):
            return [("", kind, [])]
        variants = self.results.variants(test)
        if variants is None:
            return [("", "pending", [])]
        return [
            (variant["name"], *self.listed.judge(short(test), map(describe, variant["problems"])))
            for variant in variants
        ]

    def is_due(self, test):
        verdicts = {verdict for _, verdict, _ in self.verdicts(test)}
        again = {
            "all": True,
            "stale": "failed" in verdicts or not self.results.is_current(test),
            "failed": "failed" in verdicts,
            "none": False,
        }[self.args.rerun]
        return not self.listed.kind_if_not_run(short(test)) and (again or "pending" in verdicts)

    def run_all(self):
        due = defaultdict(list)
        for test in filter(self.is_due, self.tests):
            name, method = test.rsplit(".", 1)
            due[name].append(method)
        classes = queue.SimpleQueue()
        for item in [*due.items(), *[None] * self.args.jobs]:
            classes.put(item)
        pool = ThreadPoolExecutor(self.args.jobs)
        for lane in [pool.submit(self.run_lane, n, classes) for n in range(self.args.jobs)]:
            lane.result()

    def run_lane(self, number, classes):
        jvm = None
        for name, methods in iter(classes.get, None):
            while methods:
                jvm = jvm or Jvm(self.args, self.args.results / f"jvm-{number}.log")
                if not self.run_class(jvm, name, methods):
                    jvm.stop()
                    jvm = None
        if jvm:
            jvm.stop()

    def run_class(self, jvm, name, methods):
        """Removes the methods that it finishes. Returns whether the JVM can run another class."""

        def finish(method, variants):
            self.results.add(f"{name}.{method}", variants)
            if method in methods:
                methods.remove(method)
            words = Counter(verdict for _, verdict, _ in self.verdicts(f"{name}.{method}"))
            print(short(f"{name}.{method}"), *(f"{w}={n}" for w, n in words.items()), flush=True)

        jvm.send("run", name, *methods)
        last, variants = methods[0], []
        while event := jvm.next_event(self.args.limit + GRACE_SECONDS):
            if event["event"] == "method-start":
                last = event["method"]
            elif event["event"] == "variant":
                variants.append(event)
            elif event["event"] == "method-end":
                finish(event["method"], variants)
                variants = []
            else:
                # The class's setup failed for the remaining methods, or its cleanup after the last.
                for method in list(methods) or [last] * bool(event["problems"]):
                    earlier = [] if method in methods else self.results.variants(f"{name}.{method}")
                    problems = event["problems"] or [{"text": "did not run", "at": name}]
                    finish(method, [*earlier, {"name": "class", "problems": problems}])
                return not event["dirty"]
        hung = {"name": "", "problems": [{"text": "the JVM hung or exited", "at": name}]}
        finish(last, [*variants, hung])
        return False

    def report(self):
        """Prints the failures and the counts of each area. Returns the exit status."""
        counts = defaultdict(Counter)
        for test, area in self.tests.items():
            for variant, verdict, problems in self.verdicts(test):
                counts[area][verdict] += 1
                if verdict == "failed":
                    print(f"FAIL {short(test)} {variant}")
                    print(*(f"    {p[:PROBLEM_CHARACTERS]}" for p in problems[:10]), sep="\n")
        total = counts["Total"] = sum(counts.values(), Counter())
        columns = ("passed", *KINDS, "failed", "pending")
        print(f"\n{'':32}", *(f"{column:>9}" for column in columns))
        for area, count in counts.items():
            print(f"{area:32}", *(f"{count[column]:9}" for column in columns))
        not_started = sum(bool(self.listed.kind_if_not_run(short(t))) for t in self.tests)
        finished = [test for test in self.tests if self.results.variants(test) is not None]
        if not_started:
            print(f"{not_started} listed methods are not started.")
        if stale := sum(not self.results.is_current(test) for test in finished):
            print(f"{stale} methods have results from another binary.")
        print(f"The logs are in {self.args.results}.")
        print(f"{total['passed']} passed, {total['failed'] + total['pending']} failed")
        return int(total["failed"] + total["pending"] > 0 or not finished)


def main():
    args = arguments()
    expect(os.geteuid() == 0, "these tests need root, for their namespaces")
    args.results.mkdir(parents=True, exist_ok=True)
    args.class_path = class_path(args.peer)
    run = Run(args)
    if not args.report:
        run.run_all()
    return run.report()


if __name__ == "__main__":
    try:
        sys.exit(main())
    except Failed as error:
        sys.exit(f"failed: {error}")
    except KeyboardInterrupt:
        os._exit(130)  # without waiting for the lanes; their JVMs end with this process
