"""Lines that are accepted, but probably not as they were meant, get a warning."""

import re
from pathlib import Path

from command_line import tool
from harness import capture

USERS = [
    ("admin=s3cret ", "ends with whitespace"),
    (r"bob=s3c\qret", "backslash starts an escape"),
    ("Anna Smith=s3cret", "name ends at the first space or colon"),
    ("team:a=s3cret", "name ends at the first space or colon"),
    ("admin=s3cret", "same user name"),
    (r"Carl\ Jones = s3c\\ret=\u00e4", None),
    ("dora: s3cret", None),
    ("erin=s3cret\\", "joins this line with the next"),
    ("fred=s3cret", None),
]


def test_misread_users_are_named_by_line(flotilla, tmp_path, port):
    path = tmp_path / "users"
    path.write_text("".join(line + "\n" for line, _ in USERS))
    path.chmod(0o600)
    settings = [
        "bootstrap.users.file=%s" % path,
        "log.dirs=%s/data" % tmp_path,
        "listeners=PLAINTEXT://127.0.0.1:%d" % port,
        "peer.listener=127.0.0.1:%d" % (port + 1),
        "admin.listener=",
    ]
    done = capture([flotilla, "server", "--check", *("-D" + s for s in settings)], text=True)
    assert done.returncode == 0, done.stderr
    warnings = dict(re.findall(r"users line (\d+): (.*)", done.stderr))
    expected = {str(i): text for i, (_, text) in enumerate(USERS, 1) if text}
    assert warnings.keys() == expected.keys()
    assert all(expected[i] in warnings[i] for i in expected)
    assert "s3c" not in done.stderr


def test_partition_counts_above_the_limit_are_lowered(start_cluster):
    keys = [prefix + "num.partitions" for prefix in ("", "transaction.state.log.")]
    cluster = start_cluster(1, *(key + "=10001" for key in keys))
    log = Path(cluster.path(1, "broker.log")).read_text()
    for key in keys:
        assert re.search(key + r"=10001 in .* 10000 is used", log)
        assert '"10000"' in tool(cluster, "config get -n 1 --all -o json " + key).stdout


def test_misspelt_client_keys_are_named_by_line(start_cluster, tmp_path):
    cluster = start_cluster(1, "offsets.topic.replication.factor=1")
    path = tmp_path / "client.properties"
    path.write_text(
        "security.protocl=SSL\n"
        "SASL_MECHANISM=PLAIN\n"
        "ssl.trustore.location=/none\n"
        'client.id="quoted"\n'
        # an application's own keys, and those that only Java has
        "schema.registry.url=http://localhost\n"
        "key.serializer=org.example.Serializer\n"
        "max.poll.records=10\n"
        "fetch.max.wait.ms=10\n"
        "ssl.protocol=TLSv1.3\n"
        "topic=orders\n"
    )
    done = tool(cluster, "topic list --command-config %s" % path)
    assert done.returncode == 0, done.stderr
    assert re.findall(r"line (\d+): ", done.stderr) == ["1", "2", "3", "4"]
    assert re.findall(r"Did you mean (.*)\?", done.stderr) == [
        "security.protocol",
        "sasl.mechanism",
        "ssl.truststore.location",
    ]
