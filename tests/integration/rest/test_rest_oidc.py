"""The console's single sign-on, with a mock provider and without a browser."""

import signal
import time
from http.cookies import SimpleCookie
from urllib.parse import parse_qs, urlsplit

import pytest
from command_line import tool
from harness import capture, comes_to, run, until
from oidc_mock import CLIENT_ID, CLIENT_SECRET, MockProvider
from rest_cluster import create, error_event, follow, ok
from stores import Authority
from test_rest_security import AUTHORIZER, two_listeners

ORIGIN = "https://console.example"
CONSOLE = f"{ORIGIN}/kafka"
SESSION = "flotilla_session"
TOPIC, USER, LITERAL, ALL, DENY, ALLOW = 2, 7, 3, 2, 2, 3


@pytest.fixture(scope="module")
def provider(tmp_path_factory):
    folder = tmp_path_factory.mktemp("provider")
    authority = Authority(folder)
    server = MockProvider(folder, authority)
    (folder / "secret").write_text(f"value={CLIENT_SECRET}\n")
    server.settings = (
        f"console.url={CONSOLE}",
        f"console.oidc.issuer={server.url}/realm",
        f"console.oidc.client.id={CLIENT_ID}",
        "config.providers=file",
        "config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider",
        f"console.oidc.client.secret=${{file:{folder}/secret:value}}",
        f"console.oidc.ssl.truststore.location={authority.pem}",
    )
    yield server
    server.shutdown()


@pytest.fixture(scope="module")
def cluster(build, first_port, provider):
    settings = "sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512", *provider.settings
    with two_listeners(build, 2, first_port + 700, "SASL_PLAINTEXT", *settings) as started:
        started.call("user create root", stdin=b"pw")
        for port in started.http_ports:
            with started.client(ports=[port], auth=("root", "pw")) as http:
                comes_to(lambda: http.get("/console").status_code, lambda status: status == 200)
                comes_to(lambda: http.post("/session/oidc", json={}), lambda r: r.is_success)
        yield started
        log = started.whole_log()
        assert [secret for secret in provider.secrets if secret in log] == []


@pytest.fixture(scope="module")
def root(cluster):
    """Uses the broker that receives the callbacks, whose metadata is then current."""
    with cluster.client(ports=cluster.http_ports[1:], auth=("root", "pw")) as http:
        yield http


class Browser:
    """Behind a proxy that ends TLS. A login begins on one broker, and ends on the other."""

    def __init__(self, cluster, provider):
        self.cluster, self.provider = cluster, provider
        self.cookies = SimpleCookie()
        self.http = cluster.client(ports=cluster.http_ports[1:])

    def headers(self):
        return {"Cookie": "; ".join(f"{c.key}={c.value}" for c in self.cookies.values())}

    def send(self, method, path, node=2, headers=(), **options):
        url = f"http://127.0.0.1:{self.cluster.http_ports[node - 1]}/v1{path}"
        headers = {"Host": "console.example", **self.headers(), **dict(headers)}
        response = self.http.request(method, url, headers=headers, **options)
        self.http.cookies.clear()
        for line in response.headers.get_list("set-cookie"):
            self.cookies.pop(line.partition("=")[0], None)
            if "Max-Age=0" not in line:
                self.cookies.load(line)
        return response

    def begin(self, page="#/topics?q=a", origin=ORIGIN):
        return self.send("POST", "/session/oidc", 1, {"Origin": origin}, json={"return_to": page})

    def authorize(self, page="#/topics?q=a", **claims):
        return self.provider.authorize(ok(self.begin(page))["url"], **claims)

    def call_back(self, parameters):
        """Returns the rest of the redirect after the console's URL."""
        site = {"Sec-Fetch-Site": "cross-site"}
        response = self.send("GET", "/session/oidc/callback", 2, site, params=parameters)
        assert ok(response, 303) is None
        assert response.headers["location"].startswith(f"{CONSOLE}/")
        return response.headers["location"].removeprefix(f"{CONSOLE}/")

    def log_in(self, **claims):
        assert self.call_back(self.authorize(**claims)) == "#/topics?q=a"

    def session(self, node=2):
        return ok(self.send("GET", "/session", node))

    def comes_to(self, path, status):
        comes_to(lambda: self.send("GET", path).status_code, lambda seen: seen == status)

    def assert_denied(self, parameters, kind, reason):
        def logged():
            return self.cluster.log(2).count(reason)

        def attempt():
            page = self.call_back(parameters())
            assert page.startswith(f"?login_error={kind}#/")
            assert SESSION not in self.cookies
            return logged() > before

        # The broker logs only a few failures in each second.
        before = logged()
        until(attempt, lambda: self.cluster.log(2)[-1000:], pause=0.3)


