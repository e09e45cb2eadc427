"""The runner of the test tiers reports every failure and leaves no suite out."""

import re
import signal

import pytest
import run as conformance
import run_tier
from cpu_load import CpuLoad
from parts import PARTS, SKIPPED, Kind, Part, Tier, parts_of, select
from release import RELEASES


@pytest.mark.parametrize(
    "output, status, expected",
    [
        ("3 passed, 0 failed\n7 passed, 2 failed\n", 1, (7, 2)),
        ("7 passed, 0 failed\n", 1, (7, 1)),
        ("0 passed, 0 failed\n", 0, (0, 1)),
        ("2 failed, 5 passed, 3 deselected, 1 error in 4.20s\n", 1, (5, 3)),
        ("5 passed in 64.20s (0:01:04)\n", 0, (5, 0)),
        ("120 seeds, 0.08 simulated days\n", 0, (120, 0)),
        ("12 seeds, 0.01 simulated days\n4 seeds, 0.00 simulated days\n", 0, (16, 0)),
        ("", 0, (1, 0)),
        ("Segmentation fault\n", -11, (0, 1)),
    ],
)
def test_totals_of_a_part(output, status, expected):
    assert run_tier.count(output, status) == expected


@pytest.mark.parametrize(
    "ci, output, status, expected",
    [
        ("", "5 passed, 2 skipped, 3 deselected in 4.20s\n", 0, (5, 0, 2)),
        ("true", "5 passed, 2 skipped, 3 deselected in 4.20s\n", 0, (5, 2, 0)),
        ("true", "NOT POSSIBLE HERE: power: no loop\n1 passed, 0 failed\n", 0, (1, 0, 1)),
        ("true", "5 passed in 4.20s\n", 0, (5, 0, 0)),
        ("true", "", SKIPPED, (0, 0, 1)),
    ],
)
def test_skipped_checks_are_counted(monkeypatch, ci, output, status, expected):
    monkeypatch.setenv("CI", ci)
    result = run_tier.judge(PARTS[0], output, status)
    assert (result.passed, result.failed, result.skipped) == expected


def test_test_all_runs_everything_that_ci_runs():
    in_ci = parts_of(Tier.TEST) + parts_of(Tier.CI)
    assert set(in_ci) < set(parts_of(Tier.ALL))
    assert len(set(in_ci)) == len(in_ci)


def test_the_nightly_jobs_run_every_part_once():
    workflow = (run_tier.ROOT / ".github/workflows/ci.yml").read_text()
    jobs = re.search(r"kind: \[(.*)\]", workflow)[1].split(", ")
    names = [part.name for job in jobs for part in select(Tier.ALL, [job])]
    assert sorted(names) == sorted(part.name for part in parts_of(Tier.ALL))


def test_parts_are_selected_by_name_or_kind():
    assert select(Tier.CI, []) == parts_of(Tier.CI)
    chosen = select(Tier.CHECK, ["soak", "sim-quick", "compute"])
    assert [part.name for part in chosen] == ["soak", "sim-quick", "unit-quick"]
    with pytest.raises(KeyError, match="sook"):
        select(Tier.ALL, ["sook"])


def run_parts(folder, *parts):
    run = run_tier.Run(Tier.TEST, str(folder))
    run.run([Part(name, Tier.TEST, kind, "", command) for name, kind, command in parts])
    return run.report()


def test_one_failing_part_fails_the_run_and_shows_its_output(tmp_path, capsys):
    status = run_parts(
        tmp_path, ("bad", Kind.CLUSTER, "echo the reason; exit 3"), ("good", Kind.COMPUTE, "true")
    )
    output = capsys.readouterr().out
    assert status == 1
    assert "the reason" in output
    assert output.endswith("1 passed, 1 failed\n")


def test_a_part_that_hangs_is_stopped_and_fails(tmp_path, monkeypatch):
    monkeypatch.setitem(run_tier.HANG_SECONDS, Tier.TEST, 0.2)
    assert run_parts(tmp_path, ("hangs", Kind.CLUSTER, "exec sleep 600")) == 1


def test_parts_do_not_inherit_the_ignored_sighup_of_nohup(tmp_path):
    before = signal.signal(signal.SIGHUP, signal.SIG_IGN)
    try:
        run_parts(tmp_path, ("signals", Kind.CLUSTER, "grep SigIgn /proc/self/status"))
    finally:
        signal.signal(signal.SIGHUP, before)
    ignored = int((tmp_path / "test-logs/signals.log").read_text().split()[1], 16)
    assert not ignored & 1 << (signal.SIGHUP - 1)


def test_a_benchmark_runs_alone():
    benchmark = next(part for part in PARTS if part.kind is Kind.BENCHMARK)
    cluster = next(part for part in PARTS if part.kind is Kind.CLUSTER)
    assert run_tier.can_start(benchmark, [])
    assert not run_tier.can_start(benchmark, [cluster])
    assert not run_tier.can_start(cluster, [benchmark])


