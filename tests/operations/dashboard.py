#!/usr/bin/env python3
"""Draws the dashboard of `flotilla generate dashboard` as Grafana would: a real
Prometheus scrapes three brokers that are written to, read from and refused, and one
of which is away for a while; each panel's own queries are its lines.

    tests/operations/dashboard.py [--seconds 90]      (make dashboard)
The pictures are build/dashboard/*.png; the status is 1 if a panel is empty."""

import argparse
import contextlib
import json
import math
import os
import re
import subprocess
import sys
import time
import urllib.parse

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "harness"))

from harness import ROOT, die_with_parent, until, venv_python
from suite_monitoring import Monitoring, Prometheus

try:
    import matplotlib as mpl

    mpl.use("Agg")
    import matplotlib.pyplot as plt
    from matplotlib.ticker import FuncFormatter
except ImportError:
    plt = None

RATE_INTERVAL = "5s"  # as Grafana has it for a scrape each second
PANELS_A_PAGE = 6
LEGEND_MAX = 8


# ---- Grafana's units ---------------------------------------------------------
def scaled(value, base, names):
    power = 0
    while abs(value) >= base and power < len(names) - 1:
        value, power = value / base, power + 1
    return "%.3g%s" % (value, names[power])


def seconds(value):
    if value == 0:
        return "0 s"
    if value < 1e-3:
        return "%.3g µs" % (value * 1e6)
    return "%.3g ms" % (value * 1e3) if value < 1 else "%.3g s" % value


UNITS = {
    "s": seconds,
    "bytes": lambda v: scaled(v, 1024, [" B", " KiB", " MiB", " GiB", " TiB"]),
    "Bps": lambda v: scaled(v, 1000, [" B/s", " kB/s", " MB/s", " GB/s"]),
    "cps": lambda v: scaled(v, 1000, [" c/s", "K c/s", "M c/s"]),
    "short": lambda v: scaled(v, 1000, ["", " K", " Mil", " Bil"]),
    "percentunit": lambda v: "%.3g%%" % (100 * v),
}


# ---- what the brokers live through -------------------------------------------
class Life:
    def __init__(self, build, port):
        self.monitoring = Monitoring(None, build, port)
        self.cluster, self.admin = self.monitoring.cluster, self.monitoring.port
        self.children = []

    def tool(self, *args, status=0):
        done = subprocess.run(
            [self.cluster.binary, *args, "-b", self.cluster.bootstrap],
            stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, check=False,
        )  # fmt: skip
        if status is not None and done.returncode != status:
            raise SystemExit("%r: %s" % (args, done.stderr.decode()))

    def background(self, *args):
        self.children.append(
            subprocess.Popen(
                [self.cluster.binary, *args, "-b", self.cluster.bootstrap],
                stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, preexec_fn=die_with_parent,
            )
        )  # fmt: skip

    def begin(self):
        self.monitoring.start()
        for topic in ("orders", "payments"):
            self.tool("topic", "create", topic, "-p", "6", "-r", "3")
        for topic, rate in (("orders", 2000), ("payments", 500)):
            self.background("bench", "produce", topic, "-n", "100000000", "--rate", str(rate))
            self.background("consume", topic, "-g", topic + "-readers")
        # a group that has stopped reading
        self.tool("consume", "orders", "-g", "stopped", "-n", "1")

    def go_on(self, total):
        """A third of the time all is well, a third broker 2 is away."""
        time.sleep(total / 3)
        self.cluster.end(2)
        time.sleep(total / 3)
        self.cluster.restart(2)
        end = time.monotonic() + total / 3
        while time.monotonic() < end:
            # what is refused
            self.tool("topic", "create", "orders", "--wait", "1", status=None)
            time.sleep(1)

    def end(self):
        for child in self.children:
            child.kill()
            child.wait()
        self.cluster.close()


# ---- the pictures ------------------------------------------------------------
def legend_of(target, labels):
    return re.sub(r"{{(\w+)}}", lambda m: labels.get(m[1], ""), target["legendFormat"])


def lines_of(prometheus, panel, begun, ended):
    """(legend, [(seconds, value)]) of each line."""
    found = []
    for target in panel["targets"]:
        query = target["expr"].replace("$__rate_interval", RATE_INTERVAL)
        answer = prometheus.ask(
            "query_range?"
            + urllib.parse.urlencode(
                {"query": query, "start": int(begun), "end": int(ended), "step": 1}
            )
        )
        for series in answer["result"]:
            told = {int(t): float(v) for t, v in series["values"]}
            # where nobody told anything there is no line
            points = [(t - begun, told.get(t, math.nan)) for t in range(int(begun), int(ended))]
            found.append((legend_of(target, series["metric"]), points))
    return found


def draw(axes, panel, lines):
    form = UNITS[panel["fieldConfig"]["defaults"]["unit"]]
    axes.set_title(panel["title"], fontsize=9)
    for legend, points in lines:
        axes.plot(
            [t for t, _ in points],
            [v if math.isfinite(v) else math.nan for _, v in points],
            label=legend,
            linewidth=1,
        )
    axes.set_ylim(bottom=0)
    axes.yaxis.set_major_formatter(FuncFormatter(lambda v, _: form(v)))
    axes.tick_params(labelsize=7)
    if lines:
        many = len(lines) > LEGEND_MAX
        handles, labels = axes.get_legend_handles_labels()
        axes.legend(
            handles[:LEGEND_MAX],
            labels[: LEGEND_MAX - 1] + ["… %d lines" % len(lines)] if many else labels,
            fontsize=6,
        )


def draw_all(prometheus, folder, begun, ended):
    """Gives the titles of what is empty."""
    panels = prometheus.panels["panels"]
    empty = []
    for first in range(0, len(panels), PANELS_A_PAGE):
        figure, grid = plt.subplots(2, 3, figsize=(15, 7), layout="constrained")
        for axes, panel in zip(grid.flat, panels[first : first + PANELS_A_PAGE], strict=False):
            lines = lines_of(prometheus, panel, begun, ended)
            draw(axes, panel, lines)
            if not lines:
                empty.append(panel["title"])
        for axes in list(grid.flat)[len(panels) - first :]:
            axes.remove()
        figure.savefig(os.path.join(folder, "%d.png" % (first // PANELS_A_PAGE + 1)), dpi=90)
        plt.close(figure)
    return empty


def main():
    p = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    p.add_argument("--build", default="build")
    p.add_argument("--port", type=int, default=29692)
    p.add_argument("--seconds", type=int, default=90)
    args = p.parse_args()
    if plt is None:
        python = venv_python(args.build, ["matplotlib"])
        os.execv(python, [python, *sys.argv])
    folder = os.path.join(ROOT, args.build, "dashboard")
    os.makedirs(folder, exist_ok=True)
    life = Life(args.build, args.port)
    with contextlib.ExitStack() as after:
        after.callback(life.end)
        life.begin()
        after.enter_context(life.monitoring.all_features())
        targets = ["127.0.0.1:%d" % (life.admin + i) for i in range(3)]
        prometheus = Prometheus(life.cluster.binary, life.admin + 10, targets)
        after.callback(prometheus.remove)
        after.callback(prometheus.process.wait)
        after.callback(prometheus.process.kill)
        until(lambda: prometheus.value("sum(up)") == 3, lambda: "no broker is reached")
        begun = time.time()
        life.go_on(args.seconds)
        empty = draw_all(prometheus, folder, begun, time.time())
    print(json.dumps({"pictures": folder, "empty": empty}))
    return 1 if empty else 0


if __name__ == "__main__":
    sys.exit(main())
