"""Roles in `flotilla role`, `acl`, `user`, `apply` and `export`."""

import json
import os
import shlex
import signal
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from command_line import tool
from gateway_cluster import GatewayCluster
from harness import ROOT, capture, free_ports
from jvm import run_java
from members import TOLERATE_STALLS, Members
from release import release
from tokens import Issuer
from wire_client import WireClient

SECURE = [
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users=User:ANONYMOUS;Role:root",
    TOLERATE_STALLS,
]
CLAIM = "sasl.oauthbearer.groups.claim.name"
PRUNE = "--prune acls,roles --all"
NOTHING = "acls: []\nroles: []"
USAGE, NOT_FOUND, REFUSED, PARTLY = 2, 3, 4, 5


class Admin:
    """Runs commands on one broker, so that each sees the changes of those before it."""

    def __init__(self, cluster: Members) -> None:
        self.cluster = cluster

    def run(self, line: str, status: int = 0, stdin: str = "") -> str:
        broker = "" if " -b " in line else f" -b {self.cluster.address(1)}"
        done = tool(self.cluster, f"{line}{broker} --wait 100", stdin)
        assert done.returncode == status, done.stdout + done.stderr
        self.stdout = done.stdout
        return done.stdout + done.stderr

    def ask(self, line: str, status: int = 0) -> Any:
        self.run(f"{line} -o json", status)
        return json.loads(self.stdout)

    def apply(self, text: str, options: str = "", status: int = 0) -> str:
        return self.run(f"apply -f - {options}", status, text)

    def export(self) -> str:
        self.run("export")
        return self.stdout

    def members(self) -> dict[str, list[str]]:
        return {row["role"]: row["members"] for row in self.ask("role list")}

    def settle(self, text: str) -> None:
        """Applies a file, and lets every broker catch up."""
        self.apply(text, f"{PRUNE} --yes")
        for node in self.cluster.ports:
            self.apply(text, f"{PRUNE} --check -b {self.cluster.address(node)}")


@pytest.fixture(scope="module")
def issuer(tmp_path_factory: pytest.TempPathFactory) -> Issuer:
    return Issuer(str(tmp_path_factory.mktemp("issuer")))


@pytest.fixture(scope="module")
def cluster(build: str, first_port: int, issuer: Issuer) -> Iterator[GatewayCluster]:
    issuer.publish(f"{issuer.key}.json")
    settings = [
        *SECURE,
        "sasl.enabled.mechanisms=SCRAM-SHA-256,OAUTHBEARER",
        f"sasl.oauthbearer.jwks.endpoint.url=file://{issuer.key}.json",
        f"listener.name.gateway.oauthbearer.{CLAIM}=groups",
    ]
    port = free_ports(first_port + 600, 12)
    with GatewayCluster(build, port, settings, "SASL_PLAINTEXT", balanced=False) as started:
        Admin(started).run("user create ops", stdin="secret")
        yield started


@pytest.fixture
def admin(cluster: GatewayCluster) -> Admin:
    admin = Admin(cluster)
    admin.apply(NOTHING, f"{PRUNE} --yes")
    return admin


def as_ops(cluster: GatewayCluster) -> str:
    return (
        f"-b {cluster.gateway} -X security.protocol=SASL_PLAINTEXT"
        " -X sasl.mechanism=SCRAM-SHA-256 -X sasl.username=ops -X sasl.password=secret"
    )


def with_token(cluster: GatewayCluster, path: Path) -> str:
    return (
        f"-b {cluster.gateway} -X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=OAUTHBEARER"
        f" -X sasl.oauthbearer.token.endpoint.url=file://{path}"
    )


