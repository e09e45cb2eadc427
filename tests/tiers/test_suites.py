"""Lets pytest run the Python suites that have a driver of their own, one test for each."""

import subprocess
import sys

import pytest
from parts import PARTS, Tier
from run_tier import ROOT, count

SCRIPTS = ("{python} tests/harness/", "{python} tests/operations/")
SUITES = [
    pytest.param(part, id=part.name, marks=[pytest.mark.slow] if part.tier is Tier.ALL else [])
    for part in PARTS
    if part.command.startswith(SCRIPTS)
]


@pytest.mark.parametrize("part", SUITES)
def test_suite(part, build, port):
    command = part.command.format(python=sys.executable, build=build, port=port)
    done = subprocess.run(command, shell=True, cwd=ROOT, stdout=subprocess.PIPE, text=True)
    print(done.stdout)
    passed, failed = count(done.stdout, done.returncode)
    assert failed == 0, f"{failed} of {passed + failed} checks failed"
