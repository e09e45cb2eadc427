#!/usr/bin/env python3
"""Runs one suite of the Helm chart on a new Kubernetes node (kubernetes_node.py).

    make helm-test [SUITE=lifecycle]
Needs root. The last line is "N passed, M failed"."""

import argparse
import os
import sys

sys.path.extend(
    os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", name)
    for name in ("harness", "integration", "operations")
)

from harness import Report
from helm_changes import Changes
from helm_lifecycle import Lifecycle
from helm_recovery import Recovery
from helm_rendering import CHECKS, NAMESPACE, promtool
from kubernetes_node import Node, isolate, kubectl
from s3_servers import program

SUITES = {
    "lifecycle": Lifecycle,
    "changes": Changes,
    "recovery": Recovery,
}


def print_state():
    print(kubectl("get", "pods", status=None), kubectl("events", status=None)[-2000:])
    selector = "--selector=app.kubernetes.io/name=flotilla"
    print(kubectl("logs", selector, "--prefix", "--all-containers", "--ignore-errors", status=None))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--image", default="build/flotilla-image.tar.gz")
    parser.add_argument("--logs", default="build/helm-test")
    parser.add_argument("--suite", choices=SUITES, required=True)
    args = parser.parse_args()
    # Both download a program while the network is still reachable.
    promtool()
    program("minio")
    SUITES[args.suite].fetch(args.image)
    isolate()
    report, node = Report(), Node(os.path.join(args.logs, args.suite), NAMESPACE)
    report.suite("Helm: " + args.suite)
    for check in CHECKS if args.suite == "lifecycle" else ():
        report.check(*check)
    if report.check("a Kubernetes node starts", node.start, args.image):
        if not all(report.check(*step) for step in SUITES[args.suite](node).steps()):
            print_state()
        # Control groups are the only state that would outlive the namespaces.
        kubectl("delete", "statefulsets,jobs,pods", "--all", "--now", status=None)
    return report.finish()


if __name__ == "__main__":
    sys.exit(main())
