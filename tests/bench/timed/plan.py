"""The loads that are measured, and the table lines and targets that are derived from them."""

from dataclasses import dataclass

PARTITIONS = 12
RECORD_BYTES = 1024
# Segments and retention are small, so that a topic reaches its limit within seconds.
SEGMENT_BYTES = 32 << 20
RETENTION_BYTES = 16 << 20
BACKLOG_AGE_S = 5
S3_DELAY_MS = 30
VOLUME_DELAY_US = 1200  # the loop device adds a little
VOLUME_BYTES_PER_S, VOLUME_IOPS = 125_000_000, 3000
QUIET_PARTITIONS, TRICKLE_RECORD_BYTES, TRICKLE_RATE = 3000, 200, 1500
MANY_PARTITIONS, TAILING_CONSUMERS = 5000, 5
PROCESSORS, TRANSACTION_PARTITIONS = 8, 3

FLOTILLAS = ("flotilla", "other", "release")
AT_DEFAULTS = (*FLOTILLAS, "kafka")
BROKERS = (*AT_DEFAULTS, "kafka-sync")
NATS = ("nats", "nats-sync")


def retention(partition_bytes):
    return f"retention.bytes={partition_bytes}", f"segment.bytes={SEGMENT_BYTES}"


RETAINED = retention(RETENTION_BYTES)
NO_NAGLE = ("socket.nagle.disable=true",)


@dataclass(frozen=True)
class Row:
    name: str
    kind: str  # the method of `Runs` that measures it
    systems: tuple = BROKERS
    batch: int = 0  # bytes of a pre-encoded batch; 0 selects a client library
    record_bytes: int = RECORD_BYTES
    java: bool = False
    rdkafka: tuple = ()
    rate: int = 0  # records per second; 0 is unlimited
    new_cluster: bool = False  # each run has a cluster of its own
    rounds: int = 0  # overrides --rounds
    request_bytes: int = 0  # the most bytes of pre-encoded batches per request; 0 is the default
    part: str = "main"  # the rows of a part are published together
    tls: bool = False  # these rows share their clusters
    codec: str = "none"
    one_at_a_time: bool = False  # an idle cluster would take CPU time from the measured one
    topic_config: tuple = ()
    connections: int = 2  # of the pre-encoded client, to each broker
    volumes: bool = False  # each broker has its own volume, with a latency
    capped: bool = False  # those also have a bandwidth and an IOPS limit

    @property
    def own_cluster(self):
        """Whether the row cannot use the warm clusters of the plain rows."""
        return self.tls or self.part == "production"

    def systems_among(self, chosen):
        """On a slow volume, Kafka always runs both with and without fsync."""
        if self.kind == "volume" and "kafka" in chosen:
            chosen = dict.fromkeys((*chosen, "kafka-sync"))
        return [name for name in chosen if name in self.systems]


