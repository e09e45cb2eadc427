"""The results of finished test methods, kept on disk so that a run can resume."""

import difflib
import json
import re
import threading

MESSAGE_FIELD = re.compile(r"([eE]rrorMessage)=(null|'.*?'(?=[,)]))")
SHORT = 160


def describe(problem):
    """One line for a problem of Problems.java. The patterns of listed.txt match this line."""
    text = problem.get("text") or unequal(problem["expected"], problem["actual"])
    return " ".join(f"{text} at {problem['at']}".split())


def unequal(expected, actual):
    """Reduces two long values to the fields that differ."""
    if expected != actual:
        expected, actual = (MESSAGE_FIELD.sub(r"\1", value) for value in (expected, actual))
        if expected == actual:
            return "only errorMessage differs"
    if len(expected) + len(actual) < SHORT or expected == actual:
        return f"expected <{expected}> got <{actual}>"
    old, new = (re.split(r"(?<=[,(]) ?", value) for value in (expected, actual))
    changes = [
        f"expected <{' '.join(old[a:b])}> got <{' '.join(new[c:d])}>"
        for kind, a, b, c, d in difflib.SequenceMatcher(None, old, new, False).get_opcodes()
        if kind != "equal"
    ]
    return "; ".join(dict.fromkeys(changes))


class Results:
    """A file with a line of JSON for each method. The last line of a method counts."""

    def __init__(self, path, build_id):
        self.path, self.build_id = path, build_id
        self.lock = threading.Lock()
        self.methods = {}
        for line in path.read_text().splitlines() if path.exists() else ():
            if line.endswith("}"):  # a stop can cut the last line
                entry = json.loads(line)
                self.methods[entry["test"]] = entry

    def variants(self, test):
        """None if the method has not run. A method that Kafka has disabled has no variants."""
        return self.methods[test]["variants"] if test in self.methods else None

    def is_current(self, test):
        return test in self.methods and self.methods[test]["build"] == self.build_id

    def add(self, test, variants):
        entry = {"test": test, "variants": variants, "build": self.build_id}
        with self.lock, self.path.open("a") as file:
            file.write("\n" + json.dumps(entry))
            self.methods[test] = entry
