"""What monitoring and probes are told over HTTP is true: counters are what a
client counted, lag is what the group has not read, and a broker is ready when
its replicas are. Brokers of its own."""
import contextlib
import http.client
import json
import os
import re
import shutil
import subprocess
import tempfile
import time
import urllib.parse

import fetch
import messages
from harness import die_with_parent, expect, run, until
from launcher import Cluster
from members import Members

SAMPLE = re.compile(r'([a-z_]+)(?:\{(.*)\})? (\S+)')
LABEL = re.compile(r'([a-z]+)="((?:[^"\\]|\\.)*)"')
SCRAPE_S = 0.2
HICCUP_S = 0.05


class Counting(messages.Connection):
    """Knows how many bytes it sent and was sent."""
    sent = got = 0

    def exchange(self, frame):
        answer = super().exchange(frame)
        self.sent += 4 + len(frame)
        self.got += 8 + len(answer)
        return answer


def unpack_prometheus(folder):
    """Debian's, without installing it: that would start one."""
    run(["sh", "-c", "cd \"$0\" && apt-get -q download prometheus &&"
         " dpkg -x prometheus_*.deb . && rm prometheus_*.deb", folder], 300)


class Prometheus:
    """Scrapes every second, by the rules that the tool generates but for their
    times: five seconds stand for minutes."""

    def __init__(self, flotilla, port, targets):
        self.port = port
        self.data = tempfile.mkdtemp(prefix="flotilla-prometheus-")
        rules = run([flotilla, "generate", "alerts"]).decode()
        rules = re.sub(r"for: \d+m", "for: 5s", rules).replace("[5m]", "[10s]")
        self.write("rules.yml", rules)
        self.write("prometheus.yml", json.dumps({
            "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
            "rule_files": ["rules.yml"],
            "scrape_configs": [{"job_name": "flotilla", "static_configs": [
                {"targets": targets}]}]}))
        self.panels = json.loads(run([flotilla, "generate", "dashboard"]))
        binary = os.path.join(fetch.once("prometheus", unpack_prometheus),
                              "usr", "bin", "prometheus")
        self.process = subprocess.Popen(
            [binary, "--config.file=" + os.path.join(self.data,
                                                     "prometheus.yml"),
             "--storage.tsdb.path=" + os.path.join(self.data, "data"),
             "--web.listen-address=127.0.0.1:%d" % port],
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
            preexec_fn=die_with_parent)

    def write(self, name, text):
        with open(os.path.join(self.data, name), "w") as f:
            f.write(text)

    def remove(self):
        shutil.rmtree(self.data, ignore_errors=True)

    def ask(self, path):
        """None while it is starting: nobody listens, or says that."""
        c = http.client.HTTPConnection("127.0.0.1", self.port, timeout=10)
        try:
            c.request("GET", "/api/v1/" + path)
            answer = json.loads(c.getresponse().read())
        except (ConnectionRefusedError, ValueError):
            return None
        finally:
            c.close()
        expect(answer["status"] == "success", "%s: %r" % (path, answer))
        return answer["data"]

    def query(self, query):
        found = self.ask("query?" + urllib.parse.urlencode({"query": query}))
        return found["result"] if found else []

    def value(self, query):
        found = self.query(query)
        return float(found[0]["value"][1]) if found else None

    def firing(self):
        return {a["labels"]["alertname"] for a in self.ask("alerts")["alerts"]
                if a["state"] == "firing"}

    def watch(self, seconds):
        """All that fired at some moment of this time."""
        told = set()
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            told |= self.firing()
            time.sleep(0.2)
        return told

    def empty_panels(self):
        return {p["title"] for p in self.panels["panels"]
                for t in p["targets"] if not self.query(
                    t["expr"].replace("$__rate_interval", "10s"))}


