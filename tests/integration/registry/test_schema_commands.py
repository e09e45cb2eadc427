"""`flotilla schema`, and the section `schemas` of `flotilla apply`, with the built-in registry."""

import json

import pytest
from registry_cluster import RegistryCluster, code, record, register
from rest_cluster import ok
from schema_cli import Cli, columns

ORDER = {"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}]}
BROKEN = {**ORDER, "fields": [*ORDER["fields"], {"name": "total", "type": "int"}]}
CLOSED = {"type": "object", "properties": {"a": {"type": "string"}}, "additionalProperties": False}


def proto(message, *imports):
    lines = ['syntax = "proto3";', *(f'import "{path}";' for path in imports), f"message {message}"]
    return "\n".join(lines) + "\n"


@pytest.fixture
def cli(build, tmp_path, cluster):
    return Cli(build, tmp_path, "-b", cluster.bootstrap)


def test_register_show_check_and_delete(cli):
    cli.write("order.avsc", ORDER)
    [first] = cli.ask("schema register cli-value order.avsc")
    assert (first["version"], first["type"], first["result"]) == (1, "AVRO", "registered")
    assert cli.ask("schema register cli-value order.avsc") == [first | {"result": "unchanged"}]
    assert json.loads(cli.run("schema show cli-value").stdout) == ORDER
    assert json.loads(cli.ask(f"schema show --id {first['id']}")["schema"]) == ORDER
    assert "cli-value\n" in cli.run("completion subjects").stdout

    cli.write("order.avsc", BROKEN)
    for command in "check", "register":
        error = cli.error(f"schema {command} cli-value order.avsc", 4)
        assert "Order.total" in error and "READER_FIELD_MISSING_DEFAULT_VALUE" in error
    assert cli.ask("schema compatibility cli-value")["inherited"]
    assert cli.ask("schema compatibility cli-value --set forward")["compatibility"] == "FORWARD"
    assert cli.ask("schema register cli-value order.avsc --dry-run")[0]["result"] == "compatible"
    assert cli.ask("schema mode cli-value --set readonly")["mode"] == "READONLY"
    cli.run("schema register cli-value order.avsc", 1)
    assert cli.ask("schema mode cli-value --reset")["mode"] == "READWRITE"
    cli.run("schema register cli-value order.avsc")
    latest = cli.ask("schema list --prefix cli-v")
    assert columns(latest, "subject", "version") == [("cli-value", 2)]

    cli.run("schema delete cli-value", 4)
    cli.run("schema delete cli-value --version 3 --yes", 3)
    cli.run("schema delete cli-value --dry-run")
    cli.run("schema delete cli-value --version 2 --yes")
    versions = cli.ask("schema list cli-value --deleted")
    assert columns(versions, "version", "deleted") == [(1, False), (2, True)]
    cli.run("schema delete cli-value --permanent --yes")
    cli.run("schema list cli-value --deleted", 3)
    cli.run("schema show cli-value", 3)


@pytest.mark.parametrize(
    ("kind", "text"),
    [("AVRO", json.dumps(ORDER)), ("JSON", json.dumps(CLOSED)), ("PROTOBUF", proto("A {}"))],
)
def test_the_type_comes_from_the_content_however_the_file_was_saved(cli, kind, text):
    [first] = json.loads(cli.run(f"schema register saved-{kind} - -o json", stdin=text).stdout)
    assert first["type"] == kind
    for encoding in "utf-8-sig", "utf-16":
        cli.write("saved", f"/* {{ */\n{text}".replace("\n", "\r\n").encode(encoding))
        assert cli.ask(f"schema check saved-{kind} saved") == [first | {"result": "unchanged"}]


def test_an_invalid_schema_is_reported_with_its_line(cli):
    cli.write("a.json", '{\n  "type": "object",\n  "minProperties": "1"\n}')
    assert "a.json: Invalid JSON schema at line 3" in cli.error("schema register invalid a.json", 2)


def test_local_imports_become_references(cli, registry):
    imports = "cli/money.proto", "google/protobuf/any.proto"
    cli.write("p/cli/money.proto", proto("Money { int32 cents = 1; }"))
    cli.write("p/shop/order.proto", proto("Order { Money total = 1; string id = 2; }", *imports))
    command = "schema register imports-value p/shop/order.proto"
    assert columns(cli.ask(command), "subject") == [("cli/money.proto",), ("imports-value",)]
    reference = {"name": "cli/money.proto", "subject": "cli/money.proto", "version": 1}
    assert cli.ask("schema show imports-value")["references"] == [reference]
    cli.run("schema delete cli/money.proto --dry-run", 4)
    cli.run("schema delete cli/money.proto --yes", 4)

    # The registry cannot check a file whose import is new, and the import must not be left behind.
    cli.write("p/cli/money.proto", proto("Money { int32 cents = 1; string unit = 2; }"))
    cli.write("p/shop/order.proto", proto("Order { Money total = 1; int32 id = 2; }", *imports))
    assert "Order.id" in cli.error(command, 4)
    assert ok(registry.get("/subjects/cli%2Fmoney.proto/versions")) == [1]
    cli.write("p/shop/order.proto", proto("Order { Money total = 1; }", *imports))
    assert columns(cli.ask(command), "version") == [(2,), (2,)]

    cli.write("q/other.proto", proto("Other { Money m = 1; }", "cli/money.proto"))
    assert len(cli.ask("schema check :.cli:other q/other.proto -I p")) == 2
    assert len(cli.ask("schema check other q/other.proto")) == 1
    assert "import path" in cli.error("schema check :.cli:other q/other.proto", 3)


def test_an_import_for_options_needs_no_file(cli):
    cli.write("age.proto", proto("Age { int32 years = 1 [(limits.max) = 150]; }", "limits.proto"))
    assert "gets no reference" in cli.error("schema register age-value age.proto", 0)
    assert "[(limits.max) = 150]" in cli.run("schema show age-value").stdout


def test_references_by_option(cli):
    cli.write("money.json", CLOSED)
    cli.write("order.json", {"properties": {"total": {"$ref": "money.json"}}})
    cli.run("schema register ref-money money.json")
    assert "never downloaded" in cli.error("schema register ref-order order.json", 2)
    cli.run("schema register ref-order order.json -r money.json=ref-money@2", 3)
    cli.run("schema register ref-order order.json -r money.json=ref-money")


def test_apply_rejects_a_breaking_change_before_any_change(cli, cluster):
    cli.write("d/order.avsc", ORDER)
    cli.write("d/app.money.proto", proto("Money {}"))
    cli.write("d/pay.proto", proto("Pay { Money m = 1; }", "app.money.proto"))
    file = "schemas:\n- {subject: app.pay, file: pay.proto}\n"
    file += "- subject: app.order\n  file: order.avsc\n"
    cli.write("d/app.yaml", file + "  compatibility: full\n")
    cli.run("apply -f d --check", 1)
    changes = columns(cli.ask("apply -f d")["changes"], "action", "name")
    assert changes == [("create", f"app.{name}") for name in ("money.proto", "order", "pay")]
    cli.run("apply -f d --check")

    cli.write("d/order.avsc", BROKEN)
    cli.write("d/app.yaml", file + "topics: [{name: app.never}]\n")
    for options in "--dry-run", "--yes":
        error = cli.error(f"apply -f d {options}", 4)
        assert "app.yaml:3: schema app.order" in error and "Order.total" in error
    cluster.call("topic describe app.never", status=3)
    cli.write("d/app.yaml", file + "  compatibility: FORWARD\n")
    cli.run("apply -f d --dry-run")
    assert "version: 1 -> (new)" in cli.run("apply -f d").stdout
    cli.write("d/order.avsc", ORDER)
    assert "the latest is 2" in cli.error("apply -f d --check", 0)

    cli.write("d/app.yaml", "schemas: [{subject: app.order, file: order.avsc}]")
    prune = "apply -f d --prune schemas,settings --prefix app."
    cli.run(prune, 4)
    cli.run(prune + " --yes")
    assert cli.ask("schema compatibility app.order")["inherited"]
    left = columns(cli.ask("schema list --prefix app."), "subject")
    assert left == [("app.money.proto",), ("app.order",)]


# ---- whole registries


@pytest.fixture(scope="module")
def source(build, first_port):
    with RegistryCluster(build, 1, first_port) as broker, broker.registry() as http:
        money = [{"name": "Money", "subject": "z/money", "version": 2}]
        order = json.dumps({**ORDER, "fields": [{"name": "total", "type": "Money"}]})
        ok(register(http, "z/money", record("Money", "a")))
        ok(register(http, "z/money", record("Money", "a", "b")))
        ok(register(http, "order", order, references=money, metadata={"properties": {"k": "v"}}))
        ok(register(http, "gone", proto("Gone {}"), schemaType="PROTOBUF"))
        ok(register(http, "pay", proto("Pay { // \t\u00e9\n}"), schemaType="PROTOBUF"))
        ok(register(http, ":.eu:closed", json.dumps(CLOSED), schemaType="JSON"))
        ok(http.delete("/subjects/z%2Fmoney/versions/1"))
        ok(http.delete("/subjects/gone"))
        broker.erased_id = ok(register(http, "erased", record("Erased")))["id"]
        ok(http.delete("/subjects/erased"))
        ok(http.delete("/subjects/erased?permanent=true"))
        ok(http.put("/config", json={"compatibility": "FULL"}))
        ok(http.put("/config/order", json={"compatibility": "NONE"}))
        yield broker


@pytest.fixture
def empty(build, port, source):
    with RegistryCluster(build, 1, port) as broker:
        yield broker


def contents(broker):
    with broker.registry() as http:
        paths = "/schemas?subjectPrefix=:*:&deleted=true", "/config", "/config/order", "/mode"
        return [ok(http.get(path)) for path in paths]


def test_import_keeps_ids_and_resumes(build, tmp_path, source, empty):
    cli = Cli(build, tmp_path, "-b", empty.bootstrap)
    command = f"schema import --from {source.url()}"
    with empty.registry() as http:
        assert cli.ask(command + " --dry-run")["copied"] == 6
        assert ok(http.get("/subjects?deleted=true")) == []

        cli.run("schema mode order --set readonly")
        assert "stays in IMPORT mode" in cli.error(command, 1)
        assert code(register(http, "other", record("Other"))) == 42205
        cli.run("schema mode order --reset")
        assert 0 < cli.ask(command)["copied"] < 6
        assert contents(empty) == contents(source)
        assert cli.ask(command)["copied"] == 0

        taken = ok(register(http, "own", record("Own")))["id"]
        assert taken > source.erased_id
        with source.registry() as other:
            ok(other.put("/mode/late", json={"mode": "IMPORT"}))
            ok(register(other, "late", record("Late"), id=taken))
        assert f"of own (id {taken})" in cli.error(command, 4)
        assert ok(http.get("/mode")) == {"mode": "READWRITE"}


def test_an_export_applies_to_its_own_and_to_another_cluster(build, tmp_path, source, empty):
    cli, other = (Cli(build, tmp_path, "-b", broker.bootstrap) for broker in (source, empty))
    exported = cli.run("export").stdout
    assert "_schemas" not in exported
    assert cli.run("export -X schema.registry.url=http://127.0.0.1:1").stdout == exported
    cli.write("all.yaml", exported)
    cli.run("apply -f all.yaml --check --prune schemas,settings --all")
    other.run("apply -f all.yaml")
    assert other.run("export").stdout == exported
