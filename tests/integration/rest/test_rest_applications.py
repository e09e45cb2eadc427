"""What applications, log shippers and reverse proxies send. One bad item must not block others."""

import itertools
import json
import os
import re
import time
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPResponse

import pytest
from confluent_kafka import Producer
from harness import ROOT, capture, comes_to
from proxy_client import Instance, error, media_type, post_records, proxy_client, write
from release import release
from rest_cluster import RestCluster, b64, create, follow, ok, produce, read_all, values

JSON = {"Content-Type": media_type("json")}
BOM = b"\xef\xbb\xbf"
names = (f"topic-{i}" for i in itertools.count())


@pytest.fixture(scope="module")
def cluster(build, first_port):
    settings = ["auto.create.topics.enable=false", "wal.file.bytes=8388608"]
    with RestCluster(build, 3, first_port, *settings) as brokers:
        yield brokers


@pytest.fixture(scope="module")
def v1(cluster):
    return cluster.client(ports=cluster.http_ports[:1])


@pytest.fixture(scope="module")
def http(cluster):
    return proxy_client(cluster, ports=cluster.http_ports[:1])


@pytest.fixture(scope="module")
def v3(http):
    return "/v3/clusters/" + ok(http.get("/v3/clusters"))["data"][0]["cluster_id"]


@pytest.fixture
def name():
    return next(names)


def stream(cluster, path, chunks, end=b"0\r\n\r\n"):
    """The error codes of a v3 stream."""
    head = (f"POST {path} HTTP/1.1\r\nHost: localhost\r\n"
            "Content-Type: application/json\r\nTransfer-Encoding: chunked\r\n\r\n").encode()
    body = b"".join(b"%x\r\n%s\r\n" % (len(chunk), chunk) for chunk in chunks)
    with ThreadPoolExecutor() as pool, cluster.connect() as connection:
        pool.submit(connection.sendall, head + body)
        response = HTTPResponse(connection)
        response.begin()
        first = response.readline()
        pool.shutdown()
        connection.sendall(end)
        return [json.loads(line)["error_code"] for line in [first, *response]]


def v3_record(value, key="k", **fields):
    return json.dumps({"key": {"type": "STRING", "data": key},
                       "value": {"type": "JSON", "data": value}, **fields}).encode()


# As written by Jackson 2.21's writeValueAsBytes, and other spellings of the same key.
KEYS = {
    '"Zoë"': [r'"Zo\u00eb"', r'"\u005Ao\u00EB"'],
    '"a/b"': [r'"a\/b"'],
    r'"\uD83D\uDE00 \uD83D"': [r'"😀 \ud83d"', r'"\ud83d\ude00 \ud83d"'],
    r'"\u001F\b\"\\"': [r'"\u001f\u0008\u0022\u005c"'],
    '{"b":{"c":3},"a":2}': [r'{"b": 1, "a": 2, "\u0062": {"c": [], "c": 3}}'],
    "[1.1,100.0,0,-0.0,0.001,1.0E-4,1.23456789E7]": ["[1.10,1e2,-0,-0e5,1e-3,0.0001,12345678.9]"],
    # Jackson would round these.
    "[0.12345678901234567890123,1.0E400]": ["[1234567890.1234567890123e-10,1e+400]"],
}


def test_equal_json_keys_have_equal_bytes(v1, http, v3, name):
    path = create(v1, name, 6)
    for key, others in KEYS.items():
        for text in key, *others:
            ok(http.post(f"/topics/{name}", content=f'{{"records":[{{"key":{text}}}]}}',
                         headers=JSON))
            ok(http.post(v3 + path, content=f'{{"key":{{"type":"JSON","data":{text}}}}}',
                         headers=JSON))
    placed = {(r["key"], r["partition"]) for r in read_all(v1, path)}
    assert sorted(key for key, _ in placed) == sorted(KEYS)


