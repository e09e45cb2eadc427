#!/usr/bin/env python3
"""Those of librdkafka's own tests that need TLS, SASL or an authorizer, against three
brokers that have them.

  suite_librdkafka_secure.py [--peer kafka] [--tests 0097,0142]
With `--peer kafka` they run against Apache Kafka with the same settings: its score."""

import argparse
import contextlib
import hashlib
import os
import sys

import messages
from harness import ROOT, Report, expect, run
from kafka_peer import KafkaPeer
from kept import Kept
from suite_librdkafka import Librdkafka, Plan
from suite_security import PLAIN, SCRAM, Brokers, N

USER, PASSWORD = "tester", "testing"
SECONDS = "300"
ADMIN = ("CreateAcls", "DescribeAcls", "DeleteAcls", "UserScramCredentials", "DescribeTopics")
ADMIN += ("DescribeCluster", "DescribeConsumerGroups_with_authorized_ops")
AGAIN = ("consumer", "producer", "txn_producer", "reauth_failure")
# (listener, number, sub-test). Left out are the sub-tests of share groups, and those of
# OAUTHBEARER: they show tokens that nobody signed, or ask a cloud for one.
PLAN = [
    ("SASL_SSL", "0097", None),
    ("MUTUAL", "0097", None),
    ("SASL_SSL", "0135", "do_test:"),
    *(("SASL_SSL", "0142", "do_test_%s:" % name) for name in AGAIN),
    *(("SASL_SSL", "0081", "do_test_%s:" % name) for name in ADMIN),
    # these call kafka-acls.sh, and skip themselves where that would have to log in
    *(("PLAINTEXT", number, None) for number in ("0109", "0115", "0119")),
]


class Line(Plan):
    def __init__(self, listener, number, only):
        super().__init__([number, listener, SECONDS] + (["only=" + only] if only else []))

    def case(self, test):
        return "%s/%s" % (self.how, super().case(test))


class Ours(Brokers):
    def settings(self, i):
        settings = {k: v for k, v in super().settings(i).items() if "oauthbearer" not in k}
        return settings | {
            "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-512",
            "listener.name.mutual.ssl.principal.mapping.rules": "RULE:^CN=([a-z]+).*$/$1/",
            # 0097 expects a refusal within the handshake; in TLS 1.3 it comes after it
            "listener.name.mutual.ssl.enabled.protocols": "TLSv1.2",
            "super.users": "User:broker",
            "connections.max.reauth.ms": 10000,
            "num.partitions": 4,
        }

    def wait(self, i):
        """A broker that is woken must not take the client's processor: with the answer
        there within its first SSL_connect, librdkafka tells another error than 0097 wants."""
        super().wait(i)
        for thread in os.listdir("/proc/%d/task" % self.processes[i].pid):
            with contextlib.suppress(ProcessLookupError):
                os.sched_setscheduler(int(thread), os.SCHED_BATCH, os.sched_param(0))


class Kafka(KafkaPeer):
    """With the listeners and settings of `Ours`; brokers come by their certificates."""

    def __init__(self, build, like):
        super().__init__(build, N, max(like.ports) + 1)
        self.like = like

    def properties(self, i):
        own = ("peer.listener", "seeds", "admin.listener", "shards", "log.dirs")
        s = {k: v for k, v in self.like.settings(i).items() if k not in own}
        s["listeners"] += ",READY://127.0.0.1:%d" % (self.port + i)  # KafkaPeer.wait
        s["listeners"] += ",CONTROLLER://127.0.0.1:%d" % (self.port + N + i)
        s["listener.security.protocol.map"] += ",READY:PLAINTEXT,CONTROLLER:SSL"
        s["inter.broker.listener.name"] = "MUTUAL"
        s["listener.name.sasl_ssl.plain.sasl.jaas.config"] = PLAIN + ";"
        s["listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config"] = SCRAM + ";"
        for key in ("ssl.client.auth", "ssl.principal.mapping.rules"):
            s["listener.name.controller." + key] = s["listener.name.mutual." + key]
        return super().properties(i) + "".join("%s=%s\n" % item for item in s.items())


