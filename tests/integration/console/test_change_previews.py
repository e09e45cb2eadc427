"""A risky change gets the same warnings from the commands, apply, REST, the console's route and
the audit log."""

import base64
import json
import time
from contextlib import closing
from dataclasses import dataclass, field
from http.client import HTTPConnection

import pytest
from command_line import tool
from confluent_kafka import AcknowledgeType
from console_cluster import PASSWORD, SETTINGS, http
from harness import comes_to

JOBS = "Share group pv can lose up to 4 pending jobs in topic pv.jobs."
LETTERS = (
    "Share group pv can no longer redrive up to 1 dead letter from topic pv.jobs. Letters without "
    "a copy lose their contents."
)
SHORTER = "Records older than 1 day will be deleted (retention.ms: 604800000 -> 86400000)."
DAY = "86400000"


def rest(cluster, method, path, body=None):
    """The status and the texts of the Warning headers."""
    login = base64.b64encode(f"admin:{PASSWORD}".encode()).decode()
    headers = {"Authorization": f"Basic {login}", "Content-Type": "application/json"}
    with closing(HTTPConnection(cluster.address(1, 30), timeout=60)) as connection:
        connection.request(method, path, body and json.dumps(body), headers)
        response = connection.getresponse()
        response.read()
    texts = response.headers.get_all("Warning") or []
    return response.status, [text.removeprefix('299 - "').removesuffix('"') for text in texts]


def preview(cluster, *changes, user="admin", **options):
    body = {"changes": changes, "timeout_ms": 30000, **options}
    response = cluster.http("/v1/admin/preview_changes", body, user=user)
    assert response.status == 200, response.body
    return response.body


def messages(found):
    """Of all risks in a JSON value, in order and without repetitions."""
    if isinstance(found, dict) and "risks" in found:
        return list(dict.fromkeys(risk["message"] for risk in found["risks"]))
    items = found.values() if isinstance(found, dict) else found if isinstance(found, list) else []
    return list(dict.fromkeys(text for item in items for text in messages(item)))


def warned(cluster, line):
    done = tool(cluster, f"{line} --wait 100")
    assert done.returncode == 0, done.stderr
    return done.stderr


def applied(cluster, text, options=""):
    done = tool(cluster, f"apply -f - --dry-run -o json --wait 100 {options}", text)
    assert done.returncode == 0, done.stderr
    return messages(json.loads(done.stdout))


def await_audit(cluster, texts):
    def logged():
        return " ".join(e["detail"] for e in cluster.ask("audit") if e["action"] == "warning")

    comes_to(logged, lambda log: all(text in log for text in texts))


@pytest.fixture(scope="module")
def queue(cluster):
    """An ordered queue with one dead letter, one job in its backoff, and three behind that."""
    cluster.topic("pv.jobs", [{"key": "bad", "value": "x"}] + [{"key": "k", "value": "x"}] * 4)
    settings = {"share.ordering": "key", "share.retry.backoff.ms": "600000"}
    with closing(cluster.share_consumer("pv", "pv.jobs", settings)) as consumer:
        taken, deadline = 0, time.monotonic() + 60
        while taken < 2:
            assert time.monotonic() < deadline
            for record in consumer.poll(0.5):
                bad = record.key() == b"bad"
                consumer.acknowledge(
                    record, AcknowledgeType.REJECT if bad else AcknowledgeType.RELEASE
                )
                taken += 1
        consumer.commit_sync()
    comes_to(
        lambda: cluster.ask("group explain pv")["offsets"][0],
        lambda row: (row["lag"], row["waiting"], row["dead_letters"]) == (4, 1, 1),
    )
    yield
    for line in "group delete pv", "topic delete pv.jobs", "topic delete dlq.pv":
        tool(cluster, f"{line} --yes")


@dataclass
class Case:
    change: dict
    expected: list[str]
    command: str
    # Files and requests that say the same, where they exist.
    apply: str | None = None
    requests: list[tuple] = field(default_factory=list)


