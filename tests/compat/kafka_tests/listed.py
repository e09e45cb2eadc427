"""Reads listed.txt, and decides whether a test has passed, is listed, or has failed."""

import re
from dataclasses import dataclass
from fnmatch import fnmatchcase

KINDS = ("chosen", "kafka", "internals", "wording")  # a test with several counts as the first
NOT_RUN = "(not run)"


@dataclass(frozen=True)
class Entry:
    kind: str
    tests: str  # a glob for Class.method
    problem: str  # a regular expression, or NOT_RUN


class Listed:
    def __init__(self, text):
        self.entries = []
        kind = None
        for line in text.splitlines():
            if not line.strip() or line.startswith("#"):
                continue
            if line.startswith(" ") and kind:
                self.entries.append(Entry(kind, *line.split(None, 1)))
                continue
            kind, _, reason = line.partition(": ")
            if kind not in KINDS or not reason:
                raise ValueError(f"not KIND: REASON, with a kind of {KINDS}: {line}")

    def of(self, test):
        return [entry for entry in self.entries if fnmatchcase(test, entry.tests)]

    def kind_if_not_run(self, test):
        return next((entry.kind for entry in self.of(test) if entry.problem == NOT_RUN), None)

    def judge(self, test, problems):
        """Returns "passed", "failed" or a kind, and the problems that no entry explains."""
        entries = [entry for entry in self.of(test) if entry.problem != NOT_RUN]
        kinds, unexplained = [], []
        for problem in dict.fromkeys(problems):
            found = [entry.kind for entry in entries if re.search(entry.problem, problem)]
            kinds += found[-1:]
            unexplained += [] if found else [problem]
        if unexplained:
            return "failed", unexplained
        return min(kinds, key=KINDS.index, default="passed"), []
