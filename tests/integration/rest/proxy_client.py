"""The requests of Confluent REST Proxy v2, each sent to a random broker."""

from harness import until
from rest_cluster import ok


def proxy_client(cluster, **options):
    http = cluster.client(**options)
    http.base_url = http.base_url.copy_with(path="/")
    return http


def media_type(form):
    return f"application/vnd.kafka.{form}.v2+json"


def post_records(http, topic, records, form="json"):
    return http.post(f"/topics/{topic}", json={"records": records},
                     headers={"Content-Type": media_type(form)})


def write(http, topic, numbers, partitions=1):
    ok(post_records(http, topic, [{"value": i, "partition": i % partitions} for i in numbers]))


def error(response):
    return response.status_code, response.json()["error_code"]


class Instance:
    """A JSON consumer that starts at the beginning and commits manually, unless told otherwise."""

    def __init__(self, http, group, topics=(), settings=None):
        defaults = {"format": "json", "auto.offset.reset": "earliest", "auto.commit.enable": False}
        created = ok(http.post(f"/consumers/{group}", json=defaults | (settings or {})))
        self.http = http
        self.path = created["base_uri"].removeprefix("http://127.0.0.1")
        if topics:
            self.post("/subscription", topics=topics)

    def request(self, method, route, **body):
        return self.http.request(method, self.path + route, json=body or None)

    def post(self, route, **body):
        ok(self.request("POST", route, **body), 200 if route == "/offsets" else 204)

    def records(self, timeout=0, **query):
        return ok(self.http.get(self.path + "/records", params={"timeout": timeout, **query}))

    def poll(self, **query):
        return [record["value"] for record in self.records(**query)]

    def take(self, n, **query):
        taken = []
        until(lambda: taken.extend(self.poll(**query)) or len(taken) >= n, taken.__repr__, pause=0)
        return taken

    def assigned(self):
        return [p["partition"] for p in ok(self.request("GET", "/assignments"))["partitions"]]

    def committed(self, topic):
        found = ok(self.request("GET", "/offsets", partitions=[{"topic": topic, "partition": 0}]))
        return found["offsets"][0]["offset"] if found["offsets"] else None

    def delete(self):
        ok(self.request("DELETE", ""), 204)