def test_the_life_of_a_role(admin: Admin) -> None:
    assert "no roles" in admin.run("role list")
    admin.run("acl allow Role:billing read 'topic:billing.*'")
    assert "would be added" in admin.run("role add billing ops --dry-run")
    assert admin.members() == {"billing": []}
    shown = admin.run("role add billing ops User:ops Group:Finance")
    assert shown.count("was added") == 2 and "topic:billing.*" in admin.stdout
    again = admin.ask("role add Role:billing ops bob")
    assert [(m["member"], m["existed"], m["added"]) for m in again["members"]] == [
        ("User:ops", True, False),
        ("User:bob", False, True),
    ]
    acls = admin.ask("acl list")
    assert [acl["user"] for acl in acls] == ["Role:billing"] and "warning" not in acls[0]
    assert admin.ask("acl list --user Role:billing") == acls == again["acls"]
    everyone = ["Group:Finance", "User:bob", "User:ops"]
    described = {"role": "billing", "members": everyone, "acls": acls, "super_user": False}
    assert admin.ask("role describe billing") == described
    assert admin.ask("user list")[0]["roles"] == ["billing"]
    assert "role remove" in admin.run("acl remove ops all user:Role:billing", USAGE)
    assert "role remove" in admin.run("acl remove Group:Finance all user:Role:billing", USAGE)
    admin.run("acl remove ops all 'user:*'", NOT_FOUND)
    command = "`flotilla role remove billing User:bob`"
    assert command in admin.run("user create bob", stdin="secret")
    assert "role" not in admin.run("user create bob", stdin="changed")
    assert command in admin.run("user delete bob --yes")
    admin.run("role remove billing bob --dry-run")
    admin.run("role delete billing --dry-run")
    admin.run("role delete billing", REFUSED)
    assert admin.ask("role describe billing") == described

    assert "User:eve is not a member" in admin.run("role remove billing bob eve", PARTLY)
    admin.run("role remove billing bob", NOT_FOUND)
    admin.run("acl deny Role:billing write topic:a")
    admin.run("acl allow ops write topic:a")
    assert "super.users" in admin.run("role add root ops")
    assert "role root, which is in super.users" in admin.run("user delete ops --dry-run")
    deleted = admin.ask("role delete billing --yes")[0]
    assert deleted["deleted"] and {risk["kind"] for risk in deleted["risks"]} == {"access"}
    assert admin.members() == {"root": ["User:ops"]}
    assert [acl["user"] for acl in admin.ask("acl list")] == ["ops"]
    admin.run("role delete billing --yes", NOT_FOUND)
    admin.run("role describe billing", NOT_FOUND)


def test_bad_input(admin: Admin) -> None:
    for line, error in {
        "role add r": "1 to 10000 members",
        "role add role:r a": "Invalid role",
        "role add User:a r": "Invalid role",
        "role add Role: a": "must not be empty",
        "role add '*' a": "must not be empty or *",
        "role add 'r ' a": "white space",
        "role add r a group:g": "Invalid member",
        "role add r user:a": "Invalid member",
        "role add r Role:s": "a role cannot be a member",
        "role add r 'Group: g'": "white space",
        "role add r 'User:*'": "User:NAME or Group:NAME",
        "role add r Group:": "User:NAME or Group:NAME",
        f"role add r {'a' * 1020}": "too long",
        "role remove r group:g": "Invalid member",
        "acl allow Role: read topic:a": "must not be empty",
        "acl allow 'Role:*' read topic:a": "must not be empty or *",
        "acl allow 'Role: r' read topic:a": "exactly Role:NAME",
        "acl allow a all user:Role:r": "flotilla role add",
        "acl test Role:r read topic:a --group g": "needs a user",
    }.items():
        assert error in admin.run(line, USAGE), line
    assert admin.members() == {} and admin.ask("acl list") == []
    assert "flotilla role add" in admin.run("acl allow Group:g read topic:a")
    assert "a user, not a role" in admin.run("acl allow role:r read topic:a")


