"""Compares the Protobuf format with protoc and with Python's protobuf package."""

import json
import math
import random

import pytest
from google.protobuf import json_format
from google.protobuf.message import DecodeError
from protobuf_schemas import LIBRARY, RULES, fill, generate, mutate
from protoc import (
    INCLUDES,
    MAIN,
    Comparer,
    as_base64,
    compile_files,
    from_base64,
    message_class,
    pool_of,
    with_references,
)
from schema_shell import Rejected, SchemaShell, schema


def seeds(quick, full):
    return pytest.mark.parametrize(
        "seeds",
        [range(quick), pytest.param(range(quick, full), marks=pytest.mark.slow)],
        ids=["quick", "full"],
    )


@pytest.fixture(scope="module")
def shell(build):
    with SchemaShell(build) as running:
        yield running


def message_order(messages):
    return [(message.name, message_order(message.nested_type)) for message in messages]


def check_descriptor(shell, folder, texts, descriptors, main=MAIN):
    """From text and from a descriptor, we print protoc's descriptor and text that gives it."""
    compared = Comparer(descriptors)
    expected = compared(descriptors[main])
    serialized = {path: as_base64(descriptor) for path, descriptor in descriptors.items()}
    sources = [with_references(form, descriptors, main) for form in (texts, serialized)]
    for source in sources:
        stored = {**source, "text": shell.print(source)}
        assert shell.identity(stored) == shell.identity(source)
        assert shell.print(stored) == stored["text"]
        assert compared(from_base64(shell.print(source, "serialized"))) == expected
        printed = shell.print(source, map_fields=True)
        assert shell.identity({**source, "text": printed}) == shell.identity(sources[0])
        recompiled = compile_files(folder, {**texts, main: printed}, main)
        assert recompiled is not None, printed
        assert compared(recompiled[main]) == expected, printed
        assert shell.print({**source, "text": printed, "strict": False}) == printed
    normalized = shell.print(sources[0], "normalized")
    assert shell.print(sources[1], "normalized", map_fields=True) == normalized
    assert shell.print({**sources[0], "text": normalized}, "normalized") == normalized
    recompiled = compile_files(folder, {**texts, main: normalized}, main)
    assert message_order(recompiled[main].message_type) == message_order(expected.message_type)
    assert shell.check({**sources[0], "text": normalized}, sources[0]) == (True, [])


@seeds(15, 200)
def test_descriptors_equal_protocs(shell, tmp_path, seeds):
    for seed in seeds:
        texts = generate(random.Random(seed))
        descriptors = compile_files(tmp_path, texts)
        assert descriptors is not None, f"seed {seed}"
        check_descriptor(shell, tmp_path, texts, descriptors)


def test_options_whose_types_are_in_the_same_file(shell, tmp_path):
    uses = "".join(f"message M{i} {{ option (message_rule){r}; }}" for i, r in enumerate(RULES))
    texts = {"lib/base.proto": LIBRARY["lib/base.proto"], MAIN: LIBRARY["lib/options.proto"] + uses}
    check_descriptor(shell, tmp_path, texts, compile_files(tmp_path, texts))


@seeds(150, 2500)
def test_rejects_what_protoc_rejects(shell, tmp_path, seeds):
    library = compile_files(tmp_path, generate(random.Random(0)), "lib/options.proto")
    accepted = 0
    for seed in seeds:
        rng = random.Random(seed)
        texts = generate(rng)
        texts[MAIN] = mutate(rng, texts[MAIN])
        descriptors = compile_files(tmp_path, texts)
        options = with_references(texts, library, "lib/options.proto")
        source = schema("PROTOBUF", texts[MAIN], {"lib/options.proto": options})
        try:
            ours = from_base64(shell.print(source, "serialized"))
        except Rejected as error:
            assert descriptors is None, f"seed {seed}: {error}\n{texts[MAIN]}"
            continue
        assert descriptors is not None, f"seed {seed}\n{texts[MAIN]}"
        compared = Comparer(descriptors)
        assert compared(ours) == compared(descriptors[MAIN]), f"seed {seed}"
        accepted += 1
    assert len(seeds) / 20 < accepted < len(seeds) / 2


