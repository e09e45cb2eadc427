#!/usr/bin/env python3
"""The entry point of the benchmarks. README.md describes the method.

  bench.py [OPTIONS]        measure the rows of docs/performance.md, and print the tables
  bench.py --publish        the same, and write the tables into that page and the README
  bench.py --saved          use the saved results instead of measuring
  bench.py TOOL [OPTIONS]   run the benchmark of one feature
"""

import argparse
import os
import signal
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "harness"))
import harness  # noqa: E402
import systems  # noqa: E402
from timed import plan, tables  # noqa: E402
from timed.results import Results  # noqa: E402
from timed.runner import Runner  # noqa: E402

TOOLS = {
    "backup": "backup_bench.py",
    "beside": "beside.py",
    "conditional": "conditional_bench.py",
    "gateway": "gateway_bench.py",
    "gray": "gray/gray_bench.py",
    "growth": "growth.py",
    "healthy": "gray/healthy_bench.py",
    "images": "images.py",
    "links": "link_bench.py",
    "moves": "moves.py",
    "queues": "queue_bench.py",
    "recovery": "recovery_bench.py",
    "regions": "regions_bench.py",
    "registry": "registry_bench.py",
    "rest": "rest.py",
    "scale": "scale.py",
    "schedule": "schedule_bench.py",
    "workloads": "workloads.py",
}


def names_from(known):
    def parse(text):
        if unknown := [name for name in text.split(",") if name not in known]:
            raise argparse.ArgumentTypeError(f"{unknown[0]!r} is not one of {', '.join(known)}")
        return text.split(",")

    return parse


def positive(text):
    if int(text) < 1:
        raise argparse.ArgumentTypeError("must be at least 1")
    return int(text)


def parse_options():
    parser = argparse.ArgumentParser(description=__doc__, epilog="tools: " + ", ".join(TOOLS),
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("--build", default="build")
    add("--port", type=int, default=29592)
    add("--rows", type=names_from(plan.ROWS), default=list(plan.ROWS),
        help="a list from " + ", ".join(plan.ROWS))
    add("--systems", type=names_from(tables.TITLES), default=list(tables.PUBLISHED),
        help="a list from " + ", ".join(tables.TITLES))
    add("--rounds", type=positive, default=3)
    add("--seconds", type=positive, default=20,
        help="length of a produce run; the other lengths are in proportion")
    add("--warm-up", type=int, default=240, metavar="SECONDS", help="load on Kafka before its runs")
    add("--backlog", type=positive, default=600, metavar="MB", help="size of the row `read`")
    add("--cap", type=positive, default=125, metavar="MB/S",
        help="each broker's disk bandwidth in the row `mixed`")
    add("--other", metavar="BINARY", help="another Flotilla binary, as the system `other`")
    add("--other-define", metavar="KEY=VALUE", action="append", default=[],
        help="a broker setting of the system `other`")
    add("--results", type=Path, metavar="FILE", help="default: BUILD/bench/report.json")
    add("--saved", action="store_true", help="measure nothing")
    add("--publish", action="store_true", help="update the documentation, unless a run fails")
    options = parser.parse_args()
    options.results = options.results or Path(harness.ROOT, options.build, "bench", "report.json")
    if (options.other or options.other_define) and "other" not in options.systems:
        options.systems.append("other")
    if "other" in options.systems and not os.access(options.other or "", os.X_OK):
        parser.error("the system `other` needs --other with a Flotilla binary")
    if options.saved and not options.results.exists():
        parser.error(f"{options.results} does not exist; run `make bench` first")
    return options


def main():
    if len(sys.argv) > 1 and sys.argv[1] in TOOLS:
        os.execv(sys.executable, [sys.executable, HERE / TOOLS[sys.argv[1]], *sys.argv[2:]])
    options = parse_options()
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # removes the data and the cgroups
    results = Results(options.results)
    failures = []
    if not options.saved:
        systems.install(options.systems, options.build)
        failures = Runner(options, results).run()
    print(f"\n{tables.summary(results)}\n\nThe results are in {options.results}.")
    harness.expect(not failures, "\n".join(["these runs failed:", *failures]))
    if options.publish:
        tables.publish(results)


if __name__ == "__main__":
    try:
        main()
    except harness.Failed as error:
        sys.exit(f"bench: {error}")
    except KeyboardInterrupt:
        sys.exit("bench: interrupted; the finished runs are saved")