def test_text_that_was_cut_inside_an_emoji(v1, http, v3, name):
    path, cut = create(v1, name), "\ude00 \ud83d😀\ud83d"
    body = json.dumps({"records": [{"value": [cut]}, {"value": 2}]})
    ok(v1.post(path, content=body, headers=JSON))
    ok(http.post(f"/topics/{name}", content=body, headers=JSON))
    ok(http.post(v3 + path, content=v3_record(cut, None), headers=JSON))
    assert Instance(http, name, [name]).take(5) == [[cut], 2, [cut], 2, cut]
    ok(v1.post(path, content=json.dumps({"records": [{"value": cut}]}), headers=JSON))
    assert values(read_all(v1, path, last=1)) == ["\ufffd \ufffd😀\ufffd"]


@pytest.mark.parametrize("encoding", ["json", "utf8"])
def test_the_command_line_imports_an_export_with_a_cut_emoji(cluster, v1, name, encoding):
    path, value = create(v1, name), r'["\ud83d"]'
    produce(v1, path, [{"value": value}])
    [exported] = read_all(v1, path, encoding=encoding)
    cluster.call(f"produce {name} --json", stdin=json.dumps(exported).encode())
    assert values(read_all(v1, path)) == [value] * 2


@pytest.mark.parametrize("subscribes", [False, True])
def test_a_deleted_or_recreated_topic_blocks_no_other(v1, http, name, subscribes):
    topics = [name, other := next(names)]
    for topic in topics:
        create(v1, topic)
    instance = Instance(http, name, topics if subscribes else (), {"auto.commit.enable": True})
    if not subscribes:
        instance.post("/assignments", partitions=[{"topic": t, "partition": 0} for t in topics])
    write(http, name, [1, 2])
    assert instance.take(2) == [1, 2]
    ok(v1.delete(f"/topics/{name}"), 204)
    create(v1, name)
    write(http, name, [3, 4, 5])
    write(http, other, [6])
    assert sorted(instance.take(4)) == [3, 4, 5, 6]
    ok(v1.delete(f"/topics/{name}"), 204)
    write(http, other, [7])
    assert instance.take(1) == [7]
    instance.post("/offsets")
    assert instance.committed(other) == 2


@pytest.mark.parametrize(("reset", "expected"), [("earliest", [0, 1, 2]), ("latest", [2])])
def test_a_committed_offset_beyond_the_end_is_reset(v1, http, name, reset, expected):
    create(v1, name)
    write(http, name, [0, 1])
    offsets = [{"topic": name, "partition": 0, "offset": 99}]
    assert v1.post(f"/groups/{name}/offsets", json={"offsets": offsets}).is_success
    instance = Instance(http, name, settings={"auto.offset.reset": reset})
    instance.post("/assignments", partitions=[{"topic": name, "partition": 0}])
    first = instance.poll()
    write(http, name, [2])
    assert first + instance.take(len(expected) - len(first)) == expected


def test_a_rejected_record_fails_alone(cluster, v1, http, v3, name):
    path = create(v1, name, **{"cleanup.policy": "compact", "max.message.bytes": 2000,
                               "message.timestamp.after.max.ms": 3600_000})
    bad = [v3_record(0, None), v3_record(0, timestamp="2999-01-01T00:00:00Z"),
           v3_record("x" * 3000), v3_record(json.loads("[" * 200 + "]" * 200))]
    body = v3_record(0) + b"".join(record + v3_record(i) for i, record in enumerate(bad, 1))
    assert stream(cluster, v3 + path, [body]) == [200, 400, 200, 400, 200, 413, 200, 400, 200]
    records = [{"key": 1, "value": 5}, {"value": 0}, {"key": 1, "value": 6}]
    offsets = ok(post_records(http, name, records), 400)["offsets"]
    assert [r["offset"] for r in offsets] == [5, None, 6]
    results = ok(v1.post(path, json={"records": records}), 400)["results"]
    assert [r.get("error") for r in results] == [None, "INVALID_RECORD", "OPERATION_NOT_ATTEMPTED"]
    assert "".join(values(read_all(v1, path))) == "01234565"


def test_more_rejected_records_than_a_produce_response_names(v1, http, name):
    create(v1, name, 4, **{"cleanup.policy": "compact"})
    records = [{"partition": p, "key": key} for p in range(4) for key in [None] * 10_001 + [1]]
    offsets = ok(post_records(http, name, records), 400)["offsets"]
    assert [r["offset"] for r in offsets] == ([None] * 10_001 + [0]) * 4


