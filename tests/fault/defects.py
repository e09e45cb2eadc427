#!/usr/bin/env python3
"""Parses the planted defects (mutants.txt, planted.txt) and locates them in the
sources. A defect consists of the original text and its replacement. The text is matched
by tokens, in the named file or else in any other, so changes to line breaks, comments
and folders do not matter. Run as a program, it quickly checks that every defect still
applies. The last line is "N passed, M failed"."""
from __future__ import annotations

import os
import re
import sys
from typing import NamedTuple

HERE = os.path.dirname(os.path.abspath(__file__))
ROOT = os.path.dirname(os.path.dirname(HERE))
LISTS = ("mutants.txt", "planted.txt")
TOKEN = re.compile(r"/\*.*?\*/|\"(?:\\.|[^\"\\])*\"|'(?:\\.|[^'\\])*'|\w+|\S",
                   re.DOTALL)


class Defect(NamedTuple):
    name: str
    fields: dict[str, str]
    old: str
    new: str


def defects_read(path: str) -> list[Defect]:
    with open(path, encoding="utf-8") as f:
        parts = re.split(r"^## ", f.read(), flags=re.MULTILINE)[1:]
    out = []
    for part in parts:
        head, has_text, rest = part.partition("\n<<<<\n")
        name, *lines = head.split("\n")
        name = name.strip()
        fields = dict(line.split(": ", 1) for line in lines if line)
        if has_text:
            old, rest = rest.split("====\n", 1)
            out.append(Defect(name, fields, old, rest.split(">>>>", 1)[0]))
        else:
            same = defect_named(name, os.path.join(os.path.dirname(path),
                                                   fields["from"]))
            out.append(same._replace(fields=same.fields | fields))
    return out


def defect_named(name: str, path: str) -> Defect:
    for defect in defects_read(path):
        if defect.name == name:
            return defect
    raise SystemExit(f"there is no defect {name} in {path}")


def tokens(text: str) -> list[tuple[str, int, int]]:
    """Returns each token with its start and end offsets, skipping comments."""
    return [(m.group(), m.start(), m.end()) for m in TOKEN.finditer(text)
            if not m.group().startswith("/*")]


def places(text: str, old: str) -> list[tuple[int, int]]:
    """Returns the ranges of `text` that match the tokens of `old`."""
    want = [token for token, _, _ in tokens(old)]
    have = tokens(text)
    words = [token for token, _, _ in have]
    n = len(want)
    return [(have[i][1], have[i + n - 1][2])
            for i, word in enumerate(words[:len(words) - n + 1])
            if word == want[0] and words[i:i + n] == want]


def sources(tree: str) -> list[str]:
    """Returns the product's C files, relative to the root."""
    found = []
    for folder, folders, names in os.walk(tree):
        folders[:] = [f for f in folders if not f.startswith((".", "build"))
                      and (folder != tree or f not in ("tests", "jepsen"))]
        found += [os.path.relpath(os.path.join(folder, name), tree)
                  for name in names if name.endswith((".c", ".h"))]
    return sorted(found)


def locate(tree: str, defect: Defect) -> tuple[str, str] | str:
    """Returns the file and its text with the defect applied, or an error message."""
    named = defect.fields["file"]
    found = []
    for candidates in ([named], sources(tree)):
        for name in candidates:
            path = os.path.join(tree, name)
            if not os.path.exists(path):
                continue
            with open(path, encoding="utf-8") as f:
                text = f.read()
            found += [(name, text, at) for at in places(text, defect.old)]
        if found:
            break
    if len(found) != 1:
        return (f"the text of {defect.name} is there {len(found)} times"
                f"{'' if found else ', neither in ' + named + ' nor elsewhere'}")
    name, text, (begin, end) = found[0]
    return name, text[:begin] + defect.new.strip() + text[end:]


def main() -> int:
    bad = []
    defects = [d for name in LISTS
               for d in defects_read(os.path.join(HERE, name))]
    for defect in defects:
        found = locate(ROOT, defect)
        if isinstance(found, str):
            bad.append(found)
    with open(os.path.join(HERE, "mutants.md"), encoding="utf-8") as f:
        page = f.read()
    bad += [f"mutants.md has no row for {d.name}: run `make mutants ONLY={d.name} WRITE=1`"
            for d in defects_read(os.path.join(HERE, "mutants.txt"))
            if f"| {d.name} |" not in page]
    for line in bad:
        print(line)
    print(f"{len(defects) - len(bad)} passed, {len(bad)} failed")
    return len(bad) > 0


if __name__ == "__main__":
    sys.exit(main())
