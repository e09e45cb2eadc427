"""A cluster whose gateway address lets a test act just before any request of the command, and
the clients of the backup tests. These use librdkafka on the direct listeners."""

import contextlib
import json
import socket
import socketserver
import struct
import subprocess
import threading

from client_retries import commit_offsets, fetch_committed, fetch_watermarks, retrying
from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition
from gateway_cluster import GatewayCluster

FETCH, OFFSET_COMMIT, HOLD_COMMITS, BACKUP_OFFSETS, RESTORE_RECORDS = 1, 8, 10031, 10032, 10034
TIMEOUT = 300


def read_frame(stream):
    size = stream.read(4)
    if len(size) < 4:
        raise ConnectionError
    return size + stream.read(int.from_bytes(size, "big"))


class Relay(socketserver.StreamRequestHandler):
    def handle(self):
        cluster = self.server.cluster
        port = next(port for node, port in cluster.gateway_ports.items() if cluster.pid(node))
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port)) as broker:
            with broker.makefile("rb") as responses:
                while True:
                    request = read_frame(self.rfile)
                    with cluster.turn:
                        cluster.intercept(request)
                    broker.sendall(request)
                    self.wfile.write(read_frame(responses))


class Proxy(socketserver.ThreadingTCPServer):
    allow_reuse_address = daemon_threads = True


class SteppedCluster(GatewayCluster):
    """`stage` is "copy" until the command holds commits, then "hold", then "cut"."""

    def __init__(self, build, port, settings=()):
        super().__init__(build, port, settings, balanced=False)
        self.gateway = f"127.0.0.1:{self.port + 9}"
        self.proxy = Proxy(("127.0.0.1", self.port + 9), Relay)
        self.proxy.cluster = self
        self.turn = threading.Lock()  # no request passes while a hook runs
        self.hook, self.process, self.stage, self.errors = None, None, "copy", []
        threading.Thread(target=self.proxy.serve_forever, args=(0.05,), daemon=True).start()

    def __exit__(self, *error):
        self.proxy.shutdown()
        self.proxy.server_close()
        super().__exit__(*error)

    def intercept(self, request):
        api, _, _, client_id_size = struct.unpack_from(">hhih", request, 4)
        if api == HOLD_COMMITS:
            (duration_ms,) = struct.unpack_from(">i", request, 14 + client_id_size + 1 + 16)
            if duration_ms > 0 or self.stage == "hold":
                self.stage = "hold" if duration_ms > 0 else "cut"
        try:
            if self.hook:
                self.hook(api, request)
        except Exception as error:  # noqa: BLE001 - raised again in the test's thread
            self.errors.append(error)

    def stepped(self, hook, *words, status=0):
        """Runs `flotilla backup` through the gateway, and calls the hook before each request."""
        self.hook, self.stage = hook, "copy"
        self.process = start(self, *words, "-b", self.gateway)
        result = finish(self.process, status)
        with self.turn:
            self.hook = None
        if self.errors:
            raise self.errors.pop()
        assert getattr(hook, "fired", True), "the command never reached the hook"
        return result


class Once:
    """A hook that acts before the n-th request of an API for which `when(request)` holds."""

    def __init__(self, api, action, n=1, when=bool):
        self.api, self.action, self.left, self.when = api, action, n, when
        self.fired = False

    def __call__(self, api, request):
        if api == self.api and not self.fired and self.when(request):
            self.left -= 1
            if self.left == 0:
                self.fired = True
                self.action()


def start(cluster, verb, *words):
    online = verb in ("create", "restore")
    options = ["-b", cluster.bootstrap] if online and "-b" not in words else []
    options += ["--wait", str(TIMEOUT)] if online and "--wait" not in words else []
    return subprocess.Popen(
        [cluster.binary, "backup", verb, "-o", "json", *options, *map(str, words)],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        errors="replace",
        umask=0,
    )


def finish(process, status=0):
    """The output of a command that succeeds, or else its messages."""
    output, messages = process.communicate(timeout=2 * TIMEOUT)
    assert process.returncode == status, messages
    return json.loads(output) if status == 0 else messages


def backup(cluster, *words, status=0):
    return finish(start(cluster, *words), status)


def producer(cluster, name=None, **settings):
    config = {"bootstrap.servers": cluster.bootstrap, "enable.idempotence": True, "linger.ms": 1}
    config |= {"transactional.id": name, "transaction.timeout.ms": 900000} if name else {}
    client = Producer(config | {"log_level": 0, "retry.backoff.ms": 10} | settings)
    retrying(lambda: client.list_topics(timeout=TIMEOUT))
    if name:
        client.init_transactions(TIMEOUT)
    return client


def write(client, topic, pairs, partition=0):
    results = []
    retrying(client.list_topics, topic, TIMEOUT)
    for key, value in pairs:
        client.produce(topic, value, key, partition, lambda error, _: results.append(error))
    assert client.flush(TIMEOUT) == 0
    assert not any(results)


def consumer(cluster, group="reader", **settings):
    config = {
        "bootstrap.servers": cluster.bootstrap,
        "group.id": group,
        "enable.auto.commit": False,
        "enable.partition.eof": True,
        "check.crcs": True,
        "fetch.wait.max.ms": 10,
        "log_level": 0,
    }
    return contextlib.closing(Consumer(config | settings))


def partitions(client, topic):
    found = retrying(client.list_topics, topic, TIMEOUT).topics[topic].partitions
    assert found
    return [TopicPartition(topic, index, -2) for index in sorted(found)]


def read(cluster, topic):
    """{(partition, offset): (key, value, timestamp, headers)} of the committed records."""
    records = {}
    with consumer(cluster) as client:
        assigned = partitions(client, topic)
        client.assign(assigned)
        unfinished = {each.partition for each in assigned}
        while unfinished:
            m = client.poll(TIMEOUT)
            if m.error():
                assert m.error().code() == KafkaError._PARTITION_EOF, m.error()
                unfinished.discard(m.partition())
            else:
                records[m.partition(), m.offset()] = m.key(), m.value(), m.timestamp(), m.headers()
    return records


def table(cluster, topic):
    """The latest value of each key that is not deleted."""
    latest = dict(record[:2] for record in read(cluster, topic).values())
    return {key: value for key, value in latest.items() if value is not None}


def bounds(cluster, topic):
    with consumer(cluster) as client:
        return [fetch_watermarks(client, each) for each in partitions(client, topic)]


def commit(cluster, group, topic, offset):
    with consumer(cluster, group) as client:
        commit_offsets(client, TopicPartition(topic, 0, offset, "note"))


def committed(cluster, group, topic):
    with consumer(cluster, group) as client:
        return fetch_committed(client, TopicPartition(topic, 0))