def test_likely_typos_get_a_warning(admin: Admin) -> None:
    admin.apply("""
roles:
  - {name: data, members: ["CN=a,OU=b", "Group:Doe, Jane"]}
  - {name: ops, members: [ann]}
  - {name: ann, members: [bob]}
""")
    for line, warning in {
        "acl deny Role:dta read topic:a": "Warning: Role dta has no members",
        "acl allow Role:dta read topic:a": "allow: Role dta has no members yet",
        "acl deny data read topic:a": "For the role, specify Role:data",
        "role add data Groups:Data": "For a group, specify Group:Data",
    }.items():
        assert warning in admin.run(f"{line} --dry-run"), line
    for name in "Role:data", "User:data", "ops", "ann", "eve":
        assert "Warning" not in admin.run(f"acl deny {name} read topic:a --dry-run"), name
    assert "Warning" not in admin.run("role add data oidc:ann Group:Data --dry-run")
    assert admin.ask("acl list") == []
    tested = admin.run("acl test bob read topic:a --group A,B --group 'Doe, Jane'", 1)
    assert tested.count("Warning") == 1 and '"A,B" is tested as one group' in tested
    assert "'Group:Doe, Jane' 'User:CN=a,OU=b'" in admin.run("role list")
    removal = admin.run("acl remove Role:data read 'topic:a*' --dry-run", NOT_FOUND)
    assert removal.count("Clients may be missing") == 1
    assert "prefix" not in admin.run("acl test --help") and " all;" not in admin.stdout


def test_settings_that_would_match_nobody(admin: Admin, flotilla: Path, tmp_path: Path) -> None:
    for name in "Role:billing", "Group:Data":
        refusal = admin.run(f"quota set --user {name} producer_byte_rate=1000", 2)
        assert "cannot name a role or a group" in refusal
        declared = f"quotas: [{{user: '{name}', config: {{producer_byte_rate: 1000}}}}]"
        assert "cannot name a role or a group" in admin.apply(declared, "--dry-run")
    for users, warns in ("User:a; Group:ops", True), ("User:Group:a;Role:ops;", False):
        file = tmp_path / "server.properties"
        file.write_text(f"log.dirs={tmp_path}/data\nsuper.users={users}\n")
        checked = capture([flotilla, "server", "--check", "--config", file], text=True)
        assert ("matches nobody" in checked.stderr) == warns, checked.stderr


def test_names_survive_export_and_apply(admin: Admin) -> None:
    names = "/team/a", "Doe, Jane", "größe: #1", "3f2504e0-4f89-11d3-9a0c-0305e82c3301", "Role:x"
    for name in names:
        role, user, group = (shlex.quote(f"{kind}:{name}") for kind in ("Role", "User", "Group"))
        admin.run(f"role add {role} {user} {group}")
        admin.run(f"acl allow {role} read topic:a")
    admin.run("acl allow User:Role:x write topic:a")
    members = {name: [f"Group:{name}", f"User:{name}"] for name in names}
    assert admin.members() == members
    acls = admin.ask("acl list")
    assert {acl["user"] for acl in acls} == {"User:Role:x", *(f"Role:{name}" for name in names)}
    exported = admin.export()
    assert "No changes" in admin.apply(exported, PRUNE)
    admin.apply(NOTHING, f"{PRUNE} --yes")
    assert admin.members() == {}
    admin.apply(exported, "--yes")
    assert (admin.members(), admin.ask("acl list"), admin.export()) == (members, acls, exported)

    # As 0.5.0 exported the ACL of that user.
    old = "acls: [{user: Role:x, topic: a, operations: write}]"
    assert "user: User:Role:x" in admin.apply(old, "--prune acls --all --yes", REFUSED)
    admin.run("acl remove Role:x write topic:a", NOT_FOUND)
    admin.run("acl remove User:Role:x write topic:a")
    admin.apply(old, "--yes")
    assert len(admin.ask("acl list --user Role:x")) == 1


