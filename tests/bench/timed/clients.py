"""The producers of the timed rows. Each runs for a given time and returns its figures."""

import json
import os
import subprocess

import harness
from timed.plan import PARTITIONS, RECORD_BYTES

HERE = os.path.dirname(os.path.abspath(__file__))
GRACE_S = 60
CONNECTIONS, IN_FLIGHT = 2, 5
JAVA_RECORDS_MAX = 50_000_000  # the Java producer keeps every record's latency in its heap


def latencies(result):
    return {"p50": result["p50_ms"], "p99": result["p99_ms"], "p99.9": result["p99_9_ms"]}


def figures(result):
    return {"mb": result["records_per_second"] * RECORD_BYTES / 1e6,
            "gb": result["records"] * RECORD_BYTES / 1e9, **latencies(result)}


def run_json(command, seconds):
    return json.loads(harness.run([str(word) for word in command], timeout=seconds + GRACE_S))


class Clients:
    def __init__(self, driver):
        self.driver = driver
        self.jvm = self.jvm_output = None

    def close(self):
        if self.jvm:
            self.jvm.kill()
            self.jvm.wait()
            self.jvm = None

    def command(self, verb, cluster, topic, *options):
        return [self.driver.flotilla, "bench", verb, topic, "-b", cluster.bootstrap, "-o", "json",
                *options]

    def load_command(self, verb, cluster, topic, row, *options):
        command = self.command(verb, cluster, topic, "-s", RECORD_BYTES, "-r", row.rate, *options)
        if row.batch:
            command += ["--pre-encoded", "--batch-size", row.batch, "--connections", CONNECTIONS,
                        "--in-flight", IN_FLIGHT]
        return [*command, *(f"-X{setting}" for setting in row.rdkafka)]

    def fill(self, cluster, topic, batch, size):
        """Writes `size` bytes. Giving a rate spreads them evenly over the partitions."""
        run_json(self.command("produce", cluster, topic, "--pre-encoded", "--batch-size", batch,
                              "-s", RECORD_BYTES, "-n", size // RECORD_BYTES, "-r", 100_000_000,
                              "--wait", GRACE_S), 10 * GRACE_S)

    def produce(self, cluster, topic, row, seconds):
        if row.java:
            return self.java(cluster, topic, seconds)
        command = self.load_command("produce", cluster, topic, row, "--duration", seconds)
        return figures(run_json(command, seconds))

    def latency(self, cluster, topic, row, seconds):
        command = self.load_command("latency", cluster, topic, row, "-n", row.rate * seconds)
        return latencies(run_json(command, seconds)["consumed"])

    def java(self, cluster, topic, seconds):
        if not self.jvm:
            self.jvm = subprocess.Popen(
                ["java", "-Xmx512m", "-cp", self.driver.jars + "/*",
                 os.path.join(HERE, "TimedProducer.java")],
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0,
                preexec_fn=harness.die_with_parent)
            self.jvm_output = harness.Lines(self.jvm.stdout)
        records = min(JAVA_RECORDS_MAX, seconds * 1_000_000)
        request = f"{cluster.bootstrap} {topic} {RECORD_BYTES} {seconds} {records}\n"
        self.jvm.stdin.write(request.encode())
        while (line := self.jvm_output.next(seconds + GRACE_S)) is not None:
            if line.startswith("{"):
                return figures(json.loads(line))
            print(line)
        self.close()
        raise harness.Failed("the Java producer ended or timed out without a result")

    def baseline(self, system, row, seconds):
        """A message stands for a batch. As many are in flight as with the pre-encoded client."""
        result = run_json([system.binary, system.dir, PARTITIONS * CONNECTIONS, IN_FLIGHT,
                           row.batch, seconds, 0], seconds)
        produced = result["messages"] * row.batch
        return {"mb": produced / result["seconds"] / 1e6, **latencies(result),
                "cpu": result["cpu_seconds"] / produced * 1e9,
                "written": result["bytes_written"] / produced}