TOPIC_V3 = "/v3/clusters/{cluster}/topics/pv.jobs"
CASES = {
    "retention": Case(
        {
            "operation": "alter-topic-config",
            "name": "pv.jobs",
            "configs": [{"name": "retention.ms", "value": DAY}],
        },
        [SHORTER, JOBS, LETTERS],
        f"topic alter pv.jobs -c retention.ms={DAY}",
        f"topics: [{{name: pv.jobs, config: {{retention.ms: {DAY}}}}}]",
        [
            (
                "PATCH",
                "/v1/topics/pv.jobs/configs",
                {"configs": {"retention.ms": DAY}, "validate_only": True},
            ),
            ("PUT", TOPIC_V3 + "/configs/retention.ms", {"value": DAY, "validate_only": True}),
        ],
    ),
    "partitions": Case(
        {"operation": "add-partitions", "name": "pv.jobs", "count": 2},
        [
            "New partitions move keys, so share group pv can get a key's new records before its "
            "unfinished ones. Pause the producers until the group has no lag."
        ],
        "topic add-partitions pv.jobs --to 2",
        "topics: [{name: pv.jobs, partitions: 2}]",
        [
            ("PATCH", "/v1/topics/pv.jobs", {"partition_count": 2, "validate_only": True}),
            ("PATCH", TOPIC_V3, {"partitions_count": 2, "validate_only": True}),
        ],
    ),
    "factor": Case(
        {"operation": "set-replication-factor", "name": "pv.jobs", "count": 1},
        ["A lower replication factor deletes copies of the records."],
        "partition move pv.jobs --factor 1",
        "topics: [{name: pv.jobs, replication-factor: 1}]",
    ),
    "dead letters off": Case(
        {
            "operation": "alter-group-config",
            "name": "pv",
            "configs": [{"name": "errors.deadletterqueue.topic.name", "value": ""}],
        },
        ["Failed records will be discarded (errors.deadletterqueue.topic.name: dlq.pv -> none)."],
        "config set --group pv errors.deadletterqueue.topic.name=",
        "groups: [{name: pv, config: {errors.deadletterqueue.topic.name: ''}}]",
    ),
    "trim": Case(
        {"operation": "trim-topic", "name": "pv.jobs"},
        [JOBS, LETTERS],
        "topic trim pv.jobs --before end",
    ),
    "trim dead letters": Case(
        {"operation": "trim-topic", "name": "dlq.pv"},
        [
            "This is the dead-letter topic of share group pv. The deleted letters cannot be "
            "redriven."
        ],
        "topic trim dlq.pv --before end",
    ),
    "group": Case({"operation": "delete-group", "name": "pv"}, [JOBS], "group delete pv"),
    "offsets": Case(
        {"operation": "delete-offsets", "name": "pv", "partitions": [{"topic": "pv.jobs"}]},
        [JOBS],
        "group delete-offsets pv -t pv.jobs",
    ),
    "reset": Case(
        {
            "operation": "reset-offsets",
            "name": "pv",
            "partitions": [{"topic": "pv.jobs", "partition_index": 0, "offset": 3}],
        },
        ["Share group pv can lose up to 2 pending jobs in topic pv.jobs."],
        "group reset-offsets pv --to 3",
    ),
}


@pytest.mark.parametrize("case", CASES.values(), ids=CASES)
def test_every_path_gives_the_same_warnings(cluster, queue, case):
    result = preview(cluster, case.change, check_obstacles=True)
    assert (messages(result), result["gaps"]) == (case.expected, [])
    assert "error" not in result["results"][0]
    text = warned(cluster, f"{case.command} --dry-run")
    assert all(message in text for message in case.expected), text
    assert text.count("Warning:") == len(case.expected)
    if case.apply:
        assert applied(cluster, case.apply) == case.expected
    cluster_id = cluster.http("/v3/clusters").body["data"][0]["cluster_id"]
    for method, path, body in case.requests:
        status, headers = rest(cluster, method, path.format(cluster=cluster_id), body)
        assert (status < 300, headers) == (True, case.expected)


def test_a_preview_reveals_only_what_the_user_may_describe(cluster, queue):
    cluster.add_user("pv-guest")
    trim = {"operation": "trim-topic", "name": "pv.jobs"}
    shorter = {"name": "log.retention.ms", "value": "1"}
    default = {"operation": "alter-broker-config", "configs": [shorter]}
    missing = trim | {"name": "pv.missing"}
    try:
        hidden = preview(cluster, trim, default, missing, user="pv-guest", check_obstacles=True)
        assert "pv" not in json.dumps(hidden)
        assert hidden["results"][0] == hidden["results"][2]
        assert hidden["results"][0]["error"] == "TOPIC_AUTHORIZATION_FAILED"
        cluster.call("acl allow pv-guest delete topic:pv.jobs")
        own = comes_to(
            lambda: preview(cluster, trim, user="pv-guest", check_obstacles=True),
            lambda result: "error" not in result["results"][0],
        )
        assert messages(own) == []
        assert own["gaps"] == ["Share groups that you may not describe were not checked."]
        cluster.call("acl allow pv-guest describe group:pv")
        comes_to(lambda: messages(preview(cluster, trim, user="pv-guest")), lambda m: JOBS in m)
    finally:
        tool(cluster, "acl remove pv-guest delete topic:pv.jobs")
        tool(cluster, "acl remove pv-guest describe group:pv")
        cluster.call("user delete pv-guest --yes")


