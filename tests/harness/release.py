"""An earlier release of this very tree, built from git's history once."""
import os
import shutil
import subprocess
import tempfile

from harness import ROOT, Failed, expect, tail

# The commit of each release, and the feature level of a cluster that it creates.
RELEASES = {"0.1": ("35df6507d777", 0), "0.2": ("5678aecd67c7", 11), "0.3": ("6236231f448b", 16),
            "0.4.0": ("86809c769f5d", 17)}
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
            [os.path.join(ROOT, "make", "deps.sh"), "libpopt-dev"],
            ["make", "-C", ROOT, "B=" + build, build + "/libraft/libraft.a"],
            ["make", "-C", source, "-j%d" % (os.cpu_count() or 1),
             "COMMIT=" + commit, "RAFT_A=%s/libraft.a" % raft,
             "OPT=-O0 -w -isystem %s/include" % raft, "build/flotilla"]):
        done = subprocess.run(
            command, env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        expect(done.returncode == 0, "%s cannot be built: %s" % (
            commit, tail(done.stdout, 2000)))


def release(build, version=OLD):
    """The folder, relative to the tree, of that release's `flotilla`."""
    commit = commit_of(version)
    folder = os.path.join(build, "release-" + commit)
    binary = os.path.join(ROOT, folder, "flotilla")
    if os.path.exists(binary):
        return folder
    source = tempfile.mkdtemp(prefix="flotilla-%s-" % commit)
    try:
        packed = _git("archive", commit)
        subprocess.run(["tar", "x", "-C", source], input=packed, check=True)
        _make(source, commit, build)
        os.makedirs(os.path.dirname(binary), exist_ok=True)
        shutil.copy2(os.path.join(source, "build", "flotilla"),
                     binary + ".new")
        os.rename(binary + ".new", binary)
    finally:
        shutil.rmtree(source, ignore_errors=True)
    return folder
