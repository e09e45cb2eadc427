"""The spellings of Kafka's tools and of rpk work, or get an exact suggestion."""

import json
import os
import shlex
import time
from collections.abc import Callable
from pathlib import Path

import pytest
from backup_cluster import SteppedCluster
from command_line import tool
from harness import capture
from members import Members

Start = Callable[..., Members]

COMMANDS = {
    "topics list": "topic list",
    "topic ls": "topic list",
    "topic consume": "consume",
    "topic produce": "produce",
    "cluster info": "cluster status",
    "kafka-topics.sh --brokers a --describe": "topic describe",
    "consumer-groups --reset-offsets": "group reset-offsets",
    "group seek": "group reset-offsets",
    "configs --describe": "config get",
    "acls --list": "acl list",
    "security user create": "user create",
    "brokers list": "node list",
    "schema get": "schema show",
}
SUGGESTIONS = {
    "topic craete t": "Did you mean `flotilla topic create`?",
    "cluster maintenance enable 1": "Did you mean `flotilla node drain ID`?",
    "topic create t --replicsa 3": "Did you mean --replicas?",
    "topic create t 3": "write -p 3",
    "topic create t retention.ms=1": "as in -c retention.ms=1",
    "topic create t --replication-factor": "missing argument",
    "topics --alter --topic t --partitions 6": "topic add-partitions TOPIC --to COUNT",
    "topics --list --delete": "unknown command",
    "topic list --zookeeper zk:2181": "-b HOST:PORT",
    "topic list -X user=alice": "-X sasl.username=NAME",
    "topic list -di": "-d: unknown option",
    "consume t --from-beginning=no": "takes no value",
    "consume t -o :end": "--exit",
    "cluster force-recover --command-config f": "that broker's volume",
    "consume t --timeout-ms 500": "--idle SECONDS",
    "consume t --property print.key=true": "--format",
    "produce t --property parse.key=true": "--key-separator",
    "group reset-offsets g --topic t:0,1 --to-latest": "--topic t, and --partition",
    "configs --alter --entity-type users --entity-name a --add-config b=1": "flotilla quota",
    "configs --alter --entity-type topics --add-config retention.ms=1": "--topic TOPIC",
    "configs --alter --entity-name orders --add-config retention.ms=1": "--topic TOPIC",
}


def test_commands_have_aliases_that_help_does_not_show(flotilla: str) -> None:
    for theirs, ours in COMMANDS.items():
        done = capture([flotilla, *theirs.split(), "--help"], text=True)
        assert done.stdout.startswith(f"Usage: flotilla {ours} "), theirs
    for line in ("man", "completion bash", "completion fish"):
        shown = capture([flotilla, *line.split()], text=True).stdout.replace("\\-", "-")
        assert "from-beginning" not in shown
        assert "cluster info" not in shown


def test_other_spellings_get_a_suggestion(flotilla: str, port: int) -> None:
    environment = {**os.environ, "FLOTILLA_BOOTSTRAP_SERVER": f"127.0.0.1:{port}"}
    for line, suggestion in SUGGESTIONS.items():
        done = capture([flotilla, *line.split()], env=environment, input="", text=True)
        assert (done.returncode, suggestion in done.stderr) == (2, True), (line, done.stderr)


def test_a_newer_option_leaves_released_abbreviations_working(flotilla: str) -> None:
    for line in "topic list --pro", "topic list --pr", "topic list --prof", "consume t --la":
        done = capture([flotilla, *line.split(), "client.id=x", "--help"], text=True)
        assert done.returncode == 0, (line, done.stderr)


