"""Compares the table of standard imports with the files that Google and Confluent publish."""

import re
from pathlib import Path

from confluent_kafka.schema_registry.confluent import meta_pb2
from confluent_kafka.schema_registry.confluent.type import decimal_pb2, variant_pb2
from confluent_kafka.schema_registry.confluent.types import decimal_pb2 as old_decimal_pb2
from google.protobuf.descriptor_pb2 import FieldDescriptorProto, FileDescriptorProto
from protoc import INCLUDES, as_base64, compile_files
from schema_shell import SchemaShell, schema

TABLE = Path(__file__).parents[3] / "registry" / "protobuf" / "standard" / "standard_rows.c"
# Only editions and protoc's plugins use these.
LEFT_OUT = re.compile(r"_features\.proto$|/compiler/")


def published_files(folder):
    paths = [
        str(path.relative_to(root))
        for root in INCLUDES
        for package in ("protobuf", "type")
        for path in root.glob(f"google/{package}/*.proto")
    ]
    imports = "".join(f'import "{path}";' for path in paths if not LEFT_OUT.search(path))
    files = compile_files(folder, {"all.proto": f'syntax = "proto3"; {imports}'}, "all.proto")
    del files["all.proto"]
    for module in (meta_pb2, decimal_pb2, variant_pb2, old_decimal_pb2):
        files[module.DESCRIPTOR.name] = FileDescriptorProto.FromString(
            module.DESCRIPTOR.serialized_pb
        )
    return files


def table_rows():
    """The words of each row, by the path of its file."""
    files = {}
    for row in re.findall(r'(?:"[^"\n]*"\s*)+,', TABLE.read_text()):
        words = "".join(re.findall(r'"([^"]*)"', row)).split(" ")
        if words[0] == "file":
            rows = files[words[1]] = []
        rows.append(words)
    return files


def numbered(words, first):
    """Yields (name, number, type) for words such as a, b=5, c:int32."""
    number = first - 1
    for word in words:
        if word[0] not in "([":
            name, given, kind = re.fullmatch(r"(\w+)(?:=(\d+))?:?(.*)", word).groups()
            number = int(given) if given else number + 1
            yield name, number, kind


def last_name(kind):
    return re.sub(r"[\w.]+\.", "", kind)


def table_facts(rows):
    facts = {("header", *rows[0][2:])}
    for kind, name, *words in rows[1:]:
        facts.add((kind, name))
        facts |= {(name, n, i, last_name(t)) for n, i, t in numbered(words, int(kind != "enum"))}
        facts |= {(name, "extendable") for word in words if word[0] == "["}
    return facts


def field_fact(owner, field, entries):
    name = last_name(field.type_name) or FieldDescriptorProto.Type.Name(field.type)[5:].lower()
    if name in entries:
        return owner, field.name, field.number, "%" + field_fact(owner, entries[name], {})[3]
    mark = {field.LABEL_REPEATED: "*", field.LABEL_REQUIRED: "!"}.get(field.label, "")
    return owner, field.name, field.number, ("|" if field.HasField("oneof_index") else mark) + name


def type_facts(prefix, messages, enums):
    for enum in enums:
        yield "enum", prefix + enum.name
        yield from ((prefix + enum.name, value.name, value.number, "") for value in enum.value)
    for message in (message for message in messages if not message.options.map_entry):
        name = prefix + message.name
        entries = {m.name: m.field[1] for m in message.nested_type if m.options.map_entry}
        yield "message", name
        yield from (field_fact(name, field, entries) for field in message.field)
        yield from ((name, "extendable") for _ in message.extension_range)
        yield from type_facts(name + ".", message.nested_type, message.enum_type)


def published_facts(file):
    imports = ["+" * (i in file.public_dependency) + path for i, path in enumerate(file.dependency)]
    facts = {("header", file.package or "-", file.syntax or "proto2", *imports)}
    for field in file.extension:
        facts |= {("extend", field.extendee[1:]), field_fact(field.extendee[1:], field, {})}
    return facts | set(type_facts("", file.message_type, file.enum_type))


def test_table_has_the_published_types(tmp_path):
    files, rows = published_files(tmp_path), table_rows()
    assert rows.keys() == files.keys()
    for path, file in files.items():
        assert table_facts(rows[path]) == published_facts(file), path


def test_standard_files_and_published_files_read_each_other(build, tmp_path):
    """The same comparison through the code that builds the files from the table."""
    with SchemaShell(build) as shell:
        for path, file in published_files(tmp_path).items():
            names = [f".{file.package}.{t.name}" for t in (*file.message_type, *file.enum_type)]
            fields = "".join(f"optional {name} f{i} = {i + 1};" for i, name in enumerate(names))
            text = f'import "{path}"; message Uses {{ {fields} }}'
            built_in = schema("PROTOBUF", text)
            published = schema("PROTOBUF", text, {path: schema("PROTOBUF", as_base64(file))})
            assert shell.identity(built_in) == shell.identity(published)
            assert shell.check(built_in, published) == (True, []), path
            assert shell.check(published, built_in) == (True, []), path
