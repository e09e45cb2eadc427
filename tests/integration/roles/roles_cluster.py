"""Three brokers that accept tokens with groups on every path, and a client for each path."""

import uuid

import httpx
import messages
from gateway_cluster import GatewayCluster
from gateway_wire import Client, produced
from harness import comes_to
from members import TOLERATE_STALLS
from tokens import Issuer
from wire_client import APIS, WireClient

AUTHORIZER = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"
TOPIC, GROUP, USER = 2, 3, 7
ALL, READ, WRITE, DESCRIBE = 2, 3, 4, 8
DENY, ALLOW = 2, 3
DENIED, NOT_LEADER = 29, 6
TOKENS, HTTP, REGISTRY = 12, 15, 18  # the distance of these ports from a broker's first
# No role names these groups. They have the form of Entra's.
OTHER_GROUPS = [str(uuid.UUID(int=i)) for i in range(300)]


def acl(principal, operation, name, permission=ALLOW, resource=TOPIC):
    return {
        "resource_type": resource,
        "resource_name": name.removesuffix("*"),
        "resource_pattern_type": 4 if name.endswith("*") else 3,
        "principal": principal,
        "host": "*",
        "operation": operation,
        "permission_type": permission,
    }


def member(role, principal):
    return acl(principal, ALL, f"Role:{role}", resource=USER)


def matching(principal=None, name=None):
    """A filter for DescribeAcls or DeleteAcls."""
    return {
        "resource_type_filter": 1,
        "resource_name_filter": name,
        "pattern_type_filter": 1,
        "principal_filter": principal,
        "host_filter": None,
        "operation": 1,
        "permission_type": 1,
    }


class TokenClient(Client):
    """A connection to any port."""

    def __init__(self, port, token):
        messages.Connection.__init__(self, "127.0.0.1", port, APIS, "roles-test")
        self.response = self.authenticate(token)

    def authenticate(self, token):
        assert self.ask("sasl_handshake", 1, {"mechanism": "OAUTHBEARER"})["error_code"] == 0
        message = f"n,,\1auth=Bearer {token}\1\1".encode()
        return self.ask("sasl_authenticate", 2, {"auth_bytes": message})

    def writes(self, topic):
        """Whether all partitions that this connection reaches accept a record, or all deny it."""
        errors = set(produced(self.produce(topic)).values()) - {NOT_LEADER}
        assert errors in ({0}, {DENIED}), errors
        return errors == {0}


class RolesCluster(GatewayCluster):
    """The first listener is open, for the test's administration."""

    ports_per_broker = 7

    def __init__(self, build, port, *settings):
        super().__init__(build, port, settings, "SASL_PLAINTEXT", balanced=False)
        self.issuer = Issuer(self.data)
        self.issuer.publish(f"{self.data}/keys.json")

    def settings(self, node):
        base = super().settings(node)
        tokens = ",TOKENS://" + self.address(node, TOKENS)
        return base | {
            "listeners": base["listeners"] + tokens,
            "advertised.listeners": base["advertised.listeners"] + tokens,
            "listener.security.protocol.map": base["listener.security.protocol.map"]
            + ",TOKENS:SASL_PLAINTEXT",
            "http.listener": self.address(node, HTTP),
            "http.security.listener": "TOKENS",
            "schema.registry.listener": self.address(node, REGISTRY),
            "sasl.enabled.mechanisms": "OAUTHBEARER,SCRAM-SHA-256",
            "sasl.oauthbearer.jwks.endpoint.url": f"file://{self.data}/keys.json",
            "sasl.oauthbearer.groups.claim.name": "groups",
            "delegation.token.secret.key": "a secret for tests",
            # A request that lost its principal on the way would be allowed.
            "super.users": "User:ANONYMOUS;Role:operators",
            "shards": 2,
            **dict(s.split("=") for s in (AUTHORIZER, TOLERATE_STALLS)),
        }

    @property
    def token_bootstrap(self):
        return ",".join(self.address(node, TOKENS) for node in self.ports)

    def token(self, user, *groups):
        return self.issuer.token(user, groups=[*OTHER_GROUPS[:150], *groups, *OTHER_GROUPS[150:]])

    def direct(self, token, node=1):
        return TokenClient(self.ports[node] + TOKENS, token)

    def through_gateway(self, token, node=1):
        return TokenClient(self.gateway_ports[node], token)

    def http(self, token, shift=HTTP, node=1):
        return httpx.Client(
            base_url=f"http://{self.address(node, shift)}",
            headers={"authorization": f"Bearer {token}"},
            timeout=90,
            trust_env=False,
        )

    def listed(self, node=1, version=3, **what):
        response = WireClient(self, node).request("describe_acls", version, **matching(**what))
        return [
            (r["resource_name"], a["principal"]) for r in response["resources"] for a in r["acls"]
        ]

    def wait_until_applied(self, holds, **what):
        """Connections go to the shards in turn, so two in a row see both shards."""
        for node in self.ports:
            comes_to(lambda n=node: [holds(self.listed(n, **what)) for _ in range(2)], all)

    def create_acls(self, *acls):
        results = WireClient(self).request("create_acls", 3, creations=acls)["results"]
        assert [r["error_code"] for r in results] == [0] * len(acls), results
        self.wait_until_applied(
            bool, principal=acls[-1]["principal"], name=acls[-1]["resource_name"]
        )

    def remove_member(self, role, principal):
        what = {"principal": principal, "name": f"Role:{role}"}
        response = WireClient(self).request("delete_acls", 3, filters=[matching(**what)])
        assert [a["error_code"] for a in response["filter_results"][0]["matching_acls"]] == [0]
        self.wait_until_applied(lambda found: not found, **what)
