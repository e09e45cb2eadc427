"""One cluster for each test module of this folder."""

import pytest
from harness import free_ports
from members import TOLERATE_STALLS, Members


@pytest.fixture(scope="module")
def cluster(build, first_port):
    """Three brokers with two shards. Everything is allowed until a resource gets an ACL."""
    brokers = Members(
        build,
        3,
        free_ports(first_port, 40),
        [
            "shards=2",
            TOLERATE_STALLS,
            "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "allow.everyone.if.no.acl.found=true",
        ],
    )
    try:
        brokers.start()
        yield brokers
    finally:
        brokers.close(failed=True)
