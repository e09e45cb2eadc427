#!/usr/bin/env python3
"""Producers offer three brokers twice what their volumes can write. They must only be slowed.

The brokers are the rehearsal's. Java, librdkafka, franz-go and sarama keep their default settings,
and a light producer writes to the same partitions. No record may fail or be written twice, and no
connection be closed. Without --short, throughput, waits, elections and demotions are judged too;
that needs an idle machine. The volumes need root.
"""

import argparse
import contextlib
import itertools
import os
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path

from confluent_kafka import Consumer, Producer, TopicPartition

HERE = Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parents[1] / name) for name in
                ("harness", "protocol", "fault", "fault/rehearsal", "compat", "bench", "tiers")]
from client_retries import fetch_watermarks  # noqa: E402
from clusters import DEVICES, Flotilla, Machines  # noqa: E402
from harness import Report, comes_to, die_with_parent, expect  # noqa: E402
from jvm import java  # noqa: E402
from members import TOLERATE_STALLS  # noqa: E402
from parts import SKIPPED  # noqa: E402
from suite_programs import go_program  # noqa: E402

MB = 1_000_000
TOPIC, PARTITIONS = "flood", 24
RECORD_BYTES = 2000
RAMP, RAMP_S = (0.5, 0.7, 0.9), 15  # shares of the volume's rate that find the maximum
LIGHT_PAUSE_S, LIGHT_LIMIT_S = 0.05, 2
RECOVERY_S, NORMAL_S = 10, 0.25


class Floods:
    def __init__(self, cluster):
        commands = {"librdkafka": [sys.executable, HERE / "flood.py"],
                    "java": java(HERE / "Flood.java"),
                    "franz-go": go_program("franz", "./flood"),
                    "sarama": go_program("sarama", "./flood")}
        self.processes = {
            name: subprocess.Popen([*command, cluster.bootstrap, TOPIC], stdin=subprocess.PIPE,
                                   stdout=subprocess.PIPE, text=True, preexec_fn=die_with_parent)
            for name, command in commands.items()}
        self.totals = {}  # {client: (acknowledged, failed)}

    def offer(self, bytes_per_s, seconds):
        rate = int(bytes_per_s / len(self.processes) / RECORD_BYTES)
        for process in self.processes.values():
            print(RECORD_BYTES, rate, seconds, file=process.stdin, flush=True)

    def wait(self):
        for name, process in self.processes.items():
            line = process.stdout.readline()
            expect(line, f"{name} has exited")
            self.totals[name] = tuple(map(int, line.split()))

    def close(self):
        for process in self.processes.values():
            process.kill()
            process.wait()


class LightProducer:
    def __init__(self, cluster):
        self.producer = Producer({"bootstrap.servers": cluster.bootstrap})
        self.waits, self.errors = [], []  # [(began, seconds)]
        self.over = threading.Event()
        self.thread = threading.Thread(target=self.run)
        self.thread.start()

    def run(self):
        for number in itertools.count():
            def delivered(error, _, began=time.time()):  # noqa: B008
                self.waits.append((began, time.time() - began))
                self.errors += [error] if error else []

            self.producer.produce(TOPIC, b"v", partition=number % PARTITIONS, on_delivery=delivered)
            self.producer.poll(0)
            if self.over.wait(LIGHT_PAUSE_S):
                self.producer.flush()
                return

    def sorted_waits(self, since, until):
        comes_to(lambda: sum(began > until for began, _ in self.waits), lambda n: n > PARTITIONS)
        return sorted(seconds for began, seconds in self.waits if since <= began <= until)

    def close(self):
        self.over.set()
        self.thread.join()


