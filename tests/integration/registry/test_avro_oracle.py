"""Our Avro against Apache Avro's Java library and fastavro, on generated schemas."""

import collections
import decimal
import io
import json
import random
import subprocess
from pathlib import Path

import fastavro
import fetch
import pytest
from avro_schemas import Generator, Values, changed, damaged, kind_of, places
from fastavro.schema import to_parsing_canonical_form
from jvm import java
from schema_shell import Rejected, SchemaShell, schema

ORACLE = Path(__file__).parent / "apache_avro"


@pytest.fixture(scope="module")
def shell(build):
    with SchemaShell(build) as running:
        yield running


def apache_avro(pairs):
    folder = fetch.once("apache-avro-1.12.2", lambda to: fetch.maven_jars(ORACLE / "pom.xml", to))
    command = java(ORACLE / "Oracle.java", libraries=f"{folder}/jars")
    lines = "".join(json.dumps(pair) + "\n" for pair in pairs)
    done = subprocess.run(command, input=lines.encode(), capture_output=True)
    assert done.returncode == 0, done.stderr
    return [json.loads(line) for line in done.stdout.splitlines()]


def generate_pair(rng):
    generator = Generator(rng)
    old = generator.named("record", 3, "") if rng.random() < 0.8 else generator.schema(3)
    pair = [old, damaged(rng, old) if rng.random() < 0.1 else changed(rng, old)]
    rng.shuffle(pair)
    return [json.dumps(one) for one in pair]


def printed(shell, text):
    try:
        return shell.print(schema("AVRO", text))
    except Rejected:
        return None


@pytest.mark.parametrize("count", [2000, pytest.param(12500, marks=pytest.mark.slow)])
def test_parsing_printing_and_verdicts_equal_apache_avros(shell, count):
    rng = random.Random(count)
    pairs = [generate_pair(rng) for _ in range(count)]
    verdicts = collections.Counter()
    for pair, (*texts, verdict) in zip(pairs, apache_avro(pairs), strict=True):
        for text, expected in zip(pair, texts, strict=True):
            # Confluent's registry accepts a type's name in an object, unlike this Apache Avro.
            if expected is not None or '{"type": "T0"}' not in text:
                assert printed(shell, text) == expected, text
        verdicts[verdict] += 1
        if verdict is not None:
            compatible, findings = shell.check(*(schema("AVRO", text) for text in pair))
            assert compatible == verdict, pair
            assert any(not finding["warning"] for finding in findings) != verdict, pair
    assert verdicts[True] + verdicts[False] >= 0.8 * count, verdicts
    assert min(verdicts[True], verdicts[False]) >= 0.25 * count, verdicts
    assert verdicts[None] >= 0.05 * count, verdicts


def test_printing_keeps_the_parsing_canonical_form(shell):
    """That form decides how a record is read, and clients take fingerprints of it."""
    rng = random.Random(1)
    for _ in range(300):
        sent = Generator(rng).named("record", 3, "")
        for style in "stored", "normalized":
            stored = json.loads(shell.print(schema("AVRO", sent), style))
            assert to_parsing_canonical_form(stored) == to_parsing_canonical_form(sent), sent


def exact(text):
    return json.loads(text, parse_float=decimal.Decimal)


def test_records_equal_fastavros(shell):
    rng = random.Random(1)
    compared = 0
    while compared < 1000:
        generated, named = Generator(rng).schema(3), {}
        parsed = fastavro.parse_schema(generated, named)
        try:
            value, shown = Values(rng, named).pair(parsed)
        except RecursionError:  # the schema has no small value
            continue
        if kind_of(generated) == "bytes":  # Confluent's serializers omit the length
            continue
        written = io.BytesIO()
        fastavro.schemaless_writer(written, parsed, value)
        ours = schema("AVRO", json.dumps(generated))
        text = shell.decode(ours, written.getvalue())
        assert exact(text) == shown, generated
        # A plain value does not say which branch of a union it came from.
        encoded = shell.encode(ours, text)
        if any(isinstance(holder[key], list) for holder, key in places([generated], 0)):
            fastavro.schemaless_reader(io.BytesIO(encoded), parsed)
            assert exact(shell.decode(ours, encoded)) == shown, generated
        else:
            assert encoded == written.getvalue(), generated
        compared += 1
