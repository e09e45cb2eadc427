"""REST Proxy clients behind a balancer while brokers fail, and with several users."""

import asyncio
import base64
import contextlib
import random

import pytest
from harness import comes_to, free_ports
from kafka_bridge_client import KafkaBridgeConsumer, KafkaBridgeProducer
from proxy_client import Instance, error, post_records, proxy_client, write
from rest_cluster import RestCluster, ok


async def start_balancer(ports):
    """Sends each connection to a random port that accepts it."""

    async def copy(source, sink):
        with contextlib.closing(sink), contextlib.suppress(OSError):
            while data := await source.read(65536):
                sink.write(data)

    async def serve(reader, writer):
        for port in random.sample(ports, len(ports)):
            with contextlib.suppress(ConnectionRefusedError):
                responses, requests = await asyncio.open_connection("127.0.0.1", port)
                await asyncio.gather(copy(reader, requests), copy(responses, writer))
                return

    return await asyncio.start_server(serve, "127.0.0.1", 0)


async def run_third_party_client(cluster, url):
    """Each broker, so also the coordinator, is killed once. No request may fail."""
    producer = KafkaBridgeProducer(url, timeout=60)
    consumer = KafkaBridgeConsumer(
        "orders", bootstrap_server=url, group_id="billing", consumer_name="one", proxy="confluent",
        auto_offset_reset="earliest", enable_auto_commit=False, sleep_interval_seconds=0,
        client_timeout_seconds=60)

    async def exchange(tag):
        sent, received = [b"%s-%02d" % (tag, i) for i in range(30)], []
        records = [{"key": value.decode(), "value": value} for value in sent]
        await asyncio.to_thread(producer.sends, "orders", records, binary=True)
        while len(received) < len(sent):
            polled = await consumer.poll_records(max_bytes=100, timeout=30_000)
            assert polled, received
            received += [base64.b64decode(record["value"]) for record in polled]
            await consumer.commit()
        assert sorted(received) == sent

    async with consumer:
        for node in 1, 2, 3:
            await exchange(b"up%d" % node)
            cluster.end(node)
            await exchange(b"down%d" % node)
            cluster.restart(node)
            cluster.healthy()


def test_a_third_party_client_does_not_notice_killed_brokers(build, first_port):
    async def run(cluster):
        balancer = await start_balancer(cluster.http_ports)
        with contextlib.closing(balancer):
            port = balancer.sockets[0].getsockname()[1]
            await run_third_party_client(cluster, f"http://127.0.0.1:{port}")

    with RestCluster(build, 3, first_port) as cluster:
        cluster.call("topic create orders -p 6 -r 3")
        asyncio.run(run(cluster))
        group = cluster.ask("group describe billing")
        assert (group["lag"], group["members"]) == (0, [])


@pytest.mark.parametrize("n_brokers", [3, 5])
def test_the_last_poll_of_a_killed_broker_is_repeated(build, first_port, n_brokers):
    """Its response may have been lost. Of five brokers, some polls meet one without a copy."""
    with RestCluster(build, n_brokers, first_port) as cluster:
        cluster.call("topic create orders -p 1 -r 3")
        doomed = proxy_client(cluster, ports=cluster.http_ports[:1])
        others = proxy_client(cluster, ports=cluster.http_ports[1:])
        write(others, "orders", range(6))
        settings = {"name": "n", "auto.commit.enable": True}
        instances = [Instance(others, f"g{i}", ["orders"], settings) for i in range(8)]
        for instance in instances:
            assert instance.poll(max_bytes=2) == [0, 1]
            instance.http = doomed
            assert instance.poll(max_bytes=2) == [2, 3]
            instance.http = others
        instances[0].post("/offsets")
        cluster.end(1)
        assert [i.poll(timeout=30_000) for i in instances] == [[4, 5]] + [[2, 3, 4, 5]] * 7
        for node in range(2, n_brokers):
            cluster.end(node)
        last = proxy_client(cluster, ports=cluster.http_ports[-1:])
        assert error(last.get(instances[0].path + "/records")) == (503, 50003)


def test_instances_belong_to_their_user_and_follow_acls(build, first_port):
    port = free_ports(first_port, 40)
    with RestCluster(
        build, 1, port,
        f"listeners=PLAINTEXT://127.0.0.1:{port},SASL_PLAINTEXT://127.0.0.1:{port + 20}",
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users=User:ANONYMOUS;User:root", "offsets.topic.replication.factor=1",
        "sasl.enabled.mechanisms=PLAIN",
        "plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required "
        'user_root="pw" user_app="pw";',
    ) as cluster:
        root, app = (proxy_client(cluster, auth=(user, "pw")) for user in ("root", "app"))
        write(root, "orders", [1])
        v3 = ok(app.get("/v3/clusters"))["data"][0]["topics"]["related"]
        assert error(proxy_client(cluster).get("/topics")) == (401, 40101)
        assert ok(app.get("/topics")) == []
        for denied in (app.post("/consumers/g"), post_records(app, "orders", [{}]),
                       app.post(f"{v3}/orders/records", json={}), app.delete(f"{v3}/orders")):
            assert error(denied) == (403, 40301)
        cluster.call("acl allow app read group:g")
        instance = Instance(app, "g", ["orders"])
        assert error(root.delete(instance.path)) == (404, 40403)
        assert error(instance.request("GET", "/records")) == (403, 40301)
        cluster.call("acl allow app describe topic:orders")
        assert error(instance.request("GET", "/records")) == (403, 40301)
        cluster.call("acl allow app read topic:orders")
        assert instance.poll() == [1]

        def create_large(http):
            response = http.post("/consumers/g")
            if response.is_success:
                ok(http.post(response.json()["base_uri"] + "/subscription",
                             json={"topics": ["t" * 249] * 256}), 204)
            return response.status_code

        assert comes_to(lambda: create_large(app), lambda status: status != 200, pause=0) == 429
        assert (create_large(root), instance.poll()) == (200, [])
