"""Random sequences of operations on two linked clusters, compared with a model. See README.md."""

import multiprocessing
import os
import queue
from collections import Counter
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor

import pytest
from harness import die_with_parent
from lifecycle_sequence import PORTS, run_sequence

FIRST = int(os.environ.get("LIFECYCLE_SEED", "1"))
SEEDS = range(FIRST, FIRST + int(os.environ.get("LIFECYCLE_N", "6")))
JOBS = min(4 * os.cpu_count(), 16)  # a sequence mostly waits


@pytest.fixture(scope="module")
def sequences(request, build, first_port):
    """Starts the sequences of all selected tests, and returns their futures by seed."""
    ports = queue.SimpleQueue()
    for job in range(JOBS):
        ports.put(first_port + 800 + job * PORTS)

    def run(seed):
        port = ports.get()
        try:
            return processes.submit(run_sequence, build, port, seed).result()
        finally:
            ports.put(port)

    tests = [item for item in request.session.items if "sequences" in item.fixturenames]
    seeds = [test.callspec.params["seed"] for test in tests]
    spawn = multiprocessing.get_context("spawn")
    with (
        ThreadPoolExecutor(JOBS) as threads,
        ProcessPoolExecutor(JOBS, spawn, die_with_parent) as processes,
    ):
        futures = {seed: threads.submit(run, seed) for seed in seeds}
        yield futures
        for future in futures.values():
            future.cancel()


@pytest.fixture(scope="module")
def totals():
    events = Counter()
    yield events
    print("\n" + ", ".join(f"{event} {count}" for event, count in sorted(events.items())))


@pytest.mark.parametrize("seed", SEEDS)
def test_sequence(sequences, totals, seed):
    events, transcript, failure = sequences[seed].result()
    totals.update(events)
    if failure:
        pytest.fail(f"{transcript}\n{failure}Repeat: make lifecycle SEED={seed} N=1", pytrace=False)
