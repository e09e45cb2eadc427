"""The producers of the timed rows. Each runs for a given time and returns its figures."""

import contextlib
import json
import os
import subprocess

import harness
import loads
from timed.plan import MANY_PARTITIONS, PARTITIONS, RECORD_BYTES, TAILING_CONSUMERS

HERE = os.path.dirname(os.path.abspath(__file__))
GRACE_S = 60
IN_FLIGHT = 5
BASELINE_CONNECTIONS_MAX = 64
JAVA_RECORDS_MAX = 50_000_000  # the Java producer keeps every record's latency in its heap


def latencies(result):
    return {"p50": result["p50_ms"], "p99": result["p99_ms"], "p99.9": result["p99_9_ms"]}


def as_acknowledged(measured):
    return {"ack_p50": measured["p50"], "ack_p99": measured["p99"]}


def as_messages(row):
    """The size and rate of messages that each stand for a batch, or else for a record."""
    size = row.batch or row.record_bytes
    return size, row.rate * row.record_bytes // size


def throughput(result, record_bytes=RECORD_BYTES):
    return {"mb": result["records_per_second"] * record_bytes / 1e6,
            "gb": result["records"] * record_bytes / 1e9, "records": result["records"]}


def figures(result, record_bytes=RECORD_BYTES):
    return {**throughput(result, record_bytes), **latencies(result),
            **({"max": result["max_ms"]} if "max_ms" in result else {})}


def connects_to(cluster):
    return f"{cluster.bootstrap} {loads.client_file(cluster) or os.devnull}"


def run_json(command, seconds):
    return json.loads(harness.run([str(word) for word in command], timeout=seconds + GRACE_S))


class JavaProgram:
    """Starts at its first request and then stays warm. Responds to each line with JSON."""

    def __init__(self, jars, source):
        self.command = ["java", "-Xmx512m", "-cp", jars + "/*", os.path.join(HERE, source)]
        self.source, self.process, self.output = source, None, None

    def close(self):
        if self.process:
            self.process.kill()
            self.process.wait()
            self.process = None

    def request(self, text, timeout):
        if not self.process:
            self.process = subprocess.Popen(self.command, stdin=subprocess.PIPE, bufsize=0,
                                            stdout=subprocess.PIPE,
                                            preexec_fn=harness.die_with_parent)
            self.output = harness.Lines(self.process.stdout)
        self.process.stdin.write(f"{text}\n".encode())
        while (line := self.output.next(timeout)) is not None:
            if line.startswith("{"):
                return json.loads(line)
            print(line)
        self.close()
        raise harness.Failed(f"{self.source} ended or timed out without a response to: {text}")


class Clients:
    def __init__(self, driver):
        self.driver = driver
        self.producer = JavaProgram(driver.jars, "TimedProducer.java")
        self.consumers = JavaProgram(driver.jars, "TailingConsumers.java")
        self.backlog = JavaProgram(driver.jars, "BacklogConsumer.java")
        self.transactions = JavaProgram(driver.jars, "Transactions.java")

    def close(self):
        for program in self.producer, self.consumers, self.backlog, self.transactions:
            program.close()

    def command(self, verb, cluster, topic, *options):
        return [self.driver.flotilla, "bench", verb, topic, "-b", cluster.bootstrap, "-o", "json",
                *loads.logs_in(cluster), *options]

    def load_command(self, verb, cluster, topic, row, *options):
        command = self.command(verb, cluster, topic, "-s", row.record_bytes, "-r", row.rate,
                               *options)
        if row.batch:
            command += ["--pre-encoded", "--batch-size", row.batch,
                        "--connections", row.connections, "--in-flight", IN_FLIGHT]
        if row.request_bytes:
            command += ["--max-request-size", row.request_bytes]
        return [*command, *(f"-X{setting}" for setting in row.rdkafka)]

    def fill(self, cluster, topic, batch, size):
        """Writes `size` bytes. Giving a rate spreads them evenly over the partitions."""
        run_json(self.command("produce", cluster, topic, "--pre-encoded", "--batch-size", batch,
                              "-s", RECORD_BYTES, "-n", size // RECORD_BYTES, "-r", 100_000_000,
                              "--wait", GRACE_S), 10 * GRACE_S)

    def produce(self, cluster, topic, row, seconds):
        if cluster.wire == "nats":
            return self.nats(cluster, topic, row, seconds)
        if row.java:
            return self.java(cluster, topic, seconds)
        command = self.load_command("produce", cluster, topic, row, "--duration", seconds)
        return figures(run_json(command, seconds), row.record_bytes)

    def latency(self, cluster, topic, row, seconds):
        command = self.load_command("latency", cluster, topic, row, "-n", row.rate * seconds)
        result = run_json(command, seconds)
        return latencies(result["consumed"]) | as_acknowledged(latencies(result["acknowledged"]))

    def java(self, cluster, topic, seconds, codec="none"):
        records = min(JAVA_RECORDS_MAX, seconds * 1_000_000)
        request = f"{connects_to(cluster)} {codec} {topic} {RECORD_BYTES} {seconds} {records}"
        return figures(self.producer.request(request, seconds + GRACE_S))

    def java_backlog(self, cluster, topic):
        return throughput(self.backlog.request(f"{connects_to(cluster)} {topic}", 2 * GRACE_S))

    @contextlib.contextmanager
    def tailing(self, cluster, topic):
        """Yields a function that waits until the consumers have read a number of records."""
        self.consumers.request(
            f"start {cluster.bootstrap} {topic} {MANY_PARTITIONS} {TAILING_CONSUMERS}", 2 * GRACE_S)
        try:
            yield lambda records: self.consumers.request(f"await {records}", GRACE_S)
        finally:
            if self.consumers.process:
                self.consumers.request("stop", GRACE_S)

    def baseline(self, system, row, seconds):
        """As many messages are in flight as the pre-encoded client has batches, up to 320."""
        size, rate = as_messages(row)
        connections = min(PARTITIONS * row.connections, BASELINE_CONNECTIONS_MAX)
        result = run_json([system.binary, system.dir, connections, IN_FLIGHT, size, seconds, rate],
                          seconds)
        produced = result["messages"] * size
        return {"mb": produced / result["seconds"] / 1e6, "gb": produced / 1e9, **latencies(result),
                "cpu": result["cpu_seconds"] / produced * 1e9,
                "written": result["bytes_written"] / produced}

    def nats(self, cluster, streams, row, seconds):
        """A stream stands for a partition, with as many messages in flight as the baseline has."""
        size, rate = as_messages(row)
        return figures(run_json(
            [self.driver.nats, "-url", cluster.url, "-stream", streams, "-streams", PARTITIONS,
             "-seconds", seconds, "-size", size, "-rate", rate,
             "-outstanding", PARTITIONS * row.connections * IN_FLIGHT], seconds), size)