class Monitoring:
    def __init__(self, report, build, port, full=True):
        self.report, self.full = report, full
        self.cluster = Cluster(build, 3, port,
                               ["group.initial.rebalance.delay.ms=0"])
        self.port = self.cluster.port + 6  # behind listeners and peers
        self.cluster.defines.append("admin.listener=127.0.0.1:%d" % self.port)
        self.cluster.dev_store = True
        self.apis = messages.load()

    def all(self):
        self.report.suite("monitoring")
        check = self.report.check
        try:
            if check("start", self.start):
                check("paths", self.paths)
                check("counters are what a client counted", self.counted)
                check("a group's lag in records and seconds", self.lag)
                check("ready when all replicas are in sync", self.ready)
                if self.full:
                    with self.all_features():
                        check("alerts of a killed broker, and no others",
                              self.alerts)
                    check("10,000 partitions", self.many)
                    check("scraping them holds no producer up", self.unhindered)
        finally:
            self.cluster.close(self.report.failed())

    # ---- asking ------------------------------------------------------------
    def get(self, node, path, method="GET"):
        """Status and text."""
        c = http.client.HTTPConnection("127.0.0.1", self.port + node - 1,
                                       timeout=10)
        try:
            c.request(method, path)
            answer = c.getresponse()
            return answer.status, answer.read().decode()
        finally:
            c.close()

    def metrics(self, node, page="/metrics"):
        """Value by name and labels, as in {("a_total", "in"): 3.0}."""
        status, text = self.get(node, page)
        expect(status == 200, "status %d: %s" % (status, text))
        found = {}
        for line in text.splitlines():
            if not line.startswith("#"):
                name, labels, value = SAMPLE.fullmatch(line).groups()
                values = [v for _, v in LABEL.findall(labels or "")]
                found[(name, *values)] = float(value)
        return found

    def tool(self, *args, timeout=120, stdin=None, status=0):
        return run([self.cluster.binary, *args, "-b", self.cluster.bootstrap],
                   timeout, stdin=stdin, status=status)

    @contextlib.contextmanager
    def link(self):
        """The link `east` mirrors the topic `mirrored` from the broker that this yields."""
        source = Members(os.path.dirname(self.cluster.binary), 1, self.port + 24,
                         ["admin.listener=", "http.listener="])
        source.start()
        try:
            source.call("topic create mirrored -p 1")
            self.tool("link", "create", "east", "--from", source.bootstrap, "--topics", "mirrored")
            yield source
            self.tool("link", "failover", "east", "--yes")
        finally:
            source.close(failed=False)

    def all_features(self):
        """A share group, a tiered topic and a link, so that each dashboard panel has data."""
        self.tool("group", "reset-offsets", "queue", "--share", "-t", "lines", "--to", "end", "-y")
        self.tool("topic", "create", "history", "-p", "1", "-c", "remote.storage.enable=true")
        self.tool("produce", "history", stdin=b"old\n")
        return self.link()

    def everywhere(self, *series, page="/metrics"):
        """The sum over all brokers."""
        return sum(self.metrics(n, page).get(series, 0) for n in (1, 2, 3))

    # ---- checks ------------------------------------------------------------
    def start(self):
        self.cluster.start()
        self.tool("topic", "create", "lines", "-p", "3", "-r", "3")

    def paths(self):
        until(lambda: self.get(2, "/readyz")[0] == 200,
              lambda: self.get(2, "/readyz")[1], 5)
        for path, status, text in (
                ("/", 404, "/metrics"), ("/livez", 200, "ok\n"),
                ("/healthz?verbose", 200, "[+]registered ok\n"),
                ("/readyz?verbose", 200, "readyz check passed\n")):
            got = self.get(2, path)
            expect(got[0] == status and text in got[1], "%s: %r" % (path, got))
        expect(self.get(2, "/livez", "POST")[0] == 405, "POST is answered")
        expect(self.get(2, "/livez", "HEAD") == (200, ""), "HEAD has a body")

    def counted(self):
        before = self.metrics(1)
        c = Counting("127.0.0.1", self.cluster.port, self.apis)
        for _ in range(7):
            c.ask("metadata", 12, {"topics": None})
        for _ in range(2):
            # of a topic that is not there: an error for each partition
            c.ask("list_offsets", 7, {"replica_id": -1, "topics": [{
                "name": "none", "partitions": [
                    {"partition_index": i, "timestamp": -1}
                    for i in range(3)]}]})
        wanted = {
            ("flotilla_request_seconds_count", "Metadata"): 7,
            ("flotilla_request_seconds_count", "ListOffsets"): 2,
            ("flotilla_request_errors_total", "ListOffsets",
             "UNKNOWN_TOPIC_OR_PARTITION"): 6,
            ("flotilla_client_bytes_total", "in"): c.sent,
            ("flotilla_client_bytes_total", "out"): c.got,
            ("flotilla_connections",): 1,
            ("flotilla_connections_opened_total",): 1,
        }

        def differences():
            now = self.metrics(1)
            return {k: now.get(k, 0) - before.get(k, 0) for k in wanted}
        until(lambda: differences() == wanted,
              lambda: "counted %r, told %r" % (wanted, differences()), 5)
        c.socket.sendall(b"GET / HTTP/1.1\r\n\r\n")
        expect(c.socket.recv(1) == b"", "bytes that are no request")
        c.close()
        faults = ("flotilla_client_faults_total",)
        until(lambda: self.metrics(1)[faults] == before[faults] + 1,
              lambda: "no fault was counted", 5)
        return "%d bytes" % (c.sent + c.got)

    def group(self, group):
        """(records, seconds) of its lag, as the one coordinator tells."""
        told = []
        for node in (1, 2, 3):
            m = self.metrics(node)
            if ("flotilla_group_lag", group, "lines") in m:
                told.append((m["flotilla_group_lag", group, "lines"],
                             m["flotilla_group_lag_seconds", group, "lines"]))
        expect(len(told) == 1, "%d brokers tell it" % len(told))
        return told[0]

    def lag(self):
        lines = "".join("%d\n" % i for i in range(3000)).encode()
        self.tool("produce", "lines", stdin=lines)
        self.tool("consume", "lines", "-g", "readers", "-o", "beginning", "-e")
        expect(self.group("readers") == (0, 0), "it has read all")
        begun = time.time()
        self.tool("produce", "lines", stdin=lines)
        ended = time.time()
        written = self.everywhere("flotilla_topic_records_total", "lines")
        expect(written == 6000, "%d records were written" % written)
        told = json.loads(self.tool("group", "describe", "readers", "-o",
                                    "json"))
        expect(self.group("readers")[0] == told["lag"] == 3000,
               "%r, but the tool says %r" % (self.group("readers"), told["lag"]))
        known = self.everywhere("kafka_consumergroup_lag_sum", "readers", "lines",
                                page="/metrics/kafka_exporter")
        expect(known == 3000, "%d by kafka_exporter's name" % known)
        for _ in range(5):
            time.sleep(1)
            # writing and asking take their time
            least = time.time() - ended
            seconds, passed = self.group("readers")[1], time.time() - begun
            expect(least - 1 < seconds < passed + 1,
                   "%.1f s after %.1f to %.1f s" % (seconds, least, passed))
        self.tool("consume", "lines", "-g", "readers", "-e")
        expect(self.group("readers") == (0, 0), "it has read all again")
        return "%.1f s after %.1f s" % (seconds, passed)

    def ready(self):
        """Broker 3 was away while much was written; then 2 is killed."""
        self.cluster.end(3)
        self.tool("bench", "produce", "lines", "-n", "100000", "-s", "1024")
        self.cluster.restart(3)
        said = set()

        def is_ready():
            try:
                status, text = self.get(3, "/readyz")
            except OSError:
                return False
            said.update(text.splitlines()[:-1])
            return status == 200
        until(is_ready, lambda: "it said %r" % said, 60, 0.01)
        # Only the first three are named, and __consumer_offsets may catch up last.
        expect(any("lines/" in line or "__consumer_offsets/" in line for line in said),
               "no replica was named: %r" % said)
        for node in (1, 2):  # leaders know; others hear of it a moment later
            c = messages.Connection("127.0.0.1", self.cluster.port + node - 1,
                                    self.apis)
            topic = c.ask("describe_topic_partitions", 0,
                          {"topics": [{"name": "lines"}]})["topics"][0]
            c.close()
            behind = [p for p in topic["partitions"]
                      if p["leader_id"] == node and 3 not in p["isr_nodes"]]
            expect(not behind, "ready, but not in sync: %r" % behind)
        self.cluster.end(2)
        until(lambda: self.metrics(1)["flotilla_brokers", "down"] == 1 and
              sum(self.metrics(n)["flotilla_under_replicated_partitions",]
                  for n in (1, 3)) > 0,
              lambda: "nobody saw that 2 is gone", 20)
        expect(self.get(3, "/readyz")[0] == 200, "a neighbour's death counts")
        self.cluster.restart(2)
        self.tool("cluster", "health", "--until-healthy", "--wait", "60")

    # ---- a real Prometheus -------------------------------------------------
    def alerts(self):
        prometheus = Prometheus(self.cluster.binary, self.port + 10, [
            "127.0.0.1:%d" % (self.port + i) for i in range(3)])
        load = subprocess.Popen(
            [self.cluster.binary, "bench", "produce", "lines", "-n", "100000000",
             "--rate", "1000", "-b", self.cluster.bootstrap],
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        reader = subprocess.Popen(
            [self.cluster.binary, "consume", "lines", "-g", "watched", "-b",
             self.cluster.bootstrap], stdout=subprocess.DEVNULL)
        try:
            until(lambda: prometheus.value("sum(up)") == 3 and
                  prometheus.firing() == set(),
                  lambda: "it does not reach the brokers", 60)
            told = prometheus.watch(15)
            expect(told == set(), "all is well, but %r" % told)
            empty = prometheus.empty_panels()
            self.cluster.end(2)
            told = prometheus.watch(25)
            self.cluster.restart(2)
            expect(told == {"FlotillaBrokerDown", "FlotillaNotFaultTolerant",
                            "FlotillaPartitionsUnderReplicated"}, repr(told))
            until(lambda: prometheus.firing() == set(),
                  lambda: "still %r" % prometheus.firing(), 60)
        finally:
            for process in (load, reader, prometheus.process):
                process.kill()
                process.wait()
            prometheus.remove()
        # nothing was refused, and no quota held anybody
        expect(empty <= {"Errors in responses"}, "no data for %r" % empty)
        return ", ".join(sorted(told))

    def many(self, n=10000):
        self.tool("topic", "create", "many", "-p", str(n), "-r", "3", "--wait",
                  "120", timeout=130)
        load = subprocess.Popen(
            [self.cluster.binary, "bench", "produce", "lines", "-n", "100000000",
             "-b", self.cluster.bootstrap], stdout=subprocess.DEVNULL)
        times = []

        def scrape():
            begun = time.monotonic()
            expect(self.metrics(1)["flotilla_replicas",] >= n, "are missing")
            times.append(time.monotonic() - begun)
            # others use this machine, too: the quick ones tell of the broker
            return sum(t < SCRAPE_S for t in times) >= 10
        until(scrape, lambda: "scrapes take %r" % sorted(times), 60, 0.05)
        load.kill()
        load.wait()
        times.sort()
        return "half of %d scrapes took at most %.0f ms" % (
            len(times), 1000 * times[len(times) // 2])

    def longest_wait(self, scraped):
        """Seconds, of 3,000 records in three, while these brokers are scraped
        ten times a second."""
        with subprocess.Popen(
                [self.cluster.binary, "bench", "latency", "lines", "-n", "3000",
                 "-o", "json", "-b", self.cluster.bootstrap],
                stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as load:
            while load.poll() is None:
                for node in scraped:
                    self.metrics(node)
                time.sleep(0.1)
            expect(load.returncode == 0, "records were not acknowledged")
            return json.load(load.stdout)["acknowledged"]["max_ms"] / 1000

    def unhindered(self):
        """The best of three: a hiccup that scraping causes is in all."""
        turns = [(self.longest_wait(()), self.longest_wait((1, 2, 3)))
                 for _ in range(3)]
        alone, scraped = map(min, zip(*turns, strict=True))
        text = "longest wait %.0f ms, without scrapes %.0f ms" % (
            1000 * scraped, 1000 * alone)
        expect(scraped < alone + HICCUP_S, text)
        return text