def test_only_computing_runs_beside_a_benchmark_of_a_release():
    soak, asan, *others = select(Tier.ALL, ["soak", "asan", "crowds", "deb-test", "security"])
    assert run_tier.can_start(soak, [asan], Tier.RELEASE)
    assert run_tier.can_start(asan, [soak], Tier.RELEASE)
    assert not run_tier.can_start(soak, [asan], Tier.CI)
    assert not any(run_tier.can_start(other, [soak], Tier.RELEASE) for other in others)
    assert not run_tier.can_start(*select(Tier.ALL, ["rehearsal-timed"]), [asan], Tier.RELEASE)


def test_a_release_uses_more_lanes_than_ci_only_while_cpu_time_is_left():
    security, helm, asan, tsan = select(Tier.ALL, ["security", "helm-changes", "asan", "tsan"])
    running = [security] * run_tier.LANES[Kind.CLUSTER]
    assert run_tier.can_start(security, running[1:], Tier.RELEASE, saturated=True)
    assert not run_tier.can_start(security, running, Tier.RELEASE, saturated=True)
    assert run_tier.can_start(asan, [tsan, *running], Tier.RELEASE, saturated=True)
    has_more_lanes = run_tier.RELEASE_LANES[Kind.CLUSTER] > len(running)
    assert run_tier.can_start(security, running, Tier.RELEASE) == has_more_lanes
    assert run_tier.can_start(helm, running, Tier.RELEASE, saturated=True) == has_more_lanes


def test_idle_and_low_priority_time_count_as_spare(tmp_path):
    def write(user, nice, idle):
        stat.write_text(f"cpu  {user} {nice} 0 {idle} 0 0 0 0 0 0\ncpu0 1 2 3\n")

    stat = tmp_path / "stat"
    write(0, 0, 5000)
    load = CpuLoad(0, stat)
    write(850, 75, 5075)
    assert load.is_saturated(9)
    assert not load.is_saturated(10)
    write(1800, 125, 5075)
    assert not load.is_saturated(19)
    assert load.is_saturated(20)
    write(1800, 125, 6075)
    assert not load.is_saturated(30)
    load.reset(31)
    assert load.is_saturated(32)


def test_only_computing_runs_beside_a_part_with_fixed_ports():
    image, deb, asan, tsan, security, soak = select(
        Tier.ALL, ["image-test", "deb-test", "asan", "tsan", "security", "soak"]
    )
    assert run_tier.can_start(image, [asan]) and run_tier.can_start(asan, [image])
    for first, second in (image, deb), (image, security), (asan, tsan), (asan, soak):
        assert not run_tier.can_start(first, [second])
        assert not run_tier.can_start(second, [first])


def test_exclusive_parts_come_last_because_no_later_part_overtakes_them():
    kinds = [part.kind for part in PARTS]
    last = [kind for kind in run_tier.EXCLUSIVE for _ in range(kinds.count(kind))]
    assert kinds[-len(last) :] == last


def test_every_conformance_suite_and_release_is_in_a_part():
    commands = " ".join(part.command for part in PARTS)
    named = set(",".join(re.findall(r"--set (\S+)", commands)).split(","))
    within_security = {"logins", "operators", "first-users", "deeds"}
    assert named | within_security == set(conformance.ON_ONE + conformance.FOREIGN)
    assert re.findall(r"--from (\S+)", commands) == list(RELEASES)


def test_a_release_runs_every_part_and_a_sample_of_kafkas_tests():
    omitted = set(parts_of(Tier.ALL)) - set(parts_of(Tier.RELEASE))
    assert [part.name for part in omitted] == ["kafka-tests"]
    assert select(Tier.RELEASE, ["kafka-tests-sample"])[0] in parts_of(Tier.RELEASE)


def test_a_release_leaves_out_no_slow_test():
    """A part may skip the slow tests only if it does so at its full size too."""
    for part in parts_of(Tier.RELEASE):
        for omission in "not slow", "no-regressions":
            if omission in part.command_in(Tier.RELEASE):
                assert omission in part.command_in(Tier.ALL), part.name


def test_parts_with_one_lock_take_turns():
    first, second, other = select(Tier.ALL, ["helm-changes", "helm-recovery", "security"])
    assert not run_tier.can_start(second, [first])
    assert run_tier.can_start(other, [first])


def test_no_part_starts_if_what_one_needs_fails_to_build(tmp_path):
    command = f"touch {tmp_path}/ran"
    part = Part("p", Tier.TEST, Kind.CLUSTER, "", command, needs="no-such-target")
    with pytest.raises(SystemExit, match="no-such-target"):
        run_tier.Run(Tier.TEST, str(tmp_path)).run([part])
    assert not (tmp_path / "ran").exists()
