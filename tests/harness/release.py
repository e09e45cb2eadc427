"""An earlier release of this very tree, built from git's history once."""
import contextlib
import hashlib
import os
import platform
import shutil
import subprocess
import tempfile
from pathlib import Path

from harness import ROOT, Failed, expect, tail

# The commit of each release, and the feature level of a cluster that it creates.
RELEASES = {"0.1": ("35df6507d777", 0), "0.2": ("5678aecd67c7", 11), "0.3": ("6236231f448b", 16),
            "0.4.0": ("86809c769f5d", 17), "0.5.0": ("f4cfeb2a222a", 18),
            "0.6.0": ("8cb6542a9b08", 19)}
LEVELS = dict(RELEASES.values())


def commit_of(version):
    """The commit of a release. Any other name is taken to be a commit already."""
    return RELEASES[version][0] if version in RELEASES else version


OLD = commit_of("0.1")


def _git(*args):
    done = subprocess.run(["git", "-C", ROOT] + list(args),
                          capture_output=True)
    if done.returncode != 0:
        raise Failed("git %s: %s; the clone must have the whole history" % (
            " ".join(args), tail(done.stderr)))
    return done.stdout


def _make(source, commit, build):
    """With its own Makefile and none of our make's options. Optimizing would take
    longer than the test. That Makefile knows only Debian 12's packages, libraft
    and compiler, so it gets our libraft, and no -Werror."""
    env = {k: v for k, v in os.environ.items()
           if not k.startswith("MAKE") and k not in ("B", "OPT", "SAN")}
    raft = os.path.join(ROOT, build, "libraft")
    for command in (
            ["make", "-C", ROOT, "B=" + build, build + "/libraft/libraft.a"],
            ["make", "-C", source, "-j%d" % (os.cpu_count() or 1),
             "COMMIT=" + commit, "RAFT_A=%s/libraft.a" % raft,
             "OPT=-O0 -w -isystem %s/include" % raft, "build/flotilla"]):
        done = subprocess.run(
            command, env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        expect(done.returncode == 0, "%s cannot be built: %s" % (
            commit, tail(done.stdout, 2000)))


def _cache_path(commit):
    """Releases never change, so all clones share their binaries. The name also
    identifies the operating system and this file, which has the build options."""
    digest = hashlib.sha256(platform.machine().encode())
    for path in ("/etc/os-release", __file__):
        digest.update(Path(path).read_bytes())
    cache = os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache"
    return Path(cache, "flotilla", f"release-{commit}-{digest.hexdigest()[:12]}")


def _install(source, target):
    """Atomic, because several tests may want the same release."""
    target.parent.mkdir(parents=True, exist_ok=True)
    temporary = target.with_name(f"{target.name}.{os.getpid()}")
    shutil.copy2(source, temporary)
    temporary.rename(target)


def release(build, version=OLD):
    """The folder, relative to the tree, of that release's `flotilla`."""
    commit = commit_of(version)
    folder = os.path.join(build, "release-" + commit)
    binary, cached = Path(ROOT, folder, "flotilla"), _cache_path(commit)
    if binary.exists():
        return folder
    subprocess.run([os.path.join(ROOT, "make", "deps.sh"), "libpopt-dev"], check=True)
    if commit in LEVELS and cached.exists():
        _install(cached, binary)
        return folder
    with tempfile.TemporaryDirectory(prefix=f"flotilla-{commit}-") as source:
        subprocess.run(["tar", "x", "-C", source], input=_git("archive", commit), check=True)
        _make(source, commit, build)
        _install(Path(source, "build", "flotilla"), binary)
    if commit in LEVELS:
        with contextlib.suppress(OSError):  # the home folder may be read-only
            _install(binary, cached)
    return folder
