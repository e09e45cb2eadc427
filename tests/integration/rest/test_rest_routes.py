"""The native routes, each request on a random broker, compared with librdkafka."""

import json
import random
import re
import socket
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPResponse
from pathlib import Path

import pytest
import yaml
from confluent_kafka import Consumer, Producer, TopicPartition
from crashes import DevProcess
from harness import ROOT, capture, comes_to, die_with_parent
from rest_cluster import (
    RestCluster,
    b64,
    create,
    error_event,
    follow,
    ok,
    produce,
    read_all,
    values,
    wait_for_topic,
)
from rosters import share_join, streams_join, subtopology
from wire_client import heartbeat

LARGEST = 9223372036854775807


@pytest.fixture(scope="module")
def cluster(build, first_port):
    allowed = ["http.allowed.hosts=rest.example", "http.allowed.origins=https://app.example"]
    with RestCluster(build, 3, first_port, *allowed) as brokers:
        yield brokers


@pytest.fixture(scope="module")
def http(cluster):
    with cluster.client() as client:
        yield client


def kafka_read(cluster, topic, count):
    consumer = Consumer(
        {
            "bootstrap.servers": cluster.bootstrap,
            "group.id": "unused",
            "enable.auto.commit": False,
            "check.crcs": True,
        }
    )
    consumer.assign([TopicPartition(topic, 0, 0)])
    messages = consumer.consume(count, 60)
    consumer.close()
    return messages


@pytest.mark.parametrize("encoding", ["json", "utf8", "base64"])
def test_bytes_survive_view_and_resend(cluster, http, encoding):
    samples = [
        b"%d" % LARGEST,
        b'{"n":%d}' % LARGEST,
        b"\xff\xfe\xc0\x80",
        b"\xed\xa0\x80",
        b"",
        b"<script>alert(1)</script>",
        None,
        b"null",
        b'"a"',
        b" 1",
        b"[1,\n2]",
        b"\0",
        'é\u2028😀"\\\t'.encode(),
    ]
    path = create(http, topic := f"exact-{encoding}")
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "enable.idempotence": True})
    for data in samples:
        producer.produce(topic, data, data, headers=[("h", data), ("h", b"2")], timestamp=1234)
    assert producer.flush(60) == 0
    page = http.get(path, params={"encoding": encoding, "int64": "string"})
    assert page.headers["x-content-type-options"] == "nosniff"
    assert page.json()["records"][1]["offset"] == "1"
    ok(http.post(path, content=page.content, headers={"content-type": "application/json"}))
    messages = kafka_read(cluster, topic, 2 * len(samples))
    assert [(m.key(), m.value(), m.headers(), m.timestamp()[1]) for m in messages] == 2 * [
        (data, data, [("h", data), ("h", b"2")], 1234) for data in samples
    ]


def test_json_is_stored_as_written(http):
    path = create(http, "as-written", **{"message.timestamp.after.max.ms": LARGEST})
    value = '{"n": 123456789012345678901234567890, "x":1.10e+400}'
    body = f'{{"records":[{{"value":{value},"timestamp":{LARGEST}}}]}}'
    ok(http.post(path, content=body, headers={"content-type": "application/json"}))
    assert [(r["value"], r["timestamp"]) for r in read_all(http, path)] == [(value, LARGEST)]


def test_keys_are_partitioned_as_in_java(cluster, http):
    path = create(http, "keyed", 7)
    keys = [random.Random(n).randbytes(n) for n in range(60)]
    expected = {}
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "partitioner": "murmur2"})
    for key in keys:
        producer.produce(
            "keyed",
            key=key,
            on_delivery=lambda _, m, key=key: expected.update({key: m.partition()}),
        )
    assert producer.flush(60) == 0
    records = [{"key": b64(key), "key_encoding": "base64", "value": None} for key in keys]
    assert [r["partition"] for r in produce(http, path, records)] == [expected[k] for k in keys]


