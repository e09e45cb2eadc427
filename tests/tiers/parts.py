"""Every part of the test suite, and the first tier that runs it.

`make test` runs the parts of TEST, and `make test-ci` those of CI. `make test-all` runs both and
those of ALL, each at its full size. `make test-release` runs the same parts with fewer seeds and
shorter soaks. `make check` runs QUICK. Within one kind, parts start in the order of this table, so
the long ones come first. `make test-all` starts with the stalest.

In a command, {make} and {python} are the programs to call, {build} is the build folder and
{port} is the first of 1,500 ports that no other running part uses.
"""

import os
from dataclasses import dataclass, replace
from enum import Enum


class Tier(Enum):
    CHECK = "check"
    TEST = "test"
    CI = "test-ci"
    RELEASE = "test-release"
    ALL = "test-all"


class Kind(Enum):
    COMPUTE = "compute"  # never waits, and mostly uses all cores; runs at low priority
    CLUSTER = "cluster"  # real brokers that mostly wait; several at a time
    ALONE = "alone"  # needs fixed ports or prompt scheduling; only computing runs beside it
    BENCHMARK = "benchmark"  # compares a time with a limit, so it needs an idle machine


@dataclass(frozen=True)
class Part:
    name: str
    tier: Tier
    kind: Kind
    what: str
    command: str
    full: str = ""  # the command in `make test-all`, if that does more
    release: str = ""  # the command in `make test-release`, if it differs
    root: bool = False  # needs namespaces, mounts or Docker
    lock: str = ""  # parts with the same lock take turns
    idle: bool = False  # a benchmark that low-priority computing disturbs
    needs: str = ""  # a make target that is built before any part starts

    def command_in(self, tier: Tier) -> str:
        return {Tier.ALL: self.full, Tier.RELEASE: self.release}.get(tier) or self.command


CHECK, TEST, CI, RELEASE, ALL = Tier
WHOLE_TIERS = (RELEASE, ALL)  # these run every part, and can be resumed
COMPUTE, CLUSTER, ALONE, BENCHMARK = Kind

SEEDS = "{python} tests/sim/seeds.py {build}/sim_main 1 "
PYTEST = "{python} -m pytest -q --build {build} tests/integration"
INTEGRATION = PYTEST + "/test_*.py"
FEATURES = (PYTEST + " --ignore tests/integration/console --ignore tests/integration/transparency"
            " --ignore-glob 'tests/integration/test_*'")
LANGUAGES = "tests/integration/registry/test_registry_languages.py"
CHAOS_SEEDS = "tests/integration/test_chaos_command.py::test_ten_seeds"
READ_CACHE = "tests/integration/test_read_cache.py"
# The slow tests of each of these folders are a part of their own, so that a run can be resumed.
LONG_FOLDERS = ("backup", "links", "monitoring", "registry", "tier")
SUITE = "{python} tests/harness/run.py --build {build} --port {port} --set "
UPGRADE = "{python} tests/operations/upgrade_test.py --build {build} --port {port} --patience 3"
KAFKA_TESTS = "{python} tests/compat/kafka_tests/run.py --build {build}"
ON_VOLUMES = "make/deps.sh e2fsprogs && {make} {build}/bench/slow_volume && {python} tests/fault/"
OVERLOAD = ON_VOLUMES + "overload/overload.py --build {build} --port {port}"
REHEARSAL = ON_VOLUMES + "rehearsal/rehearsal.py --build {build} --port {port}"
CHAOS_SECONDS = os.environ.get("JEPSEN_TIME")
SKIPPED = 77  # the exit status of a part that cannot run here
QUICK = ("unit-quick", "sim-quick", "lint-quick", "quick-start")
FUZZ_SECONDS = os.environ.get("FUZZ_TIME")


def suite(name: str, tier: Tier, what: str, kind: Kind = CLUSTER, sets: str = "") -> Part:
    """Suites of tests/harness/run.py; `sets` names them if the part's name does not."""
    command = SUITE + (sets or name)
    return Part(name, tier, kind, what, command + " --short", command)


def whole(part: Part) -> Part:
    """A part whose usual command omits scenarios, so that a release needs the full one."""
    return replace(part, release=part.full)


