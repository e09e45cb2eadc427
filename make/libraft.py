#!/usr/bin/env python3
"""Puts libraft 0.15.0 into the build folder: libraft.py FOLDER [--asserts].

Flotilla uses the internals of exactly this release (raft/core/libraft.md). The result is
FOLDER/libraft.a and FOLDER/include/raft.h, from the first of these that works:

  1. the source archive that the user gives (--source)
  2. the system's library, if it is that release
  3. the source archive on the Debian mirror that apt uses
  4. Debian 12's binary package on that mirror
  5. upstream's source archive

Binary packages have libraft's asserts compiled out, so --asserts tries 3 before 2.
Every archive is verified against a pinned checksum before it is unpacked.
"""

import argparse
import hashlib
import http.client
import os
import shlex
import shutil
import subprocess
import sys
import tempfile
import urllib.request
from collections.abc import Callable
from pathlib import Path

VERSION = "0.15.0"
UPSTREAM = f"https://github.com/canonical/raft/archive/refs/tags/v{VERSION}.tar.gz"
POOL = "pool/main/r/raft"
SOURCE = f"raft_{VERSION}.orig.tar.gz"
# The checksums are those in Debian 12's signed indexes.
SOURCE_SHA256 = "33fd7ecdeb2d822beda5ac8964562f31a05aa817483bb63835ad7bab171f2d02"
BINARIES = {
    "x86_64": ("amd64", "d0883ccee61281e1f406dcef1a6a296d6bd80f81abd725d24c704d7950ed4fcc"),
    "aarch64": ("arm64", "f9e6468465f90365b1039ea780ac4cd4705db83d708b58006afba1c9d4b4d305"),
}
# Flotilla brings its own disk and network I/O, so it needs only the consensus core.
NOT_CORE = ("uv", "syscall", "compress", "fixture")
# From libraft's own configure script. Its codec breaks the aliasing rules: without the
# first flag, gcc -O2 builds a library that cannot read a cluster's configuration.
REQUIRED_FLAGS = ("-fno-strict-aliasing", "-fstack-protector-strong")
APT_HELPER = "/usr/lib/apt/apt-helper"
TIMEOUT_SECONDS = 30


class Unavailable(Exception):
    """One way to get the library has failed; the message says why."""


def run(*command: str | Path, cwd: Path | None = None) -> str:
    try:
        done = subprocess.run(command, cwd=cwd, capture_output=True, text=True, check=False)
    except OSError as error:
        raise Unavailable(f"cannot run {command[0]}: {error.strerror}") from error
    if done.returncode != 0:
        lines = done.stderr.strip().splitlines() or [f"{command[0]} failed"]
        raise Unavailable(next((line for line in lines if "error" in line), lines[0]))
    return done.stdout.strip()


def verify(archive: Path, sha256: str) -> None:
    try:
        actual = hashlib.sha256(archive.read_bytes()).hexdigest()
    except OSError as error:
        raise Unavailable(f"cannot read {archive}: {error.strerror}") from error
    if actual != sha256:
        raise Unavailable(f"the SHA-256 of {archive.name} is {actual}, not {sha256}")


def download_from_mirror(name: str, sha256: str, work: Path) -> Path:
    """Downloads with apt's own helper, which knows its proxies and transports."""
    listed = run(
        "apt-get", "indextargets", "--no-release-info", "--format", "$(REPO_URI)",
        "Created-By: Packages", "Component: main",
    )  # fmt: skip
    # Other repositories in apt's list are vendors', and do not have Debian's pool.
    mirrors = [uri for uri in listed.split() if "security" not in uri]
    mirrors = [uri for uri in mirrors if uri.rstrip("/").endswith("/debian")] or mirrors[:1]
    failure = Unavailable("apt has no mirror")
    for mirror in dict.fromkeys(mirrors):
        try:
            run(
                APT_HELPER, "-o", "APT::Sandbox::User=root", "-o", "Acquire::Retries=0",
                "-o", f"Acquire::http::Timeout={TIMEOUT_SECONDS}",
                "download-file", f"{mirror.rstrip('/')}/{POOL}/{name}", work / name,
            )  # fmt: skip
            verify(work / name, sha256)
            return work / name
        except Unavailable as error:
            failure = error
    raise failure