def test_a_stream_reports_a_huge_record_and_continues(cluster, v1, v3, name):
    path = create(v1, name)
    chunks = [v3_record(1), v3_record('}{"' * 2_500_000), v3_record(2)]
    assert stream(cluster, v3 + path, chunks) == [200, 413, 200]
    assert values(read_all(v1, path)) == ["1", "2"]


def test_a_broken_stream_ends_with_an_error_line(cluster, v1, v3, name):
    assert stream(cluster, v3 + create(v1, name), [v3_record(1)], b"no size\r\n") == [200, 400]


def test_a_quota_counts_only_the_records_of_a_page(cluster, v1, http, name, request):
    """The batch is larger than the quota's burst, and the pages together are far smaller."""
    path = create(v1, name)
    ok(post_records(http, name, [{"value": "x" * 100}] * 7000))
    cluster.call("quota set consumer_byte_rate=60000 --user ANONYMOUS")
    request.addfinalizer(lambda: cluster.call("quota set consumer_byte_rate=1000000000 "
                                              "--user ANONYMOUS"))
    query = {"limit": 10}
    instance = Instance(http, name, [name])
    for first in range(0, 100, 10):
        page = ok(v1.get(path, params=query))
        assert [r["offset"] for r in page["records"]] == list(range(first, first + 10))
        assert len(instance.poll(max_bytes=1020, timeout=30_000)) == 10
        query["cursor"] = page["cursor"]


def test_last_counts_records_and_not_markers(cluster, v1, name):
    path = create(v1, name)
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": name})
    producer.init_transactions(60)
    for letters in "abcde", "x" * 300, "f", "gh", "x" * 40:
        producer.begin_transaction()
        for letter in letters:
            producer.produce(name, letter)
        producer.flush(60)
        (producer.abort_transaction if "x" in letters else producer.commit_transaction)(60)
    for n in range(1, 11):
        assert "".join(values(read_all(v1, path, last=n))) == "abcdefgh"[-n:]
    assert values(read_all(v1, path, last=1, isolation="read_uncommitted")) == ["x"]


def test_validate_only_changes_nothing(v1, http, v3, name):
    create(v1, name, 2)
    url, dry = f"{v3}/topics/{name}", {"validate_only": True}
    ok(http.patch(url, json={"partitions_count": 3} | dry))
    ok(http.patch(url, json={"partitions_count": 3}, params=dry))
    assert error(http.patch(url, json={"partitions_count": 1} | dry)) == (400, 40002)
    ok(http.delete(url, params=dry), 400)
    ok(http.request("DELETE", url, json=dry), 400)
    assert ok(http.get(url))["partitions_count"] == 2


def test_ignored_fields_are_reported(http, v3, name):
    url, instance = f"{v3}/topics/{name}", Instance(http, name).path
    config = {"name": "retention.ms", "value": 99999}
    for method, path, body, ignored in [
        ("POST", f"{v3}/topics", {"topic_name": name, "partition_count": 3,
                                  "configs": [config | {"x": 1}]}, ["partition_count", "x"]),
        ("PATCH", url, {"partitions_count": 9, "configs": []}, ["configs"]),
        ("PUT", url + "/configs/retention.ms", {"value": 99999, '\n"': 1}, ["?n??"]),
        ("POST", url + "/configs:alter", {"data": [config | {"op": "DELETE"}]}, ["op"]),
        ("POST", f"/topics/{name}", {"records": [{}], "partition": 1}, ["partition"]),
        ("POST", f"/topics/{name}", {"records": [{}], "key_schema": None}, []),
        ("POST", instance + "/assignments",
         {"partitions": [{"topic": name, "partition": 0, "offset": 5}]}, ["offset"]),
        ("POST", instance + "/subscription", {"topics": [], "pattern": "a"}, ["pattern"]),
    ]:
        response = http.request(method, path, json=body, headers=JSON)
        assert response.is_success, response.text
        assert re.findall("`(.*?)`", response.headers.get("Warning", "")) == ignored


