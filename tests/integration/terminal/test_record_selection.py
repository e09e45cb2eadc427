"""consume --key, --last and --regex, and produce --keep-timestamps."""

import json
import subprocess

import pytest
from command_line import tool

START = 1_700_000_000_000
# Record i has the value i and is the i-th oldest. Partition 2 gets only old ones.
RECORDS = [{"partition": i % 3 if i < 30 else i % 2, "timestamp": START + i, "value": str(i),
            "key": {4: "rare", 5: "rare", 6: "", 7: None, 8: "base64:/wA="}.get(i, f"k{i % 5}")}
           for i in range(100)]


def write(cluster, topic, records, options="--keep-timestamps"):
    cluster.call(f"topic create {topic} -p 3 -c retention.ms=-1 --if-not-exists")
    return tool(cluster, f"produce {topic} --json {options}", "\n".join(map(json.dumps, records)))


def read(cluster, line):
    done = tool(cluster, "consume " + line)
    assert done.returncode == 0, done.stderr
    return [int(word) for word in done.stdout.split()]


@pytest.fixture(scope="module", autouse=True)
def events(cluster):
    assert write(cluster, "events", RECORDS).returncode == 0


@pytest.mark.parametrize(("options", "expected"), [
    ("--last 5", range(95, 100)),
    ("--last 1000", range(100)),
    ("--last 2 -p 2", [26, 29]),
    (f"--last 3 --until @{START + 20}", [17, 18, 19]),
    ("--last 1 --until 5000", [99]),
    ("--last 1 --key rare", [5]),
    ("--last 3 --key k1", [86, 91, 96]),
    ("--last 3 --key k", []),
    ("-e --key ''", [6]),
    ("-e --key base64:/wA=", [8]),
    ("-p 0 --key k0 --count 2", [0, 15]),
    ("-p 0 --key k0 -o -2 -e", [80, 90]),
])
def test_selection(cluster, options, expected):
    assert read(cluster, "events " + options) == list(expected)


def test_last_keeps_a_partition_in_offset_order(cluster):
    write(cluster, "unordered", [{"partition": 0, "value": i, "timestamp": START - i}
                                 for i in range(5)])
    assert read(cluster, "unordered --last 3") == [2, 3, 4]


def test_a_copy_keeps_timestamps_only_on_request(cluster):
    lines = cluster.call("consume events -e --json").splitlines()
    copy = [*map(json.loads, lines), {"value": 1, "timestamp": None}]
    write(cluster, "kept", copy, f"--keep-timestamps --timestamp {START + 100}")
    write(cluster, "restamped", copy, "")
    assert sorted(read(cluster, "kept -e -f '%T '")) == list(range(START, START + 101))
    assert min(read(cluster, "restamped -e -f '%T '")) > START + 100


@pytest.mark.parametrize("codec", ["none", "zstd"])
def test_timestamp_zero_is_kept_in_input_order(cluster, codec):
    records = [{"topic": codec, "partition": p, "offset": i, "timestamp": timestamp,
                "key": [None, "", "k"][p], "value": ["v", None, ""][p],
                "headers": [["h", None], ["h", ""], ["i", str(i)]]}
               for i, timestamp in enumerate([START, 0, 0, 1, 0]) for p in range(3)]
    done = write(cluster, codec, records, f"--keep-timestamps -z {codec} -H all=1")
    assert done.returncode == 0, done.stderr
    copies = map(json.loads, cluster.call(f"consume {codec} -e --json").splitlines())
    assert sorted(copies, key=lambda r: (r["offset"], r["partition"])) == [
        r | {"headers": [["all", "1"], *r["headers"]]} for r in records]
    done = write(cluster, codec, [{"partition": 3, "timestamp": 0}])
    assert done.returncode != 0
    assert "a partition that the topic does not have" in done.stderr


@pytest.mark.parametrize("codec", ["none", "zstd"])
def test_timestamp_minus_one_is_kept_unless_replaced(cluster, codec):
    topic, options = "untimed-" + codec, f"--keep-timestamps -p 0 -z {codec} "
    for timestamps, more in ([-1], ""), ([-1, START, -1], ""), ([-1], f"--timestamp {START + 1}"):
        done = write(cluster, topic, [{"timestamp": t} for t in timestamps], options + more)
        assert done.returncode == 0, done.stderr
    assert read(cluster, f"{topic} -e -f '%T '") == [-1, -1, START, -1, START + 1]


def test_a_json_value_keeps_an_unpaired_surrogate(cluster):
    records = [{"value": ["\ud83d"]}, {"value": "\ud83d", "value_encoding": "json"}]
    assert write(cluster, "cut", records, "-p 0").returncode == 0
    assert cluster.call("consume cut -e").lower().split() == [rb'["\ud83d"]', rb'"\ud83d"']


@pytest.mark.parametrize("timestamp", [0, -2, 1.5, "today", 2**63])
def test_an_invalid_timestamp_is_rejected(cluster, timestamp):
    done = write(cluster, "invalid", [{"value": 1, "timestamp": timestamp}])
    assert done.returncode == 1
    assert "timestamp has an invalid value" in done.stderr


@pytest.mark.parametrize("line", [
    "consume events --last 1 -o 3", "consume events --last 1 -g g", "consume events --last 0",
    "consume events --key k -g g", "consume events --key base64:?",
    "produce events --keep-timestamps",
])
def test_invalid_usage(cluster, line):
    assert tool(cluster, line).returncode == 2


def test_patterns_have_the_syntax_of_subscriptions_and_posix_ones_still_work(cluster):
    for value, topic in enumerate(["shard-7", "shard-d", "reshard-77.old"]):
        write(cluster, topic, [{"value": value}])
    for pattern, values in {
        r"shard-\d": [0, 2],
        r"(?i)^SHARD-\d+$": [0],
        r"^shard-d|\.old$": [1, 2],
        r"shard-[[:digit:]]{2}": [2],
        r"\<shard\>": [0, 1],
        r"shard-7{,1}$": [0],
        r"shard-(7)\1": [2],
        r"^(re)+?shard-7": [0, 2],
        r"^[a-z]{2}?shard-7": [0, 2],
        r"shard-7+[\._]": [2],
        r"shard-\d+?": [0, 2],
        r"^[\w]+?shard": [2],
    }.items():
        assert sorted(read(cluster, f"-e --regex '{pattern}'")) == values, pattern
    assert tool(cluster, "consume -e --regex 'shard('").returncode == 2


@pytest.mark.slow
def test_a_group_follows_a_pattern_while_topics_come_and_go(cluster):
    write(cluster, "day-1", [{"value": 1}])
    command = ["timeout", "-sKILL", "120", *cluster.command("consume -g days -n 3"), r"^day-\d$"]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as reader:
        assert reader.stdout.readline() == b"1\n"
        write(cluster, "day-d", [{"value": 0}])
        for day in 2, 3:
            cluster.call(f"topic delete day-{day - 1} --yes")
            write(cluster, f"day-{day}", [{"value": day}])
            assert reader.stdout.readline() == b"%d\n" % day
    assert reader.returncode == 0
