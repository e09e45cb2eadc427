#!/usr/bin/env python3
"""Describes the console's routes as OpenAPI, and prints the admin APIs as TypeScript types.

Both come from net/schema, so a renamed field fails the console's type check.
"""

import json
import runpy
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "net/schema"))
import declarations  # noqa: E402

Json = dict[str, Any]


def integer(low: int, high: int) -> Json:
    return {"type": "integer", "minimum": low, "maximum": high}


STRING: Json = {"type": "string"}
SCALARS: dict[str, Json] = {
    **{f"i{bits}": integer(-(2 ** (bits - 1)), 2 ** (bits - 1) - 1) for bits in (8, 16, 32)},
    "u16": integer(0, 2**16 - 1),
    "i64": {"type": ["integer", "string"], "format": "int64", "pattern": "^-?[0-9]+$"},
    "f64": {"type": "number"},
    "bool": {"type": "boolean"},
    "uuid": {**STRING, "pattern": "^[A-Za-z0-9_-]{22}$"},
    "string": STRING,
    "bytes": {**STRING, "contentEncoding": "base64"},
}


def struct_schema(message: Any, struct: Any, version: int) -> Json:
    def applies(versions: tuple[int, int] | None) -> bool:
        return versions is not None and versions[0] <= version <= versions[1]

    properties = {}
    for field in (field for field in struct.fields if applies(field.present)):
        schema = SCALARS.get(field.base) or struct_schema(
            message, message.structs[field.base], version
        )
        if field.array:
            schema = {"type": "array", "items": schema}
        if applies(field.nullable):
            schema = {"anyOf": [schema, {"type": "null"}]}
        if field.default:
            schema = {**schema, "description": f"The default is {field.default}."}
        properties[field.name] = schema
    if message.name.endswith("_request"):
        return {"type": "object", "properties": properties, "additionalProperties": False}
    return object_of(properties, {"error": STRING} if "error_code" in properties else {})


def object_of(required: Json, optional: Json | None = None) -> Json:
    return {"type": "object", "properties": required | (optional or {}), "required": [*required]}


def exposed() -> Iterator[tuple[declarations.Api, int]]:
    for api in sorted(declarations.load(), key=lambda api: api.name):
        if api.console is not None:
            yield api, api.console


def admin_apis() -> Iterator[tuple[str, int, Json, Json]]:
    """The name, version, request schema and response schema of each API."""
    parse_file = runpy.run_path(str(ROOT / "net/schema/generate.py"))["parse_file"]
    for api, version in exposed():
        messages = parse_file(str(ROOT / f"net/schema/{api.name}.schema")).messages
        request, response = (struct_schema(m, m.body, version) for m in messages)
        yield api.name, version, request, response


def content(schema: Json) -> Json:
    return {"content": {"application/json": {"schema": schema}}}


def operation(name: str, summary: str, result: Json, where: str = "path", **values: Json) -> Json:
    return {
        "operationId": name,
        "summary": summary,
        "parameters": [
            {"name": key, "in": where, "required": where == "path", "schema": schema}
            for key, schema in values.items()
        ],
        "responses": {
            "200": {"description": "The result.", **content(result)},
            "default": {"$ref": "#/components/responses/Error"},
        },
    }


def acl_operations(request: Json) -> Json:
    fields = request["properties"]["creations"]["items"]["properties"]
    acl = object_of(fields | {"warning": {"type": ["string", "null"]}})
    acls = object_of({"acls": {"type": "array", "items": acl}})
    summary = "Create ACLs with the command line's input rules"
    post = operation("add_acls", summary, acls, "query", validate_only=SCALARS["bool"])
    post["requestBody"] = {"required": True, **content(request)}
    members = {"members": {"type": "array", "items": role_member()}, "has_roles": SCALARS["bool"]}
    listed = object_of(acls["properties"] | members)
    summary = "List the ACLs and the members of roles, with their warnings"
    return {"get": operation("list_acls", summary, listed), "post": post}


def role_member() -> Json:
    return object_of({"role": STRING, "member": STRING, "warning": {"type": ["string", "null"]}})


def role_operations() -> Json:
    summary = "Add a member, User:NAME or Group:NAME, to a role"
    post = operation("add_member", summary, role_member(), "query", validate_only=SCALARS["bool"])
    request = object_of({"role": STRING, "member": STRING})
    post["requestBody"] = {"required": True, **content(request)}
    return {"post": post}


def risk_list() -> Json:
    kind = {"enum": ["records", "history", "jobs", "access", "order"]}
    risk = object_of({"kind": kind, "key": {"type": ["string", "null"]}, "message": STRING})
    return {"type": "array", "items": risk}


def redrive_operation() -> Json:
    number, flag = integer(0, 2**31 - 1), SCALARS["bool"]
    names = "partition", "letters", "redriven", "skipped", "gone", "mismatched"
    counts = object_of({"topic": STRING} | dict.fromkeys(names, number))
    cursors = {"cursor": STRING, "until": STRING}
    result = cursors | {
        "partitions": {"type": "array", "items": counts},
        "malformed": number,
        "at_end": flag,
        "risks": risk_list(),
    }
    summary = "Redrive a batch of dead letters; repeat with cursor and until, up to at_end"
    post = operation("redrive", summary, object_of(result), group=STRING)
    request = object_of({}, cursors | {"dry_run": flag, "timestamp": SCALARS["i64"]})
    post["requestBody"] = {"required": True, **content(request)}
    return {"post": post}


