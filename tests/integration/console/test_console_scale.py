"""10,000 topics on an open listener. With pytest's -s, it prints the page's CPU time."""

from contextlib import contextmanager

import pytest
from confluent_kafka.admin import AdminClient, NewTopic
from console_page import Console
from playwright.sync_api import expect

pytestmark = pytest.mark.slow

# Types or clicks, and waits for rendering and layout.
OPERATE = """async (element, text) => {
    if (text) Object.assign(element, {value: text}).dispatchEvent(new Event("input"));
    else element.click();
    await Promise.resolve();
    return document.body.offsetHeight;
}"""


@contextmanager
def measured(page, what):
    """Prints the CPU time of the page's thread, including any refresh that runs meanwhile."""
    devtools = page.context.new_cdp_session(page)
    devtools.send("Performance.enable", {"timeDomain": "threadTicks"})
    yield
    metrics = {m["name"]: m["value"] for m in devtools.send("Performance.getMetrics")["metrics"]}
    print(f"{what}: {metrics['TaskDuration'] * 1000:.0f} ms")
    devtools.detach()


def test_ten_thousand_topics(browser, start_cluster, port):
    cluster = start_cluster(3, f"http.listener=127.0.0.1:{port + 30}")
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap})
    for first in range(0, 10_000, 500):
        topics = [NewTopic(f"tenant-{i}.events", 1, 1) for i in range(first, first + 500)]
        for created in admin.create_topics(topics).values():
            created.result()
    cluster.call("produce tenant-7777.events", stdin=b"largest\n")

    console = Console(browser, f"http://127.0.0.1:{port + 30}")
    with measured(console.page, "first page"):
        console.open("topics")
        console.shows("10,000 total")
    expect(console.rows).to_have_count(50)
    expect(console.cell("tenant-0.events", "Size")).to_have_text("0 B")
    for name in "Next page", "Topic", "Size":
        button = console.button(name).element_handle()
        with measured(console.page, f"click on {name}"):
            button.evaluate(OPERATE)
    expect(console.rows.first).to_contain_text("tenant-7777.events")
    field = console.main.get_by_role("searchbox").element_handle()
    with measured(console.page, "filter"):
        field.evaluate(OPERATE, "-999")
    expect(console.rows).to_have_count(11)
    console.open("")
    expect(console.stat("Topics")).to_have_text("10,000")
    console.open("acls")
    console.shows("Authorization is off")
    assert console.problems == []
