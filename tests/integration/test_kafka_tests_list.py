"""The list of Kafka's own tests excuses only the problems that it names."""

import sys
from pathlib import Path

import pytest

FOLDER = Path(__file__).parents[1] / "compat" / "kafka_tests"
sys.path.append(str(FOLDER))

from listed import Listed  # noqa: E402
from outcomes import describe  # noqa: E402

LISTED = Listed((FOLDER / "listed.txt").read_text())


def unequal(actual):
    expected = "Response(errorCode=25, errorMessage='Unknown member.', epoch=0)"
    return describe({"expected": expected, "actual": actual, "at": "SomeTest.java:1"})


OTHER_TEXT = unequal("Response(errorCode=25, errorMessage='No such member.', epoch=0)")
OTHER_CODE = unequal("Response(errorCode=22, errorMessage='No such member.', epoch=0)")


@pytest.mark.parametrize(("problems", "verdict"), [
    ([], "passed"),
    ([OTHER_TEXT], "wording"),
    ([OTHER_CODE], "failed"),
    ([OTHER_TEXT, "Internals: UnifiedLog.dir at SomeTest.java:2"], "internals"),
    ([OTHER_TEXT, "broker 1 crashed with status 134 at"], "failed"),
])  # fmt: skip
def test_every_problem_needs_an_entry(problems, verdict):
    assert LISTED.judge("SomeTest.testSomething", problems)[0] == verdict
