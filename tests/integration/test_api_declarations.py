"""An incomplete or invalid declaration in net/schema stops the build, and says why."""

import re

import declarations
import pytest
from manual import REPOSITORY

VALID = (REPOSITORY / "net/schema/delete_records.schema").read_text()


def error_of(tmp_path, *texts):
    paths = [tmp_path / f"{number}.schema" for number in range(len(texts))]
    for path, text in zip(paths, texts, strict=True):
        path.write_text(text)
    with pytest.raises(SystemExit) as stopped:
        declarations.main(tmp_path, paths)
    assert str(stopped.value).startswith(f"{paths[-1]}: ")
    return str(stopped.value)


def replaced(keyword, lines):
    return re.sub(f"^{keyword} .*$", lines, VALID, flags=re.MULTILINE)


@pytest.mark.parametrize("keyword", ["now", "permission", "retry", "route", "console", "preview"])
def test_no_line_has_a_default(tmp_path, keyword):
    assert f"the `{keyword}` line is missing" in error_of(tmp_path, replaced(keyword, ""))


@pytest.mark.parametrize(
    ("lines", "message"),
    [
        ("permission erase on topic", "is invalid"),
        ("permission none\npermission delete on topic", "contradict"),
        ("permission delete on group", "needs a `permission` line for the topic"),
        ("retry read\nretry never", "contradict"),
        ("route leader", "needs the depth"),
        ("route group-coordinator\nroute every-broker", "needs `from version`"),
        ("console 9", "not a version"),
        ("preview none\npreview trim-topic of topic", "contradict"),
    ],
)
def test_invalid_lines_are_rejected(tmp_path, lines, message):
    assert message in error_of(tmp_path, replaced(lines.split()[0], lines))


def test_apis_agree_on_a_shared_preview(tmp_path):
    other = replaced("permission", "permission alter on topic")
    assert "a different subject or permission" in error_of(tmp_path, VALID, other)