@pytest.mark.parametrize("codec", ["gzip", "snappy", "lz4", "zstd"])
def test_codecs(cluster, http, codec):
    path = create(http, codec)
    texts = [f"{n}" * 200 for n in range(20)]
    produce(http, path, [{"value": text} for text in texts], compression=codec)
    producer = Producer(
        {
            "bootstrap.servers": cluster.bootstrap,
            "compression.type": codec,
            "enable.idempotence": True,
        }
    )
    for message in kafka_read(cluster, codec, 20):
        producer.produce(codec, message.value())
    assert producer.flush(60) == 0
    assert values(read_all(http, path, limit=7)) == 2 * texts


def test_large_request_is_split_and_stops_at_a_failure(http):
    path = create(http, "split", 2, **{"max.message.bytes": 200000})
    texts = [f"{n:05}" * 60 for n in range(10000)]
    results = produce(http, path, [{"value": text} for text in texts])
    assert [r["offset"] for r in results] == list(range(10000))
    assert values(read_all(http, path, limit=10000)) == texts
    records = [
        {"value": v, "partition": p}
        for p, v in [(0, "a"), (0, "x" * 200001), (0, "b"), (1, "c"), (2, "d")]
    ]
    results = ok(http.post(path, json={"records": records}), 413)["results"]
    assert [r.get("error") for r in results] == [
        None,
        "MESSAGE_TOO_LARGE",
        "OPERATION_NOT_ATTEMPTED",
        None,
        "UNKNOWN_TOPIC_OR_PARTITION",
    ]
    assert sorted(values(read_all(http, path, last=1))) == ["a", "c"]


def test_start_positions_and_deleted_records(cluster, http):
    path = create(http, "seek", **{"retention.ms": -1})
    produce(http, path, [{"value": str(n), "timestamp": 1000 * n} for n in range(5)])
    for query, expected in [
        ({"from": 3}, "34"),
        ({"from": "latest"}, ""),
        ({"last": 2}, "34"),
        ({"last": 99}, "01234"),
        ({"timestamp": 1500}, "234"),
        ({"timestamp": 9000}, ""),
        ({"partitions": "0:4"}, "4"),
    ]:
        assert "".join(values(read_all(http, path, **query))) == expected, query
    ok(http.get(path, params={"from": 6}), 409)
    ok(http.get(path, params={"partitions": 1}), 404)
    cursor = ok(http.get(path, params={"limit": 1}))["cursor"]
    cluster.call("topic trim seek -p 0 --before 3 --yes")
    page = ok(http.get(path, params={"cursor": cursor, "wait_ms": 30000}))
    assert values(page["records"]) == ["3", "4"]
    assert page["warnings"] == [{"partition": 0, "error": "OFFSET_OUT_OF_RANGE", "skipped": 2}]
    ok(http.get(path, params={"cursor": cursor[:8] + cursor[8:].swapcase()}), 400)
    ok(http.get(create(http, "other"), params={"cursor": cursor}), 410)


def test_no_partition_starves(http):
    path = create(http, "fair", 6)
    produce(http, path, [{"value": "x", "partition": n % 6} for n in range(60)])
    assert {r["partition"] for r in read_all(http, path, limit=2)[:12]} == set(range(6))


def test_aborted_and_open_transactions_are_hidden(cluster, http):
    path = create(http, "txn")
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": "t"})
    producer.init_transactions(60)
    commit, abort = producer.commit_transaction, producer.abort_transaction
    for value, end in zip("abcde", [abort, commit, abort, commit, producer.flush], strict=True):
        producer.begin_transaction()
        producer.produce("txn", value)
        producer.flush(60)
        end(60)
    for limit in (1, 500):
        assert values(read_all(http, path, limit=limit)) == ["b", "d"]
    assert values(read_all(http, path, isolation="read_uncommitted")) == list("abcde")
    abort(60)


