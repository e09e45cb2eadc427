"""Reads what each API declares about itself (README.md), and writes the C tables.

Usage: declarations.py OUT_DIR FILE.schema...

The generators of the console and of the manual import this module.
"""

import re
import sys
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path

# The resources that have an error code for a denial, in the order of API_DENIALS.
RESOURCES = ("topic", "group", "cluster", "transactional-id")
OPERATIONS = "read write create delete alter describe cluster-action describe-configs alter-configs"
ROUTED = ("leader", "group-coordinator", "transaction-coordinator", "every-broker")

RESOURCE = f"(?:{'|'.join(RESOURCES)})"
OPERATION = f"(?:{OPERATIONS.replace(' ', '|')})"

# Each keyword's pattern, and the form that an error message shows.
SYNTAX = {
    "now": ("yes|no", "yes | no"),
    "permission": (
        rf"(?:none|(?P<operations>{OPERATION}(?: and {OPERATION})*)"
        rf" on (?P<resources>{RESOURCE}(?: or {RESOURCE})*)(?P<as_cluster>, denied as cluster)?)"
        r"(?: \((?P<note>.+)\))?",
        f"none | OPERATION on RESOURCE` with OPERATION `{OPERATIONS.replace(' ', ' | ')}`"
        f" and RESOURCE `{' | '.join(RESOURCES)}",
    ),
    "retry": (
        r"never|depends|(?:read|idempotent)(?:, also in REST)?",
        "read | idempotent | depends | never",
    ),
    "route": (
        rf"any-broker|connection|(?P<owner>{'|'.join(ROUTED)})"
        r"(?:, split at (?P<depth>[1-3]))?(?:, from version (?P<since>\d+))?",
        f"any-broker | connection | {' | '.join(ROUTED)}",
    ),
    "console": (r"no|\d+", "no | VERSION"),
    "preview": (
        r"none|(?P<name>[a-z-]+) of (?P<subject>topic|deleted-topic|group|cluster|subject)"
        r"(?P<unaudited>, not audited)?",
        "none | NAME of topic | NAME of group | NAME of cluster",
    ),
}


class SchemaError(Exception):
    pass


@dataclass(frozen=True)
class Permission:
    operations: list[str]  # all are needed; empty for "none"
    resources: list[str]  # one is enough
    denied_as_cluster: bool
    note: str | None


@dataclass(frozen=True)
class Route:
    owner: str
    depth: int
    since: int


@dataclass(frozen=True)
class Preview:
    name: str
    needs_topic: bool
    resource: str | None  # with `operation`, the permission that the preview checks
    operation: str | None


@dataclass(frozen=True)
class Api:
    key: int
    name: str
    versions: tuple[int, int]  # the oldest that can be decoded, and the newest that is offered
    permissions: list[Permission]
    retry: str
    retried_in_rest: bool
    routes: list[Route]  # oldest version first
    console: int | None
    previews: list[Preview]
    audited: bool

    @property
    def constant(self) -> str:
        return f"API_{self.name.upper()}"

    def denial(self, resource: str) -> tuple[list[str], str]:
        """The operations and the resource to name when the error code names `resource`."""
        for p in self.permissions:
            if p.denied_as_cluster and resource == "cluster":
                return p.operations, p.resources[0]
        # The handler may have checked something else first, such as a coordinator's lookup.
        fallback = self.permissions[0].operations or ["describe"]
        return operations_on(self.permissions, resource) or fallback, resource


def operations_on(permissions: list[Permission], resource: str) -> list[str]:
    needed = [p for p in permissions if p.resources[:1] == [resource]]
    alternatives = [p for p in permissions if resource in p.resources]
    return [operation for p in needed or alternatives for operation in p.operations]


