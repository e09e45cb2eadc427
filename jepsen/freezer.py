"""Freezes a broker's file system, so that every write to it hangs.

A process that waits for a frozen file system cannot be killed. So a guard outside the run's
namespaces thaws it, however the run ends.
"""

import contextlib
import fcntl
import os
import socket
from collections.abc import Iterator

FIFREEZE, FITHAW = 0xC0045877, 0xC0045878
LOOP_MAJOR = 7
GUARD = "JEPSEN_GUARD_FD"


def start_guard() -> None:
    """Call it before entering the namespaces."""
    ours, theirs = socket.socketpair()
    if os.fork() != 0:
        ours.set_inheritable(True)
        os.environ[GUARD] = str(ours.detach())
        return
    os.setsid()
    ours.close()
    while fds := socket.recv_fds(theirs, 1, 2)[1]:
        directory, lease = fds
        os.read(lease, 1)
        with contextlib.suppress(OSError):  # the freeze has failed
            fcntl.ioctl(directory, FITHAW)
        os.close(directory)
        os.close(lease)
    os._exit(0)


@contextlib.contextmanager
def frozen(path: str) -> Iterator[None]:
    """One file system at a time."""
    if not os.path.ismount(path) or os.major(os.stat(path).st_dev) != LOOP_MAJOR:
        raise OSError(f"{path} is not a mounted image")
    directory = os.open(path, os.O_RDONLY)
    lease, theirs = socket.socketpair()
    with theirs, socket.socket(fileno=os.dup(int(os.environ[GUARD]))) as guard:
        socket.send_fds(guard, [b"f"], [directory, theirs.fileno()])
    try:
        fcntl.ioctl(directory, FIFREEZE)
        yield
    finally:
        os.close(directory)
        lease.shutdown(socket.SHUT_WR)
        lease.recv(1)
        lease.close()
