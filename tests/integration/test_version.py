"""The file VERSION names the release everywhere."""

import shutil
import subprocess

import pytest
from harness import run
from manual import REPOSITORY, files
from release import RELEASES

VERSION = (REPOSITORY / "VERSION").read_text().strip()
COPIES = {"deploy/kubernetes.yaml": 1, "deploy/helm/flotilla/Chart.yaml": 2}


@pytest.fixture
def script(tmp_path):
    """Runs a script of make/ in a copy of the sources that has the given version."""
    shutil.copytree(REPOSITORY / "deploy", tmp_path / "deploy")
    shutil.copy(REPOSITORY / "CHANGELOG.md", tmp_path)

    def call(version, name, *arguments):
        (tmp_path / "VERSION").write_text(version + "\n")
        command = [REPOSITORY / "make" / name, *arguments]
        return subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)

    return call


def test_binary_prints_the_version(flotilla):
    assert run([flotilla, "--version"]).decode().split()[1] == VERSION


def test_binary_prints_its_feature_level(flotilla):
    """The Helm chart compares it with the cluster's."""
    page = (REPOSITORY / "docs/upgrading.md").read_text()
    level = page.split("The newest feature level is **")[1].split("*")[0]
    assert f", feature level {level}, " in run([flotilla, "--version"]).decode()


def test_manifest_and_chart_follow_the_version(script, tmp_path):
    assert script("98.7.6", "version.sh").returncode == 0
    for name, count in COPIES.items():
        text = (tmp_path / name).read_text()
        assert text.count("98.7.6") == count
        committed = (REPOSITORY / name).read_text()
        assert text.replace("98.7.6", VERSION) == committed, "run `make version`"


def test_release_notes_are_one_section_with_absolute_links(script, tmp_path):
    arguments = VERSION, "release_notes.sh", f"v{VERSION}", "https://example.com/r"
    assert script(*arguments).returncode == 0
    (tmp_path / "CHANGELOG.md").write_text(f"# Log\n## {VERSION}\n[a](b.md#c)\n## 0.1\nold\n")
    assert script(*arguments).stdout == f"[a](https://example.com/r/blob/v{VERSION}/b.md#c)\n"


@pytest.mark.parametrize(
    "arguments, message",
    [
        (("v1.2", "version.sh"), "MAJOR.MINOR.PATCH"),
        ((VERSION, "release_notes.sh", "v98.7.6", "url"), "does not match"),
        (("98.7.6", "release_notes.sh", "v98.7.6", "url"), "no section"),
    ],
)
def test_inconsistent_release_is_rejected(script, arguments, message):
    done = script(*arguments)
    assert done.returncode == 1 and message in done.stderr


def test_only_the_upgrade_page_names_commits():
    for commit, _ in RELEASES.values():
        pages = [page.name for page in files(".md") if commit in page.read_text()]
        assert pages == ["upgrading.md"]
