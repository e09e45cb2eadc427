"""A denial names the missing permission, and no output has a password from a URL."""

import json

import httpx
from command_line import tool
from harness import capture

REGISTRY = "console.schema.registry.url=http://bob:s3/cr3t@127.0.0.1:1,http://127.0.0.1:2/a"
SHOWN = "http://bob:[hidden]@127.0.0.1:1,http://127.0.0.1:2/a"


def test_a_denial_names_the_permission(start_cluster, port):
    cluster = start_cluster(
        1,
        f"http.listener=127.0.0.1:{port + 30}",
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "allow.everyone.if.no.acl.found=true",
        "offsets.topic.replication.factor=1",
    )
    cluster.call("topic create t -p 1")
    cluster.call("produce t", stdin=b"a\n")
    cluster.call("group reset-offsets g --topic t --to end --yes")
    for resource in "topic:*", "group:*", "cluster":
        cluster.call(f"acl allow ANONYMOUS describe {resource}")
    for line, needed in (
        ("acl allow x read topic:t", "`alter` on the cluster"),
        ("topic create u", "`create` on the topic"),
        ("topic add-partitions t --to 2", "`alter` on the topic"),
        ("topic delete t --yes", "`delete` on the topic"),
        ("config get --topic t", "`describe-configs` on the topic"),
        ("group delete g --yes", "`delete` on the group"),
        ("group reset-offsets g --topic t --to beginning --yes", "`read` on the group"),
        ("quota set --user x producer_byte_rate=1", "`alter-configs` on the cluster"),
        ("audit", "`describe` and `describe-configs` on the cluster"),
        ("consume t -o beginning -n 1", "`read` on the topic"),
    ):
        done = tool(cluster, line)
        assert done.returncode == 1 and needed in done.stderr, (line, done.stderr)
    denied = httpx.delete(f"http://127.0.0.1:{port + 30}/v1/topics/t", trust_env=False)
    assert denied.status_code == 403 and "`delete` on the topic" in denied.text


def test_what_is_hidden_is_not_shown_as_absent(start_cluster, port):
    cluster = start_cluster(
        1,
        f"schema.registry.listener=127.0.0.1:{port + 30}",
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "allow.everyone.if.no.acl.found=true",
        "offsets.topic.replication.factor=1",
    )
    notices = {
        "topic describe t": "Settings are shown only with `describe-configs`",
        "group explain g": "Only topics that this user may describe",
        "export": "Only the schemas of topics that this user may describe",
    }
    cluster.call("topic create t -p 1")
    cluster.call("group reset-offsets g --topic t --to end --yes")
    cluster.call("schema register u-value -", stdin=b'"string"')
    assert [tool(cluster, line).stderr for line in notices] == [""] * len(notices)
    cluster.call("acl allow ANONYMOUS describe topic:t")
    cluster.call("acl allow another describe topic:*")
    for line, notice in notices.items():
        done = tool(cluster, line)
        assert done.returncode == 0 and notice in done.stderr, (line, done.stderr)


def test_a_password_in_a_url_is_hidden(start_cluster):
    cluster = start_cluster(1, REGISTRY)
    described = cluster.call("config get --node 1 -o json").decode()
    check = capture([*cluster.server_command(1), "--check", "-o", "json"])
    assert SHOWN in [row["value"] for row in json.loads(check.stdout)]
    assert SHOWN in described
    assert "cr3t" not in described + check.stderr.decode() + cluster.log(1)

    oauth = ("listeners=SASL_PLAINTEXT://127.0.0.1:1", "sasl.enabled.mechanisms=OAUTHBEARER",
             "sasl.oauthbearer.expected.audience=a", "sasl.oauthbearer.expected.issuer=a",
             "sasl.oauthbearer.jwks.endpoint.url=https://bob:s3cr3t@127.0.0.1:1/keys")  # fmt: skip
    rejected = capture([cluster.binary, "server", "--check", *("-D" + each for each in oauth)])
    assert b"without credentials" in rejected.stderr and b"cr3t" not in rejected.stderr
