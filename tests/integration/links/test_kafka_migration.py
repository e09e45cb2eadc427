"""Links from three brokers of Apache Kafka 4.3.1: logins, and a whole migration."""

import struct
import time
from contextlib import closing
from pathlib import Path

import pytest
from confluent_kafka.admin import (
    AdminClient,
    ScramCredentialInfo,
    ScramMechanism,
    UserScramCredentialUpsertion,
)
from harness import comes_to, run, until
from kafka_source import PASSWORD, REAUTH_MS, SECURITY, USER, KafkaSource
from members import Members
from migration_clients import (
    CODECS,
    PARTITIONS,
    PATIENCE,
    Groups,
    Writers,
    committed_records,
    raw_batches,
)
from stores import KEY_PASSWORD, STORE_PASSWORD, Authority
from wire_client import WireClient

pytestmark = pytest.mark.slow

COMPACTED = "-c cleanup.policy=compact -c segment.ms=1000 -c min.cleanable.dirty.ratio=0"


@pytest.fixture(scope="module")
def kafka(build, first_port, tmp_path_factory):
    source = KafkaSource(build, first_port + 600, tmp_path_factory.mktemp("stores"))
    try:
        source.start()
        admin = AdminClient({"bootstrap.servers": source.bootstrap, "log_level": 2})
        for mechanism in ScramMechanism.SCRAM_SHA_256, ScramMechanism.SCRAM_SHA_512:
            credential = UserScramCredentialUpsertion(
                USER, ScramCredentialInfo(mechanism, 4096), PASSWORD.encode())
            admin.alter_user_scram_credentials([credential])[USER].result()
        yield source
    finally:
        source.stop()


@pytest.fixture(scope="module")
def target(build, first_port):
    with Members(build, 3, first_port + 700, ["group.initial.rebalance.delay.ms=0"]) as cluster:
        yield cluster
        logs = cluster.whole_log()
    assert PASSWORD not in logs and "PRIVATE KEY" not in logs


def on_kafka(kafka, target, command, stdin=None):
    run([target.binary, *command.split(), "-b", kafka.bootstrap], PATIENCE, stdin=stdin)


def create_link(kafka, target, name, topics, login, *overrides):
    """`login` is mTLS, TLS without a certificate, or a SASL mechanism."""
    protocol = "SSL" if "TLS" in login else "SASL_SSL"
    lines = [f"bootstrap.servers={kafka.address(protocol)},{kafka.address(protocol, 1)}",
             f"security.protocol={protocol}", f"ssl.truststore.location={kafka.truststore}",
             f"ssl.truststore.password={STORE_PASSWORD}"]
    if login == "mTLS":
        lines += [f"ssl.keystore.location={kafka.authority.issue(name)}",
                  f"ssl.keystore.password={STORE_PASSWORD}", f"ssl.key.password={KEY_PASSWORD}"]
    elif login != "TLS":
        lines += [f"sasl.mechanism={login}", jaas(login, PASSWORD)]
    settings = dict(line.split("=", 1) for line in (*lines, *overrides))
    path = kafka.authority.folder / f"{name}.properties"
    path.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
    target.call(f"link create {name} --source-config {path} --topics {topics} --no-wait")


def jaas(mechanism, password):
    module = "plain.PlainLoginModule" if mechanism == "PLAIN" else "scram.ScramLoginModule"
    return (f"sasl.jaas.config={SECURITY}.{module} required"
            f' username="{USER}" password="{password}";')


def await_link(target, name, holds, node=1):
    def describe():
        return WireClient(target, node).request(
            "describe_links", 0, name=name, include_partitions=True)["links"]
    return comes_to(describe, lambda links: links and holds(links[0]), PATIENCE, 0.3)[0]


def ends(link):
    return [p["end_offset"] for topic in link["topics"] for p in topic["partitions"]]


@pytest.mark.parametrize("login", ["mTLS", "PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"])
def test_login(kafka, target, login):
    name = login.lower()
    on_kafka(kafka, target, f"topic create {name} -p 1")
    create_link(kafka, target, name, name, login)
    for end in 1, 2:
        on_kafka(kafka, target, f"produce {name}", stdin=b"record\n")
        link = await_link(target, name, lambda link, end=end: ends(link) == [end])
    assert PASSWORD not in repr(link)
    target.call(f"link failover {name} --yes")


def sockets_to(address):
    """The local ends of the established connections to a port."""
    port = f":{int(address.split(':')[1]):04X}"
    rows = [line.split() for line in Path("/proc/net/tcp").read_text().splitlines()]
    return {row[1] for row in rows if row[2].endswith(port) and row[3] == "01"}


def test_connections_outlive_their_sasl_session(kafka, target):
    on_kafka(kafka, target, "topic create renewed -p 1")
    create_link(kafka, target, "renewed", "renewed", "SCRAM-SHA-256")
    on_kafka(kafka, target, "produce renewed", stdin=b"record\n")
    await_link(target, "renewed", lambda link: ends(link) == [1])
    leader = kafka.address("SASL_SSL", kafka.partition("renewed")["leader_id"] - 1)

    def all_survive():
        before = sockets_to(leader)
        time.sleep(2 * REAUTH_MS / 1000)  # Kafka closes a connection that uses an expired session
        return before and before <= sockets_to(leader)
    until(all_survive, lambda: "the link keeps reconnecting", 120)
    target.call("link failover renewed --yes")


