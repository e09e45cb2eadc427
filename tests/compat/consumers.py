"""One consumer program for each client library.

Each takes the arguments BOOTSTRAP GROUP TOPIC..., and joins the group at the library's default
settings, except that it starts at the earliest offset. It commits as the library's own examples
do, prints "TOPIC,OFFSET,KEY,VALUE" for each record, with the key and value in hexadecimal, and
exits on any error that reaches the application, except a connection error of kafka-python 3.
"""

import os
import subprocess
import sys
from collections import defaultdict
from pathlib import Path
from tempfile import TemporaryFile

import suite_kafka_python
from fetch import once
from harness import die_with_parent, expect, run, tail
from jvm import java
from suite_programs import PROGRAMS, go_program, node

PYTHON = Path(PROGRAMS, "python")


def kafka_python(version):
    def install(folder):
        pip = [sys.executable, "-m", "pip", "-q", "--disable-pip-version-check", "install"]
        run([*pip, "--target", folder, f"kafka-python=={version}", "six==1.17.0"], timeout=300)

    folder = once(f"kafka-python-library-{version}", install)
    return ["env", f"PYTHONPATH={folder}", sys.executable, PYTHON / "consume.py"]


COMMANDS = {
    "java": lambda: java(Path(PROGRAMS, "java", "Consume.java")),
    "librdkafka": lambda: [sys.executable, PYTHON / "consume_confluent.py"],
    "franz-go": lambda: go_program("franz", "./consume"),
    "sarama": lambda: go_program("sarama", "./consume"),
    "kafka-go": lambda: go_program("kafka-go"),
    "kafkajs": node("consume.mjs"),
    "kafka-python": lambda: kafka_python(suite_kafka_python.VERSION),
    "kafka-python-2.0.2": lambda: kafka_python("2.0.2"),
}
NEED_NEW_GO = {"franz-go", "sarama"}  # Debian 12's Go cannot build them


class RunningConsumer:
    """Runs the program of a client within `with`. The group has the client's name, and the
    suffix."""

    def __init__(self, client, bootstrap, topics, suffix=""):
        self.client = client
        self.command = [*COMMANDS[client](), bootstrap, client + suffix, *topics]

    def __enter__(self):
        self.output, self.errors = TemporaryFile("a+b"), TemporaryFile("a+b")
        self.starts = 0
        self.start()
        return self

    def start(self):
        self.starts += 1
        self.process = subprocess.Popen(
            self.command, stdout=self.output, stderr=self.errors, preexec_fn=die_with_parent
        )

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        print(f"{self.client}: {tail(written(self.errors), 3000)}")
        self.output.close()
        self.errors.close()

    def records(self):
        """{topic: [(offset, key, value)]} so far. Fails if the program has exited."""
        status = self.process.poll()
        expect(status is None, f"{self.client} exited with {status}: {tail(written(self.errors))}")
        return self.printed()

    def printed(self):
        records = defaultdict(list)
        for line in written(self.output).decode().split("\n")[:-1]:
            topic, offset, *fields = line.split(",")
            records[topic].append((int(offset), *(bytes.fromhex(f) or None for f in fields)))
        return dict(records)


def written(file):
    """The program shares the file's position, and moves it with each write."""
    return os.pread(file.fileno(), os.fstat(file.fileno()).st_size, 0)
