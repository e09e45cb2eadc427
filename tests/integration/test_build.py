"""The build: dependencies, flags and libraft, with stand-ins for dnf, the mirror and upstream."""

import functools
import hashlib
import http.server
import importlib.util
import io
import os
import shutil
import subprocess
import tarfile
import threading
from pathlib import Path

import pytest
from harness import ROOT

MAKE_DIR = Path(ROOT, "make")


def run(*command, **env):
    clean = {k: v for k, v in os.environ.items() if not k.startswith(("MAKE", "MFLAGS"))}
    return subprocess.run(
        command, env=clean | env, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT
    )


def script(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"#!/bin/sh\n{text}\n")
    path.chmod(0o755)


# make deps


@pytest.fixture
def system(tmp_path):
    """A PATH without a package manager, for a user other than root."""
    for name in ("bash", "env", "flock"):
        (tmp_path / name).symlink_to(shutil.which(name))
    script(tmp_path / "id", "echo 1000")
    script(tmp_path / "sudo", f'echo -n "sudo " >>{tmp_path}/log; exec "$@"')
    return tmp_path


def deps(system, *packages):
    return run(MAKE_DIR / "deps.sh", *packages, PATH=str(system))


def with_dnf(system, body=""):
    script(system / "rpm", '[ "$3" = gcc ]')
    script(system / "dnf", f'echo dnf "$@" >>{system}/log; {body}')


def test_dnf_installs_missing_packages_under_fedoras_names(system):
    with_dnf(system)
    assert deps(system, "gcc", "libssl-dev", "libzstd-dev", "check").returncode == 0
    assert (system / "log").read_text() == (
        "sudo dnf -q -y install openssl-devel libzstd-devel check-devel\n"
    )


def test_nothing_is_installed_or_printed_when_nothing_is_missing(system):
    with_dnf(system)
    done = deps(system, "gcc")
    assert (done.returncode, done.stdout) == (0, "")
    assert not (system / "log").exists()


def test_a_failed_installation_shows_the_package_managers_output(system):
    with_dnf(system, "echo No match for argument; exit 1")
    done = deps(system, "check")
    assert done.returncode == 1
    assert "No match for argument" in done.stdout


def test_without_sudo_the_command_for_root_is_printed(system):
    with_dnf(system)
    (system / "sudo").unlink()
    done = deps(system, "libssl-dev")
    assert done.returncode == 1
    assert "dnf install openssl-devel" in done.stdout


def test_apt_is_used_without_prompts_even_where_dnf_is_installed(system):
    with_dnf(system)
    script(system / "dpkg-query", '[ "$4" = dpkg ] && echo installed')
    script(system / "apt-get", f'echo "$DEBIAN_FRONTEND" "$@" >>{system}/log')
    assert deps(system, "libssl-dev").returncode == 0
    assert (system / "log").read_text().splitlines()[-1] == (
        "sudo noninteractive -qq -y --no-install-recommends install libssl-dev"
    )


def test_other_systems_get_a_list(system):
    done = deps(system, "gcc", "libssl-dev")
    assert done.returncode == 0
    assert "gcc libssl-dev" in done.stdout


# make


def make(folder, *arguments, **env):
    return run("make", "--no-print-directory", "-C", ROOT, f"B={folder}", *arguments, **env)


@pytest.mark.parametrize(
    ("module", "sentence"),
    [
        ("Version: 1.1.1", "it needs openssl 3.0 or later, but found 1.1.1."),
        (
            "Version: 3.0\nRequires: absent",
            "the development package of openssl is not installed; run `make deps`.",
        ),
    ],
)
def test_an_unfit_library_is_named_before_anything_is_compiled(tmp_path, module, sentence):
    (tmp_path / "openssl.pc").write_text(f"Name: openssl\nDescription: none\n{module}\n")
    done = make(tmp_path / "build", "-j4", PKG_CONFIG_PATH=str(tmp_path))
    assert done.returncode != 0
    assert done.stdout.splitlines()[0] == "Cannot build Flotilla: " + sentence
    assert not list(tmp_path.rglob("*.o"))


def test_a_missing_compiler_is_named(tmp_path):
    assert "the C compiler no-such-cc is not installed" in make(tmp_path, "CC=no-such-cc").stdout


def test_flags_from_the_environment_are_used(tmp_path):
    done = make(tmp_path, "-n", CFLAGS="-O3", CPPFLAGS="-DMINE", LDFLAGS="-L/mine")
    lines = done.stdout.splitlines()
    (compiled,) = [line for line in lines if " -c " in line and "tools/main.c" in line]
    (linked,) = [line for line in lines if f"-o {tmp_path}/flotilla.new " in line]
    assert "-DMINE" in compiled
    assert compiled.index("-O2") < compiled.index("-O3")
    assert linked.index("-L/mine") < linked.index("-lssl")


