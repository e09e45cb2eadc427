"""The routes of Confluent REST Proxy v2 and v3."""

import itertools
import json
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPResponse

import pytest
from confluent_kafka import Consumer, Producer
from harness import comes_to, until
from proxy_client import Instance, error, media_type, post_records, proxy_client, write
from rest_cluster import RestCluster, b64, ok
from wire_client import WireClient

JSON = {"Content-Type": "application/json"}
names = (f"topic-{i}" for i in itertools.count())


@pytest.fixture(scope="module")
def cluster(build, first_port):
    with RestCluster(build, 3, first_port, "auto.create.topics.enable=false") as brokers:
        yield brokers


@pytest.fixture(scope="module")
def http(cluster):
    return proxy_client(cluster)


@pytest.fixture(scope="module")
def v3(http):
    return "/v3/clusters/" + ok(http.get("/v3/clusters"))["data"][0]["cluster_id"]


@pytest.fixture
def topic(cluster, http, v3):
    """A new topic with two partitions. Tests also use its name for their group."""
    name = next(names)
    ok(http.post(f"{v3}/topics", json={"topic_name": name, "partitions_count": 2}), 201)
    for port in cluster.http_ports:
        comes_to(lambda port=port: ok(http.get(f"http://127.0.0.1:{port}/topics")),
                 lambda listed: name in listed)
    return name


def stored(cluster, topic):
    return [json.loads(line) for line in cluster.call(f"consume {topic} -e --json").splitlines()]


def text_record(text):
    return json.dumps({"partition_id": 0, "value": {"type": "STRING", "data": text}})


def test_v2_metadata(http, topic):
    write(http, topic, range(3))
    assert sorted(ok(http.get("/brokers"))["brokers"]) == [1, 2, 3]
    assert topic in ok(http.get("/topics"))
    described = ok(http.get(f"/topics/{topic}"))
    assert described["configs"]["cleanup.policy"] == "delete"
    assert len(described["partitions"]) == len(ok(http.get(f"/topics/{topic}/partitions"))) == 2
    one = ok(http.get(f"/topics/{topic}/partitions/0"))
    assert [r["broker"] for r in one["replicas"] if r["leader"]] == [one["leader"]]
    assert ok(http.get(f"/topics/{topic}/partitions/0/offsets")) == {
        "beginning_offset": 0, "end_offset": 3}
    assert error(http.get("/topics/none")) == (404, 40401)
    for partition in "2", "-1", "x":
        assert error(http.get(f"/topics/{topic}/partitions/{partition}")) == (404, 40402)


def test_json_keeps_its_digits_and_escapes(cluster, http, topic):
    body = r'{"records": [{"key": "k", "value": [9223372036854775807, 1.10, "a \" \\", "b c"]}]}'
    expected = r'[9223372036854775807,1.10,"a \" \\","b c"]'
    response = http.post(f"/topics/{topic}/partitions/1", content=body,
                         headers={"Content-Type": media_type("json")})
    assert ok(response) == {
        "offsets": [{"partition": 1, "offset": 0, "error_code": None, "error": None}],
        "key_schema_id": None, "value_schema_id": None}
    assert [(r["key"], r["value"]) for r in stored(cluster, topic)] == [('"k"', expected)]
    assert expected in Instance(http, topic, [topic]).request("GET", "/records").text


@pytest.mark.parametrize(("form", "value"), [("binary", b64(b"\xff\0")), ("text", "<script>é")])
def test_headers_and_timestamps_pass_both_ways(http, topic, form, value):
    record = {"key": None, "value": value, "partition": 0}
    details = {"timestamp": 1234, "headers": [{"key": "h", "value": b64(b"\xfe")},
                                              {"key": "h", "value": None}]}
    ok(post_records(http, topic, [record | details, record], form))
    instance = Instance(http, topic, [topic], {"format": form})
    assert instance.records(details=True, max_bytes=1) == [
        record | details | {"topic": topic, "offset": 0}]
    assert instance.records() == [record | {"topic": topic, "offset": 1}]


