"""The page on the source layout and the folders' READMEs match the source tree."""

import re

from manual import REPOSITORY, blocks, files, prose

LAYERS = (
    "tools monitoring http registry net link client broker coordinator partition metadata raft "
    "auth config base"
).split()


def diagram():
    """The folders in the first diagram of "Source layout", such as {"raft", "raft/log"}."""
    page = (REPOSITORY / "docs/source.md").read_text()
    text = page.split("```")[1]
    found, layer_of_column = set(), {}
    for line in text.splitlines():
        for cell in re.finditer(r"\| ( *)([^|+]*)", line):
            names = re.findall(r"(\w+)/", cell[2])
            if names and not cell[1]:
                layer_of_column[cell.start()] = names.pop(0)
                found.add(layer_of_column[cell.start()])
            found.update(f"{layer_of_column[cell.start()]}/{name}" for name in names)
    return found


def test_diagram_shows_every_folder():
    folders = set(LAYERS)
    for file in files(".c", ".h", ".schema"):
        parts = file.relative_to(REPOSITORY).parts[:-1]
        if parts[0] in LAYERS:
            folders.add("/".join(parts[:2]))
    assert diagram() == folders - {"tools/portable"}


def test_source_files_named_in_pages_exist():
    path = re.compile(rf"(?<![\w/.-])(?:{'|'.join(LAYERS)}|tests)/[\w/]+\.(?:c|h|py)\b")
    missing = [
        (str(page.relative_to(REPOSITORY)), name)
        for page in files(".md")
        for name in path.findall(page.read_text())
        if not (REPOSITORY / name).exists() and not (page.parent / name).exists()
    ]
    assert missing == []


def conflicts_in_source():
    """{job: (what it does, what it waits for, whether it ever stops waiting for a peer)}"""
    source = (REPOSITORY / "partition/files/conflicts.c").read_text()
    writers = re.search(r"WRITERS = ([^,]+),", source)[1]

    def accesses(text):
        return set(re.findall("[a-z]+", text.replace("WRITERS", writers).lower()))

    rows = re.findall(r"^ +ROW\((\w+),([^,]+),([^,)]+)([^)]*)\)", source, re.MULTILINE)
    return {
        job: (accesses(does), accesses(waits), ".yields" in rest) for job, does, waits, rest in rows
    }


def conflicts_in_readme():
    def accesses(cell):
        return set(re.findall("[a-z]+", cell.replace("another job's", "")))

    page = (REPOSITORY / "partition/README.md").read_text()
    table = page.split("| Does | Waits for |\n")[1].split("\n\n")[0]
    rows = [row.split("|")[1:-1] for row in table.splitlines()[1:]]
    return {
        job: (accesses(does), accesses(waits), "send\\*" in waits)
        for jobs, _, does, waits in rows
        for job in re.findall(r"\w+", jobs)
    }


def test_the_table_of_file_conflicts_matches_the_source():
    header = (REPOSITORY / "partition/files/conflicts.h").read_text()
    assert set(conflicts_in_source()) == set(re.findall(r"^ +JOB_(\w+),", header, re.MULTILINE))
    assert conflicts_in_readme() == conflicts_in_source()


def broken_tables(text):
    """The first lines of the tables that lack a header, or whose rows differ in width."""
    for table in re.findall(r"(?:^ *\|.*\n)+", text, re.MULTILINE):
        rows = table.splitlines()
        rules = [i for i, row in enumerate(rows) if re.fullmatch(r"[ |:-]*---[ |:-]*", row)]
        if rules != [1] or len({len(re.findall(r"(?<!\\)\|", row)) for row in rows}) > 1:
            yield rows[0]


def test_tables_are_well_formed():
    examples = "| a\\|b |\n| --- |\n\n| c |\n| d |\n| --- |\n\n| e | f |\n| --- |\n"
    assert list(broken_tables(examples)) == ["| c |", "| e | f |"]
    assert [(str(page), row) for page in files(".md") for row in broken_tables(prose(page))] == []


def test_contributing_shows_a_real_test():
    page = REPOSITORY / "CONTRIBUTING.md"
    (example,) = (block.code for block in blocks(page) if block.language == "python")
    assert example == (REPOSITORY / "tests/integration/test_quick_start.py").read_text()
