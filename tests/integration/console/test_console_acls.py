"""The command line, REST and the console make the same ACLs of the same input."""

import json

import pytest
from command_line import tool
from harness import comes_to
from playwright.sync_api import expect

LITERAL, PREFIXED = 3, 4
FIELDS = "principal", "resource_pattern_type", "resource_name", "host"
EVERY_DENY = {
    "resource_type_filter": 1,
    "resource_name_filter": None,
    "pattern_type_filter": 1,
    "principal_filter": None,
    "host_filter": None,
    "operation": 1,
    "permission_type": 2,
}
# What is typed, and the ACL that it means or a part of its rejection.
INPUTS = {
    ("User:ann", PREFIXED, "*", "*"): ("User:ann", LITERAL, "*", "*"),
    ("User:bob", LITERAL, "ord*", "*"): ("User:bob", PREFIXED, "ord", "*"),
    ("User:cy", PREFIXED, "ord*", "10.0.0.0/8"): ("User:cy", PREFIXED, "ord", "10.0.0.0/8"),
    ("svc:etl", LITERAL, "orders", "*"): ("User:svc:etl", LITERAL, "orders", "*"),
    ("User:bob ", LITERAL, "orders", "*"): "including its leading or trailing space",
    ("user:bob", LITERAL, "orders", "*"): "including its colon",
    ("User:bob", LITERAL, "orders", "localhost"): 'No client can match the host "localhost"',
    ("User:bob", LITERAL, "a,b", "*"): "No topic can match",
    ("User:", LITERAL, "orders", "*"): "No user can match",
}


def creations(*inputs):
    deny_read = {"permission_type": 2, "operation": 3, "resource_type": 2}
    return {"creations": [dict(zip(FIELDS, typed, strict=True)) | deny_read for typed in inputs]}


def denials(cluster, n):
    def load():
        return [a for a in cluster.http("/v1/acls").body["acls"] if a["permission_type"] == 2]

    return comes_to(load, lambda acls: len(acls) == n)


@pytest.fixture(autouse=True)
def remove_denials(cluster):
    yield
    cluster.http("/v1/admin/delete_acls", {"filters": [EVERY_DENY]})


def by_command(_, cluster, typed):
    user, _, name, host = typed
    return tool(cluster, f"acl deny '{user}' read 'topic:{name}' --from '{host}'").stderr


def by_rest(_, cluster, typed):
    return cluster.http("/v1/acls", creations(typed)).body.get("message")


def by_console(console, _, typed):
    user, pattern, name, host = typed
    console.open("acls")
    console.click("Create ACLs")
    console.fill({"Principal": user, "Resource name": name, "Host": host})
    console.field("Permission").select_option("Deny")
    console.field("Pattern").select_option(str(pattern))
    console.field("Read").check()
    notice = console.dialog.locator(".notice").inner_text()
    if console.button("Create", console.dialog).is_enabled():
        return console.submit()
    console.click("Cancel", console.dialog)
    return notice


@pytest.mark.parametrize("create", [by_command, by_rest, by_console])
def test_the_same_input_gives_the_same_acls(console, cluster, create):
    for typed, result in INPUTS.items():
        error = create(console, cluster, typed) or ""
        assert result in error if isinstance(result, str) else not error, typed
    meant = {result for result in INPUTS.values() if isinstance(result, tuple)}
    stored = denials(cluster, len(meant))
    assert {tuple(acl[field] for field in FIELDS) for acl in stored} == meant
    assert not any(acl["warning"] for acl in stored)
    for user in "ann", "bob", "svc:etl":
        assert tool(cluster, f"acl test {user} read topic:orders").stdout.startswith("no: deny")


def test_a_stored_acl_that_matches_nothing_has_a_warning_and_can_be_removed(console, cluster):
    meant = [result for result in INPUTS.values() if isinstance(result, tuple)]
    cluster.http("/v1/admin/create_acls", creations(*INPUTS, *meant))
    rows = comes_to(
        lambda: [row for row in json.loads(cluster.call("acl list -o json")) if "warning" in row],
        lambda rows: len(rows) == len(INPUTS),
    )
    table = cluster.call("acl list").decode()
    console.open("acls")
    for row in rows:
        assert row["warning"] in table
        console.shows(row["warning"])
    expect(console.main.locator("td .warn")).to_have_count(len(INPUTS))
    for row in rows:
        done = tool(cluster, "acl remove '{user}' read '{resource}' --from '{from}'".format(**row))
        assert done.returncode == 0, done.stderr
    assert not any(acl["warning"] for acl in denials(cluster, len(meant)))