def test_v2_produce_is_200_only_if_every_record_was_written(cluster, http, topic):
    for bad in {"valeu": ""}, {"value": "?"}, {"partition": -1}, {"headers": [1]}, 7:
        assert post_records(http, topic, [{"value": ""}, bad], "binary").status_code == 422
    assert post_records(http, topic, []).status_code == 422
    assert post_records(http, topic, [{}] * 600_000).status_code == 413
    assert post_records(http, topic, [{}], "avro").status_code == 415
    assert error(post_records(http, "none", [{}])) == (404, 40401)
    assert error(post_records(http, topic, [{"partition": 2}])) == (404, 40402)
    assert stored(cluster, topic) == []
    response = post_records(http, topic, [{"partition": 0}, {"partition": 1, "value": "x" * 2**21}])
    assert response.status_code == 413
    assert [r["error_code"] for r in response.json()["offsets"]] == [None, 50002]


def test_commits_name_the_last_processed_offset(http, topic):
    write(http, topic, range(5))
    first = Instance(http, topic, [topic])
    assert first.poll() == [0, 1, 2, 3, 4]
    assert (first.poll(), first.committed(topic)) == ([], None)
    first.post("/offsets", offsets=[{"topic": topic, "partition": 0, "offset": 2}])
    first.delete()
    assert error(first.request("GET", "/records")) == (404, 40403)
    second = Instance(http, topic, [topic])
    assert second.poll() == [3, 4]
    second.post("/offsets")
    assert second.committed(topic) == 5


def test_auto_commit_covers_only_earlier_polls(http, topic):
    write(http, topic, range(5))
    instance = Instance(http, topic, [topic], {"auto.commit.enable": True})
    assert (instance.poll(max_bytes=2), instance.committed(topic)) == ([0, 1], None)
    assert (instance.poll(max_bytes=2), instance.committed(topic)) == ([2, 3], 2)
    instance.delete()
    assert Instance(http, topic, [topic]).poll() == [4]


def test_a_waiting_poll_gets_new_records_and_ends_with_its_instance(http, topic):
    write(http, topic, [0])
    instance = Instance(http, topic, [topic], {"auto.offset.reset": "latest"})
    with ThreadPoolExecutor() as pool:
        waiting = pool.submit(instance.poll, timeout=30_000)
        until(instance.assigned, lambda: "no assignment")
        instance.post("/offsets")
        write(http, topic, [1])
        assert waiting.result() == [1]
        waiting = pool.submit(instance.request, "GET", "/records?timeout=30000")
        instance.delete()
        assert error(waiting.result()) == (404, 40403)


def test_an_abandoned_poll_loses_nothing(cluster, http, topic):
    instance = Instance(http, topic, [topic], {"auto.offset.reset": "latest"})
    with cluster.connect() as connection:
        connection.sendall(f"GET {instance.path}/records?timeout=30000 HTTP/1.1\r\n"
                           "Host: localhost\r\n\r\n".encode())
        until(instance.assigned, lambda: "no assignment")
    write(http, topic, [1])
    # Gives a poll that was not cancelled the chance to take the record first.
    assert Instance(http, topic + "-other", [topic]).take(1) == [1]
    assert instance.take(1) == [1]


def test_manual_assignment_and_seeks(cluster, http, topic):
    write(http, topic, range(10), 2)
    one = {"topic": topic, "partition": 1}
    instance = Instance(http, topic, settings={"auto.offset.reset": "none"})
    instance.post("/assignments", partitions=[one, one])
    assert instance.assigned() == [1]
    assert error(instance.request("GET", "/records")) == (409, 40903)
    assert error(instance.request("POST", "/subscription", topics=[topic])) == (409, 40903)
    instance.post("/positions", offsets=[one | {"offset": 3}])
    assert instance.poll() == [7, 9]
    instance.post("/positions/beginning", partitions=[one])
    assert instance.poll(max_bytes=1) == [1]
    cluster.call(f"topic trim {topic} --before 3 --yes")
    assert instance.poll(max_bytes=1) == [7]
    instance.post("/positions/end", partitions=[])
    write(http, topic, [11], 2)
    assert instance.poll() == [11]
    instance.post("/positions", offsets=[one | {"offset": 100}])
    assert error(instance.request("GET", "/records")) == (409, 40903)


