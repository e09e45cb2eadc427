"""A cluster that the console's tests share, and headless Chromium."""

import shutil

import pytest
from console_cluster import ConsoleCluster
from console_page import PATIENCE_MS, Console
from playwright.sync_api import expect, sync_playwright
from schema_registry import Registry


@pytest.fixture(scope="session")
def registry():
    with Registry() as server:
        yield server


@pytest.fixture(scope="session")
def cluster(build, first_port, registry):
    with ConsoleCluster(build, first_port + 200, *registry.settings) as started:
        yield started


# Not for the session: while Playwright runs, other tests cannot start an asyncio loop.
@pytest.fixture(scope="module")
def browser():
    programs = ("chromium-headless-shell", "chromium", "chromium-browser")  # the lightest first
    path = next(filter(None, map(shutil.which, programs)), None)
    assert path, "Chromium is not installed; run `make deps-foreign`"
    expect.set_options(timeout=PATIENCE_MS)
    rules = "MAP localhost 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"
    loopback_only = f"--host-resolver-rules={rules}"
    with sync_playwright() as playwright:
        yield playwright.chromium.launch(
            executable_path=path, args=["--disable-gpu", loopback_only]
        )


@pytest.fixture
def visitor(browser, cluster):
    """Not logged in. Script errors, policy violations and outside requests fail the test."""
    console = Console(browser, cluster.url())
    yield console
    console.page.context.close()
    assert console.problems == []


@pytest.fixture
def console(visitor):
    """Logged in as a super user."""
    visitor.log_in("admin")
    return visitor
