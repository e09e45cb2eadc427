"""Settings and files that work with Apache Kafka, and what the broker makes of them."""

import socket
import ssl

import pytest
from confluent_kafka import KafkaError, KafkaException, Producer
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource
from containers import CLIENT, INTERNAL, PEER
from harness import until
from stores import STORE_PASSWORD, Authority, client_file, store_variables

PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"


def start(containers, protocol="PLAINTEXT", **variables):
    listener = {"KAFKA_LISTENERS": f"{protocol}://{containers.address(1)}"}
    containers.start(
        1, FLOTILLA_PEER_LISTENER=containers.address(1, PEER), **{**listener, **variables}
    )


def can_log_in(containers, kind, user, password):
    properties = [
        "security.protocol=SASL_PLAINTEXT",
        "sasl.mechanism=PLAIN",
        f"sasl.username={user}",
        f"sasl.password={password}",
    ]
    options = [word for text in properties for word in ("-X", text)]
    return containers.run(1, "topic list", *options, kind=kind).returncode == 0


def test_jaas_file_in_kafka_opts(containers, tmp_path):
    path = tmp_path / "jaas.conf"
    path.write_text(
        f'// it\'s a comment\nKafkaClient {{ {PLAIN} user_eve="e"; }};\n'
        f'KafkaServer {{\n  {PLAIN} /* user_old="o" */\n  user_alice="a;}}//b";\n}};\n'
        f'inner.KafkaServer {{ {PLAIN} user_bob="b"; }};\n'
    )
    outer, inner = containers.address(1), containers.address(1, INTERNAL)
    start(
        containers,
        KAFKA_LISTENERS=f"OUTER://{outer},INNER://{inner}",
        KAFKA_LISTENER_SECURITY_PROTOCOL_MAP="OUTER:SASL_PLAINTEXT,INNER:SASL_PLAINTEXT",
        KAFKA_SASL_ENABLED_MECHANISMS="PLAIN",
        KAFKA_OPTS=f"-Xmx1g -Djava.security.auth.login.config={path} -Da=b",
    )
    containers.wait_ready(1)

    assert can_log_in(containers, CLIENT, "alice", "a;}//b")
    assert can_log_in(containers, INTERNAL, "bob", "b")
    assert not can_log_in(containers, INTERNAL, "alice", "a;}//b")
    assert not can_log_in(containers, CLIENT, "old", "o")
    assert not can_log_in(containers, CLIENT, "eve", "e")


@pytest.mark.parametrize("text", [None, f'KafkaServer {{ {PLAIN} user_a="hunter2" }};'])
def test_an_unusable_jaas_file_is_a_warning(containers, tmp_path, text):
    path = tmp_path / "jaas.conf"
    if text:
        path.write_text(text)
    start(containers, KAFKA_OPTS=f"-Djava.security.auth.login.config={path}")
    containers.wait_ready(1)

    assert f"JAAS file {path} is ignored" in containers.log(1)
    assert "hunter2" not in containers.log(1)


@pytest.mark.parametrize(
    "entry",
    [
        f"{PLAIN};",
        'com.example.PlainLoginModule required user_a="hunter2";',
        PLAIN + ' user_a="${hunter2}";',
    ],
)
def test_an_unusable_jaas_entry_is_a_warning(containers, tmp_path, entry):
    path = tmp_path / "jaas.conf"
    path.write_text(f"KafkaServer {{ {entry} }};")
    start(
        containers,
        "SASL_PLAINTEXT",
        KAFKA_SASL_ENABLED_MECHANISMS="PLAIN",
        KAFKA_OPTS=f"-Djava.security.auth.login.config={path}",
    )
    containers.wait_ready(1)

    assert f"PlainLoginModule entry in the JAAS file {path} is ignored" in containers.log(1)
    assert "hunter2" not in containers.log(1)
    assert not can_log_in(containers, CLIENT, "a", "${hunter2}")


def test_obsolete_tls_versions_are_dropped(containers, tmp_path):
    ca = Authority(tmp_path)
    stores = ca.issue("broker"), ca.truststore()
    variables = store_variables(*stores)
    start(containers, "SSL", KAFKA_SSL_ENABLED_PROTOCOLS="TLSv1.2,TLSv1.1,TLSv1", **variables)
    containers.wait_ready(1)

    assert "Only TLSv1.2 is used" in containers.log(1)
    containers.call(1, "topic list", *client_file(*stores))


