"""The clusters that are measured: three brokers each, on loopback."""
import os
import shutil
import signal
import subprocess
import tempfile

import harness
import kafka_peer
import launcher
import loads
import release

NATS_VERSION = "2.15.2"
NATS_ROUTES = 3


class Flotilla(launcher.Cluster):
    name, wire = "flotilla", "kafka"
    flush_delay = 2.1  # seconds until the last records are written to segments

    def __init__(self, options):
        super().__init__(options.build, port=options.port)
        self.dir = self.data

    def data_folders(self):
        return [self.path(node, "data") for node in self.ports]

    def use_tls(self):
        """For clients and brokers, as `flotilla dev --secure` has it."""
        self.more = ("--secure",)
        self.client = os.path.join(self.data, "client.properties")

    def stop_last(self):
        last = self.started_by_hand.get(self.n)
        if last:
            last.terminate()
            last.wait()
        else:
            self.end(self.n, signal.SIGTERM)

    def start_last(self, has_new_disk):
        self.restart(self.n)
        if has_new_disk:
            self.wait_log(self.n, "replace-disk")
            self.call(f"node replace-disk {self.n} --yes")

    def stop(self):
        super().stop()
        self.remove()


class Release(Flotilla):
    """An earlier release of ours, driven by today's tool."""
    name = "release"

    def __init__(self, options):
        super().__init__(options)
        self.binary = os.path.join(harness.ROOT,
                                   release.release(options.build), "flotilla")


class Other(Flotilla):
    """The binary that --other names, driven by today's tool."""
    name = "other"

    def __init__(self, options):
        super().__init__(options)
        self.binary = os.path.abspath(options.other)
        version = harness.run([self.binary, "--version"]).decode().split()[1]
        if tuple(map(int, version.split(".")[:2])) >= (0, 4):
            # The launcher leaves these out for every release.
            self.defines += ["topic.delete.grace.ms=0", "tier.url="]
        self.defines += options.other_define


class FlotillaTls(Flotilla):
    name = "flotilla-tls"

    def __init__(self, options):
        super().__init__(options)
        self.use_tls()


class Processes:
    """Three processes of one directory; what they print goes to its files."""

    def __init__(self, prefix):
        self.dir = tempfile.mkdtemp(prefix="flotilla-bench-" + prefix + "-")
        self.processes = []

    def spawn(self, args):
        with open(os.path.join(self.dir, "%d.log" % len(self.processes)),
                  "wb") as log:
            self.processes.append(subprocess.Popen(
                args, stdout=log, stderr=log,
                preexec_fn=harness.die_with_parent))

    def pids(self):
        return [p.pid for p in self.processes]

    def stop(self):
        for p in self.processes:
            p.terminate()
        for p in self.processes:
            try:
                p.wait(30)
            except subprocess.TimeoutExpired:
                p.kill()
                p.wait()
        shutil.rmtree(self.dir, ignore_errors=True)


class Baseline(Processes):
    """The bare replicated log in baseline/. Each run starts its own nodes."""
    name = wire = "baseline"

    def __init__(self, options):
        super().__init__(self.name)
        self.binary = os.path.join(harness.ROOT, options.build, "bench",
                                   "baseline")

    def data_folders(self):
        return [os.path.join(self.dir, name)
                for name in ("leader", "follower-1", "follower-2")]

    def start(self):
        pass


class Kafka(kafka_peer.KafkaPeer):
    """Three KRaft brokers in combined mode, as Kafka's own files set them:
    no sync before the acknowledgement."""
    name, wire = "kafka", "kafka"
    machine = ("-Xmx1g", "-Xms1g", "-XX:+UseG1GC")
    more = ()
    certificate = None
    # By default, Kafka would delete files a minute later, during another run.
    prompt_deletion = ("log.segment.delete.delay.ms=100",
                       "log.initial.task.delay.ms=100",
                       "log.retention.check.interval.ms=5000")

    def __init__(self, options):
        super().__init__(options.build, 3, 27092,
                         (*self.prompt_deletion, *self.more),
                         "flotilla-bench-%s-" % self.name)
        self.folder = loads.kafka_folder(options.build)

    def data_folders(self):
        return [os.path.join(self.dir, "data-%d" % (i + 1))
                for i in range(self.n)]

    def use_tls(self):
        """For clients and brokers."""
        self.certificate = Certificate()
        self.client = self.certificate.client()
        self.defines += ["listener.security.protocol.map="
                         "PLAINTEXT:SSL,CONTROLLER:PLAINTEXT",
                         *self.certificate.keys()]

    def start(self):
        self.begin()

    def stop(self):
        """A controlled shutdown of all brokers would wait for a quorum."""
        for p in self.processes:
            p.kill()
        super().stop()
        if self.certificate:
            self.certificate.remove()


