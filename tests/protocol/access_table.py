#!/usr/bin/env python3
"""What clients without a right are answered: every API, asked by users who each
have one right, a few, or all but one, answers as Apache Kafka 4.3.1 with its own authorizer,
or differs in a way that access_differences.json explains.

  access_table.py [--build DIR]             against a broker of ours
  access_table.py --peer kafka [--write]    against Kafka: checks that it still
                                            answers what is kept, or keeps it
  access_table.py --roles                   the same answers when each user's ACLs belong to
                                            a role, which has a group of its token as a member
  access_table.py --show [--only API,...]   prints what we answer
The last line is "N passed, M failed"; the status is 0 when all passed."""

import argparse
import json
import os
import sys
import uuid

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "harness"))

import messages
from access_cases import CASES, OWN_CASES, USERS, right
from bad_requests import first_code, wait
from harness import Failed, Report, expect, free_ports
from kafka_peer import KafkaPeer
from launcher import Cluster
from rosters import KAFKA_SETTINGS
from tokens import Issuer

HERE = os.path.dirname(os.path.abspath(__file__))
EXPECTED = os.path.join(HERE, "access_expected.json")
DIFFERENCES = os.path.join(HERE, "access_differences.json")
SETTINGS = """authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS
sasl.enabled.mechanisms=PLAIN
group.initial.rebalance.delay.ms=0
auto.create.topics.enable=true
delegation.token.secret.key=secret
listener.name.sasl_plaintext.plain.sasl.jaas.config=\
org.apache.kafka.common.security.plain.PlainLoginModule required %s;
""" % " ".join('user_%s="%s"' % (u, u) for u in USERS)

OTHERS = "all others"  # in place of a list of users
# What an answer is about, and what it is not asked for here.
LABELS = ("name", "topic", "topic_name", "group_id", "resource_name", "resource_type", "key")
LABELS += ("transactional_id", "principal_name")
SKIPPED = (
    "configs",
    "brokers",
    "nodes",
    "api_keys",
    "features",
    "supported_features",
    "finalized_features",
    "partitions",
)


class Kafka(KafkaPeer):
    """With a listener for those who are somebody, beside that of ANONYMOUS."""

    close = KafkaPeer.stop

    def __init__(self, build, port):
        super().__init__(build, defines=KAFKA_SETTINGS)
        self.port = free_ports(port, 3)
        self.known = self.port + 2

    def properties(self, i):
        listeners = "listeners=PLAINTEXT://127.0.0.1:%d,SASL_PLAINTEXT://127.0.0.1:%d," % (
            self.port,
            self.known,
        )
        lines = (
            super()
            .properties(i)
            .replace(
                "CONTROLLER:PLAINTEXT\n", "CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT\n"
            )
            .splitlines()
        )
        lines = [
            listeners + "CONTROLLER://127.0.0.1:%d" % (self.port + 1)
            if line.startswith("listeners=")
            else line
            for line in lines
        ]
        return "\n".join(lines) + "\n" + SETTINGS


class Ours(Cluster):
    ports_per_broker = 3

    def __init__(self, build, port):
        super().__init__(build, 1, port, ["shards=1", *SETTINGS.splitlines()], dev=False)
        self.known = self.port + 2
        self.defines.append(
            f"listeners=PLAINTEXT://{self.address(1)},SASL_PLAINTEXT://{self.address(1, 2)}"
        )


class OursWithTokens(Ours):
    def __init__(self, build, port):
        super().__init__(build, port)
        self.issuer = Issuer(self.data)
        self.issuer.publish(keys := os.path.join(self.data, "keys.json"))
        self.defines += [
            "sasl.enabled.mechanisms=PLAIN,OAUTHBEARER",
            f"sasl.oauthbearer.jwks.endpoint.url=file://{keys}",
            "sasl.oauthbearer.groups.claim.name=groups",
        ]


# ---- what an answer says ----------------------------------------------------
def told(value):
    """Error codes and operations with what they are about, as text."""
    label = "/".join(str(value[k]) for k in LABELS if value.get(k) not in (None, ""))
    text = label + "=" if label else ""
    text += str(value.get("error_code", value.get("partition_error_code", "")))
    if value.get("acknowledge_error_code"):
        text += " acknowledged %d" % value["acknowledge_error_code"]
    for name, part in value.items():
        if name.endswith("authorized_operations") and part != -(2**31):
            text += " may %d" % part
    inner = set()
    for name, part in value.items():
        parts = [part] if isinstance(part, dict) else part
        if isinstance(parts, list) and (name not in SKIPPED or first_code(parts) is not None):
            inner.update(told(v) for v in parts if isinstance(v, dict))
    inner.discard("")
    return text + ("(%s)" % " ".join(sorted(inner)) if inner else "")