def lines_of(text: str, keyword: str, repeats: bool = False) -> list[re.Match[str]]:
    pattern, form = SYNTAX[keyword]
    advice = f"Write `{keyword} {form}`. See net/schema/README.md."
    found = []
    for value in re.findall(rf"^{keyword}\b *([^#\n]*)", text, re.MULTILINE):
        match = re.fullmatch(pattern, value.strip())
        if not match:
            raise SchemaError(f"`{keyword} {value.strip()}` is invalid. {advice}")
        found.append(match)
    if not found:
        raise SchemaError(f"the `{keyword}` line is missing. {advice}")
    if len(found) > 1 and not (repeats and all(match.lastindex for match in found)):
        raise SchemaError(f"the `{keyword}` lines contradict each other. Keep one.")
    return found


def read_permission(line: re.Match[str]) -> Permission:
    operations = line["operations"].split(" and ") if line["operations"] else []
    resources = line["resources"].split(" or ") if line["resources"] else []
    return Permission(operations, resources, bool(line["as_cluster"]), line["note"])


def read_routes(lines: list[re.Match[str]]) -> list[Route]:
    routes = [Route(m["owner"] or m[0], int(m["depth"] or 0), int(m["since"] or 0)) for m in lines]
    versions = [route.since for route in routes]
    if versions[0] != 0 or versions != sorted(set(versions)):
        raise SchemaError("each `route` line but the first needs `from version`, in rising order.")
    if any(route.owner == "leader" and route.depth < 2 for route in routes):
        raise SchemaError("`route leader` needs the depth of the partitions, as in `, split at 2`.")
    return routes


def read_preview(line: re.Match[str], permissions: list[Permission]) -> Preview:
    name, subject = line["name"], line["subject"]
    if subject == "subject":
        return Preview(name, False, None, None)
    for resource in subject.removeprefix("deleted-"), "cluster":
        if operations := operations_on(permissions, resource):
            return Preview(name, subject == "topic", resource, operations[0])
    raise SchemaError(f"`preview {name}` needs a `permission` line for the {subject}.")


def read_versions(text: str) -> tuple[int, int]:
    oldest = re.search(r"^versions (\d+)", text, re.MULTILINE)
    newest = re.search(r"^(?:offer|own) (?:\d+-)?(\d+)", text, re.MULTILINE)
    if not oldest or not newest:
        raise SchemaError("the API needs a `versions` line, and an `offer` or `own` line.")
    return int(oldest[1]), int(newest[1])


def read_api(text: str) -> Api | None:
    """None for a file without an API, and for an API that brokers do not serve."""
    api = re.search(r"^api (\d+) (\w+)", text, re.MULTILINE)
    if not api or lines_of(text, "now")[0][0] == "no":
        return None
    versions = read_versions(text)
    permissions = [read_permission(line) for line in lines_of(text, "permission", True)]
    retry, _, in_rest = lines_of(text, "retry")[0][0].partition(", ")
    routes = read_routes(lines_of(text, "route", True))
    console = lines_of(text, "console")[0][0]
    if console != "no" and not versions[0] <= int(console) <= versions[1]:
        raise SchemaError(f"`console {console}` is not a version of the API.")
    previews = [line for line in lines_of(text, "preview", True) if line["name"]]
    return Api(
        key=int(api[1]),
        name=api[2],
        versions=versions,
        permissions=permissions,
        retry=retry,
        retried_in_rest=bool(in_rest),
        routes=routes,
        console=None if console == "no" else int(console),
        previews=[read_preview(line, permissions) for line in previews],
        audited=any(not line["unaudited"] for line in previews),
    )


def load(paths: Iterable[Path] = ()) -> list[Api]:
    """The APIs that brokers serve, by key. Exits with a message if a declaration is wrong."""
    apis = []
    previews: dict[str, Preview] = {}
    for path in sorted(paths or Path(__file__).parent.glob("*.schema")):
        try:
            if api := read_api(path.read_text(encoding="utf-8")):
                apis.append(api)
                for preview in api.previews:
                    if previews.setdefault(preview.name, preview) != preview:
                        raise SchemaError(
                            f"another API has `preview {preview.name}` with a different "
                            "subject or permission."
                        )
        except SchemaError as error:
            sys.exit(f"{path}: {error}")
    return sorted(apis, key=lambda api: api.key)


