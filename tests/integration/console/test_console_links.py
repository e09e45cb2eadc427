"""The pages of cluster links."""

from pathlib import Path

import pytest
from harness import comes_to
from playwright.sync_api import expect
from test_console_screens import capture


@pytest.fixture
def source(start_cluster, cluster):
    """The link `east` mirrors three topics, of which the source has deleted one."""
    source = start_cluster(1, "admin.listener=", "http.listener=")
    topics = "east.orders", "east.payments", "east.retired"
    for topic in topics:
        source.call(f"topic create {topic} -p 3")
    source.call("produce east.orders -p 1", stdin=b"order\n" * 42)
    cluster.call(
        f"link create east --from {source.bootstrap} --topics east.* -c sync.interval.ms=500"
    )
    comes_to(lambda: cluster.ask("link status east")["topics"], lambda found: len(found) == 3)
    source.call("topic delete east.retired --yes")
    yield source
    cluster.call("link pause east")
    cluster.call(f"topic delete {' '.join(topics)} --yes")
    cluster.call("link delete east --yes")


def test_link_pages(console, cluster, source):
    console.open("links")
    expect(console.cell("east", "Mirrors")).to_have_text("3")
    expect(console.cell("east", "Faulted")).to_have_text("1")
    console.open("topics/east.orders")
    console.shows("This topic is a read-only mirror")
    console.main.get_by_role("link", name="east", exact=True).click()
    expect(console.cell("east.retired", "Detail")).to_contain_text("deleted")
    console.open("links/east/partitions")
    for column, text in ("End", "42"), ("Source end", "42"), ("Lag", "0"):
        expect(console.cell("east.orders/1", column)).to_have_text(text)
    for button in "Pause", "Resume":
        console.click(button)
        console.confirm()
        assert (cluster.ask("link status east")["state"] == "paused") == (button == "Pause")
    source.end(1)
    console.shows("The last sync failed")


@pytest.mark.slow
@pytest.mark.usefixtures("source")
def test_link_screens(console, build):
    for path in "links/east", "links/east/partitions", "links/east/settings", "links":
        console.open(path)
        console.shows("Copying has stopped" if "/" in path else "Faulted")
        capture(console, Path(build, "console/screens/links"), path.replace("/", "-"))
