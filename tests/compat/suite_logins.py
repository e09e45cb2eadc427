"""Who comes how: each client with each mechanism it has, over SASL_SSL; tickets of
Kerberos that are no good; what changes while everybody works; and many who do not
belong there at once."""

import base64
import contextlib
import http.server
import json
import os
import re
import select
import socket
import ssl
import statistics
import subprocess
import threading
import time
import uuid
from concurrent.futures import ThreadPoolExecutor

from harness import (
    Failed,
    Lines,
    capture,
    die_with_parent,
    expect,
    kcat_is_refused,
    run,
    until,
    venv_python,
)
from jvm import SMALL, java
from raw_login import RawLogin, Refused
from realm import REALM, Realm
from suite_clients import Java
from suite_programs import PROGRAMS, go_program, node
from suite_security import JAAS, NODES, PLAIN, SCRAM, Brokers, Security

N = 3
MECHANISMS = ("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER", "GSSAPI", "token")
KRB5 = "com.sun.security.auth.module.Krb5LoginModule required "
SKEW_S = 5  # that clocks may differ in the realm
CHANGE_S = 1.0  # until what is changed counts on every broker
NOTICE_S = 3.0  # longest that a record of others may take meanwhile, on a busy machine
REFUSAL_MS = 100  # that every refusal waits
CROWD = 1000
GUESSES = 150  # wrong passwords at once
CROWD_MIB = 64  # that a broker may grow by them
ALL = "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER,GSSAPI"


class Guarded(Brokers):
    """Three brokers that take Kerberos as well."""

    def __init__(self, build, port):
        super().__init__(build, port)
        self.realm = Realm(os.path.join(self.data, "realm"), self.next_port, SKEW_S)
        self.env = self.realm.env
        self.realm.start()
        self.keytab = self.realm.keytab("kafka/localhost")

    def settings(self, i):
        jaas = KRB5 + 'useKeyTab=true storeKey=true keyTab="%s" principal="kafka/localhost@%s";'
        return {
            **super().settings(i),
            "sasl.enabled.mechanisms": ALL,
            "listener.name.sasl_ssl.gssapi.sasl.jaas.config": jaas % (self.keytab, REALM),
            "sasl.kerberos.principal.to.local.rules": "RULE:[2:$1-$2](.*-ops),DEFAULT",
        }

    def stop(self):
        super().stop()
        self.realm.stop()


