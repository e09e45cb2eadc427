"""`make test-all` can be stopped and resumed, and counts a pass only for the sources it tested."""

import shutil
import signal
import subprocess
import sys

import parts
import pytest
import run_tier
from parts import SKIPPED, Kind, Part, Tier
from progress import SIZE_VARIABLES


class Project:
    """A git repository whose parts are short shell commands."""

    def __init__(self, root, monkeypatch, capsys):
        self.root, self.monkeypatch, self.capsys = root, monkeypatch, capsys
        self.output = ""
        self.git("init")
        self.commit("first")

    def git(self, *arguments):
        settings = ["-c", "user.name=Test", "-c", "user.email=test@example.com"]
        command = ["git", *settings, "-c", "commit.gpgsign=false", *arguments]
        return subprocess.check_output(command, cwd=self.root, text=True)

    def commit(self, text):
        (self.root / "source").write_text(text)
        self.git("add", "source")
        self.git("commit", "-m", text)
        return self.git("rev-parse", "HEAD")[:12]

    def define(self, kinds=None, **commands):
        """By default, the parts run one at a time."""
        table = []
        for name, command in commands.items():
            kind = (kinds or {}).get(name, Kind.COMPUTE)
            table.append(Part(name, Tier.ALL, kind, "", f"echo {name} >>ran; {command}"))
        self.monkeypatch.setattr(parts, "PARTS", table)

    def run(self, *arguments):
        """The runner's exit status, and the parts that it started."""
        (self.root / "ran").write_text("")
        self.monkeypatch.setattr(sys, "argv", ["run_tier.py", *(arguments or ["test-all"])])
        status = run_tier.main()
        self.output = " ".join(self.capsys.readouterr().out.split())
        return status, (self.root / "ran").read_text().split()


@pytest.fixture
def project(tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(run_tier, "ROOT", tmp_path)
    for name in ("MAKEFLAGS", *SIZE_VARIABLES):
        monkeypatch.delenv(name, raising=False)
    handlers = {n: signal.getsignal(n) for n in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)}
    yield Project(tmp_path, monkeypatch, capsys)
    for number, handler in handlers.items():
        signal.signal(number, handler)


def test_a_stopped_run_continues_with_the_interrupted_part(project):
    project.define(a="true", b="exec sleep 600", c="true")
    watch = run_tier.Job.result

    def stop_at_b(job, hang_seconds):
        if job.part.name == "b":
            signal.raise_signal(signal.SIGTERM)
        return watch(job, hang_seconds)

    with project.monkeypatch.context() as patch:
        patch.setattr(run_tier.Job, "result", stop_at_b)
        assert project.run()[0] == 130
    assert "b not run never passed c not run never passed 1 of 3 parts" in project.output
    assert project.run("status") == (1, [])

    project.define(a="true", b="true", c="true")
    assert project.run() == (0, ["b", "c"])
    assert project.output.endswith("3 passed, 0 failed")
    assert project.run("status") == (0, [])
    assert project.run() == (0, [])


def test_a_new_commit_starts_with_the_stalest_parts(project):
    project.define(a="true", b="true", c="true")
    project.run("test-all", "--parts", "b")
    second = project.commit("second")
    project.run("test-all", "--parts", "a")
    project.commit("third")
    assert project.run("status") == (1, [])
    assert f"a not run last passed on {second} 0 of 3 parts" in project.output
    assert project.run() == (0, ["c", "b", "a"])


def test_failed_and_skipped_parts_run_again_after_the_others(project):
    project.define(bad="false", unfit=f"exit {SKIPPED}", good="true")
    assert project.run("test-all", "--parts", "bad,unfit") == (1, ["bad", "unfit"])
    assert project.run() == (1, ["good", "bad", "unfit"])
    assert "bad FAILED never passed unfit skipped never passed 1 of 3 parts" in project.output


def test_a_named_part_always_runs_and_its_failure_cancels_its_pass(project):
    project.define(a="test ! -e broken")
    project.run()
    assert project.run("test-all", "--parts", "compute") == (0, [])
    (project.root / "broken").touch()
    assert project.run("test-all", "--parts", "a") == (1, ["a"])
    assert project.run("status") == (1, [])


def test_other_tiers_record_nothing(project):
    project.define(a="true")
    assert project.run("test", "--parts", "a") == (0, ["a"])
    assert project.run("status") == (1, [])


def test_uncommitted_changes_and_other_sizes_do_not_count_for_the_commit(project, monkeypatch):
    project.define(a="true")
    for text, ran in (("one", ["a"]), ("one", []), ("two", ["a"]), ("first", ["a"])):
        (project.root / "source").write_text(text)
        assert project.run() == (0, ran)
    for name, value, status in (
        ("JEPSEN_TIME", "5", 1),
        ("MAKEFLAGS", "rR -- PART=a N=1", 1),
        ("MAKEFLAGS", r"rR -j2 -- PART=a\ b B=build", 0),
    ):
        with monkeypatch.context() as patch:
            patch.setenv(name, value)
            assert project.run("status") == (status, [])


def test_a_pass_is_not_recorded_if_the_sources_changed_during_the_run(project):
    project.define(a="true", b="echo edited >source", c="git checkout source")
    project.run()
    project.run("status")
    assert "b not run never passed c not run never passed 1 of 3 parts" in project.output


def test_everything_runs_without_git_or_readable_results(project):
    project.define(a="true")
    project.run()
    (project.root / "build/test-logs/test-all/a.json").write_text('{"last": {"revis')
    assert project.run() == (0, ["a"])
    shutil.rmtree(project.root / ".git")
    assert project.run() == project.run() == (0, ["a"])


def test_later_parts_do_not_overtake_one_that_needs_the_whole_machine(project):
    project.define({"b": Kind.BENCHMARK, "c": Kind.CLUSTER}, a="true", b="true", c="true")
    assert project.run() == (0, ["a", "b", "c"])


def test_a_release_run_resumes_but_does_not_count_as_full_size(project):
    in_turns = dict.fromkeys("ab", Kind.BENCHMARK)
    project.define(in_turns, a="true", b="false")
    assert project.run("test-release") == (1, ["a", "b"])
    project.define(in_turns, a="true", b="true")
    assert project.run("test-release") == (0, ["b"])
    assert f"2 of 2 parts have passed on {project.git('rev-parse', 'HEAD')[:12]}" in project.output
    assert project.run("test-all") == (0, ["a", "b"])