def test_long_poll_and_stream_get_new_records(http):
    path = create(http, "live", 3)
    with follow(http, path, params={"from": "latest"}) as events, ThreadPoolExecutor() as pool:
        first = next(events)
        poll = pool.submit(http.get, path, params={"cursor": first.id, "wait_ms": 30000})
        ok(http.patch("/topics/live", json={"partition_count": 4}), 204)
        wait_for_topic(http, "live", 4)
        produce(http, path, [{"value": "new", "partition": 3}, {"value": "old", "partition": 0}])
        assert ok(poll.result())["records"]
        seen = []
        comes_to(lambda: seen.extend(next(events).json()["records"]), lambda _: len(seen) >= 2)
        assert sorted(values(seen)) == ["new", "old"]
        assert sorted(values(read_all(http, path, cursor=first.id))) == ["new", "old"]
        ok(http.delete("/topics/live"), 204)
        assert error_event(events).startswith("UNKNOWN_TOPIC")


def test_topics(cluster):
    http = cluster.client(ports=cluster.http_ports[1:2])
    ok(http.post("/topics", json={"name": "admin", "validate_only": True}), 204)
    ok(http.get("/topics/admin"), 404)
    produce(
        http, create(http, "admin", 2, **{"retention.ms": 500000}), [{"value": 1, "partition": 1}]
    )
    assert ok(http.post("/topics", json={"name": "admin"}), 409)["error"] == "TOPIC_ALREADY_EXISTS"
    ok(http.delete("/topics/admin?validate_only=true"), 400)
    topic = ok(http.get("/topics/admin"))
    partitions = topic.pop("partitions")
    assert [p["replicas"] for p in partitions] == cluster.replicas("admin")
    assert [(p["start_offset"], p["end_offset"]) for p in partitions] == [(0, 0), (0, 1)]
    assert topic in ok(http.get("/topics"))["topics"]
    path = "/topics/admin/configs"
    ok(http.patch(path, json={"configs": {"retention.ms": None, "retention.bytes": LARGEST}}), 204)
    ok(http.patch(path, json={"configs": {"retention.ms": "soon"}}), 400)
    own = {c["name"]: c["value"] for c in ok(http.get(path))["configs"] if c["source"] == "topic"}
    assert own == {"retention.bytes": str(LARGEST)}


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_groups_and_offsets(cluster, http, protocol):
    path = create(http, protocol)
    name, group = f"a/b {protocol}", f"/groups/a%2Fb%20{protocol}"
    produce(http, path, [{"value": v} for v in "abc"])
    cursor = {"cursor": ok(http.get(path, params={"group": name, "limit": 1}))["cursor"]}
    ok(http.post(f"{group}/offsets", json=cursor), 204)
    assert values(read_all(http, path, group=name)) == ["b", "c"]
    (row,) = ok(http.get(f"{group}/offsets"))["offsets"]
    assert (row["offset"], row["end_offset"], row["lag"]) == (1, 3, 2)
    consumer = Consumer(
        {
            "bootstrap.servers": cluster.bootstrap,
            "group.id": name,
            "group.protocol": protocol,
            "enable.auto.commit": False,
        }
    )
    consumer.subscribe([protocol])
    assert consumer.poll(60).value() == b"b"
    described = ok(http.get(group))
    assert described["type"] == protocol
    assert described["members"][0]["assignment"] == [{"topic": protocol, "partitions": [0]}]
    assert name in [g["name"] for g in ok(http.get("/groups"))["groups"]]
    ok(http.post(f"{group}/offsets", json=cursor), 409)
    ok(http.delete(group), 409)
    consumer.close()
    comes_to(lambda: ok(http.get(group)), lambda g: not g["members"])
    ok(http.delete(f"{group}/offsets/{protocol}"), 204)
    assert ok(http.get(f"{group}/offsets"))["offsets"] == []
    ok(http.post(f"{group}/offsets", json={"offsets": [{**row, "offset": LARGEST}]}), 204)
    assert ok(http.get(f"{group}/offsets"))["offsets"][0]["offset"] == LARGEST
    ok(http.delete(group), 204)
    ok(http.get(group), 404)


