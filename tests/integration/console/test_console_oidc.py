"""Single sign-on in a browser, at npm's oidc-provider, with three brokers behind a proxy."""

import contextlib
import re

import pytest
from console_cluster import PASSWORD, ConsoleCluster, http
from console_page import Console
from harness import comes_to, free_ports
from oidc_site import Proxy, RealProvider
from playwright.sync_api import expect

pytestmark = pytest.mark.slow

BUTTON = "Log in with single sign-on"
SECRET = "a secret with + and %"
GROUP = "Group:a-department-with-a-long-name-{}"


class Site:
    def __init__(self, stack, browser, build, first_port, method, *settings):
        self.proxy = Proxy()
        stack.callback(self.proxy.shutdown)
        client = {
            "client_id": "flotilla",
            "token_endpoint_auth_method": method,
            "redirect_uris": [f"{self.proxy.url}/v1/session/oidc/callback"],
        }
        if method != "none":
            client["client_secret"] = SECRET
            settings += (
                f"console.oidc.client.secret={SECRET}",
                f"console.oidc.client.auth.method={method}",
            )
        self.provider = RealProvider(free_ports(first_port + 690, 1), client)
        stack.callback(self.provider.stop)
        settings += (
            f"console.url={self.proxy.url}",
            f"console.oidc.issuer={self.provider.url}",
            "console.oidc.client.id=flotilla",
        )
        # The brokers start while the provider is down.
        self.cluster = stack.enter_context(ConsoleCluster(build, first_port + 700, *settings))
        self.proxy.brokers = [self.cluster.address(node, 30) for node in (1, 2, 3)]
        self.console = Console(browser, self.proxy.url)
        self.page = self.console.page
        stack.callback(self.page.context.close)

    def start_provider(self):
        self.provider.start()
        for address in self.proxy.brokers:
            comes_to(lambda a=address: http(a, "/v1/session/oidc", {}).status, lambda s: s == 200)

    def allow(self, principal, resource_type, name):
        acl = {"resource_type": resource_type, "resource_name": name, "principal": principal}
        acl |= {"resource_pattern_type": 3, "host": "*", "operation": 2, "permission_type": 3}
        response = self.cluster.http("/v1/admin/create_acls", {"creations": [acl]})
        assert "error" not in response.body["results"][0], response.body

    def sign_in(self, name):
        """Fills in the provider's own pages."""
        self.page.locator("[name=login]").fill(name)
        self.page.locator("[name=password]").fill("any")
        self.page.get_by_role("button", name="Sign-in").click()
        self.page.get_by_role("button", name="Continue").click()

    def shows_user(self, text):
        expect(self.page.locator(".account")).to_contain_text(text)

    def log_out(self):
        with self.page.expect_event("load"):
            self.console.click("Log out", self.page)
        expect(self.console.button(BUTTON)).to_be_visible()

    def log_in_with_password(self):
        self.page.get_by_label("User name").fill("admin")
        self.page.get_by_label("Password").fill(PASSWORD)
        self.console.click("Log in")
        self.shows_user("admin")

    def wait_for_callbacks(self, n):
        comes_to(lambda: self.page.wait_for_timeout(1) or len(self.proxy.callbacks()), n.__le__)


@pytest.fixture
def start_site(browser, build, first_port):
    with contextlib.ExitStack() as stack:
        yield lambda *settings: Site(stack, browser, build, first_port, *settings)


def test_single_sign_on(start_site):
    site = start_site("client_secret_basic")
    console, page, cluster = site.console, site.page, site.cluster
    for topic in "billing", "payroll":
        cluster.topic(topic)
        site.allow(f"Role:{topic}", 2, topic)
    site.allow(GROUP.format(299), 7, "Role:billing")

    console.open("topics?filter=l")
    console.click(BUTTON)
    console.shows("The identity provider is unavailable")
    site.start_provider()
    console.click(BUTTON)
    page.get_by_role("link", name="Cancel").click()
    console.shows("did not complete the login")
    console.click(BUTTON)
    site.sign_in("admin")
    site.shows_user("Person adminoidc:admin")
    expect(console.rows).to_have_text([re.compile("^billing")])
    assert page.url == f"{site.proxy.url}/#/topics?filter=l"

    # A role names another of the person's groups, and the page repeats the login.
    site.allow(GROUP.format(7), 7, "Role:payroll")
    expect(console.rows).to_have_count(2)
    assert page.url == f"{site.proxy.url}/#/topics?filter=l"
    assert set(site.proxy.callbacks()) == set(site.proxy.brokers)

    # After a logout no tab logs in again, although the provider still has its session.
    other = page.context.new_page()
    other.goto(page.url)
    expect(other.locator("main tbody tr")).to_have_count(2)
    before = len(site.proxy.callbacks())
    site.log_out()
    expect(other.get_by_role("button", name=BUTTON)).to_be_visible()
    other.wait_for_load_state("networkidle")
    assert len(site.proxy.callbacks()) == before
    other.close()

    # The provider has a new key, and a broker dies during the login.
    site.provider.stop()
    site.provider.start()
    console.click(BUTTON)
    page.locator("[name=login]").wait_for()
    began_on = [address for _, path, address in site.proxy.requests if path.endswith("/oidc")][-1]
    dead = 1 + site.proxy.brokers.index(began_on)
    cluster.end(dead)
    site.sign_in("bob")
    site.shows_user("oidc:bob")
    expect(console.rows).to_have_count(2)

    site.provider.stop()
    page.reload()
    site.shows_user("oidc:bob")
    site.log_out()
    site.log_in_with_password()
    assert SECRET not in cluster.whole_log()
    assert [p for p in console.problems if not p.startswith("outside request")] == []


@pytest.mark.parametrize("method", ["client_secret_post", "none"])
def test_short_sessions_do_not_loop(start_site, method):
    site = start_site(method, "console.oidc.session.lifetime.ms=1000")
    site.start_provider()
    site.console.open("topics")
    site.console.click(BUTTON)
    site.sign_in("ann")
    site.wait_for_callbacks(4)
    site.console.shows("Your session has ended")
    site.page.wait_for_load_state("networkidle")
    assert len(site.proxy.callbacks()) == 4
    assert site.cluster.whole_log().count('single sign-on" user=oidc:ann') == 4

    # A renewal finds the provider down. Back at the console, a password works.
    site.provider.stop()
    site.page.evaluate("sessionStorage.clear()")
    with site.page.expect_event("requestfailed", lambda r: r.url.startswith(site.provider.url)):
        site.page.evaluate("location.reload()")
    site.page.wait_for_url(lambda url: not url.startswith(site.proxy.url), wait_until="commit")
    site.console.open("topics")
    site.log_in_with_password()