class Table:
    """All cases against one broker; gives {case: {answer: [users]}}."""

    def __init__(self, broker):
        self.broker = broker
        self.apis = messages.load()
        self.connections = {}
        self.ids = {"nothing": uuid.UUID(int=99)}
        self.answers = {}

    def login(self, user):
        return "PLAIN", f"\0{user}\0{user}"

    def acls_of(self, user):
        return [dict(one, principal="User:" + user) for one in USERS[user]]

    def connect(self, user):
        """As ANONYMOUS, who may do everything, without one."""
        port = self.broker.port if user is None else self.broker.known
        c = messages.Connection("127.0.0.1", port, self.apis)
        if user is not None:
            mechanism, message = self.login(user)
            expect(c.ask("sasl_handshake", 1, {"mechanism": mechanism})["error_code"] == 0, user)
            done = c.ask("sasl_authenticate", 2, {"auth_bytes": message.encode()})
            expect(done["error_code"] == 0, repr(done))
        return c

    def ask(self, name, version, values, user=None):
        if user not in self.connections:
            self.connections[user] = self.connect(user)
        try:
            return self.connections[user].ask(name, version, values)
        except (messages.Closed, OSError):
            self.connections.pop(user).close()
            raise

    def done(self, name, version, values):
        """Asks until it is done, or was done before."""

        def is_done():
            answer = self.ask(name, version, self.filled(values))
            if name == "create_topics" and version >= 7:
                made = (t for t in answer["topics"] if t["error_code"] == 0)
                self.ids.update((t["name"], t["topic_id"]) for t in made)
            return first_code(answer) in (0, 36)

        wait(is_done)

    def prepare(self):
        names = ("acc-a", "other-a")
        topics = [{"name": n, "num_partitions": 1, "replication_factor": 1} for n in names]
        self.done("create_topics", 5, {"timeout_ms": 20000, "topics": topics})
        for kind in (0, 1):
            self.done("find_coordinator", 3, {"key": "acc", "key_type": kind})
        committed = [{"partition_index": 0, "committed_offset": 0}]
        offsets = [{"name": n, "partitions": committed} for n in names]
        for group in ("acc-g", "other-g"):
            self.done("offset_commit", 5, {"group_id": group, "topics": offsets})
        producer = {"transactional_id": "acc-x", "transaction_timeout_ms": 60000}
        self.done("init_producer_id", 2, producer)
        for topic in self.ask("metadata", 12, {"topics": None})["topics"]:
            self.ids[topic["name"]] = topic["topic_id"]
        self.grant()

    def grant(self):
        acls = [acl for user in USERS for acl in self.acls_of(user)]
        done = self.ask("create_acls", 3, {"creations": acls})
        expect(all(r["error_code"] == 0 for r in done["results"]), repr(done)[:600])
        last = acls[-1]["principal"]
        wait(
            lambda: self.ask(
                "describe_acls",
                3,
                {
                    "resource_type_filter": 1,
                    "resource_name_filter": None,
                    "pattern_type_filter": 1,
                    "principal_filter": last,
                    "host_filter": None,
                    "operation": 1,
                    "permission_type": 1,
                },
            )["resources"]
        )

    def filled(self, value):
        """With ids of topics in place of "id of NAME"."""
        if isinstance(value, dict):
            return {k: self.filled(v) for k, v in value.items()}
        if isinstance(value, list):
            return [self.filled(v) for v in value]
        if isinstance(value, str) and value.startswith("id of "):
            return self.ids[value[6:]]
        return value

    def judged(self, name, version, values, user):
        try:
            text = told(self.ask(name, version, self.filled(values), user))
        except messages.Closed:
            return "closed"
        except ValueError as e:
            return "malformed: %s" % e
        for topic, known in self.ids.items():
            text = text.replace(str(known), "id of " + topic)
        return text

    def run(self, only):
        cases = CASES if isinstance(self.broker, Kafka) else CASES + OWN_CASES
        for name, version, what, values, *before in cases:
            if only and name not in only:
                continue
            answers = self.answers.setdefault("%s %d: %s" % (name, version, what), {})
            for user in USERS:
                for call in before:
                    self.done(*call)
                answers.setdefault(self.judged(name, version, values, user), []).append(user)


