#!/usr/bin/env python3
"""deploy/kubernetes.yaml fits Kubernetes' schemas, and its pods, played as containers
(pods.py), start, are updated, killed and scaled while a client writes to the service.

    tests/packaging/kubernetes_test.py --image ARCHIVE      (make kubernetes-test)
Needs root. The last line is "N passed, M failed"."""

import argparse
import json
import os
import shutil
import subprocess
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "harness"))

from engine import Engine, docker
from harness import ROOT, Report, expect, run, until, venv_python
from pods import Pods

try:
    import kubernetes_validate
    import yaml
except ImportError:
    yaml = None

PARTITIONS = 6
READY_S = 120


class Writer(threading.Thread):
    """Feeds a producer 0, 1, 2, ..., some 500 a second."""

    def __init__(self, command):
        super().__init__(daemon=True)
        self.producer = subprocess.Popen(command, stdin=subprocess.PIPE, bufsize=0)
        self.written, self.over = 0, threading.Event()

    def run(self):
        while not self.over.wait(0.1):
            self.producer.stdin.write(b"".join(b"%d\n" % (self.written + i) for i in range(50)))
            self.written += 50

    def finish(self):
        self.over.set()
        self.join(READY_S)
        self.producer.stdin.close()
        expect(self.producer.wait(READY_S) == 0, "not all records were acknowledged")


