"""A record that is restored or mirrored keeps its schema, or is not copied."""

import json
import shlex
import uuid

import pytest
from harness import comes_to
from link_clusters import Link
from manual import REPOSITORY, blocks
from registry_cluster import code, register
from registry_site import TOPIC

REFUSED, PARTLY = 4, 5
FIFTY = b"\x64"  # the Avro encoding of a record with one number


def avro(*fields, name="R"):
    fields = [{"name": field, "type": "long", "default": 0} for field in fields]
    return json.dumps({"type": "record", "name": name, "fields": fields})


def add(site, subject, schema, **members):
    response = register(site.http, subject, schema, **members)
    assert code(response) == 200, response.text
    return response.json()["id"]


def prefix(schema_id):
    return b"\0" + schema_id.to_bytes(4, "big")


def decoded(site, topic):
    lines = site.run(f"consume {topic} --exit --decode --json").stdout.splitlines()
    return [json.loads(line)["value"] for line in lines]


def topics(site):
    return {row["topic"] for row in site.json("topic list")}


def follow_advice(site, advice, backup):
    """Runs the commands that a refusal has named for missing schemas."""
    assert f"restore --topic {TOPIC} --as old-schemas" in advice
    site.run(f"backup restore {backup} --topic {TOPIC} --as old-schemas")
    return advice.split("`")[1].removeprefix("flotilla ")


def test_a_restore_checks_every_place_of_an_id(new_site, tmp_path):
    old, new = new_site(), new_site()
    payment, stock = avro("cents"), avro("shelf")
    cents = add(old, "payments-value", payment)
    shared = [add(old, "stock-value", stock), add(old, "same-value", avro("same"))][1]
    places = {
        "in-value": {"value": prefix(cents) + FIFTY},
        "in-key": {"key": prefix(cents) + FIFTY, "value": b"text"},
        "in-header": {"value": FIFTY, "headers": {"__value_schema_id": prefix(cents)}},
        "in-key-header": {"key": FIFTY, "headers": {"__key_schema_id": prefix(cents)}},
        "same": {"value": prefix(shared) + FIFTY},
        "plain": {"value": (1 << 40).to_bytes(8, "big")},  # begins like id 256
    }
    for topic, record in places.items():
        old.topic(topic, options="-p 2 -c compression.type=zstd")
        old.write(topic, [{"value": b"first", "partition": 1}, record | {"partition": 1}])
    old.run(f"backup create {tmp_path}")
    restore = f"backup restore {tmp_path}"
    assert f"--topic {TOPIC}" in new.run(f"{restore} --topic in-value", REFUSED).stderr

    assert add(new, "stock-value", stock) == cents
    add(new, "payments-value", payment)
    assert add(new, "same-value", avro("same")) == shared
    assert "schema release" in new.run(restore, REFUSED).stderr
    for topic in list(places)[:4]:
        refusal = new.run(f"{restore} --topic {topic}", REFUSED).stderr
        assert f"{topic}: schema id {cents} of payments-value names another schema" in refusal
    new.run(f"{restore} --topic in-value --as copy --dry-run", REFUSED)
    assert topics(new) == {TOPIC}
    assert new.run(f"{restore} --topic same --topic plain").stderr == ""
    assert decoded(new, "same") == ["first", {"same": 50}]
    new.run(f"{restore} --topic in-value --as raw --skip-schema-check")

    new.run("schema release --yes")
    new.run(f"topic delete {TOPIC} --yes")
    new.run(f"{restore} --topic {TOPIC} --topic in-value --topic in-header")
    assert decoded(new, "in-value") == decoded(new, "in-header") == ["first", {"cents": 50}]


def test_a_restore_names_how_to_add_missing_schemas(new_site, tmp_path):
    """The new registry has given the first id to another schema, and would do so with the rest."""
    old, new = new_site(), new_site()
    money = add(old, "money", avro("cents", name="Money"))
    order = {"type": "record", "name": "Order", "fields": [{"name": "total", "type": "Money"}]}
    references = [{"name": "Money", "subject": "money", "version": 1}]
    used = add(old, "orders-value", json.dumps(order), references=references)
    guid = uuid.UUID(old.http.get(f"/schemas/ids/{money}").json()["guid"])
    old.topic("orders", [prefix(used) + FIFTY, b"\1" + guid.bytes + FIFTY])
    old.run(f"backup create {tmp_path}")
    own = add(new, "orders-value", avro("shelf"))

    restore = f"backup restore {tmp_path} --topic orders"
    refusal = new.run(restore, REFUSED).stderr
    assert f"schema id {used} of orders-value is missing" in refusal
    assert f"schema id {guid} of money is missing" in refusal
    command = follow_advice(new, refusal, tmp_path)
    assert new.json(command, PARTLY)["copied"] == 2
    assert new.json(command, PARTLY)["copied"] == 0
    new.run(restore)
    assert decoded(new, "orders") == [{"total": {"cents": 50}}, {"cents": 50}]
    assert new.http.get("/subjects/orders-value/versions/latest").json()["id"] == own
    assert new.add("Next") > used + 100_000  # the old cluster may have issued the next ids