class Logins(Security):
    def __init__(self, report, build, port):
        self.report, self.build = report, build
        self.flotilla = os.path.abspath(os.path.join(build, "flotilla"))
        self.java = Java(report, type("At", (), {"bootstrap": ""}), N, 0)
        self.port = port
        self.java_told = None

    def all(self, full=True):
        suite = self.report.suite("logins")
        check = self.report.check
        self.brokers = None
        try:
            if not check("start of a realm and three brokers", self.start):
                return
            check("users, a topic and a delegation token", self.users)
            self.clients()
            check("flotilla asks a provider for its token", self.provider)
            check("a ticket without headers", self.raw_ticket)
            check("tickets that are no good", self.bad_tickets)
            check("names of Kerberos are users by rules", self.names)
            check("a password, a right and certificates change under load", self.changes_under_load)
            check("a login that was begun ends with its password", self.begun_before)
            check("a thousand who do not belong there", self.crowd)
            check("who guesses passwords keeps nobody else waiting", self.guesses)
            if full:  # by the clock
                check("a wrong password takes as long for nobody", self.refusal_times)
        finally:
            if self.brokers is not None:
                self.brokers.close(suite.failed)

    def start(self):
        self.brokers = Guarded(self.build, self.port)
        self.brokers.start()

    def users(self):
        self.java.fetch()
        for user, password in (("alice", "looking-glass"), ("bob", "builder")):
            self.user("create", user, stdin=password.encode())
            self.lists(self.sasl("PLAIN", user, password))
            kcat_is_refused(self.sasl("PLAIN", user, "other"))
        self.create("logins")
        self.brokers.realm.keytab("kerry")
        self.token = self.brokers.issuer.token("tom", 3600, aud="kafka")
        jaas = SCRAM + 'username="alice" password="looking-glass";'
        file = self.client("SASL_SSL", "sasl.mechanism=SCRAM-SHA-256\nsasl.jaas.config=%s\n" % jaas)
        out = self.java.tool(
            *("DelegationTokenCommand", "--bootstrap-server", self.brokers.servers("SASL_SSL")),
            *("--command-config", file, "--create", "--max-life-time-period", "-1"),
        ).decode()
        self.delegated = re.search(r"^(\S+)\s+(\S+==)\s+User:alice\s", out, re.M).groups()

    # ---- clients x mechanisms ------------------------------------------------
    def who(self, mechanism):
        """User and password; of a token its id and secret."""
        return {"PLAIN": ("admin", "sesame"), "token": self.delegated}.get(
            mechanism, ("alice", "looking-glass")
        )

    def properties(self, mechanism):
        """As Java has them, in a file."""
        user, password = self.who(mechanism)
        path = os.path.join(self.brokers.data, mechanism + ".properties")
        if mechanism == "OAUTHBEARER":
            os.replace(self.token_file(self.token), path)
            del os.environ["JDK_JAVA_OPTIONS"]
            return path
        if mechanism == "GSSAPI":
            keytab = self.brokers.realm.path("kerry.keytab")
            jaas = KRB5 + 'useKeyTab=true storeKey=true keyTab="%s" principal="kerry@%s";'
            jaas = jaas % (keytab, REALM)
            more = "sasl.kerberos.service.name=kafka\n"
        else:
            jaas = PLAIN if mechanism == "PLAIN" else SCRAM
            jaas += 'username="%s" password="%s"%s;' % (
                *(user, password),
                ' tokenauth="true"' if mechanism == "token" else "",
            )
            more = ""
        name = "SCRAM-SHA-256" if mechanism == "token" else mechanism
        text = "sasl.mechanism=%s\nsasl.jaas.config=%s\n%s" % (name, jaas, more)
        os.replace(self.client("SASL_SSL", text), path)
        return path

    def java_options(self):
        """Kerberos, and the file that a token may come from."""
        allowed = "-Dorg.apache.kafka.sasl.oauthbearer.allowed.%s=file://%s"
        token = os.path.join(self.brokers.data, "token")
        krb5 = "-Djava.security.krb5.conf=" + self.brokers.realm.config
        return " ".join([krb5, *(allowed % (k, token) for k in ("urls", "files"))])

    def by_tools(self, mechanism, _text):
        properties = self.properties(mechanism)  # it uses the same variable
        os.environ["JDK_JAVA_OPTIONS"] = self.java_options()
        try:
            out = self.java.tool(
                *("TopicCommand", "--bootstrap-server", self.brokers.servers("SASL_SSL")),
                *("--command-config", properties, "--list"),
            )
        finally:
            del os.environ["JDK_JAVA_OPTIONS"]
        expect(b"logins" in out.split(), out.decode())

    def by_java(self, mechanism, _text):
        """All of them in one process, the first time."""
        if self.java_told is None:
            files = [self.properties(m) for m in MECHANISMS]
            out = run(
                java(os.path.join(PROGRAMS, "java", "Login.java"), self.brokers.servers("SASL_SSL"),
                     "logins", *files, options=(*SMALL, *self.java_options().split())),
                timeout=500,
            )
            self.java_told = dict(line.split(" ", 1) for line in out.decode().splitlines())
        told = self.java_told.get(self.properties(mechanism), "nothing")
        expect(told.isdigit(), told)
        return told + " ms"

    def kerberos(self):
        return {
            **self.brokers.realm.as_user("kerry"),
            "KRB5_CLIENT_KTNAME": self.brokers.realm.path("kerry.keytab"),
        }

    def by_kcat(self, mechanism, text):
        env = None
        if mechanism == "GSSAPI":
            how = self.sasl("GSSAPI", "kerry", "")
            how += ["-X", "sasl.kerberos.kinit.cmd=true"]
            env = self.kerberos()
        else:
            name = "SCRAM-SHA-512" if mechanism == "token" else mechanism
            how = self.sasl(name, *self.who(mechanism))
        topic = "kcat-" + mechanism.lower()
        self.create(topic)
        run(["kcat", "-P", "-t", topic, *how], stdin=text.encode(), env=env)
        out = run(["kcat", "-C", "-t", topic, "-e", "-q", *how], env=env)
        expect(out.decode().strip() == text, repr(out))

    def by_flotilla(self, mechanism, text):
        """By Java's own file; the first two verbs speak by the client library, the
        others by themselves."""
        at = ["--command-config", self.properties(mechanism)]
        at += ["-b", self.brokers.servers("SASL_SSL")]
        env = self.kerberos()
        topic = "flotilla-" + mechanism.lower()
        self.create(topic)
        run([self.flotilla, "produce", topic, *at], stdin=text.encode() + b"\n", env=env)
        out = run([self.flotilla, "consume", topic, "-e", *at], env=env)
        expect(text in out.decode(), repr(out))
        run([self.flotilla, "node", "list", *at], env=env)

    def how(self, mechanism, text, **more):
        user, password = self.who(mechanism)
        name = "SCRAM-SHA-512" if mechanism == "token" else mechanism
        return json.dumps(
            {
                "bootstrap": self.brokers.servers("SASL_SSL"),
                "ca": self.brokers.authority.file,
                "mechanism": name,
                "user": "kerry" if mechanism == "GSSAPI" else user,
                "password": password,
                "token": self.token,
                "keytab": self.brokers.realm.path("kerry.keytab"),
                "krb5": self.brokers.realm.config,
                "topic": "logins",
                "text": text,
                **more,
            }
        )

    def by_python(self, library):
        def go(mechanism, text):
            package = {"kafka-python": "kafka-python==3.0.12"}.get(library, library)
            python, env = venv_python(self.build, [package]), self.kerberos()
            if mechanism == "GSSAPI":  # Debian's Python has the module for it
                where = "import sysconfig; print(sysconfig.get_path('purelib'))"
                env["PYTHONPATH"] = run([python, "-c", where]).decode().strip()
                python = "/usr/bin/python3"
            program = os.path.join(PROGRAMS, "python", "login.py")
            run([python, program, self.how(mechanism, text, library=library)], env=env, timeout=90)

        return go

    def by_sarama(self, mechanism, text):
        run([*go_program("sarama", "./login"), self.how(mechanism, text)], timeout=90)

    def by_kafkajs(self, mechanism, text):
        run([*node("login.mjs")(), self.how(mechanism, text)], timeout=90)

    def clients(self):
        """Each that has a mechanism; the others are told in the table by a dash."""
        rows = (
            ("Kafka's tools 4.3.1", self.by_tools, MECHANISMS),
            ("Java's client 4.3.1", self.by_java, MECHANISMS),
            ("kcat, librdkafka 2.0.2", self.by_kcat, (*MECHANISMS[:3], "GSSAPI", "token")),
            (
                "confluent-kafka, librdkafka newest",
                self.by_python("confluent-kafka"),
                (*MECHANISMS[:4], "token"),
            ),
            ("sarama 1.61.1", self.by_sarama, MECHANISMS),
            ("kafkajs 2.2.4", self.by_kafkajs, (*MECHANISMS[:4], "token")),
            ("kafka-python 3.0.12", self.by_python("kafka-python"), MECHANISMS),
            ("flotilla", self.by_flotilla, MECHANISMS),
        )
        told = []
        for name, go, has in rows:
            cells = []
            for mechanism in MECHANISMS:
                if mechanism not in has:
                    cells.append("-")
                    continue
                begun = time.monotonic()
                ok = self.report.check(
                    "%s by %s" % (name, mechanism), go, mechanism, uuid.uuid4().hex
                )
                cells.append("%.1f s" % (time.monotonic() - begun) if ok else "FAILS")
            told.append((name, cells))
        line = "%-36s" + " %13s" * len(MECHANISMS)
        print(line % ("over SASL_SSL: a record there and back", *MECHANISMS))
        for name, cells in told:
            print(line % (name, *cells))

    def provider(self):
        """Who gives tokens for an id and a secret, by HTTPS."""
        asked = []

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(handler):
                form = handler.rfile.read(int(handler.headers["Content-Length"])).decode()
                asked.append((handler.path, form))
                right = "Basic " + base64.b64encode(b"tool:se=cret").decode()
                good = handler.headers["Authorization"] == right
                told = {"access_token": self.token, "expires_in": 600}
                body = json.dumps(told if good else {"error": "invalid_client"}).encode()
                handler.send_response(200 if good else 401)
                handler.send_header("Content-Length", str(len(body)))
                handler.end_headers()
                handler.wfile.write(body)

            def log_message(self, *_):
                pass

        server = http.server.HTTPServer(("127.0.0.1", 0), Handler)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.brokers.authority.sign("provider"))
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        login = JAAS % "oauthbearer.OAuthBearerLoginModule"
        login += 'clientId="tool" clientSecret="%s" scope="a b" ssl.truststore.location="%s";'
        url = "https://localhost:%d/tokens" % server.server_address[1]
        text = "sasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url=%s\n"
        text += "sasl.jaas.config=%s\n"
        try:
            for secret, status in (("se=cret", 0), ("other", 1)):
                jaas = login % (secret, self.brokers.authority.file)
                file = self.client("SASL_SSL", text % (url, jaas))
                at = ["--command-config", file, "-b", self.brokers.servers("SASL_SSL")]
                run([self.flotilla, "topic", "list", *at], status=status)
                run([self.flotilla, "node", "list", "--wait", "3", *at], status=status)
            expect(asked[0] == ("/tokens", "grant_type=client_credentials&scope=a%20b"), asked)
        finally:
            server.shutdown()
            server.server_close()

    # ---- Kerberos ------------------------------------------------------------
    def knocks(self, env, service="kafka", status=1):
        how = self.sasl("GSSAPI", "kerry", "")
        how += ["-X", "sasl.kerberos.kinit.cmd=true"]
        how += ["-X", "sasl.kerberos.service.name=" + service]
        command = ["kcat", "-L", "-m", "5", *how]
        if "FAKETIME" in env:  # librdkafka waits by a clock that must be right
            program = os.path.join(os.path.dirname(PROGRAMS), "raw_login.py")
            command = ["/usr/bin/python3", program, str(self.brokers.port_of("SASL_SSL", 1))]
            command.append(self.brokers.authority.file)
        elif status != 0:
            kcat_is_refused(how, env)
            return
        done = capture(command, env=env)
        expect(done.returncode == status, done.stderr.decode()[-600:])

    def raw_ticket(self):
        program = os.path.join(os.path.dirname(PROGRAMS), "raw_login.py")
        command = ["/usr/bin/python3", program, str(self.brokers.port_of("SASL_SSL", 1))]
        command += [self.brokers.authority.file, "raw"]
        run(command, env=self.brokers.realm.as_user("kerry"), timeout=60)

    def is_told(self, why):
        until(
            lambda: any("rejected a Kerberos ticket" in log and why in log for log in self.logs()),
            lambda: "no broker says: %s\n%s" % (why, self.brokers.whole_log(1)[-800:]),
            10,
        )

    def bad_tickets(self):
        realm = self.brokers.realm
        service = "kafka/localhost"

        def comes(**more):
            return realm.as_user("kerry", **more)

        def living(env, seconds):
            return {**env, "LD_PRELOAD": fake_time(), "FAKETIME": "%+ds" % seconds}

        self.knocks(comes(), status=0)
        # a ticket that ends while somebody with a wrong clock still believes in it
        ends = comes(cache="short", life="10s", service=service)
        begun = time.monotonic()
        # for a service of which brokers have no key, and one that nobody knows
        realm.keytab("other/localhost")
        self.knocks(comes(), service="other")
        self.is_told("other/localhost")
        # unusual characters in a name reach the log inside a quoted value
        realm.keytab("a=b/localhost", "unusual.keytab")
        self.knocks(comes(), service="a=b")
        self.is_told("a=b/localhost")
        self.knocks(comes(), service="unknown")
        self.knocks(living(comes(cache="future", service=service), 1200))
        self.is_told("Clock skew too great")
        time.sleep(max(0, begun + 10 + 2 * SKEW_S - time.monotonic()))
        self.knocks(living(ends, begun + 2 - time.monotonic()))
        self.is_told("Ticket expired")
        # brokers get another key: tickets of before are no good, new ones are
        before = comes(cache="before", service=service)
        self.knocks(before, status=0)
        os.rename(self.brokers.keytab, realm.path("older.keytab"))
        realm.keytab(service)
        self.knocks(before)
        self.is_told("kvno")
        self.knocks(comes(), status=0)
        # none of it is in the way of others
        self.lists(self.sasl("PLAIN", "admin", "sesame"))

    def names(self):
        realm = self.brokers.realm
        for principal, user in (("dora/ops", "dora-ops"), ("eve/other", "eve")):
            name = principal.partition("/")[0]
            realm.keytab(principal, name + ".keytab")
            how = [*self.sasl("GSSAPI", name, ""), "-X", "sasl.kerberos.kinit.cmd=true"]
            topic = "of-" + name
            env = realm.as_user(principal, cache=name)
            run([self.flotilla, "topic", "create", topic, *how], env=env)
            rows = self.changes()
            expect(
                any(r["user"] == user and r["resource"] == "topic:" + topic for r in rows),
                repr(rows)[-600:],
            )

    # ---- changes under load --------------------------------------------------
    def steady(self, mechanism, topic):
        """Somebody who writes all the time; steady_end says how it went."""
        user, password = self.who(mechanism)
        config = {
            "bootstrap.servers": self.brokers.servers("SASL_SSL"),
            "security.protocol": "sasl_ssl",
            "ssl.ca.location": self.brokers.authority.file,
            "sasl.mechanism": mechanism,
            "sasl.username": user,
            "sasl.password": password,
        }
        program = os.path.join(PROGRAMS, "python", "steady.py")
        child = subprocess.Popen(
            [venv_python(self.build, ["confluent-kafka"]), program, json.dumps(config), topic],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            preexec_fn=die_with_parent,
        )
        lines = Lines(child.stdout)
        expect(lines.next(60) == "goes", "a producer does not begin")
        return child, lines

    @staticmethod
    def steady_end(steady, since):
        """Records written, and the longest time that one took from `since` on."""
        child, lines = steady
        child.stdin.close()
        told = json.loads(lines.next(60))
        child.wait(30)
        expect(not told["errors"] and told["left"] == 0, repr(told["errors"])[:600])
        return told["written"], max(wait for begun, wait in told["waits"] if begun >= since)

    def login(self, i):
        return RawLogin(self.brokers.port_of("SASL_SSL", i), self.brokers.authority.file)

    def lets_in(self, i, user, password):
        with self.login(i) as c:
            try:
                c.scram(user, password)
                return True
            except Refused:
                return False

    def effective(self, what, is_so):
        """How long from now on any broker still shows what was before."""
        begun = time.monotonic()

        def look(i):
            old = asked = 0.0  # an answer may be older than its arrival
            while not is_so(i) and old < 10:
                old, asked = asked, time.monotonic() - begun
            return old

        with ThreadPoolExecutor(N) as pool:
            seen = list(pool.map(look, NODES))
        expect(max(seen) <= CHANGE_S, "%s: the old one is seen for %r s" % (what, seen))
        return "%s %.2f s" % (what, max(seen))

    def changes_under_load(self):
        self.create("steady")
        self.create("guarded")
        self.acl("allow", "alice", "read", "topic:guarded")
        self.acl("allow", "bob", "read", "topic:guarded")
        others = [self.steady(m, "steady") for m in ("PLAIN", "SCRAM-SHA-256")]
        inside = {i: self.login(i) for i in NODES}
        told = []
        try:
            for c in inside.values():
                c.scram("bob", "builder")
                expect(c.topic_error("guarded") == 0, "bob may read")
            since = time.monotonic()
            self.user("create", "bob", stdin=b"breaker\n")
            told.append(self.effective("a password", lambda i: self.lets_in(i, "bob", "breaker")))
            expect(not any(self.lets_in(i, "bob", "builder") for i in NODES), "the old one")
            self.acl("remove", "bob", "read", "topic:guarded")
            told.append(self.effective("a right", lambda i: inside[i].topic_error("guarded") == 29))
            before = {i: self.shown(i) for i in NODES}
            files = {i: self.brokers.authority.sign("next-%d" % i) for i in NODES}
            for i in NODES:
                os.replace(files[i], self.brokers.authority.path("broker-%d.pem" % i))
            told.append(self.effective("certificates", lambda i: self.shown(i) != before[i]))
        finally:
            for c in inside.values():
                c.s.close()
        ends = [self.steady_end(one, since) for one in others]
        expect(max(longest for _, longest in ends) < NOTICE_S, "others noticed: %r" % ends)
        return "%s; %d records of others, the slowest took %.0f ms" % (
            ", ".join(told),
            sum(n for n, _ in ends),
            1000 * max(longest for _, longest in ends),
        )

    def begun_before(self):
        self.user("create", "late", stdin=b"before\n")
        until(lambda: self.lets_in(1, "late", "before"), lambda: "the user is not there")
        with self.login(1) as c:
            first = c.scram_first("late")
            self.user("create", "late", stdin=b"after\n")
            until(lambda: self.lets_in(1, "late", "after"), lambda: "the password stays")
            try:
                c.scram_final(first, "before")
            except Refused as e:
                expect("invalid credentials" in str(e), str(e))
                return
        raise Failed("the password of before lets in")

    # ---- a crowd -------------------------------------------------------------
    def memory(self, i):
        with open("/proc/%d/status" % self.brokers.pid(i)) as f:
            return int(re.search(r"VmRSS:\s+(\d+)", f.read()).group(1)) >> 10

    def half_open(self, i):
        """The beginning of a handshake, and no more."""
        s = socket.create_connection(("localhost", self.brokers.port_of("SASL_SSL", i)), 20)
        s.sendall(b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03" + os.urandom(20))
        return s

    def stranger(self, i, number):
        """Says something that lets nobody in."""
        cut = self.token[: 1 + number * 7 % (len(self.token) - 8)].encode()
        mechanism, message = (
            ("PLAIN", b"\0admin\0wrong"),
            ("PLAIN", b"\0nobody\0wrong"),
            ("OAUTHBEARER", b"n,,\x01auth=Bearer " + cut + b"\x01\x01" * (number % 20 != 2)),
            ("GSSAPI", b"\x60\x82\x02\x00" + os.urandom(number)),
            ("SCRAM-SHA-256", b"n,,n=alice,r="),
        )[number % 5]
        with self.login(i) as c:
            try:
                c.choose(mechanism)
                answer = c.say(message)
                # a token is refused in two steps
                expect(b"invalid_token" in answer, "%s goes on with %r" % (mechanism, message))
                c.say(b"\x01")
            except Refused:
                return
            raise Failed("%s lets in %r" % (mechanism, message))

    def answers(self, user):
        """Seconds until the server's first answer."""
        with self.login(1) as c:
            c.choose("SCRAM-SHA-256")
            begun = time.monotonic()
            c.say(b"n,,n=%s,r=abcdefghijkl" % user.encode())
            return time.monotonic() - begun

    def crowd(self):
        others = [self.steady(m, "steady") for m in ("PLAIN", "SCRAM-SHA-256")]
        before = [self.memory(i) for i in NODES]
        since = time.monotonic()
        open_ones = []
        try:
            for k in range(CROWD):
                open_ones.append(self.half_open(NODES[k % N]))
            problems = []

            def many(first):
                try:
                    for number in range(first, first + 50):
                        self.stranger(NODES[number % N], number)
                except Exception as e:
                    problems.append(repr(e))

            threads = [threading.Thread(target=many, args=(50 * k,)) for k in range(8)]
            for t in threads:
                t.start()
            for mechanism in ("SCRAM-SHA-512", "PLAIN") * 3:  # who belongs there comes in
                self.lists(self.sasl(mechanism, "alice", "looking-glass"))
            for t in threads:
                t.join()
            expect(not problems, problems[:1])
            after = [self.memory(i) for i in NODES]
        finally:
            for s in open_ones:
                s.close()
        ends = [self.steady_end(one, since) for one in others]
        expect(max(longest for _, longest in ends) < NOTICE_S, "others noticed: %r" % ends)
        grown = max(b - a for a, b in zip(before, after, strict=True))
        expect(grown <= CROWD_MIB, "%d MiB for who is not let in" % grown)
        times = [(self.answers("alice"), self.answers("nobody")) for _ in range(60)]
        known, unknown = (1000 * statistics.quantiles(t)[0] for t in zip(*times, strict=True))
        expect(abs(known - unknown) < 0.5 * max(known, unknown), "%.2f, %.2f" % (known, unknown))
        return (
            "slowest record of others %.0f ms, %d MiB more; first answer to a user who "
            "exists %.2f ms, to one who does not %.2f ms"
            % (1000 * max(longest for _, longest in ends), grown, known, unknown)
        )

    def guesses(self):
        """Each takes the work of a right one. Counted, not timed: how many of them are
        answered before somebody who comes later, from another address."""
        at = (self.brokers.port_of("SASL_SSL", 1), self.brokers.authority.file)
        with contextlib.ExitStack() as held:
            guessers = [
                held.enter_context(RawLogin(*at, source=("127.0.0.2", 0))) for _ in range(GUESSES)
            ]
            alice = held.enter_context(self.login(1))
            answered = select.poll()
            for c in (*guessers, alice):
                c.choose("PLAIN")
            for c in guessers:
                answered.register(c.s, select.POLLIN)
                c.say_alone(b"\0alice\0wrong")
            alice.say(b"\0alice\0looking-glass")
            before = len(answered.poll(0))
        expect(before < GUESSES / 2, "%d guesses went first" % before)
        return "%d of %d went first" % (before, GUESSES)

    # ---- who exists ----------------------------------------------------------
    def refusal(self, mechanism, user):
        """Seconds from the message with the wrong password to its refusal, and the words."""
        with self.login(1) as c:
            if mechanism == "PLAIN":
                c.choose(mechanism)
                message = b"\0%s\0wrong" % user.encode()
            else:
                nonce = c.scram_first(user).split(",")[0]
                message = b"c=biws,%s,p=%s" % (nonce.encode(), base64.b64encode(os.urandom(32)))
            begun = time.monotonic()
            try:
                c.say(message)
            except Refused as e:
                return time.monotonic() - begun, str(e)
        raise Failed("%s is let in by %s" % (user, mechanism))

    def refusal_times(self):
        """In turns, and by the quickest quarter: what else the machine does only adds.
        admin is in the configuration, alice in the metadata."""
        told = []
        for mechanism, users in (
            ("PLAIN", ("nobody", "alice", "admin")),
            ("SCRAM-SHA-256", ("nobody", "alice")),
        ):
            rounds = [[self.refusal(mechanism, user) for user in users] for _ in range(60)]
            words = {text for one in rounds for _, text in one}
            expect(len(words) == 1, "%s: %r" % (mechanism, words))
            ms = [
                1000 * statistics.quantiles(t for t, _ in of_user)[0]
                for of_user in zip(*rounds, strict=True)
            ]
            each = ("%s %.2f ms" % pair for pair in zip(users, ms, strict=True))
            told.append("%s: %s" % (mechanism, ", ".join(each)))
            expect(max(ms) - min(ms) < 1 + 0.5 * max(0, max(ms) - REFUSAL_MS), told[-1])
        return "; ".join(told)


def fake_time():
    """Debian's library for clocks that are wrong."""
    for folder in ("x86_64-linux-gnu", "aarch64-linux-gnu"):
        path = "/usr/lib/%s/faketime/libfaketime.so.1" % folder
        if os.path.exists(path):
            return path
    raise Failed("no libfaketime")