ROWS = {row.name: row for row in (
    Row("16k", "produce", (*BROKERS, "baseline", *NATS), batch=16 << 10),
    Row("256k", "produce", (*BROKERS, *NATS), batch=256 << 10),
    Row("java", "produce", java=True),
    Row("1k", "produce", (*BROKERS, *NATS), batch=1 << 10),
    # The default queue of 1 GB would take seconds to drain after the run.
    Row("librdkafka", "produce", rdkafka=("queue.buffering.max.kbytes=102400",)),
    Row("librdkafka-100", "produce", rdkafka=("queue.buffering.max.kbytes=102400",),
        record_bytes=100),
    Row("latency", "latency", (*BROKERS, "baseline", *NATS), rate=5000, rdkafka=NO_NAGLE),
    Row("read", "read", batch=16 << 10),
    Row("transactions", "transactions"),
    Row("zstd", "compressed", AT_DEFAULTS, tls=True, codec="zstd"),
    Row("lz4", "compressed", AT_DEFAULTS, tls=True, codec="lz4"),
    Row("tls-read", "tls_read", AT_DEFAULTS, batch=16 << 10, tls=True),
    # Kafka is left out, because cgroup v1 does not throttle background writeback.
    Row("mixed", "mixed", FLOTILLAS, batch=16 << 10, new_cluster=True, rounds=1),
    Row("failover", "failover", rate=3000, new_cluster=True),
    Row("tier", "tier", ("flotilla", "other", "kafka"), batch=16 << 10, new_cluster=True,
        part="tier"),
    Row("tier-s3", "tier_s3", ("flotilla", "other"), batch=16 << 10, new_cluster=True,
        part="tier"),
    Row("volume", "volume", batch=16 << 10, part="production", volumes=True),
    Row("volume-latency", "latency", (*AT_DEFAULTS, "baseline"), rate=5000, rdkafka=NO_NAGLE,
        part="production", volumes=True),
    # With fewer connections, the limit on requests in flight would hold the client back.
    Row("volume-half", "half_loaded", (*FLOTILLAS, "baseline"), batch=16 << 10, connections=12,
        rate=VOLUME_BYTES_PER_S // 2 // RECORD_BYTES, part="production", volumes=True, capped=True),
    Row("quiet", "quiet", FLOTILLAS, batch=TRICKLE_RECORD_BYTES, rate=TRICKLE_RATE,
        record_bytes=TRICKLE_RECORD_BYTES, new_cluster=True, rounds=1, part="production",
        volumes=True, capped=True),
    Row("tls", "tls", AT_DEFAULTS, batch=16 << 10, tls=True, part="production"),
    # Requests are at most as large as those of Kafka's Java producer.
    Row("partitions", "partitions", AT_DEFAULTS, batch=4 << 10, request_bytes=1 << 20,
        part="production", one_at_a_time=True),
)}


def latency_seconds(seconds):
    return max(1, seconds // 2)


def group_lags(seconds):
    """How many seconds each group of the row `mixed` stays behind the producers."""
    return {"tail": 0, "near": seconds / 2, "far": seconds * 1.5}


@dataclass(frozen=True)
class Target:
    text: str
    limit: float  # a factor on the figure of `system`, or an absolute value without one
    system: str = ""
    at_most: bool = False


@dataclass(frozen=True)
class Line:
    title: str  # can name the fields of the row's setup in braces
    row: str
    figure: str
    unit: str
    targets: tuple = ()
    each_round: bool = False  # shows and judges every round instead of the median


KAFKAS_RATE = Target("Kafka's rate", 1, "kafka")
AHEAD = Target("1.2 × Kafka's rate", 1.2, "kafka")
NO_LOSS = Target("The other build's rate", 1, "other")
FROM_MEMORY = Target("Under 10%", 10, at_most=True)


def read_lines(title, name, targets, device_targets=()):
    return (Line(title, "read", f"{name}_mb", " MB/s", targets),
            Line("… share read from the device", "read", f"{name}_device", "%", device_targets))


def compressed_lines(codec):
    return (Line(f"Produce JSON with {codec} over TLS", codec, "mb", " MB/s", (KAFKAS_RATE,)),
            Line("… broker CPU time per GB", codec, "cpu", " s"),
            Line("… read it back", codec, "read_mb", " MB/s", (KAFKAS_RATE,)),
            Line("… broker CPU time per GB read", codec, "read_cpu", " s"))


def acknowledgement_lines(title, row):
    return tuple(Line(title.format(name), row, f"ack_{name}", " ms") for name in ("p50", "p99"))


def nats_lines(row):
    ahead = tuple(Target(f"The rate of {name}", 1, name) for name in NATS)
    return (Line(f"Produce in units of {ROWS[row].batch >> 10} KiB", row, "mb", " MB/s", ahead),
            Line("… broker CPU time per GB", row, "cpu", " s"),
            Line("… resident memory of the largest broker", row, "rss", " MB"))


TRANSACTIONS = Line("Exactly-once transactions", "transactions", "rate", "/s", (KAFKAS_RATE,))
START = Line("Start to first acknowledged record", "failover", "start", " s")
KILL = Line("Longest pause in writes after `kill -9` of a broker", "failover", "pause", " s")
P99 = Line("End-to-end p99 latency at 5,000 records/s", "latency", "p99", " ms")
JAVA = Line("Produce with the Java client", "java", "mb", " MB/s", (NO_LOSS,))
LIBRDKAFKA = (
    Line("Produce with librdkafka", "librdkafka", "mb", " MB/s", (AHEAD,)),
    Line("… broker CPU time per GB", "librdkafka", "cpu", " s"),
    Line("… resident memory of the largest broker", "librdkafka", "rss", " MB"),
)
RECENT = read_lines(f"Read a backlog written {BACKLOG_AGE_S} s ago", "recent", (KAFKAS_RATE,),
                    (FROM_MEMORY,))

HEADLINES = (START, KILL, P99, JAVA, compressed_lines("zstd")[0], TRANSACTIONS, *LIBRDKAFKA,
             RECENT[0])
TABLES = {
    "produce": (
        Line("Produce pre-encoded 16 KiB batches", "16k", "mb", " MB/s",
             (Target("70% of the baseline", 0.7, "baseline"),)),
        Line("… broker CPU time per GB", "16k", "cpu", " s",
             (Target("At most 3 × the baseline", 3, "baseline", at_most=True),)),
        Line("… bytes written per byte", "16k", "written", ""),
        Line("Produce pre-encoded 256 KiB batches", "256k", "mb", " MB/s", (KAFKAS_RATE,)),
        Line("… p99 latency of each round", "256k", "p99", " ms",
             (Target("Below Kafka's in every round", 1, "kafka", at_most=True),), each_round=True),
        Line("Produce pre-encoded 1 KiB batches", "1k", "mb", " MB/s", (KAFKAS_RATE,)),
        Line("… bytes written per byte", "1k", "written", "",
             (Target("At most 7.5", 7.5, at_most=True),)),
        JAVA,
        Line("… bytes written per byte", "java", "written", "",
             (Target("At most 4.5", 4.5, at_most=True),)),
        *LIBRDKAFKA,
        Line("Produce 100-byte records with librdkafka", "librdkafka-100", "mb", " MB/s", (AHEAD,)),
        Line("… broker CPU time per GB", "librdkafka-100", "cpu", " s"),
    ),
    "traffic": (
        *compressed_lines("zstd"),
        *compressed_lines("lz4"),
        Line("Read a cached backlog over TLS", "tls-read", "mb", " MB/s",
             (Target("1.5 × Kafka's rate", 1.5, "kafka"),)),
        Line("… broker CPU time per GB", "tls-read", "cpu", " s"),
        TRANSACTIONS,
        Line("… p50 commit latency", "transactions", "p50", " ms"),
        Line("… p99 commit latency", "transactions", "p99", " ms"),
    ),
    "read": (
        *RECENT,
        *read_lines("Further groups read it, one at a time", "again", (KAFKAS_RATE,),
                    (FROM_MEMORY,)),
        *read_lines("Eight groups read it at once", "eight", (AHEAD,)),
        *read_lines("Cold read", "cold", (KAFKAS_RATE, NO_LOSS)),
    ),
    "mixed": (
        Line("Produce at half of a cap of {cap} MB/s", "mixed", "mb", " MB/s"),
        Line("… p99 latency", "mixed", "p99", " ms"),
        Line("A group at the tail", "mixed", "tail_mb", " MB/s"),
        Line("A group {lags[near]:g} s behind", "mixed", "near_mb", " MB/s"),
        Line("A group {lags[far]:g} s behind", "mixed", "far_mb", " MB/s"),
        Line("Share of the groups' bytes read from the device", "mixed", "device", "%"),
        Line("Device reads and writes per broker", "mixed", "disk_mb", " MB/s"),
    ),
    "tier": (
        Line("Read one partition from a directory store", "tier", "mb", " MB/s", (KAFKAS_RATE,)),
        Line("End-to-end p99 latency of another topic", "tier", "quiet_p99", " ms"),
        Line("… factor during a replay at half speed", "tier", "p99_factor", "",
             (Target("At most 2", 2, at_most=True),)),
        Line("… rate of that replay", "tier", "replay_mb", " MB/s"),
        Line("Read one partition from MinIO through a proxy", "tier-s3", "mb", " MB/s"),
        Line(f"… share of that rate with {S3_DELAY_MS} ms added to each request", "tier-s3",
             "delayed_share", "%", (Target("At least 80%", 80),)),
        Line("… time to the first record", "tier-s3", "first_ms", " ms",
             (Target("At most 200 ms", 200, at_most=True),)),
    ),
    "latency": (Line("End-to-end p50 latency at 5,000 records/s", "latency", "p50", " ms"),
                P99, *acknowledgement_lines("… {} until the acknowledgement", "latency"),
                START, KILL),
    "nats": (
        *nats_lines("16k"), *nats_lines("256k"), *nats_lines("1k"),
        *acknowledgement_lines("{} latency of acknowledgements at 5,000 records/s", "latency"),
    ),
    "production": (
        Line("Slow volume: one 4 KiB write to the device", "volume", "device_ms", " ms"),
        Line("… p50 latency of single 64 KiB batches", "volume", "commit_p50", " ms"),
        Line("… produce 16 KiB batches", "volume", "mb", " MB/s",
             (Target("The rate of Kafka with fsync", 1, "kafka-sync"),)),
        Line("… p99 latency at that rate", "volume", "p99", " ms"),
        Line("… end-to-end p50 latency at 5,000 records/s", "volume-latency", "p50", " ms"),
        Line("… end-to-end p99 latency", "volume-latency", "p99", " ms"),
        *acknowledgement_lines("… {} until the acknowledgement", "volume-latency"),
        Line("Half of a volume's bandwidth: produce 16 KiB batches", "volume-half", "mb", " MB/s"),
        Line("… p50 latency", "volume-half", "p50", " ms"),
        Line("… p99 latency", "volume-half", "p99", " ms",
             (Target("At most twice the baseline's", 2, "baseline", at_most=True),
              Target("Under 40 ms", 40, at_most=True))),
        Line("… bytes written per byte, on each volume", "volume-half", "written", "",
             (Target("At most 1.2", 1.2, at_most=True),)),
        Line("… writes to each volume", "volume-half", "writes", "/s"),
        Line(f"{QUIET_PARTITIONS:,} quiet partitions: writes to each volume", "quiet", "writes",
             "/s"),
        Line("… restart a broker, until it is in sync", "quiet", "restart", " s"),
        Line("… replace its disk, until it is in sync", "quiet", "replace", " s"),
        Line(f"{MANY_PARTITIONS:,} partitions: produce 4 KiB batches", "partitions", "mb", " MB/s"),
        Line("… delivered to the consumers", "partitions", "delivered_mb", " MB/s"),
        Line("… broker CPU time per GB", "partitions", "cpu", " s"),
        Line("… p99 latency at half that produce rate", "partitions", "half_p99", " ms"),
        Line("… longest request at half that rate, in each round", "partitions", "half_max", " s",
             (Target("At most 1 s", 1, at_most=True),), each_round=True),
        Line("TLS and a quota: produce 16 KiB batches", "tls", "mb", " MB/s"),
        Line("… share of the rate without the quota", "tls", "quota_share", "%",
             (Target("At least 90%", 90),)),
        Line("… broker CPU time per GB", "tls", "cpu", " s"),
    ),
}
