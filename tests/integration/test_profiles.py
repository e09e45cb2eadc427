"""Connection profiles: their files, their precedence, and the cluster's name in prompts."""

import json
import os
import pty
import shlex
import signal
import tarfile
from collections.abc import Callable
from pathlib import Path

import pytest
from harness import capture
from members import Members

Start = Callable[..., Members]
PASSWORD = "open\\sesame é=#"
LOGIN = "-X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=SCRAM-SHA-256 -X sasl.username=alice"


class User:
    def __init__(self, flotilla: str, home: Path) -> None:
        self.flotilla, self.home = flotilla, home
        self.profiles = home / ".config/flotilla/profiles"
        inherited = {k: v for k, v in os.environ.items() if not k.startswith(("FLOTILLA_", "XDG_"))}
        self.environment = {**inherited, "HOME": str(home)}

    def run(self, line: str, status: int = 0, stdin: str | int = "", **variables: str) -> str:
        """Returns both output streams. A number for `stdin` is a descriptor."""
        done = capture(
            [self.flotilla, *shlex.split(line)],
            env=self.environment | variables,
            cwd=self.home,
            text=True,
            umask=0,
            **{"stdin" if isinstance(stdin, int) else "input": stdin},
        )
        assert done.returncode == status, (line, done.stdout, done.stderr)
        return str(done.stdout + done.stderr)

    def prompt(self, line: str, **variables: str) -> str:
        """What the command asks, when the answer is no."""
        keyboard, terminal = pty.openpty()
        os.write(keyboard, b"n\n")
        try:
            return self.run(line, 4, terminal, **variables)
        finally:
            os.close(keyboard)
            os.close(terminal)


@pytest.fixture
def user(flotilla: str, tmp_path: Path) -> User:
    (tmp_path / "home").mkdir()
    return User(flotilla, tmp_path / "home")


def test_files_are_private_and_secrets_are_not_shown(user: User, port: int) -> None:
    (user.home / "ca.pem").touch()
    (user.home / "java.properties").write_text(
        "bootstrap.servers=localhost:1\n"
        "ssl.truststore.location=ca.pem\n"
        'sasl.jaas.config=a.PlainLoginModule required username="bob" \\\n password="hunter1";\n'
        "basic.auth.user.info=bob:hunter2\n"
        "schema.registry.url=http://bob:hunter3@localhost:2\n"
        "config.providers=env\n"
        "config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider\n"
        "ssl.key.password=${env:KEY_PASSWORD}\n"
    )
    user.run("profile create prod --command-config java.properties --use", KEY_PASSWORD="hunter4")
    assert user.profiles.stat().st_mode & 0o777 == 0o700
    modes = {file.name: file.stat().st_mode & 0o777 for file in user.profiles.iterdir()}
    assert modes == {"prod.properties": 0o600, "current": 0o600}
    assert "hunter4" not in (user.profiles / "prod.properties").read_text()
    for line in ("profile show", "profile show prod -o json", "profile list -o wide"):
        assert "hunter" not in user.run(line)
    assert f"ssl.truststore.location={user.home}/ca.pem\n" in user.run("profile show")
    other_registry = f"schema list --registry http://127.0.0.1:{port}"
    assert "--profile prod" in user.run(other_registry, 2, KEY_PASSWORD="hunter4")

    assert "--replace" in user.run("profile create prod -b localhost:4", 1)
    user.run("profile create prod -b localhost:4 -X no.such=key --replace", 2)
    assert "localhost:1" in user.run("profile list")
    user.run("profile create prod -b localhost:4 --replace")
    (row,) = json.loads(user.run("profile list -o json"))
    assert (row["profile"], row["current"], row["bootstrap_servers"]) == (
        "prod",
        True,
        "localhost:4",
    )
    for name in ("../outside", ".hidden", "none"):
        user.run(f"profile create {name} -b localhost:4", 2)
    user.run("profile create nowhere", 2)
    user.run("profile use typo", 3)
    user.run("profile delete prod", 4)
    user.run("profile delete prod --yes")
    assert list(user.profiles.iterdir()) == []


def test_a_container_without_a_home(user: User) -> None:
    del user.environment["HOME"]
    assert "XDG_CONFIG_HOME" in user.run("profile create a -b localhost:1", 1)
    assert "no profiles" in user.run("profile list")
    user.run("topic list --profile a", 3)
    user.run("profile create a -b localhost:1", XDG_CONFIG_HOME=str(user.home))
    assert (user.home / "flotilla/profiles/a.properties").exists()


