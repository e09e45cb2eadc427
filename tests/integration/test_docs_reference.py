"""The generated reference is current, and the manual uses only names that it has."""

import re
import subprocess
import sys

from manual import REPOSITORY, blocks, user_pages

REFERENCE = REPOSITORY / "docs/reference"


def names(page):
    return set(re.findall(r"`([^`]+)`", (REFERENCE / page).read_text()))


def test_reference_is_current(build, tmp_path):
    subprocess.run([sys.executable, REFERENCE / "generate.py", build, tmp_path], check=True)
    generated = {page.name: page.read_text() for page in tmp_path.iterdir()}
    committed = {page.name: page.read_text() for page in REFERENCE.glob("*.md")}
    stale = [name for name in generated | committed if generated.get(name) != committed.get(name)]
    assert stale == [], "docs/reference is out of date: run `make docs`"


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
