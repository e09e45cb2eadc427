"""Fixtures for the tests that start nodes as the container image does."""

import pytest
from containers import Containers


@pytest.fixture
def containers(flotilla, tmp_path, port):
    nodes = Containers(flotilla, tmp_path, port)
    yield nodes
    nodes.close()
