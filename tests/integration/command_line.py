"""Runs the command line tool and keeps its status, output and errors."""

import shlex
import subprocess

from members import Members


def tool(cluster: Members, line: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
    """Runs `flotilla LINE` against the cluster. A -b in the line wins."""
    words = shlex.split(line)
    bootstrap = [] if "-b" in words else ["-b", cluster.bootstrap]
    return subprocess.run(
        [cluster.binary, *words, *bootstrap],
        input=stdin,
        capture_output=True,
        text=True,
        timeout=120,
        check=False,
    )