def test_a_pattern_reads_all_topics_and_partitions_in_turn(http, v3, topic):
    ok(http.post(f"{v3}/topics", json={"topic_name": f"{topic}.b", "partitions_count": 2}), 201)
    for name in topic, f"{topic}.b":
        write(http, name, range(8), 2)
    instance = Instance(http, topic)
    instance.post("/subscription", topic_pattern=rf"{topic}(\.b)?")
    records = [r for _ in range(4) for r in instance.records(max_bytes=1, timeout=30_000)]
    assert len({(r["topic"], r["partition"]) for r in records}) == 4
    assert sorted(instance.poll()) == sorted([*range(2, 8)] * 2)
    assert ok(instance.request("GET", "/subscription")) == {"topics": [topic, f"{topic}.b"]}
    ok(instance.request("DELETE", "/subscription"), 204)
    assert instance.assigned() == []


def test_large_polls_are_paged(http, topic):
    values = [f"{i:1000}" for i in range(3000)]
    ok(post_records(http, topic, [{"value": value, "partition": 0} for value in values]))
    assert Instance(http, topic, [topic]).take(3000) == values


def test_a_record_in_another_format_is_not_skipped(cluster, http, topic):
    cluster.call(f"produce {topic} -p 0", stdin=b"1\nnot json\n3\n")
    instance = Instance(http, topic, [topic])
    assert instance.poll() == [1]
    for _ in range(2):
        assert f"offset 1 of {topic}/0" in ok(instance.request("GET", "/records"), 500)["message"]
    instance.post("/positions", offsets=[{"topic": topic, "partition": 0, "offset": 2}])
    assert instance.poll() == [3]


def test_isolation_levels(cluster, http, topic):
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": topic})
    producer.init_transactions(60)
    for value, end in ("1", producer.abort_transaction), ("2", producer.commit_transaction):
        producer.begin_transaction()
        producer.produce(topic, value, partition=0)
        producer.flush(60)
        end(60)
    assert Instance(http, topic, [topic], {"isolation.level": "read_committed"}).take(1) == [2]
    assert Instance(http, topic + "-all", [topic]).take(2) == [1, 2]


def test_a_rebalance_repeats_nothing(http, topic):
    write(http, topic, range(4), 2)
    a, b = (Instance(http, topic, [topic], {"auto.commit.enable": True}) for _ in range(2))
    assert sorted(a.poll()) == [0, 1, 2, 3]
    assert [b.poll(), a.poll(), b.poll()] == [[], [], []]
    write(http, topic, [4, 5], 2)
    assert sorted([a.poll(), b.poll()]) == [[4], [5]]


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_an_instance_shares_a_group_with_a_kafka_client(cluster, http, topic, protocol):
    heartbeat = {"heartbeat.interval.ms": 100} if protocol == "classic" else {}
    consumer = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": topic,
                         "group.protocol": protocol, **heartbeat})
    consumer.subscribe([topic])
    until(lambda: consumer.poll(0.05) or consumer.assignment(), lambda: "no assignment")
    instance = Instance(http, topic, [topic])

    def shares():
        consumer.poll(0.05)
        instance.poll()
        return sorted([instance.assigned(), [p.partition for p in consumer.assignment()]])

    comes_to(shares, lambda both: both == [[0], [1]])
    consumer.close()


def remove_member(cluster, group):
    """As an expired session does."""
    node = WireClient(cluster).request("find_coordinator", 3, key=group)["node_id"]
    wire = WireClient(cluster, node)
    [member] = wire.describe(group)["members"]
    assert wire.request("consumer_group_heartbeat", 1, group_id=group, member_epoch=-1,
                        member_id=member["member_id"])["error_code"] == 0


