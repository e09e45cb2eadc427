"""Fixtures for the tests that start nodes as the container image does."""

import signal

import pytest
from containers import Containers


@pytest.fixture
def containers(build, tmp_path, port):
    nodes = Containers(build, tmp_path, port)
    yield nodes
    nodes.cluster.stop(signal.SIGKILL)
    nodes.cluster.close(failed=True)