def test_a_session_in_the_words_of_other_tools(start_cluster: Start, tmp_path: Path) -> None:
    cluster = start_cluster(
        1,
        "offsets.topic.replication.factor=1",
        "offsets.topic.num.partitions=1",
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users=User:ANONYMOUS",
    )

    def run(line: str, stdin: str = "", status: int = 0) -> str:
        words = [cluster.binary, *shlex.split(line), "--brokers", cluster.bootstrap]
        done = capture(words, input=stdin, text=True)
        assert done.returncode == status, (line, done.stderr)
        return str(done.stdout)

    def settings(topic: str) -> dict[str, str]:
        rows = run(f"configs --describe --entity-type topics --entity-name {topic} --format json")
        return {row["key"]: row["value"] for row in json.loads(rows)}

    run("topics --create --topic a --partitions 2 --replication-factor=1 --config retention.ms=7d")
    assert settings("a")["retention.ms"] == "604800000"
    assert run("topic create b c") == "b created\nc created\n"
    assert run("topic create a d", status=5) == "d created\n"
    described = run("topic describe a b -o json").splitlines()
    assert [len(json.loads(line)["partitions"]) for line in described] == [2, 1]

    run("console-producer --topic b", stdin="1\n2\n3\n")
    assert run("topic consume -t b --from-beginning --max-messages 2") == "1\n2\n"
    reset = "consumer-groups --group g --topic b --reset-offsets"
    run(f"{reset} --to-latest", status=4)
    for how, offset in (
        ("--to-latest", 3),
        ("--to-offset 1", 1),
        ("--to-current", 1),
        ("--to-datetime 2020-01-01T00:00:00.000", 0),
    ):
        run(f"{reset} {how} --execute")
        group = json.loads(run("groups --describe --group g --members -o json"))
        assert [row["committed"] for row in group["offsets"]] == [offset], how

    alter = "configs --alter --entity-name b --entity-type topics"
    run(f"{alter} --add-config cleanup.policy=[compact,delete],retention.bytes=10GiB")
    assert settings("b")["cleanup.policy"] == "compact,delete"
    assert settings("b")["retention.bytes"] == "10737418240"
    run("topic alter-config b --delete cleanup.policy --set segment.ms=1h30m")
    assert "cleanup.policy" not in settings("b")
    assert settings("b")["segment.ms"] == "5400000"
    ambiguous = tool(cluster, "topic alter b -c retention.bytes=10G")
    assert (ambiguous.returncode, "GiB" in ambiguous.stderr) == (1, True)
    assert len(ambiguous.stderr.splitlines()) == 1
    assert "--group x" in tool(cluster, "consume b -e --consumer-property group.id=x").stderr
    run("quota set --user alice producer_byte_rate=1MiB")
    assert "1048576" in run("quota get")

    file = tmp_path / "topics.yaml"
    file.write_text("topics:\n  - name: e\n    config:\n      retention.ms: 30d\n")
    run(f"apply -f {file} --yes")
    assert settings("e")["retention.ms"] == "2592000000"
    run(f"apply -f {file} --check")

    kafka = "--allow-principal User:bob --consumer --topic a --group g"
    done = tool(cluster, f"acls --add {kafka} --resource-pattern-type prefixed")
    suggested = [line.removeprefix("  flotilla ") for line in done.stderr.splitlines()[1:]]
    assert (done.returncode, json.loads(run("acl list -o json"))) == (2, [])
    assert suggested == [
        "acl allow bob read 'topic:a*'",
        "acl allow bob describe 'topic:a*'",
        "acl allow bob read 'group:g*'",
    ]
    for line in suggested:
        run(line)


def test_the_timeout_applies_to_each_of_several_names(build: str, first_port: int) -> None:
    create_topics, names = 19, "abcdefgh"
    with SteppedCluster(build, first_port + 100) as cluster:
        cluster.hook = lambda api, _: time.sleep(api == create_topics)  # a slow controller
        done = tool(cluster, f"topic create {' '.join(names)} --wait 7 -b {cluster.gateway}")
    assert done.returncode == 0, done.stderr
    assert done.stdout == "".join(f"{name} created\n" for name in names)


@pytest.mark.parametrize("command", ["topic create", "topic describe", "group describe"])
def test_several_names_share_one_timeout_while_no_broker_responds(
    build: str, first_port: int, command: str
) -> None:
    names = [f"name-{i}" for i in range(200)]
    words = [f"{build}/flotilla", *command.split(), *names, "--wait", "2"]
    done = capture([*words, "-b", f"127.0.0.1:{first_port}"], text=True)
    assert done.returncode == 1
    assert "No broker responds" in done.stderr
