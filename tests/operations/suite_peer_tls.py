"""Brokers that talk in TLS: a cluster under load goes there from plain text, and to
certificates of another authority, one broker after the other; who does not show that he
is a broker is refused."""

import os
import signal
import subprocess
import threading
import time

from crashes import BrokerProcess
from harness import die_with_parent, expect, run, until
from suite_security import Authority, Brokers, N

TOPIC = "peers"


class Load:
    """Numbers, one a line, with acks=all, until it is ended. (kcat would end when it is
    connected to nobody for a moment.)"""

    def __init__(self, flotilla, bootstrap):
        self.bootstrap, self.count, self.ending = bootstrap, 0, threading.Event()
        self.producer = subprocess.Popen(
            [flotilla, "produce", TOPIC, "-b", bootstrap],
            stdin=subprocess.PIPE,
            stderr=subprocess.PIPE,
            preexec_fn=die_with_parent,
        )
        self.thread = threading.Thread(target=self.write, daemon=True)
        self.thread.start()

    def write(self):
        while not self.ending.wait(0.01):
            for _ in range(10):
                self.producer.stdin.write(b"%d\n" % self.count)
                self.count += 1
            self.producer.stdin.flush()

    def end(self):
        """All of them were acknowledged, and are there once."""
        self.ending.set()
        self.thread.join(60)
        expect(not self.thread.is_alive(), "the producer takes no more lines")
        _, err = self.producer.communicate(timeout=120)
        expect(self.producer.returncode == 0, err.decode()[-600:])
        out = run(
            ["kcat", "-C", "-t", TOPIC, "-b", self.bootstrap, "-o", "beginning", "-e", "-q"],
            timeout=120,
        )
        got = sorted(int(line) for line in out.split())
        expect(got == list(range(self.count)), "%d of %d lines" % (len(got), self.count))
        return "%d lines" % self.count


class Peers(Brokers):
    """Two shards each, so that connections between them move."""

    def __init__(self, flotilla, port):
        super().__init__(flotilla, port)
        self.other = Authority(os.path.join(self.folder, "other"))
        self.peers = ["127.0.0.1:%d" % self.ports[4 * N + i] for i in range(N)]
        self.trusted = os.path.join(self.folder, "trusted.pem")
        self.trust(self.authority)

    def trust(self, *authorities):
        with open(self.trusted + ".new", "w") as out:
            for one in authorities:
                with open(one.file) as f:
                    out.write(f.read())
        os.rename(self.trusted + ".new", self.trusted)

    def write(self, i, tls="off", own=None, node=None):
        config = {
            "node.id": node or i + 1,
            "listeners": "PLAINTEXT://localhost:%d" % self.port("PLAINTEXT", i),
            "peer.listener": self.peers[i] if node is None else "127.0.0.1:%d" % self.admin(1),
            "seeds": ",".join(self.peers),
            "admin.listener": "",
            "log.dirs": os.path.join(self.folder, str(node or i), "data"),
            "shards": 2,
            "default.replication.factor": N,
            "peer.tls": tls,
        }
        if node is not None:
            config["listeners"] = "PLAINTEXT://localhost:%d" % self.admin(0)
        if tls != "off":
            config["listener.name.peer.ssl.keystore.location"] = own or self.own(i)
            config["listener.name.peer.ssl.truststore.location"] = self.trusted
        os.makedirs(os.path.join(self.folder, str(node or i)), exist_ok=True)
        with open(self.properties(node or i), "w") as f:
            f.writelines("%s=%s\n" % item for item in config.items())

    def own(self, i):
        return self.authority.path("broker-%d.pem" % i)

    def healthy(self):
        at = ["-b", self.bootstrap("PLAINTEXT")]
        run([self.flotilla, "cluster", "health", "--until-healthy", "--wait", "60", *at], 70)

    def restart(self, i, tls):
        self.write(i, tls)
        self.processes[i].terminate()
        self.processes[i].wait(60)
        self.begin(i)
        self.wait(i)
        self.healthy()

    def says(self, i, text, times=1):
        until(
            lambda: self.log(i).count(text) >= times,
            lambda: "%d does not say %r %d times:\n%s" % (i, text, times, self.log(i)[-900:]),
            seconds=20,
        )


