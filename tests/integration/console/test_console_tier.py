"""The sizes and warnings of tiered storage."""

import pytest
from console_page import Console
from harness import free_ports
from playwright.sync_api import expect
from tier_cluster import TierCluster


@pytest.mark.slow
def test_remote_sizes_and_a_failing_store(browser, build, port):
    address = f"127.0.0.1:{free_ports(port + 8, 1)}"
    with TierCluster(build, 1, port, [f"http.listener={address}"]) as cluster:
        cluster.create_tiered("events")
        cluster.write("events", range(2035))
        console = Console(browser, f"http://{address}")
        console.open("topics/events/partitions")
        expect(console.stat("Remote size")).to_have_text("2 MiB")
        expect(console.cell("Healthy", "Remote")).to_have_text("2 MiB")
        console.open("topics")
        expect(console.row("events")).to_be_visible()
        expect(console.main.locator("th", has_text="Remote")).to_be_visible()
        expect(console.cell("events", "Remote")).to_have_text("2 MiB")
        cluster.bucket.rename(cluster.bucket.with_name("away"))
        console.open("")
        console.shows("1 cannot use the object store")
        console.page.context.close()
        assert console.problems == []
