"""Names with control characters or quotes are escaped, never dropped or obeyed."""

import contextlib
import json
import shlex

import messages
import pytest
from command_line import tool
from harness import until

NAME = "a\x1b[31m\x9b\u202eb"
CONTROLS = {"\x1b", "\x9b", "\u202e"}


def test_commands_print_no_control_characters(start_cluster):
    cluster = start_cluster(
        1,
        "offsets.topic.replication.factor=1",
        "transaction.state.log.replication.factor=1",
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users=User:ANONYMOUS",
    )
    cluster.call("topic create t -p 1")
    with contextlib.closing(messages.Connection("127.0.0.1", cluster.port, messages.load())) as c:
        c.ask("find_coordinator", 3, {"key": NAME, "key_type": 1})
        init = {"transactional_id": NAME, "transaction_timeout_ms": 60000}
        until(lambda: c.ask("init_producer_id", 1, init)["error_code"] == 0, lambda: "no id")
    for line in (
        "txn describe {0}",
        "txn list",
        "user create {0}",
        "user list",
        "acl allow {0} read group:{0}",
        "acl allow Role:{0} read group:{0}",
        "role add {0} {0} Group:{0}",
        "role list",
        "role describe {0}",
        "user list",
        "acl test nobody read group:{0} --group {0}",
        "role remove {0} {0}",
        "role delete {0} --yes",
        "acl test {0} read group:{0}",
        "acl list",
        "quota set --user {0} producer_byte_rate=1000",
        "group reset-offsets {0} --topic t --to end --yes",
        "group describe {0}",
        "group explain {0}",
        "group list",
        "group list -o json",
        "group delete {0} --yes",
        "user delete {0} --yes",
        "audit",
    ):
        done = tool(cluster, line.format(shlex.quote(NAME)), "secret\n")
        assert done.returncode == 0, (line, done.stderr)
        assert not CONTROLS & set(done.stdout + done.stderr), line
    assert not CONTROLS & set(cluster.log(1))

    record = NAME.encode() + b"\n"
    cluster.call("produce t", stdin=record)
    assert cluster.call("consume t -e") == record
    line = cluster.call("consume t -e --json").decode()
    assert not CONTROLS & set(line) and json.loads(line)["value"] == NAME


def test_the_json_log_keeps_a_name_whole(start_cluster):
    cluster = start_cluster(1, "offsets.topic.replication.factor=1", "log.format=json")
    name = 'quo"te \\ \x1b\x9b\u202e from=nowhere'
    assert tool(cluster, "user create " + shlex.quote(name), "secret\n").returncode == 0

    def audited():
        with open(cluster.path(1, "broker.log")) as log:
            events = [json.loads(line) for line in log if '"component":"audit"' in line]
        return {event["resource"] for event in events if event["resource"].startswith("user:")}

    assert until(audited, lambda: "nothing is logged") == {"user:" + name}

    c = messages.Connection("127.0.0.1", cluster.port, messages.load(), client_id=name)
    with contextlib.closing(c), pytest.raises(messages.Closed):
        c.exchange(c.header(3, 1, False) + b"\x7f")  # a truncated Metadata request
    until(lambda: '"client_id":' + json.dumps(name) in cluster.log(1), lambda: cluster.log(1), 10)
