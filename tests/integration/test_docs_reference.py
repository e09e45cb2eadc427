"""The generated reference is current, and the manual uses only names that it has."""

import re
import subprocess
import sys

from manual import REPOSITORY, blocks, is_generated, user_pages

REFERENCE = REPOSITORY / "docs/reference"


def names(page):
    return set(re.findall(r"`([^`]+)`", (REFERENCE / page).read_text()))


def test_reference_is_current(build, tmp_path):
    subprocess.run([sys.executable, REFERENCE / "generate.py", build, tmp_path], check=True)
    generated = {page.name: page.read_text() for page in tmp_path.iterdir()}
    pages = filter(is_generated, REFERENCE.glob("*.md"))
    committed = {page.name: page.read_text() for page in pages}
    stale = [name for name in generated | committed if generated.get(name) != committed.get(name)]
    assert stale == [], "docs/reference is out of date: run `make docs`"


def test_no_option_is_listed_twice():
    for section in (REFERENCE / "commands.md").read_text().split("\n## "):
        options = re.findall(r"^\| `(?:-\w, )?(--[\w-]+)", section, re.MULTILINE)
        assert len(options) == len(set(options)), section


def ranges(page):
    """The keys in the page's tables that have a range, such as {"a.b": "1 to 9"}."""
    return dict(re.findall(r"^\| `([\w.]+)` .*?[,;] (\d+ to \d+) \|", page.read_text(), re.M))


def test_queue_ranges_agree_with_the_reference():
    manual = ranges(REPOSITORY / "docs/queues.md")
    assert manual and manual.items() <= ranges(REFERENCE / "configuration.md").items()


def test_partition_counts_end_at_the_limit_of_a_topic():
    limits = (REPOSITORY / "metadata/limits.h").read_text()
    (limit,) = re.findall(r"LIMIT_TOPIC_PARTITIONS (\d+)", limits)
    keys = ranges(REFERENCE / "configuration.md")
    assert {keys[key] for key in keys if key.endswith("num.partitions")} == {f"1 to {limit}"}


def test_alerts_in_the_chart_are_current(build):
    generated = subprocess.check_output([f"{build}/flotilla", "generate", "alerts"])
    committed = (REPOSITORY / "deploy/helm/flotilla/files/alerts.yaml").read_bytes()
    assert committed == generated, "the chart's alerts are out of date: run `make docs`"


def test_metrics_in_the_manual_exist():
    text = "".join(page.read_text() for page in user_pages())
    assert set(re.findall(r"\bflotilla_[a-z_]+", text)) - names("metrics.md") == set()


def test_broker_keys_in_examples_exist():
    used = {
        key
        for page in user_pages()
        for block in blocks(page)
        if block.language == "properties" and "for clients" not in block.code
        for key in re.findall(r"^(?:listener\.name\.\w+\.)?([\w.-]+)=", block.code, re.MULTILINE)
    }
    assert "seeds" in used
    assert used - names("configuration.md") == set()


def test_backup_format_has_the_layout_of_the_manifest():
    schema = (REPOSITORY / "net/schema/backup_manifest.schema").read_text()
    fields = [line[4:] for line in schema.splitlines() if line.startswith("    ")]
    (layout,) = blocks(REFERENCE / "backup-format.md")
    assert layout.code.splitlines() == fields
