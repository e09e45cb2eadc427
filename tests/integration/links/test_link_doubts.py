"""A restored source has compacted every batch that would show the brokers a difference."""

import shutil

import pytest
from harness import comes_to
from link_clusters import Link, Site

COMPACTED = "-p 1 -c cleanup.policy=compact -c min.cleanable.dirty.ratio=0 -c segment.ms=1"


@pytest.fixture
def link(build, first_port, tmp_path):
    """Its topic is paused, and only its mirror has the key `undone`."""
    with (
        Site(build, 1, first_port + 600, "log.cleaner.backoff.ms=100") as source,
        Site(build, 1, first_port + 620) as destination,
    ):
        source.topic("doubt", options=COMPACTED)
        source.write("doubt", [{"key": b"common", "value": b"common"}])
        source.stop()
        shutil.copytree(source.path(1, "data"), tmp_path / "volume")
        source.start()
        source.write("doubt", [{"key": b"undone", "value": b"undone"}])
        link = Link("doubt", source, destination)
        link.create()
        link.catch_up("doubt")
        link.pause("doubt", "--topic doubt")
        source.stop()
        shutil.rmtree(source.path(1, "data"))
        shutil.move(tmp_path / "volume", source.path(1, "data"))
        source.start()
        source.write("doubt", [{"key": b"k", "value": b"old"}])

        def write_and_read():
            source.write("doubt", [{"key": b"k", "value": b"new"}])
            return source.values("doubt")

        comes_to(write_and_read, lambda values: b"old" not in values)
        yield link


def resume(link):
    link.run("resume")
    link.catch_up("doubt")


@pytest.mark.parametrize("remedy", ["rebuild", pytest.param("accept", marks=pytest.mark.slow)])
def test_promote_stops_at_a_difference(link, remedy):
    resume(link)
    errors = link.run("promote --yes", status=1).stderr
    assert "doubt-0: offset 1" in errors
    assert "flotilla link rebuild" in errors
    assert link.json("status")["topics"][0]["state"] == "mirroring"
    if remedy == "rebuild":
        link.run("rebuild --topic doubt --yes")
    else:
        link.pause("doubt", "--topic doubt")
    resume(link)
    link.run("promote --yes")
    assert (b"undone" in link.destination.values("doubt")) == (remedy == "accept")


@pytest.mark.slow
def test_promote_reports_a_difference_that_it_finds_later(link):
    """The promotion itself resumes the topic, so the doubt arises after it has begun."""
    assert "were promoted, but differ" in link.run("promote --yes", status=1).stderr


@pytest.mark.slow
def test_failback_copies_the_topic_again(link):
    resume(link)
    link.run("failover --yes")
    back = Link("doubt", link.destination, link.source)
    back.create("--failback --yes")
    back.catch_up("doubt")
    assert b"undone" in link.source.values("doubt")
