#!/usr/bin/env python3
"""Throughput, latency, CPU, memory and bytes written of three brokers on this
machine, beside Apache Kafka and NATS JetStream in the same run. The
systems take turns: in every round, one after the other, each is started, does
all rows and is stopped; with --together all are started and warmed once, and
stay up, so that turns follow each other closely. Figures are medians over the
rounds; brokers' CPU is user and system time of all three for a GB produced,
settling included.

  tests/bench/bench.py workloads [--rounds 3] [--together] [--only TEXT]
      [--systems flotilla,kafka,nats] [--scale 1.0] [--out FOLDER]
"""
import argparse
import contextlib
import os
import re
import sys
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, HERE)
sys.path.insert(0, os.path.join(HERE, "..", "harness"))
import groups  # noqa: E402
import harness  # noqa: E402
import loads  # noqa: E402
import report  # noqa: E402
import rows as rows_of  # noqa: E402
import systems  # noqa: E402
from timed.machine import usage  # noqa: E402

WARM_UP = 500000  # records of 1 KiB a run
WARM_RUNS = 20  # at most
STEADY_RUNS = 4  # in a row, of which none is faster than the best before
STEADY = 0.04  # by this much
SETTLED = 4  # seconds after a load until its CPU and bytes are read


def is_steady(rates):
    """Two like runs are not enough: a JVM gets faster by fits and starts."""
    return (len(rates) > STEADY_RUNS and
            max(rates[-STEADY_RUNS:]) < (1 + STEADY) * max(rates[:-STEADY_RUNS]))


def rows_for(name, rows):
    """Another Flotilla binary takes the rows of today's."""
    name = "flotilla" if name in ("release", "other") else name
    return [r for r in rows if name in r.systems]


def can_repeat(row):
    """It leaves a cluster as it found it."""
    return row.kind in ("produce", "consume", "tail") and not row.alone


class Bench:
    def __init__(self, options, rows):
        self.rows = rows
        self.options = options
        self.driver = loads.Driver(options)
        self.results = {}  # (row, system, client) -> list of dicts

    def note(self, row, cluster, client, figures):
        self.results.setdefault((row.name, cluster.name, client),
                                []).append(figures)
        print("%-28s %-20s %s" % (
            row.name, cluster.name + ", " + client, "  ".join(
                "%s %.4g" % (title, figures[key])
                for key, title in report.FIGURES
                if figures.get(key) is not None)), flush=True)
        report.write(self.options.out, self.results, self.rows)

    def produce(self, cluster, row, client):
        """Also of what is read meanwhile (kind "tail")."""
        topic = self.driver.make_topic(cluster, row.partitions)
        before = usage(cluster.pids())
        figures = getattr(self.driver, row.kind + "_" + client)(cluster, topic,
                                                                row)
        under_load = usage(cluster.pids())
        time.sleep(SETTLED)
        after = usage(cluster.pids())
        produced = (row.records +
                    (row.warm if client == "java" else 0)) * row.size
        if not row.rate:
            figures["mb"] = figures["rate"] * row.size / 1e6
        figures["cpu"] = (after[0] - before[0]) / (produced / 1e9)
        figures["written"] = (after[1] - before[1]) / produced
        figures["rss"] = max(under_load[2], after[2]) / 1e6
        self.note(row, cluster, client, figures)
        self.driver.delete_topic(cluster, topic)

    def consume(self, cluster, row):
        topic = self.driver.make_topic(cluster, row.partitions)
        self.driver.produce_rdkafka(cluster, topic, row)
        time.sleep(SETTLED)
        for client in row.clients:
            before = usage(cluster.pids())
            figures = getattr(self.driver, "consume_" + client)(cluster,
                                                                topic, row)
            after = usage(cluster.pids())
            figures["mb"] = figures["rate"] * row.size / 1e6
            figures["cpu"] = ((after[0] - before[0]) /
                              (row.records * row.size / 1e9))
            figures["rss"] = after[2] / 1e6
            self.note(row, cluster, client, figures)
        self.driver.delete_topic(cluster, topic)

    def row(self, cluster, row):
        if row.kind == "consume":
            self.consume(cluster, row)
        elif row.kind in ("commits", "members", "takeover"):
            topic = self.driver.make_topic(cluster, row.partitions)
            self.note(row, cluster, row.clients[0], getattr(groups, row.kind)(
                self.driver, cluster, topic, row))
        else:
            clients = ("nats",) if cluster.wire == "nats" else row.clients
            for client in clients:
                self.produce(cluster, row, client)

    def warm_up(self, cluster, rows):
        """The same load again and again until its rate is steady, not
        measured: a JVM compiles what it runs often, for millions of records,
        and everybody's first files and memory are dear."""
        load = rows_of.Row("warm-up", "produce",
                           records=int(WARM_UP * self.options.scale))
        client = "nats" if cluster.wire == "nats" else "java"
        produce = getattr(self.driver, "produce_" + client)
        reads = any(r.kind in ("consume", "tail") for r in rows)
        rates = []
        while not is_steady(rates) and len(rates) < WARM_RUNS:
            topic = self.driver.make_topic(cluster, load.partitions)
            rates.append(produce(cluster, topic, load)["rate"])
            if client == "java" and reads:
                self.driver.consume_java(cluster, topic, load)
            self.driver.delete_topic(cluster, topic)
        print("%-28s %-20s records/s %s%s" % (
            "warm-up", cluster.name, " ".join("%.0f" % r for r in rates),
            "" if is_steady(rates) else ": NOT STEADY"), flush=True)

    def turn(self, system, rows):
        mine = rows_for(system.name, rows)
        self.on_one(system, [r for r in mine if not r.alone])
        for row in mine:
            if row.alone:
                self.on_one(system, [row])

    def on_one(self, system, mine):
        if not mine:
            return
        cluster = system(self.options)
        try:
            cluster.start()
            # loads of coordinators warm them by themselves
            cold = ("commits", "members", "takeover")
            if any(r.kind not in cold for r in mine):
                self.warm_up(cluster, mine)
            for row in mine:
                self.row(cluster, row)
        finally:
            cluster.stop()

    def turns(self, names):
        """Who is next, through all rounds."""
        for i in range(self.options.rounds):
            print("round %d of %d" % (i + 1, self.options.rounds), flush=True)
            yield from names if i % 2 == 0 else reversed(names)

    def run(self, names, rows):
        for name in self.turns(names):
            self.turn(systems.ALL[name], rows)

    def run_together(self, names, rows):
        names = [name for name in names if rows_for(name, rows)]
        clusters = {}
        with contextlib.ExitStack() as running:
            for name in names:
                clusters[name] = systems.ALL[name](self.options)
                running.callback(clusters[name].stop)
                clusters[name].start()
                self.warm_up(clusters[name], rows_for(name, rows))
            for name in self.turns(names):
                os.sync()  # or the one before has its pages written in this turn
                for row in rows_for(name, rows):
                    self.row(clusters[name], row)


