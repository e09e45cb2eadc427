"""docs/reference/operations.md lists every API, command and route that changes something,
and the declarations in net/schema agree with it and with the handlers."""

import re

import access_table
import declarations
from manual import REPOSITORY

PAGE = REPOSITORY / "docs/reference/operations.md"
APIS = {api.name.title().replace("_", ""): api for api in declarations.load()}

# What changes nothing in a cluster. Everything else belongs in the table.
# These APIs are not declared as `retry read`, so that a command does not send them again.
READING_APIS = """
    BackupOffsets OffsetForLeaderEpoch PreviewChanges SaslAuthenticate SaslHandshake SelectBroker
    VerifyTier
"""
READING_WORDS = "audit check clients describe explain get health list moves show status test verify"
LOCAL_COMMANDS = "chaos completion debug dev export generate log man profile server top"
READING_ROUTES = {
    "POST /v1/risks",
    "POST /v1/risks/acl",
    "POST /v1/session",
    "DELETE /v1/session",
    "POST /v1/session/oidc",
    "POST /v1/topics/{topic}/encode",
    "POST REGISTRY/subjects/{subject}",
    "POST REGISTRY/compatibility/subjects/{subject}/versions",
    "POST REGISTRY/compatibility/subjects/{subject}/versions/{version}",
}
# These only send the APIs in the table.
COMBINING = {"apply", "POST /v1/admin/{api}"}


def rows():
    found = []
    for line in PAGE.read_text().split("## Previews")[0].splitlines():
        cells = [cell.strip() for cell in line.split("|")[1:-1]]
        if cells and cells[0] not in ("Operation", "---"):
            names = "operation risk preview commands apis routes"
            found.append(dict(zip(names.split(), cells, strict=True)))
    return found


def listed(column):
    return {item.strip(" `") for row in rows() for item in row[column].split(",") if item}


def source(path):
    return (REPOSITORY / path).read_text()


def test_every_row_has_a_risk():
    assert len(rows()) > 30
    assert [row for row in rows() if not row["risk"]] == []


def test_every_changing_api_is_listed():
    changing = {name for name, api in APIS.items() if api.retry != "read"}
    assert changing - set(READING_APIS.split()) == listed("apis")


def test_declared_permissions_are_the_ones_that_handlers_check():
    """The part acl-table compares the brokers with these recorded responses."""
    cases = access_table.load(access_table.EXPECTED)["cases"]
    own = access_table.load(access_table.DIFFERENCES).items()
    cases |= {case: difference["answers"] for case, difference in own if "answers" in difference}
    matters = set()
    for case, answers in cases.items():
        got = access_table.by_user(answers)
        matters |= {(case.split()[0], user) for user in got if got[user] != got["everything"]}
    kinds = {"topic": "t", "group": "g", "cluster": "c", "transactional-id": "x"}
    declared = {
        (api.name, f"not_{kinds[p.resources[0]]}_{operation.replace('-', '_')}")
        for api in APIS.values()
        for p in api.permissions
        for operation in p.operations
        if len(p.resources) == 1 and not p.note
    }
    # Its case has no members, whose topics would show this denial.
    assert declared - matters == {("share_group_describe", "not_t_describe")}


def test_every_changing_command_is_listed():
    commands = set(re.findall(r'^    \{"([a-z -]+)", "', source("tools/main.c"), re.MULTILINE))
    changing = {
        command
        for command in commands - COMBINING
        if command.split()[-1] not in READING_WORDS.split()
        and command.split()[0] not in LOCAL_COMMANDS.split()
    }
    assert changing == listed("commands")


def changing_routes():
    for file in (REPOSITORY / "http").rglob("*.c"):
        text = file.read_text()
        macros = dict(re.findall(r"^#define (\w+) (.*)$", text, re.MULTILINE))

        def expand(words, macros=macros):
            parts = re.findall(r'"([^"]*)"|(\w+)', words)
            return "".join(expand(macros[name]) if name else literal for literal, name in parts)

        for method, words in re.findall(r'\{"(POST|PUT|PATCH|DELETE)",\s+([^,]+),', text):
            path = expand(words).replace("/v3/clusters/{cluster}", "V3")
            if path.startswith("/consumers/"):
                yield "* /consumers/..."
            else:
                yield f"{method} {'REGISTRY' * (file.parent.name == 'registry')}{path}"


def test_every_changing_route_is_listed():
    assert set(changing_routes()) - READING_ROUTES - COMBINING == listed("routes")


def test_the_previews_are_those_of_the_apis():
    declared = {(name, preview.name) for name, api in APIS.items() for preview in api.previews}
    assert {preview for _, preview in declared} == listed("preview")
    documented = {
        (api, row["preview"].strip("`"))
        for row in rows()
        for api in (row["apis"] or "PreviewChanges").split(", ")
        if row["preview"]
    }
    # These APIs only assist the one in their row that has the preview.
    assisting = {"AlterReplicaLogDirs", "RestoreRecords", "RestoreSettings"}
    assert {pair for pair in documented if pair[0] not in assisting} == declared


def test_the_audit_log_covers_the_apis_of_previewed_risks():
    """The others carry no risk, or too little of the change to find one."""
    exempt = {
        *("OffsetCommit", "OffsetDelete", "DrainBroker", "RedriveShareGroup"),
        *("AlterUserScramCredentials", "PreviewChanges"),
    }
    assert {name for name, api in APIS.items() if api.previews and not api.audited} == exempt