def test_acl_test_names_the_role_and_the_membership(admin: Admin) -> None:
    admin.settle("""
roles:
  - {name: billing, members: [ann, Group:Finance]}
  - {name: interns, members: [Group:Summer]}
  - {name: root, members: [Group:Ops]}
acls:
  - {role: billing, topic: pay, operations: read}
  - {role: interns, topic: pay, operations: read, permission: deny}
""")

    def decide(user: str, groups: str, status: int) -> tuple[Any, ...]:
        options = "".join(f" --group {group}" for group in groups.split())
        result = admin.ask(f"acl test {user} read topic:pay{options}", status)
        return result.get("role"), result.get("through"), result.get("roles")

    assert decide("bob", "", 1) == decide("bob", "finance ann", 1) == (None, None, None)
    assert decide("ann", "", 0) == ("billing", ["User:ann"], ["billing"])
    assert decide("ann", "x Group:Finance", 0)[1] == ["User:ann", "Group:Finance"]
    assert decide("ann", "Summer", 1) == ("interns", ["Group:Summer"], ["billing", "interns"])
    assert decide("bob", "Summer Ops", 0) == ("root", ["Group:Ops"], ["interns", "root"])
    assert decide("ANONYMOUS", "Summer", 0) == (None, None, ["interns"])
    assert decide("Role:billing", "", 0) == ("billing", [], ["billing"])
    assert admin.run("acl test bob read topic:pay --group Finance") == (
        "yes: allow Role:billing read topic:pay from *\n"
        "Group:Finance is a member of role billing.\n"
    )


def test_a_member_that_the_file_omits_is_reported(admin: Admin) -> None:
    text = "roles: [{name: root, members: [%s]}, {name: a, members: []}]"
    admin.run("role add unlisted eve")
    admin.apply(text % "ann, bob", "--confirm acls", REFUSED)
    assert "super user" in admin.apply(text % "ann, bob", "--confirm roles --exact-roles")
    warning = "User:bob is not in the file, but stays a member of the role root"
    for members in "ann", "":
        output = admin.apply(text % members)
        assert warning in output and "matches" not in output and "User:eve" not in output
    admin.apply(text % "ann", "--check")
    admin.apply(text % "ann", "--check --exact-roles --drift-status 6", 6)
    assert warning in admin.apply(text % "ann, cy", "--exact-roles --yes", PARTLY)
    assert admin.members()["root"] == ["User:ann", "User:bob", "User:cy"]
    admin.apply(text % "ann", "--exact-roles --prune roles --prefix a", PARTLY)
    assert "Warning" not in admin.apply(text % "ann", "--exact-roles --prune roles --prefix r")
    assert "matches" not in admin.apply(text % "ann", "--prune roles,settings --prefix r")
    admin.run("role remove unlisted eve")
    assert "matches" in admin.apply(text % "ann", "--prune roles,settings --all")


def test_pruning_and_the_order_of_steps(admin: Admin) -> None:
    # New roles need no confirmation, which the Helm chart's job could not give.
    admin.apply("""
roles: [{name: shop.a, members: [ann]}, {name: bank, members: [bob]}]
acls: [{role: shop.a, topic: shop.old, operations: read}]
""")
    text = "roles: [{name: shop.a, members: [eve]}]\n"
    text += "acls: [{role: shop.a, topic: shop.new, operations: read}]"
    assert "by 2 changes" in admin.apply(text, "--check", 1)
    admin.apply(text, "--prune acls,roles --prefix shop. --yes -o json")
    assert [f"{c['action']} {c['name']}" for c in json.loads(admin.stdout)["changes"]] == [
        "delete User:ann of role shop.a",
        "create allow Role:shop.a read topic:shop.new",
        "delete allow Role:shop.a read topic:shop.old",
        "create User:eve of role shop.a",
    ]
    assert "Applied 1 change" in admin.apply("acls: []", "--prune acls,settings --all --yes")
    assert "roles: []" in admin.apply("acls: []", f"{PRUNE} --yes", USAGE)
    assert admin.members() == {"bank": ["User:bob"], "shop.a": ["User:eve"]}


def access(members: dict[str, str], *acls: str) -> str:
    """A file. An ACL is "ROLE OPERATION" on the cluster, optionally with a permission."""
    entries = [
        {"role": role, "cluster": True, "operations": operation, "permission": permission}
        for role, operation, permission, *_ in (f"{acl} allow".split() for acl in acls)
    ]
    roles = [{"name": name, "members": names.split()} for name, names in members.items()]
    return json.dumps({"roles": roles, "acls": entries})