def argument_parser():
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--build", default="build")
    parser.add_argument("--port", type=int, default=29592)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--together", action="store_true",
                        help="the systems stay up between their turns")
    parser.add_argument("--systems", default="flotilla",
                        help="of %s, or all" % ", ".join(systems.ALL))
    parser.add_argument("--only", default="", help="rows with this in the name")
    parser.add_argument("--scale", type=float, default=1.0,
                        help="factor on the number of records")
    parser.add_argument("--out", default="")
    parser.add_argument("--other", metavar="BINARY",
                        help="another Flotilla binary, as the system `other`")
    parser.add_argument("--other-define", metavar="KEY=VALUE", action="append",
                        default=[], help="a broker setting of the system `other`")
    return parser


def main():
    parser = argument_parser()
    options = parser.parse_args()
    options.out = options.out or os.path.join(harness.ROOT, options.build,
                                              "bench")
    names = ([n for n in systems.ALL if n != "other"]
             if options.systems == "all" else options.systems.split(","))
    if options.other and "other" not in names:
        names.append("other")
    if options.other_define and not options.other:
        parser.error("--other-define needs --other")
    if "other" in names and not os.access(options.other or "", os.X_OK):
        parser.error("the system `other` needs --other with a Flotilla binary")
    unknown = [n for n in names if n not in systems.ALL]
    if unknown:
        parser.error("no such system: " + ", ".join(unknown))
    rows = [r for r in rows_of.ROWS
            if any(re.search(part, r.name) for part in options.only.split("|"))]
    plain = {r.plain for r in rows}
    rows = [r for r in rows_of.ROWS if r in rows or r.name in plain]
    once = [r.name for r in rows if not can_repeat(r)]
    if options.together and once:
        parser.error("these rows need a new cluster for each round, so leave "
                     "out them or --together: " + "; ".join(once))
    for row in rows:
        row.records = int(row.records * options.scale)
        row.warm = int(row.warm * options.scale)
    systems.install(names, options.build)
    python = harness.venv_python(options.build, ["matplotlib"])
    bench = Bench(options, rows)
    try:
        run = bench.run_together if options.together else bench.run
        run(names, rows)
    finally:
        if bench.results:
            print("\n" + report.table(bench.results, rows) + "\n")
            lines, met, missed = report.aims(bench.results, rows)
            print("\n".join(lines))
            report.plot(options.out, python)
            print("%d aims met, %d missed; %s has results.json, table.md and "
                  "the plots" % (met, missed, options.out))


if __name__ == "__main__":
    try:
        sys.exit(main())
    except harness.Failed as e:
        sys.exit("bench: %s" % e)
