"""Reads the project's Markdown pages: prose, headings, code blocks and test directives."""

import os
import re
import textwrap
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from harness import ROOT

REPOSITORY = Path(ROOT)
FENCE = r"^(?P<indent> *)```(?P<language>\w*)\n(?P<code>.*?)^(?P=indent)```$"
HEADING = r"^#+ (?P<heading>[^\n]+)$"
DIRECTIVE = r"<!-- test: (?P<directive>[^\n]+) -->"
ELEMENT = re.compile("|".join((FENCE, HEADING, DIRECTIVE)), re.MULTILINE | re.DOTALL)


@dataclass
class Block:
    """A fenced code block, with the `<!-- test: ... -->` comments that precede it."""

    section: str
    language: str
    code: str
    directives: list[str]

    def directive(self, name: str) -> str | None:
        """The argument of the directive `name`, or None if the block does not have it."""
        for directive in self.directives:
            word, _, argument = directive.partition(" ")
            if word == name:
                return argument
        return None


def files(*suffixes: str) -> Iterator[Path]:
    """The repository's files with these suffixes. Does not need git."""
    for folder, folders, names in os.walk(REPOSITORY):
        ignored = (".", "build", "flotilla-data") if folder == ROOT else ("node_modules",)
        folders[:] = sorted(name for name in folders if not name.startswith(ignored))
        yield from (Path(folder, name) for name in sorted(names) if name.endswith(suffixes))


def is_generated(page: Path) -> bool:
    return page.read_text().startswith("<!-- Generated")


def manual_pages() -> list[Path]:
    """The pages in docs/, except those for contributors."""
    pages = sorted((REPOSITORY / "docs").rglob("*.md"))
    return [page for page in pages if page.name not in ("source.md", "testing.md")]


def user_pages() -> list[Path]:
    """The README and the handwritten pages of the manual."""
    return [REPOSITORY / "README.md", *(page for page in manual_pages() if not is_generated(page))]


def blocks(page: Path) -> list[Block]:
    found, section, directives = [], "", []
    for match in ELEMENT.finditer(page.read_text()):
        if match["heading"]:
            section = match["heading"]
        elif match["directive"]:
            directives.append(match["directive"])
        else:
            code = textwrap.dedent(match["code"])
            found.append(Block(section, match["language"], code, directives))
            directives = []
    return found


def prose(page: Path) -> str:
    """The page without its fenced code blocks."""
    return re.sub(FENCE, "", page.read_text(), flags=re.MULTILINE | re.DOTALL)


def anchors(page: Path) -> set[str]:
    """The anchors that GitHub gives the page's headings."""
    found: set[str] = set()
    for heading in re.findall(HEADING, prose(page), re.MULTILINE):
        slug = re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-")
        anchor, repeats = slug, 0
        while anchor in found:
            repeats += 1
            anchor = f"{slug}-{repeats}"
        found.add(anchor)
    return found
