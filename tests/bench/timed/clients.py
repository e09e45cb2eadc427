"""The clients of the timed rows. Each runs for a given time and returns its figures."""

import contextlib
import json
import os
import subprocess
import threading
import time

import harness

HERE = os.path.dirname(os.path.abspath(__file__))
RUN_BYTES_MAX = 1_500_000_000  # a run ends early at this size, which bounds the disk space
GRACE_S = 60
CONNECTIONS, IN_FLIGHT = 2, 5
BASELINE_CONNECTIONS = 12 * CONNECTIONS  # as many batches in flight as with 12 partitions
INTERVALS = 10  # of the sustained row


def figures(result):
    return {"records": result["records"], "rate": result.get("records_per_second"),
            "p50": result["p50_ms"], "p99": result["p99_ms"], "p99.9": result["p99_9_ms"]}


def run_json(command, seconds):
    return json.loads(harness.run([str(word) for word in command], timeout=seconds + GRACE_S))


class Watched:
    """A `flotilla bench` command in the background, and its latest progress report."""

    def __init__(self, command):
        self.process = subprocess.Popen(
            [str(word) for word in command], stdout=subprocess.PIPE, stderr=subprocess.PIPE,
            text=True, preexec_fn=harness.die_with_parent)
        self.latest = self.previous = (time.monotonic(), 0)
        self.errors = ""
        threading.Thread(target=self.read, daemon=True).start()

    def read(self):
        for line in self.process.stderr:
            if line.startswith("{"):
                self.latest = (time.monotonic(), json.loads(line)["records"])
            else:
                self.errors += line

    def rate(self):
        """Records per second since the previous call."""
        harness.expect(not self.process.poll(), f"a client failed: {self.errors}")
        (start, before), self.previous = self.previous, self.latest
        end, after = self.previous
        return (after - before) / (end - start) if end > start else 0

    def close(self):
        self.process.kill()
        self.process.wait()


class Clients:
    def __init__(self, driver):
        self.driver = driver
        self.jvm = self.jvm_output = None

    def close(self):
        if self.jvm:
            self.jvm.kill()
            self.jvm.wait()
            self.jvm = None

    def run(self, cluster, topic, row, seconds):
        client = {"produce": self.produce, "latency": self.latency, "sustained": self.sustained}
        return (self.java if "java" in row.clients else client[row.kind])(
            cluster, topic, row, seconds)

    def command(self, verb, cluster, topic, *options):
        return [self.driver.flotilla, "bench", verb, topic, "-b", cluster.bootstrap, "-o", "json",
                *options]

    def load_command(self, verb, cluster, topic, row, *options):
        command = self.command(verb, cluster, topic, "-s", row.size, "-r", row.rate, *options)
        if row.batch:
            command += ["--pre-encoded", "--batch-size", row.batch, "--connections", CONNECTIONS,
                        "--in-flight", IN_FLIGHT]
        return [*command, *row.options, *(f"-X{setting}" for setting in row.rdkafka)]

    def prime(self, cluster, topic, row):
        """Writes one record to each partition, so that all are ready for the run."""
        run_json(self.command("produce", cluster, topic, "--pre-encoded", "--batch-size", 1, "-n",
                              row.partitions, "-r", 100_000_000, "--wait", GRACE_S), GRACE_S)

    def produce(self, cluster, topic, row, seconds):
        command = self.load_command("produce", cluster, topic, row, "--duration", seconds,
                                    "-n", RUN_BYTES_MAX // row.size)
        return figures(run_json(command, seconds))

    def latency(self, cluster, topic, row, seconds):
        command = self.load_command("latency", cluster, topic, row, "-n", row.rate * seconds)
        return figures(run_json(command, seconds)["consumed"])

    def java(self, cluster, topic, row, seconds):
        if not self.jvm:
            self.jvm = subprocess.Popen(
                ["java", "-Xmx512m", "-cp", self.driver.jars + "/*",
                 os.path.join(HERE, "TimedProducer.java")],
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0,
                preexec_fn=harness.die_with_parent)
            self.jvm_output = harness.Lines(self.jvm.stdout)
        request = f"{cluster.bootstrap} {topic} {row.size} {seconds} {RUN_BYTES_MAX // row.size}\n"
        self.jvm.stdin.write(request.encode())
        while (line := self.jvm_output.next(seconds + GRACE_S)) is not None:
            if line.startswith("{"):
                return figures(json.loads(line))
            print(line)
        self.close()
        raise harness.Failed("the Java producer ended or timed out without a result")

    def sustained(self, cluster, topic, row, seconds):
        """Full load with a consumer at the tail. Prints both rates after each interval."""
        read = self.command("consume", cluster, topic, "-n", 1_000_000_000)
        write = self.load_command("produce", cluster, topic, row, "--duration", seconds)
        produced, consumed = [], []
        with (contextlib.closing(Watched(read)) as consumer,
              contextlib.closing(Watched(write)) as producer):
            for i in range(1, INTERVALS + 1):
                time.sleep(seconds / INTERVALS)
                produced.append(producer.rate() * row.size / 1e6)
                consumed.append(consumer.rate() * row.size / 1e6)
                print(f"  {cluster.name}, until {i * seconds / INTERVALS:.0f} s: produced "
                      f"{produced[-1]:.1f} MB/s, consumed {consumed[-1]:.1f} MB/s", flush=True)
            harness.expect(producer.process.wait(GRACE_S) == 0, producer.errors)
            return figures(json.load(producer.process.stdout)) | {
                "produced_mb": produced, "consumed_mb": consumed,
                "last_to_first": produced[-1] / produced[0] if produced[0] else None}

    def baseline(self, system, row, seconds):
        """A message stands for a batch, or for a record in the latency rows."""
        size = row.batch or row.size
        shape = (BASELINE_CONNECTIONS, IN_FLIGHT) if row.batch else (1, 1024)
        result = run_json(
            [system.binary, system.dir, *shape, size, seconds, row.rate * row.size // size],
            seconds)
        produced = result["messages"] * size
        result["records"] = produced // row.size
        result["records_per_second"] = result["records"] / result["seconds"]
        return figures(result) | {"cpu": result["cpu_seconds"] / produced * 1e9,
                                  "written": result["bytes_written"] / produced}
