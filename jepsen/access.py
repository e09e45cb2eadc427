"""Roles and console sessions in a chaos run.

People log in at one broker and use their session at all. One role gains and loses a group
throughout. No broker may allow a person whom no state of the roles allows, and none may deny or
log out a person whom every state allows. After the faults, all must agree with the last change."""

import collections
import contextlib
import http.client
import json
import random
import sys
import threading
import time
from pathlib import Path
from urllib.parse import urlencode

from cluster import PORT, Broker, Cluster
from world import CLIENTS, address

TESTS = Path(__file__).resolve().parents[1] / "tests" / "integration"
sys.path += [str(TESTS), str(TESTS / "rest")]
from oidc_mock import CLIENT_ID, CLIENT_SECRET, MockProvider  # noqa: E402
from stores import Authority  # noqa: E402

HTTP_PORT, SASL_PORT = 8080, 9095
CONSOLE = "https://console.example"
AGREE_S = 60
# The groups of each person, and the right answer. None: it changes.
PEOPLE = {
    "member": (["Staff"], True),
    "outsider": (["Other"], False),
    "banned": (["Staff", "Temporary", "Banned"], False),
    "temporary": (["Temporary"], None),
}
SETUP = [
    "acl allow Role:readers read topic:steady",
    "acl deny Role:banned all topic:steady",
    "role add banned Group:Banned --yes",
    "role add readers Group:Staff --yes",
    "role add unused Group:Temporary --yes",  # a session keeps only the groups that a role names
]
UNREACHABLE = OSError, http.client.HTTPException


def request(
    number: int, method: str, path: str, cookie: str = ""
) -> tuple[int, dict[str, str], bytes]:
    """Returns the status, the cookies that it sets, and the body."""
    headers = {"Cookie": cookie, "Content-Type": "application/json"}
    with contextlib.closing(http.client.HTTPConnection(address(number), HTTP_PORT, 2)) as link:
        link.request(method, f"/v1{path}", "{}" if method == "POST" else None, headers)
        response = link.getresponse()
        pairs = [line.partition(";")[0] for line in response.headers.get_all("Set-Cookie", [])]
        return response.status, {pair.partition("=")[0]: pair for pair in pairs}, response.read()


class Access:
    def __init__(self, cluster: Cluster, rng: random.Random) -> None:
        """Call this before the brokers start."""
        self.cluster, self.rng = cluster, rng
        self.sessions: dict[str, list[str]] = {person: [] for person in PEOPLE}
        self.counts: collections.Counter[str] = collections.Counter()
        self.problems: set[str] = set()
        authority = Authority(Path(cluster.run_dir))
        self.provider = MockProvider(Path(cluster.run_dir), authority, CLIENTS)
        cluster.settings |= {
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:ANONYMOUS",
            "sasl.enabled.mechanisms": "SCRAM-SHA-256",
            "console.url": CONSOLE,
            "console.oidc.issuer": f"{self.provider.url}/realm",
            "console.oidc.client.id": CLIENT_ID,
            "console.oidc.client.secret": CLIENT_SECRET,
            "console.oidc.ssl.truststore.location": authority.pem,
            "console.oidc.session.lifetime.ms": 86400000,
        }
        cluster.settings_of = self.listeners
        for broker in cluster.brokers:
            broker.configure()

    @staticmethod
    def listeners(broker: Broker) -> dict[str, str]:
        host = address(broker.number)
        return {
            "listeners": f"PLAINTEXT://{host}:{PORT},SASL_PLAINTEXT://{host}:{SASL_PORT}",
            "http.listener": f"{host}:{HTTP_PORT}",
        }

    def any_broker(self) -> int:
        return self.rng.choice(self.cluster.brokers).number

    def log_in(self, person: str) -> None:
        """The login begins at one broker and ends at another. A fault may fail it."""
        with contextlib.suppress(*UNREACHABLE):
            status, cookies, body = request(self.any_broker(), "POST", "/session/oidc")
            if status != 200:
                return
            url = json.loads(body)["url"]
            query = urlencode(self.provider.authorize(url, sub=person, groups=PEOPLE[person][0]))
            path = f"/session/oidc/callback?{query}"
            _, cookies, _ = request(self.any_broker(), "GET", path, "; ".join(cookies.values()))
            if "flotilla_session" in cookies:
                self.sessions[person].append(cookies["flotilla_session"])
                self.counts["logins"] += 1

    def may_read(self, number: int, person: str) -> bool | None:
        """None: the broker is unavailable."""
        session = self.rng.choice(self.sessions[person])
        try:
            status, _, _ = request(number, "GET", "/topics/steady", session)
        except UNREACHABLE:
            return None
        if status == 401:
            self.report(f"broker {number} has ended a session of {person}")
        return {200: True, 403: False}.get(status)

    def report(self, problem: str) -> None:
        if problem not in self.problems:
            self.problems.add(problem)
            self.cluster.problem(f"{problem}, first at {self.cluster.elapsed():.1f} s")

    def prepare(self) -> None:
        for line in SETUP:
            self.cluster.insist(*line.split())
        until = time.monotonic() + AGREE_S
        for person, sessions in self.sessions.items():
            while not sessions and time.monotonic() < until:
                self.log_in(person)
        self.await_agreement(is_member=False)

    def change_members(self, stopping: threading.Event) -> None:
        while not stopping.wait(0.5):
            verb = self.rng.choice(["add", "remove"])
            line = f"role {verb} readers Group:Temporary --yes --wait 2"
            self.counts["changes"] += self.cluster.tool(*line.split()) == 0

    def use_sessions(self, stopping: threading.Event) -> None:
        while not stopping.wait(0.05):
            person, number = self.rng.choice(list(PEOPLE)), self.any_broker()
            if self.rng.random() < 0.05:
                self.log_in(person)
            allowed, right = self.may_read(number, person), PEOPLE[person][1]
            self.counts["decisions"] += allowed is not None
            if None not in (allowed, right) and allowed != right:
                self.report(f"broker {number} has {'allowed' if allowed else 'denied'} {person}")

    def await_agreement(self, is_member: bool) -> None:
        until = time.monotonic() + AGREE_S
        for broker in filter(Broker.alive, self.cluster.brokers):
            for person, (_, right) in PEOPLE.items():
                expected = is_member if right is None else right
                while self.may_read(broker.number, person) != expected:
                    if time.monotonic() > until:
                        self.report(f"broker {broker.number} does not decide right for {person}")
                        break
                    time.sleep(0.2)

    def check(self) -> None:
        """Call this after the faults."""
        for verb in "add", "remove":
            self.cluster.insist(*f"role {verb} readers Group:Temporary --yes".split())
            self.await_agreement(is_member=verb == "add")
        counts = self.counts
        self.cluster.remark(
            f"{counts['logins']} logins, {counts['changes']} changes of a role"
            f" and {counts['decisions']} access decisions"
        )
        if counts["logins"] <= len(PEOPLE) or not counts["changes"] or not counts["decisions"]:
            self.report("the run has not exercised roles and sessions")
