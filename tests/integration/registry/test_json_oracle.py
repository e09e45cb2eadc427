"""Our JSON Schema against the validator `jsonschema`, on generated schemas and documents."""

import collections
import json
import random
import socket

import jsonschema
import pytest
from json_schemas import Generator, document
from schema_shell import Rejected, SchemaShell, schema

DOCUMENTS_PER_PAIR = 25


@pytest.fixture(scope="module")
def shell(build):
    with SchemaShell(build) as running:
        yield running


def validator(root):
    return jsonschema.validators.validator_for(root)(root)


def excuse(error, reads):
    """The name of Confluent's lenient rule that explains a validation error, or None."""
    if error.validator == "oneOf" and not error.context:
        return "a document matches several alternatives of oneOf"
    if error.validator == "required":
        missing = error.message.split("'")[1]
        declared = error.schema.get("properties", {}).get(missing)
        if isinstance(declared, dict) and "default" in declared:
            return "a required property has a default"
    attempts = []
    if error.validator in ("anyOf", "oneOf"):
        attempts = [(error.instance, branch) for branch in error.validator_value]
    if error.validator in ("unevaluatedItems", "unevaluatedProperties"):
        values = error.instance.values() if isinstance(error.instance, dict) else error.instance
        attempts = [(value, error.validator_value) for value in values]
    for value, subschema in attempts:
        excuses = [excuse(cause, reads) for cause in reads.descend(value, subschema)]
        if excuses and all(excuses):
            return excuses[0]
    return None


def generate_pairs(shell, rng, count):
    """Yields (reader, writer, verdict). Generated schemas that refer to themselves are invalid."""
    while count > 0:
        generator = Generator(rng)
        old = generator.root()
        pair = [old, generator.changed(old)]
        for reader, writer in (pair, pair[::-1]) if pair[0] != pair[1] else ():
            try:
                compatible, findings = shell.check(schema("JSON", reader), schema("JSON", writer))
            except Rejected as error:
                assert "refers to itself" in str(error), pair
                break
            errors = [finding["rule"] for finding in findings if not finding["warning"]]
            assert bool(errors) != compatible and "SCHEMA_TOO_COMPLEX" not in errors, pair
            count -= 1
            yield reader, writer, compatible


def refutations(rng, reader, writer):
    """The reader's errors for documents that the writer accepts."""
    reads, writes = validator(reader), validator(writer)
    guides = [writer, writer, reader] * DOCUMENTS_PER_PAIR
    documents = {json.dumps(document(rng, one, one)) for one in guides[:DOCUMENTS_PER_PAIR]}
    for value in map(json.loads, sorted(documents)):
        if writes.is_valid(value):
            yield from reads.iter_errors(value)


@pytest.mark.parametrize("count", [700, pytest.param(15000, marks=pytest.mark.slow)])
def test_no_document_refutes_a_compatible_verdict(shell, count):
    rng = random.Random(count)
    seen = collections.Counter()
    for reader, writer, compatible in generate_pairs(shell, rng, count):
        seen[compatible] += 1
        if not compatible:
            seen["refuted"] += next(refutations(rng, reader, writer), None) is not None
            continue
        for error in refutations(rng, reader, writer):
            rule = excuse(error, validator(reader))
            assert rule, json.dumps([reader, writer, error.instance, error.message])
            seen[rule] += 1
    # The search works: it finds a document for most verdicts of "incompatible".
    assert seen["refuted"] >= 0.5 * seen[False] >= 0.05 * count, seen
    assert seen[True] >= 0.4 * count, seen


@pytest.mark.parametrize("count", [150, pytest.param(3000, marks=pytest.mark.slow)])
def test_encoding_rejects_the_documents_that_jsonschema_rejects(shell, count):
    rng = random.Random(count)
    for root, _, _ in generate_pairs(shell, rng, count):
        for value in (document(rng, root, root) for _ in range(6)):
            try:
                payload = shell.encode(schema("JSON", root), json.dumps(value))
                accepted = json.loads(payload) == value
            except Rejected:
                accepted = False
            if accepted != validator(root).is_valid(value):
                assert accepted and "unevaluated" in json.dumps(root), json.dumps([root, value])


def test_printing_keeps_values_and_the_order_of_properties(shell):
    for sent, _, _ in generate_pairs(shell, random.Random(1), 300):
        assert json.dumps(json.loads(shell.print(schema("JSON", sent)))) == json.dumps(sent)
        assert json.loads(shell.print(schema("JSON", sent), "normalized")) == sent


def test_a_ref_makes_no_connection(shell):
    """Apicurio #9264."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        url = f"http://127.0.0.1:{server.getsockname()[1]}/order.json"
        text = {"$schema": url, "items": {"$ref": url}}
        with pytest.raises(Rejected, match="never downloaded"):
            shell.print(schema("JSON", text))
        stored = schema("JSON", text, strict=False)
        assert shell.encode(stored, "[1]") == b"[1]"
        assert not shell.check(stored, schema("JSON", {}))[0]
        server.setblocking(False)
        with pytest.raises(BlockingIOError):
            server.accept()