def test_failed_logins_are_explained(kafka, target, tmp_path):
    by_name = kafka.address("SSL").replace("127.0.0.1", "localhost")
    cases = [
        ("SASL_AUTHENTICATION_FAILED", "PLAIN", jaas("PLAIN", PASSWORD + "!")),
        ("SASL_AUTHENTICATION_FAILED", "SCRAM-SHA-512", jaas("SCRAM", PASSWORD + "!")),
        ("TLS handshake", "mTLS", f"ssl.truststore.location={Authority(tmp_path).truststore()}"),
        ("TLS handshake", "mTLS", f"bootstrap.servers={by_name}"),
        ("TLS handshake", "TLS"),
        ("security.protocol", "PLAIN", "security.protocol=SASL_PLAINTEXT"),
        ("security.protocol", "TLS", f"bootstrap.servers={kafka.address('SASL_SSL')}"),
    ]
    for i, (expected, *settings) in enumerate(cases):
        create_link(kafka, target, f"bad{i}", "none", *settings)
        link = await_link(target, f"bad{i}", lambda link, text=expected: text in str(link["error"]))
        print(link["error"])
        assert link["state"] == "unavailable" and PASSWORD not in repr(link)
        target.call(f"link delete bad{i} --yes")


def write_history(kafka, target):
    """Before the link exists: high epochs, and a topic that Kafka's cleaner has worked on."""
    for topic in ("events", "ledger", f"state {COMPACTED}",
                  f"cleaned {COMPACTED} -c delete.retention.ms=0"):
        on_kafka(kafka, target, f"topic create {topic} -p {PARTITIONS}")
    writers = Writers(kafka.bootstrap)
    writers.write_round()
    kafka.raise_epoch("events", 101)

    def is_cleaned():
        writers.write_round(["state", "cleaned"])
        headers = [struct.unpack_from(">q15xi30xi", batch)
                   for p in range(PARTITIONS) for batch in raw_batches(kafka, "cleaned", p)]
        return (writers.rounds > 10 and any(0 < count <= delta for _, delta, count in headers)
                and any(a[0] + a[1] + 1 < b[0] for a, b in zip(headers, headers[1:], strict=False)))
    until(is_cleaned, lambda: "Kafka left no sparse batches and gaps", PATIENCE, 0.3)
    return writers


def kill_brokers(kafka, target, progress):
    """The mirrors must advance while a leader is down on each side."""
    def mirrors_advance(node):
        progress()
        before = await_link(target, "old", lambda link: min(ends(link), default=0) > 0, node)
        await_link(target, "old", node=node, holds=lambda link: 3 * PARTITIONS <= sum(
            now > then for now, then in zip(ends(link), ends(before), strict=False)))

    mirrors_advance(1)
    source_leader = kafka.partition("events")["leader_id"]
    kafka.kill(source_leader)
    for choose in (lambda: target.partitions("ledger")[0]["leader"],
                   lambda: target.ask("cluster status")["controller"]):
        victim = comes_to(choose, lambda node: node in target.ports)
        target.end(victim)
        mirrors_advance(victim % 3 + 1)
        target.restart(victim)
        target.wait_all(PATIENCE)
    kafka.restart(source_leader)
    comes_to(lambda: kafka.partition("events"), lambda p: len(p["isr_nodes"]) == 3, PATIENCE, 0.5)
    kafka.raise_epoch("events", kafka.partition("events")["leader_epoch"] + 3)
    mirrors_advance(1)


def latest_by_key(bootstrap, topic):
    latest = {(position[1], record[0]): (position, record)
              for position, record in sorted(committed_records(bootstrap, topic).items())}
    return {key: entry for key, entry in latest.items() if entry[1][1] is not None}


def assert_identical(kafka, target):
    for topic in "events", "ledger":
        for p in range(PARTITIONS):
            assert raw_batches(target, topic, p) == raw_batches(kafka, topic, p)
        assert committed_records(target.bootstrap, topic) == committed_records(
            kafka.bootstrap, topic)
    for topic in "state", "cleaned":
        assert latest_by_key(target.bootstrap, topic) == latest_by_key(kafka.bootstrap, topic) != {}
    batches = raw_batches(target, "events", 0)
    assert {batch[22] & 7 for batch in batches} == set(range(len(CODECS)))
    assert struct.unpack_from(">i", batches[-1], 12)[0] > 100


def test_migration_under_load_while_brokers_are_killed(kafka, target):
    old = write_history(kafka, target)
    with closing(Groups(kafka)) as groups:
        with old.running() as progress:
            create_link(kafka, target, "old", "events|ledger|state|cleaned", "SCRAM-SHA-512")
            groups.read_up_to(kafka.bootstrap, 100)
            kill_brokers(kafka, target, progress)
        groups.read_up_to(kafka.bootstrap, len(old.acknowledged) - 100)
        target.call(f"link promote old --yes --wait {PATIENCE}")
        assert_identical(kafka, target)

        new = Writers(target.bootstrap)
        for _ in range(4):
            new.write_round()
        written = sorted(old.acknowledged | new.acknowledged)
        groups.read_up_to(target.bootstrap, len(written))
    records = committed_records(target.bootstrap, "events")
    records |= committed_records(target.bootstrap, "ledger")
    assert sorted(record[1] for record in records.values()) == written
    for group, positions in groups.read.items():
        assert sorted(positions) == sorted(records), f"{group} skipped or repeated records"
    print(f"{len(records)} records, each read once by {', '.join(groups.read)}")
