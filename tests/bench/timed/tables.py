"""Turns saved results into Markdown, and writes it between the markers in the documentation."""

import operator
import re
import statistics
import textwrap
from pathlib import Path

import harness
from timed import chart, plan

TITLES = {"flotilla": "Flotilla", "other": "Other build", "release": "Earlier release",
          "kafka": "Apache Kafka", "kafka-sync": "Kafka with fsync", "baseline": "Baseline",
          "nats": "NATS JetStream", "nats-sync": "NATS with fsync"}
BESIDE_KAFKA = ("flotilla", "kafka", "baseline")
BESIDE_NATS = ("flotilla", *plan.NATS)
PUBLISHED = (*BESIDE_KAFKA, *plan.NATS)
PUBLISHED_IN_PRODUCTION = ("flotilla", "kafka", "kafka-sync", "baseline")
PUBLISHED_PARTS = ("main", "production")
PARTS = (*PUBLISHED_PARTS, "tier")
CHART = "docs/images/benchmark.svg"


def number(value, unit):
    if value is None:
        return "failed"
    return f"{value:,.{0 if value >= 100 or unit == '%' else 1 if value >= 10 else 2}f}"


def shown(results, line, system):
    """The values of a cell: every round, or the median of the successful rounds."""
    values = results.values(line.row, system, line.figure)
    good = [value for value in values if value is not None]
    if not good:
        return []
    return values if line.each_round else [statistics.median(good)]


def cell(results, line, system):
    rounds = results.values(line.row, system, line.figure)
    if not (values := shown(results, line, system)):
        return "failed" if rounds and not results.has_succeeded(line.row, system) else ""
    text = " / ".join(number(value, line.unit) for value in values) + line.unit
    if None in rounds:
        text += f" ({len(rounds) - rounds.count(None)} of {len(rounds)} rounds)"
    return text


def verdicts(results, line, systems):
    """Judges each target whose figures were measured."""
    ours = shown(results, line, "flotilla")
    for target in line.targets:
        if target.system and target.system not in systems:
            continue
        theirs = shown(results, line, target.system) if target.system else [1] * len(ours)
        if ours and len(ours) == len(theirs) and None not in ours + theirs:
            holds = operator.le if target.at_most else operator.ge
            met = all(holds(a, target.limit * b) for a, b in zip(ours, theirs, strict=True))
            yield f"{target.text}: {'met' if met else '**missed**'}"


def title(results, lines, system):
    """Kafka's has the version that was measured. Results without one are from 4.3.1."""
    setups = results.setups([line.row for line in lines], [system]) if system == "kafka" else []
    versions = dict.fromkeys(setup.get("kafka", "4.3.1") for setup in setups)
    return f"{TITLES[system]} {' or '.join(versions)}".strip()


def table(results, lines, systems, targets=True):
    """Leaves out the lines and columns that have no results."""
    body = [[line.title.format(**setups[0]), *(cell(results, line, system) for system in systems),
             "; ".join(verdicts(results, line, systems)) if targets else ""]
            for line in lines if (setups := results.setups([line.row], systems))]
    if not body:
        return ""
    head = ["Workload", *(title(results, lines, system) for system in systems), "Target"]
    columns = [i for i in range(len(head)) if any(cells[i] for cells in body)]
    return "\n".join("| " + " | ".join(cells[i] for i in columns) + " |"
                     for cells in (head, ["---"] * len(head), *body))


def row_names(part):
    return [row.name for row in plan.ROWS.values() if row.part == part]


