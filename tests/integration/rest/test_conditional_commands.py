"""Conditions and latest values, with the commands and over REST."""

import json
import shlex
from concurrent.futures import ThreadPoolExecutor

import pytest
from confluent_kafka import Producer
from harness import capture, comes_to
from rest_cluster import RestCluster, b64, create, ok, produce, read_all, values

CONFLICT = 6
ALICE = 1  # her partition of 4, by murmur2


@pytest.fixture(scope="module")
def cluster(build, first_port):
    with RestCluster(build, 3, first_port) as started:
        yield started


@pytest.fixture
def http(cluster):
    return cluster.client()


def run(cluster, line, stdin="", status=0):
    words = [cluster.binary, *shlex.split(line), "-b", cluster.bootstrap]
    done = capture(words, input=stdin, text=True, timeout=120)
    assert status in (None, done.returncode), done
    return done


def conditional(http, name, partitions=1, mode="optional", **configs):
    return create(http, name, partitions, **{"append.conditions": mode}, **configs)


def printed(cluster, arguments):
    lines = run(cluster, f"consume --latest --json {arguments}").stdout.splitlines()
    return [json.loads(line) for line in lines]


def paged(http, topic, **query):
    records = []
    while True:
        page = ok(http.get(f"/topics/{topic}/latest", params=query))
        records += page["records"]
        if page["at_end"]:
            return records
        query["cursor"] = page["cursor"]


def rows(records):
    return [(r["key"], r["value"], r["partition"], r["offset"], r["position"]) for r in records]


def latest(cluster, http, topic, key=None):
    """What the command and REST agree on."""
    found = rows(printed(cluster, topic if key is None else f"{topic} --key {key}"))
    assert rows(paged(http, topic, **({} if key is None else {"key": key}))) == found
    return found


def test_command_reads_and_writes_a_key(cluster, http):
    path = conditional(http, "accounts", 4, **{"cleanup.policy": "compact"})
    assert latest(cluster, http, "accounts", "alice") == [("alice", None, ALICE, None, 0)]
    assert run(cluster, "consume accounts --latest -k alice").stdout == ""
    assert run(cluster, "consume accounts --latest -k alice -f '%P:%v'").stdout == "0:"
    write = "produce accounts -v -k alice --if-unchanged"
    assert run(cluster, f"{write} 0", "100").stdout == f"{ALICE} 0\n"
    assert "Condition failed" in run(cluster, f"{write} 0", "200", CONFLICT).stderr
    # The old condition in the headers is replaced, and `position` is ignored.
    [record] = printed(cluster, "accounts -k alice")
    run(cluster, f"{write} {record['position']} --json", json.dumps(record | {"value": "90"}))
    assert run(cluster, "consume accounts --latest").stdout == "alice\t90\n"
    copy = run(cluster, "produce accounts --json", json.dumps(record), 1)
    assert "condition in a header" in copy.stderr
    run(cluster, f"{write} 2 --null", "\n")
    assert latest(cluster, http, "accounts", "alice") == [("alice", None, ALICE, None, 3)]
    assert values(read_all(http, path)) == ["100", "90", None]
    run(cluster, "produce accounts -k alice -p 0", "elsewhere")
    assert "murmur2" in run(cluster, "consume accounts --latest -k alice").stderr
    assert run(cluster, "consume accounts --latest -k alice -f %P", status=1).stdout == ""
    assert run(cluster, "consume accounts --latest -k alice -f %P -p 0").stdout == "1"


def test_text_does_not_name_a_binary_key(cluster, http):
    """It would be shown as absent, with the position of another partition."""
    conditional(http, "encoded", 3)
    key = b64(b"\0\0\0\0\1\4u1")
    run(cluster, f"produce encoded -k base64:{key} --if-unchanged 0", "v")
    assert values(printed(cluster, f"encoded -k base64:{key}")) == ["v"]
    assert values(printed(cluster, f"encoded -k base64:{b64(b'u1')}")) == [None]
    assert "binary" in run(cluster, "consume encoded --latest -k u1 -f %P", status=1).stderr
    assert "binary" in ok(http.get("/topics/encoded/latest?key=u1"), 400)["message"]