class KubernetesTest:
    def __init__(self, manifest):
        with open(manifest, encoding="utf-8") as f:
            self.objects = {o["kind"] + o["metadata"]["name"].removeprefix("flotilla"): o
                            for o in yaml.safe_load_all(f)}
        self.set = self.objects["StatefulSet"]["spec"]
        self.ordinals = range(self.set["replicas"])
        self.pods = Pods(self.objects["StatefulSet"], self.objects["Service"])
        self.writer = None

    def schemas(self):
        versions = kubernetes_validate.utils.all_versions()
        for version in (versions[0], versions[-1]):
            for o in self.objects.values():
                kubernetes_validate.validate(o, version, strict=True)
        return "Kubernetes %s and %s" % (versions[0], versions[-1])

    def selectors(self):
        labels = self.set["template"]["metadata"]["labels"]
        for kind, o in self.objects.items():
            selector = o["spec"]["selector"]
            expect(selector.get("matchLabels", selector).items() <= labels.items(), kind)

    def peer_names(self):
        """Otherwise a certificate for peer.tls would need both names."""
        for ordinal in self.ordinals:
            env = dict(option.split("=", 2)[1:] for option in self.pods.environment(ordinal))
            advertised = env.get("FLOTILLA_ADVERTISED_PEER_LISTENER")
            expect(advertised == env["FLOTILLA_SEEDS"].split(",")[ordinal], repr(env))

    def image(self, archive):
        loaded = docker("load", "-q", "-i", archive, timeout=120).decode()
        expect(self.pods.container["image"] in loaded.split(), loaded)

    # ---- asking ---------------------------------------------------------------

    def inside(self, ordinal, *args):
        """As `kubectl exec`."""
        return docker("exec", self.pods.name(ordinal), "flotilla", *args, timeout=READY_S + 30)

    def wait_for(self, kind, *ordinals):
        def passed():
            if kind == "readiness":
                self.pods.publish()
            return all(self.pods.passes(n, kind) for n in ordinals)

        until(passed, lambda: repr([self.pods.probe(n, kind) for n in ordinals]), READY_S, 0.2)

    def wait_until_told(self, ordinal, reason):
        until(
            lambda: reason in self.pods.probe(ordinal, "readiness")[1],
            lambda: self.pods.probe(ordinal, "readiness")[1],
        )

    def brokers_are(self, ordinals):
        status = json.loads(self.inside(ordinals[-1], "cluster", "status", "-o", "json"))
        told = {b["node"]: b["host"] for b in status["brokers"]}
        expect(told == {n + 1: self.pods.full_name(n) for n in ordinals}, repr(status))

    def healthy(self):
        self.inside(0, "cluster", "health", "--until-healthy", "--wait", str(READY_S))

    # ---- the life of the set --------------------------------------------------

    def start(self):
        """Pods run before their names resolve."""
        self.pods.open()
        for n in self.ordinals:
            self.pods.create(n)
            if self.set.get("podManagementPolicy") != "Parallel":
                self.wait_for("readiness", n)
        self.wait_for("startup", *self.ordinals)
        self.wait_until_told(0, "the host name does not resolve")
        expect(not self.pods.passes(0, "readiness"), "ready without a cluster")
        self.wait_for("readiness", *self.ordinals)
        self.brokers_are(self.ordinals)

    def load(self):
        run(self.pods.client("topic", "create", "orders", "-p", str(PARTITIONS)))
        self.writer = Writer(self.pods.client("produce", "orders", "--wait", "300"))
        self.writer.start()
        run(self.pods.client("consume", "orders", "-n", "100"))

    def rolling_update(self):
        self.pods.container["env"].append({"name": "FLOTILLA_BROKER_DISK_REPLACE", "value": "auto"})
        with open(os.path.join(ROOT, "deploy", "gateway.env"), encoding="utf-8") as f:
            settings = [line.strip().split("=", 1) for line in f if not line.startswith("#")]
        self.pods.container["env"] += [{"name": name, "value": value} for name, value in settings]
        for n in reversed(self.ordinals):
            expect(self.pods.delete(n) == 0, "pod %d did not end well" % n)
            self.pods.create(n)
            self.wait_for("startup", n)
            for other in set(self.ordinals) - {n}:
                expect(self.pods.passes(other, "readiness"), "pod %d is not ready" % other)
            self.wait_for("readiness", n)
            topic = json.loads(self.inside(n, "topic", "describe", "orders", "-o", "json"))
            in_sync = [p for p in topic["partitions"] if n + 1 in p["in_sync"]]
            expect(len(in_sync) == PARTITIONS, "pod %d is ready, but %r" % (n, topic))

    def swapped(self):
        """For a while each name leads to the wrong broker. Brokers notice that; a client
        would not, and keep its connection (docs/kubernetes-manifest.md)."""
        had = [self.pods.addresses[n] for n in self.ordinals]
        for n in self.ordinals:
            self.pods.delete(n, force=True)
        for n in self.ordinals:
            self.pods.create(n, had[n - 1])
        self.wait_for("liveness", *self.ordinals)
        self.wait_for("readiness", *self.ordinals)
        self.healthy()

    def lose_volume(self, ordinal):
        self.pods.delete(ordinal, force=True)
        shutil.rmtree(self.pods.volume(ordinal))
        self.pods.create(ordinal)
        self.pods.publish()

    def replaced_unasked(self):
        self.lose_volume(0)
        self.wait_for("readiness", 0)
        self.healthy()

    def replaced_when_asked(self):
        self.lose_volume(1)
        self.wait_until_told(1, "replace-disk 2")
        expect(self.pods.passes(1, "liveness"), "it would be restarted while it waits")
        self.inside(0, "node", "replace-disk", "2", "--yes")
        self.wait_for("readiness", 1)
        self.healthy()

    def scaled(self):
        new = len(self.ordinals)
        self.pods.create(new)
        self.wait_for("readiness", new)
        self.brokers_are(range(new + 1))
        self.inside(0, "cluster", "balance")
        self.inside(0, "node", "drain", str(new + 1), "--data")
        self.pods.delete(new)
        self.pods.publish()
        self.inside(0, "node", "remove", str(new + 1), "--yes")
        self.healthy()
        self.brokers_are(self.ordinals)

    def nothing_lost(self):
        read = sorted(map(int, run(self.pods.client("consume", "orders", "-e")).split()))
        text = "%d records read, %d written" % (len(read), self.writer.written)
        expect(read == list(range(self.writer.written)), text)
        return text

    def port_forward(self):
        """`kubectl port-forward` also reaches one pod, at localhost."""
        (port,) = self.objects["Service-gateway"]["spec"]["ports"]
        read = self.inside(1, "consume", "orders", "-e", "-b", "localhost:%d" % port["port"])
        expect(len(read.split()) == self.writer.written, "%d records" % len(read.split()))

    def all(self, archive):
        report, engine = Report(), Engine()
        report.suite("Kubernetes")
        report.check("the manifest fits the schemas", self.schemas)
        report.check("its selectors select its pods", self.selectors)
        report.check("each pod advertises its name in the seeds", self.peer_names)
        if not report.check("an engine", engine.start):
            return report.finish()
        try:
            for step in (
                ("it names this release's image", self.image, archive),
                ("the pods form a cluster", self.start),
                ("a client writes to the service", self.load),
                ("a pod that lost its volume waits to be replaced", self.replaced_when_asked),
                ("a rolling update waits for each to catch up", self.rolling_update),
                ("after the update a lost volume is replaced unasked", self.replaced_unasked),
                ("one more pod joins, gets its share and leaves", self.scaled),
                ("every record was acknowledged", lambda: self.writer.finish()),
                ("all are killed and get each other's addresses", self.swapped),
                ("each record is there once", self.nothing_lost),
                ("one pod serves them all on the gateway's port", self.port_forward),
            ):
                if not report.check(*step):
                    for n in self.pods.addresses:
                        print("pod %d: ...%s" % (n, self.pods.log(n)[-3000:]))
                    break
        finally:
            if self.writer is not None:
                self.writer.over.set()
            self.pods.close()
            engine.stop()
        return report.finish()


def main():
    p = argparse.ArgumentParser(description=__doc__)
    p.add_argument("--image", default="build/flotilla-image.tar.gz")
    p.add_argument("--build", default="build")
    p.add_argument("--manifest", default=os.path.join(ROOT, "deploy", "kubernetes.yaml"))
    args = p.parse_args()
    if yaml is None:
        python = venv_python(args.build, ["kubernetes-validate"])
        os.execv(python, [python, *sys.argv])
    return KubernetesTest(args.manifest).all(args.image)


if __name__ == "__main__":
    sys.exit(main())
