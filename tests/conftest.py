"""Fixtures for the tests that run real brokers."""

import contextlib
import os

import crashes
import pytest
from harness import ROOT, free_ports
from members import Members


def pytest_addoption(parser):
    parser.addoption("--build", default="build", help="the folder that holds the binary")


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call():
    """A test fails if a broker crashed while it ran, or while its fixtures were stopped."""
    try:
        return (yield)
    finally:
        if crashed := crashes.take():
            pytest.fail(crashed, pytrace=False)


pytest_runtest_teardown = pytest_runtest_call


@pytest.fixture(scope="session")
def build(request):
    """The build folder, as an absolute path."""
    return os.path.join(ROOT, request.config.getoption("--build"))


@pytest.fixture(scope="session")
def flotilla(build):
    """The path of the binary under test."""
    return os.path.join(build, "flotilla")


@pytest.fixture(scope="session")
def first_port():
    """This run may use the 1,500 ports from here on."""
    return int(os.environ.get("FLOTILLA_TEST_PORT", 21000))


@pytest.fixture
def port(first_port):
    """The first of 40 consecutive free ports on 127.0.0.1."""
    return free_ports(first_port, 40)


@pytest.fixture
def start_cluster(build, port):
    """start_cluster(n, "key=value", ...) starts n brokers and stops them after the test."""
    with contextlib.ExitStack() as stack:
        yield lambda n=3, *settings: stack.enter_context(Members(build, n, port, settings))