@pytest.fixture
def browser(cluster, provider):
    browser = Browser(cluster, provider)
    with browser.http:
        yield browser


def acl(resource, name, principal, permission=ALLOW):
    return {"resource_type": resource, "resource_name": name, "principal": principal} | {
        "resource_pattern_type": LITERAL,
        "host": "*",
        "operation": ALL,
        "permission_type": permission,
    }


def member(role, group):
    return acl(USER, f"Role:{role}", f"Group:{group}")


def add(root, *acls):
    response = ok(root.post("/admin/create_acls", json={"creations": acls}))
    assert "error" not in response["results"][0], response


def test_a_login_is_valid_on_every_broker(browser):
    assert browser.session()["oidc_enabled"]
    ok(browser.send("GET", "/topics"), 401)
    query = parse_qs(urlsplit(ok(browser.begin())["url"]).query)
    assert query["redirect_uri"] == [f"{CONSOLE}/v1/session/oidc/callback"]
    (login,) = browser.cookies.values()
    assert (login["path"], login["samesite"]) == ("/kafka/v1/session/oidc", "Lax")
    assert (login["secure"], login["httponly"]) == (True, True)
    browser.cookies.clear()

    browser.log_in(name="Ann Lee")
    (cookie,) = browser.cookies.values()
    assert (cookie["samesite"], cookie["secure"], cookie["httponly"]) == ("Strict", True, True)
    for node in 1, 2:
        session = browser.session(node)
        assert (session["user"], session["method"]) == ("oidc:ann", "oidc")
        assert session["display_name"] == "Ann Lee"
        assert 3000 < session["expires_ms"] / 1000 - time.time() <= 3600
    ok(browser.send("DELETE", "/session"), 204)
    assert (browser.session()["user"], browser.session()["oidc_session_ended"]) == (None, False)


def test_the_session_cookie_has_the_path_that_its_client_uses(browser):
    browser.log_in()
    assert browser.cookies[SESSION]["path"] == "/kafka"
    password = {"username": "root", "password": "pw"}
    for headers, path in ({"Origin": ORIGIN}, "/kafka"), ({}, "/"):
        ok(browser.send("POST", "/session", headers=headers, json=password))
        assert browser.cookies[SESSION]["path"] == path
    logout = browser.send("DELETE", "/session", headers={"Origin": ORIGIN})
    removed = [SimpleCookie(line)[SESSION] for line in logout.headers.get_list("set-cookie")]
    assert [(c["path"], c["max-age"]) for c in removed] == [("/kafka", "0"), ("/", "0")]


def test_groups_come_from_user_info_if_the_token_has_none(browser, provider, root, monkeypatch):
    add(root, member("from-info", "info"), member("from-token", "token"))
    monkeypatch.setattr(provider, "user_info", (200, {"sub": "ann", "groups": ["info"]}))
    browser.log_in()
    assert browser.session()["roles"] == ["from-info"]
    browser.log_in(groups=["token"])
    assert browser.session()["roles"] == ["from-token"]


@pytest.mark.parametrize(
    ("response", "kind", "reason"),
    [
        ((200, {"sub": "bob", "groups": ["info"]}), "rejected", "another subject"),
        ((200, {"sub": "ann", "groups": [1]}), "rejected", "not a string or a list"),
        ((503, {}), "unavailable", "UserInfo endpoint failed"),
        ((429, {}), "unavailable", "UserInfo endpoint failed"),
    ],
)
def test_unknown_groups_deny_the_login(browser, provider, monkeypatch, response, kind, reason):
    monkeypatch.setattr(provider, "user_info", response)
    browser.assert_denied(browser.authorize, kind, reason)


def test_a_person_named_like_a_super_user_gets_nothing(browser):
    browser.log_in(sub="root")
    assert browser.session()["user"] == "oidc:root"
    ok(browser.send("POST", "/topics", json={"name": "mine"}), 403)


