"""Runs the commands of the README and the manual against real brokers.

The `sh` blocks of a page run in order and must succeed. Addresses are replaced by those of the
test's cluster, and prompts are answered with yes. `<!-- test: DIRECTIVE -->` before a block adds
what the page says in prose:

    skip REASON      do not run the block; its subcommands and options must still exist
    needs PROGRAM    run the block only if this program is installed
    install          the block downloads packages: run it once and cache the result
    file NAME        save the block as a file
    output           the block is the exact output of the previous one
    run COMMAND      run this command first
    destination      start a second cluster, `west` or `new`; the first is `east` or `old`
    start, stop, restart, join IDS    do this to these brokers first
    copy IDS         stop each broker, copy its folder to restore/, and start it again
    lose IDS         kill these brokers and delete their data
    wipe IDS         the same, and start them again
"""

import contextlib
import os
import pty
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import zlib
from pathlib import Path

import pytest
from crashes import record_shell_exit
from fetch import once
from harness import die_with_parent, run, until
from manual import REPOSITORY, blocks, files, prose, user_pages
from members import Members

TIMEOUT = 900
GETTING_STARTED = REPOSITORY / "docs/getting-started.md"
CLUSTER = REPOSITORY / "docs/cluster.md"
TIERED_STORAGE = REPOSITORY / "docs/tiered-storage.md"
CLIENTS = ["Python", "Java", "Go", "Node.js"]
SLOW = {"Java", "Go", "Node.js", "membership.md", "reassignment.md", "disks.md"}
SLOW |= {"migration.md", "disaster-recovery.md"}
SECURE_SECTION = "Try TLS and passwords"
RECORDS = [b"order %d" % i for i in range(30)]


def marked(name):
    return pytest.param(name, marks=[pytest.mark.slow] if name in SLOW else [])


def is_runnable(block):
    return block.language == "sh" and block.directive("skip") is None


def installed(code):
    """A cached folder in which these installation commands have run."""

    def install(folder):
        subprocess.run(["bash", "-ec", code], cwd=folder, check=True, timeout=TIMEOUT)

    return once(f"manual-{zlib.crc32(code.encode()):08x}", install)


