"""Builds pick up library updates, and report pending ones. The real apt uses a mirror on disk."""

import hashlib
import json
import os
import platform
import re
import shutil
import subprocess
import sys
from datetime import datetime
from pathlib import Path

import pytest
from harness import ROOT

MAKE_DIR = Path(ROOT, "make")
pytestmark = pytest.mark.skipif(not shutil.which("dpkg-deb"), reason="needs Debian")


def run(*command, status=0, **options):
    done = subprocess.run(
        command, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, **options
    )
    assert done.returncode == status, done.stdout
    return done.stdout


def write(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    return path


def checksum(path):
    return hashlib.sha256(path.read_bytes()).hexdigest(), path.stat().st_size


class Mirror:
    """A Debian mirror with a main and a security suite, which apt uses instead of the real one."""

    def __init__(self, folder, monkeypatch):
        self.folder, self.pool = folder, folder / "mirror"
        self.native = run("dpkg", "--print-architecture").strip()
        self.main = platform.freedesktop_os_release()["VERSION_CODENAME"]
        self.security = f"{self.main}-security"
        names = "source/Sources", f"binary-{self.native}/Packages", "binary-s390x/Packages"
        self.indexes = {(suite, name): "" for suite in (self.main, self.security) for name in names}
        for name in ("mirror", "lists/partial", "empty"):
            (folder / name).mkdir(parents=True)
        lines = (f"deb copy:{self.pool} {suite} main\n" for suite in (self.main, self.security))
        settings = {
            "Dir::Etc::sourcelist": write(folder / "sources.list", "".join(lines)),
            "Dir::Etc::sourceparts": folder / "empty",
            "Dir::Etc::parts": folder / "empty",
            "Dir::State::lists": folder / "lists",
            "Dir::State::status": write(folder / "status", ""),
            "Dir::Cache": folder / "empty",
            "APT::Sandbox::User": "root",
            "Acquire::AllowInsecureRepositories": "true",
            "APT::Get::AllowUnauthenticated": "true",
        }
        text = "".join(f'{key} "{value}";\n' for key, value in settings.items())
        monkeypatch.setenv("APT_CONFIG", str(write(folder / "apt.conf", text)))

    def add_binary(self, suite, name, version, architecture):
        control = (
            f"Package: {name}\nSource: demo\nVersion: {version}\nArchitecture: {architecture}\n"
            "Maintainer: nobody\nDescription: none\n"
        )
        tree, deb = self.folder / "tree", self.pool / f"{name}_{version}_{architecture}.deb"
        write(tree / "DEBIAN/control", control).parent.chmod(0o755)
        write(tree / "usr/lib/version", version)
        run("dpkg-deb", "-Znone", "--build", tree, deb)
        record = control + "Filename: {}\nSHA256: {}\nSize: {}\n\n".format(deb.name, *checksum(deb))
        self.indexes[suite, f"binary-{architecture}/Packages"] += record

    def add_source(self, suite, version):
        """Debian's patch writes its version into the file `code`."""
        tree = self.folder / "source"
        write(tree / "demo-1/code", "upstream\n")
        write(tree / "debian/copyright", "free")
        write(tree / "debian/patches/series", "# a comment\nfix\n")
        patch = f"--- a/code\n+++ b/code\n@@ -1 +1 @@\n-upstream\n+{version}\n"
        write(tree / "debian/patches/fix", patch)
        files = [write(self.pool / f"demo_{version}.dsc", f"Source: demo\nVersion: {version}\n")]
        for name, member in ("1.orig", "demo-1"), (f"{version}.debian", "debian"):
            files.append(self.pool / f"demo_{name}.tar.gz")
            if not files[-1].exists():
                run("tar", "-czf", files[-1], "-C", tree, member)
        sums = "".join(" {} {} {}\n".format(*checksum(file), file.name) for file in files)
        self.indexes[suite, "source/Sources"] += (
            f"Package: demo\nBinary: libdemo-dev\nVersion: {version}\nDirectory: .\n"
            f"Checksums-Sha256:\n{sums}\n"
        )
        self.add_binary(suite, "libdemo-dev", version, self.native)

    def publish(self):
        for suite in (self.main, self.security):
            release = f"Origin: Debian\nCodename: {suite}\nDate: Thu, 01 Jan 2015 00:00:00 UTC\n"
            release += "SHA256:\n"
            for (owner, name), text in self.indexes.items():
                if owner == suite:
                    index = write(self.pool / "dists" / suite / "main" / name, text)
                    release += " {} {} main/{}\n".format(*checksum(index), name)
            write(self.pool / "dists" / suite / "Release", release)
        run("apt-get", "update")


@pytest.fixture
def mirror(tmp_path, monkeypatch):
    return Mirror(tmp_path, monkeypatch)


def test_a_sysroot_follows_the_security_suite(mirror, tmp_path):
    root = tmp_path / "root"

    def version():
        mirror.publish()
        run(MAKE_DIR / "sysroot.sh", "s390x", root, "libdemo1")
        return (root / "usr/lib/version").read_text()

    for architecture in (mirror.native, "s390x"):
        mirror.add_binary(mirror.main, "libdemo1", "1-1", architecture)
        mirror.add_binary(mirror.security, "libdemo1", "1-2", architecture)
    assert version() == "1-2"
    (root / "kept").touch()
    assert version() == "1-2"
    assert (root / "kept").exists()
    mirror.add_binary(mirror.security, "libdemo1", "1-3", "s390x")
    assert version() == "1-3"
    assert run("dpkg-query", f"--root={root}", "-W", "-f", "${source:Package}") == "demo"


def test_sources_are_updated_and_patched(mirror, tmp_path):
    folder = tmp_path / "sources/libdemo-dev"

    def update():
        printed = run(MAKE_DIR / "source.sh", "update", folder, "libdemo-dev")
        shutil.rmtree(tmp_path / "unpacked", ignore_errors=True)
        (tmp_path / "unpacked").mkdir()
        run(MAKE_DIR / "source.sh", "unpack", folder, cwd=tmp_path / "unpacked")
        return (tmp_path / "unpacked/code").read_text().strip(), "Warning" in printed

    mirror.add_source(mirror.main, "1-1")
    mirror.add_source(mirror.security, "1-2")
    mirror.publish()
    missing = (mirror.pool / "demo_1-2.debian.tar.gz").rename(tmp_path / "missing")
    assert update() == ("1-1", True)
    missing.rename(mirror.pool / "demo_1-2.debian.tar.gz")
    assert update() == ("1-2", False)
    os.utime(folder / "package", (1, 1))
    assert update() == ("1-2", False)
    assert (folder / "package").stat().st_mtime == 1


def link(folder, code, *options):
    """A program in a build folder, as `make portable` leaves it."""
    for name in ("console/licenses.txt", ".header-files"):
        write(folder / name, "")
    source = write(folder / "main.c", code)
    run("gcc", "-o", folder / "main", source, f"-Wl,-Map={folder}/main.map", *options)
    return folder / "main"


def test_linked_libraries_are_listed_with_their_pending_updates(mirror, tmp_path):
    code = "const char *zlibVersion(void); int main(void) { return !zlibVersion(); }"
    program = link(tmp_path / "build", code, "-l:libz.a", "-l:libyaml.a")
    describe = sys.executable, MAKE_DIR / "bundled.py", program, program.parent
    installed = run("dpkg-query", "-W", "-f", "${Version}", f"zlib1g-dev:{mirror.native}")
    for name in ("zlib1g-dev", "libyaml-dev"):
        mirror.add_binary(mirror.main, name, installed, mirror.native)
    mirror.publish()
    assert run(*describe) == ""
    assert f'"zlib {installed}"' in Path(f"{program}.cdx.json").read_text()
    bill = json.loads(Path(f"{program}.cdx.json").read_text())
    licenses = {part["name"]: part["licenses"] for part in bill["components"]}
    assert licenses["zlib1g-dev"] == [{"license": {"name": "Zlib"}}]
    committed = int(run(MAKE_DIR / "released.sh", cwd=MAKE_DIR.parent).split()[1])
    assert datetime.fromisoformat(bill["metadata"]["timestamp"]).timestamp() == committed
    assert "yaml" not in Path(f"{program}.cdx.json").read_text()
    assert "==== zlib1g-dev ====" in Path(f"{program}.licenses").read_text()

    mirror.add_binary(mirror.security, "zlib1g-dev", f"{installed}+u1", mirror.native)
    mirror.publish()
    warning = run(*describe)
    assert f"zlib1g-dev {installed} -> {installed}+u1" in warning
    assert "--only-upgrade zlib1g-dev`" in warning


def test_a_library_of_unknown_origin_is_an_error(tmp_path):
    run("gcc", "-c", "-o", tmp_path / "f.o", write(tmp_path / "f.c", "int f(void) { return 0; }"))
    run("ar", "rcs", tmp_path / "libf.a", tmp_path / "f.o")
    code = "int f(void); int main(void) { return f(); }"
    program = link(tmp_path / "build", code, tmp_path / "libf.a")
    error = run(sys.executable, MAKE_DIR / "bundled.py", program, program.parent, status=1)
    assert f"No Debian package owns {tmp_path}/libf.a" in error


def make(folder, *arguments):
    env = {k: v for k, v in os.environ.items() if not k.startswith(("MAKE", "MFLAGS"))}
    return run("make", "--no-print-directory", "-C", ROOT, f"B={folder}", *arguments, env=env)


def test_an_updated_header_library_is_compiled_in(tmp_path):
    header = write(tmp_path / "include/utlist.h", "/* 1 */")
    options = "GEN_HEADERS=", f"CPPFLAGS=-isystem {header.parent}", f"{tmp_path}/base/err.o"
    assert "CC" in make(tmp_path, *options)
    assert "CC" not in make(tmp_path, *options)
    header.write_text("/* 2 */")
    os.utime(header, (1, 1))  # as dpkg does: the time is the package's
    assert "CC" in make(tmp_path, *options)


@pytest.mark.skipif(platform.libc_ver()[1] != "2.36", reason="needs Debian 12's glibc")
def test_the_glibc_floor_is_kept(tmp_path):
    code = "#include <stdlib.h>\nint main(void) { return arc4random() == arc4random(); }"
    error = run(MAKE_DIR / "glibc.sh", link(tmp_path, code), status=1)
    assert "GLIBC_2.36 (arc4random)" in error

    # The unwinder finds the handler with _dl_find_object.
    code = "#include <stdlib.h>\nint main() { try { throw 1; } catch (int) {"
    code += " return arc4random() == arc4random(); } }"
    shim, program = tmp_path / "glibc.o", tmp_path / "thrower"
    run("gcc", "-D_GNU_SOURCE", "-o", shim, "-c", Path(ROOT, "tools/portable/glibc.c"))
    static = "-static-libgcc", "-static-libstdc++"
    run("g++", "-o", program, write(tmp_path / "thrower.cc", code), shim, *static)
    assert run(MAKE_DIR / "glibc.sh", program) == ""
    run(program)


@pytest.mark.parametrize(
    ("module", "package"),
    [
        ("libuv", "libuv1"),
        ("libisal", "libisal2"),
        ("zlib", "zlib1g"),
        ("smartcols", "libsmartcols1"),
        ("jansson", "libjansson4"),
        ("rdkafka", "librdkafka1"),
        ("libpcre2-8", "libpcre2-8-0"),
    ],
)
def test_the_required_version_has_every_function_that_is_called(flotilla, module, package):
    """Debian records the release in which each function first appeared."""
    called = set(re.findall(r" U (\w+)", run("nm", "-D", "-u", flotilla)))
    native = run("dpkg", "--print-architecture").strip()
    symbols = run("dpkg-query", "--control-show", f"{package}:{native}", "symbols")
    since = {
        name: (int(major), int(minor))
        for name, major, minor in re.findall(r"^ (\w+)@\S+ (?:\d+:)?(\d+)\.(\d+)", symbols, re.M)
        if name in called
    }
    required = re.search(rf" {module}:(\d+)\.(\d+)", (MAKE_DIR / "libraries.mk").read_text())
    floor = tuple(map(int, required.groups())) if required else (0, 0)
    assert since
    assert {name: version for name, version in since.items() if version > floor} == {}
