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

    def allow(self, principal, resource_type, name, operation=2):
        acl = {"resource_type": resource_type, "resource_name": name, "principal": principal}
        acl |= {"resource_pattern_type": 3, "host": "*", "permission_type": 3}
        acl["operation"] = operation
        response = self.cluster.http("/v1/admin/create_acls", {"creations": [acl]})
        assert "error" not in response.body["results"][0], response.body

    def sign_in(self, name):
        """Fills in the provider's own pages."""
        self.page.locator("[name=login]").fill(name)
        self.page.locator("[name=password]").fill("any")
        self.page.get_by_role("button", name="Sign-in").click()
        self.page.get_by_role("button", name="Continue").click()

    def log_in(self, name):
        self.console.open("")
        self.console.click(BUTTON)
        self.sign_in(name)
        self.shows_user(f"oidc:{name}")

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

    # A renewal finds the provider down. The console stays, and a password works.
    site.provider.stop()
    site.page.evaluate("sessionStorage.clear()")
    site.page.reload()
    site.console.shows("The identity provider is unavailable")
    site.console.shows("If you have a password")
    site.log_in_with_password()


def test_a_logout_lets_another_person_log_in(start_site):
    site = start_site("none")
    site.start_provider()
    prompts = []
    site.page.on(
        "request", lambda r: "/auth?" in r.url and prompts.append("prompt=login" in r.url)
    )
    site.log_in("ann")
    site.log_out()
    site.console.click(BUTTON)
    site.page.get_by_role("link", name="Cancel").click()
    site.console.shows("did not complete the login")
    site.log_in("bob")

    # Neither a renewal nor a later login asks again.
    site.allow(GROUP.format(1), 7, "Role:new")
    site.console.shows("Your roles: new.")
    site.page.context.clear_cookies(name="flotilla_session")
    site.page.reload()
    site.console.click(BUTTON)
    site.shows_user("oidc:bob")
    assert prompts == [False, True, True, False, False]


def test_a_person_without_permissions_is_told_why(start_site):
    site = start_site("none")
    console, page = site.console, site.page
    site.cluster.topic("billing")
    site.start_provider()
    site.log_in("nobody")
    for path, title in ("", "Overview"), ("topics", "Topics"):
        console.open(path)
        expect(console.main.locator("h1")).to_have_text(title)
        console.shows("You have no permission to see anything in this cluster")
        for text in "You are the user oidc:nobody", "You have no roles", "ID token had no groups":
            console.shows(text)
        expect(console.main).not_to_contain_text(re.compile("No topics|to start|is healthy"))
    page.context.grant_permissions(["clipboard-read", "clipboard-write"])
    for place in console.main, page.locator(".account"):
        page.evaluate("navigator.clipboard.writeText('')")
        console.click("Copy the user name", place)
        comes_to(lambda: page.evaluate("navigator.clipboard.readText()"), "oidc:nobody".__eq__)

    site.allow("User:oidc:nobody", 4, "kafka-cluster")
    console.open("")
    console.shows("You have no permission to see any topics")
    expect(console.stat("Topics")).not_to_have_text("0")

    # The topic that the person may read does not exist yet.
    site.allow("User:oidc:nobody", 2, "future", operation=3)
    console.shows("No topics yet")

    for role in "a", "b":
        site.allow(GROUP.format(1), 7, f"Role:{role}")
    site.log_out()
    site.log_in("ann")
    console.shows("Your roles: a, b.")
    expect(console.main).not_to_contain_text("no groups")
    log = site.cluster.whole_log()
    assert re.search(r"user=oidc:nobody client=\S+ groups=0 roles=$", log, re.MULTILINE)
    assert re.search(r"user=oidc:ann client=\S+ groups=300 roles=a,b$", log, re.MULTILINE)


def test_the_end_of_a_session_keeps_the_input(start_site):
    site = start_site("none")
    console, page = site.console, site.page
    for topic in "billing", "draft":
        site.allow("User:oidc:ann", 2, topic)
    site.cluster.topic("billing")
    site.start_provider()
    site.log_in("ann")

    def end_session(group, place):
        site.allow(GROUP.format(group), 7, "Role:any")
        expect(place).to_contain_text("Your session has ended")

    def log_in_in_new_tab(place):
        with page.context.expect_page() as opened:
            place.get_by_role("link", name="Log in in a new tab").click()
        expect(opened.value.locator(".account")).to_contain_text("oidc:ann")
        page.bring_to_front()
        expect(place).not_to_contain_text("Your session has ended")
        return opened.value

    console.open("topics/billing/records")
    console.main.get_by_role("searchbox").fill("half a search")
    end_session(1, console.main)
    log_in_in_new_tab(console.main).close()
    expect(console.main.get_by_role("searchbox")).to_have_value("half a search")

    console.open("topics")
    console.click("Create topic")
    console.fill({"Name": "draft"})
    end_session(2, console.dialog)
    log_in_in_new_tab(console.dialog).close()
    console.confirm()
    expect(console.main.locator("h1")).to_have_text("draft")
    console.open("topics")

    # Without the dialog, the renewal goes ahead.
    console.click("Create topic")
    end_session(3, console.dialog)
    with page.expect_event("load"):
        console.click("Cancel", console.dialog)

    # A logout in another tab leaves nothing on the screen.
    console.click("Create topic")
    other = page.context.new_page()
    other.goto(page.url)
    console.click("Log out", other)
    expect(console.button(BUTTON)).to_be_visible()
    expect(console.dialog).to_have_count(0)
