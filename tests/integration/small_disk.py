"""A file system that a test can fill."""

import contextlib
import subprocess

import pytest


@contextlib.contextmanager
def mount_small_disk(path, mib):
    """Mounts a tmpfs at the path, or skips the test."""
    path.mkdir(exist_ok=True)
    if subprocess.call(["mount", "-t", "tmpfs", "-o", f"size={mib}m", "none", path]) != 0:
        pytest.skip("mounting a tmpfs needs root")
    try:
        yield path
    finally:
        subprocess.call(["umount", path])
