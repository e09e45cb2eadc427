"""The schema registry in a sequence: an id keeps its schema, or is lost and never used again."""

import io
import json

import fastavro
import httpx
from harness import expect
from lifecycle_site import PATIENCE, SCHEMAS_TOPIC, Unavailable, patiently
from suite_wire import varint

CLIENT = httpx.Client(timeout=PATIENCE, trust_env=False, verify=False)


def call(site, path, body=None):
    """Returns the response of a running broker, or None for 404."""
    url = f"http://127.0.0.1:{site.registry_port + min(site.running) - 1}{path}"
    try:
        response = CLIENT.post(url, json=body) if body else CLIENT.get(url)
    except httpx.TransportError as error:
        raise Unavailable(f"{path} on {site.name}: {error}") from error
    if response.is_server_error:
        raise Unavailable(f"{path} on {site.name}: {response.text}")
    expect(response.status_code in (200, 404), f"{path} on {site.name}: {response.text}")
    return response.json() if response.is_success else None


def content(value):
    """What a value of Schemas.encode must decode to."""
    text = value[6:].decode()
    return {text.partition(":")[0]: text}


def check_decoding(site, name, records):
    """Each value decodes with the site's registry as it was written."""
    if values := [record.value for record in records if record.value is not None]:
        schemas = {row["id"]: json.loads(row["schema"]) for row in call(site, "/schemas")}
    for value in values:
        schema_id = int.from_bytes(value[1:5], "big")
        if schema_id not in schemas:
            raise Unavailable(f"{name} on {site.name} has {value}, without schema {schema_id}")
        found = fastavro.schemaless_reader(io.BytesIO(value[5:]), schemas[schema_id])
        expect(found == content(value), f"{name} on {site.name}: {value} reads as {found}")


class Schemas:
    """The model of both clusters' registries."""

    def __init__(self):
        self.issued = {}  # the subject of every id that any cluster has acknowledged
        self.kept, self.mirrored = set(), set()  # the ids of the primary and the standby
        self.retired = set()  # those of the old primary, until it has failed back
        self.source_replaced = False

    def register(self, site):
        subject = f"s{len(self.issued)}"
        fields = [{"name": subject, "type": "string"}]
        text = json.dumps({"type": "record", "name": subject, "fields": fields})
        new = patiently(call, site, f"/subjects/{subject}/versions", {"schema": text})["id"]
        expect(new not in self.issued, f"schema id {new} was issued twice")
        self.issued[new] = subject
        self.kept.add(new)

    def encode(self, text):
        """A value with the primary's newest schema. It also says which schema that is."""
        schema_id = next(each for each in reversed(self.issued) if each in self.kept)
        data = self.issued[schema_id].encode() + b":" + text
        return b"\0" + schema_id.to_bytes(4, "big") + varint(len(data)) + data

    def import_topic(self, site, topic, ids, more=""):
        """The manual's step that gives the primary the schemas in a copy of a schemas topic."""
        site.run(f"schema import --from-topic {topic} {more} --wait {PATIENCE}")
        self.kept |= ids

    def compare(self, site, ids):
        found = {row["id"]: row["subject"] for row in call(site, "/schemas")}
        expect(found.items() <= self.issued.items(), f"{site.name} has the schemas {found}")
        if found.keys() != ids:
            raise Unavailable(f"{site.name} has the schema ids {set(found)}, not {ids}")

    def check(self, site, ids=None):
        patiently(self.compare, site, self.kept if ids is None else ids)

    def check_mirror(self, link, reports):
        """`reports()` returns the link's faults by topic."""

        def is_reported_or_equal():
            if SCHEMAS_TOPIC not in reports():
                self.compare(link.destination, self.kept)

        if self.source_replaced:
            patiently(is_reported_or_equal)
            rebuild(link)
        self.source_replaced, self.mirrored = False, set(self.kept)
        self.check(link.destination)

    def take_over(self, site, ids):
        """The manual's step after a restore or a cutover that has left the primary with `ids`."""
        self.kept = set(ids)
        site.run(f"schema adopt --skip-ids --force --wait {PATIENCE}")
        self.register(site)


def rebuild(link):
    link.run(f"rebuild --topic {SCHEMAS_TOPIC} --yes")
    link.destination.run(f"topic delete {SCHEMAS_TOPIC}.diverged-1 --now --yes")