@pytest.mark.parametrize(
    ("headers", "status"),
    [
        ({"host": "other.example"}, 421),
        ({"host": "localhost.other.example:80"}, 421),
        ({"host": "REST.example:443", "origin": "https://rest.example:443"}, 200),
        ({"host": "[::1]:1"}, 200),
        ({"host": "localhost:1", "origin": "http://localhost:2"}, 403),
        ({"origin": "null"}, 403),
        ({"sec-fetch-site": "cross-site"}, 403),
        ({"origin": "https://app.example.other"}, 403),
        ({"origin": "https://app.example"}, 200),
    ],
)
def test_host_and_origin(http, headers, status):
    ok(http.get("/topics", headers=headers), status)
    allowed = http.options("/topics", headers=headers).headers.get("access-control-allow-origin")
    assert (allowed is not None) == (headers == {"origin": "https://app.example"})


POST = b"POST /v1/topics/raw/records HTTP/1.1\r\nHost: localhost\r\n"
JSON = POST + b"Content-Type: application/json\r\n"
CHUNKED = JSON + b"Transfer-Encoding: chunked\r\n"


def response_of(connection):
    response = HTTPResponse(connection)
    response.begin()
    return response.status, json.loads(response.read())


@pytest.mark.parametrize(
    ("sent", "status", "hint"),
    [
        (JSON + b"Content-Length: 4194305\r\n\r\n", 413, "http.request.max.bytes"),
        (CHUNKED + b"\r\n400001\r\n" + b" " * 0x400001, 413, "http.request.max.bytes"),
        (CHUNKED + b"Content-Length: 1\r\n\r\n", 400, "only one"),
        (CHUNKED + b"\r\n1\r\nab\r\n", 400, "chunked"),
        (
            POST + b"Content-Type: text/plain\r\nContent-Length: 2\r\n\r\n{}",
            415,
            "application/json",
        ),
        (JSON + b"Content-Length: 200\r\n\r\n" + b"[" * 200, 400, "nested"),
        (
            JSON + b'Content-Length: 36\r\n\r\n{"records":[{"value":1},{"valu":1}]}',
            400,
            'records[1]: The field "valu" is unknown',
        ),
        (POST + b"A: " + b"a" * 33000, 431, "too large"),
        (POST + b"A: a\r\n" * 100 + b"\r\n", 431, "too many"),
        (b"GET /v1/topics/a%00 HTTP/1.0\r\n\r\n", 400, "%00"),
        (b"GET /v1/topics/a/records?form=1 HTTP/1.0\r\n\r\n", 400, "`form` is unknown"),
        (b"GET /v1/topics/a/records?partitions=0-1024 HTTP/1.0\r\n\r\n", 400, "at most 1024"),
        (b"\x16\x03\x01", 400, "not an HTTP request"),
    ],
    ids=lambda value: "" if isinstance(value, bytes) else None,
)
def test_rejections(cluster, sent, status, hint):
    with cluster.connect() as connection:
        connection.sendall(sent)
        got, body = response_of(connection)
    assert got == status
    assert hint in body["message"]


def test_continue_chunks_and_half_close(cluster, http):
    create(http, "raw")
    with cluster.connect() as connection:
        connection.sendall(CHUNKED + b"Expect: 100-continue\r\n\r\n")
        assert connection.recv(25) == b"HTTP/1.1 100 Continue\r\n\r\n"
        for byte in b'{"records":[{"value":1}]}':
            connection.sendall(b"1\r\n%c\r\n" % byte)
        connection.sendall(b"0\r\n\r\n")
        connection.shutdown(socket.SHUT_WR)
        assert response_of(connection)[0] == 200