class Provider:
    """Each from_* method fills the folder or raises Unavailable."""

    def __init__(self, options: argparse.Namespace) -> None:
        self.folder = Path(options.folder)
        self.source = options.source
        self.asserts: bool = options.asserts
        self.cc = shlex.split(options.cc)
        self.cflags = shlex.split(options.cflags)
        self.pkg_config = shlex.split(options.pkg_config)

    def install(self, library: Path, header: Path, licence: Path, origin: str) -> None:
        (self.folder / "include").mkdir(parents=True, exist_ok=True)
        copy = self.folder / "include/raft.h"
        # An unchanged header keeps its time, so that nothing is compiled again.
        if not copy.exists() or copy.read_bytes() != header.read_bytes():
            shutil.copyfile(header, copy)
        if licence.exists():
            shutil.copyfile(licence, self.folder / "copyright")
        (self.folder / "origin").write_text(origin + "\n")
        shutil.copyfile(library, self.folder / "libraft.a.new")
        os.replace(self.folder / "libraft.a.new", self.folder / "libraft.a")

    def build(self, archive: Path, work: Path) -> None:
        run("tar", "-xzf", archive, "--no-same-owner", "--strip-components=1", "-C", work)
        core = sorted(
            f"src/{path.name}"
            for path in work.glob("src/*.c")
            if not path.name.startswith(NOT_CORE)
        )
        run(
            *self.cc, "-std=c11", "-D_GNU_SOURCE", "-w", "-fPIC", *self.cflags,
            *REQUIRED_FLAGS, f"-ffile-prefix-map={work}=libraft",
            "-UNDEBUG" if self.asserts else "-DNDEBUG",
            "-c", *core, cwd=work,
        )  # fmt: skip
        run("ar", "rcsD", "libraft.a", *sorted(path.name for path in work.glob("*.o")), cwd=work)
        origin = "source, with asserts" if self.asserts else "source"
        self.install(work / "libraft.a", work / "include/raft.h", work / "LICENSE", origin)

    def from_user(self, work: Path) -> None:
        verify(Path(self.source), SOURCE_SHA256)
        self.build(Path(self.source).resolve(), work)

    def from_system(self, _work: Path) -> None:
        version = run(*self.pkg_config, "--modversion", "raft")
        if version != VERSION:
            raise Unavailable(f"it is version {version}")
        library = Path(run(*self.pkg_config, "--variable=libdir", "raft"), "libraft.a")
        header = Path(run(*self.pkg_config, "--variable=includedir", "raft"), "raft.h")
        if not library.exists() or not header.exists():
            raise Unavailable(f"{library} or {header} is missing")
        licence = header.parent.parent / "share/doc/libraft-dev/copyright"
        self.install(library, header, licence, "system package")

    def from_mirror_source(self, work: Path) -> None:
        self.build(download_from_mirror(SOURCE, SOURCE_SHA256, work), work)

    def from_mirror_binary(self, work: Path) -> None:
        machine = run(*self.cc, "-dumpmachine").split("-")[0]
        if machine not in BINARIES:
            raise Unavailable(f"no checksum is pinned for {machine}")
        architecture, sha256 = BINARIES[machine]
        name = f"libraft-dev_{VERSION}-1_{architecture}.deb"
        run("dpkg-deb", "-x", download_from_mirror(name, sha256, work), work)
        self.install(
            work / f"usr/lib/{machine}-linux-gnu/libraft.a",
            work / "usr/include/raft.h",
            work / "usr/share/doc/libraft-dev/copyright",
            "Debian 12's binary package",
        )

    def from_upstream(self, work: Path) -> None:
        try:
            with urllib.request.urlopen(UPSTREAM, timeout=TIMEOUT_SECONDS) as response:
                (work / SOURCE).write_bytes(response.read())
        except (OSError, http.client.HTTPException) as error:
            raise Unavailable(f"cannot download {UPSTREAM}: {error}") from error
        verify(work / SOURCE, SOURCE_SHA256)
        self.build(work / SOURCE, work)

    def ways(self) -> list[tuple[str, Callable[[Path], None]]]:
        if self.source:
            return [("LIBRAFT_SOURCE", self.from_user)]
        system = ("the system's library", self.from_system)
        source = ("the Debian mirror's source", self.from_mirror_source)
        return [
            *([source, system] if self.asserts else [system, source]),
            ("the Debian mirror's binary package", self.from_mirror_binary),
            ("upstream's source", self.from_upstream),
        ]


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser(description="Provides libraft for the build.")
    parser.add_argument("folder")
    parser.add_argument("--asserts", action="store_true", help="prefer a build with asserts")
    parser.add_argument("--source", default="", help=f"the path of {SOURCE}")
    parser.add_argument("--cc", default="gcc")
    parser.add_argument("--cflags", default="-O2 -g")
    parser.add_argument("--pkg-config", default="pkg-config")
    provider = Provider(parser.parse_args(arguments))
    failures = ""
    for name, way in provider.ways():
        try:
            with tempfile.TemporaryDirectory(prefix="flotilla-libraft-") as work:
                way(Path(work))
        except Unavailable as error:
            failures += f"  {name}: {error}\n"
            continue
        origin = (provider.folder / "origin").read_text().strip()
        print(f"  RAFT {provider.folder}/libraft.a ({origin})")
        if provider.asserts and not origin.endswith("with asserts"):
            print(
                "warning: the tests run without libraft's own asserts, because its source is "
                f"unavailable; set LIBRAFT_SOURCE to the path of {SOURCE}.\n{failures}",
                end="",
                file=sys.stderr,
            )
        return 0
    print(
        f"Cannot get libraft {VERSION}: download {SOURCE} from Debian, and run "
        f"make LIBRAFT_SOURCE=/path/to/{SOURCE}.\n{failures}",
        end="",
        file=sys.stderr,
    )
    return 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