def test_a_new_name_must_lead_to_the_same_context(new_site, tmp_path):
    site = new_site()
    first = add(site, ":.team:payments-value", avro("cents"))
    assert add(site, "stock-value", avro("shelf")) == first
    site.topic("payments", [prefix(first) + FIFTY])
    site.run(f"backup create {tmp_path}")
    restore = f"backup restore {tmp_path} --topic payments --as copy"
    assert "NEW-value" in site.run(restore, REFUSED).stderr
    assert add(site, ":.team:copy-value", avro("cents")) == first
    site.run(restore)
    assert decoded(site, "copy") == [{"cents": 50}]


def test_a_restore_warns_if_the_backup_has_no_schemas(new_site, tmp_path):
    old, new = new_site(), new_site()
    old.topic("payments", [prefix(new.add("Stock")) + FIFTY])
    old.run(f"backup create {tmp_path}")
    assert "its original schema is unknown" in new.run(f"backup restore {tmp_path}").stderr


def test_a_restore_finds_schemas_under_any_topic_name(new_site, tmp_path):
    old, new = new_site("schema.registry.topic=catalog"), new_site()
    old.topic("payments", [prefix(add(old, "payments-value", avro("cents"))) + FIFTY])
    old.run(f"backup create {tmp_path}")
    add(new, "stock-value", avro("shelf"))
    assert "names another schema" in new.run(f"backup restore {tmp_path}", REFUSED).stderr


def schema_notices(status):
    found = [n for n in status["notices"] if n["resource"].startswith("schemas:")]
    return {n["resource"].removeprefix("schemas:"): n["message"] for n in found}


def test_a_link_mirrors_only_topics_whose_ids_agree(new_site):
    east, west = new_site(), new_site()
    for topic, field in {"dr-same": "same", "dr-other": "cents", "dr-missing": "days"}.items():
        east.topic(topic, [prefix(add(east, f"{topic}-value", avro(field))) + FIFTY])
    east.topic("dr-plain", [b"text"])
    add(west, "dr-same-value", avro("same"))
    add(west, "stock-value", avro("shelf"))
    link = Link("dr", east, west)
    assert "Not mirrored: schema id" in link.create(status=PARTLY).stderr
    notices = schema_notices(link.json("status"))
    assert "names another schema" in notices["dr-other"]
    assert set(notices) == {"dr-same", "dr-other", "dr-missing", "dr-plain"}
    assert topics(west) - {"__consumer_offsets"} == {TOPIC}

    command = notices["dr-missing"].split("`")[1].replace("SOURCE", east.bootstrap)
    west.run(command.removeprefix("flotilla "), PARTLY)
    link.run("update -c schemas.unchecked.topics=dr-(missing|same|plain)")
    link.catch_up("dr-missing")
    assert decoded(west, "dr-missing") == [{"days": 50}]

    # A mirror's source gets a schema that the destination lacks.
    link.catch_up("dr-same")
    link.run("update -c schemas.unchecked.topics=dr-plain")
    east.write("dr-same", [prefix(add(east, "dr-same-value", avro("later"))) + FIFTY])
    expected = "may be misread: schema id 4 of dr-same-value"
    link.wait(lambda status: expected in schema_notices(status).get("dr-same", ""))
    link.catch_up("dr-same")
    link.run("verify --topic dr-plain")
    assert "is missing" in link.run("verify --topic dr-same", 1).stderr
    link.run("promote --topic dr-same --yes --no-wait")
    link.wait_topic("dr-same", lambda topic: "is missing" in (topic["detail"] or ""))
    link.run("update -c schemas.unchecked.topics=dr-same")
    link.wait_topic("dr-same", lambda topic: topic["state"] == "promoted")

    assert f"add {TOPIC} to the link, and rebuild it" in notices["dr-other"]
    west.run("schema release --yes")
    link.run("update --topics .*")
    link.run(f"rebuild --topic {TOPIC} --yes")
    link.catch_up("dr-other")
    link.catch_up(TOPIC)
    assert decoded(west, "dr-other") == [{"cents": 50}]


@pytest.mark.parametrize("subject", ["com.acme.Payment", "pay-value"])
def test_every_subject_counts_for_all_topics(new_site, subject):
    east, west = new_site(), new_site()
    east.topic("dr-retry", [prefix(add(east, subject, avro("cents"))) + FIFTY])
    west.add("Stock")
    refusal = Link("dr", east, west).create(status=PARTLY).stderr
    assert f"of {subject} names another schema" in refusal
    assert "add it to schemas.unchecked.topics." in refusal
    assert "dr-retry" not in topics(west)