def test_an_instance_outlives_its_membership(cluster, http, topic):
    write(http, topic, range(9))
    slow = Instance(http, topic, [topic])
    assert slow.poll(max_bytes=2) == [0, 1]
    remove_member(cluster, topic)
    assert slow.poll(max_bytes=2) == [2, 3]
    remove_member(cluster, topic)
    slow.post("/offsets")
    remove_member(cluster, topic)
    other = Instance(http, topic, [topic], {"auto.commit.enable": True})
    assert other.poll(max_bytes=2) == [4, 5]
    other.delete()
    assert slow.poll() == [6, 7, 8]


def test_concurrent_requests_skip_nothing(http, topic):
    write(http, topic, range(60))
    with ThreadPoolExecutor(4) as pool:
        created = pool.map(lambda _: http.post(f"/consumers/{topic}", json={"name": "n"}), range(4))
        assert sorted(r.status_code for r in created) == [200, 409, 409, 409]
        instance, seen = Instance(http, topic, [topic]), set()
        while 59 not in seen:
            seen.update(*pool.map(lambda _: instance.poll(max_bytes=4), range(4)))
    assert seen == set(range(60))


def test_invalid_consumer_requests(http, topic):
    for settings in {"format": "avro"}, {"auto.commit.enable": 1}, {"name": "n" * 256}:
        assert error(http.post("/consumers/g", json=settings)) == (422, 42204)
    instance = Instance(http, "g%2F1", settings={"name": "a b/é"})
    assert error(http.post("/consumers/g%2F1", json={"name": "a b/é"})) == (409, 40902)
    assert error(instance.request("GET", "/records")) == (409, 40903)
    for route, body, code in [
        ("/subscription", {"topics": ["a"], "topic_pattern": "a"}, 40903),
        ("/subscription", {"topics": ["a"] * 257}, 422),
        ("/subscription", {"topics": ["a b"]}, 422),
        ("/assignments", {"partitions": [{"topic": "none", "partition": 0}]}, 40401),
        ("/assignments", {"partitions": [{"topic": topic, "partition": 2}]}, 40402),
        ("/positions/end", {"partitions": [{"topic": topic, "partition": 0}]}, 40903),
        ("/offsets", {"offset": []}, 422),
    ]:
        assert error(instance.request("POST", route, **body))[1] == code, body
    records = instance.path + "/records"
    assert error(http.get(records, headers={"Accept": media_type("binary")})) == (406, 40601)
    assert http.get(records, headers={"Sec-Fetch-Site": "cross-site"}).status_code == 403
    assert http.head(records).status_code == 405
    instance.post("/subscription", topic_pattern="(")
    assert error(http.get(records)) == (400, 40002)
    instance.delete()


def test_v3_topic_administration(cluster, v3):
    http = proxy_client(cluster, ports=cluster.http_ports[1:2])  # reads its own changes
    new = {"topic_name": "managed", "replicas_assignments": {"0": [3, 1]},
           "configs": [{"name": "retention.ms", "value": 5000}]}
    ok(http.post(f"{v3}/topics", json=new | {"validate_only": True}))
    assert error(http.get(f"{v3}/topics/managed")) == (404, 40403)
    created = ok(http.post(f"{v3}/topics", json=new), 201)
    url = created["metadata"]["self"]
    assert ok(http.get(url)) == created
    assert created in ok(http.get(f"{v3}/topics"))["data"]
    assert error(http.post(f"{v3}/topics", json=new)) == (400, 40002)
    assert ok(http.patch(url, json={"partitions_count": 3}))["partitions_count"] == 3
    partitions = ok(http.get(created["partitions"]["related"]))["data"]
    replicas = ok(http.get(partitions[0]["replicas"]["related"]))["data"]
    assert [ok(http.get(r["broker"]["related"]))["broker_id"] for r in replicas] == [3, 1]

    def overrides():
        return {c["name"]: c["value"] for c in ok(http.get(url + "/configs"))["data"]
                if c["source"] == "DYNAMIC_TOPIC_CONFIG"}

    ok(http.put(url + "/configs/cleanup.policy", json={"value": "compact"}), 204)
    comes_to(overrides, lambda now: now == {"retention.ms": "5000", "cleanup.policy": "compact"})
    ok(http.delete(url + "/configs/cleanup.policy"), 204)
    ok(http.post(url + "/configs:alter", json={"data": [
        {"name": "retention.ms", "operation": "DELETE"},
        {"name": "segment.ms", "value": "9000"}]}), 204)
    comes_to(overrides, lambda now: now == {"segment.ms": "9000"})
    assert ok(http.get(url + "/configs/cleanup.policy"))["is_default"]
    assert error(http.put(url + "/configs/segment.ms", json={"value": "x"})) == (400, 40002)
    for missing in url + "/configs/none", f"{v3}/brokers/9", "/v3/clusters/other/topics":
        assert error(http.get(missing)) == (404, 404)
    assert http.delete("/v3/clusters/other/topics/managed").status_code == 404
    ok(http.delete(url), 204)
    assert error(http.delete(url)) == (404, 40403)


