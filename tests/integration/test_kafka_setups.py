"""Kafka's single-node, combined and isolated set-ups, with each kind of protection."""

import json

import pytest
from containers import INTERNAL, PEER
from harness import until
from stores import Authority, client_file, store_variables

SECURITY = "org.apache.kafka.common.security"
TOPOLOGIES = {
    "single": {1: "broker,controller"},
    "combined": dict.fromkeys((1, 2, 3), "broker,controller"),
    "isolated": {**dict.fromkeys((4, 5, 6), "controller"), **dict.fromkeys((1, 2, 3), "broker")},
    "small": {4: "controller", 1: "broker", 2: "broker"},
}


class Setup:
    """As in Kafka's examples, a node gets only the secrets that its own listeners need."""

    def __init__(self, containers, topology, protocol, controller_protocol="PLAINTEXT"):
        self.containers, self.roles = containers, dict(TOPOLOGIES[topology])
        self.protocol, self.controller_protocol = protocol, controller_protocol
        self.ca = Authority(containers.folder)
        self.stores = self.ca.issue("node", hosts="DNS:elsewhere"), self.ca.truststore()
        self.brokers = [node for node, roles in self.roles.items() if "broker" in roles]
        self.voters = [node for node, roles in self.roles.items() if "controller" in roles]
        self.client = client_file(
            *self.stores,
            f"security.protocol={protocol}",
            "ssl.endpoint.identification.algorithm=",
            "sasl.mechanism=PLAIN",
            f'sasl.jaas.config={SECURITY}.plain.PlainLoginModule required '
            'username="app" password="a";',
        )

    def secrets(self, node, protocols, password):
        variables = {}
        if "SSL" in protocols:
            variables |= store_variables(*self.stores)
            variables["KAFKA_SSL_CLIENT_AUTH"] = "required"
            variables["KAFKA_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM"] = ""
        if "SASL" in protocols:
            jaas = self.containers.folder / f"jaas-{node}.conf"
            jaas.write_text(
                f'KafkaServer {{ {SECURITY}.plain.PlainLoginModule required username="node" '
                f'password="{password}" user_node="{password}" user_app="a"; }};\n'
                f"controller.KafkaServer {{ {SECURITY}.scram.ScramLoginModule required "
                'username="controller" password="c"; };'
            )
            variables["KAFKA_OPTS"] = f"-Djava.security.auth.login.config={jaas}"
            variables["KAFKA_SASL_ENABLED_MECHANISMS"] = "PLAIN"
            variables["KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL"] = "PLAIN"
            variables["KAFKA_SASL_MECHANISM_CONTROLLER_PROTOCOL"] = "SCRAM-SHA-512"
        return variables

    def start_node(self, node, protocol=None, password="n", **more):
        address, roles = self.containers.address, self.roles[node]
        protocol = protocol or self.protocol
        protocols, listeners = [f"CONTROLLER:{self.controller_protocol}"], []
        variables = {
            "KAFKA_NODE_ID": node,
            "KAFKA_PROCESS_ROLES": roles,
            "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
            "KAFKA_CONTROLLER_QUORUM_VOTERS": ",".join(
                f"{voter}@{address(voter, PEER)}" for voter in self.voters
            ),
            "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR": 1,
        }
        if "broker" in roles:
            listeners += [f"OUTER://{address(node)}", f"INNER://{address(node, INTERNAL)}"]
            protocols += [f"OUTER:{protocol}", f"INNER:{protocol}"]
            variables["KAFKA_INTER_BROKER_LISTENER_NAME"] = "INNER"
        if "controller" in roles:
            listeners.append(f"CONTROLLER://{address(node, PEER)}")
        else:  # only because all nodes share one host
            variables["FLOTILLA_PEER_LISTENER"] = address(node, PEER)
        variables["KAFKA_LISTENERS"] = ",".join(listeners)
        variables["KAFKA_LISTENER_SECURITY_PROTOCOL_MAP"] = ",".join(protocols)
        variables |= self.secrets(node, ",".join(protocols), password)
        self.containers.start(node, **variables | more)

    def start(self, **more):
        for node in self.roles:
            self.start_node(node, **more)
        self.containers.wait_ready(*self.roles)
        return self

    def call(self, command, stdin=""):
        return self.containers.call(1, command, *self.client, stdin=stdin)

    def ask(self, command):
        return json.loads(self.call(command + " -o json"))

    def check_replication(self, topic="t"):
        self.call(f"topic create {topic} -p 3 -r {len(self.brokers)}")
        self.call(f"produce {topic}", stdin="a\nb\n")
        assert sorted(self.call(f"consume {topic} -o beginning -e").split()) == ["a", "b"]
        self.call("cluster health --until-healthy --wait 100")
        for partition in self.ask(f"topic describe {topic}")["partitions"]:
            assert sorted(partition["replicas"]) == self.brokers


@pytest.mark.parametrize("protocol", ["PLAINTEXT", "SSL", "SASL_PLAINTEXT"])
@pytest.mark.parametrize("topology", ["single", "combined", "isolated"])
def test_examples(containers, topology, protocol):
    setup = Setup(containers, topology, protocol).start()

    setup.check_replication()
    status = setup.ask("cluster status")
    assert [broker["node"] for broker in status["brokers"]] == setup.brokers
    assert status["controller"] in setup.brokers
    if protocol == "SSL" and topology != "single":
        assert f"node=2 address={containers.address(2, PEER)} tls=yes" in containers.log(1)


