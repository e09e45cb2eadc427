"""Medians, spreads, ratios, whether each aim is met; a table and plots."""
import json
import os
import statistics
import subprocess

FIGURES = [("rate", "records/s"), ("mb", "MB/s"), ("p50", "p50 ms"),
           ("p99", "p99 ms"), ("p99.9", "p99.9 ms"), ("gap", "gap ms"),
           ("settled", "settled ms"),
           ("takeover", "takeover s"), ("cpu", "CPU s/GB"),
           ("written", "written/byte"), ("rss", "RSS MB")]
MORE_IS_BETTER = ("rate",)


def median(runs, figure):
    values = [r[figure] for r in runs if r.get(figure) is not None]
    return statistics.median(values) if values else None


def spread(runs, figure):
    """Half of what lies between the lowest and the highest, in percent."""
    values = [r[figure] for r in runs if r.get(figure) is not None]
    middle = statistics.median(values) if values else 0
    return (max(values) - min(values)) / 2 / middle * 100 if middle else 0


def table(results, rows):
    shown = [(figure, title) for figure, title in FIGURES if any(
        median(runs, figure) is not None for runs in results.values())]
    lines = ["| load | system, client | runs | " +
             " | ".join(title for _, title in shown) + " |",
             "|---|---|---|" + "---|" * len(shown)]
    for row in rows:
        for (name, system, client), runs in results.items():
            if name != row.name:
                continue
            cells = []
            for figure, _ in shown:
                m = median(runs, figure)
                cells.append("" if m is None else "%.4g ±%.0f %%" % (
                    m, spread(runs, figure)))
            lines.append("| %s | %s, %s | %d | %s |" % (
                name, system, client, len(runs), " | ".join(cells)))
    return "\n".join(lines)


def beside(results, row, figure, system):
    """What ours is compared with: a median, and its name."""
    client = row.clients[0]
    if system is None:
        return 1, figure
    if system.startswith("="):
        return (median(results.get((system[1:], "flotilla", client), []),
                       figure), system[1:])
    peer = "nats" if system.startswith("nats") else client
    return (median(results.get((row.name, system, peer), []), figure),
            system + "'s")


def tls_costs(results, row):
    """Lines of what TLS adds to the brokers' CPU, for each system that was also
    measured without it."""
    for system in row.systems:
        for client in row.clients:
            plain = (row.plain, system.removesuffix("-tls"), client)
            a = median(results.get((row.name, system, client), []), "cpu")
            b = median(results.get(plain, []), "cpu")
            if a and b:
                yield "%-6s %-28s %-10s %.3g of %.3g s/GB are TLS (%s, %s)" % (
                    "", row.name, "cpu", a - b, a, plain[1], client)


def aims(results, rows):
    """Lines of what was aimed at, and how many were met."""
    lines, met, missed = [], 0, 0
    for row in rows:
        client = row.clients[0]
        for figure, system, factor in row.aims:
            a = median(results.get((row.name, row.systems[0], client), []),
                       figure)
            b, name = beside(results, row, figure, system)
            if not a or not b:
                continue
            ratio = a / b
            more = figure in MORE_IS_BETTER
            ok = ratio >= factor if more else ratio <= factor
            met, missed = met + ok, missed + (not ok)
            lines.append("%-6s %-28s %-10s %.3g times %s (aim: %s %.3g)" % (
                "met" if ok else "MISSED", row.name, figure, ratio, name,
                "at least" if more else "at most", factor))
        lines.extend(tls_costs(results, row))
    return lines, met, missed


PLOT = """
import json, sys
import matplotlib
matplotlib.use("Agg")
import matplotlib.pyplot as plt
data, out = json.load(open(sys.argv[1])), sys.argv[2]
figures = [("rate", "records/s"), ("p99", "p99 ms"), ("cpu", "brokers' CPU s/GB"),
           ("rss", "resident MB, largest broker")]
rows = [r for r in dict.fromkeys(d["row"] for d in data)
        if any(d["row"] == r and d["median"].get("rate") for d in data)]
if not rows:
    sys.exit()
fig, axes = plt.subplots(len(rows), len(figures), squeeze=False,
                         figsize=(4 * len(figures), 1.9 * len(rows)))
for i, row in enumerate(rows):
    bars = [d for d in data if d["row"] == row]
    for j, (key, title) in enumerate(figures):
        ax = axes[i][j]
        shown = [d for d in bars if d["median"].get(key)]
        names = [d["system"] + ", " + d["client"] for d in shown]
        ax.barh(names, [d["median"][key] for d in shown],
                xerr=[d["median"][key] * d["spread"].get(key, 0) / 100
                      for d in shown],
                color=["tab:blue" if d["system"] == "flotilla" else
                       "tab:gray" for d in shown])
        ax.set_title(row + ": " + title, fontsize=8)
        ax.tick_params(labelsize=7)
        ax.invert_yaxis()
fig.tight_layout()
fig.savefig(out)
"""


def write(folder, results, rows):
    """results.json and table.md."""
    os.makedirs(folder, exist_ok=True)
    data = [{"row": name, "system": system, "client": client, "runs": runs,
             "median": {f: median(runs, f) for f, _ in FIGURES},
             "spread": {f: spread(runs, f) for f, _ in FIGURES}}
            for (name, system, client), runs in results.items()]
    path = os.path.join(folder, "results.json")
    with open(path, "w") as f:
        json.dump(data, f, indent=1)
    lines, _, _ = aims(results, rows)
    with open(os.path.join(folder, "table.md"), "w") as f:
        f.write(table(results, rows) + "\n\n" +
                "".join("- %s\n" % line for line in lines))


def plot(folder, python):
    """plots.svg."""
    path = os.path.join(folder, "results.json")
    subprocess.run([python, "-c", PLOT, path,
                    os.path.join(folder, "plots.svg")], check=True,
                   timeout=300)