class Overload:
    def __init__(self, args, cluster, floods, light):
        self.args, self.cluster, self.floods, self.light = args, cluster, floods, light
        self.reader = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "unused"})
        self.maximum = 0

    def written(self):
        return sum(fetch_watermarks(self.reader, TopicPartition(TOPIC, p))[1]
                   for p in range(PARTITIONS))

    def leader_epochs(self):
        return [row["epoch"] for row in self.cluster.ask(f"partition describe {TOPIC}")]

    def throughput(self, share, seconds):
        """In MB/s, while this share of the volume's rate is offered."""
        began, before = time.time(), self.written()
        self.floods.offer(share * self.args.disk * MB, seconds)
        time.sleep(seconds)  # the duration of the sample
        rate = (self.written() - before) * RECORD_BYTES / MB / (time.time() - began)
        self.floods.wait()
        return rate

    def ramp(self):
        rates = [self.throughput(share, RAMP_S) for share in RAMP]
        self.maximum = max(rates)
        return ", ".join(f"{rate:.1f}" for rate in rates) + " MB/s"

    def overload(self):
        began, epochs = time.time(), self.leader_epochs()
        rate = self.throughput(2, self.args.seconds)
        waits = self.light.sorted_waits(began, time.time())
        p999, longest = waits[len(waits) * 999 // 1000], waits[-1]
        moved = sum(a != b for a, b in zip(epochs, self.leader_epochs(), strict=True))
        row = (f"{rate:.1f} MB/s; the light producer waited up to {longest:.1f} s,"
               f" and {p999:.1f} s at the 99.9th percentile;"
               f" {moved} leaders moved; {len(self.cluster.demotions())} demotions")
        expect(self.args.short or (rate >= 0.9 * self.maximum and longest <= LIGHT_LIMIT_S and
                                   moved == 0 and not self.cluster.demotions()), row)
        return row

    def recovery(self):
        since = time.time() + RECOVERY_S
        longest = self.light.sorted_waits(since, since + 5)[-1]
        expect(longest <= NORMAL_S, f"a record waited {longest:.2f} s")
        return f"up to {longest * 1000:.0f} ms"

    def each_once(self):
        self.light.close()
        totals = self.floods.totals
        expect(all(n > 0 and failed == 0 for n, failed in totals.values()) and
               not self.light.errors, f"records failed: {totals} {self.light.errors[:1]}")
        acknowledged = sum(n for n, _ in totals.values()) + len(self.light.waits)
        written = comes_to(self.written, lambda n: n >= acknowledged)  # sarama uses acks=1
        expect(written == acknowledged, f"{written - acknowledged} records were written twice")
        return ", ".join(f"{name} {n}" for name, (n, _) in totals.items())

    def none_closed(self):
        closed = [line for line in self.cluster.whole_log().splitlines()
                  if "connection closed:" in line]
        expect(not closed, f"{len(closed)}: {closed[:1]}")

    def run(self, report):
        if not self.args.short:
            report.check("the maximum throughput", self.ramp)
        report.check("twice the volume's rate", self.overload)
        if not self.args.short:
            report.check("latency is normal ten seconds later", self.recovery)
        report.check("every record was written once", self.each_once)
        report.check("no connection was closed", self.none_closed)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", default="build")
    parser.add_argument("--binary", help="the brokers' program, instead of the build's")
    parser.add_argument("--port", type=int, default=27700)
    parser.add_argument("--short", action="store_true", help="judge nothing that depends on time")
    parser.add_argument("--disk", type=int, default=60,
                        help="MB/s of each volume; two cores can just saturate the default")
    parser.add_argument("--seconds", type=int, default=600)
    args = parser.parse_args()
    args.define = ["log.retention.ms=20000"]
    if args.short:  # other tests run beside it, and can make any broker slow
        args.define += [TOLERATE_STALLS, "leader.demotion.enable=false"]
    if missing := [device for device in DEVICES if not os.access(device, os.W_OK)]:
        print(f"The volumes need {' and '.join(missing)}.")
        return SKIPPED
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # removes the volumes and cgroups
    report = Report()
    report.suite("overload")
    with (contextlib.ExitStack() as stack,
          Flotilla(args, Machines(args.build, stack, args.disk * MB, 0)) as cluster):
        cluster.call(f"topic create {TOPIC} -p {PARTITIONS} -r 3 -c segment.bytes={32 << 20}")
        cluster.call("cluster health --until-healthy")
        with (contextlib.closing(Floods(cluster)) as floods,
              contextlib.closing(LightProducer(cluster)) as light):
            Overload(args, cluster, floods, light).run(report)
    return report.finish()


if __name__ == "__main__":
    sys.exit(main())
