"""`flotilla link` between two clusters of one broker, and what follows from the source."""

import pytest
from confluent_kafka import Producer
from harness import comes_to
from link_clusters import Link, Site, numbered


@pytest.fixture(scope="module")
def source(build, first_port):
    with Site(build, 1, first_port + 600, "log.cleaner.backoff.ms=100") as site:
        yield site


@pytest.fixture(scope="module")
def destination(build, first_port):
    with Site(build, 1, first_port + 620) as site:
        yield site


@pytest.fixture
def mirror(source, destination):
    """mirror(name) creates a topic with ten records, and a link that has copied them."""
    links = []

    def create(name, options="", topic_options="-p 1"):
        source.topic(name, numbered(0, 10), topic_options)
        links.append(link := Link(name, source, destination))
        link.create(options)
        link.catch_up(name)
        return link

    yield create
    for link in links:
        link.run("failover --yes")
        link.run("delete --yes")


def table(done):
    return [line.split() for line in done.stdout.splitlines()]


def test_life_of_a_link(mirror, source, destination):
    link = mirror("life")
    assert ["life", "mirroring", "1", "0"] in [row[:4] for row in table(link.run("status"))]
    assert ["life", "active", "1", "0", "0"] in [
        row[:5] for row in table(destination.run("link list"))
    ]
    assert (
        "Read-only mirror (mirroring) of cluster link life"
        in destination.run("topic describe life").stdout
    )
    assert "mirror" not in source.json("topic describe life")
    assert destination.try_write("life", [b"x"], destination.client(Producer)) == [
        "POLICY_VIOLATION"
    ]
    assert "already exists" in link.create(status=1).stderr
    assert "still has mirrors" in link.run("delete --yes", 1).stderr
    assert "does not mirror topic" in link.run("promote -t other --yes", 3).stderr
    for subcommand in "promote", "failover":
        assert "--yes" in link.run(subcommand, 4).stderr
        assert "would be" in link.run(f"{subcommand} --dry-run").stdout
    assert link.json("pause --dry-run") == {"link": "life", "paused": False}
    assert link.json("status")["state"] == "active"

    link.pause("life")
    source.write("life", numbered(10, 15))
    (row,) = link.json("verify")
    assert (row["result"], row["records"], row["lag"]) == ("identical", 10, 5)
    assert link.json("verify --last 3")[0]["records"] == 3
    link.run("resume")
    assert "accept writes" in link.run("promote --yes").stdout
    destination.write("life", numbered(15, 20))
    assert destination.values("life") == numbered(0, 20)
    assert destination.json("topic describe life")["mirror"] == {
        "link": "life",
        "state": "promoted",
        "read_only": False,
    }
    assert link.json("verify")[0]["records"] == 15
    source.write("life", [b"from a forgotten producer"])
    assert "end at offset 15, and the source's at 16" in link.run("verify", 1).stdout


@pytest.mark.parametrize(
    ("line", "status", "text"),
    [
        ("create x --topics a", 2, "--from HOST:PORT"),
        ("create x --from {source}", 2, "--topics REGEX"),
        ("create x --from 127.0.0.1:99999 --topics a", 2, "Invalid source address"),
        ("create x --from {source} --topics '('", 1, "regular expression"),
        ("create x --from {source} --topics a -c colour=red", 1, "colour"),
        ("create x --from {source} --topics a --failback", 4, "--yes"),
        ("create x --source-config missing --topics a", 2, "--source-config: cannot read missing"),
        ("create 'a b' --from {source} --topics a", 1, "illegal"),
        ("update x", 2, "Name a setting"),
        ("update x -c topics={long}", 2, "the limit is 32767"),
        ("status " + "a" * 65, 2, "at most 64"),
        ("rebuild x", 2, "--topic"),
        ("status x", 3, "Link x does not exist"),
        ("pause x", 3, "Link x does not exist"),
    ],
)
def test_errors(source, destination, line, status, text):
    line = line.format(source=source.bootstrap, long="a" * 40000)
    assert text in destination.run(f"link {line}", status).stderr


def test_topics_partitions_settings_and_offsets_follow(mirror, source, destination):
    def settings():
        return {c["key"]: c["value"] for c in destination.json("topic describe follow")["configs"]}

    options = "--exclude-topics '.*-private' -c configs.exclude=segment.ms --sync-acls"
    link = mirror("follow", options, "-p 1 -c retention.ms=77777777 -c segment.ms=88888888")
    assert settings()["retention.ms"] == "77777777"
    assert "segment.ms" not in settings()

    destination.topic("follow-local")
    for name in "unfollowed", "follow-private", "follow-local", "follow-new":
        source.topic(name)
    source.run("topic add-partitions follow --to 3")
    source.run("topic alter follow -c retention.ms=99999999")
    source.write("follow", [{"partition": 2, "value": b"x"}])
    source.commit("follow", "follow", 7)
    link.catch_up("follow")
    link.catch_up("follow-new")
    comes_to(settings, lambda found: found["retention.ms"] == "99999999")
    comes_to(lambda: destination.committed("follow", "follow").offset, lambda offset: offset == 7)
    notices = ["acls", "topic:follow-local"]
    status = link.wait(lambda status: sorted(n["resource"] for n in status["notices"]) == notices)
    assert [t["topic"] for t in status["topics"]] == ["follow", "follow-new"]
    assert "topic:follow-local: " in link.run("status").stdout

    link.run("update --unset topics.exclude")
    link.catch_up("follow-private")


