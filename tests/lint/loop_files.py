#!/usr/bin/env python3
"""usage: loop_files.py [ROOT]

No callback of an event loop may reach a file operation of base/env. This follows the direct
calls in the broker's sources backwards from those operations. Each function on the way whose
address is taken must be a worker's job, or be listed in loop_files.allow.
Prints the call chain of each violation and exits 1, or prints nothing and exits 0."""

import re
import sys
from collections import defaultdict
from pathlib import Path

FOLDERS = (
    "base config auth raft partition metadata coordinator broker client link net registry http "
    "monitoring"
)
COMMENT_OR_LITERAL = re.compile(r"""/\*.*?\*/|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\])'""", re.DOTALL)
FUNCTION = re.compile(r"(?ms)^(\w[^;{}()=#]*?)?\b(\w+)\(([^;{}]*)\)\n\{\n(.*?)^\}")
NAME = re.compile(r"(?<![\w.>*])(?<!struct )(\w+)\b(\s*\()?")
JOB = re.compile(r"struct (env_work|settle_job|catchup_job) \*\w+")
# env_dir_list calls these before it returns.
LISTER = re.compile(r"void \*\w+,\s+const char \*name")


def main(root):
    functions = {}  # (file, name) -> (path, parameters); the file is "" unless it is static
    texts = []  # (path, function or None, code)
    for path in sorted(p for d in FOLDERS.split() for p in (root / d).rglob("*.[ch]")):
        file = str(path.relative_to(root))
        code = COMMENT_OR_LITERAL.sub(" ", path.read_text())
        for m in FUNCTION.finditer(code):
            key = (file if "static" in (m[1] or "") and path.suffix == ".c" else "", m[2])
            functions[key] = (file, m[3])
            texts.append((file, key, m[4]))
        texts.append((file, None, FUNCTION.sub("", code)))

    callers, callbacks = defaultdict(set), set()
    for file, user, code in texts:
        for name, called in NAME.findall(code):
            key = (file, name) if (file, name) in functions else ("", name)
            if key not in functions:
                continue
            if not called and not LISTER.fullmatch(functions[key][1]):
                callbacks.add(key)
            elif user:
                callers[key].add(user)

    # For each function that reaches a file, the next one on the way.
    reaches = dict.fromkeys(callers["", "env_file_ops"])
    queue = list(reaches)
    allow = (Path(__file__).with_suffix(".allow")).read_text().splitlines()
    allowed = {tuple(line.split()) for line in allow if not line.startswith("#")}
    violations = 0
    for key in queue:
        file, parameters = functions[key]
        is_job = key[1].endswith("run") and JOB.fullmatch(parameters)
        if key in callbacks and not is_job and (file, key[1]) not in allowed:
            chain = [key]
            while reaches[chain[-1]]:
                chain.append(reaches[chain[-1]])
            print(f"{file}: {' > '.join(name for _, name in chain)}    <- move it to a worker")
            violations += 1
        for caller in sorted(callers[key] - reaches.keys()):
            reaches[caller] = key
            queue.append(caller)
    return 1 if violations else 0


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1] if len(sys.argv) > 1 else ".")))