@pytest.mark.parametrize(("goal", "strict"), [("all", False), ("install", False), ("unit", True)])
def test_warnings_are_errors_only_for_developers(tmp_path, goal, strict):
    assert ("-Werror" in make(tmp_path, "-n", goal).stdout) == strict


def test_a_strict_build_recompiles_only_objects_that_had_warnings(tmp_path):
    warned, clean = (f"{tmp_path}/base/{name}.o" for name in ("err", "mem"))
    # These two files need neither the generated headers nor libraft.
    options = ("GEN_HEADERS=", "OPT=-O0")
    warning = "CPPFLAGS=-DTWICE=1 -DTWICE=2"
    assert make(tmp_path, *options, "WERROR=0", clean).returncode == 0
    done = make(tmp_path, *options, "WERROR=0", warning, warned)
    assert done.returncode == 0
    assert "redefined" in done.stdout
    done = make(tmp_path, *options, warning, clean, warned)
    assert done.returncode != 0
    assert "CC   base/err.c" in done.stdout
    assert "CC   base/mem.c" not in done.stdout


# libraft


class Sources:
    """make/libraft.py among stand-ins: a small archive, a mirror, upstream and a system."""

    def __init__(self, root, url, monkeypatch):
        spec = importlib.util.spec_from_file_location("libraft", MAKE_DIR / "libraft.py")
        self.module = importlib.util.module_from_spec(spec)
        spec.loader.exec_module(self.module)
        self.root, self.folder = root, root / "out"
        self.archive = root / "given.tar.gz"
        self.pool = root / "debian" / self.module.POOL
        self.pool.mkdir(parents=True)
        with tarfile.open(self.archive, "w:gz") as tar:
            for name, text in {
                "include/raft.h": b"/* from source */",
                "src/core.c": b"#include <assert.h>\nvoid core(int x) { assert(x); }",
                "src/pun.c": b"int pun(int *i, short *s) { *i = 1; *s = 0; return *i; }",
                "src/uv_disk.c": b"#error not part of the core",
            }.items():
                info = tarfile.TarInfo("raft-0.15.0/" + name)
                info.size = len(text)
                tar.addfile(info, io.BytesIO(text))
        self.module.SOURCE_SHA256 = hashlib.sha256(self.archive.read_bytes()).hexdigest()
        self.module.UPSTREAM = f"{url}/upstream.tar.gz"
        self.module.APT_HELPER = root / "bin/apt-helper"
        script(
            self.module.APT_HELPER, 'until [ "$1" = download-file ]; do shift; done; cp "$2" "$3"'
        )
        script(root / "bin/apt-get", f"echo {root}/vendor/ {root}/debian-security/ {root}/debian/")
        monkeypatch.setenv("PATH", f"{root}/bin:{os.environ['PATH']}")
        monkeypatch.setenv("PKG_CONFIG_LIBDIR", str(root))
        monkeypatch.setenv("no_proxy", "127.0.0.1")
        monkeypatch.delenv("PKG_CONFIG_PATH", raising=False)
        self.on_system("0.22.1")

    def on_system(self, version):
        (self.root / "raft.h").write_text("/* from the system */")
        (self.root / "libraft.a").write_text("from the system")
        (self.root / "raft.pc").write_text(
            f"libdir={self.root}\nincludedir={self.root}\n"
            f"Name: raft\nDescription: none\nVersion: {version}\n"
        )

    def on_mirror(self):
        shutil.copy(self.archive, self.pool / self.module.SOURCE)

    def on_upstream(self):
        shutil.copy(self.archive, self.root / "upstream.tar.gz")

    def get(self, *options):
        """The header that the build would use, or None after a failure."""
        if self.module.main([str(self.folder), *options]) != 0:
            assert not (self.folder / "libraft.a").exists()
            return None
        return (self.folder / "include/raft.h").read_text().strip("/* ")

    def has_asserts(self):
        symbols = run("nm", self.folder / "libraft.a").stdout
        assert " T core" in symbols
        return "__assert_fail" in symbols


@pytest.fixture
def sources(tmp_path, monkeypatch):
    handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=tmp_path)
    with http.server.HTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        try:
            yield Sources(tmp_path, f"http://127.0.0.1:{server.server_port}", monkeypatch)
        finally:
            server.shutdown()


def test_the_systems_library_is_used_when_it_is_the_release(sources):
    sources.on_system("0.15.0")
    sources.on_mirror()
    assert sources.get() == "from the system"