def test_a_second_records_array_is_rejected(v1, http, name):
    path = create(v1, name)
    response = http.post(f"/topics/{name}", content='{"records":[{}],"records":[{}]}', headers=JSON)
    assert "`records` is repeated" in ok(response, 422)["message"]
    assert read_all(v1, path) == []


@pytest.mark.parametrize(("headers", "base"), [
    ({"X-Forwarded-Host": "a.example, inner", "X-Forwarded-Port": "8443",
      "X-Forwarded-Proto": "https, http", "X-Forwarded-Prefix": "/api/"},
     "https://a.example:8443/api"),
    ({"X-Forwarded-Host": "a.example:81", "X-Forwarded-Port": "82"}, "http://a.example:81"),
    ({"X-Forwarded-Host": "a.example", "X-Forwarded-Port": "80"}, "http://a.example"),
    ({"Host": "localhost:81", "X-Forwarded-Host": "localhost"}, "http://localhost:81"),
    ({"Host": "localhost:81", "X-Forwarded-Host": "localhost", "X-Forwarded-Port": "80"},
     "http://localhost"),
    ({"Forwarded": 'for=x;Host="[::1]:81";proto=https, host=inner'}, "https://[::1]:81"),
    ({"X-Forwarded-Host": "a/b", "X-Forwarded-Prefix": "/a?b", "X-Forwarded-Port": "81"},
     "http://127.0.0.1:81"),
])
def test_urls_lead_through_the_reverse_proxy(http, v3, name, headers, base):
    created = ok(http.post("/consumers/g", json={"name": name}, headers=headers))
    assert created["base_uri"] == f"{base}/consumers/g/instances/{name}"
    assert ok(http.get(v3, headers=headers))["metadata"]["self"] == base + v3


def test_v3_is_also_under_kafka(v1, http, v3, name):
    listed = ok(http.get("/kafka/v3/clusters"))
    assert listed["metadata"]["self"] == "http://127.0.0.1/kafka/v3/clusters"
    assert listed["data"][0]["metadata"]["self"] == f"http://127.0.0.1/kafka{v3}"
    assert ok(http.post(f"/kafka{v3}{create(v1, name)}", json={}))["offset"] == 0


def test_a_chunk_of_logs_is_bounded_by_bytes(v1, http, v3, name):
    path, n = create(v1, name), 15_000
    records = [{"value": "x" * 20, "headers": [{"key": "h"}] * 7}] * n
    assert len(ok(post_records(http, name, records))["offsets"]) == n
    assert len(produce(v1, path, records)) == n
    lines = http.post(v3 + path, content=v3_record(1) * n, headers=JSON).text.splitlines()
    assert [json.loads(line)["offset"] for line in lines] == list(range(2 * n, 3 * n))


def test_byte_order_marks(cluster, v1, http, v3, name):
    path, body = create(v1, name), BOM + b'{"records": [{"value": 1}]}'
    ok(v1.post(path, content=body, headers=JSON))
    ok(http.post(f"/topics/{name}", content=body, headers=JSON))
    ok(http.post(v3 + path, content=BOM + v3_record(1, None), headers=JSON))
    assert stream(cluster, v3 + path, [BOM[:1], BOM[1:], v3_record(1, None)]) == [200]
    ok(post_records(http, name, [{"value": b64(BOM + b"1")}], "binary"))
    assert Instance(http, name, [name]).take(5) == [1] * 5


def test_the_content_type_that_415_recommends_works(v1, http, v3, name):
    path, body = create(v1, name), '{"records": [{"value": 1}]}'
    for url, content in [("/v1" + path, body), (f"/topics/{name}", body), (v3 + path, "{}"),
                         ("/consumers/g", "{}")]:
        message = ok(http.post(url, content=content), 415)["message"]
        recommended = re.search(r"application/\S*json", message)[0]
        ok(http.post(url, content=content, headers={"Content-Type": recommended}))


def test_errors_name_the_limit_that_was_reached(cluster, v1, name):
    path = create(v1, name, **{"max.message.bytes": 10_000_000})
    done = capture(cluster.command(f"produce {name}"), input="x" * 6_000_000, text=True,
                   timeout=90)
    assert "wal.file.bytes" in done.stderr
    response = v1.post(path, content="[" * 129 + "]" * 129, headers=JSON)
    assert "128 levels" in ok(response, 400)["message"]