def acls_of(principal: str | None) -> dict[str, Any]:
    """A filter for DeleteAcls."""
    types = ["resource_type_filter", "pattern_type_filter", "operation", "permission_type"]
    texts = {"resource_name_filter": None, "host_filter": None, "principal_filter": principal}
    return dict.fromkeys(types, 1) | texts


@pytest.mark.slow
def test_a_long_deletion_stops_when_its_client_is_gone(admin: Admin) -> None:
    admin.run("role add wide " + " ".join(f"u{i}" for i in range(3000)))
    wire = WireClient(admin.cluster)
    nobody = [acls_of("User:nobody")] * 3000
    connection = wire.connect()
    connection.send("delete_acls", 3, {"filters": [acls_of("User:u0"), *nobody]})
    connection.close()
    # The broker works on requests in turns, so this longer one ends later.
    wire.request("delete_acls", 3, filters=nobody * 3)
    assert "User:u0" in admin.members()["wide"]


def test_a_deletion_removes_allows_then_members_then_denies(admin: Admin) -> None:
    admin.run("acl deny Role:ordered read topic:a")
    admin.run("acl allow Role:ordered read topic:b")
    admin.run("role add ordered ann")
    response = WireClient(admin.cluster).request("delete_acls", 3, filters=[acls_of(None)])
    deleted = response["filter_results"][0]["matching_acls"]
    assert [(a["resource_name"], a["error_code"]) for a in deleted] == [
        ("a", 0),
        ("b", 0),
        ("Role:ordered", 0),
    ]
    events = [e for e in admin.ask("audit") if e["action"].startswith("remove-")]
    assert [e["resource"] for e in events[-3:]] == ["topic:b", "role:ordered", "topic:a"]


@pytest.mark.slow
def test_20000_changes_in_a_cluster_with_50000_acls(build: str, port: int) -> None:
    def roles(prefix: str, n: int, size: int) -> str:
        return json.dumps({"roles": [
            {"name": f"{prefix}{r}", "members": [f"u{i}-{r}" for i in range(size)]}
            for r in range(n)
        ]})  # fmt: skip

    def acls(prefix: str, n: int) -> str:
        rows = [{"user": "app", "topic": f"{prefix}{i}", "operations": ["read"]} for i in range(n)]
        return json.dumps({"acls": rows})

    def brokers_cpu_s() -> float:
        pids = cluster.pids()
        stats = [Path(f"/proc/{pid}/stat").read_text().rsplit(")")[-1].split() for pid in pids]
        return sum(int(s[11]) + int(s[12]) for s in stats) / os.sysconf("SC_CLK_TCK")

    def cost(line: str, stdin: str = "") -> float:
        before = brokers_cpu_s()
        assert "could not be checked" not in admin.run(line, stdin=stdin)
        used = brokers_cpu_s() - before
        print(f"{line}: {used:.1f} s")
        return used

    with Members(build, 3, port, SECURE) as cluster:
        admin = Admin(cluster)
        unit = cost("apply -f -", acls("kept", 9000))
        costs = [
            cost("apply -f -", roles("wide", 1, 20000)),
            cost("apply -f -", roles("r", 1000, 21)),
            cost("role delete wide0 --yes"),
            cost("apply -f -", acls("a", 20000)),
            cost("apply -f - --prune roles --prefix r --yes", "roles: []"),
            cost("apply -f - --prune acls --prefix a --yes", "acls: []"),
        ]
        assert admin.members() == {} and len(admin.ask("acl list")) == 9000
        assert max(costs) < 30 * unit, (unit, costs)


def test_a_user_cannot_lock_itself_out(admin: Admin, cluster: GatewayCluster) -> None:
    options = f"{PRUNE} --yes {as_ops(cluster)}"
    admin.settle(access({"a": "ops"}, "a all", "b all"))
    for text in (
        access({}, "a all", "b all"),
        access({"a": "ops"}, "b all"),
        access({"a": "ops", "c": "ops"}, "a all", "c alter deny"),
    ):
        assert "lock you out. Allow ops" in admin.apply(text, options, REFUSED)
    midway = access({"b": "ops"}, "b alter", "b describe-configs")
    assert "before the last" in admin.apply(midway, options, REFUSED)
    admin.apply(access({"b": "ops"}, "b all"), options)
    admin.apply(access({"root": "ops"}), options)
    assert "lock you out" in admin.apply(NOTHING, options, REFUSED)
    assert admin.members() == {"root": ["User:ops"]}


