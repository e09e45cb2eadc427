"""Measures the REST API on three local brokers: python3 tests/bench/rest.py [SECONDS [BUILD]]"""

import json
import statistics
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPConnection
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parents[1] / "harness"))
from harness import free_ports
from members import Members

CLIENTS = 6
VALUE = "x" * 1024


def request(connection, method, path, body=None):
    connection.request(method, path, body, {"Content-Type": "application/json"})
    response = connection.getresponse()
    data = response.read()
    assert response.status == 200, data
    return data


def produce(connection, partition, batch, seconds):
    body = json.dumps({"records": [{"value": VALUE, "partition": partition}] * batch}).encode()
    end = time.monotonic() + seconds
    while (begun := time.monotonic()) < end:
        request(connection, "POST", "/v1/topics/bench/records", body)
        yield batch, time.monotonic() - begun


def consume(connection, partition, batch, _):
    page = {"cursor": "", "at_end": False}
    while not page["at_end"]:
        begun = time.monotonic()
        query = f"partitions={partition}&limit={batch}&cursor={page['cursor']}"
        page = json.loads(request(connection, "GET", f"/v1/topics/bench/records?{query}"))
        yield len(page["records"]), time.monotonic() - begun


def measure(port, work, batch, seconds):
    clients = [
        work(HTTPConnection("127.0.0.1", port + n % 3), n, batch, seconds) for n in range(CLIENTS)
    ]
    begun = time.monotonic()
    with ThreadPoolExecutor(CLIENTS) as pool:
        counts, times = zip(*(row for rows in pool.map(list, clients) for row in rows), strict=True)
    rate = sum(counts) / (time.monotonic() - begun)
    cuts = statistics.quantiles(times, n=100, method="inclusive")
    print(
        f"{work.__name__}, {batch} x 1 KiB per request: {rate:,.0f} records/s, "
        f"p50 {cuts[49] * 1000:.1f} ms, p99 {cuts[98] * 1000:.1f} ms"
    )


def main(seconds="10", build="build"):
    port = free_ports(28000, 20)
    cluster = Members(build, 3, port, ["admin.listener=", f"http.listener=127.0.0.1:{port + 10}"])
    try:
        cluster.start()
        cluster.call(f"topic create bench -p {CLIENTS}")
        for work, batch in [(produce, 1), (produce, 500), (consume, 1000)]:
            measure(port + 10, work, batch, float(seconds))
    finally:
        cluster.close(failed=False)


if __name__ == "__main__":
    main(*sys.argv[1:])
