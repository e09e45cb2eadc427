"""Links between pages, and references to the manual from code, lead somewhere."""

import re

from manual import REPOSITORY, anchors, files, manual_pages, prose


def fault(folder, target):
    """Why a link from a page in `folder` is broken, or None."""
    path, _, anchor = target.partition("#")
    file = folder / path
    if not file.exists():
        return "no such file"
    if anchor and (file.suffix != ".md" or anchor not in anchors(file)):
        return "no such heading"
    return None


def links(page):
    """The page's relative links. Links to other sites are not checked."""
    text = re.sub(r"`[^`\n]*`", "code", prose(page))
    for target in re.findall(r"(?<!\\)\]\(([^)\s]+)\)", text):
        if not re.match(r"[a-z]+:", target):
            yield page.name + target if target.startswith("#") else target


def broken_links(page):
    return [(target, why) for target in links(page) if (why := fault(page.parent, target))]


def test_broken_links_are_detected(tmp_path):
    page = tmp_path / "page.md"
    page.write_text(
        "# `a.b` and C\n```sh\n# comment\n```\n"
        "[ok](#ab-and-c) [code](#comment) [`file`](other.md) [web](https://example.com)\n"
    )
    assert broken_links(page) == [
        ("page.md#comment", "no such heading"),
        ("other.md", "no such file"),
    ]


def test_links_lead_to_files_and_headings():
    assert {str(page): broken for page in files(".md") if (broken := broken_links(page))} == {}


def test_pages_named_in_code_exist():
    broken = [
        (str(file), target, why)
        for file in files(".c", ".h", ".py", ".sh", ".mk", ".yaml", ".Debian", ".properties")
        for target in re.findall(r"docs/[\w/-]+\.md(?:#[\w-]+)?", file.read_text())
        if (why := fault(REPOSITORY, target))
    ]
    assert broken == []


def test_readme_links_to_every_page():
    linked = {REPOSITORY / link.partition("#")[0] for link in links(REPOSITORY / "README.md")}
    assert set((REPOSITORY / "docs").rglob("*.md")) - linked == set()


def source_links(page, targets):
    """The links that lead into a source folder. An operator uses the files in deploy/ as they
    are, so only its READMEs count as source."""
    for target in targets:
        file = (page.parent / target.partition("#")[0]).resolve()
        folder = file.relative_to(REPOSITORY.resolve()).parts[0]
        is_deployed = folder == "deploy" and file.is_file() and file.suffix != ".md"
        is_top_level = file.is_file() and file.name == folder
        if folder != "docs" and not is_deployed and not is_top_level:
            yield target


def test_links_into_source_folders_are_detected():
    allowed = ["sizing.md#disk", "examples/worker.py", "../CHANGELOG.md", "../deploy/compose.yaml"]
    source = ["../base/README.md#kernel-tls", "../base/err.h", "../base", "../deploy/README.md"]
    assert list(source_links(REPOSITORY / "docs/install.md", allowed + source)) == source


def test_operators_need_no_source_folder():
    pages = [REPOSITORY / name for name in ("README.md", "CHANGELOG.md", "SECURITY.md")]
    found = [
        (page.name, target)
        for page in pages + manual_pages()
        for target in source_links(page, links(page))
    ]
    assert found == [], "move what an operator needs into docs/"