def method(results, names):
    """Names every value of a setting, so that merged results cannot pass for a single run."""

    def sentence(text, *kinds, systems=PUBLISHED):
        rows = [name for name in names if not kinds or plan.ROWS[name].kind in kinds]
        if not (setups := results.setups(rows, systems)):
            return ""
        return text.format(**{key: " or ".join(dict.fromkeys(str(setup[key]) for setup in setups))
                              for key in re.findall(r"{(\w+)}", text)})

    short = ("volume", "partitions", "tls", "compressed", "transactions")
    warm = ("produce", "latency", "read", "tls_read", "tier", *short)
    order = "." if any(plan.ROWS[name].one_at_a_time for name in names) else " in turns."
    return textwrap.fill(" ".join(filter(None, (
        sentence("Measured on {machine}."),
        sentence("Flotilla was at commit {commit}.", systems=["flotilla"]),
        sentence("Figures are medians of {rounds} rounds" + order, *warm, "failover"),
        sentence("Kafka was warmed up for {warm_up} s.", *warm, systems=["kafka"]),
        sentence("A produce run lasts {seconds} s.", "produce"),
        sentence("A latency run lasts {latency_seconds} s.", "latency"),
        sentence("The backlog is {backlog} MB.", "read"),
        sentence("A run at the highest rate lasts {latency_seconds} s.", *short[:3]),
        sentence("A run with JSON or transactions lasts {latency_seconds} s.", *short[3:]),
    ))), 110)


def summary(results):
    parts = [table(results, lines, TITLES) for lines in plan.TABLES.values()]
    methods = [method(results, row_names(part)) for part in PARTS]
    return "\n\n".join(filter(None, (*parts, *methods)))


def production_tables(results):
    """One table for each commit that was measured, with its own method."""
    by_commit = {}
    for line in plan.TABLES["production"]:
        (setup,) = results.setups([line.row], ["flotilla"])
        by_commit.setdefault(setup["commit"], []).append(line)
    parts = []
    for lines in by_commit.values():
        parts.append(table(results, lines, PUBLISHED_IN_PRODUCTION, targets=False))
        parts.append(method(results, [line.row for line in lines]))
    return "\n\n".join(parts)


def with_blocks(path, blocks):
    text = path.read_text()
    for name, block in blocks.items():
        begin, end = f"<!-- bench: {name} -->", "<!-- bench: end -->"
        found = re.search(f"{begin}(.*?){end}", text, re.DOTALL)
        harness.expect(found, f"{path} lacks the markers {begin} and {end}")
        text = f"{text[:found.start(1)]}\n\n{block}\n\n{text[found.end(1):]}"
    return text


def missing_rows(results, part):
    return [f"{row.name} on {system}" for row in plan.ROWS.values() if row.part == part
            for system in row.systems_among(PUBLISHED) if not results.setups([row.name], [system])]


def headline_chart(results):
    systems = ("flotilla", "kafka")
    pairs = []
    for line in plan.HEADLINES:
        name = line.title.replace("`", "").removeprefix("… ").removeprefix("Longest ")
        better = "higher" if line.unit.endswith("/s") else "lower"
        pairs.append(chart.Pair(f"{name[0].upper()}{name[1:]} ({better} is better)",
                                tuple(shown(results, line, system)[0] for system in systems),
                                tuple(cell(results, line, system) for system in systems)))
    return chart.draw([title(results, plan.HEADLINES, system) for system in systems], pairs)


def publish(results):
    """Writes the tables of each part whose results are complete."""
    missing = {part: missing_rows(results, part) for part in PUBLISHED_PARTS}
    absent = ", ".join(row for rows in missing.values() for row in rows)
    harness.expect(not all(missing.values()), f"measure these rows before publishing: {absent}")
    readme, page, other, texts = {}, {}, {}, {}
    if not missing["main"]:
        page = {name: table(results, lines, BESIDE_NATS if name == "nats" else BESIDE_KAFKA,
                            targets=False)
                for name, lines in plan.TABLES.items() if name not in PARTS}
        readme["headlines"] = table(results, plan.HEADLINES, BESIDE_KAFKA, targets=False)
        readme["method"] = page["method"] = method(results, row_names("main"))
        texts[Path(harness.ROOT, CHART)] = headline_chart(results)
    if not missing["production"]:
        other["production"] = production_tables(results)
    pages = {Path(harness.ROOT, "README.md"): readme,
             Path(harness.ROOT, "docs", "performance.md"): page,
             Path(harness.ROOT, "docs", "reference", "measurements.md"): other}
    texts |= {path: with_blocks(path, blocks) for path, blocks in pages.items() if blocks}
    for path, text in texts.items():
        path.write_text(text)
        print(f"Updated {path}.")
    if absent:
        print(f"Kept the other published figures, because these results are missing: {absent}.")
