"""The clusters of the tiered storage tests."""

import contextlib

import pytest
from tier_cluster import TierCluster


@pytest.fixture
def tier_cluster(build, port):
    """tier_cluster(n, "key=value", ...) starts an empty cluster with a directory store."""
    ports = iter(range(port, port + 100, 10))
    with contextlib.ExitStack() as stack:
        yield lambda n, *settings, **options: stack.enter_context(
            TierCluster(build, n, next(ports), settings, **options)
        )