@pytest.mark.parametrize(
    ("topology", "protocol", "controller_protocol"),
    [
        ("small", "SASL_SSL", "SASL_PLAINTEXT"),
        pytest.param("small", "SSL", "SSL", marks=pytest.mark.slow),
        pytest.param("small", "PLAINTEXT", "SASL_SSL", marks=pytest.mark.slow),
        pytest.param("combined", "SSL", "SASL_PLAINTEXT", marks=pytest.mark.slow),
    ],
)
def test_protected_controller_listener(containers, topology, protocol, controller_protocol):
    Setup(containers, topology, protocol, controller_protocol).start(
        FLOTILLA_SHARDS=2
    ).check_replication()


def test_bitnami_credentials(containers):
    setup = Setup(containers, "small", "SASL_PLAINTEXT", "SASL_PLAINTEXT")
    setup.start(
        KAFKA_OPTS="",
        KAFKA_CLIENT_USERS="app",
        KAFKA_CLIENT_PASSWORDS="a",
        KAFKA_INTER_BROKER_PASSWORD='n"\\',
        KAFKA_CONTROLLER_PASSWORD="c",
    ).check_replication()


# ---- never less protection than was configured
def expect_rejection(setup, reason, **settings):
    """A new broker with these settings is not let in."""
    setup.roles[7] = "broker"
    setup.start_node(7, **settings)
    logs = setup.containers.log
    until(lambda: reason in logs(7) + logs(1), lambda: f"never logged: {reason}")
    assert "ready: " not in logs(7)
    assert [node["node"] for node in setup.ask("node list")] == setup.brokers
    setup.containers.stop(7)


def test_a_broker_needs_the_password(containers):
    setup = Setup(containers, "single", "SASL_PLAINTEXT").start()

    expect_rejection(setup, "SASL authentication failed", password="guess")
    expect_rejection(setup, "requires SASL between brokers", protocol="PLAINTEXT")


def test_a_broker_needs_a_trusted_certificate_and_principal(containers, tmp_path):
    setup = Setup(containers, "single", "SSL").start(
        KAFKA_AUTHORIZER_CLASS_NAME="org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        KAFKA_SUPER_USERS="User:CN=node; User:CN=newcomer",
    )
    stranger = Authority(tmp_path, "other").issue("stranger")

    expect_rejection(setup, "requires TLS", protocol="PLAINTEXT")
    expect_rejection(setup, "rejected a peer connection", KAFKA_SSL_KEYSTORE_LOCATION=stranger)
    expect_rejection(
        setup,
        "CN=app does not identify a broker",
        KAFKA_SSL_KEYSTORE_LOCATION=setup.ca.issue("app"),
    )
    setup.start_node(7, KAFKA_SSL_KEYSTORE_LOCATION=setup.ca.issue("newcomer", usage="serverAuth"))
    containers.wait_ready(7)


def test_host_names_are_verified_by_default(containers):
    setup = Setup(containers, "single", "SSL").start()

    expect_rejection(setup, "subjectAltName", KAFKA_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM="https")


# ---- dedicated controllers
@pytest.mark.slow
def test_only_controllers_vote_and_one_may_fail(containers):
    setup = Setup(containers, "isolated", "PLAINTEXT").start()
    assert not any(node["voter"] for node in setup.ask("node list"))
    assert containers.run(1, "cluster health").stderr == ""
    until(lambda: containers.http(4, "/readyz")[0] == 200, lambda: "not ready")
    done = containers.run(1, "topic create wide -r 4")
    assert "only 3 broker(s)" in done.stderr

    containers.stop(4)

    setup.check_replication()
    until(lambda: "Controller 4 is down" in containers.run(1, "cluster health").stderr, str)


@pytest.mark.slow
def test_a_broker_that_becomes_a_controller_keeps_its_replicas(containers):
    setup = Setup(containers, "combined", "PLAINTEXT").start()
    setup.check_replication()

    containers.stop(3)
    setup.roles[3] = "controller"
    setup.start_node(3)
    containers.wait_ready(3)

    def settled():
        partitions = setup.ask("topic describe t")["partitions"]
        return all(p["leader"] in (1, 2) and sorted(p["in_sync"]) == [1, 2, 3] for p in partitions)

    until(settled, lambda: setup.call("topic describe t"))
    assert [node["node"] for node in setup.ask("node list")] == [1, 2]
    containers.stop(2)
    setup.call("produce t", stdin="c\nd\ne\n")  # the controller's replicas make the majority


def test_a_broker_waits_until_the_controllers_have_formed(containers):
    setup = Setup(containers, "isolated", "PLAINTEXT")
    setup.voters = [4, 5]
    setup.start_node(1)
    setup.voters = [4, 5, 6]
    setup.start_node(4)
    setup.start_node(5)
    containers.wait_log(1, "the controllers to form the cluster")

    setup.start_node(6)

    containers.wait_ready(1)


def test_a_controller_with_a_client_listener_remains_a_broker(containers):
    setup = Setup(containers, "single", "PLAINTEXT").start(KAFKA_PROCESS_ROLES="controller")

    assert "also a broker" in containers.log(1)
    setup.check_replication()
