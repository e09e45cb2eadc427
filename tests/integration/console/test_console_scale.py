"""10,000 topics on an open listener. With pytest's -s, it prints how long the page takes."""

import time

import pytest
from confluent_kafka.admin import AdminClient, NewTopic
from console_page import Console
from playwright.sync_api import expect

pytestmark = pytest.mark.slow

# The time of the event's handlers, the rendering that they cause, and the layout.
TIMED = """async (element, text) => {
    const start = performance.now();
    if (text) Object.assign(element, {value: text}).dispatchEvent(new Event("input"));
    else element.click();
    await new Promise(resolve => setTimeout(resolve));
    document.body.offsetHeight;
    return Math.round(performance.now() - start);
}"""


def test_ten_thousand_topics(browser, start_cluster, port):
    cluster = start_cluster(3, f"http.listener=127.0.0.1:{port + 30}")
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap})
    for first in range(0, 10_000, 500):
        topics = [NewTopic(f"tenant-{i}.events", 1, 1) for i in range(first, first + 500)]
        for created in admin.create_topics(topics).values():
            created.result()
    cluster.call("produce tenant-7777.events", stdin=b"largest\n")

    console = Console(browser, f"http://127.0.0.1:{port + 30}")
    start = time.monotonic()
    console.open("topics")
    console.shows("10,000 total")
    print(f"\nfirst page: {time.monotonic() - start:.1f} s")
    expect(console.rows).to_have_count(50)
    expect(console.cell("tenant-0.events", "Size")).to_have_text("0 B")
    for name in "Next page", "Topic", "Size":
        print(f"click on {name}: {console.button(name).evaluate(TIMED)} ms")
    expect(console.rows.first).to_contain_text("tenant-7777.events")
    print(f"filter: {console.main.get_by_role('searchbox').evaluate(TIMED, '-999')} ms")
    expect(console.rows).to_have_count(11)
    console.open("")
    expect(console.stat("Topics")).to_have_text("10,000")
    console.open("acls")
    console.shows("Authorization is off")
    assert console.problems == []
