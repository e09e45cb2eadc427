"""Fixtures for the tests that run real brokers."""

import os

import pytest
from harness import ROOT, free_ports
from members import Members


def pytest_addoption(parser):
    parser.addoption("--build", default="build", help="the folder that holds the binary")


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
    clusters = []

    def start(n=3, *settings):
        cluster = Members(build, n, port, settings)
        clusters.append(cluster)
        cluster.start()
        return cluster

    yield start
    for cluster in clusters:
        cluster.close(failed=True)  # pytest shows the broker logs only for a failed test