def upgrade(number: int, version: str) -> Part:
    command = f"{UPGRADE} --from {version}"
    what = f"rolling upgrade from release {version} under load, rollback, finalization"
    return Part(f"upgrade-{number}", CI, CLUSTER, what, command + " --short", command)


def slow(name: str, what: str, command: str, *ignored: str, kind: Kind = CLUSTER) -> Part:
    """The tests of a pytest command that CI leaves out."""
    command += " -m 'slow and not benchmark'" + "".join(f" --ignore {path}" for path in ignored)
    return Part(f"slow-{name}", ALL, kind, f"the slow tests of {what}", command)


def target(name: str, kind: Kind, what: str, more: str = "", root: bool = False,
           release: str = "", lock: str = "") -> Part:  # fmt: skip
    """A make target of the same name that CI leaves out. `release` replaces `more`."""
    command, smaller = (f"{{make}} {name} {variables}".strip() for variables in (more, release))
    return Part(name, ALL, kind, what, command, release=release and smaller, root=root, lock=lock)


def with_image(name: str, kind: Kind, what: str, goal: str = "", lock: str = "") -> Part:
    """A test of the container image. Building it replaces the program that other parts run."""
    command = f"{{make}} --old-file=image-archive {goal or name}"
    return Part(name, ALL, kind, what, command, root=True, lock=lock, needs="image-archive")


def fault(name: str, script: str, what: str, root: bool = False, release: str = "") -> Part:
    """A script of tests/fault that compares a time or a size with a limit."""
    command = f"python3 tests/fault/{script} --build {{build}} --port {{port}}"
    smaller = release and f"{command} {release}"
    return Part(name, ALL, BENCHMARK, what, command, release=smaller, root=root)


