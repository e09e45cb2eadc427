"""A broker as a service: its log, what SIGHUP changes, what the service manager
is told. Brokers of their own, run as such a manager runs them."""

import json
import os
import signal
import socket
import subprocess
import tarfile

from harness import Lines, capture, expect, free_ports, run
from launcher import Cluster

LIMIT_S = 30
READY = "Transitioning from RECOVERY to RUNNING"


class Service(Cluster):
    """One broker in a scratch folder, with its configuration as a dict."""

    ports_per_broker = 3

    def __init__(self, build, port, **more):
        super().__init__(build, 1, port, dev=False)
        self.file = self.path(1, "server.properties")
        self.before = ()  # a command that starts it
        self.config = self.settings(1) | {"admin.listener": self.address(1, 2)}
        self.env = dict(os.environ, NOTIFY_SOCKET=os.path.join(self.data, "notify"))
        self.config.update({k.replace("_", "."): v for k, v in more.items()})
        self.notified = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.notified.bind(os.path.join(self.data, "notify"))
        self.notified.settimeout(LIMIT_S)

    def __enter__(self):
        self.configure(1, self.config)
        command = [*self.before, *self.server_command(1)]
        self.process = self.spawn(1, command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
        self.lines = Lines(self.process.stderr)
        return self

    def __exit__(self, *_):
        self.stop(signal.SIGKILL)
        self.notified.close()
        self.close()

    def until(self, word):
        """The log's lines up to one with this word."""
        lines = []
        while not lines or word not in lines[-1]:
            line = self.lines.next(LIMIT_S)
            expect(line is not None, "no %r in %s" % (word, "\n".join(lines)))
            lines.append(line)
        return lines

    def hang_up(self, **changes):
        self.config.update({k.replace("_", "."): v for k, v in changes.items()})
        self.configure(1, self.config)
        self.process.send_signal(signal.SIGHUP)

    def shut_down(self):
        """Ends it in order; what the log still says."""
        self.process.send_signal(signal.SIGTERM)
        lines = []
        while (line := self.lines.next(LIMIT_S)) is not None:
            lines.append(line)
        status = self.process.wait(LIMIT_S)
        expect(status == 0, "status %d" % status)
        return lines

    def get(self, key):
        """What the broker says that counts."""
        told = run(
            [self.binary, "config", "get", "-n", "1", "--all", "-o", "json", key]
            + ["-b", "127.0.0.1:%d" % self.port]
        )
        return json.loads(told)[0]["value"]

    def told(self, word):
        """What the service manager is told up to a message with this word."""
        messages = []
        while not messages or word not in messages[-1]:
            messages.append(self.notified.recv(4096).decode())
        return messages


class Services:
    def __init__(self, report, build, port):
        self.report = report
        self.flotilla = os.path.abspath(os.path.join(build, "flotilla"))
        self.build, self.port = build, port

    def all(self):
        self.report.suite("service")
        check = self.report.check
        check("log.format=json: every line is an object", self.json_log)
        check("log.format=json: also why it cannot start", self.json_refusal)
        check("SIGHUP changes what can be changed while it runs", self.reload)
        check("SIGHUP with a broken file changes nothing", self.reload_broken)
        check("SIGHUP: the cluster's settings come first", self.reload_hidden)
        check("log.level and log.format by Kafka's way", self.dynamic_log)
        check("the service manager is told", self.notify)
        check("idle connections at the peer port leave clients room", self.strangers)
        check("debug bundle: all there is, and no secret", self.bundle)
        check("debug bundle: no password of a file on a command line", self.bundle_login)
        check("debug bundle: of a dead broker, and what is missing", self.bundle_dead)
        check("it is a started service while it waits for its seeds", self.notify_waiting)

    def json_log(self):
        with Service(self.build, self.port, log_format="json") as s:
            lines = s.until(READY) + s.shut_down()
        for line in lines:
            o = json.loads(line)
            expect(list(o)[:4] == ["time", "level", "component", "message"], line)
        starts = next(o for o in map(json.loads, lines) if o["message"] == "starting")
        expect(starts["node"] == 1 and starts["data"] == s.config["log.dirs"], repr(starts))

    def json_refusal(self):
        with Service(self.build, self.port, log_format="json", num_partitions="many") as s:
            told = json.loads(s.until("many")[-1])
            expect(told["level"] == "error" and s.process.wait(LIMIT_S) == 1, repr(told))

    def reload(self):
        with Service(self.build, self.port, log_retention_hours=5) as s:
            s.until(READY)
            expect(s.get("log.retention.ms") == "18000000", s.get("log.retention.ms"))
            s.hang_up(log_retention_hours=6, num_partitions=4, message_max_bytes=5000)
            lines = "\n".join(s.until("key=num.partitions"))
            expect('applied a changed setting" key=log.retention.hours value=6' in lines, lines)
            expect('applied a changed setting" key=message.max.bytes value=5000' in lines, lines)
            expect('needs a restart to take effect" key=num.partitions' in lines, lines)
            expect(lines.count("restart") == 1, lines)
            expect(s.get("log.retention.ms") == "21600000", s.get("log.retention.ms"))
            expect(s.get("num.partitions") == "1", s.get("num.partitions"))
            s.hang_up(num_partitions=1, log_level="error")
            s.until("key=log.level value=error")
            expect(s.shut_down() == [], "lines below the level")

    def reload_broken(self):
        with Service(self.build, self.port, socket_request_max_bytes=4000000) as s:
            s.until(READY)
            s.hang_up(message_max_bytes=5000, log_roll_ms="soon")
            expect("soon" in s.until("nothing was changed")[-1], "does not say why")
            expect(s.get("message.max.bytes") == "1048588", s.get("message.max.bytes"))
            # right as a whole, but half of it would need a restart
            del s.config["log.roll.ms"]
            s.hang_up(message_max_bytes=20000000, socket_request_max_bytes=30000000)
            expect("socket.request.max.bytes" in s.until("nothing was changed")[-1], "why")
            expect(s.get("message.max.bytes") == "1048588", s.get("message.max.bytes"))
            os.truncate(s.file, 0)
            s.process.send_signal(signal.SIGHUP)
            expect("nothing was changed" in s.until("no longer contains any")[-1],
                   "an empty file counts")
            os.unlink(s.file)
            s.process.send_signal(signal.SIGHUP)
            expect(s.file in s.until("nothing was changed")[-1], "does not say why")
            s.shut_down()

    def strangers(self):
        s = Service(self.build, self.port)
        s.before = ("prlimit", "--nofile=256")
        with s:
            s.until(READY)
            idle = [socket.create_connection(("127.0.0.1", s.port + 1)) for _ in range(300)]
            expect(idle[-1].recv(1) == b"", "the last one is answered")
            s.get("node.id")
            lines = s.shut_down()
        for one in idle:
            one.close()
        expect(not any("too many open files" in line for line in lines), "\n".join(lines))

    def set(self, s, *settings):
        run([self.flotilla, "config", "set", "-b", "127.0.0.1:%d" % s.port, *settings])

    def reload_hidden(self):
        with Service(self.build, self.port) as s:
            s.until(READY)
            self.set(s, "message.max.bytes=7000")
            s.hang_up(message_max_bytes=5000)
            s.until("key=message.max.bytes value=7000")
            expect(s.get("message.max.bytes") == "7000", s.get("message.max.bytes"))
            s.shut_down()

    def dynamic_log(self):
        with Service(self.build, self.port) as s:
            s.until(READY)
            self.set(s, "log.format=json", "log.level=info")
            s.hang_up(message_max_bytes=5000)
            expect(json.loads(s.until("5000")[-1])["key"] == "message.max.bytes", "no object")
            self.set(s, "log.level=error")
            expect(s.shut_down() == [], "lines below the level")

    def notify(self):
        with Service(self.build, self.port) as s:
            told = s.told("READY=1")[-1]
            expect("STATUS=Serving clients at 127.0.0.1:%d" % s.port in told, told)
            s.hang_up(message_max_bytes=5000)
            expect("MONOTONIC_USEC=" in s.told("RELOADING=1")[-1], "no time")
            s.told("READY=1")
            expect(s.get("message.max.bytes") == "5000", s.get("message.max.bytes"))
            s.shut_down()
            s.told("STOPPING=1")

    def read_bundle(self, s, *more):
        """The files of a bundle by name, and what the tool says."""
        file = os.path.join(s.data, "bundle.tar.gz")
        args = ["-b", "127.0.0.1:%d" % s.port, "--config", s.file, "-o", file, *more]
        done = capture([self.flotilla, "debug", "bundle", *args], timeout=LIMIT_S)
        said = done.stderr.decode()
        expect(done.returncode == 0 and done.stdout.decode() == file + "\n", said)
        expect(os.stat(file).st_mode & 0o777 == 0o600, "others may read it")
        with tarfile.open(file) as tar:
            files = {m.name: tar.extractfile(m).read().decode() for m in tar}
        return {name.removeprefix("flotilla-debug/"): text for name, text in files.items()}, said

    def bundle(self):
        with Service(self.build, self.port) as s:
            s.until(READY)
            run([self.flotilla, "topic", "create", "orders", "-b", "127.0.0.1:%d" % s.port])
            log = os.path.join(s.data, "log")
            with open(log, "w") as f:
                f.write("somebody logged hush-hush and open-sesame\n")
            with open(s.file, "a") as f:
                f.write("ssl.key.password=hush-hush\n#ssl.key.password=former-phrase\n")
                f.write('sasl.jaas.config=a.B required \\\n password="open-sesame";\n')
            files, said = self.read_bundle(s, "--log", log, "-X", "sasl.password=option")
            s.shut_down()
        expect(said == "nothing is missing\n", said)
        for secret in ("hush-hush", "open-sesame", "former-phrase"):
            names = [name for name, text in files.items() if secret in text]
            expect(not names, "%s is in %s" % (secret, names))
        for name, word in (
            ("summary.txt", "nothing is missing"),
            ("broker/log.txt", "somebody logged [hidden] and [hidden]"),
            ("broker/server.properties", "ssl.key.password=[hidden]"),
            ("broker/server.properties", "log.dirs=" + s.config["log.dirs"]),
            ("broker/metrics.txt", "flotilla_"),
            ("broker/readyz.txt", "200 OK"),
            ("broker/limits.txt", "Max open files"),
            ("machine/version.txt", "flotilla "),
            ("cluster/status.json", '"controller":1'),
            ("cluster/topics-described.json", '"topic":"orders"'),
            ("cluster/config-broker-1.json", '"log.dirs"'),
        ):
            expect(word in files.get(name, ""), "no %s in %s" % (word, name))

    def bundle_login(self):
        """The file is as Windows saves it, and a pipe, which can be read only once."""
        jaas = "org.apache.kafka.common.security.plain.PlainLoginModule required "
        s = Service(self.build, self.port, sasl_enabled_mechanisms="PLAIN")
        s.config["listeners"] = "SASL_" + s.config["listeners"]
        s.config["plain.sasl.jaas.config"] = jaas + 'user_admin="hush-hush";'
        file = "security.protocol = SASL_PLAINTEXT\r\nsasl.mechanism=GSSAPI\r\n"
        file += 'sasl.jaas.config=%s\\\r\n  username="admin" password="hush-hush";' % jaas
        with s:
            s.until(READY)
            trace, bundle = (os.path.join(s.data, name) for name in ("trace", "bundle.tar.gz"))
            run(
                ["strace", "-f", "-s", "4096", "-e", "trace=execve", "-o", trace]
                + [self.flotilla, "debug", "bundle", "-b", "127.0.0.1:%d" % s.port, "-o", bundle]
                + ["--config", s.file, "--log", s.file, "--command-config", "/dev/stdin"]
                + ["-X", "sasl.mechanism=PLAIN"],
                stdin=file.encode(),
            )
            with open(trace) as f, tarfile.open(bundle) as tar:
                started = f.read()
                status = tar.extractfile("flotilla-debug/cluster/status.json").read()
        expect(b'"controller":1' in status, repr(status))
        expect('"cluster", "status"' in started and "hush" not in started, started[-600:])

    def bundle_dead(self):
        with Service(self.build, self.port) as s:
            s.until(READY)
            s.shut_down()
            files, said = self.read_bundle(s, "--wait", "1", "--log", s.file)
        for word in ("No broker responds", "no broker responds for the data",
                         "no broker is running"):
            expect(word in said and word in files["summary.txt"], "no %r in %s" % (word, said))
        expect("node.id=1" in files["broker/server.properties"], repr(files))

    def notify_waiting(self):
        s = Service(self.build, self.port)
        other = "127.0.0.1:%d" % free_ports(s.port + 40, 1)
        s.config["seeds"] = s.config["peer.listener"] + "," + other
        with s:
            told = s.told("READY=1")[-1]
            expect("STATUS=Not ready yet" in told and other in told, told)
            s.shut_down()
        return told.split("STATUS=")[1]
