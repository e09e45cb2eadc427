"""Commands that prompt for a confirmation."""

import os
import pty
import subprocess
import time

import pytest
from command_line import wait_for_prompt

WAIT_SECONDS = 5


@pytest.mark.slow
def test_the_time_at_a_prompt_does_not_count_towards_the_timeout(start_cluster):
    cluster = start_cluster(1)
    cluster.call("user create alice", stdin=b"a-long-password\n")
    keyboard, terminal = pty.openpty()
    command = cluster.command(f"user delete alice --wait {WAIT_SECONDS}")
    with subprocess.Popen(command, stdin=terminal, stderr=subprocess.PIPE) as process:
        wait_for_prompt(process)
        time.sleep(WAIT_SECONDS)  # the operator thinks it over
        os.write(keyboard, b"y\n")
        errors = process.communicate(timeout=60)[1]
    os.close(keyboard)
    os.close(terminal)
    assert process.returncode == 0, errors
    assert cluster.ask("user list") == []


@pytest.mark.parametrize("kind", ["topic", "group"])
def test_a_deletion_names_what_it_deletes(start_cluster, kind):
    command = start_cluster(1).command(f"{kind} delete a b c d e f g")
    keyboard, terminal = pty.openpty()
    os.write(keyboard, b"n\n")
    done = subprocess.run(command, stdin=terminal, capture_output=True, timeout=60, check=False)
    os.close(keyboard)
    os.close(terminal)
    assert b": a, b, c, d, e and 2 more? [y/N]" in done.stderr