class Reader:
    """Follows a page in an empty folder, next to a cluster."""

    def __init__(self, cluster, folder):
        self.cluster, self.folder = cluster, folder
        self.background = []
        self.destination = None
        self.output = ""
        build = os.path.dirname(cluster.binary)
        (folder / "build").symlink_to(build)
        path = os.pathsep.join([build, os.path.dirname(sys.executable), os.environ["PATH"]])
        self.env = {**os.environ, "PATH": path, "FLOTILLA_BOOTSTRAP_SERVER": cluster.bootstrap}

    def localize(self, text):
        port = self.cluster.port
        addresses = {"localhost:9092": port, "localhost:9644": port + 30}
        addresses |= {"localhost:8082": port + 31, "localhost:8081": port + 32}
        if self.destination:
            addresses |= dict.fromkeys(("east:9092", "old:9092"), port)
            addresses |= dict.fromkeys(("west:9092", "new:9092"), self.destination.port)
        for node in (1, 2, 3):
            addresses[f"host{node}:9092"] = port + node - 1
            addresses[f"host{node}:9093"] = port + node + 2
        for documented, actual in addresses.items():
            text = text.replace(documented, f"127.0.0.1:{actual}")
        return text

    def shell(self, code):
        # No process waits for a background broker, so it records its own exit status.
        code = re.sub(r"(?m)^(flotilla server .*)&$", r"{ \1|| echo $? >>server.exit; } &", code)
        if "flotilla profile" in code:  # not among the developer's own profiles
            code = "export XDG_CONFIG_HOME=$PWD\n" + code
        keyboard, terminal = pty.openpty()
        os.write(keyboard, b"y\n" * 10)
        # A file, not a pipe: a broker started in the background keeps it open.
        with tempfile.TemporaryFile("w+") as output:
            shell = subprocess.Popen(
                ["bash", "-euxo", "pipefail", "-c", self.localize(code)],
                cwd=self.folder,
                env=self.env,
                stdin=terminal,
                stdout=output,
                start_new_session=True,
                preexec_fn=die_with_parent,
            )
            self.background.append(shell.pid)
            try:
                status = shell.wait(TIMEOUT)
            finally:
                os.close(keyboard)
                os.close(terminal)
            if not re.search(r"&$", code, re.MULTILINE):
                self.background.pop()
            output.seek(0)
            self.output = output.read()
        assert status == 0, f"{code}\n{self.output}"

    def act(self, action, node):
        cluster = self.cluster
        if action == "join":
            cluster.join(node)
        if action in ("stop", "restart", "copy"):
            cluster.end(node, signal.SIGTERM)
        if action == "copy":
            copy = self.folder / f"restore/broker-{node}"
            shutil.copytree(cluster.path(node, ""), copy, ignore=shutil.ignore_patterns("*.socket"))
        if action in ("lose", "wipe"):
            cluster.end(node)
            shutil.rmtree(cluster.path(node, "data"))
        if action in ("start", "restart", "copy", "wipe"):
            cluster.restart(node)
            until(lambda: cluster.pid(node), lambda: cluster.log(node))

    def prepare(self, directive):
        action, _, argument = directive.partition(" ")
        if action == "run":
            self.shell(argument)
        elif action == "destination":
            build = os.path.dirname(self.cluster.binary)
            settings = "admin.listener=", "http.listener=", "offsets.topic.replication.factor=1"
            self.destination = Members(build, 1, self.cluster.port + 34, settings)
            self.destination.start()
        elif action in ("join", "start", "stop", "restart", "copy", "lose", "wipe"):
            for node in argument.split():
                self.act(action, int(node))
        else:
            assert action in ("skip", "needs", "install", "file", "output"), directive

    def follow(self, page_blocks):
        for block in page_blocks:
            for directive in block.directives:
                self.prepare(directive)
            if name := block.directive("file"):
                (self.folder / name).write_text(self.localize(block.code))
            elif block.directive("output") is not None:
                assert self.output == block.code
            elif block.directive("install") is not None:
                shutil.copytree(installed(block.code), self.folder, dirs_exist_ok=True)
            elif is_runnable(block) and shutil.which(block.directive("needs") or "bash"):
                self.shell(block.code)

    def close(self):
        with contextlib.suppress(FileNotFoundError):
            for status in (self.folder / "server.exit").read_text().split():
                record_shell_exit("a background broker", int(status))
        if self.destination:
            self.destination.close(failed=True)
        for group in self.background:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(group, signal.SIGKILL)


@pytest.fixture
def reader(build, port, tmp_path):
    """A reader whose cluster has not been started yet."""
    reader = Reader(Members(build, 3, port, ["admin.listener="]), tmp_path)
    reader.cluster.dev_store = True
    yield reader
    reader.close()
    reader.cluster.close(failed=True)


@pytest.fixture
def newcomer(reader):
    """A reader who has run `make run`."""
    reader.cluster.start()
    (reader.folder / "flotilla-data").symlink_to(reader.cluster.data)
    return reader


@pytest.fixture
def operator(reader):
    """A reader on the third machine of the manual's cluster, which has the topic `orders`."""
    cluster = reader.cluster
    (documented,) = (block.code for block in blocks(CLUSTER) if block.directive("file"))
    for node in (1, 2, 3):
        text = documented.replace("node.id=1", f"node.id={node}")
        text = text.replace("//host1", f"//host{node}").replace("//:", f"//host{node}:")
        text = text.replace("listener=host1", f"listener=host{node}")
        text = text.replace("/var/lib/flotilla/", cluster.path(node, ""))
        # All three share one machine here, so they cannot use the default ports.
        text += f"peer.listener=host{node}:9093\n"
        text += f"admin.listener={'localhost:9644' if node == 3 else ''}\n"
        text += f"http.listener={'localhost:8082' if node == 3 else ''}\n"
        text += f"schema.registry.listener={'localhost:8081' if node == 3 else '127.0.0.1:0'}\n"
        text += "shards=1\ngroup.initial.rebalance.delay.ms=0\n"
        text += "peer.silence.ms=10000\n"  # a busy machine must not look like a dead broker
        text += "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"
        text += "super.users=User:ANONYMOUS\n"
        file = Path(cluster.path(node, "server.properties"))
        file.parent.mkdir()
        file.write_text(reader.localize(text))
        cluster.restart(node)
    shutil.copy(file, reader.folder)
    cluster.wait_all()
    cluster.call("topic create orders -p 3")
    cluster.call("produce orders", stdin=b"\n".join(RECORDS) + b"\n")
    cluster.healthy()
    return reader