class PeerTls:
    def __init__(self, report, build, port):
        self.report = report
        self.flotilla = os.path.abspath(os.path.join(build, "flotilla"))
        self.brokers = Peers(self.flotilla, port)
        self.load = None

    def all(self):
        suite = self.report.suite("security between brokers")
        check = self.report.check
        try:
            for i in range(N):
                self.brokers.authority.sign("broker-%d" % i)
            if not check("start of three brokers in plain text", self.start):
                return
            check("brokers go to TLS one by one, under load", self.to_tls)
            check("brokers go to another authority, under load", self.to_other)
            check("everything written meanwhile is there once", self.load.end)
            check("a broker without a certificate is refused", self.plain_refused)
            check("a broker with a stranger's certificate is refused", self.stranger_refused)
        finally:
            self.brokers.stop()
            if suite.failed:
                for i in range(N):
                    print("broker %d: %s" % (i + 1, self.brokers.log(i)[-3000:]))
            self.brokers.remove()

    def start(self):
        self.brokers.start()
        at = ["-b", self.brokers.bootstrap("PLAINTEXT")]
        run([self.flotilla, "topic", "create", TOPIC, "-p", "6", "-r", "3", *at])
        self.load = Load(self.flotilla, self.brokers.bootstrap("PLAINTEXT"))

    def to_tls(self):
        for tls in ("accept", "required"):
            for i in range(N):
                self.brokers.restart(i, tls)
        for i in range(N):
            last = self.brokers.log(i).rsplit('"starting" node=', 1)[-1]
            expect("tls=yes" in last and "tls=no" not in last, last[-900:])

    def to_other(self):
        """New trust, new certificates, and the old trust away; no restart. Then all connect
        anew, since a broker is killed."""
        b = self.brokers
        used = 'loaded a new certificate" listener=peer'
        b.trust(b.authority, b.other)
        for i in range(N):
            b.says(i, used, 1)
        for i in range(N):
            os.rename(b.other.sign("broker-%d" % i), b.own(i))
            b.says(i, used, 2)
        b.trust(b.other)
        for i in range(N):
            b.says(i, used, 3)
        for i in range(N):
            b.kill(i)
            b.begin(i)
            b.wait(i)
            b.healthy()

    def refused(self, tls, own, why):
        """A fourth process that wants to join hears `why`, and is not let in."""
        b = self.brokers
        node = 9
        b.write(0, tls, own, node)
        log = os.path.join(b.folder, str(node), "log")
        process = BrokerProcess(
            [self.flotilla, "server", "--config", b.properties(node)],
            stdout=subprocess.DEVNULL,
            stderr=open(log, "wb"),
            preexec_fn=die_with_parent,
        )

        def said():
            with open(log) as f:
                return f.read()

        try:
            until(lambda: why in said(), lambda: said()[-900:], seconds=20)
            begun = time.monotonic()
            until(lambda: time.monotonic() - begun > 2 or b"\n9 " in self.nodes(), str, 10)
            expect(b"\n9 " not in self.nodes(), "it was let in")
        finally:
            process.send_signal(signal.SIGKILL)
            process.wait()

    def nodes(self):
        return run([self.flotilla, "node", "list", "-b", self.brokers.bootstrap("PLAINTEXT")])

    def plain_refused(self):
        self.refused("off", None, "requires TLS (peer.tls=required)")
        self.brokers.says(0, 'rejected a peer connection" address=127.0.0.1 ')

    def stranger_refused(self):
        stranger = Authority(os.path.join(self.brokers.folder, "stranger")).sign("stranger")
        self.refused("required", stranger, "rejected the certificate of this broker")