def test_an_empty_registry_would_issue_the_same_ids(new_site):
    east, west = new_site(), new_site()
    east.topic("dr-retry", [prefix(add(east, "pay-value", avro("cents"))) + FIFTY])
    link = Link("dr", east, west)
    assert f"is missing in this cluster. Add {TOPIC} with" in link.create(status=PARTLY).stderr
    assert "dr-retry" not in topics(west)
    link.run("update --topics .*")
    link.catch_up("dr-retry")
    link.catch_up(TOPIC)
    assert decoded(west, "dr-retry") == [{"cents": 50}]

    promotion = link.run("promote --yes")
    assert "0 of 2" not in promotion.stderr
    assert "2 topic(s) of link dr were promoted" in promotion.stdout
    assert west.run("schema adopt").stdout == f"{TOPIC} adopted\n"
    assert west.run("schema release --yes").stdout == f"{TOPIC} released\n"


def test_a_subject_of_the_destination_leads_to_another_context(new_site):
    east, west = new_site(), new_site()
    cents = add(east, "pay-value", avro("cents"))
    assert add(west, "pay-value", avro("cents")) == cents
    assert add(west, ":.team:dr-retry-value", avro("shelf")) == cents
    for topic in "dr-retry", "dr-pay":
        east.topic(topic, [prefix(cents) + FIFTY])
    link = Link("dr", east, west)
    assert "another context" in link.create(status=PARTLY).stderr
    link.catch_up("dr-pay")
    assert "dr-retry" not in topics(west)


def test_produce_warns_if_its_id_is_read_in_another_context(new_site, tmp_path):
    site = new_site()
    assert add(site, ":.eu:ord-value", avro("cents")) == add(site, ":.us:ord-value", avro("us"))
    site.topic("ord")
    (tmp_path / "value").write_text("{}")
    produce = f"produce ord {tmp_path / 'value'} --subject"
    assert "misread" not in site.run(f"{produce} :.eu:ord-value").stderr
    assert "These values will be misread" in site.run(f"{produce} :.us:ord-value").stderr


def test_schemas_topics_need_not_start_at_zero(new_site):
    east, west = new_site(), new_site()
    for site in east, west:
        site.topic(TOPIC, [b"trimmed"])
        site.run(f"topic trim {TOPIC} -p 0 --before 1 --yes")
        site.run("schema adopt")
    east.topic("dr-days", [prefix(add(east, "dr-days-value", avro("days"))) + FIFTY])
    link = Link("dr", east, west)
    assert "is missing" in link.create(status=PARTLY).stderr
    west.run(f"schema import --from-topic {TOPIC} --from {east.bootstrap}")
    link.catch_up("dr-days")
    assert decoded(west, "dr-days") == [{"days": 50}]


@pytest.fixture
def manual_steps():
    page = blocks(REPOSITORY / "docs/disaster-recovery.md")
    lines = [line for b in page if b.language == "sh" for line in b.code.splitlines()]
    return [" ".join(map(shlex.quote, shlex.split(line, comments=True)[1:])) for line in lines]


def test_the_manuals_failback_keeps_every_schema(new_site, manual_steps):
    east, west = new_site(), new_site()
    sites = {"east": east, "west": west}

    def run_through(text):
        """Runs the page's commands, up to the next one that contains the text."""
        step = ""
        while text not in step:
            step = manual_steps.pop(0)
            line, _, address = step.partition(" -b ")
            for name, site in sites.items():
                line = line.replace(f"{name}:9092", site.bootstrap)
            line += " -c sync.interval.ms=300" * line.startswith("link create")
            line += " --yes" * (not line.startswith("link status"))
            sites[address.removesuffix(":9092")].run(line)

    def produce(site, field):
        site.write("orders", [prefix(add(site, "orders-value", avro(field))) + FIFTY])

    def catch_up(name, source, destination):
        link = Link(name, source, destination)
        for topic in TOPIC, "orders":
            link.wait_topic(topic, lambda found: found["state"] == "mirroring")
            link.catch_up(topic)
        return link

    east.topic("orders")
    produce(east, "copied")
    run_through("link create east")
    catch_up("east", east, west).pause("orders")
    produce(east, "lost")
    run_through("schema adopt")
    produce(west, "new")  # takes the version number of the lost schema

    run_through("link status west")
    link = catch_up("west", west, east)
    link.wait(lambda status: "--from-topic _schemas.diverged-1" in str(status["notices"]))
    run_through("topic delete")
    link.catch_up(TOPIC)
    comes_to(lambda: decoded(east, "orders.diverged-1"), [{"copied": 50}, {"lost": 50}].__eq__)
    assert "new" in west.http.get("/subjects/orders-value/versions/latest").json()["schema"]

    run_through("link create east")
    assert manual_steps == []
    produce(east, "last")
    catch_up("east", east, west)
    expected = [{"copied": 50}, {"new": 50}, {"last": 50}]
    assert decoded(east, "orders") == decoded(west, "orders") == expected