class RolesTable(Table):
    def run(self, only):
        """Leaves out the SASL requests, because a session with a token may reauthenticate."""
        names = only or [case[0] for case in CASES + OWN_CASES]
        super().run([name for name in names if not name.startswith("sasl_")])

    def login(self, user):
        token = self.broker.issuer.token(user, seconds=3600, groups=["other", "g-" + user])
        return "OAUTHBEARER", f"n,,\1auth=Bearer {token}\1\1"

    def acls_of(self, user):
        membership = dict(right("u", "all", "Role:r-" + user), principal="Group:g-" + user)
        return [*(dict(one, principal="Role:r-" + user) for one in USERS[user]), membership]


# ---- the kept file ----------------------------------------------------------
def load(path):
    if not os.path.exists(path):
        return {}
    with open(path, encoding="utf-8") as f:
        return json.load(f)


def text_of(cases):
    """A line for each answer; the one that most users get is that of OTHERS."""

    def lines(answers):
        most = max(answers, key=lambda text: len(by_answer(answers)[text]))
        for text, users in answers.items():
            yield "  %s: %s" % (json.dumps(text), json.dumps(OTHERS if text == most else users))

    return ",\n".join(
        " %s: {\n%s\n }" % (json.dumps(case), ",\n".join(lines(answers)))
        for case, answers in cases.items()
    )


def write(answers, only):
    kept = load(EXPECTED)["cases"] if only else {}
    with open(EXPECTED, "w", encoding="utf-8") as f:
        f.write('{"users": %s,\n' % json.dumps(list(USERS)))
        f.write('"cases": {\n%s\n}}\n' % text_of(kept | answers))


def by_answer(answers):
    named = {user for users in answers.values() if users != OTHERS for user in users}
    others = [user for user in USERS if user not in named]
    return {text: others if users == OTHERS else users for text, users in answers.items()}


def by_user(answers):
    return {user: text for text, users in by_answer(answers).items() for user in users}


def compare_case(answers, expected, difference):
    """`difference` has "why", and "kafka" and "ours": a part of Kafka's answers and what
    stands in its place. Of an API that Kafka has not it has "answers"."""
    wanted = by_user(difference.get("answers", expected))
    if "kafka" in difference:
        expect(any(difference["kafka"] in text for text in expected), "Kafka differs no more")
        wanted = {u: t.replace(difference["kafka"], difference["ours"]) for u, t in wanted.items()}
    wrong = [
        "%s: %s, expected %s" % (user, text, wanted.get(user))
        for user, text in by_user(answers).items()
        if text != wanted.get(user)
    ]
    expect(not wrong, "\n".join(wrong[:10]))
    return "%d users" % len(wanted)


def has_all_users(kept):
    expect(kept == list(USERS), "Kafka was asked by other users: --peer kafka --write")
    return "%d users" % len(kept)


def is_complete(apis):
    served = {name for name, api in apis.items() if api.served}
    left = served - {case[0] for case in CASES + OWN_CASES}
    expect(not left, "without a case: " + " ".join(sorted(left)))
    return "%d APIs" % len(served)


def run(report, broker, options):
    table = (RolesTable if options.roles else Table)(broker)
    if not report.check("what the table needs", table.prepare):
        return
    table.run(options.only.split(",") if options.only else None)
    if options.show:
        print(json.dumps(table.answers, indent=1))
    elif options.write:
        write(table.answers, options.only)
    else:
        report.check("every API has a case", is_complete, table.apis)
        kept = load(EXPECTED)
        report.check("Kafka was asked by the same users", has_all_users, kept["users"])
        differences = {} if options.peer == "kafka" else load(DIFFERENCES)
        for case, answers in table.answers.items():
            expected = kept["cases"].get(case, {})
            report.check(case, compare_case, answers, expected, differences.get(case, {}))


def arguments(given=None):
    p = argparse.ArgumentParser(description=__doc__)
    p.add_argument("--build", default="build")
    p.add_argument("--peer", choices=("ours", "kafka"), default="ours")
    p.add_argument("--port", type=int, default=28192)
    p.add_argument("--write", action="store_true")
    p.add_argument("--only", help="APIs, with commas")
    p.add_argument("--roles", action="store_true")
    p.add_argument("--show", action="store_true")
    return p.parse_args(given)


def main():
    options = arguments()
    report = Report()
    report.suite("access")
    ours = OursWithTokens if options.roles else Ours
    broker = (Kafka if options.peer == "kafka" else ours)(options.build, options.port)
    broker.start()
    try:
        run(report, broker, options)
    finally:
        broker.close()
    return report.finish()


if __name__ == "__main__":
    try:
        sys.exit(main())
    except Failed as e:
        sys.exit("failed: %s" % e)