def test_a_lockout_of_a_group_needs_confirmation(
    admin: Admin, cluster: GatewayCluster, issuer: Issuer, tmp_path: Path
) -> None:
    (tmp_path / "token").write_text(issuer.token("ann", groups=["A", "B", "C"]))
    login = with_token(cluster, tmp_path / "token")
    options = f"{PRUNE} --dry-run {login}"
    # No single group has all that the command needs.
    members, acls = {"a": "Group:A", "b": "Group:B"}, ("a alter", "b describe-configs")
    admin.settle(access(members | {"other": "Group:C"}, *acls))
    for text in (
        access({"a": "Group:A"}, *acls),
        access(members, "b describe-configs"),
        access(members | {"c": "Group:C"}, *acls, "c alter deny"),
    ):
        assert "may lock out an administrator" in admin.apply(text, options)
    assert "lock out" not in admin.apply(access(members | {"b": "Group:B bob"}, *acls), options)
    admin.settle(access({"root": "Group:C"}))
    assert "may lock out an administrator" in admin.apply(NOTHING, options)
    assert "may lock out" in admin.run(f"role remove root Group:C {login}", REFUSED)


def test_a_rejected_token(
    admin: Admin, cluster: GatewayCluster, issuer: Issuer, tmp_path: Path
) -> None:
    (tmp_path / "token").write_text(issuer.token("ann", groups=7))
    error = admin.run(f"topic list {with_token(cluster, tmp_path / 'token')}", 1)
    assert "rejected the token, and the broker's log has the reason" in error
    assert "sasl.password" not in error and "invalid_token" not in error


@pytest.mark.slow
def test_role_commands_confirm_a_lockout(admin: Admin, cluster: GatewayCluster) -> None:
    ops = as_ops(cluster)
    admin.settle(access({"a": "ops bob", "b": "ops"}, "a alter", "c alter deny"))
    for line in "role remove a ops", "role add c ops", "role delete a":
        assert "locks you out: user ops" in admin.run(f"{line} {ops}", REFUSED)
    for line in "role remove a bob", "role remove b ops", "role add c bob":
        assert "lock" not in admin.run(f"{line} {ops}")
    admin.run(f"role remove a ops --yes {ops}")


def test_a_resource_is_never_open_between_steps(build: str, port: int) -> None:
    def text(member: str, operation: str) -> str:
        return f"""
roles: [{{name: r, members: [{member}]}}]
acls:
  - {{role: r, topic: a, operations: {operation}}}
  - {{role: r, topic: b, operations: read, permission: deny}}
"""

    with Members(build, 1, port, [*SECURE, "allow.everyone.if.no.acl.found=true"]) as cluster:
        admin = Admin(cluster)
        admin.settle(text("ann", "read"))
        assert "open to everyone" in admin.apply(text("bob", "write"), f"{PRUNE} --yes", REFUSED)
        admin.settle(text("bob", "read"))
        admin.settle(text("bob", "write"))

        ignored = "read no groups from clients' tokens, because no listener accepts OAUTHBEARER"
        assert ignored in admin.apply(text("Group:G", "write"), "--dry-run")
        assert ignored in admin.run("role add r Group:G")
        assert ignored in admin.run("acl test eve read topic:b --group G", 1)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("claims", "warning"),
    [
        (("", "", ""), f"{CLAIM} is not set. No client gets a role"),
        (("a", "a", ""), "broker 1 has a, and broker 3 has no value"),
        (("a", "b", "a"), "broker 1 has a, and broker 2 has b"),
    ],
)
def test_a_claim_that_is_not_set_everywhere(
    build: str, port: int, issuer: Issuer, claims: tuple[str, ...], warning: str
) -> None:
    class Cluster(GatewayCluster):
        def settings(self, node: int) -> Any:
            return super().settings(node) | ({CLAIM: claims[node - 1]} if claims[node - 1] else {})

    issuer.publish(f"{issuer.key}.json")
    settings = [
        *SECURE,
        "sasl.enabled.mechanisms=OAUTHBEARER",
        f"sasl.oauthbearer.jwks.endpoint.url=file://{issuer.key}.json",
    ]
    with Cluster(build, port, settings, "SASL_PLAINTEXT", balanced=False) as cluster:
        assert warning in Admin(cluster).run("role add r Group:G")


