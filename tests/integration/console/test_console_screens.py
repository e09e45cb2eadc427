"""Every page in both themes, on a busy cluster and with a dead broker.

axe-core checks each for accessibility, and build/console/screens gets a screenshot of it.
"""

from pathlib import Path

import pytest
from busy_cluster import busy
from console_cluster import ConsoleCluster
from harness import ROOT
from playwright.sync_api import expect

pytestmark = pytest.mark.slow

AXE = Path(ROOT, "console/node_modules/axe-core/axe.min.js")
VIOLATIONS = """async () => (await axe.run({resultTypes: ["violations"]})).violations
    .map(v => `${v.id}: ${v.nodes[0].html.slice(0, 120)}`)"""

# name: path, and optionally a button that opens a dialog
SCREENS = {
    **{
        name: (name,)
        for name in (
            "topics",
            "schemas",
            "transactions",
            "brokers",
            "moves",
            "links",
            "clients",
            "users",
            "roles",
            "acls",
            "quotas",
            "audit",
        )
    },
    "records": ("topics/orders?q=paid",),
    "record": ("topics/orders?from=oldest&partition=0&record=0:3",),
    "resend": ("topics/orders?record=0:3", "Resend"),
    "partitions": ("topics/orders/partitions",),
    "settings": ("topics/orders/settings",),
    "delete-topic": ("topics/orders/groups", "Delete topic"),
    "subject": ("schemas/payments-value",),
    "schema-changes": ("schemas/orders-value?view=changes",),
    "create-acls": ("acls", "Create ACLs"),
    "role": ("roles/billing",),
    "add-member": ("roles/billing", "Add member"),
    "groups": ("groups",),
    "group": ("groups/search-indexer",),
    "members": ("groups/analytics/members",),
    "share-group": ("groups/mailer",),
    "redrive": ("groups/mailer", "Redrive dead letters"),
    "topology": ("groups/revenue/topology",),
    "reset": ("groups/nightly-report", "Reset offsets"),
    "broker": ("brokers/3",),
    "drain": ("brokers/2", "Drain"),
    "deleted-topics": ("topics?show=deleted",),
    "overview": ("",),
}


@pytest.fixture(scope="module")
def cluster(build, first_port):
    with ConsoleCluster(build, first_port + 300) as started, busy(started):
        yield started


def capture(console, folder, name):
    page = console.page
    expect(page.locator("h1")).to_be_visible()
    expect(page.locator(".loading, .skeleton")).to_have_count(0)
    if not page.evaluate("'axe' in window"):
        page.evaluate(AXE.read_text())
    for theme in "light", "dark":
        page.emulate_media(color_scheme=theme)
        expect(page.locator("html")).to_have_css("color-scheme", theme)
        console.problems += [f"{name}, {theme}: {found}" for found in page.evaluate(VIOLATIONS)]
        page.screenshot(path=folder / f"{name}-{theme}.png")


def capture_all(console, folder):
    for name, (path, *button) in SCREENS.items():
        console.open(path)
        if button:
            console.click(*button)
        capture(console, folder, name)
        expect(console.main).not_to_contain_text("Could not load")


def test_every_page(visitor, cluster, build):
    assert AXE.exists(), "run `make console-tools`"
    folder = Path(build, "console/screens")
    visitor.open("")
    capture(visitor, folder, "login")
    visitor.log_in("admin")
    visitor.page.reload()
    capture_all(visitor, folder / "busy")
    cluster.end(3)
    visitor.shows("Broker 3 is down")
    capture_all(visitor, folder / "dead")
    visitor.page.set_viewport_size({"width": 400, "height": 850})
    capture(visitor, folder, "phone")
    assert visitor.page.evaluate("document.documentElement.scrollWidth") == 400
    cluster.end(2)
    visitor.shows("The cluster has no controller")
    expect(visitor.stat("Brokers")).to_have_text("1 of 3")
    cluster.restart(2)  # so that the consumers can leave their groups