def test_precedence_and_prompts(user: User, start_cluster: Start, port: int) -> None:
    plain, secured = f"127.0.0.1:{port}", f"127.0.0.1:{port + 30}"
    listeners = f"listeners=PLAINTEXT://{plain},SASL_PLAINTEXT://{secured}"
    cluster = start_cluster(
        1, listeners, f"advertised.{listeners}", "sasl.enabled.mechanisms=SCRAM-SHA-256"
    )
    cluster.call("user create alice", stdin=PASSWORD.encode() + b"\n")
    user.run(f"profile create prod -b {secured} {LOGIN} --use", stdin=PASSWORD + "\n")
    user.run(f"profile create open -b {plain}")
    user.run("topic create orders")
    user.run("produce orders -X linger.ms=0", stdin="a\n")
    assert user.run("consume orders --exit") == "a\n"

    user.run(f"debug bundle -o bundle.tar.gz -D log.dirs={cluster.path(1, 'data')}")
    with tarfile.open(user.home / "bundle.tar.gz") as bundle:
        files = {m.name: f.read() for m in bundle if (f := bundle.extractfile(m))}
    assert any("/cluster/" in name and b"orders" in text for name, text in files.items())
    assert not any(b"sesame" in text for text in files.values())

    (user.home / "plain.properties").write_text(f"bootstrap.servers={plain}\n")
    prod, other = f"{secured} (profile prod)", f"{plain} (profile open)"
    for options, variables, name in (
        ("", {}, prod),
        ("--profile open", {"FLOTILLA_PROFILE": "prod"}, other),
        ("", {"FLOTILLA_PROFILE": "open"}, other),
        ("", {"FLOTILLA_PROFILE": "prod", "FLOTILLA_BOOTSTRAP_SERVER": plain}, prod),
        ("", {"FLOTILLA_BOOTSTRAP_SERVER": plain}, plain),
        (f"-b {plain}", {"FLOTILLA_PROFILE": "prod"}, plain),
        (f"-X bootstrap.servers={plain}", {}, plain),
        ("--command-config plain.properties", {}, plain),
        (f"--profile prod -b localhost:{port + 30}", {}, f"localhost:{port + 30} (profile prod)"),
    ):
        asked = user.prompt(f"topic delete orders {options}", **variables)
        assert f"Cluster: {name}\nDelete 1 topic" in asked, (options, variables)

    # This listener would accept the profile's login, if the command sent it.
    assert "add --profile prod" in user.run(f"topic list --wait 1 -b {secured}", 1)

    pod = {
        "FLOTILLA_PROFILE_FILE": str(user.profiles / "prod.properties"),
        "FLOTILLA_BOOTSTRAP_SERVER": secured,
    }
    assert user.run("consume orders --exit -X isolation.level=read_uncommitted", **pod) == "a\n"
    # The file's login would fail on the plain listener.
    user.run(f"topic list -b {plain}", **pod)
    user.run("topic list --command-config plain.properties", **pod)
    user.run("topic list", **pod | {"FLOTILLA_BOOTSTRAP_SERVER": plain})
    assert "--command-config" in user.run(f"topic list --wait 1 -b {secured}", 1, **pod)
    for own in ("--profile none", "-X security.protocol=PLAINTEXT"):
        assert "PROFILE_FILE" not in user.run(f"topic list --wait 1 {own}", 1, **pod)

    # A current profile that is missing is an error, but only for commands that would use it.
    (user.profiles / "prod.properties").unlink()
    assert "Profile prod does not exist" in user.run("topic list", 3)
    user.run(f"cluster health --local -D log.dirs={cluster.path(1, 'data')}")
    user.run("completion bash")
    config = cluster.path(1, "server.properties")
    checked = user.run(f"server --check --strict-config --config {config}", FLOTILLA_PROFILE="prod")
    assert "profile" not in checked.replace(str(user.home), "")

    cluster_id = cluster.ask("cluster status")["cluster"]
    cluster.end(1, signal.SIGTERM)
    for line in ("cluster force-recover", "cluster fork copy"):
        assert cluster_id in user.prompt(f"{line} -D log.dirs={cluster.path(1, 'data')}")


@pytest.mark.slow
def test_the_command_of_chaos_gets_the_temporary_cluster(user: User, port: int) -> None:
    user.run(f"profile create prod -b 127.0.0.1:{port} --use")
    line = f"chaos --faults none -- {user.flotilla} topic create orders --wait 20"
    assert "orders created" in user.run(line, FLOTILLA_PROFILE="prod")
