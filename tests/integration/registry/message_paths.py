"""Generates .proto files with maps, groups and nesting, and counts their messages as clients do."""

import itertools
import re

from google.protobuf.descriptor_pb2 import FieldDescriptorProto


def generate(rng):
    proto2, counter = rng.random() < 0.4, itertools.count(1)
    label = "optional " if proto2 else ""

    def member(depth):
        n, roll = next(counter), rng.random()
        number = rng.choice([n, 10000 - n])
        if roll < 0.35:
            return f"map<string, string> m{n} = {number};"
        if roll < 0.7 and depth < 3:
            return f"message M{n} {body(depth + 1)}"
        if roll < 0.8 and depth < 3 and proto2:
            return f"optional group G{n} = {number} {body(depth + 1)}"
        return f"enum E{n} {{ V{n} = 0; }}" if roll > 0.95 else f"{label}string f{n} = {number};"

    def body(depth):
        return "{ " + " ".join(member(depth) for _ in range(rng.randint(1, 5))) + " }"

    messages = [f"message M{next(counter)} {body(0)}" for _ in range(rng.randint(1, 2))]
    return f'syntax = "proto{2 if proto2 else 3}"; package shop; ' + " ".join(messages)


def descriptor_paths(messages, skip_entries=False, path=()):
    """By name, which is unique in a generated file. Python and Go count every message."""
    found = {}
    counted = [m for m in messages if not (skip_entries and m.options.map_entry)]
    for index, message in enumerate(counted):
        if not message.options.map_entry:
            found[message.name] = (*path, index)
            found |= descriptor_paths(message.nested_type, skip_entries, (*path, index))
    return found


def statement_paths(text):
    """Java counts the `message` statements, and cannot name a message within a group."""
    found, blocks = {}, [[(), 0]]
    for name, brace in re.findall(r"\bmessage (\w+) \{|([{}])", text):
        path, count = blocks[-1]
        if brace == "}":
            blocks.pop()
        elif brace or path is None:
            blocks.append([None, 0])
        else:
            blocks[-1][1] += 1
            blocks.append([(*path, count), 0])
            found[name] = (*path, count)
    return {name: path for name, path in found.items() if not name.endswith("Entry")}


def with_entries(file):
    """The text that Java's serializer sends for the descriptor of a generated proto3 file."""

    def field(f):
        label = "repeated " if f.label == FieldDescriptorProto.LABEL_REPEATED else ""
        scalar = FieldDescriptorProto.Type.Name(f.type).removeprefix("TYPE_").lower()
        return f"{label}{f.type_name or scalar} {f.name} = {f.number};"

    def message(m):
        parts = ["option map_entry = true;"] * m.options.map_entry
        parts += [*map(field, m.field), *map(message, m.nested_type)]
        parts += [f"enum {e.name} {{ {e.value[0].name} = 0; }}" for e in m.enum_type]
        return f"message {m.name} {{ {' '.join(parts)} }}"

    return 'syntax = "proto3"; package shop; ' + " ".join(map(message, file.message_type))


def path_bytes(path):
    return bytes([0] if path == (0,) else [2 * n for n in (len(path), *path)])