# ---- C ----
def upper(word: str) -> str:
    return word.upper().replace("-", "_")


def macro(name: str, comment: str, rows: Iterable[Iterable[object]]) -> str:
    calls = (f" \\\n    X({', '.join(map(str, row))})" for row in rows)
    return f"/* {comment} */\n#define {name}(X){''.join(calls)}\n"


def denial_text(api: Api, denied: str) -> str:
    operations, resource = api.denial(denied)
    return f'"`{"` and `".join(operations)}` on the {resource.replace("-", " ")}"'


def handlers(apis: list[Api]) -> Iterator[str]:
    yield "struct request;\n"
    yield "".join(f"void api_{a.name}(struct request *rq);\n" for a in apis)
    yield macro("API_HANDLERS", "key, handler", ((a.constant, f"api_{a.name}") for a in apis))


def policies(apis: list[Api]) -> Iterator[str]:
    def predicate(name: str, holds: Callable[[Api], bool]) -> str:
        cases = "".join(f"        case {a.constant}:\n" for a in apis if holds(a))
        return (
            f"static inline bool {name}(int16_t key)\n{{\n    switch (key) {{\n{cases}"
            "            return true;\n        default:\n            return false;\n    }\n}\n"
        )

    def named(holds: Callable[[Api], bool]) -> list[tuple[str, str]]:
        return [(a.constant, a.name) for a in apis if holds(a)]

    yield '#include "schema/apis.h"\n'
    yield predicate("api_only_reads", lambda a: a.retry == "read")
    yield predicate("api_is_idempotent", lambda a: a.retry == "idempotent")
    yield predicate("api_is_retried_in_rest", lambda a: a.retried_in_rest)
    yield predicate("api_uses_connection", lambda a: a.routes[0].owner == "connection")
    yield macro("API_RETRY_DEPENDS", "key, name", named(lambda a: a.retry == "depends"))
    yield macro("API_AUDITED", "key, name", named(lambda a: a.audited))
    exposed = ((a.constant, a.console) for a in apis if a.console is not None)
    yield macro("API_CONSOLE", "key, version", exposed)
    routes = (
        (a.constant, r.since, f"OWNER_{upper(r.owner)}", r.depth)
        for a in apis
        for r in reversed(a.routes)
        if r.owner in ROUTED
    )
    yield macro("API_ROUTES", "key, first version, owner, depth; newest version first", routes)
    denials = ((a.constant, *(denial_text(a, r) for r in RESOURCES)) for a in apis)
    yield macro("API_DENIALS", f"key, what is missing on the {', '.join(RESOURCES)}", denials)


def previews(apis: list[Api]) -> Iterator[str]:
    rows = {
        p.name: (
            f"PREVIEW_{upper(p.name)}",
            f'"{p.name}"',
            *(f"ACL_{upper(word)}" if word else 0 for word in (p.resource, p.operation)),
            str(p.needs_topic).lower(),
        )
        for api in apis
        for p in api.previews
    }
    columns = "constant, name, resource, permission, needs_topic"
    yield macro("PREVIEW_OPERATIONS", columns, rows.values())


def main(folder: Path, paths: list[Path]) -> None:
    apis = load(paths)
    for header in handlers, policies, previews:
        guard = f"SCHEMA_{header.__name__.upper()}_H"
        start = f"/* Generated from net/schema. */\n#ifndef {guard}\n#define {guard}\n"
        text = "\n".join([start, *header(apis), "#endif\n"])
        # An unchanged file keeps its time, so that nothing is compiled again.
        path = folder / f"{header.__name__}.h"
        if not path.exists() or path.read_text() != text:
            path.write_text(text)


if __name__ == "__main__":
    main(Path(sys.argv[1]), [Path(argument) for argument in sys.argv[2:]])
