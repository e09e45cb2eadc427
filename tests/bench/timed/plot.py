"""Plots a sweep's throughput against its p99 latency: plot.py RESULTS.json OUT.svg"""

import json
import sys

import matplotlib
from matplotlib.figure import Figure
from matplotlib.ticker import LogLocator

STYLES = {
    "flotilla": ("Flotilla (fsync)", "#0072b2", "o-"),
    "kafka": ("Apache Kafka (no fsync)", "#d55e00", "s-"),
    "kafka-sync": ("Apache Kafka (fsync)", "#e69f00", "D-"),
    "release": ("Flotilla, earlier release", "#cc79a7", "v-"),
    "other": ("Flotilla, other build", "#009e73", "v-"),
    "baseline": ("Bare replicated log (fsync)", "#666666", "^--"),
}


def main(results, out):
    with open(results) as f:
        sweep = [entry for entry in json.load(f) if entry["row"].startswith("sweep")]
    matplotlib.rcParams["svg.hashsalt"] = "sweep"  # the same results give the same file
    figure = Figure(figsize=(7.5, 4.2), layout="constrained")
    axes = figure.subplots()
    for system, (label, color, style) in STYLES.items():
        if points := [entry["median"] for entry in sweep if entry["system"] == system]:
            axes.plot([p["mb"] for p in points], [p["p99"] for p in points], style,
                      color=color, label=label, markersize=5)
    axes.set(xlabel="Acknowledged throughput (MB/s)", yscale="log", xlim=(0, None),
             ylabel="p99 from the intended send time (ms)",
             title="16 KiB batches, 12 partitions, replication factor 3, acks=all")
    axes.minorticks_off()
    axes.yaxis.set_major_locator(LogLocator(subs=(1, 2, 5)))
    axes.yaxis.set_major_formatter("{x:,g}")
    axes.spines[["top", "right"]].set_visible(False)
    axes.grid(color="#e4e4e4")
    figure.legend(loc="outside lower center", ncols=3, frameon=False)
    figure.savefig(out, metadata={"Date": None})


if __name__ == "__main__":
    main(*sys.argv[1:])
