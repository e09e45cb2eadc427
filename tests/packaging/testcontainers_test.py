#!/usr/bin/env python3
"""Testcontainers' Kafka modules for Java, Go, Python and Node start the container
image, each as its documentation shows: only the image's name is ours. A client of
that language writes a record and reads it. Where no Docker answers, one is started.

    tests/packaging/testcontainers_test.py --image ARCHIVE
The last line is "N passed, M failed"."""

import argparse
import os
import shutil
import sys
import zlib

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "harness"))

from engine import Engine, docker
from fetch import once
from harness import Report, expect, run

PROGRAMS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "programs", "testcontainers")
IMAGE = "flotilla:latest"
# Some modules read from the tag which of Confluent's releases they start: Python's
# with_kraft() wants 7 or newer, Node's one without ZooKeeper, 8 or newer.
IMAGE_AS_7 = "flotilla:7.6.0"
IMAGE_AS_8 = "flotilla:8.0.0"
ENVIRONMENT = {
    # no container that removes others: its image would have to be pulled
    "TESTCONTAINERS_RYUK_DISABLED": "true",
    "TESTCONTAINERS_CHECKS_DISABLE": "true",
    # Where this machine is a container, too, they would ask another one, of an image
    # to be pulled, where published ports are.
    "TESTCONTAINERS_HOST_OVERRIDE": "localhost",
}
TEXT = "hello from a container"


def built(language, files, make):
    """The folder of a language's program and of what it needs, made once."""
    digest = 0
    for name in files:
        with open(os.path.join(PROGRAMS, language, name), "rb") as f:
            digest = zlib.crc32(f.read(), digest)

    def fill(folder):
        for name in files:
            shutil.copy(os.path.join(PROGRAMS, language, name), folder)
        make(folder)

    return once("testcontainers-%s-%08x" % (language, digest), fill)


def java():
    folder = built(
        "java", ["pom.xml", "Start.java"],
        lambda folder: run(["mvn", "-q", "-B", "-f", folder, "dependency:copy-dependencies",
                            "-DoutputDirectory=" + os.path.join(folder, "jars")], timeout=600),
    )  # fmt: skip
    return ["java", "-cp", os.path.join(folder, "jars", "*"), os.path.join(folder, "Start.java")]


def go():
    folder = built(
        "go", ["go.mod", "go.sum", "main.go"],
        lambda folder: run(["go", "build", "-C", folder, "-o", "start"], timeout=600),
    )  # fmt: skip
    return [os.path.join(folder, "start")]


def python():
    def make(folder):
        run([sys.executable, "-m", "venv", os.path.join(folder, "venv")], timeout=600)
        run(
            [os.path.join(folder, "venv", "bin", "pip"), "-q", "install", "--no-input",
             "--disable-pip-version-check", "-r", os.path.join(folder, "requirements.txt")],
            timeout=600,
        )  # fmt: skip

    folder = built("python", ["requirements.txt", "start.py"], make)
    return [os.path.join(folder, "venv", "bin", "python"), os.path.join(folder, "start.py")]


def node():
    folder = built(
        "node", ["package.json", "start.mjs"],
        lambda folder: run(["npm", "install", "--prefix", folder, "--no-audit", "--no-fund",
                            "--no-package-lock", "--ignore-scripts"], timeout=600),
    )  # fmt: skip
    return ["node", os.path.join(folder, "start.mjs")]


MODULES = (  # class or way, command, image, what the program is told more
    ("Java: KafkaContainer", java, IMAGE, ["apache"]),
    ("Java: ConfluentKafkaContainer", java, IMAGE, ["confluent"]),
    ("Go: kafka.Run", go, IMAGE, []),
    ("Go: kafka.Run, by a release of Confluent's", go, IMAGE_AS_7, []),
    ("Python: KafkaContainer", python, IMAGE, []),
    ("Python: KafkaContainer.with_kraft", python, IMAGE_AS_7, ["kraft"]),
    ("Node: KafkaContainer", node, IMAGE_AS_8, []),
)


def start(command, image, more):
    said = run([*command(), image, TEXT, *more], timeout=180, env={**os.environ, **ENVIRONMENT})
    seconds, _, text = said.decode().strip().partition(" ")
    expect(text == TEXT, repr(said))
    return "started after %s s" % seconds


def main():
    p = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    p.add_argument("--image", default="build/flotilla-image.tar.gz")
    p.add_argument("--only", default="", help="modules that have this in their name")
    args = p.parse_args()
    report, engine = Report(), Engine()
    report.suite("Testcontainers")
    try:
        if report.check("an engine", engine.start) and report.check(
            "the image", lambda: docker("load", "-q", "-i", args.image, timeout=120) and None
        ):
            for tag in (IMAGE_AS_7, IMAGE_AS_8):
                docker("tag", IMAGE, tag)
            for name, command, image, more in MODULES:
                if args.only in name:
                    report.check(name, start, command, image, more)
    finally:
        engine.stop()
    return report.finish()


if __name__ == "__main__":
    sys.exit(main())
