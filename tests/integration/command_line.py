"""Runs the command line tool and keeps its status, output and errors."""

import shlex
import subprocess

from harness import capture
from members import Members


def tool(cluster: Members, line: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
    """Runs `flotilla LINE` against the cluster. A -b in the line wins."""
    words = shlex.split(line)
    bootstrap = [] if "-b" in words else ["-b", cluster.bootstrap]
    return capture([cluster.binary, *words, *bootstrap], input=stdin, text=True, timeout=120)


def wait_for_prompt(process: subprocess.Popen[bytes]) -> bytes:
    """Returns a command's standard error up to its next confirmation prompt."""
    text = b""
    while not text.endswith(b"[y/N] "):
        byte = process.stderr.read(1)
        assert byte, text
        text += byte
    return text
