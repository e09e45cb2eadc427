"""Today's topic commands against a broker from before undelete and cluster links."""

import os
import shlex
import subprocess

import pytest
from harness import ROOT
from members import Members
from release import release


@pytest.mark.slow
@pytest.mark.parametrize("version", ["0.1", "0.2"])
def test_topic_commands_send_only_what_the_broker_knows(build, flotilla, port, version):
    cluster = Members(release(os.path.relpath(build, ROOT), version), 1, port)

    def topic(line, status=0):
        command = [flotilla, "topic", *shlex.split(line), "-b", cluster.bootstrap, "--wait", "120"]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        assert done.returncode == status, done.stderr
        return done.stdout + done.stderr

    try:
        cluster.start()
        for options in "", "--now":
            topic("create orders")
            assert "PARTITION" in topic("describe orders")
            assert "orders" in topic("list")
            assert "orders deleted" in topic(f"delete orders --yes {options}")
            topic(f"delete orders --yes {options}", 3)
        for line in "list --deleted", "undelete orders":
            assert "does not keep deleted topics" in topic(line, 1)
        assert "not offered" not in cluster.whole_log()
    finally:
        cluster.close(failed=True)
