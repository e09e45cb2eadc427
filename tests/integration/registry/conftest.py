"""One cluster for all tests of the registry.

A test uses its own subjects and topics, changes no global setting, and leaves all brokers running.
"""

import contextlib
import itertools

import pytest
from registry_cluster import RegistryCluster
from registry_site import RegistrySite


@pytest.fixture(scope="session")
def cluster(build, first_port):
    with RegistryCluster(build, 3, first_port + 1200) as brokers:
        yield brokers


@pytest.fixture
def registry(cluster):
    with cluster.registry() as http:
        yield http


@pytest.fixture
def new_site(build, port):
    """new_site("key=value", ...) starts a cluster of the test's own."""
    ports = itertools.count(port, 10)
    with contextlib.ExitStack() as stack:
        yield lambda *settings: stack.enter_context(RegistrySite(build, next(ports), *settings))
