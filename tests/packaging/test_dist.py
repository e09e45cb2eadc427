"""The artifacts of `make dist` are complete, and agree on the version."""

import json
import re
import subprocess
import tarfile
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
VERSION = (ROOT / "VERSION").read_text().strip()
NAME = f"flotilla-{VERSION}"


def output(*command, **options):
    return subprocess.check_output(command, text=True, **options)


def artifact(pattern):
    """`make dist-test` runs these tests in the folder of the artifacts."""
    (path,) = Path.cwd().glob(pattern)
    return path


def member(pattern, name):
    with tarfile.open(artifact(pattern)) as archive:
        return archive.extractfile(name).read().decode()


def test_every_file_has_a_correct_checksum():
    checked = re.findall(r"(.+): OK", output("sha256sum", "--check", "SHA256SUMS"))
    assert {*checked, "SHA256SUMS"} == {path.name for path in Path.cwd().iterdir()}


def test_binary_is_built_from_the_source_archive(tmp_path):
    output("tar", "-xf", artifact(f"{NAME}-linux-*"), "-C", tmp_path)
    words = output(tmp_path / NAME / "flotilla", "--version").split()
    commit = member(f"{NAME}-source.tar.gz", f"{NAME}/.released").split()[0]
    assert (words[1], words[-1]) == (VERSION, commit)


def test_package_image_and_chart_have_the_version():
    assert output("dpkg-deb", "-f", artifact("*.deb"), "Version").startswith(VERSION + "+")
    (image,) = json.loads(member(f"{NAME}-image-*", "manifest.json"))
    assert f"flotilla:{VERSION}" in image["RepoTags"]
    assert f"version: {VERSION}" in member(f"{NAME}.tgz", "flotilla/Chart.yaml").splitlines()


@pytest.mark.parametrize("library", ["openssl", "librdkafka", "libyaml"])
def test_image_libraries_are_listed(library):
    image = artifact("bundled-libraries.txt").read_text().split("\n\n")[1]
    assert re.search(rf"^{library} \d", image, re.MULTILINE)


def test_every_library_of_the_notice_is_listed():
    linked = artifact("bundled-libraries.txt").read_text().split("\n\n")[0]
    names = re.findall(r"^  ([\w-]+)", (ROOT / "NOTICE").read_text().lower(), re.MULTILINE)
    assert "libraft" in names
    # xxHash is a separate library only on some systems; elsewhere lz4 and zstd include it.
    sources = {"isa-l": "libisal", "libsmartcols": "util-linux", "xxhash": "lz4"}
    sources["libraft"] = "raft"
    assert [name for name in names if sources.get(name, name) not in linked] == []