def test_trims_follow_and_skipped_records_are_reported(mirror, source, destination):
    link = mirror("trim")
    source.run("topic trim trim --before 4 --yes")
    assert link.catch_up("trim")["partitions"][0]["skipped_offsets"] == 0
    link.pause("trim")
    source.write("trim", numbered(10, 25))
    source.run("topic trim trim --before end --yes")
    link.run("resume")
    assert link.catch_up("trim")["partitions"][0]["skipped_offsets"] == 15
    assert "trim/0: " in link.run("status").stdout
    source.write("trim", [b"25"])
    link.catch_up("trim")
    assert destination.read("trim") == source.read("trim") != []


def test_recreated_source_topic_is_reported_and_rebuilt(mirror, source, destination):
    link = mirror("reborn")
    source.run("topic delete reborn --yes")
    link.wait_topic("reborn", lambda t: t["state"] == "faulted" and "deleted" in t["detail"])
    assert link.json("verify", 1)[0]["result"] == "unreadable"
    source.topic("reborn", numbered(100, 120))
    assert "offset 0: the values differ (10 difference(s)" in link.run("verify", 1).stdout
    assert "belongs to cluster" in link.run(f"verify --from {destination.bootstrap}", 1).stderr
    assert "cannot be promoted" in link.run("promote --yes", 1).stderr
    link.run("rebuild -t reborn --yes")
    link.catch_up("reborn")
    link.run("verify")
    assert destination.values("reborn.diverged-1") == numbered(0, 10)


@pytest.mark.slow
def test_compacted_topic_with_sparse_batches(source, destination):
    options = "-p 1 -c cleanup.policy=compact -c min.cleanable.dirty.ratio=0 -c segment.ms=1"
    source.topic("sparse", [{"key": key, "value": b"old"} for key in numbered(0, 10)], options)

    def overwrite(keys, remaining):
        def write_and_read():
            source.write("sparse", [{"key": key, "value": b"new"} for key in keys])
            return source.values("sparse").count(b"old")

        comes_to(write_and_read, lambda count: count == remaining)

    overwrite([b"0", b"4", b"9"], 7)
    link = Link("sparse", source, destination)
    link.create()
    link.catch_up("sparse")
    assert [record[0] for record in destination.read("sparse")[:7]] == [1, 2, 3, 5, 6, 7, 8]
    link.pause("sparse")
    overwrite([b"5"], 6)
    assert link.json("verify")[0]["compacted"]
    assert destination.values("sparse").count(b"old") == 7


@pytest.mark.slow
def test_promote_reports_records_that_were_not_compared(source, destination):
    options = "-p 1 -c cleanup.policy=compact -c min.cleanable.dirty.ratio=0 -c segment.ms=1"
    source.topic("doubt", [{"key": b"k", "value": b"old"}], options)
    link = Link("doubt", source, destination)
    link.create()
    link.catch_up("doubt")
    link.pause("doubt")

    def write_and_read():
        source.write("doubt", [{"key": b"k", "value": b"new"}])
        return source.values("doubt")

    comes_to(write_and_read, lambda values: b"old" not in values)
    link.run("resume")
    assert "flotilla link verify" in link.run("promote --yes").stderr
    assert "flotilla link verify" in link.run("status").stdout
    link.run("verify")


@pytest.mark.slow
def test_promote_waits_for_an_open_transaction_and_can_be_cancelled(mirror, source, destination):
    link = mirror("open")
    producer = source.client(Producer, transactional_id="open", transaction_timeout_ms=600000)
    producer.init_transactions()
    producer.begin_transaction()
    source.write("open", numbered(10, 12), producer)
    assert "link resume" in link.run("promote --yes --wait 4", 124).stderr
    link.wait_topic("open", lambda t: "transaction" in (t["detail"] or ""))
    assert link.json("verify")[0]["records"] == 10
    link.run("resume")
    assert link.json("status")["topics"][0]["state"] == "mirroring"
    producer.commit_transaction()
    assert link.json("promote -t open --yes")["writable"]
    assert destination.values("open") == numbered(0, 12)
