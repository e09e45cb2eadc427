"""The registry has the cluster's TLS, logins and ACLs."""

import ssl

import pytest
from confluent_kafka.schema_registry import SchemaRegistryClient, record_subject_name_strategy
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from harness import comes_to, free_ports
from registry_cluster import RegistryCluster, code, record, register
from rest_cluster import b64, create, ok, produce, read_all
from schema_cli import Cli
from stores import KEY_PASSWORD, STORE_PASSWORD, Authority

DENIED = 40301
USERS = ["root", "ann", "bob", "reader", "nobody"]
ACLS = ["allow ann write topic:a", "allow bob write topic:b", "allow reader read topic:a"]
ACLS += ["allow ann alter-configs topic:a", "deny bob all topic:hidden"]
ACLS += ["allow monitor describe topic:*", "deny reader all topic:a-Secret"]


@pytest.fixture(scope="module")
def secured(build, first_port, tmp_path_factory):
    """One broker. Its first listener is open, for the test's administration."""
    authority = Authority(tmp_path_factory.mktemp("ca"))
    port = free_ports(first_port, 40)
    passwords = " ".join(f'user_{user}="pw"' for user in USERS)
    with RegistryCluster(
        build,
        1,
        port,
        f"listeners=PLAINTEXT://127.0.0.1:{port},SASL_SSL://127.0.0.1:{port + 5}",
        f"ssl.keystore.location={authority.issue('broker')}",
        f"ssl.keystore.password={STORE_PASSWORD}",
        f"ssl.key.password={KEY_PASSWORD}",
        "sasl.enabled.mechanisms=PLAIN",
        "plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule "
        f"required {passwords};",
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users=User:ANONYMOUS;User:root",
    ) as broker:
        broker.pem, broker.secure_address = str(authority.pem), f"127.0.0.1:{port + 5}"
        for acl in ACLS:
            broker.call(f"acl {acl}")
        yield broker


@pytest.fixture(scope="module")
def users(secured):
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    tls.load_verify_locations(secured.pem)
    clients = {user: secured.registry(tls=tls, auth=(user, "pw")) for user in USERS}
    comes_to(lambda: code(clients["bob"].get("/config/hidden")), lambda found: found == DENIED)
    return clients | {None: secured.registry(tls=tls)}


def codes(users, names, method, path, body=None):
    """The result of one request for each of these users."""
    return [code(users[name].request(method, path, json=body)) for name in names.split()]


def test_a_topics_subjects_have_its_permissions(users):
    assert code(users[None].get("/subjects")) == 401
    body = {"schema": record("A")}
    for subject in "a-value", ":.x:a-key", "a-com.acme.Order":
        path = f"/subjects/{subject}/versions"
        assert codes(users, "bob reader ann", "POST", path, body) == [DENIED, DENIED, 200]
    version = ok(users["reader"].get("/subjects/a-value/versions/1"))
    paths = [f"/schemas/ids/{version['id']}", f"/schemas/guids/{version['guid']}/ids"]
    for path in [*paths, "/subjects/a-value/versions", "/config/a-value?defaultToGlobal=true"]:
        assert codes(users, "bob reader", "GET", path) == [DENIED, 200]
    for path in "/subjects/a-value", "/compatibility/subjects/a-value/versions":
        assert codes(users, "bob reader", "POST", path, body) == [DENIED, 200]
    assert ok(users["bob"].get("/schemas?subjectPrefix=a-")) == []
    assert ok(users["bob"].get("/contexts")) == ["."]

    references = [{"name": "A", "subject": "a-value", "version": 1}]
    assert code(register(users["bob"], "b-value", '["A"]', references=references)) == DENIED
    for own, other in ("b-value", ":.::.x:a-key"), (":.x:b-value", "a-key\0.proto"):
        references[0]["subject"] = other
        assert code(register(users["bob"], own, '["A"]', references=references)) == 42201
    ok(users["root"].put("/config/b-key", json={"alias": "a-value"}))
    assert code(users["bob"].get("/subjects/b-key/versions/1")) == DENIED
    assert code(register(users["bob"], "b-key", record("A", "b"))) == DENIED

    level = {"compatibility": "BACKWARD"}
    for path, of_ann in ("/config/a-value", 200), ("/config", DENIED), ("/config/:.x:", DENIED):
        assert codes(users, "bob ann root", "PUT", path, level) == [DENIED, of_ann, 200]
    assert codes(users, "ann root", "DELETE", "/subjects/a-value") == [DENIED, 200]


