"""The pages of the schema registry."""

import json

import pytest
from console_cluster import ConsoleCluster
from console_page import Console
from harness import comes_to
from playwright.sync_api import expect


def record(name, *fields):
    optional = [{"name": field, "type": "int", "default": 0} for field in fields]
    return {"type": "record", "name": name, "fields": optional}


def test_a_topic_leads_to_its_subjects_versions_and_changes(visitor, cluster):
    cluster.topic("carts")
    cluster.register("shop.Price", record("Price"))
    cluster.register("carts-eu-value", record("Other"))
    price = [{"name": "Price", "subject": "shop.Price", "version": 1}]
    for field, references in ("first", []), ("second", []), ("third", price):
        cluster.register("carts-value", record("Cart", "id", field), references=references)
    cluster.add_user("shopper")
    cluster.call("acl allow shopper describe topic:carts")
    comes_to(
        lambda: cluster.http("/v1/registry/summaries?search=CARTS", user="shopper").body,
        lambda found: [summary["subject"] for summary in found] == ["carts-value"],
    )
    assert len(cluster.http("/v1/registry/summaries?search=carts").body) == 2
    assert len(cluster.http("/v1/registry/summaries?topic=carts").body) == 1

    visitor.log_in("shopper")
    visitor.open("topics/carts/schemas")
    visitor.main.get_by_role("link", name="carts-value").click()
    expect(visitor.stat("Compatibility")).to_have_text("Backward")
    expect(visitor.region("Version 3")).to_contain_text('"name": "third"')
    visitor.click("Changes")
    changes = visitor.main.locator(".diff").first.locator("del, ins")
    expect(changes).to_have_text(['- "name": "second",', '+ "name": "third",'])
    visitor.main.get_by_label("Changes from version").fill("1")
    expect(changes).to_have_text(['- "name": "first",', '+ "name": "third",'])
    visitor.main.get_by_role("link", name="shop.Price, version 1").click()
    expect(visitor.region("Version 1")).to_contain_text('"name": "Price"')
    for subject, text in ("carts-eu-value", "Permission denied"), ("carts-key", "does not exist"):
        visitor.open(f"schemas/{subject}")
        visitor.shows(text)


def test_a_schema_is_registered_after_its_verdict_and_found(console):
    def check(schema, verdict):
        console.fill({"Schema": json.dumps(schema)})
        expect(console.button("Register", console.dialog)).to_be_disabled()
        console.click("Check compatibility", console.dialog)
        expect(console.dialog).to_contain_text(verdict)

    console.open("schemas")
    console.click("Register schema")
    console.fill({"Subject": "tickets-value"})
    check({"type": "record"}, "Invalid schema")
    check(record("Ticket", "seat"), "first version")
    console.confirm()
    expect(console.region("Version 1")).to_contain_text("seat")

    console.click("Register version")
    check(record("Ticket") | {"fields": [{"name": "row", "type": "int"}]}, "Ticket.row")
    expect(console.button("Register", console.dialog)).to_be_disabled()
    check(record("Ticket", "seat"), "already version 1")
    check(record("Ticket", "seat", "row"), "Compatible.")
    console.confirm()
    expect(console.region("Version 2")).to_contain_text("row")

    console.open("topics")
    console.page.keyboard.press("Control+k")
    console.page.get_by_role("combobox", name="Jump to").fill("TICKETS-v")
    console.page.get_by_role("option", name="tickets-value").click()
    expect(console.region("Version 2")).to_be_visible()


@pytest.mark.slow
def test_subjects_and_versions_are_paged(console, cluster):
    for i in range(60):
        cluster.register(f"paged{i:02}-value", record("Paged"))
    for i in range(12):
        cluster.register("paged59-value", record("Paged", f"field{i}"))
    console.open("schemas")
    console.search("paged")
    expect(console.rows).to_have_count(50)
    console.click("Next page")
    console.shows("51–60")
    console.main.get_by_role("link", name="paged59-value").click()
    console.shows("1–10 of 13")
    console.click("Next page")
    console.main.get_by_role("link", name="Version 1", exact=True).click()
    expect(console.region("Version 1")).to_contain_text('"fields": []')


@pytest.mark.slow
def test_the_page_says_how_to_turn_the_registry_on(browser, build, first_port):
    with ConsoleCluster(build, first_port + 300, "schema.registry.listener=") as cluster:
        console = Console(browser, cluster.url())
        console.log_in("admin")
        for path in "schemas", "schemas/carts-value":
            console.open(path)
            console.shows("To turn it on, set schema.registry.listener")
        console.page.context.close()
        assert console.problems == []