def test_polls_do_not_keep_waiting_for_an_offline_partition(cluster, http, v3, name, request):
    """A wait for an election takes 2 seconds."""
    ok(http.post(f"{v3}/topics", json={"topic_name": name, "replicas_assignments": {0: [1]}}), 201)
    offline = {"topic_name": next(names), "replicas_assignments": {0: [2], 1: [2]}}
    ok(http.post(f"{v3}/topics", json=offline), 201)
    write(http, name, range(6))
    partitions = [{"topic": offline["topic_name"], "partition": p} for p in range(2)]
    instance = Instance(http, name)
    instance.post("/assignments", partitions=[*partitions, {"topic": name, "partition": 0}])
    cluster.end(2)
    request.addfinalizer(cluster.healthy)
    request.addfinalizer(lambda: cluster.restart(2))
    instance.post("/positions", offsets=[partitions[0] | {"offset": 0}])
    polls = [instance.request("GET", "/records?max_bytes=1&timeout=30000") for _ in range(6)]
    assert [values(ok(poll)) for poll in polls] == [[i] for i in range(6)]
    assert min(poll.elapsed.total_seconds() for poll in polls[1:]) < 1.5


def test_a_read_starts_without_an_offline_partition(cluster, v1, name):
    path = f"/topics/{name}/records"
    cluster.call(f"topic create {name} -p 3 -r 1")
    [offline] = [p for p, replicas in enumerate(cluster.replicas(name)) if replicas == [3]]
    produce(v1, path, [{"value": v, "partition": p} for p in range(3) for v in "ab"])
    cluster.end(3)
    buffered_at = int(time.time() * 1000) - 1  # by a producer that waits for the partition
    starts = [({}, "ab"), ({"timestamp": 1}, "ab"), ({"last": 1}, "b"), ({"from": "latest"}, "")]
    with ThreadPoolExecutor(4) as pool:
        reads = pool.map(lambda start: ok(v1.get(path, params=start[0])), starts)
        with follow(v1, path, params={"last": 1}) as events:
            pages = list(reads)
            for page, (_, old) in zip(pages, starts, strict=True):
                assert "".join(values(page["records"])) == 2 * old
                assert [w["partition"] for w in page["warnings"]] == [offline]
                assert not page["at_end"]
            cluster.restart(3)
            produce(v1, path, [{"value": "c", "partition": offline, "timestamp": buffered_at}])
            seen = []
            comes_to(lambda: seen.extend(values(next(events).json()["records"])) or seen,
                     lambda now: now == list("bbbc"))
    for page, (_, old) in zip(pages, starts, strict=True):
        assert "".join(values(read_all(v1, path, cursor=page["cursor"]))) == old + "c"
    assert v1.post(f"/groups/{name}/offsets", json={"cursor": pages[0]["cursor"]}).is_success
    assert values(read_all(v1, path, group=name)) == list("abc")


@pytest.mark.slow
def test_cursors_stay_readable_by_the_previous_release_until_finalization(build, flotilla, port):
    with RestCluster(release(os.path.relpath(build, ROOT), "0.3"), 3, port) as mixed:
        mixed.binary = str(flotilla)

        def upgrade(node):
            mixed.end(node)
            mixed.restart(node)
            mixed.healthy()

        upgrade(1)
        new, old = (mixed.client(ports=[p]) for p in mixed.http_ports[:2])
        path, latest = "/topics/t/records", {"from": "latest"}
        mixed.call("topic create t -p 3 -r 1")
        cursor = ok(new.get(path, params=latest))["cursor"]
        produce(old, path, [{"value": "a"}])
        assert values(read_all(old, path, cursor=cursor)) == ["a"]
        mixed.end(3)
        ok(new.get(path, params=latest), 503)
        mixed.restart(3)
        mixed.healthy()
        upgrade(2)
        mixed.call("cluster finalize --yes")
        mixed.end(3)
        assert len(ok(new.get(path, params=latest))["warnings"]) == 1