def test_openapi_file_lists_every_route(http):
    paths = yaml.safe_load(http.get("/openapi.yaml").text)["paths"]
    described = {(m.upper(), path) for path in paths for m in paths[path] if m != "parameters"}
    table = Path(ROOT, "http/v1/v1.c").read_text()
    assert set(re.findall(r'\{"([A-Z]+)", "([^"]+)"', table)) <= described
    for method, path in described:
        assert method in http.options(path.removeprefix("/v1")).headers["allow"]


@pytest.mark.parametrize("taken", [False, True])
def test_dev_prints_the_console_url(flotilla, port, taken):
    command = [flotilla, "dev", "-n", "1", "--ephemeral", "--port", str(port)]
    command += ["-D", "admin.listener=", "-D", f"http.listener=127.0.0.1:{port + 5}"]
    with socket.create_server(("127.0.0.1", port + (5 if taken else 6))):
        dev = DevProcess(command, stdout=subprocess.PIPE, preexec_fn=die_with_parent)
        ready = dev.stdout.readline()
        dev.terminate()
        rest = dev.stdout.read().decode()
    assert (ready, dev.wait()) == (b"ready: 127.0.0.1:%d\n" % port, 0)
    assert rest.startswith("console: " + ("not" if taken else f"http://127.0.0.1:{port + 5}/\n"))


@pytest.mark.parametrize("flags", [[], ["--check"]])
def test_server_needs_its_http_port(flotilla, port, tmp_path, flags):
    config = tmp_path / "server.properties"
    config.write_text(
        f"node.id=1\nlog.dirs={tmp_path}/data\nshards=2\nadmin.listener=\n"
        f"listeners=PLAINTEXT://127.0.0.1:{port}\npeer.listener=127.0.0.1:{port + 1}\n"
        f"http.listener=127.0.0.1:{port + 2}\n"
    )
    command = [flotilla, "server", "--config", config, *flags]
    with socket.create_server(("127.0.0.1", port + 2)):
        done = capture(command, text=True, timeout=120)
    assert done.returncode > 0
    assert "ready:" not in done.stdout
    assert f"Cannot listen on 127.0.0.1:{port + 2}: the port is in use" in done.stderr
    assert "change `http.listener`" in done.stderr


@pytest.mark.slow
def test_schemathesis(cluster, http, tmp_path):
    produce(http, create(http, "orders", 3), [{"value": "x"}])
    (tmp_path / "hooks.py").write_text(
        Path(__file__).with_name("schemathesis_hooks.py").read_text()
    )
    # The file has links. Guessed ones would address a topic by its id.
    settings = 'hooks = "hooks"\n[phases.stateful.inference]\nalgorithms = []\n'
    (tmp_path / "schemathesis.toml").write_text(settings)
    done = subprocess.run(
        [
            Path(sys.executable).with_name("schemathesis"),
            "run",
            f"http://127.0.0.1:{cluster.http_ports[0]}/v1/openapi.yaml",
            "--max-examples",
            "20",
            "--seed",
            "1",
            "--request-timeout",
            "60",
            "--suppress-health-check",
            "all",
            "--no-shrink",
            # A schema cannot say which cursors, configuration keys and replica counts are valid.
            "--checks",
            "all",
            "--exclude-checks",
            "positive_data_acceptance",
        ],
        cwd=tmp_path,
        check=False,
    )
    assert done.returncode == 0


@pytest.mark.parametrize("kind, join, field, assigned", [
    ("share", share_join("share", "share"), "assignment", {"topic": "share"}),
    ("streams", streams_join("streams", subtopology("streams")), "active_tasks",
     {"subtopology": "0"}),
])
def test_share_and_streams_groups_are_described(cluster, http, kind, join, field, assigned):
    create(http, kind)

    def describe():
        heartbeat(cluster, kind, join)
        return ok(http.get(f"/groups/{kind}"))

    group = comes_to(describe, lambda group: group["members"][0][field])
    assert group["type"] == kind
    assert group["members"][0][field] == [{**assigned, "partitions": [0]}]
