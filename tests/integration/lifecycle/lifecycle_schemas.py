"""The schema registry in a sequence: an id keeps its schema, or is lost and never used again."""

import json

import httpx
from harness import expect
from lifecycle_site import PATIENCE, SCHEMAS_TOPIC, Unavailable, patiently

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


class Schemas:
    """The model of both clusters' registries."""

    def __init__(self):
        self.issued = {}  # the subject of every id that any cluster has acknowledged
        self.kept, self.mirrored = set(), set()  # the ids of the primary and the standby
        self.source_replaced = False

    def register(self, site):
        subject = f"s{len(self.issued)}"
        text = json.dumps({"type": "fixed", "name": subject, "size": 1})
        new = patiently(call, site, f"/subjects/{subject}/versions", {"schema": text})["id"]
        expect(new not in self.issued, f"schema id {new} was issued twice")
        self.issued[new] = subject
        self.kept.add(new)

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
