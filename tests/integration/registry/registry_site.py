"""A cluster of one broker with the schema registry, for tests that need several clusters."""

import json
import re

import httpx
from link_clusters import Site
from registry_cluster import code, record, register

TOPIC = "_schemas"


class RegistrySite(Site):
    def __init__(self, build, port, *settings):
        own = [f"schema.registry.listener=127.0.0.1:{port + 5}", "shards=2"]
        own += [f"admin.listener=127.0.0.1:{port + 6}", "log.retention.check.interval.ms=100"]
        super().__init__(build, 1, port, *own, *settings)
        self.http = httpx.Client(base_url=f"http://127.0.0.1:{port + 5}", trust_env=False)
        self.http.timeout = 90
        self.metrics_url = f"http://127.0.0.1:{port + 6}/metrics"

    def add(self, name):
        """Registers a new schema under a subject of the same name, and returns its id."""
        response = register(self.http, name, record(name))
        assert code(response) == 200, response.text
        return response.json()["id"]

    def name_of(self, schema_id):
        response = self.http.get(f"/schemas/ids/{schema_id}")
        return None if code(response) == 40403 else json.loads(response.json()["schema"])["name"]

    def metrics(self):
        found = re.findall(
            r"(?m)^flotilla_registry_(\S+) (\d+)$", self.http.get(self.metrics_url).text
        )
        return {name: int(value) for name, value in found}

    def write_foreign(self, *pairs):
        def encode(part):
            return json.dumps(part, separators=(",", ":")) if isinstance(part, dict) else part

        self.write(TOPIC, [{"key": encode(key), "value": encode(value)} for key, value in pairs])