def test_a_generous_max_message_bytes_rejects_only_oversized_batches(containers):
    start(containers)
    containers.wait_ready(1)
    containers.call(1, "topic create big -c max.message.bytes=1000000000")
    containers.call(1, "config set message.max.bytes=100000000")

    errors = []
    producer = Producer({"bootstrap.servers": containers.address(1), "message.max.bytes": 10**8})
    for size in (2 << 20, 33 << 20):
        producer.produce("big", bytes(size), on_delivery=lambda error, _: errors.append(error))
        assert producer.flush(60) == 0
    assert errors[0] is None
    assert errors[1].code() == KafkaError.MSG_SIZE_TOO_LARGE


@pytest.mark.parametrize("meta", ["version=1\nnode.id=1\n", "version=0\nbroker.id=1\n"])
@pytest.mark.parametrize("position", [0, 1])
def test_a_kafka_data_directory_is_named_and_left_alone(containers, tmp_path, meta, position):
    dirs = [tmp_path / "first", tmp_path / "second"]
    dirs[position].mkdir()
    (dirs[position] / "meta.properties").write_text(f"#\n#Mon Jan 05\ncluster.id=x\n{meta}")
    start(containers, KAFKA_LOG_DIRS=",".join(map(str, dirs)))

    if position == 0:
        message = containers.failure(1)
    else:  # as in earlier releases, the broker starts with that directory offline
        containers.wait_ready(1)
        containers.call(1, "topic create t -p 4")
        message = containers.log(1)
    assert f"{dirs[position]} was written by Apache Kafka" in message
    assert "MirrorMaker 2" in message
    assert [path.name for path in dirs[position].iterdir()] == ["meta.properties"]


def test_a_keystore_is_replaced_through_the_admin_api(containers, tmp_path):
    ca = Authority(tmp_path)
    variables = store_variables(ca.issue("first"), ca.truststore())
    location = "listener.name.ssl.ssl.keystore.location"
    password = "listener.name.ssl.ssl.keystore.password"

    def shown():
        host, port = containers.address(1).split(":")
        context = ssl.create_default_context(cafile=ca.pem)
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        with context.wrap_socket(socket.create_connection((host, port)), server_hostname=host) as s:
            return s.getpeercert()["subject"][0][0][1]

    def alter(key, value):
        operation = AlterConfigOpType.SET if value else AlterConfigOpType.DELETE
        entry = ConfigEntry(key, value and str(value), incremental_operation=operation)
        resource = ConfigResource("broker", "1", incremental_configs=[entry])
        admin.incremental_alter_configs([resource])[resource].result()

    start(containers, "SSL", **variables)
    containers.wait_ready(1)
    admin = AdminClient(
        {
            "bootstrap.servers": containers.address(1),
            "security.protocol": "ssl",
            "ssl.ca.location": str(ca.pem),
        }
    )
    with pytest.raises(KafkaException, match="cannot be read"):
        alter(location, tmp_path / "missing.jks")
    with pytest.raises(KafkaException, match="no TLS listener"):
        alter("listener.name.other.ssl.keystore.location", ca.issue("other"))
    assert shown() == "first"

    alter(password, STORE_PASSWORD)
    alter(location, ca.issue("second"))
    until(lambda: shown() == "second", shown)
    (described,) = admin.describe_configs([ConfigResource("broker", "1")]).values()
    assert described.result()[location].value.endswith("second.jks")
    assert described.result()[password].value is None
    overridden = described.result()[location].synonyms["ssl.keystore.location"]
    assert overridden.value.endswith("first.jks")
    secrets = described.result()[password].synonyms
    assert {name: entry.value for name, entry in secrets.items()} == {
        password: None,
        "ssl.keystore.password": None,
    }
    assert STORE_PASSWORD not in containers.log(1)

    containers.stop(1)
    start(containers, "SSL", **variables)
    containers.wait_ready(1)
    assert shown() == "second"

    alter(location, None)
    until(lambda: shown() == "first", shown)