def test_a_record_name_needs_no_dot(secured, users):
    body = {"schema": record("Tip")}
    secured.call("topic create till -p 1")
    # Only an ACL names the topic `a`, and no ACL names `till`.
    for subject in "a-Tip", "a-Tip jar", "a-tip-paid", ":.x:a-Tip":
        path = f"/subjects/{subject}/versions"
        assert codes(users, "bob ann", "POST", path, body) == [DENIED, 200]
        assert codes(users, "bob reader", "GET", path) == [DENIED, 200]
    assert codes(users, "bob root", "POST", "/subjects/till-Tip/versions", body) == [DENIED, 200]
    assert [s["subject"] for s in ok(users["root"].get("/summaries?topic=till"))] == ["till-Tip"]
    assert code(users["reader"].get("/subjects/a-Secret/versions")) == DENIED
    for shared in "common-types", "a-types.proto":
        ok(register(users["bob"], shared, record("Types")))
        ok(users["reader"].get(f"/subjects/{shared}/versions"))


def test_only_an_administrator_imports(users):
    for request in [
        ("PUT", "/mode/:.import:a-value", {"mode": "IMPORT"}),
        ("POST", "/subjects/:.import:a-value/versions", {"schema": '"int"', "id": 7000}),
        ("POST", "/unreadable/skip"),
    ]:
        assert codes(users, "ann root", *request) == [DENIED, 200]


def test_a_shared_subject_belongs_to_its_creator(secured, users):
    def client(user):
        login = {"basic.auth.user.info": f"{user}:pw", "ssl.ca.location": secured.pem}
        return SchemaRegistryClient({"url": secured.url(scheme="https"), **login})

    settings = {"subject.name.strategy": record_subject_name_strategy}
    context = SerializationContext("a", MessageField.VALUE)
    for user in "ann", "bob":
        payload = AvroSerializer(client(user), record("Shared", "a"), conf=settings)({}, context)
    assert AvroDeserializer(client("reader"), conf=settings)(payload, context) == {"a": ""}

    request = "POST", "/subjects/Shared/versions", {"schema": record("Shared", "b")}
    assert codes(users, "bob reader ann", *request) == [DENIED, DENIED, 200]
    assert code(users["ann"].delete("/subjects/Shared")) == DENIED
    assert code(users["nobody"].get("/subjects/Shared/versions/1")) == DENIED
    assert code(register(users["bob"], "hidden", '"int"')) == DENIED


def test_a_record_is_decoded_only_with_a_schema_that_its_reader_may_read(secured, users):
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    tls.load_verify_locations(secured.pem)
    with secured.client(tls, auth=("root", "pw")) as root:
        path = create(root, "a")
        for subject in "a-key", "Everybodys", "b-secret.Type":
            schema_id = ok(register(users["root"], subject, record("R", subject[0])))["id"]
            value = b64(schema_id.to_bytes(5, "big") + b"\0")
            produce(root, path, [{"value": value, "value_encoding": "base64"}])
        assert all("value_decoded" in r for r in read_all(root, path, decode="true"))
    with secured.client(tls, auth=("reader", "pw")) as reader:
        records = read_all(reader, path, decode="true")
    assert [r.get("value_decoded") for r in records] == [{"a": ""}, {"E": ""}, None]
    assert "may not read" in records[2]["value_schema"]["error"]


def test_the_command_line_uses_its_kafka_login(secured, users, build, tmp_path):
    cli = Cli(build, tmp_path, "-b", secured.secure_address, "--command-config", "client")
    cli.write(
        "client",
        "security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\nsasl.password=pw\n"
        f"ssl.ca.location={secured.pem}\nbasic.auth.credentials.source=SASL_INHERIT\n",
    )
    cli.write("a.avsc", record("Cli"))
    cli.run("schema register cli-value a.avsc -X sasl.username=root")
    command = "schema register b-com.acme.Cli a.avsc -X sasl.username=bob"
    assert "--registry" in cli.error(command, 1)
    assert "needs `alter` on the cluster" in cli.error("schema adopt -X sasl.username=bob", 1)
    cli.run(f"{command} --registry {secured.url(scheme='https')}")