def test_command_never_writes_unconditionally(cluster, http):
    paths = [
        conditional(http, "strict", 2, "required", **{"cleanup.policy": "compact"}),
        create(http, "plain"),
    ]
    for line, stdin, status, text in [
        ("plain --if-end 0", "x", 1, "append.conditions=optional"),
        ("absent --if-end 0", "x", 3, "absent"),
        ("strict -k a --if-end 0", "x\ny\n", 2, "exactly one record"),
        ("strict -k a --if-end 0", "", 2, "exactly one record"),
        ("strict -K : --if-end 0", "a:x\ny\n", 1, "Nothing was written"),
        ("strict --if-end 0", "x", 2, "requires --partition"),
        ("strict --if-unchanged 0", "x", 2, "requires a key"),
        ("strict -k a --if-end 0 --if-unchanged 0", "x", 2, "together"),
        ("strict -k a --if-end 0 --acks 1", "x", 2, "--acks all"),
        ("strict -k a --if-end ''", "x", 2, "--if-end"),
        ("strict -k a -p 2 --if-end 0", "x", 3, "not written"),
        ("strict -p 0 --if-end 0", "no key", 1, "INVALID_RECORD"),
        ("strict -k alice -p 0 --if-unchanged 0", "x", 1, "INVALID_REQUEST"),
        ("strict -k a --if-end 1", "x", CONFLICT, "Condition failed"),
        ("strict -k a", "x", 1, "--if-end or --if-unchanged"),
        ("plain --json", '{"value": 1, "if_end": 0}', 1, "use --if-end"),
    ]:
        assert text in run(cluster, f"produce {line}", stdin, status).stderr, line
    assert [read_all(http, path) for path in paths] == [[], []]
    ok(http.get("/topics/absent"), 404)


def test_rest_reports_conflicts(cluster):
    http = cluster.client(ports=cluster.http_ports[:1])  # one connection, so one producer
    path = conditional(http, "events", **{"cleanup.policy": "compact"})

    def post(status, *records, to=path):
        body = {"records": [{"key": "k", "value": "v", **r} for r in records]}
        results = ok(http.post(to, json=body), status).get("results", [])
        return [
            r.get("offset", "conflict" if r.get("conflict") else r.get("error")) for r in results
        ]

    assert post(200, {"if_end": 0}, {"if_unchanged": "1"}) == [0, 1]
    skipped = "OPERATION_NOT_ATTEMPTED"
    assert post(409, {}, {"if_end": 2}, {}) == [2, "conflict", skipped]
    assert post(409, {"headers": [["flotilla-if-unchanged", "2"]]}) == ["conflict"]
    malformed = {"headers": [["flotilla-if-end", "x"]]}
    assert post(400, {}, malformed, {}) == [3, "INVALID_REQUEST", skipped]
    assert post(400, {"key": None, "if_end": 4}) == ["INVALID_RECORD"]
    for wrong in [
        {"if_end": None},
        {"if_end": -1},
        {"if_end": 4, "if_unchanged": 4},
        {"key": None, "if_unchanged": 4},
    ]:
        assert post(400, wrong) == []
    [record] = paged(http, "events", key="k")
    assert post(200, record | malformed | {"if_unchanged": record["position"]}) == [4]
    assert post(400, {"if_end": 0}, to=create(http, "unchecked")) == []
    assert post(400, {"key": None, "if_end": 0}, to=conditional(http, "wide", 2)) == []
    assert [r["offset"] for r in read_all(http, path)] == list(range(5))


