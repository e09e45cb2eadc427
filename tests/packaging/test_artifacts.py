"""The portable binary runs on glibc 2.34, and scanners find what the artifacts contain."""

import gzip
import io
import json
import os
import re
import shutil
import signal
import tarfile
from pathlib import Path

import pytest
from containers import PEER, Containers
from harness import ROOT, run


@pytest.fixture
def syft(build):
    def scan(*arguments):
        env = {**os.environ, "SYFT_CHECK_FOR_APP_UPDATE": "false"}
        command = [f"{build}/artifact-tools/bin/syft", *arguments, "-o", "syft-json"]
        return json.loads(run(command, timeout=300, env=env))

    return scan


def listed(bill):
    return {(c["name"], c["version"]) for c in json.loads(bill)["components"]}


def found(scan):
    return {(package["name"], package["version"]) for package in scan["artifacts"]}


def installed(package):
    return package, run(["dpkg-query", "-W", "-f", "${Version}", package]).decode()


def test_portable_binary_serves_on_glibc_2_34(build, port, tmp_path):
    (loader,) = Path(build, "artifact-tools").glob("*/sysroot/lib64/ld-linux-*")
    assert b"version 2.34" in run([loader, "--version"])
    start, binary = f"{loader} --library-path {loader.parent}", f"{build}/portable/flotilla"
    script = tmp_path / "flotilla"
    script.write_text(f'#!/bin/sh\nexec {start} {binary} "$@"\n')
    script.chmod(0o755)
    libraries = run([*start.split(), "--list", binary]).decode()
    assert {Path(path).parent for path in re.findall(r"=> (\S+)", libraries)} == {loader.parent}

    nodes = Containers(str(tmp_path), tmp_path / "nodes", port)
    try:
        nodes.start(
            1,
            KAFKA_LISTENERS=f"PLAINTEXT://{nodes.address(1)}",
            FLOTILLA_PEER_LISTENER=nodes.address(1, PEER),
        )
        nodes.wait_ready(1)
        nodes.call(1, "topic create t -p 1")
        nodes.call(1, "produce t --compression snappy", stdin="a" * 1000 + "\n")
        assert nodes.call(1, "consume t -e") == "a" * 1000 + "\n"
    finally:
        nodes.cluster.stop(signal.SIGKILL)


def test_portable_binary_links_a_library_that_is_older_than_itself(build, tmp_path):
    """dpkg gives an updated library the time at which its package was built."""
    original = Path(run(["gcc", "-print-file-name=libz.a"]).decode().strip()).read_bytes()
    (tmp_path / "libz.a").write_bytes(original.replace(b"Mark Adler", b"An Updated"))
    os.utime(tmp_path / "libz.a", (1, 1))
    binary = Path(build, "portable/flotilla")
    target = os.path.relpath(binary, ROOT)
    make = ["make", "-C", ROOT, f"B={os.path.relpath(build, ROOT)}", "WERROR=0", target]
    run(make, timeout=900)  # nothing else is out of date afterwards
    shutil.copytree(binary.parent, tmp_path / "before")
    try:
        # The link succeeds. The bill of materials then fails, because no package has this file.
        run([*make, f"LDFLAGS=-L{tmp_path}"], timeout=900, status=None)
        assert b"An Updated" in binary.read_bytes()
    finally:
        shutil.copytree(tmp_path / "before", binary.parent, dirs_exist_ok=True)


def test_syft_reads_the_portable_binarys_bill(build, syft):
    path = Path(build, "portable/flotilla.cdx.json")
    scan = syft("convert", path)
    assert found(scan) >= listed(path.read_text()) >= {installed("libssl-dev")}
    types = {package["name"]: package["type"] for package in scan["artifacts"]}
    assert (types["libssl-dev"], types["preact"]) == ("deb", "npm")
    assert {"uthash-dev", "libraft-dev", "libcurl4-openssl-dev", "libsmartcols-dev"} <= types.keys()
    (openssl,) = (package for package in scan["artifacts"] if package["name"] == "libssl-dev")
    upstream = installed("libssl-dev")[1].partition("-")[0]
    assert "upstream=openssl" in openssl["purl"]
    assert f"OpenSSL {upstream} ".encode() in path.with_name("flotilla").read_bytes()


def test_syft_finds_every_package_of_the_image(build, syft, tmp_path):
    archive = tmp_path / "image.tar"
    archive.write_bytes(gzip.decompress(Path(build, "flotilla-image.tar.gz").read_bytes()))
    with tarfile.open(archive) as image:
        (name,) = (name for name in image.getnames() if name.endswith("/layer.tar"))
        layer = tarfile.open(fileobj=io.BytesIO(image.extractfile(name).read()))
    bill = layer.extractfile("usr/share/doc/flotilla/sbom.cdx.json").read()
    assert bill == Path(build, "flotilla-image.cdx.json").read_bytes()

    scan = syft("scan", "--from", "docker-archive", archive)
    assert scan["distro"]["id"] == "debian"
    assert found(scan) == listed(bill)
    assert found(scan) >= set(map(installed, ("librdkafka1", "busybox", "bash", "uthash-dev")))
    debian = [package for package in scan["artifacts"] if package["type"] == "deb"]
    owned = {file["path"] for package in debian for file in package["metadata"]["files"]}
    programs = {
        "/" + member.name
        for member in layer
        if member.isfile() and layer.extractfile(member).read(4) == b"\x7fELF"
    }
    assert programs - owned == {"/usr/bin/flotilla"}