@pytest.mark.parametrize("step", [30, pytest.param(1, marks=pytest.mark.slow)])
def test_published_files(shell, tmp_path, step):
    texts = {
        str(path.relative_to(root)): path.read_text()
        for root in INCLUDES
        for path in sorted(root.glob("google/**/*.proto"))
    }
    assert len(texts) > 70
    always = {"google/protobuf/descriptor.proto", "google/api/client.proto"}
    for main in sorted(always.union(list(texts)[::step])):
        folder = tmp_path / main
        folder.mkdir(parents=True, exist_ok=True)
        descriptors = compile_files(folder, {}, main)
        if "edition" in texts[main] and descriptors[main].syntax == "editions":
            continue
        check_descriptor(
            shell, folder, {path: texts[path] for path in descriptors}, descriptors, main
        )


# ---- records ----


def messages_of(descriptors, prefix, path=()):
    """Yields each message's full name and the path that Confluent's serializers write."""
    for index, message in enumerate(descriptors):
        name, own = f"{prefix}.{message.name}".lstrip("."), (*path, index)
        if not message.options.map_entry:
            yield name, bytes([0] if own == (0,) else [2 * n for n in (len(own), *own)])
        yield from messages_of(message.nested_type, name, own)


def same_json(a, b):
    """Python prints some floats with more digits than they need."""
    if isinstance(a, dict) and isinstance(b, dict):
        return a.keys() == b.keys() and all(same_json(a[key], b[key]) for key in a)
    if isinstance(a, list) and isinstance(b, list):
        return len(a) == len(b) and all(map(same_json, a, b))
    if isinstance(a, float) or isinstance(b, float):
        return math.isclose(a, b, rel_tol=1e-7)
    return type(a) is type(b) and a == b


def check_record(shell, source, path, kind, payload):
    pool, name = kind.DESCRIPTOR.file.pool, kind.DESCRIPTOR.full_name
    message = kind.FromString(payload)
    expected = json_format.MessageToDict(message, descriptor_pool=pool)
    decoded = shell.decode(source, path + payload)
    assert same_json(json.loads(decoded), expected), f"{decoded}\n{expected}"
    other_spelling = json_format.MessageToJson(
        message, preserving_proto_field_name=True, use_integers_for_enums=True, descriptor_pool=pool
    )
    for text in (decoded, other_spelling):
        encoded = shell.encode(source, text, name)
        assert encoded.startswith(path)
        again = kind.FromString(encoded[len(path) :])
        assert json_format.MessageToDict(again, descriptor_pool=pool) == expected


def check_corrupt_record(shell, source, path, kind, payload):
    try:
        kind.FromString(payload)
    except DecodeError:
        with pytest.raises(Rejected):
            shell.decode(source, path + payload)


@seeds(15, 100)
def test_records_equal_pythons(shell, tmp_path, seeds):
    for seed in seeds:
        rng = random.Random(seed)
        texts = generate(rng)
        descriptors = compile_files(tmp_path, texts)
        main, pool = descriptors[MAIN], pool_of(descriptors)
        source = with_references({**texts, MAIN: as_base64(main)}, descriptors)
        for name, path in list(messages_of(main.message_type, main.package))[:5]:
            kind = message_class(pool, name)
            first, second = kind(), kind()
            fill(rng, first, kind)
            fill(rng, second, kind)
            payload = first.SerializeToString()
            assert shell.record_name(source, path + payload) == name
            check_record(shell, source, path, kind, payload)
            # Concatenated messages are merged, and unknown fields are skipped.
            unknown = b"\xa0\x06\x01\xab\x06\x0a\x01x\xac\x06"
            check_record(shell, source, path, kind, payload + unknown + second.SerializeToString())
            check_corrupt_record(
                shell, source, path, kind, payload[: rng.randrange(len(payload) + 1)]
            )
