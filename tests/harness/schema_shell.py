"""Calls the schema formats of registry/format/format.h through build/schema-shell."""

import base64
import json
import subprocess
from pathlib import Path


class Rejected(Exception):
    """A format rejected a schema, a payload or a value. The argument is its message."""


def schema(kind, text, references=None, strict=True):
    """`text` is a string, or a value to print as JSON. `references` maps names to schemas."""
    text = text if isinstance(text, str) else json.dumps(text)
    return {"type": kind, "text": text, "references": references or {}, "strict": strict}


class SchemaShell:
    """A context manager. Each method raises Rejected if a schema is invalid."""

    def __init__(self, build):
        self.process = subprocess.Popen(
            [Path(build) / "schema-shell"], stdin=subprocess.PIPE, stdout=subprocess.PIPE
        )

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.communicate()
        assert self.process.returncode == 0

    def _call(self, op, source, **arguments):
        request = json.dumps({"op": op, "schema": source, **arguments})
        self.process.stdin.write(request.encode() + b"\n")
        self.process.stdin.flush()
        line = self.process.stdout.readline()
        assert line, f"schema-shell crashed on {request[:10000]}"
        response = json.loads(line)
        if response["error"] is not None:
            raise Rejected(response["error"])
        return response

    def _bytes(self, op, source, **arguments):
        return base64.b64decode(self._call(op, source, **arguments)["result"])

    def print(self, source, style="stored", map_fields=False):
        """`style` is stored, normalized, resolved or serialized. With `map_fields`, a Protobuf
        text has no entry messages, which protoc rejects."""
        return self._bytes("print", source, style=style, map_fields=map_fields).decode()

    def identity(self, source):
        return self._bytes("print", source, style="identity")

    def check(self, reader, writer, writer_is_new=False):
        """Returns the verdict, and a list of {rule, path, message, remedy, warning}."""
        response = self._call("check", reader, writer=writer, writer_is_new=writer_is_new)
        return response["compatible"], response["findings"]

    def decode(self, source, payload):
        """Returns JSON text."""
        return self._bytes("decode", source, payload=base64.b64encode(payload).decode()).decode()

    def encode(self, source, json_text, message=None):
        return self._bytes("encode", source, value=json_text, message=message)

    def record_name(self, source, payload=b""):
        return self._call("record_name", source, payload=base64.b64encode(payload).decode())["name"]
