#!/usr/bin/env python3
"""Checks that each `may-fail` entry of librdkafka's lists fails against Apache Kafka too, with
the same message. An entry that does not may hide a fault of Flotilla, and must go.

  librdkafka_on_kafka.py [--lists consumer,chaos] [--runs 10]"""

import argparse
import fnmatch
import itertools
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "harness"))

from harness import Failed, Report
from kafka_peer import KafkaPeer
from kept import Kept, says
from suite_librdkafka import DEFINES, Librdkafka, read_plan
from suite_librdkafka_secure import LibrdkafkaSecure

LISTS = ("classic", "consumer", "chaos", "secure")


def may_fail(name):
    """The (pattern, verdict) pairs of a list."""
    kept = Kept("librdkafka" if name == "classic" else "librdkafka-" + name)
    return [(e[0], e[1]) for e in kept.entries if e[1].startswith("may-fail")]


class Reproducer:
    """Replaces a suite's plan: repeats the tests of each entry until one fails as it says."""

    entries, runs = (), 0

    def tell(self, p, told, out, note, took, second):
        self.results = self.outcomes(p, told, out, note)

    def run_plan(self, plan):
        for pattern, verdict in self.entries:
            self.report.check(f"{pattern} {verdict}", self.reproduce, plan, pattern, verdict)

    def reproduce(self, plan, pattern, verdict):
        lines = [
            p
            for p in plan
            if self.wanted(p) and fnmatch.filter(map(p.case, self.cases(p)), pattern)
        ]
        for run, p in enumerate(itertools.islice(itertools.cycle(lines), self.runs), 1):
            self.run_line(p)
            for case, outcome, text in self.results:
                if outcome == "fail" and fnmatch.fnmatchcase(case, pattern) and says(verdict, text):
                    return f"{case} failed in run {run}"
        raise Failed(f"no such failure in {self.runs} runs; the output is in {self.outputs}")


class Secure(Reproducer, LibrdkafkaSecure):
    pass


class Plain(Reproducer, Librdkafka):
    def run_all(self):
        self.suite = self.report.suite(f"librdkafka on Kafka ({self.name})")
        defines = [define for define in DEFINES if "{n}" not in define]
        kafka = KafkaPeer(self.build, 3, self.port, defines)
        try:
            if self.report.check("fetch and build", self.fetch) and self.report.check(
                "start of three brokers", kafka.start, 600
            ):
                self.connect_to(kafka.bootstrap, "kafka")
                if self.chaos:  # the moment that the chaos run meets by chance
                    kafka.processes[0].kill()
                self.run_plan([p for p in read_plan() if p.how != "noautocreate"])
        finally:
            kafka.stop()


def main():
    p = argparse.ArgumentParser(description=__doc__)
    p.add_argument("--build", default="build")
    p.add_argument("--port", type=int, default=28392)
    p.add_argument("--lists", type=lambda text: text.split(","), default=LISTS)
    p.add_argument("--runs", type=int, default=30, help="the most runs for each entry")
    args = p.parse_args()
    report = Report()
    for name in filter(may_fail, args.lists):
        if name == "secure":
            suite = Secure(report, args.build, args.port, peer="kafka")
        else:
            protocol = "consumer" if name == "consumer" else "classic"
            suite = Plain(report, args.build, args.port, True, name == "chaos", protocol=protocol)
        suite.name, suite.entries, suite.runs = name, may_fail(name), args.runs
        suite.all()
    return report.finish()


if __name__ == "__main__":
    sys.exit(main())