class KafkaSync(Kafka):
    """The same with a sync of every append."""
    name = "kafka-sync"
    more = ("log.flush.interval.messages=1",)


class Certificate:
    """One that signs itself, of all brokers and for everybody who trusts it."""

    def __init__(self):
        self.dir = tempfile.mkdtemp(prefix="flotilla-bench-tls-")
        self.file = os.path.join(self.dir, "certificate.pem")
        key, self.store = self.file + ".key", self.file + ".store"
        harness.run(["openssl", "req", "-x509", "-nodes", "-newkey", "rsa:2048",
                     "-days", "2", "-subj", "/CN=bench", "-addext",
                     "subjectAltName=DNS:localhost,IP:127.0.0.1", "-keyout",
                     key, "-out", self.file])
        with open(self.store, "w") as out:
            for part in (key, self.file):
                with open(part) as f:
                    out.write(f.read())
        os.chmod(self.store, 0o600)

    def keys(self):
        return ["ssl.keystore.type=PEM", "ssl.keystore.location=" + self.store,
                "ssl.truststore.type=PEM",
                "ssl.truststore.location=" + self.file]

    def client(self):
        path = self.file + ".properties"
        with open(path, "w") as f:
            f.write("\n".join(["security.protocol=SSL"] + self.keys()[2:]) + "\n")
        return path

    def remove(self):
        shutil.rmtree(self.dir, ignore_errors=True)


class KafkaTls(Kafka):
    name = "kafka-tls"

    def __init__(self, options):
        super().__init__(options)
        self.use_tls()


class Nats(Processes):
    """NATS JetStream with file storage, at its defaults: a sync every two
    minutes."""
    name, wire, more = "nats", "nats", ""

    def __init__(self, options):
        super().__init__(self.name)
        self.tools = os.path.join(harness.ROOT, options.build, "nats")
        self.port = harness.free_ports(24222, 16)
        self.url = ",".join("nats://127.0.0.1:%d" % (self.port + i)
                            for i in range(3))

    def start(self):
        routes = ", ".join("nats://127.0.0.1:%d" % (self.port + 10 + i)
                           for i in range(NATS_ROUTES))
        for i in range(3):
            path = os.path.join(self.dir, "%d.conf" % i)
            with open(path, "w") as f:
                f.write("""server_name: n%d
listen: 127.0.0.1:%d
cluster { name: bench, listen: "127.0.0.1:%d", routes: [%s] }
jetstream { store_dir: "%s/data-%d"%s }
""" % (i, self.port + i, self.port + 10 + i, routes, self.dir, i, self.more))
            self.spawn([os.path.join(self.tools, "nats-server"), "-c", path])


class NatsSync(Nats):
    """The same with a sync of every message."""
    name = "nats-sync"
    more = ", sync_interval: always"


ALL = {s.name: s for s in (Flotilla, FlotillaTls, Release, Other, Kafka,
                           KafkaTls, KafkaSync, Nats, NatsSync, Baseline)}


def install(names, build):
    """Fetches and builds what the named systems need, below the build's
    folder."""
    root = os.path.join(harness.ROOT, build)
    loads.fetch_kafka(loads.kafka_folder(build))
    if not any(ALL[n].wire == "nats" for n in names):
        return
    if shutil.which("go") is None:
        raise harness.Failed("NATS is built by Go, which is not there; install "
                             "Go 1.25 or newer, or leave out nats")
    tools = os.path.join(root, "nats")
    os.makedirs(tools, exist_ok=True)
    if not os.path.exists(os.path.join(tools, "nats-server")):
        harness.run(["go", "install", "github.com/nats-io/nats-server/v2@v" +
                     NATS_VERSION], timeout=900,
                    env=dict(os.environ, GOBIN=tools))
    subprocess.run(["go", "build", "-o", os.path.join(tools, "load"), "."],
                   cwd=os.path.join(harness.ROOT, "tests", "bench", "nats"),
                   check=True, timeout=600)