def test_obstacles_are_reported_for_each_change(cluster, queue):
    bad_value = [{"name": "retention.ms", "value": "soon"}]
    result = preview(
        cluster,
        {"operation": "alter-topic-config", "name": "pv.jobs", "configs": bad_value},
        {"operation": "add-partitions", "name": "pv.jobs", "count": 1},
        {"operation": "delete-topic", "name": "pv.missing"},
        {"operation": "trim-topic", "name": "pv.jobs", "partitions": [{"partition_index": 7}]},
        {"operation": "set-replication-factor", "name": "pv.jobs", "count": 9},
        {"operation": "remove-acl"},
        {"operation": "explode"},
        check_obstacles=True,
    )
    assert [one["error"] for one in result["results"]] == [
        "INVALID_CONFIG",
        "INVALID_PARTITIONS",
        "UNKNOWN_TOPIC_OR_PARTITION",
        "UNKNOWN_TOPIC_OR_PARTITION",
        "INVALID_REPLICATION_FACTOR",
        "INVALID_REQUEST",
        "INVALID_REQUEST",
    ]


def test_deletions_warn_everywhere_and_in_the_audit_log(cluster, queue):
    """It deletes the queue, so it is the last test that uses it."""
    cluster.call("config set --group pv errors.deadletterqueue.copy.record.enable=true")
    [in_use] = messages(preview(cluster, {"operation": "delete-topic", "name": "dlq.pv"}))
    assert in_use.startswith("This is the dead-letter topic of share group pv.")
    assert in_use in warned(cluster, "topic delete dlq.pv --dry-run")
    assert rest(cluster, "DELETE", "/v1/topics/dlq.pv") == (204, [in_use])
    assert applied(cluster, "topics: []", "--prune topics --prefix pv.")[1:] == [JOBS, LETTERS]
    assert messages(cluster.ask("topic delete pv.jobs --dry-run")) == [JOBS, LETTERS]

    def alter(topic, value):
        configs = [{"name": "retention.ms", "value": value}, {"name": "segment.ms", "value": value}]
        return {"resource_type": 2, "resource_name": topic, "configs": configs}

    cluster.topic("pv.other")
    resources = [alter("pv.other", "0"), alter("pv.jobs", DAY)]
    response = cluster.http("/v1/admin/incremental_alter_configs", {"resources": resources})
    assert ["error" in one for one in response.body["responses"]] == [True, False]
    assert SHORTER in response.getheader("Warning")
    await_audit(cluster, [in_use, SHORTER, JOBS, LETTERS])
    assert "topic:pv.other" not in [
        event["resource"] for event in cluster.ask("audit") if event["action"] == "warning"
    ]
    cluster.call("topic delete pv.other --yes")


def test_a_new_name_or_policy_of_restored_records_is_reported(start_cluster, port, tmp_path):
    address = f"127.0.0.1:{port + 10}"
    cluster = start_cluster(1, *SETTINGS[:2], f"http.listener={address}")
    cluster.call("config set topic.delete.grace.ms=600000")
    cluster.call("topic create pay -p 1")
    warned(cluster, "acl allow analyst read 'topic:p*'")
    warned(cluster, "acl deny analyst read topic:pay")
    cluster.call(f"backup create {tmp_path}/backup")
    cluster.call("topic delete pay --yes")
    change = {"operation": "undelete-topic", "name": "pay", "new_name": "past"}
    [escapes] = messages(http(address, "/v1/admin/preview_changes", {"changes": [change]}).body)
    assert escapes.startswith("User:analyst may not read topic pay, but can read")
    restore = f"backup restore {tmp_path}/backup --topic pay --dry-run"
    assert escapes in warned(cluster, f"{restore} --as past")
    assert warned(cluster, f"{restore} --as elsewhere") == ""
    [compacts] = messages(cluster.ask(f"{restore} --config cleanup.policy=compact"))
    assert compacts.startswith("All records but the latest of each key will be deleted")
    assert messages(cluster.ask("topic undelete pay --as past")) == [escapes]

    [grants] = applied(cluster, "acls: []", "--prune acls --prefix pay")
    assert messages(cluster.ask("acl remove analyst read topic:pay")) == [grants]
    await_audit(cluster, [escapes, f"acl User:analyst read topic:pay: {grants}"])