def kafka_acls(cluster: Members, line: str) -> str:
    main = "org.apache.kafka.tools.AclCommand"
    done = run_java(main, "--bootstrap-server", cluster.address(1), *shlex.split(line))
    return str(done.stdout.decode())


@pytest.mark.slow
def test_kafka_acls_manages_roles(admin: Admin) -> None:
    acl = "--allow-principal Role:billing --operation Read --topic pay"
    member = "--allow-principal Group:Finance --operation All --user-principal Role:billing"
    test = "acl test bob read topic:pay --group Finance"
    kafka_acls(admin.cluster, f"--add {acl}")
    kafka_acls(admin.cluster, f"--add {member}")
    admin.export()  # waits for the broker to catch up
    admin.run(test)
    listed = kafka_acls(admin.cluster, "--list")
    assert "principal=Role:billing" in listed and "principal=Group:Finance" in listed
    kafka_acls(admin.cluster, f"--remove --force {member}")
    assert "Finance" not in admin.export()
    admin.run(test, 1)
    kafka_acls(admin.cluster, f"--remove --force {acl}")
    assert "billing" not in admin.export()


@pytest.mark.slow
def test_an_upgrade_from_0_5_0(build: str, port: int) -> None:
    cluster = Members(build, 3, port, SECURE, dev=False)
    new = cluster.binary
    old = os.path.join(ROOT, release(os.path.relpath(build, ROOT), "0.5.0"), "flotilla")
    cluster.binaries = dict.fromkeys(cluster.ports, old)
    admin = Admin(cluster)
    text = "topics: [{name: t}]\nroles: [{name: r, members: [ann]}]"

    def check_rejected(why: str) -> None:
        assert why in admin.run("role add r ann", 1)
        assert why in admin.apply(text, "--yes", REFUSED)
        assert why in admin.run("acl test Role:r read topic:a", 1)
        assert admin.export() == exported

    with cluster:
        cluster.binary = old
        admin.run("acl allow Role:r write topic:a")
        admin.apply("acls: [{principal: Role:r, topic: a, pattern: literal, operations: read}]")
        exported_by_old = admin.export()
        cluster.binary = new
        exported = admin.export()
        assert "roles" not in exported
        check_rejected("0.5.0 or earlier")
        cluster.binary = old
        admin.run("acl allow eve all user:Role:r")  # looks like a membership
        cluster.binary = new
        assert "user:Role:r" in admin.run("acl list")
        admin.run("acl remove eve all user:Role:r --dry-run")
        exported = admin.export()
        for node in cluster.ports:
            cluster.end(node, signal.SIGTERM)
            cluster.binaries[node] = new
            cluster.restart(node)
            cluster.wait_ready(node)
        check_rejected("is finalized")
        assert "role memberships" in admin.run("cluster finalize --yes", REFUSED)
        assert "is finalized" in admin.run("role list")
        assert "is finalized" in admin.run("acl test eve read topic:a", 1)
        admin.run("role remove r eve")
        admin.run("cluster finalize --yes")
        assert "roles: []" in admin.export()
        assert "User:Role:r" in admin.apply(exported_by_old, "--prune acls --all --yes", REFUSED)
        added = admin.ask("role add r ann")
        assert [acl["operation"] for acl in added["acls"]] == ["read"]
        admin.run("acl test ann read topic:a")
        admin.run("acl test ann write topic:a", 1)
        admin.run("acl test User:Role:r write topic:a")
