#!/usr/bin/env python3
"""Those of librdkafka's own tests that need TLS, SASL or an authorizer, against three
brokers that have them.

  suite_librdkafka_secure.py [--peer kafka] [--tests 0097,0142]
With `--peer kafka` they run against Apache Kafka with the same settings: its score."""

import argparse
import contextlib
import hashlib
import http.server
import json
import os
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "harness"))
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "protocol"))

import messages
from fetch import cache
from harness import Report, expect, free_ports, run
from kafka_peer import KafkaPeer
from kept import Kept
from suite_librdkafka import TESTS, Librdkafka, Plan
from suite_security import JAAS, PLAIN, SCRAM, Brokers, N

USER, PASSWORD = "tester", "testing"
SECONDS = "300"
ADMIN = ("CreateAcls", "DescribeAcls", "DeleteAcls", "UserScramCredentials", "DescribeTopics")
ADMIN += ("DescribeCluster", "DescribeConsumerGroups_with_authorized_ops")
AGAIN = ("consumer", "producer", "txn_producer", "reauth_failure")
# (listener, number, sub-test); OIDC is SASL_SSL by a token. Left out are the sub-tests of
# share groups, those with tokens that nobody signed, and those of 0126 about what a client
# reads in its token and how else it comes by one: by an assertion, or from a cloud.
PLAN = [
    ("SASL_SSL", "0097", None),
    ("MUTUAL", "0097", None),
    ("SASL_SSL", "0135", "do_test:"),
    *(("SASL_SSL", "0142", "do_test_%s:" % name) for name in AGAIN),
    *(("SASL_SSL", "0081", "do_test_%s:" % name) for name in ADMIN),
    ("OIDC", "0126", "producer_and_consumer_with_oidc_configuration:_client"),
    ("OIDC", "0126", "do_test_produce_consumer_with_OIDC_expired_token_should_fail:"),
    ("OIDC", "0126", "do_test_produce_consumer_with_OIDC_should_fail_invalid_token_endpoint:"),
    ("OIDC", "0142", "do_test_oauthbearer:"),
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
        return super().settings(i) | {
            "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-512,OAUTHBEARER",
            "listener.name.mutual.ssl.principal.mapping.rules": "RULE:^CN=([a-z]+).*$/$1/",
            # 0097 expects a refusal within the handshake; in TLS 1.3 it comes after it
            "listener.name.mutual.ssl.enabled.protocols": "TLSv1.2",
            "super.users": "User:broker",
            "connections.max.reauth.ms": 10000,
            "num.partitions": 4,
        }


class Kafka(KafkaPeer):
    """With the listeners and settings of `Ours`; brokers come by their certificates."""

    def __init__(self, build, like):
        super().__init__(build, N, like.next_port)
        self.like = like
        self.machine += ("-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=file://" + like.keys,)

    def properties(self, i):
        own = ("peer.listener", "seeds", "admin.listener", "shards", "log.dirs")
        s = {k: v for k, v in self.like.settings(i + 1).items() if k not in own}
        s["listeners"] += ",READY://127.0.0.1:%d" % (self.port + i)  # KafkaPeer.wait
        s["listeners"] += ",CONTROLLER://127.0.0.1:%d" % (self.port + N + i)
        s["listener.security.protocol.map"] += ",READY:PLAINTEXT,CONTROLLER:SSL"
        s["inter.broker.listener.name"] = "MUTUAL"
        s["listener.name.sasl_ssl.plain.sasl.jaas.config"] = PLAIN + ";"
        s["listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config"] = SCRAM + ";"
        tokens = "listener.name.sasl_ssl.oauthbearer.sasl."
        s[tokens + "jaas.config"] = JAAS % "oauthbearer.OAuthBearerLoginModule" + ";"
        s[tokens + "server.callback.handler.class"] = (
            "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler"
        )
        for key in ("ssl.client.auth", "ssl.principal.mapping.rules"):
            s["listener.name.controller." + key] = s["listener.name.mutual." + key]
        return super().properties(i) + "".join("%s=%s\n" % item for item in s.items())


class Provider(http.server.ThreadingHTTPServer):
    """Gives whoever asks a token: a good one, one that has expired, or what is none."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            self.rfile.read(int(self.headers["Content-Length"]))
            seconds = {"/valid": 60, "/expired": -3600}.get(self.path)
            token = self.server.issuer.token(USER, seconds, aud="kafka") if seconds else "none"
            body = json.dumps({"access_token": token}).encode()
            self.send_response(200)
            self.send_header("Content-Type", "application/json")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_):
            pass

    def __init__(self, issuer, port):
        super().__init__(("127.0.0.1", free_ports(port, 1)), self.Handler)
        self.issuer = issuer
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def urls(self):
        """By the names that the tests look for."""
        at = "http://127.0.0.1:%d/" % self.server_address[1]
        names = {"VALID": "valid", "EXPIRED_TOKEN": "expired", "INVALID": "invalid"}
        return {name + "_OIDC_URL": at + path for name, path in names.items()}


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
        self.brokers = Ours(build, port)
        self.running = self.brokers if peer == "ours" else Kafka(build, self.brokers)

    def run_all(self):
        self.suite = self.report.suite("librdkafka 2.15.1 (security)")
        check = self.report.check
        self.provider = Provider(self.brokers.issuer, self.port + 40)
        try:
            if check("fetch and build", self.fetch) and check("start of three brokers", self.start):
                self.run_plan([Line(*p) for p in PLAN if not self.only or p[1] in self.only])
        finally:
            self.provider.shutdown()
            self.provider.server_close()
            self.running.stop()
            self.brokers.remove()

    def fetch(self):
        """One that was built without libcurl cannot ask for tokens: it is built anew."""
        with contextlib.suppress(FileNotFoundError):
            with open(cache("librdkafka", os.path.dirname(TESTS), "config.h")) as f:
                if "#define WITH_CURL 1" not in f.read():
                    os.remove(cache("librdkafka", ".done"))
        super().fetch()

    def start(self):
        if self.running is self.brokers:
            self.running.start()
        else:
            self.running.start(timeout=600)
        self.env = certificates(self.brokers.authority) | {"SSL_password": PASSWORD}
        self.env |= self.provider.urls()
        make_user(self.brokers.port_of("PLAINTEXT", 1))

    def run_child(self, args, env, out, seconds):
        """Nothing may preempt test 0097. If the broker responds during the first SSL_connect,
        librdkafka reports a rejected certificate with another error code."""
        priority = ["chrt", "--rr", "1"] if env["TESTS"] == "0097" else []
        return super().run_child(priority + args, env, out, seconds)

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
        if listener == "OIDC":
            settings |= {
                "security.protocol": "sasl_ssl",
                "sasl.mechanism": "OAUTHBEARER",
                "sasl.oauthbearer.method": "oidc",
                "sasl.oauthbearer.client.id": USER,
                "sasl.oauthbearer.client.secret": PASSWORD,
                "sasl.oauthbearer.token.endpoint.url": self.env["VALID_OIDC_URL"],
            }
        return settings

    def run_line(self, p, second=()):
        """One at a time: ACLs of one test would count for another."""
        self.bootstrap = self.brokers.servers("SASL_SSL" if p.how == "OIDC" else p.how)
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