def test_changes_of_members_warn_everywhere_and_are_audited_as_roles(cluster):
    first = "User:ann is the first member of the role pv, so the role's stored ACLs begin to apply"
    lifts = "This removes User:ann from the role pv, which has a Deny (deny read topic:pv.pay)."
    deny = {"principal": "Role:pv", "resource_type": 2, "resource_name": "pv.pay", "host": "*"}
    deny |= {"operation": 3, "permission_type": 2}
    ann = deny | {"principal": "User:ann", "resource_type": 7, "resource_name": "Role:pv"}
    ann |= {"operation": 2, "permission_type": 3}
    assert rest(cluster, "POST", "/v1/admin/create_acls", {"creations": [deny]}) == (200, [])
    [text] = comes_to(
        lambda: messages(preview(cluster, {"operation": "add-acl", "acl": ann})), bool
    )
    assert text.startswith(first)
    assert f"Warning: {text}" in warned(cluster, "role add pv User:ann --dry-run")
    assert applied(cluster, "roles: [{name: pv, members: ['User:ann']}]") == [text]
    assert rest(cluster, "POST", "/v1/admin/create_acls", {"creations": [ann]}) == (200, [text])

    [text] = applied(cluster, "roles: []", "--prune roles --prefix pv")
    assert text.startswith(lifts)
    [grants] = messages(cluster.http("/v1/risks/acl", {"creations": [deny]}).body)
    assert "to the members of the role pv" in grants
    assert text in warned(cluster, "role remove pv User:ann")
    assert warned(cluster, "acl remove Role:pv read topic:pv.pay") == ""
    await_audit(cluster, [first, lifts])
    events = [e for e in cluster.ask("audit") if e["resource"] == "role:pv"]
    assert [(e["action"], e["detail"]) for e in events if e["action"] != "warning"] == [
        ("add-member", "User:ann"),
        ("remove-member", "User:ann"),
    ]
    assert len(events) == 4


def test_deleting_a_schema_warns_of_producers_and_stored_records(cluster):
    cluster.register("pv-value", '"string"')
    change = {"operation": "delete-schema", "name": "pv-value", "permanent": True}
    producers, records = messages(preview(cluster, change))
    assert "Running producers" in producers and "unreadable" in records
    line = f"schema delete pv-value --registry http://{cluster.address(1, 44)} --dry-run"
    login = f"-X basic.auth.user.info='admin:{PASSWORD}'"
    done = tool(cluster, f"{line} {login} --permanent -o json")
    assert messages(json.loads(done.stdout)) == [producers, records], done.stderr
    assert producers in done.stderr and records in done.stderr
    path = "/v1/registry/subjects/pv-value"
    assert rest(cluster, "DELETE", path) == (200, [producers])
    assert rest(cluster, "DELETE", f"{path}?permanent=true") == (200, [producers, records])
    await_audit(cluster, [producers, records])


def test_allowing_an_empty_disk_by_a_setting_warns(cluster):
    change = {
        "operation": "alter-broker-config",
        "name": "2",
        "configs": [{"name": "broker.disk.replace", "value": "once"}],
    }
    cluster.call("topic create pv.single -p 3 -r 1")
    general, specific = messages(preview(cluster, change))
    assert "`flotilla node replace-disk` checks that first" in general
    assert "pv.single/" in specific
    assert messages(preview(cluster, {"operation": "replace-disk", "name": "2"})) == [specific]
    drain = {"operation": "drain-broker", "name": "2", "permanent": True}
    cluster.topic("pv.three")
    assert preview(cluster, drain, check_obstacles=True)["results"][0]["error"]
    text = warned(cluster, "config set --node 2 broker.disk.replace=once --dry-run")
    assert general in text and specific in text
    cluster.call("topic delete pv.single pv.three --yes")