def certificates(authority):
    """A client's, in all the forms and by the names that the tests look for."""
    authority.sign(USER)
    key, own = authority.path(USER + ".key"), authority.path(USER + ".crt")
    files = {"SSL_priv_pem": key, "SSL_pub_pem": own, "SSL_all_cas_pem": authority.file}
    store = ["pkcs12", "-export", "-in", own, "-inkey", key, "-certfile", authority.file]
    for name, command in (
        ("SSL_priv_der", ["pkey", "-in", key, "-outform", "DER"]),
        ("SSL_pub_der", ["x509", "-in", own, "-outform", "DER"]),
        ("SSL_ca_der", ["x509", "-in", authority.file, "-outform", "DER"]),
        ("SSL_pkcs", [*store, "-passout", "pass:" + PASSWORD]),
    ):
        files[name] = authority.path(name)
        run(["openssl", *command, "-out", files[name]])
    return files


def make_user(port):
    user = {"name": USER, "mechanism": 2, "iterations": 4096, "salt": b"salt"}
    user["salted_password"] = hashlib.pbkdf2_hmac("sha512", PASSWORD.encode(), b"salt", 4096)
    c = messages.Connection("127.0.0.1", port, messages.load())
    done = c.ask("alter_user_scram_credentials", 0, {"deletions": [], "upsertions": [user]})
    c.close()
    expect(done["results"][0]["error_code"] == 0, repr(done))


class LibrdkafkaSecure(Librdkafka):
    def __init__(self, report, build, port, only=None, peer="ours"):
        super().__init__(report, build, port, True, only=only, jobs=1)
        self.kept = Kept("librdkafka-secure")
        self.brokers = Ours(os.path.join(ROOT, build, "flotilla"), port)
        self.running = self.brokers if peer == "ours" else Kafka(build, self.brokers)

    def run_all(self):
        self.suite = self.report.suite("librdkafka 2.15.1 (security)")
        check = self.report.check
        try:
            if check("fetch and build", self.fetch) and check("start of three brokers", self.start):
                self.run_plan([Line(*p) for p in PLAN if not self.only or p[1] in self.only])
        finally:
            self.running.stop()
            self.brokers.remove()

    def start(self):
        if self.running is self.brokers:
            self.running.start()
        else:
            self.running.start(timeout=600)
        self.env = certificates(self.brokers.authority) | {"SSL_password": PASSWORD}
        make_user(self.brokers.port("PLAINTEXT", 0))

    def client(self, listener):
        settings = {"metadata.broker.list": self.bootstrap, "test.timeout.multiplier": 2}
        settings["broker.address.family"] = "v4"
        if listener != "PLAINTEXT":
            settings |= {
                "security.protocol": "ssl",
                "ssl.ca.location": self.env["SSL_all_cas_pem"],
                "ssl.certificate.location": self.env["SSL_pub_pem"],
                "ssl.key.location": self.env["SSL_priv_pem"],
                "ssl.key.password": PASSWORD,
            }
        if listener == "SASL_SSL":
            settings |= {
                "security.protocol": "sasl_ssl",
                "sasl.mechanism": "SCRAM-SHA-512",
                "sasl.username": USER,
                "sasl.password": PASSWORD,
            }
        return settings

    def run_line(self, p, second=False):
        """One at a time: ACLs of one test would count for another."""
        self.bootstrap = self.brokers.bootstrap(p.how)
        self.conf = os.path.join(self.outputs, p.how + ".conf")
        with open(self.conf, "w") as f:
            f.writelines("%s=%s\n" % item for item in self.client(p.how).items())
        super().run_line(p, second)


def main():
    p = argparse.ArgumentParser(description=__doc__)
    p.add_argument("--build", default="build")
    p.add_argument("--port", type=int, default=28392)
    p.add_argument("--peer", choices=("ours", "kafka"), default="ours")
    p.add_argument("--tests", type=lambda text: text.split(","), help="only these numbers")
    args = p.parse_args()
    report = Report()
    LibrdkafkaSecure(report, args.build, args.port, args.tests, args.peer).all()
    return report.finish()


if __name__ == "__main__":
    sys.exit(main())
