"""Docker, for tests: the engine that answers, or one of their own for as long as
they run (as root)."""

import functools
import os
import shutil
import subprocess
import tempfile

from harness import run, until


def docker(*args, **more):
    return run(["docker", *args], **more)


@functools.cache
def compose_command():
    """Compose v2 where Docker has it, else the program of its own."""
    has = run(["docker", "compose", "version"], status=None).startswith(b"Docker Compose")
    return ("docker", "compose") if has else ("docker-compose",)


def answers():
    said = subprocess.run(
        ["docker", "version"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, check=False
    )
    return said.returncode == 0


class Engine:
    def __init__(self):
        self.daemon = None
        self.files = None

    def start(self):
        if answers():
            return "one runs here"
        self.files = tempfile.mkdtemp(prefix="flotilla-docker-")
        with open(os.path.join(self.files, "log"), "wb") as log:
            self.daemon = subprocess.Popen(
                [
                    "dockerd",
                    "--data-root=" + os.path.join(self.files, "data"),
                    "--exec-root=" + os.path.join(self.files, "exec"),
                    "--pidfile=" + os.path.join(self.files, "pid"),
                ],
                stdout=log,
                stderr=log,
                start_new_session=True,
            )
        until(answers, lambda: "dockerd does not answer, see %s/log" % self.files)
        return "started"

    def stop(self):
        if self.daemon is not None:
            self.daemon.terminate()
            self.daemon.wait(60)
            shutil.rmtree(self.files, ignore_errors=True)
