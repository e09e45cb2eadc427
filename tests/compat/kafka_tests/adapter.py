"""Downloads Kafka's test jars, builds the adapter, and runs it in a JVM."""

import hashlib
import json
import os
import subprocess
from pathlib import Path

from fetch import maven_jars, once
from harness import Lines, die_with_parent, run
from jvm import QUICK, SMALL, cache_name

HERE = Path(__file__).parent
# The tests use fixed ports and host names, and leave files and processes behind when they fail.
ISOLATED = (
    "unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-c",
    'ip link set lo up && mount -t tmpfs -o size=2g tmpfs "$0" && cd "$0" && exec "$@"',
)  # fmt: skip
OPTIONS = (
    *QUICK,
    "-XX:TieredStopAtLevel=4",  # for the RSA keys of the TLS tests
    "-Xms400m",
    "-Xmx1g",
    "--add-opens=java.base/java.lang=ALL-UNNAMED",
    "--add-opens=java.base/java.util=ALL-UNNAMED",
    "--add-exports=java.security.jgss/sun.security.krb5=ALL-UNNAMED",
    "-Djava.net.preferIPv4Stack=true",
    "-Djdk.lang.Process.launchMechanism=VFORK",
)


def class_path(peer):
    """The patched classes for "flotilla" or "kafka", the adapter, and the jars."""
    pom = HERE / "pom.xml"
    name = "kafka-tests-" + hashlib.sha256(pom.read_bytes()).hexdigest()[:12]
    jars = once(name, lambda folder: maven_jars(pom, folder)) + "/jars/*"
    sources = sorted(HERE.glob("adapter/*.java"))

    def build(folder):
        options = ["-proc:none", *(f"-J{option}" for option in SMALL)]
        run(["javac", *options, "-cp", jars, "-d", f"{folder}/adapter", *sources], 600)
        run(["java", *SMALL, "-cp", f"{folder}/adapter:{jars}", "flotilla.Patcher", folder], 600)

    built = once(cache_name("kafka-tests", jars, *map(Path.read_bytes, sources)), build)
    folders = ["flotilla"] * (peer == "flotilla") + ["common", "adapter"]
    return ":".join([*(os.path.join(built, folder) for folder in folders), jars])


class Jvm:
    """Runner.java, in namespaces of its own. Every broker ends with it."""

    def __init__(self, args, log):
        scratch = args.results / "tmp"
        scratch.mkdir(exist_ok=True)
        properties = {
            "java.io.tmpdir": scratch,
            "org.slf4j.simpleLogger.defaultLogLevel": "info" if args.verbose else "error",
            "flotilla.binary": args.binary,
            "flotilla.limit": args.limit,
            "flotilla.shards": args.shards,
            "flotilla.verbose": args.verbose,
        }
        java = ["java", *OPTIONS, *(f"-D{key}={value}" for key, value in properties.items())]
        # Mockito would attach this agent through a file in /tmp that is named after the JVM's pid,
        # which is 1 in every namespace.
        [agent] = Path(args.class_path.split(":")[-1]).parent.glob("byte-buddy-agent-*.jar")
        java.append(f"-javaagent:{agent}")
        with open(log, "ab") as errors:
            self.process = subprocess.Popen(
                [*ISOLATED, scratch, *java, "-cp", args.class_path, "flotilla.Runner"], bufsize=0,
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors,
                preexec_fn=die_with_parent,
                start_new_session=True,  # so that Ctrl-C is not recorded as a failed test
            )  # fmt: skip
        self.events = Lines(self.process.stdout)

    def send(self, *words):
        self.process.stdin.write(" ".join(words).encode() + b"\n")

    def next_event(self, timeout):
        """None if the JVM has exited or hangs."""
        line = self.events.next(timeout)
        return json.loads(line) if line else None

    def stop(self):
        self.process.kill()
        self.process.wait()