@pytest.mark.parametrize(
    ("claims", "reason"),
    [
        ({"nonce": "other"}, "nonce is not"),
        ({"iss": "https://other.example"}, "issuer is not"),
        ({"aud": "other"}, "audience is not"),
        ({"azp": "other"}, "azp is not"),
        ({"alg": "none"}, "the token's signature"),
        ({"iat": 1, "exp": 2}, "has expired"),
        ({"iat": 2**33, "exp": 2**34}, "check the clocks"),
        ({"_claim_names": {"groups": "src1"}}, "left the groups out"),
    ],
)
def test_a_wrong_token_is_denied(browser, claims, reason):
    browser.assert_denied(lambda: browser.authorize(**claims), "rejected", reason)


@pytest.mark.parametrize(
    ("changes", "kind", "reason"),
    [
        ({"state": "other"}, "state", "state matches no"),
        ({"iss": "https://other.example"}, "rejected", "callback's iss"),
        ({"error": "access_denied"}, "denied", "returned access_denied"),
    ],
)
def test_a_wrong_callback_does_not_reach_the_provider(browser, provider, changes, kind, reason):
    before = provider.token_requests
    browser.assert_denied(lambda: browser.authorize() | changes, kind, reason)
    assert provider.token_requests == before


def test_a_code_works_once_and_only_for_its_login(browser):
    parameters = browser.authorize()
    before = SimpleCookie(browser.cookies)
    assert "login_error" not in browser.call_back(parameters)
    del browser.cookies[SESSION]
    assert "login_error=state" in browser.call_back(parameters)
    browser.cookies = before
    assert "login_error=rejected" in browser.call_back(parameters)
    browser.assert_denied(
        lambda: browser.authorize() | {"code": browser.authorize()["code"]},
        "rejected",
        "invalid_grant",
    )


@pytest.mark.parametrize(
    "page",
    ["//evil.example", "/\\evil.example", "https://evil.example", "../x", "", "#/\r\nA: b"]
    + [pytest.param("#/" + "x" * 1023, id="long")],
)
def test_the_return_address_is_a_page_of_the_console(browser, page):
    assert "return_to" in ok(browser.begin(page), 400)["message"]
    assert not browser.cookies


def test_a_login_begins_only_at_the_console_url(browser, cluster):
    ok(browser.begin(origin="https://evil.example"), 403)
    assert CONSOLE in ok(browser.begin(origin="http://console.example"), 400)["message"]


def test_tabs_log_in_at_once_and_abandoned_logins_do_not_pile_up(browser):
    logins = [browser.authorize(f"#/{i}") for i in range(6)]
    assert len(browser.cookies) == 4
    assert [browser.call_back(logins[i]) for i in (4, 5, 2)] == ["#/4", "#/5", "#/2"]


def test_changed_cookies_are_denied(browser):
    def spoil(cookie):
        value = cookie.value[:20] + ("B" if cookie.value[20] == "A" else "A") + cookie.value[21:]
        cookie.set(cookie.key, value, value)

    parameters = browser.authorize()
    spoil(*browser.cookies.values())
    assert "login_error=state" in browser.call_back(parameters)
    browser.log_in()
    spoil(browser.cookies[SESSION])
    ok(browser.send("GET", "/topics"), 401)
    assert not browser.session()["oidc_session_ended"]


def test_300_groups_and_a_role_that_denies_one_of_them_later(cluster, browser, root):
    records = create(root, "orders", 2)
    add(root, acl(TOPIC, "orders", "Role:readers"), acl(TOPIC, "orders", "Role:barred", DENY))
    add(root, member("readers", "team-299"))
    groups = [f"team-{i}" for i in range(300)]
    browser.log_in(groups=groups)
    assert len(browser.cookies[SESSION].value) < 500
    browser.comes_to(records, 200)
    assert browser.session()["roles"] == ["readers"]

    add(root, member("barred", "other people"))
    ok(browser.send("GET", records))
    with follow(browser.http, records, headers=browser.headers()) as events:
        add(root, member("barred", "team-5"))
        browser.comes_to(records, 401)
        ok(root.post(records, json={"records": [{"value": 1}]}))
        assert error_event(events) == "UNAUTHORIZED"
    assert browser.session()["oidc_session_ended"]
    browser.log_in(groups=groups)
    browser.comes_to(records, 403)
    assert "changed since the login" not in cluster.whole_log()  # no failed login

    # Removing a member needs no new login.
    for group, status in ("team-5", 200), ("team-299", 403):
        match = {"resource_type_filter": USER, "pattern_type_filter": LITERAL}
        match |= {"resource_name_filter": None, "host_filter": None, "operation": ALL}
        match |= {"principal_filter": f"Group:{group}", "permission_type": ALLOW}
        ok(root.post("/admin/delete_acls", json={"filters": [match]}))
        browser.comes_to(records, status)


