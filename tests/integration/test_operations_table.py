"""docs/reference/operations.md lists every API, command and route that changes something."""

import re

from manual import REPOSITORY

PAGE = REPOSITORY / "docs/reference/operations.md"

# What changes nothing in a cluster. Everything else belongs in the table.
READING_APIS = """
    ApiVersions BackupOffsets ExplainGroup Fetch FindCoordinator Metadata OffsetFetch
    OffsetForLeaderEpoch PreviewChanges SaslAuthenticate SaslHandshake SelectBroker VerifyTier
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
            names = "operation permission risk preview commands apis routes"
            found.append(dict(zip(names.split(), cells, strict=True)))
    return found


def listed(column):
    return {item.strip(" `") for row in rows() for item in row[column].split(",") if item}


def source(path):
    return (REPOSITORY / path).read_text()


def api_names(text):
    return {name.title().replace("_", "") for name in re.findall(r"\{API_(\w+),", text)}


def test_every_row_has_a_permission_and_a_risk():
    assert len(rows()) > 30
    assert [row for row in rows() if not (row["permission"] and row["risk"])] == []


def test_every_changing_api_is_listed():
    served = api_names(source("net/api/dispatch.c")) - set(READING_APIS.split())
    assert {api for api in served if not re.search("Describe|^List", api)} == listed("apis")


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


def test_the_previews_and_their_permissions_are_the_brokers():
    table = source("net/preview/operations.c")
    operations = re.findall(r'\{"([a-z-]+)",\s+(\w+),\s+(\w+),', table)
    assert {name for name, _, _ in operations} == listed("preview")
    for name, resource, permission in operations:
        needed = f"`{permission[4:].lower().replace('_', '-')}` on the {resource[4:].lower()}"
        for row in rows():
            assert row["preview"] != f"`{name}`" or resource == "0" or needed in row["permission"]


def test_the_audit_log_covers_the_apis_of_previewed_risks():
    """The others carry no risk, or too little of the change to find one."""
    exempt = {
        *("OffsetCommit", "OffsetDelete", "AlterReplicaLogDirs", "DrainBroker"),
        *("RedriveShareGroup", "RestoreRecords", "RestoreSettings", "AlterUserScramCredentials"),
    }
    previewed = {api for row in rows() if row["preview"] for api in row["apis"].split(", ") if api}
    assert previewed - exempt == api_names(source("net/preview/from_request.c"))