def risk_operation(name: str, summary: str, request: Json) -> Json:
    post = operation(name, summary, object_of({"risks": risk_list()}))
    post["requestBody"] = {"required": True, **content(request)}
    return {"post": post}


def risk_facts() -> Json:
    setting = object_of(
        {"name": STRING, "source": integer(0, 127)}, {"value": {"type": ["string", "null"]}}
    )
    number = SCALARS["i64"]
    job = object_of(
        {"group": STRING, "topic": STRING, "start_offset": number, "waiting": number},
        {"cut": number},
    )
    ordered_group = object_of({"group": STRING})
    lists = {"settings": setting, "changes": setting, "jobs": job, "moved_keys": ordered_group}
    fields: Json = {name: {"type": "array", "items": item} for name, item in lists.items()}
    return object_of({}, fields | {"any_topic": SCALARS["bool"]})


def paths() -> Iterator[tuple[str, Json]]:
    settings = object_of({"cluster_name": STRING, "schema_registry": SCALARS["bool"]})
    yield "/v1/console", {"get": operation("settings", "Get the console's settings", settings)}

    summary = "Check a permission of this user; without a name, on any resource of the type"
    asked = {
        "operation": integer(3, 15) | {"default": 8},
        "resource_type": integer(2, 7) | {"default": 4},
        "resource_name": STRING,
    }
    allowed = object_of({"allowed": SCALARS["bool"]})
    yield "/v1/permission", {"get": operation("permission", summary, allowed, "query", **asked)}

    summary = "Say what changed settings would delete; without changes, count the dropped jobs"
    yield "/v1/risks", risk_operation("risks", summary, risk_facts())

    yield "/v1/groups/{group}/redrive", redrive_operation()

    number, schema = integer(1, 2**31 - 1), object_of({"schema": STRING})
    summary = "Get a schema from the configured registry"
    yield "/v1/schemas/ids/{id}", {"get": operation("schema", summary, schema, id=number)}
    which = {"anyOf": [number, {"enum": ["latest"]}]}
    get = operation("subject_version", summary, schema, subject=STRING, version=which)
    yield "/v1/schemas/subjects/{subject}/versions/{version}", {"get": get}

    query: Json = {"broker": integer(0, 2**31 - 1), "int64": {"enum": ["number", "string"]}}
    for name, version, request, response in admin_apis():
        summary = f"{name.title().replace('_', '')}, version {version}"
        post = operation(name, summary, response, "query", **query)
        post["requestBody"] = {"required": True, **content(request)}
        yield f"/v1/admin/{name}", {"post": post}
        if name == "create_acls":
            yield "/v1/acls", acl_operations(request)
            yield "/v1/roles", role_operations()
            summary = "Say what removing the one listed ACL would expose"
            yield "/v1/risks/acl", risk_operation("acl_risks", summary, request)


def openapi() -> Json:
    schemes = {
        "basic": {"type": "http", "scheme": "basic"},
        "bearer": {"type": "http", "scheme": "bearer"},
        "session": {"type": "apiKey", "in": "cookie", "name": "flotilla_session"},
        "certificate": {"type": "mutualTLS"},
    }
    error = content(object_of({"error": STRING, "message": STRING}))
    return {
        "openapi": "3.1.0",
        "info": {
            "title": "Flotilla console API",
            "version": "1",
            "description": "An admin route sends one Kafka request as the authenticated user, to "
            "`broker` or else to the request's owners. Status 200 means that there is a response: "
            "each of its parts may have an `error`. Fields default to zero, false or empty.",
        },
        "security": [{}, *({name: []} for name in schemes)],
        "paths": dict(paths()),
        "components": {
            "securitySchemes": schemes,
            "responses": {"Error": {"description": "The request failed.", **error}},
        },
    }


def typescript(schema: Json) -> str:
    if "anyOf" in schema:
        return " | ".join(map(typescript, schema["anyOf"]))
    if "items" in schema:
        return f"{typescript(schema['items'])}[]"
    if "properties" in schema:
        members = (
            f"{name}{'' if name in schema.get('required', ()) else '?'}: {typescript(member)}"
            for name, member in schema["properties"].items()
        )
        return f"{{ {'; '.join(members)} }}"
    if schema.get("format") == "int64":
        return "string"
    return "number" if schema["type"] == "integer" else str(schema["type"])


def needed(api: declarations.Api) -> Json:
    """For each type of resource that an error can name: where to grant which operations."""
    found = {}
    for denied in declarations.RESOURCES:
        operations, resource = api.denial(denied)
        names = [operation.title().replace("-", "") for operation in operations]
        found[denied.replace("-", " ")] = [resource.replace("-", " "), *names]
    return found


def module() -> str:
    """The text of console/generated/apis.ts."""
    types = "".join(
        f"  {name}: {typescript(object_of({'request': request, 'response': response}))};\n"
        for name, _, request, response in admin_apis()
    )
    needs = "".join(f"  {api.name}: {json.dumps(needed(api))},\n" for api, _ in exposed())
    return (
        f"// Generated by console/scripts/apis.py.\nexport interface Apis {{\n{types}}}\n"
        f"export const NEEDED = {{\n{needs}}} as const;\n"
    )


if __name__ == "__main__":
    print(module(), end="")
