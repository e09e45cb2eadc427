"""Release 0.6.0 closed an idle segment with a marker that took an offset. After the upgrade, no
consumer gets those markers as records."""

import contextlib
import threading
import time

import messages
import pytest
from backup_cluster import producer, write
from consumers import COMMANDS, RunningConsumer
from folder_bucket import FolderBucket
from frame_relay import FrameRelay
from harness import comes_to, free_ports, run, until
from history import value_of
from upgraded_cluster import (
    CLIENTS,
    PATIENCE,
    TIERED,
    UpgradedCluster,
    check_records,
    wait_for_lags,
)
from wire_client import APIS

# The log of each kind of topic: "r" is a record, "M" a marker, "-" a trimmed record,
# and "t" a tombstone that compaction has removed.
LOGS = {
    "middle": "-rrMrr",
    "last": "-rrM",
    "only": "---M",
    "compacted": "rrrMrrM",
    "after-a-gap": "rrtM",
    "tiered-middle": "-rrMrr",
    "tiered-last": "-rrM",
}
# These commit their position. The others commit the offset after the last record.
PASS_A_LAST_MARKER = {"java", "kafka-python", "librdkafka"}
# Reading these few batches takes fewer fetches than this. A spinning consumer sends thousands.
MAX_EARLY_FETCHES = 100


class FetchLog:
    """Counts the fetches that waited for records, and those that were repeated early."""

    def __init__(self):
        self.connection = threading.local()  # the relay has a thread for each
        self.reset()

    def reset(self):
        self.versions, self.waited, self.early = set(), 0, 0

    def passes(self, direction, frame):
        api = APIS["fetch"]
        if direction == "requests" and int.from_bytes(frame[:2]) == api.key:
            version, id_size = int.from_bytes(frame[2:4]), int.from_bytes(frame[8:10], signed=True)
            body = frame[10 + max(id_size, 0) + (version >= api.request.flexible) :]
            request = messages.Decoder(api.request, version, body).fields(api.request.body)
            self.versions.add(version)
            if time.monotonic() < getattr(self.connection, "half_wait_ends", 0):
                self.early += 1
            elif hasattr(self.connection, "half_wait_ends"):
                self.waited += 1
            self.connection.half_wait_ends = time.monotonic() + request["max_wait_ms"] / 2000
        return True


class MarkedCluster(UpgradedCluster):
    """One broker behind a relay. Each client has its own topics."""

    def __init__(self, build, port, settings):
        relay_port = free_ports(port, 1)
        advertised = f"advertised.listeners=PLAINTEXT://127.0.0.1:{relay_port}"
        super().__init__(build, 1, relay_port + 1, [*settings, advertised])
        self.fetches = FetchLog()
        self.relay = FrameRelay(relay_port, self.port, self.fetches.passes)
        self.logs_by_topic = {t: log for c in (*COMMANDS, "kcat") for t, log in logs_of(c).items()}

    def append(self, topics, n):
        """One batch of n records for each topic."""
        with contextlib.closing(producer(self, **{"linger.ms": 60000})) as client:
            for topic in topics:
                end = self.end_offset(topic)
                records = [record(topic, offset) for offset in range(end, end + n)]
                log = self.logs_by_topic[topic]
                write(
                    client,
                    topic,
                    [(k, None if log[o : o + 1] == "t" else v) for o, k, v in records],
                )

    def end_offset(self, topic):
        return self.partitions(topic)[0]["end"]

    def wait_for_ends(self, ends):
        for topic, end in ends.items():
            comes_to(lambda t=topic: self.end_offset(t), lambda now, e=end: now == e, PATIENCE)

    def write_logs(self):
        """A trim inside the active segment, or max.compaction.lag.ms, causes a marker."""
        logs = self.logs_by_topic
        compact = (
            "-c cleanup.policy=compact -c max.compaction.lag.ms=1000 -c delete.retention.ms=100"
        )
        for topic, log in logs.items():
            self.call(f"topic create {topic} -p 1 {'' if '-' in log else compact}")
        self.append(logs, 3)
        for topic in (t for t in logs if "-" in logs[t]):
            self.call(f"topic trim {topic} --before 1 --yes")
        self.wait_for_ends(dict.fromkeys(logs, 4))
        for topic in (t for t in logs if logs[t] == LOGS["only"]):
            self.call(f"topic trim {topic} --before 3 --yes")
        self.append([topic for topic in logs if "Mrr" in logs[topic]], 2)
        self.wait_for_ends({topic: len(log) for topic, log in logs.items()})
        self.wait_until_gone([record(topic, 2)[1] for topic in logs if "t" in logs[topic]])

        tiered = [topic for topic in logs if "tiered" in topic]
        for topic in tiered:
            self.call(f"config set -t {topic} {TIERED}")
        comes_to(lambda: [t for t in tiered if self.segments(1, t)], lambda t: not t, PATIENCE)


def logs_of(client):
    return {f"{client}.{kind}": log for kind, log in LOGS.items()}


def record(topic, offset):
    return offset, b"<key %d of %s>" % (offset, topic.encode()), value_of(topic, offset)


def records_of(logs):
    return {
        topic: [record(topic, offset) for offset, kind in enumerate(log) if kind == "r"]
        for topic, log in logs.items()
        if "r" in log
    }


@pytest.fixture(scope="module")
def cluster(build, first_port, tmp_path_factory):
    with FolderBucket(tmp_path_factory.mktemp("bucket")) as bucket:
        marked = MarkedCluster(build, first_port + 200, bucket.settings)
        with marked.relay, marked:
            marked.write_logs()
            marked.upgrade()
            yield marked


@pytest.mark.parametrize("client", CLIENTS)
def test_consumer_passes_markers(cluster, client):
    logs = logs_of(client)
    fetches = cluster.fetches
    fetches.reset()
    with RunningConsumer(client, cluster.bootstrap, logs) as running:
        tails = {topic: len(log.split("r")[-1]) for topic, log in logs.items() if "r" in log}
        allowed = dict.fromkeys(tails, 0) if client in PASS_A_LAST_MARKER else tails
        lags = wait_for_lags(cluster, running, allowed)
        waited = fetches.waited
        until(
            lambda: fetches.waited > waited or fetches.early > MAX_EARLY_FETCHES,
            lambda: "the consumer has stopped fetching",
            PATIENCE,
        )
        print(f"Fetch versions {fetches.versions}, {fetches.early} early fetches, lags {lags}")
        assert fetches.early <= MAX_EARLY_FETCHES
        check_records(running, records_of(logs))

        cluster.append(logs, 1)
        wait_for_lags(cluster, running, dict.fromkeys(logs, 0))
        check_records(running, records_of({t: log + "r" for t, log in logs.items()}))


@pytest.mark.parametrize("topic, log", logs_of("kcat").items())
def test_kcat_reaches_the_end(cluster, topic, log):
    printed = run(["kcat", "-b", cluster.bootstrap, "-C", "-t", topic, "-e", "-f", "%o "], PATIENCE)
    assert printed.split() == [b"%d" % offset for offset, kind in enumerate(log) if kind == "r"]