def test_latest_pages_and_leaves_out_deleted_keys(cluster, http):
    path = create(http, "table", 3)
    model, ends = {}, {}
    for turn in range(3):
        records = [
            {"key": f"k{i}", "value": None if (i + turn) % 7 == 0 else f"{turn}" * 1000}
            for i in range(0, 3000, turn + 1)
        ]
        for record, result in zip(records, produce(http, path, records), strict=True):
            model[record["key"]] = (record["value"], result["partition"], result["offset"])
            ends[result["partition"]] = result["offset"] + 1
    ends[0] = produce(http, path, [{"value": "no key", "partition": 0}])[0]["offset"] + 1
    expected = [(key, *v, ends[v[1]]) for key, v in sorted(model.items()) if v[0] is not None]
    assert not ok(http.get("/topics/table/latest"))["at_end"]
    assert latest(cluster, http, "table") == expected
    one = [row for row in expected if row[2] == 1]
    assert rows(paged(http, "table", partitions="1", limit=400, decode="true")) == one
    assert rows(printed(cluster, "table -p 1 -n 5")) == one[:5]

    binary = {"key": b64(b"\0\xff"), "key_encoding": "base64"}
    produce(http, path, [{**binary, "value": "b"}, {"key": "", "value": "e"}])
    assert values(paged(http, "table", **binary)) == ["b"]
    assert values(printed(cluster, f"table -k base64:{binary['key']}")) == ["b"]
    assert values(paged(http, "table", key="")) == values(printed(cluster, "table -k ''")) == ["e"]
    for query in {"cursor": "x"}, {"partitions": "0:5"}, {"key": "*", "key_encoding": "base64"}:
        ok(http.get("/topics/table/latest", params=query), 400)
    ok(http.get("/topics/absent/latest"), 404)
    run(cluster, "consume absent --latest", status=3)
    run(cluster, "consume table --latest -o end", status=2)


def test_latest_reads_committed_records(cluster, http):
    create(http, "ledger")
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": "ledger"})
    producer.init_transactions(60)
    for value, end in [
        ("committed", producer.commit_transaction),
        ("aborted", producer.abort_transaction),
        ("open", lambda _: None),
    ]:
        producer.begin_transaction()
        producer.produce("ledger", value, "k")
        assert producer.flush(60) == 0
        end(60)
    assert latest(cluster, http, "ledger") == [("k", "committed", 0, 0, 4)]
    assert "open transaction" in run(cluster, "consume ledger --latest").stderr
    assert values(paged(http, "ledger", isolation="read_uncommitted")) == ["open"]
    assert values(printed(cluster, "ledger -X isolation.level=read_uncommitted")) == ["open"]
    producer.abort_transaction(60)


def test_counter_survives_a_killed_leader(cluster, http):
    path = conditional(http, "counter", mode="required")
    leader = cluster.partitions("counter")[0]["leader"]
    ok(
        http.post(
            "/topics",
            json={
                "name": "lost",
                "partition_count": 3,
                "replication_factor": 1,
                "configs": {"append.conditions": "optional"},
            },
        ),
        201,
    )
    lost = next(p["partition"] for p in cluster.partitions("lost") if p["leader"] == leader)
    produce(http, "/topics/lost/records", [{"key": "k", "value": 1, "partition": lost}])
    ports = [port for node, port in enumerate(cluster.http_ports, 1) if node != leader]
    http = cluster.client(ports=ports)

    def by_command():
        [r] = printed(cluster, "counter -k n")
        line = f"produce counter -k n --if-unchanged {r['position']}"
        done = run(cluster, line, str(int(r["value"] or 0) + 1), None)
        assert done.returncode in (0, CONFLICT), done
        return done.returncode == 0

    def by_rest():
        [r] = paged(http, "counter", key="n")
        record = {"key": "n", "value": int(r["value"] or 0) + 1, "if_end": r["position"]}
        response = http.post(path, json={"records": [record]})
        assert response.status_code in (200, 409), response.text
        return response.is_success

    def count(increment):
        for i in range(15):
            if i == 5 and increment is by_rest:
                cluster.end(leader)
            comes_to(increment, bool)

    with ThreadPoolExecutor() as pool:
        list(pool.map(count, [by_command, by_command, by_rest]))
        assert values(read_all(http, path)) == [str(n) for n in range(1, 46)]

        # An unavailable partition is never shown as having no value.
        response = pool.submit(http.get, "/topics/lost/latest?key=k")
        assert run(cluster, "consume lost --latest -k k --json --wait 3", status=124).stdout == ""
        write = run(cluster, f"produce lost -p {lost} --if-end 1 --wait 3", "x", 124)
        assert "outcome is unknown" in write.stderr
        ok(response.result(), 503)
