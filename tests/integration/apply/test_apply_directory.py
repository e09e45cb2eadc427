"""`flotilla apply -f DIR` never prunes while a file that may declare something is unread."""

import json
import os
import re

import pytest
from harness import capture

PRUNE = "--prune topics --all --yes"
# Without its capabilities, root cannot read every file either.
UNPRIVILEGED = ["setpriv", "--bounding-set=-all"] if os.geteuid() == 0 else []


def declare(*names):
    return json.dumps({"topics": [{"name": name} for name in names]})


def write(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)


@pytest.fixture
def cluster(start_cluster):
    return start_cluster(1)


@pytest.fixture
def apply(cluster, tmp_path):
    """Returns the paths that the command warned of, without the directory."""
    def run(options, status=0):
        command = [*UNPRIVILEGED, os.path.abspath(cluster.binary), "apply", "-f", "dir",
                   "-b", cluster.bootstrap, "--wait", "100", *options.split()]
        result = capture(command, cwd=tmp_path, text=True, timeout=120)
        assert result.returncode == status, result.stderr
        return set(re.findall(r"Warning: dir/(\S+) may declare", result.stderr))

    return run


def topics(cluster):
    return set(re.findall(r"(?m)^- name: (\w+)", cluster.call("export").decode()))


def test_subdirectories_and_json(cluster, apply, tmp_path):
    skipped = {"team/deep/b.YML": declare("b"), "c.JSON": declare("c")}
    write(tmp_path / "dir", {
        "a.yaml": declare("a"),
        **skipped,
        "schemas/order.json": '{"type": "object", "properties": {"users": {}}}',
        "README.md": "# Topics\n\nFor example:\n\n```yaml\ntopics:\n- name: x\n```\n",
        ".github/ci.yml": "jobs: {apply: {steps: [{run: apply topics}]}}",
        ".ansible/site.yml": "- {hosts: all, roles: [kafka]}",
        ".k8s/role.yaml": "rules: [{verbs: [get]}]",
        ".git/x.yaml": declare("x"),
    })
    (tmp_path / "dir/team/loop").symlink_to("..")
    assert apply("") == set(skipped)
    assert topics(cluster) == {"a"}
    assert apply("--recursive") == set()
    cluster.call("topic create old")
    for options in "", "--dry-run", "--check":
        assert apply(f"{PRUNE} {options}", status=4) == set(skipped)
    assert topics(cluster) == {"a", "b", "c", "old"}
    assert apply(f"{PRUNE} -f dir/team/deep -f ./dir/c.JSON -f dir/a.yaml") == set()
    assert apply(f"{PRUNE} -R") == set()
    assert topics(cluster) == {"a", "b", "c"}
    assert apply(f"{PRUNE} -R --exclude team/deep/") == set()
    assert topics(cluster) == {"a", "c"}


def test_everything_doubtful_prevents_pruning(cluster, apply, tmp_path):
    folder = tmp_path / "dir"
    files = {
        ".hidden.yaml": declare("b"),
        ".hidden/b.yaml": declare("b"),
        "b.yaml.bak": declare("b"),
        "extensionless": declare("b"),
        "broken.json": declare("b")[:-1],
        "misspelled.json": declare("b").replace("topics", "topcis"),
        "roles.json": '{"roles": [{"name": "r", "members": ["*"]}]}',
        "list.json": f"[{declare('b')}]",
        "b.yaml.tpl": "topics:\n{{ range .names }}\n- name: {{ . }}\n{{ end }}\n",
        "unreadable.json": declare("b"),
    }
    write(folder, {"a.yaml": declare("a"), "closed/b.yaml": declare("b"), **files})
    (folder / "dangling").symlink_to("absent")
    os.mkfifo(folder / "pipe.json")
    cluster.call("topic create b")
    doubtful = {*files, "closed", "dangling", "pipe.json"}
    for name in "closed", "unreadable.json":
        (folder / name).chmod(0)
    try:
        assert apply(PRUNE, status=4) == doubtful
        for name in doubtful - {".hidden/b.yaml"}:
            others = doubtful - {name}
            unread = name in (".hidden.yaml", "b.yaml.bak", "b.yaml.tpl", "extensionless")
            excludes = " ".join(f"--exclude {other}" for other in others)
            apply(f"{PRUNE} --recursive {excludes}", status=4 if unread else 2)
    finally:
        (folder / "closed").chmod(0o700)
    assert topics(cluster) == {"b"}


def test_a_mounted_config_map(cluster, apply, tmp_path):
    folder = tmp_path / "dir"
    write(folder / "..2030_01_01", {"a.yaml": declare("a"), "team/b.yaml": declare("b")})
    (folder / "..data").symlink_to("..2030_01_01")
    for name in "a.yaml", "team":
        (folder / name).symlink_to(f"..data/{name}")
    assert apply(f"{PRUNE} --recursive") == set()
    assert topics(cluster) == {"a", "b"}
    # During an update, a new key exists before its link does.
    write(folder / "..data", {"c.yaml": declare("c")})
    assert apply(f"{PRUNE} --recursive", status=4) == {"..2030_01_01/c.yaml"}