# fmt: off
PARTS = [
    # These use one core, so they run while the parts with real brokers can use the others.
    Part("sim-liveness", TEST, COMPUTE, "clients are served while a minority stays faulty",
         "{make} sim-liveness N=93", "{make} sim-liveness N=1000"),
    Part("sim-space", TEST, COMPUTE, "the broker's own copies never take the clients' disk space",
         "{make} sim-space N=24", "{make} sim-space N=300"),
    Part("sim-raft", TEST, COMPUTE, "100 seeds of Raft groups without brokers",
         "{make} sim-seeds"),
    Part("libraft-asserts", TEST, COMPUTE, "the tests link libraft with its own asserts",
         "grep 'with asserts$' {build}/libraft/asserts/origin"
         f" || (echo 'The source of libraft was unavailable.'; exit {SKIPPED})"),
    Part("defect-lists", TEST, COMPUTE, "every planted defect still applies to the code",
         "{python} tests/fault/defects.py"),
    Part("self-test", TEST, COMPUTE, "the checks of the suites reject wrong results",
         "{python} tests/harness/selftest.py"),
    Part("sim-links", CI, COMPUTE, "two linked clusters through promotion, failover and failback",
         "{make} sim-links N=20", "{make} sim-links N=1000"),
    Part("sim-year", CI, COMPUTE, "a year of churn: memory, descriptors and files level off",
         "{make} sim-year", "{make} sim-year SCALE=10"),
    Part("sim-registry", CI, COMPUTE, "schemas are registered through all brokers under faults",
         "{make} sim-registry N=6", "{make} sim-registry N=400"),
    Part("console-unit", CI, COMPUTE, "the unit tests of the web console", "{make} console-unit"),

    Part("unit-quick", TEST, COMPUTE, "the unit tests that take under three seconds each",
         "{make} unit-quick"),
    Part("sim-quick", TEST, COMPUTE, "six one-minute seeds of whole brokers",
         SEEDS + "6 brief no-regressions"),
    Part("lint-quick", CHECK, CLUSTER, "linters on the changed files", "{make} lint-quick"),
    Part("quick-start", CHECK, CLUSTER, "three real brokers, of which one is killed",
         PYTEST + "/test_quick_start.py"),

    # This builds on all cores what sanitized-cluster would otherwise build on one.
    Part("sanitized-unit", CI, COMPUTE, "selected unit tests under ASan and UBSan",
         "{make} sanitized-unit"),
    Part("unit-slow", CI, COMPUTE, "the other unit tests", "{make} unit-slow"),
    Part("sanitized-corpus", CI, COMPUTE, "the saved fuzz corpus under ASan and UBSan",
         "{make} sanitized-corpus"),
    Part("sanitized-sim", CI, COMPUTE, "simulator seeds under ASan and UBSan",
         "{make} sanitized-sim"),
    Part("lint", CI, COMPUTE, "layers, headers, symbols, clang-format, clang-tidy, ruff, mypy",
         "{make} lint-fast"),
    Part("sim-brief", CI, COMPUTE, "one-minute seeds of whole brokers under constant faults",
         "{make} sim-brief N=70", "{make} sim-brief N=320"),
    Part("sim-corrupt", CI, COMPUTE, "one-minute seeds that corrupt files at crashes",
         "{make} sim-corrupt N=40", "{make} sim-corrupt N=400"),
    Part("sim-gateway", CI, COMPUTE, "one-minute seeds whose clients use gateway listeners",
         "{make} sim-gateway N=16", "{make} sim-gateway N=200"),
    Part("sim-queues", TEST, COMPUTE, "one-minute seeds with a share group",
         "{make} sim-queues N=12", "{make} sim-queues N=150"),
    Part("sim-registers", CI, COMPUTE, "one-minute seeds with linearizable registers",
         "{make} sim-registers N=16", "{make} sim-registers N=400"),
    Part("sim-tier", CI, COMPUTE, "one-minute seeds with a faulty bucket and a copied cluster",
         "{make} sim-tier N=24", "{make} sim-tier N=400"),
    Part("sim-long", CI, COMPUTE, "long seeds of whole brokers",
         SEEDS + "6 no-regressions", "{make} sim-ci", release=SEEDS + "6"),
    Part("crash-points", CI, COMPUTE, "the store recovered after a crash at a file operation",
         "{make} crash-points N=6600", "{make} crash-points"),

    *(with_image(f"helm-{name}", CLUSTER, f"the Helm chart on a Kubernetes node: {name}",
                 f"helm-test SUITE={name}", lock="kubernetes")
      for name in ("lifecycle", "changes", "recovery")),
    Part("chaos", TEST, CLUSTER, "faults on real processes, judged by the history checker",
         f"{{make}} jepsen TIME={CHAOS_SECONDS or 90}",
         f"{{make}} jepsen TIME={CHAOS_SECONDS or 180}", root=True),
    Part("features", CI, CLUSTER, "the pytest tests in the subfolders of tests/integration",
         FEATURES + " -m 'not slow'"),
    Part("integration", CI, CLUSTER, "the other pytest tests of tests/integration",
         INTEGRATION + " -m 'not slow'"),
    whole(Part("transparency", CI, CLUSTER, "the brokers' own work changes nothing for clients",
               PYTEST + "/transparency -m 'not slow'", PYTEST + "/transparency")),
    suite("security", CI, "TLS, SASL, ACLs, audit, first users"),
    whole(suite("commands", CI, "our subcommands, invalid configurations, `flotilla dev`",
                sets="verbs,starts,dev")),
    suite("membership", CI, "drains, plans and metadata voters",
          sets="drain,plans,reasons,voters"),
    upgrade(1, "0.1"),
    upgrade(2, "0.2"),
    upgrade(3, "0.3"),
    upgrade(4, "0.4.0"),
    upgrade(5, "0.5.0"),
    upgrade(6, "0.6.0"),
    whole(Part("console", CI, CLUSTER, "the web console in headless Chromium",
               PYTEST + "/console -m 'not slow'", PYTEST + "/console")),
    suite("transactions", CI, "exactly-once workers in Python and Java"),
    suite("java", CI, "Kafka's Java clients and tools"),
    Part("kafka-tests-sample", CI, CLUSTER, "a sample of Apache Kafka's own integration tests",
         KAFKA_TESTS + " --plan tests/compat/kafka_tests/sample.txt --rerun all --jobs 1",
         root=True),
    suite("clients", TEST, "kcat, confluent-kafka, malformed frames, topic life cycles",
          sets="kcat,confluent,wire,rounds"),
    suite("bad-requests", TEST, "invalid requests of every API get Kafka's error codes"),
    Part("acl-table", CI, CLUSTER, "every API allows and denies the same users as Kafka",
         "{python} tests/protocol/access_table.py --build {build} --port {port}"),
    Part("acl-table-roles", ALL, CLUSTER, "the same when the users' ACLs belong to roles",
         "{python} tests/protocol/access_table.py --roles --build {build} --port {port}"),
    Part("rehearsal", CI, CLUSTER, "restarts, moves and a new disk cause no error in a client",
         REHEARSAL + " --short", root=True),
    Part("rehearsal-wide", CI, CLUSTER, "the same with many quiet partitions and groups",
         REHEARSAL + " --short --wide", root=True),
    Part("overload", CI, CLUSTER, "producers that offer too much are only slowed",
         OVERLOAD + " --short --disk 20 --seconds 6", root=True),
    Part("chaos-txn", CI, CLUSTER, "faults under a transactional workload",
         "{make} jepsen WORKLOAD=txn TIME=40 SEED=3 PACE=fast RATE=30"
         " NEMESIS=kill,pause,reset,rolling ARGS='--clients 2'", root=True),
    Part("chaos-register", CI, CLUSTER, "compare-and-set registers are linearizable under faults",
         "{make} jepsen WORKLOAD=register TIME=30 PACE=fast RATE=30"
         " NEMESIS=kill,pause,partition,reset,power ARGS='--clients 1'",
         f"{{make}} jepsen WORKLOAD=register TIME={CHAOS_SECONDS or 180} RATE=30", root=True),
    Part("chaos-control", CI, CLUSTER, "the checker detects the loss when fsync does nothing",
         "{make} jepsen-control", root=True),
    Part("sanitized-cluster", CI, CLUSTER, "real brokers and commands under ASan and UBSan",
         "{make} sanitized-build && ASAN_OPTIONS=detect_leaks=0 {python} -m pytest -q"
         " --build={build}/sanitized tests/integration/test_quick_start.py"
         " tests/integration/links/test_link_settings.py -m 'not slow'"),

    *(slow(name, f"tests/integration/{name}", f"{PYTEST}/{name}", LANGUAGES)
      for name in LONG_FOLDERS),
    slow("features", "the other subfolders of tests/integration", FEATURES,
         *(f"tests/integration/{name}" for name in LONG_FOLDERS)),
    slow("integration", "the other files of tests/integration",
         "make/deps.sh btrfs-progs && " + PYTEST + " --ignore-glob 'tests/integration/*/*'"
         " --deselect " + CHAOS_SEEDS, READ_CACHE),
    Part("integration-shards", ALL, CLUSTER, "the tests of `integration` with 1 to 16 shards",
         "VARY_SHARDS=1 " + INTEGRATION + " -m 'not slow'"),
    Part("chaos-gateway", ALL, CLUSTER, "faults while clients use a balancer and gateway listeners",
         f"{{make}} jepsen TIME={CHAOS_SECONDS or 180} ARGS=--gateway", root=True),
    Part("chaos-gateway-txn", ALL, CLUSTER, "the same under a transactional workload",
         "{make} jepsen WORKLOAD=txn TIME=90 PACE=fast RATE=30"
         " NEMESIS=kill,pause,reset,rolling,partition ARGS='--clients 2 --gateway'", root=True),
    *(Part(f"chaos-{fs}", ALL, CLUSTER, f"power cuts and new disks on {fs}",
           f"make/deps.sh {package} && {{make}} jepsen TIME=120 PACE=fast"
           f" NEMESIS=power,power-all,replace ARGS='--fs {fs} --partitions 40'", root=True)
      for fs, package in (("xfs", "xfsprogs"), ("btrfs", "btrfs-progs"))),
    Part("chaos-access", ALL, CLUSTER, "faults while roles change and console sessions are in use",
         f"{{make}} jepsen TIME={CHAOS_SECONDS or 90} PACE=fast RATE=30"
         " NEMESIS=kill,power,partition,pause,rolling,replace ARGS='--clients 1 --access'",
         root=True),
    Part("chaos-tier", ALL, CLUSTER, "faults of brokers and the object store, with tiered topics",
         f"{{make}} jepsen TIME={CHAOS_SECONDS or 180} NEMESIS=all,store ARGS=--tier", root=True),
    Part("chaos-tier-txn", ALL, CLUSTER, "tiered topics under a transactional workload",
         "{make} jepsen WORKLOAD=txn TIME=90 PACE=fast RATE=30"
         " NEMESIS=kill,power,partition,replace,store ARGS='--clients 2 --tier'", root=True),
    whole(suite("librdkafka", ALL, "librdkafka's own tests")),
    replace(suite("librdkafka-secure", ALL, "librdkafka's security tests"), root=True),
    suite("librdkafka-consumer", ALL, "librdkafka's group tests with KIP-848"),
    Part("librdkafka-on-kafka", ALL, CLUSTER, "librdkafka's tolerated failures occur on Kafka too",
         "{python} tests/compat/librdkafka_on_kafka.py --build {build} --port {port}"),
    Part("kafka-tests", ALL, CLUSTER, "Apache Kafka's own integration tests", KAFKA_TESTS,
         root=True),
    suite("streams", ALL, "Kafka Streams"),
    suite("codecs", ALL, "compressed batches read by clients in five languages"),
    suite("kafka-python", ALL, "kafka-python's own tests"),
    suite("node-rdkafka", ALL, "node-rdkafka's own tests"),
    suite("sarama", ALL, "the Go client sarama while a broker is killed"),
    suite("kafkajs", ALL, "the Node client kafkajs while a broker is killed"),
    suite("platformatic", ALL, "the Node client @platformatic/kafka"),
    Part("serializers", ALL, CLUSTER, "Confluent's serializers in three languages, and franz-go's",
         "{python} -m pytest -q --build {build} " + LANGUAGES),
    suite("copier", ALL, "Kafka's TransactionalMessageCopier under kills"),
    suite("groups", ALL, "KIP-848 consumer groups and migration"),
    suite("connect", ALL, "Kafka Connect"),
    suite("mirror", ALL, "MirrorMaker 2"),
    suite("flink", ALL, "Flink's exactly-once sink"),
    suite("database", ALL, "Debezium and the JDBC sink with PostgreSQL"),
    suite("metrics", ALL, "the values of the metrics"),
    suite("service", ALL, "logs, SIGHUP, debug bundles, memory of repeated names"),
    suite("outages", ALL, "subcommands during outages", sets="waits,outages,moves"),
    suite("state", ALL, "health, status and leader elections", sets="state,elections"),
    suite("disks", ALL, "several data directories"),
    suite("reassignment", ALL, "partition moves", sets="partitions,reassign"),
    suite("recover", ALL, "forced recovery after the loss of a majority"),
    target("damage-test", CLUSTER, "corrupt files of a real broker are repaired", "ROUNDS=2"),

    target("distro-test", COMPUTE, "the README in fresh Debian 12 and 13 systems", root=True),
    target("mutants", COMPUTE, "the tests detect builds with one defect each"),
    target("planted", COMPUTE, "the simulator alone detects planted defects"),
    target("asan", COMPUTE, "unit tests under ASan and UBSan, with leak detection", lock="asan",
           release="SAMPLE=1"),
    target("tsan", COMPUTE, "threaded unit tests and real brokers under ThreadSanitizer"),
    target("sim-hashes", COMPUTE, "gcc, clang and ASan builds give the same events", lock="asan"),
    Part("fuzz", ALL, COMPUTE, "the saved corpus, then libFuzzer on every decoder",
         f"{{make}} -j1 fuzz-corpus fuzz FUZZ_SEED=1 TIME={FUZZ_SECONDS or 10}",
         release=f"{{make}} sanitized-fuzz FUZZ_SEED=1 TIME={FUZZ_SECONDS or 5}"),
    Part("flips", ALL, COMPUTE, "every byte of every kind of file flipped",
         "FLIPS_EVERY=1 {build}/unit/test_wal"
         " && CK_RUN_CASE=every_byte SWEEP_EVERY=1 {build}/unit/test_repair"
         " && CK_RUN_CASE=every_byte {build}/unit/test_fault_loops"),
    target("lint-cppcheck", COMPUTE, "cppcheck"),
    target("lint-workflows", COMPUTE, "actionlint on the CI and release workflows"),
    target("schema-check", COMPUTE, "our message schemas equal Kafka's", "KAFKA_VERSION=4.4.0"),

    target("lifecycle", ALONE, "random operations on two clusters against a model", "N=200",
           release="N=12"),
    target("dist-test", ALONE, "the artifacts of a release; needs a clean clone", root=True),
    target("deb-test", ALONE, "the Debian package under systemd", root=True),
    target("portable-test", ALONE, "glibc 2.34, and bills of materials with Syft", root=True),
    # These publish the default ports, some of which other parts' brokers open too.
    with_image("image-test", ALONE, "containers killed and recreated", "image-test PATIENCE=3"),
    with_image("compose-test", ALONE, "the manual's steps on the secured Compose file"),
    with_image("kubernetes-test", ALONE, "the Kubernetes manifest"),
    with_image("testcontainers", ALONE, "Testcontainers' Kafka modules"),

    suite("first-record", ALL, "time from start to the first record", BENCHMARK),
    slow("read-cache", "the page cache, which the writes to a busy disk bypass",
         "{python} -m pytest -q --build {build} " + READ_CACHE, kind=BENCHMARK),
    suite("response-times", ALL, "commands end soon when denied, or a broker hangs", BENCHMARK),
    whole(suite("logins", ALL, "every SASL mechanism; failed logins delay no client", BENCHMARK)),
    whole(suite("monitoring", ALL, "lag and readiness; scrapes delay no producer", BENCHMARK)),
    whole(suite("quotas", ALL, "rates under client quotas", BENCHMARK)),
    suite("moves-under-load", ALL, "replica moves under full load", BENCHMARK, sets="laden"),
    Part("kill-test", ALL, BENCHMARK, "kill -9 under load: no loss, and the failover time",
         "{make} kill-test ROUNDS=2 PATIENCE=3", "{make} kill-test"),
    target("stop-test", BENCHMARK, "brokers stop within three seconds under load"),
    fault("hang-test", "hang.py", "a hanging disk delays only its partitions", root=True),
    target("tier-test", BENCHMARK, "a history through small disks to S3; times of recovery",
           root=True, release="MIB=1024 ARGS='-m benchmark'"),  # slow-tier runs the others
    Part("overload-timed", ALL, BENCHMARK, "sustained load at twice the volumes' rate", OVERLOAD,
         release=OVERLOAD + " --seconds 60", root=True),
    fault("crowds", "crowds.py", "600 requests of any API at once do not hold the event loop"),
    fault("turn-test", "turns.py", "no request holds the event loop for long"),
    fault("memory-test", "memory.py", "resident memory stays within the stated bound",
          release="--time 15"),
    fault("soak", "soak.py --binary {build}/flotilla",
          "long churn in 512 MiB: flat memory, no stall, no loss", root=True, release="--time 720"),
    slow("chaos-command", "`flotilla chaos`, which must find bugs within a time limit",
         "{python} -m pytest -q --build {build} " + CHAOS_SEEDS, kind=BENCHMARK),
    # These wait until all computing has ended.
    Part("false-failover", CI, BENCHMARK, "at default timeouts, load and pauses move no leader",
         "{python} -m pytest -q --build {build} tests/fault/test_false_failover.py", idle=True),
    Part("rehearsal-timed", ALL, BENCHMARK, "maintenance on half-loaded disks: no long wait",
         REHEARSAL, root=True, idle=True),
    Part("rehearsal-wide-timed", ALL, BENCHMARK, "the same with 3,000 partitions and 3,000 IOPS",
         REHEARSAL + " --wide", root=True, idle=True),
]
# fmt: on


def parts_of(tier: Tier) -> list[Part]:
    if tier is CHECK:
        return [part for part in PARTS if part.name in QUICK]
    tiers = (TEST, CI, ALL) if tier in WHOLE_TIERS else (tier,)
    omitted = "kafka-tests" if tier is RELEASE else None  # its sample runs instead
    return [part for part in PARTS if part.tier in tiers and part.name != omitted]


def select(tier: Tier, names: list[str]) -> list[Part]:
    """The named parts, or all of the tier. A kind stands for the tier's parts of that kind.
    An unknown name raises KeyError."""
    named = {part.name: [part] for part in PARTS}
    named |= {kind.value: [part for part in parts_of(tier) if part.kind is kind] for kind in Kind}
    chosen = [part for name in names for part in named[name]] if names else parts_of(tier)
    return list(dict.fromkeys(chosen))
