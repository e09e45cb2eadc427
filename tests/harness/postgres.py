"""A PostgreSQL server for one test: Debian's programs, a temporary directory, a
port on loopback."""
import glob
import os
import shutil
import signal
import subprocess
import tempfile

from harness import ROOT, die_with_parent, run, until

INITDB = "/usr/lib/postgresql/*/bin/initdb"


class Postgres:
    """Runs within `with`. Its user and its database are called postgres."""

    def __init__(self, port):
        if not glob.glob(INITDB):
            run([os.path.join(ROOT, "make", "deps.sh"), "postgresql"], timeout=900)
        self.bin = os.path.dirname(max(glob.glob(INITDB)))
        self.port = port
        self.address = ["-h", "127.0.0.1", "-p", str(port)]

    def __enter__(self):
        self.data = tempfile.mkdtemp(prefix="flotilla-postgres-")
        user = "nobody" if os.geteuid() == 0 else None  # it refuses root
        if user:
            shutil.chown(self.data, user)
        subprocess.run([self.bin + "/initdb", "-U", "postgres", "-A", "trust",
                        "-E", "UTF8", "--no-locale", "--no-sync", self.data],
                       user=user, cwd="/", check=True, stdout=subprocess.DEVNULL)
        self.server = subprocess.Popen(
            [self.bin + "/postgres", "-D", self.data, *self.address, "-k", "",
             "-c", "wal_level=logical", "-c", "log_min_messages=fatal"],
            user=user, cwd="/", preexec_fn=die_with_parent)
        until(lambda: subprocess.call([self.bin + "/pg_isready", "-q", "-U",
                                       "postgres", *self.address]) == 0,
              lambda: "PostgreSQL does not answer", pause=0.5)
        return self

    def __exit__(self, *_):
        self.server.send_signal(signal.SIGQUIT)
        self.server.wait()
        shutil.rmtree(self.data)

    def sql(self, text):
        """The rows that it gives, a line each."""
        return run([self.bin + "/psql", "-qXAt", "-U", "postgres", *self.address,
                    "-v", "ON_ERROR_STOP=1"],
                   stdin=text.encode()).decode().splitlines()