def test_the_users_archive_comes_first(sources):
    sources.on_system("0.15.0")
    assert sources.get(f"--source={sources.archive}") == "from source"


def test_the_source_is_compiled_without_strict_aliasing(sources, tmp_path):
    sources.get(f"--source={sources.archive}", "--cflags=-O2")
    (tmp_path / "main.c").write_text(
        "int pun(int *, short *); int main(void) { int i; return pun(&i, (short *)&i); }"
    )
    run("gcc", "-o", tmp_path / "main", tmp_path / "main.c", sources.folder / "libraft.a")
    assert run(tmp_path / "main").returncode == 0


def test_a_wrong_archive_from_the_user_is_an_error(sources, capsys):
    sources.on_mirror()
    sources.archive.write_bytes(sources.archive.read_bytes() + b"\0")
    assert sources.get(f"--source={sources.archive}") is None
    assert "the SHA-256 of given.tar.gz is" in capsys.readouterr().err


def test_another_release_on_the_system_is_replaced_from_the_mirror(sources, capsys):
    sources.on_mirror()
    sources.on_upstream()
    assert sources.get() == "from source"
    assert not sources.has_asserts()
    assert "GET" not in capsys.readouterr().err


def test_a_corrupt_archive_on_the_mirror_is_replaced_from_upstream(sources, capsys):
    sources.on_upstream()
    (sources.pool / sources.module.SOURCE).write_bytes(sources.archive.read_bytes() + b"\0")
    assert sources.get() == "from source"
    assert "GET /upstream.tar.gz" in capsys.readouterr().err


def test_without_apt_the_source_comes_from_upstream(sources):
    sources.on_upstream()
    script(sources.root / "bin/apt-get", "exit 127")
    assert sources.get() == "from source"


def test_a_mirror_without_sources_gives_the_binary_package(sources):
    machine = run("gcc", "-dumpmachine").stdout.split("-")[0]
    package = sources.pool / "libraft-dev_0.15.0-1_test.deb"
    package.write_text("package")
    script(
        sources.root / "bin/dpkg-deb",
        f"cd $3; mkdir -p usr/include usr/lib/{machine}-linux-gnu\n"
        f"echo -n from the package | tee usr/include/raft.h usr/lib/{machine}-linux-gnu/libraft.a",
    )
    sources.module.BINARIES = {machine: ("test", "0" * 64)}
    assert sources.get() is None
    sources.module.BINARIES = {machine: ("test", hashlib.sha256(b"package").hexdigest())}
    assert sources.get() == "from the package"


def test_when_nothing_works_every_reason_is_given(sources, capsys):
    (sources.root / "upstream.tar.gz").write_text("something else")
    assert sources.get() is None
    error = capsys.readouterr().err
    assert "make LIBRAFT_SOURCE=" in error
    assert "the system's library: it is version 0.22.1" in error
    assert "upstream's source: the SHA-256 of" in error


def test_tests_get_asserts_although_the_system_has_the_release(sources):
    sources.on_system("0.15.0")
    sources.on_mirror()
    assert sources.get("--asserts", "--cflags=-DNDEBUG") == "from source"
    assert sources.has_asserts()


def test_tests_without_asserts_get_a_warning(sources, capsys):
    sources.on_system("0.15.0")
    assert sources.get("--asserts") == "from the system"
    assert "without libraft's own asserts" in capsys.readouterr().err


def test_only_test_programs_link_the_library_with_asserts(tmp_path):
    programs = {"flotilla": False, "sim_main": True, "unit/test_guard": True}
    lines = make(tmp_path, "-n", *(f"{tmp_path}/{name}" for name in programs)).stdout.splitlines()
    for name, asserts in programs.items():
        outputs = f"-o {tmp_path}/{name} ", f"-o {tmp_path}/{name}.new "
        (linked,) = [line for line in lines if any(output in line for output in outputs)]
        assert linked.count("libraft.a") == 1
        assert ("asserts/libraft.a" in linked) == asserts


def test_the_console_is_optional_unless_it_is_required(tmp_path):
    npm = tmp_path / "npm"
    npm.write_text("#!/bin/sh\nexit 1\n")
    npm.chmod(0o755)

    def build(*options):
        target = tmp_path / "build/console/assets.o"
        return make(
            tmp_path / "build", str(target), *options, PATH=f"{tmp_path}:{os.environ['PATH']}"
        )

    done = build()
    assert done.returncode == 0
    assert "Building without the web console" in done.stdout
    assert "WEB" not in build().stdout
    assert build("CONSOLE=1").returncode != 0
    done = build("CONSOLE=0")
    assert done.returncode == 0
    assert "npm" not in done.stdout
    assert '"resolved"' not in Path(ROOT, "console/package-lock.json").read_text()
