"""The pages about brokers, topics and moves."""

import os
import re
import signal
from unittest import mock

import pytest
from confluent_kafka import Producer
from harness import comes_to
from playwright.sync_api import expect
from preloaded_faults import Faults

RATE = re.compile(r"[1-9][\d.]* \w*B/s")


def test_life_of_a_topic(console, cluster):
    console.open("topics")
    console.click("Create topic")
    console.fill({"Name": "life", "Partitions": "2", "Replicas": "9"})
    assert "INVALID_REPLICATION_FACTOR" in console.submit()
    console.fill({"Replicas": "3"})
    console.confirm()
    console.shows("No records here")
    cluster.write("life", [{"value": os.urandom(102_400), "partition": 0}] * 5)
    cluster.commit("life-reader", "life", 2)
    console.open("topics?q=life")
    expect(console.cell("life", "Size")).to_have_text("500 KiB")
    expect(console.cell("life", "Highest lag")).to_have_text("3")

    console.open("topics/life/partitions")
    console.click("Add partitions")
    console.confirm()
    expect(console.rows).to_have_count(3)

    console.open("topics/life/settings")
    console.click("Edit retention.ms")
    console.fill({"Value": "7200000"})
    expect(console.dialog).to_contain_text("Records older than 2 hours will be deleted")
    console.confirm()
    expect(console.cell("retention.ms", "Value")).to_have_text("7200000 (2 h)")
    console.click("Edit retention.ms")
    console.field("Use the default").check()
    expect(console.button("Save", console.dialog)).to_be_enabled()
    expect(console.dialog).not_to_contain_text("will be deleted")
    console.confirm()
    expect(console.cell("retention.ms", "Source")).to_have_text("Default")

    console.click("Delete records")
    expect(console.dialog.locator("dd")).to_have_text(["5", "3", "life-reader"])
    cluster.write("life", [{"value": "after the preview", "partition": 0}])
    console.fill({"Type “life” to confirm": "life"})
    console.confirm()
    assert cluster.call("consume life --exit").strip() == b"after the preview"
    # A trim's event is queued on its broker, and could otherwise follow that of the deletion.
    comes_to(
        lambda: [e["action"] for e in cluster.ask("audit") if e["resource"] == "topic:life"],
        lambda actions: "trim" in actions,
    )

    console.click("Delete topic")
    expect(console.button("Delete topic", console.dialog)).to_be_disabled()
    console.fill({"Type “life” to confirm": "life"})
    console.confirm()
    console.open("topics/life")
    console.shows("This topic does not exist")
    console.open("audit?q=life")
    expect(console.rows.first).to_contain_text(re.compile("admin.*delete", re.I))


def test_rates_latency_and_clients(console, cluster):
    cluster.topic("busy")
    producer = cluster.client(Producer, client_id="<b>writer</b>")

    def produce_until(locator, pattern):
        def step():
            producer.produce("busy", bytes(1000))
            producer.flush(60)
            return " ".join(locator.all_inner_texts())

        comes_to(step, lambda text: re.search(pattern, text))

    console.open("")
    produce_until(console.region("Throughput"), RATE)
    produce_until(console.region("Produce latency"), r"p99 [\d.]+ m?s")
    produce_until(console.row("busy"), RATE)
    console.open("clients")
    produce_until(console.row("<b>writer</b>"), RATE)


@pytest.mark.slow
def test_a_move_shows_progress_and_can_be_paused_and_cancelled(console, cluster):
    cluster.topic("moving", [os.urandom(100_000)] * 100, replicas=1)
    before = cluster.replicas("moving")
    # Records that are still in the leader's memory would be copied at once.
    cluster.end(before[0][0], signal.SIGTERM)
    cluster.restart(before[0][0])
    cluster.healthy()
    cluster.call("config set moves.bytes.per.second=100000")
    console.open("topics/moving/partitions")
    expect(console.rows).to_contain_text("9.5 MiB")
    console.click("Move")
    console.field(f"Broker {before[0][0] % 3 + 1}").check()
    expect(console.dialog).to_contain_text("9.5 MiB")
    console.confirm()
    expect(console.cell("moving/0", "Progress")).to_have_text(re.compile(r"^[1-9]\d?%"))
    console.click("Pause moves")
    console.confirm()
    expect(console.cell("moving/0", "State")).to_have_text("Paused")
    console.click("Cancel")
    console.confirm()
    console.click("Resume moves")
    console.confirm()
    console.shows("No moves in progress")
    comes_to(lambda: cluster.replicas("moving"), lambda replicas: replicas == before)
    cluster.call("config set moves.bytes.per.second=0")
    cluster.call("topic delete moving --yes")


def test_a_dead_broker_is_reported_and_the_rest_keeps_working(console, cluster):
    cluster.topic("fragile", ({"value": "x", "partition": p} for p in range(3)), 3, replicas=1)
    console.open("brokers")
    expect(console.region("Disks").get_by_text("Online")).to_have_count(3)
    console.open("brokers/3/settings?q=node.id")
    expect(console.cell("node.id", "Value")).to_have_text("3")
    cluster.end(3)
    try:
        console.open("")
        console.shows("Broker 3 is down")
        console.shows("1 partition without a leader")
        expect(console.stat("Brokers")).to_have_text("2 of 3")
        console.open("topics/fragile")
        console.shows("Records are missing")
        expect(console.rows).to_have_count(2)
    finally:
        cluster.restart(3)
        cluster.healthy()
    console.open("")
    expect(console.stat("Brokers")).to_have_text("3 of 3")
    expect(console.region("Health")).not_to_contain_text("without a leader")


@pytest.mark.slow
def test_a_broker_whose_disk_hangs_is_reported(console, cluster, tmp_path):
    faults = Faults(tmp_path)
    cluster.end(3, signal.SIGTERM)
    with mock.patch.dict(os.environ, faults.environment):
        cluster.restart(3, "io.uring.enable=false")
    cluster.healthy()
    faults.set("fsync", "hang")
    try:
        cluster.call("topic create during-hang")
        console.open("brokers")
        console.shows("Unfit: disk-stalled")
        console.open("")
        console.shows("Broker 3 is unfit to lead")
    finally:
        faults.set("fsync", "0")
        cluster.healthy()


def test_keyboard_and_theme(console, cluster):
    cluster.topic("keyboard", ["first", "second"])
    keys = console.page.keyboard
    console.open("nowhere")
    console.shows("Page not found")
    keys.press("Control+k")
    keys.type("keyb")
    expect(console.dialog.get_by_role("option")).to_have_count(1)
    keys.press("Enter")
    console.button("Open record 0:1").press("ArrowDown")
    expect(console.region("Value")).to_contain_text("first")
    keys.press("Escape")
    expect(console.region("Value")).to_be_hidden()
    console.button("Produce record").press("Enter")
    keys.press("Escape")
    expect(console.button("Produce record")).to_be_focused()
    keys.press("/")
    expect(console.main.get_by_role("searchbox")).to_be_focused()
    console.click("Switch theme", console.page)
    console.page.reload()
    expect(console.page.locator("html")).to_have_css("color-scheme", "dark")