def test_v3_produce(cluster, http, v3, topic):
    url = f"{v3}/topics/{topic}/records"
    assert ok(http.post(url, json={
        "partition_id": 1, "timestamp": "2024-02-29T13:00:00.25+01:00",
        "headers": [{"name": "h", "value": b64(b"v")}],
        "key": {"type": "BINARY", "data": b64(b"\xff")},
        "value": {"type": "JSON", "data": {"n": 1}, "schema_id": None},
    })) == {"error_code": 200, "cluster_id": v3.split("/")[-1], "topic_name": topic,
            "partition_id": 1, "offset": 0, "timestamp": "2024-02-29T12:00:00.250Z",
            "key": {"type": "BINARY", "size": 1}, "value": {"type": "JSON", "size": 7}}
    for bad in ("", "[]", "{", '{"value": 1}', '{"value": {"type": "AVRO", "data": 1}}',
                '{"timestamp": "today"}', "{,}"):
        assert error(http.post(url, content=bad, headers=JSON)) == (400, 400), bad
    assert http.post(url, content="{}" * 600_000, headers=JSON).status_code == 413
    assert http.post(f"{v3}/topics/none/records", json={}).status_code == 404
    [record] = stored(cluster, topic)
    assert [record[field] for field in ("key", "value", "headers", "timestamp")] == [
        "base64:/w==", '{"n":1}', [["h", "v"]], 1709208000250]


def test_v3_reports_arrive_while_the_request_is_open(cluster, v3, topic):
    with cluster.connect() as connection:

        def send(text):
            for byte in text.encode():
                connection.sendall(b"1\r\n%c\r\n" % byte)

        connection.sendall(f"POST {v3}/topics/{topic}/records HTTP/1.1\r\nHost: localhost\r\n"
                           "Content-Type: application/json\r\n"
                           "Transfer-Encoding: chunked\r\n\r\n".encode())
        send(text_record('}"{\\'))
        response = HTTPResponse(connection)
        response.begin()
        assert json.loads(response.readline())["offset"] == 0
        send('\n{"value": 1}' + text_record("next"))
        assert [json.loads(response.readline())["error_code"] for _ in range(2)] == [400, 200]
        send("]")
        assert json.loads(response.read())["error_code"] == 400
    assert [r["value"] for r in stored(cluster, topic)] == ['}"{\\', "next"]


def test_v3_stream_is_longer_than_the_limits_of_a_request(cluster, v3, topic):
    chunk, n = text_record("x" * 1000).encode() * 1000, 12
    with cluster.connect() as connection, ThreadPoolExecutor() as pool:
        head = (f"POST {v3}/topics/{topic}/records HTTP/1.1\r\nHost: localhost\r\n"
                "Content-Type: application/json\r\nTransfer-Encoding: chunked\r\n\r\n")
        body = b"%x\r\n%s\r\n" % (len(chunk), chunk) * n + b"0\r\n\r\n"
        pool.submit(connection.sendall, head.encode() + body)
        response = HTTPResponse(connection)
        response.begin()
        assert [json.loads(line)["offset"] for line in response] == list(range(1000 * n))
