"""Groups and transactions."""

import re
import time
from contextlib import closing

import pytest
from confluent_kafka import AcknowledgeType, Consumer, KafkaException
from harness import comes_to
from playwright.sync_api import expect


def hours_ago(hours):
    return int((time.time() - hours * 3600) * 1000)


def test_a_reset_applies_exactly_its_preview(console, cluster):
    group = "<i>a/b?c#%"
    cluster.topic(
        "ledger",
        ({"value": "x", "partition": i % 2, "timestamp": hours_ago(12)} for i in range(20)),
        2,
    )
    cluster.commit(group, "ledger", 3, 8)

    def committed():
        return [row["committed"] for row in cluster.ask(f"group describe {group}")["offsets"]]

    console.open("groups")
    expect(console.cell(group, "Lag")).to_have_text("9")
    expect(console.cell(group, "Behind by")).to_have_text("12 h")
    console.row(group).get_by_role("link").click()
    console.shows("No consumer in 2 partitions")
    console.click("Reset offsets")
    expect(console.dialog).to_contain_text("read 11 records again and skip 0")
    console.field("Reset to").select_option("A time")
    console.fill({"Local time": "2100-01-01T00:00"})
    expect(console.dialog).to_contain_text("read 0 records again and skip 9")
    console.field("Reset to").select_option("A relative offset")
    console.fill({"Shift by": "4"})
    expect(console.dialog.locator("td b")).to_have_text(["7", "10"])
    cluster.write("ledger", [{"value": "after the preview", "partition": 1}])
    assert committed() == [3, 8]
    console.confirm()
    assert committed() == [7, 10]
    console.click("Delete group")
    console.confirm()
    assert group.encode() not in cluster.call("group list")


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_a_transaction_that_blocks_a_group_is_named_and_aborted(console, cluster, protocol):
    name = f"blocked-{protocol}"
    cluster.topic(name, ["read"])
    cluster.commit(name, name, 1)
    producer = cluster.open_transaction(f"{name}-writer", name, timestamp=hours_ago(1))
    with closing(
        cluster.client(Consumer, group_id=name, group_protocol=protocol, client_id="reader")
    ) as consumer:
        consumer.subscribe([name])
        comes_to(lambda: consumer.poll(0.1) or consumer.assignment(), bool)
        console.open(f"groups/{name}")
        console.shows(f"which starts at offset 1 (transactional id {name}-writer)")
        console.open(f"groups/{name}/members")
        expect(console.cell("reader", "Partitions")).to_have_text(f"{name}/0")
        console.click("Reset offsets")
        expect(console.dialog).to_contain_text(
            re.compile("Stop the group's consumers first.*Preview")
        )
        expect(console.button("Reset offsets", console.dialog)).to_be_disabled()
    console.open(f"transactions?q={name}")
    console.click("Abort")
    expect(console.dialog).to_contain_text(f"{name}/0")
    console.confirm()
    with pytest.raises(KafkaException, match="FENCED"):
        producer.commit_transaction(60)


def test_share_group(console, cluster):
    cluster.topic("jobs", ["accept", "reject", "reject"])
    with cluster.share_consumer("workers", "jobs") as consumer:

        def handle(n):
            while n > 0:
                for record in comes_to(lambda: consumer.poll(0.2), len):
                    consumer.acknowledge(record, AcknowledgeType[record.value().decode().upper()])
                    n -= 1
                consumer.commit_sync()

        handle(3)
        cluster.write("jobs", [{"value": "release", "timestamp": hours_ago(12)}])
        handle(3)
        comes_to(lambda: consumer.poll(0.2), len)
        console.open("groups/workers")
        expect(console.row("jobs/0").locator("td")).to_have_text(
            ["jobs/0", "3", "1", "1", "0", "–", "12 h", "3", "2", "Slow"]
        )
        expect(console.stat("Dead letters")).to_have_text("2")
        console.shows("Dead letters go to dlq.workers")
    expect(console.stat("Members")).to_have_text("0")
    console.click("Redrive dead letters")
    expect(console.dialog.locator("td")).to_have_text(["jobs/0", "2", "2", "0", "0"])
    expect(console.dialog).to_contain_text("Original missing")
    console.confirm()
    expect(console.stat("Backlog")).to_have_text("3")
    assert b"no new dead letters" in cluster.call("group redrive workers --dry-run")
    console.click("Reset offsets")
    console.confirm()
    expect(console.stat("Backlog")).to_have_text("4")


@pytest.mark.slow
def test_pending_jobs(console, cluster):
    cluster.topic("reminders", [{"headers": {"due": str(hours_ago(-48))}}, "now"])
    settings = {"share.delivery.time.header": "due"}
    with cluster.share_consumer("reminder", "reminders", settings) as consumer:
        comes_to(lambda: consumer.poll(0.2), len)
        console.open("groups/reminder")
        expect(console.stat("Pending jobs")).to_have_text("1")
        expect(console.cell("reminders/0", "Next due")).to_have_text("in 2 d")


@pytest.mark.slow
def test_the_next_delivery_stands_with_the_delayed_records(console, cluster):
    cluster.topic("mails", ["a"])
    with cluster.share_consumer("mailer", "mails", {"share.delivery.delay.ms": "600000"}) as worker:

        def waiting():
            worker.poll(0.2)
            return cluster.call("group explain mailer")

        comes_to(waiting, lambda text: b"delayed" in text)
        console.open("groups/mailer")
        expect(console.stat("Pending jobs")).to_have_text("0")
        expect(console.stat("Pending jobs").locator("..")).not_to_contain_text("next delivery")
        expect(console.stat("Delayed").locator("..")).to_contain_text("next delivery due in")
        expect(console.stat("Delayed")).to_have_text("1")


@pytest.mark.slow
def test_the_blocking_record_of_an_ordered_group(console, cluster):
    cluster.topic("tasks", [{"key": key} for key in "abbb"])
    with cluster.share_consumer("sorter", "tasks", {"share.ordering": "key"}) as consumer:
        comes_to(lambda: consumer.poll(0.2), len)
        console.open("groups/sorter")
        console.shows("Ordered by key")
        console.click("Redrive dead letters")
        expect(console.dialog).to_contain_text("keeps the order of keys")
        console.click("Cancel", console.dialog)
        console.shows("One record blocks 2 later records")
        console.main.get_by_role("link", name="tasks/0, offset 1").click()
        expect(console.region("Key").locator("pre")).to_have_text("b")
        console.open("topics/tasks/partitions")
        console.click("Add partitions")
        expect(console.dialog).to_contain_text("share group sorter can get a key's new records")


def test_streams_group(console, cluster):
    cluster.topic("words", [{"value": "x", "partition": 0}] * 5, 2)
    cluster.commit("counter", "words", 1, 0)
    cluster.join_streams("counter", "words")
    console.open("groups/counter")
    console.shows("Streams group")
    expect(console.cell("words/0", "Member")).to_have_text("wire-client")
    expect(console.stat("Lag")).to_have_text("4")
    console.open("groups/counter/members")
    console.shows("0_0, 0_1")
    console.open("groups/counter/topology")
    console.shows("counter-store-changelog")
