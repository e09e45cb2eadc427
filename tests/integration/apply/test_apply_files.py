"""An invalid file or option is rejected before the command connects to a broker."""


import pytest
from harness import capture

ALIAS_BOMB = "x-0: &a0 x\n" + "".join(
    f"x-{i + 1}: &a{i + 1} [{f'*a{i},' * 10}]\n" for i in range(9)
)
TOPIC = "topics:\n- name: a\n"
INVALID = [
    ("topcs: []", 1, "Did you mean topics?"),
    (TOPIC + "  replicationFactor: 3", 3, "Did you mean replication-factor?"),
    (TOPIC + "  config:\n    retension.ms: 1", 4, "Did you mean retention.ms?"),
    (TOPIC + "  config:\n  retention.ms: 1", 4, "Indent settings"),
    (TOPIC + "  config:\n    retention.ms: 7x", 4, "a whole number"),
    (TOPIC + "  config:\n    cleanup.policy:", 4, "has no value"),
    (TOPIC + "  partitions: 1.5", 3, "from 1 to 10000"),
    (TOPIC + "  name: b", 3, 'Duplicate key "name": it is already on line 2'),
    (TOPIC + "- name: a", 3, "Duplicate topic a"),
    (TOPIC + "- name: a b", 3, "Invalid topic name"),
    (TOPIC + "- name: a.b\n- name: a_b", 4, "collides with the one on line 3"),
    (TOPIC + '- name: "b\\0c"', 3, "zero byte"),
    (TOPIC + "- name: {{ name }}", 3, "template"),
    (TOPIC + "\tpartitions: 1", 3, "not tabs"),
    (TOPIC + "---\n" + TOPIC, 4, "second YAML document"),
    ("topics:\xa0[]", 1, "Line 1 has a no-break space"),
    ("topics: !include other.yaml", 1, "tag !include"),
    ("topics: &a [*a]", 1, "no complete anchor"),
    ("[" * 100000, 1, "16 levels"),
    (ALIAS_BOMB, 8, "aliases expanded"),
    ("acls:\n- topic: *\n", 2, "Quote a value"),
    ("acls:\n- {user: a, topic: b, operations: [raed]}", 2, "all, read, write"),
    ("acls:\n- {user: a, cluster: false, operations: all}", 2, '"false"'),
    ("acls:\n- {user: a, topic: b, group: c, operations: all}", 2, "exactly one resource"),
    ("acls:\n- {user: a, group: b*, pattern: literal, operations: all}", 2, "contradicts"),
    ("acls:\n- {user: a, role: b, topic: c, operations: all}", 2, "a user, a role or"),
    ('acls:\n- {role: "*", topic: c, operations: all}', 2, "must not be empty or *"),
    ("acls:\n- {user: a, token-owner: Role:b, operations: all}", 2, "cannot be the resource"),
    (
        "acls:\n- {principal: User:a, token-owner: Role:b, pattern: literal, operations: all}",
        2,
        "would add a member",
    ),
    ("roles:\n- name: a", 2, "needs a list of members"),
    ("roles:\n- name: a\n  members:\n  - b\n  - Group: c", 5, "without a space"),
    ("roles:\n- name: a\n  members:\n  - group:c", 4, "Invalid member"),
    ("quotas:\n- {user: a, ip: 10.0.0.1}", 2, "only an ip"),
    ("users:\n- {name: a, password: hunter2}", 2, "use password-file"),
    ("users:\n- {name: a, password-env: hunter2}", 2, "is not set"),
    ("users:\n- {name: a, password-file: absent}", 2, "No such file"),
]


@pytest.fixture
def rejected(build, port, tmp_path):
    def run(text, *options):
        path = tmp_path / "f.yaml"
        path.write_bytes(text.encode())
        command = [f"{build}/flotilla", "apply", "-f", path, "-b", f"127.0.0.1:{port}", *options]
        result = capture(command, text=True, timeout=120)
        assert (result.returncode, result.stdout) == (2, ""), result.stderr
        return result.stderr

    return run


@pytest.mark.parametrize(("text", "line", "message"), INVALID, ids=[case[2] for case in INVALID])
def test_an_error_names_its_line(rejected, text, line, message):
    error = rejected(text)
    assert f"f.yaml:{line}: " in error
    assert message in error
    assert "hunter2" not in error


def test_the_size_is_bounded(rejected):
    assert "larger than" in rejected(("#" * 1023 + "\n") * 17000)


def test_pruning_needs_a_scope_and_a_list(rejected):
    assert "needs one scope" in rejected(TOPIC, "--prune", "topics")
    assert "needs one scope" in rejected(TOPIC, "--prune", "topics", "--prefix", "")
    for text in ("", "topics:\n", "users: []"):
        assert "no list of them" in rejected(text, "--prune", "topics", "--all", "--yes")


def test_an_empty_file_passes_no_check(rejected):
    for text in ("", "# nothing\n", "---\n", "topics:\n"):
        assert "nothing to check" in rejected(text, "--check")


def test_an_error_names_both_files(rejected, tmp_path):
    other = tmp_path / "other.yaml"
    other.write_text("\n\n" + TOPIC + "- name: b.c\n")
    error = rejected(TOPIC, "-f", other)
    assert f"other.yaml:4: Duplicate topic a: it is already on line 2 of {tmp_path}/f.yaml" in error
    error = rejected("topics: [{name: b_c}]", "-f", other)
    assert f"other.yaml:5: The topic collides with the one on line 1 of {tmp_path}/f.yaml" in error
    (tmp_path / "empty").mkdir()
    assert "has no .yaml" in rejected(TOPIC, "-f", tmp_path / "empty")