def test_readme(newcomer):
    newcomer.follow(blocks(REPOSITORY / "README.md"))
    assert newcomer.output.endswith("hello\n")


def test_getting_started(newcomer):
    elsewhere = [*CLIENTS, SECURE_SECTION]
    newcomer.follow(block for block in blocks(GETTING_STARTED) if block.section not in elsewhere)
    assert newcomer.cluster.replicas("greetings")


@pytest.mark.parametrize("language", [marked(client) for client in CLIENTS])
def test_getting_started_client(newcomer, language):
    sections = ("Connect a client", language)
    newcomer.follow(block for block in blocks(GETTING_STARTED) if block.section in sections)
    assert newcomer.output == "hello\n"


def test_getting_started_with_tls(reader):
    reader.cluster.more = ["--secure"]
    reader.cluster.start()
    (reader.folder / "secure-data").symlink_to(reader.cluster.data)
    section = [block for block in blocks(GETTING_STARTED) if block.section == SECURE_SECTION]
    assert any(map(is_runnable, section))
    reader.follow(section)


def test_tiered_storage(newcomer):
    newcomer.follow(blocks(TIERED_STORAGE))
    assert newcomer.cluster.ask("tier status")["topics"]


def operations_pages():
    for page in user_pages():
        if page.name not in ("README.md", GETTING_STARTED.name, TIERED_STORAGE.name):
            if any(map(is_runnable, blocks(page))):
                yield marked(str(page.relative_to(REPOSITORY / "docs")))


@pytest.mark.parametrize("name", list(operations_pages()))
def test_operations_page(operator, name):
    page = blocks(REPOSITORY / "docs" / name)
    operator.follow(block for block in page if block.directive("file") != "server.properties")

    # No documented procedure may lose records that a surviving broker has.
    topic = "orders-restored" if name == "backups.md" else "orders"
    assert set(operator.cluster.call(f"consume {topic} -e").splitlines()) >= set(RECORDS)


def code_lines(page):
    """The lines of the page's shell blocks, and its inline code."""
    for block in blocks(page):
        if block.language == "sh":
            yield from (line.partition(" #")[0] for line in block.code.splitlines())
    yield from re.findall(r"`([^`\n]+)`", prose(page))


def test_subcommands_and_options_exist(flotilla):
    """Also covers inline code, and the blocks that are not run."""
    sections = run([flotilla, "man"]).decode().replace("\\-", "-").split('.SS "flotilla ')[1:]
    options = {
        re.match(r"[a-z-]+( [a-z-]+(?=[ \"]))?", text)[0]: set(re.findall(r"--[a-z-]+", text))
        for text in sections
    }
    unknown = []
    for page in user_pages():
        for line in code_lines(page):
            match = re.search(r"(?:^|[ /])flotilla (?!flotilla:)([a-z][^|;]*)", line)
            if not match or line.startswith("helm "):  # There, `flotilla` names the release.
                continue
            words = match[1].partition(" -- ")[0].split()  # The rest belongs to another program.
            name = " ".join(words[:2]) if " ".join(words[:2]) in options else words[0]
            used = {word for word in words if word.startswith("--")}
            if name not in options or used - options[name] - {"--help"}:
                unknown.append((page.name, line))
    assert unknown == []


def test_make_targets_exist():
    rules = "".join(file.read_text() for file in files(".mk", "Makefile"))
    targets = set(" ".join(re.findall(r"^([a-z][a-z -]*):", rules, re.MULTILINE)).split())
    unknown = [
        (page.name, line)
        for page in user_pages()
        for line in code_lines(page)
        if (match := re.match(r"make ([a-z-]+)", line)) and match[1] not in targets
    ]
    assert unknown == []