def test_named_groups_that_do_not_fit_deny_the_login(browser, root):
    groups = [f"{i:036}" for i in range(80)]
    add(root, *(member("many", group) for group in groups))
    browser.log_in(groups=groups[:65], sub="s" * 43, name="n" * 40)
    browser.cookies.clear()
    browser.assert_denied(lambda: browser.authorize(groups=groups), "groups", "than fit into")


def test_a_fork_and_each_new_secret_end_the_sessions(build, first_port, provider):
    settings = "sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512", *provider.settings
    with two_listeners(build, 1, first_port + 800, "SASL_PLAINTEXT", *settings) as cluster:
        cluster.call("user create root", stdin=b"pw")
        cluster.http_ports *= 2  # a login ends on the second broker
        person, root = Browser(cluster, provider), Browser(cluster, provider)

        def users_after(*defines, fork=False):
            comes_to(lambda: person.begin().status_code, lambda status: status == 200)
            person.log_in()
            ok(root.send("POST", "/session", json={"username": "root", "password": "pw"}))
            cluster.end(1, signal.SIGTERM)
            if fork:
                data = f"log.dirs={cluster.path(1, 'data')}"
                run([cluster.binary, "cluster", "fork", "staging", "--yes", "-D", data])
            cluster.restart(1, *defines)
            cluster.wait_ready(1)
            return person.session()["user"], root.session()["user"]

        two = "http.session.secret=two"
        with person.http, root.http:
            assert users_after() == ("oidc:ann", "root")
            assert users_after(fork=True) == (None, None)
            assert users_after("http.session.secret=one") == (None, None)
            assert users_after(two) == (None, None)
            assert users_after(two, "console.oidc.client.secret=new") == (None, "root")


@pytest.mark.parametrize("flags", [[], ["--check"]])
@pytest.mark.parametrize(
    ("setting", "message"),
    [
        ("http.security.listener=PLAINTEXT", "would not require a login"),
        ("console.oidc.ssl.truststore.location=missing.pem", "certificate of the identity"),
    ],
)
def test_a_wrong_setting_is_an_error(flotilla, port, tmp_path, provider, flags, setting, message):
    lines = (
        f"node.id=1\nlog.dirs={tmp_path}/data\nshards=1\nadmin.listener=",
        f"listeners=PLAINTEXT://127.0.0.1:{port},SASL_PLAINTEXT://127.0.0.1:{port + 1}",
        f"peer.listener=127.0.0.1:{port + 2}\nhttp.listener=127.0.0.1:{port + 3}",
        f"sasl.enabled.mechanisms=SCRAM-SHA-256\n{AUTHORIZER}",
        *provider.settings,
    )
    (tmp_path / "server.properties").write_text("\n".join(lines))
    command = [flotilla, "server", "--config", tmp_path / "server.properties", "-D", setting]
    done = capture([*command, *flags], text=True, timeout=120)
    assert done.returncode > 0
    assert message in done.stderr
    assert CLIENT_SECRET not in done.stdout + done.stderr


def test_one_person_is_cut_off_under_both_names(cluster, root, browser):
    create(root, "leaving")
    add(root, acl(TOPIC, "leaving", "Role:staff"), member("staff", "Staff"))
    browser.log_in(sub="leaver", groups=["Staff"])
    browser.comes_to("/topics/leaving/records", 200)
    test = "acl test leaver read topic:leaving --group Staff"

    assert "user oidc:leaver" in tool(cluster, "acl deny leaver all topic:*").stderr
    done = tool(cluster, test)
    assert (done.returncode, "oidc:leaver, which is allowed" in done.stderr) == (1, True)
    assert "same person" not in tool(cluster, "acl deny oidc:leaver all topic:*").stderr
    assert "same person" not in tool(cluster, test).stderr
    browser.comes_to("/topics/leaving/records", 403)
