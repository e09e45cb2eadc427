"""`produce` rejects a line that can never be a record, in bounded memory."""

import resource

import pytest
from command_line import tool
from harness import capture

MIB = 1 << 20
PARTLY = 5


@pytest.fixture
def cluster(start_cluster):
    cluster = start_cluster(1, "offsets.topic.replication.factor=1")
    cluster.call("topic create t -p 1 -c max.message.bytes=%d" % (32 * MIB))
    return cluster


def produce(cluster, arguments, address_space=resource.RLIM_INFINITY):
    def limit():
        resource.setrlimit(resource.RLIMIT_AS, (address_space, address_space))
        resource.setrlimit(resource.RLIMIT_CPU, (10, 10))

    command = cluster.command("produce t " + arguments)
    return capture(command, preexec_fn=limit, text=True, timeout=120)


def address_space(cluster, megabytes):
    """A limit, unless the binary cannot run under one (sanitizers)."""
    if produce(cluster, "-l /dev/null", 1024 * MIB).returncode != 0:
        return resource.RLIM_INFINITY
    return megabytes * MIB


@pytest.mark.parametrize("options", ["", "--json"])
def test_a_long_line_is_named_and_skipped(cluster, tmp_path, options):
    path = tmp_path / "lines"
    with path.open("wb") as file:
        file.write(b'{"value":"before"}\n')
        file.seek(300 * MIB)
        file.write(b'\n{"value":"after"}\n')
    done = produce(
        cluster, "-l %s --encoding bytes %s" % (path, options), address_space(cluster, 600)
    )
    assert done.returncode == PARTLY, done.stderr
    assert "Line 2 has more than" in done.stderr
    records = tool(cluster, "consume t -o beginning -e").stdout.split()
    assert len(records) == 2
    assert "after" in records[1]


def test_a_long_file_is_named_and_a_large_record_still_fits(cluster, tmp_path):
    for name, size in (("huge", 600 * MIB), ("large", 31 * MIB)):
        with (tmp_path / name).open("wb") as file:
            file.truncate(size)
    done = produce(cluster, "%s %s" % (tmp_path / "huge", tmp_path / "large"))
    assert done.returncode == PARTLY, done.stderr
    assert "huge has more than" in done.stderr
    assert tool(cluster, "consume t -o beginning -e -f %S").stdout.strip() == str(31 * MIB)


def test_json_with_millions_of_values_needs_little_memory(cluster, tmp_path, monkeypatch):
    monkeypatch.setenv("MALLOC_ARENA_MAX", "1")  # or glibc reserves 64 MiB for each thread
    limit = address_space(cluster, 400)
    if limit == resource.RLIM_INFINITY:
        pytest.skip("this build cannot run with a limited address space")
    path = tmp_path / "dump"
    path.write_text('{"value":[' + "{}," * (10 * MIB) + "{}]}\n")
    done = produce(cluster, "-l %s --json" % path, limit)
    assert done.returncode == 0, done.stderr
    assert tool(cluster, "consume t -o beginning -e -f %S").stdout.strip() == str(30 * MIB + 4)
