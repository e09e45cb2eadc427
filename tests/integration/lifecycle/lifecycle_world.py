"""A primary and a standby cluster, their models, and the check that follows every step."""

import copy
import itertools
from collections import Counter
from dataclasses import dataclass, field
from enum import Enum
from pathlib import Path

from harness import expect
from lifecycle_model import POLICY, RETENTION, Log, Topic, any_settings
from lifecycle_schemas import Schemas, check_decoding
from lifecycle_site import Unavailable, patiently
from link_clusters import Link

LINK, GROUP, QUEUE_GROUP, QUEUE = "app", "app-readers", "app-workers", "app-jobs"
POLICIES = {"app-events": "delete", "app-state": "compact", QUEUE: "delete"}
TRANSACTIONS = ("first", "second")
# Differences that `link status` reports without the state `faulted`.
REPORTS = ("rebuild the mirror", "flotilla link verify")
TOPIC_SETTINGS = {
    "segment.ms": "100",
    "delete.retention.ms": "1000",
    "min.cleanable.dirty.ratio": "0.0",
}


class Standby(Enum):
    FOLLOWING = "the link copies"
    PAUSED = "the link is paused"
    DOWN = "it has a link, and its brokers are stopped"
    RETIRED = "it is the old primary, without a link, and its brokers are stopped"


@dataclass
class Mirror:
    """The model of a topic on the standby."""

    topic: Topic
    source_replaced: bool = False  # deleted or rolled back since the mirror was created
    # A link need not rewind a group. By partition, the highest offset that it has had here.
    group_limits: Counter = field(default_factory=Counter)

    @property
    def may_differ(self):
        return self.topic.compacted or self.source_replaced

    def follow(self, topic):
        for index, log in enumerate(self.topic.logs):
            self.group_limits[index] = max(self.group_limits[index], log.group_offset)
        self.topic = copy.deepcopy(topic)


@dataclass
class Backup:
    path: Path
    snapshots: dict[int, dict[str, Topic]] = field(default_factory=dict)
    of_tier: set[int] = field(default_factory=set)  # the snapshots that were taken with --tier
    schema_ids: dict[int, set[int]] = field(default_factory=dict)  # by snapshot


def options(settings):
    return " ".join(f"-c {key}={value}" for key, value in settings.items())


class Differs(Unavailable):
    """A difference from the model, which may be only a delay."""


def compare(site, name, topic, final=False):
    """With `final`, wrong records are an error as soon as the offsets are right."""
    for index, log in enumerate(topic.logs):
        view = site.view(name, index)
        offsets = log.offset_difference(view, topic.compacted)
        if difference := offsets or log.record_difference(view, topic.compacted):
            text = f"{name}/{index} on {site.name}: {difference}"
            expect(offsets or not final, text)
            raise Differs(text)
        check_decoding(site, name, view.records)


def compare_metadata(site, name, topic, group_limits=None):
    for node in site.running:
        if (settings := site.topic_settings(node, name, topic.settings)) != topic.settings:
            raise Differs(f"{name} on {site.name} has {settings}, not {topic.settings}")
    for index, log in enumerate(topic.logs):
        offset = site.group_offset(GROUP, name, index)
        lowest = highest = log.group_offset
        if group_limits is not None and offset > highest:
            # A link also raises an offset to the mirror's start.
            highest = max(site.start_offset(name, index), group_limits[index])
        if not lowest <= offset <= highest:
            raise Differs(f"{name}/{index} on {site.name}: group offset {offset}, not {lowest}")


def compare_queue(site, log):
    start = site.start_of_queue(QUEUE_GROUP, QUEUE) or 0
    if any((r.offset < start) != (r.offset < log.queue_offset) for r in log.visible()):
        raise Differs(f"the share group on {site.name} starts at {start}, not {log.queue_offset}")


def check_topic(site, name, topic):
    patiently(compare, site, name, topic, True)
    patiently(compare_metadata, site, name, topic)


def fence_transactions(site, topics):
    """Aborts the open transactions, and returns new producers by transactional id."""
    for name, topic in itertools.product(TRANSACTIONS, topics.values()):
        for log in topic.logs:
            log.end_transaction(name, commit=False)
    return {name: site.new_producer(name) for name in TRANSACTIONS}


class World:
    def __init__(self, primary, standby, new_site, folder, store):
        self.primary, self.standby, self.folder = primary, standby, folder
        self.new_site = new_site  # returns a third cluster, given its store and its defaults
        self.store = store  # the directory that both clusters tier to, or None
        self.state = Standby.FOLLOWING
        self.topics, self.mirrors = {}, {}  # the models of the primary and the standby
        self.backups = {}  # by site
        self.volume_copy = None  # the model of the copied data directories
        self.volume_defaults = {}  # their dynamic defaults
        self.volume_schema_ids = set()
        self.schemas = Schemas()
        self.producers = []  # idempotent ones, which outlive restores and cutovers
        self.transactors = {}
        self.numbers = itertools.count()
        self.random = None  # of the current step
        self.events = Counter()

    def note(self, event, *details):
        self.events[event] += 1
        print("   ", event, *details)

    @property
    def link(self):
        return Link(LINK, self.primary, self.standby)

    def live_topics(self):
        return {name: topic for name, topic in self.topics.items() if not topic.deleted}

    def is_tiered(self, name):
        return bool(self.store) and POLICIES[name] == "delete"

    def policies(self, name):
        """A tiered topic cannot be compacted, and the link tiers all topics that are not."""
        if name == QUEUE or self.is_tiered(name):
            return ["delete"]
        return ["compact", "compact,delete", *["delete"] * (not self.store)]

    def may_inherit(self, name, key):
        if name == QUEUE:
            return False
        if key != POLICY or not self.store:
            return True
        return self.is_tiered(name) and self.primary.default(key) == "delete"

    def logs(self):
        return [log for topic in self.topics.values() for log in topic.logs]

    def begin(self):
        self.primary.start_all()
        if self.store:  # the file's default may compact the tiered topics once this is unset
            self.primary.run("config set log.cleanup.policy=delete")
            self.primary.dynamic_defaults[POLICY] = "delete"
        self.create_missing_topics()
        self.primary.run(
            f"config set --group {QUEUE_GROUP}"
            " share.auto.offset.reset=earliest share.isolation.level=read_committed"
        )
        # A link does not delete offsets, so every volume copy must have the group.
        self.primary.run(f"group reset-offsets {QUEUE_GROUP} --share -t {QUEUE} --to 0 --yes")
        self.restart_applications()
        self.schemas.register(self.primary)
        self.create_link()

    def create_missing_topics(self):
        for name, policy in POLICIES.items():
            if name not in self.topics:
                topic = self.topics[name] = Topic([Log()])
                own = TOPIC_SETTINGS | any_settings(self.random) | {POLICY: policy}
                inherited = {
                    key: self.primary.default(key)
                    for key in (POLICY, RETENTION)
                    if self.may_inherit(name, key) and self.random.random() < 0.7
                }
                topic.alter(own | inherited)
                own = {key: value for key, value in own.items() if key not in inherited}
                tier = {"remote.storage.enable": "true"} if self.is_tiered(name) else {}
                self.primary.topic(name, options=f"-p 1 {options(own | tier)}")

    def restart_applications(self):
        self.primary.find_coordinator(GROUP)
        self.transactors = fence_transactions(self.primary, self.topics)
        self.add_producer()

    def add_producer(self):
        producer = self.primary.new_producer()
        held = {other.id for other in self.producers}
        expect(producer.id not in held, f"producer id {producer.id} was issued twice")
        self.producers.append(producer)

    def create_link(self, more=""):
        self.standby.start_all()
        self.standby.find_coordinator(GROUP)
        more += " --tiered" if self.store else ""
        self.link.create(f"-c fetch.max.wait.ms=100 -c reconnect.backoff.max.ms=200 --yes {more}")
        self.state = Standby.FOLLOWING

    def replace_source(self, *names):
        for name in names:
            self.mirrors[name].source_replaced = True

    # ---- the check

    def check(self):
        self.schemas.check(self.primary)
        if self.state is Standby.FOLLOWING:
            self.schemas.check_mirror(self.link, self.reports)
        for name, topic in self.live_topics().items():
            check_topic(self.primary, name, topic)
        for name, topic in self.topics.items():
            if self.state is Standby.FOLLOWING and not topic.deleted:
                self.check_mirror(name)
            elif self.state is Standby.PAUSED:
                patiently(compare, self.standby, name, self.mirrors[name].topic)

    def check_mirror(self, name):
        """The mirror comes to equal its source, or the link reports a fault that has a cause."""
        topic = self.topics[name]
        mirror = self.mirrors.setdefault(name, Mirror(topic))
        mirror.follow(topic)
        if not (report := self.await_mirror(name)):
            return
        self.accept_report(name, report)
        self.standby.stop_brokers()
        self.standby.start_all()
        if self.await_mirror(name):
            self.rebuild(name)

    def accept_report(self, name, report):
        self.note("fault reported", name, report)
        expect(self.mirrors[name].may_differ, f"no cause for {name}: {report}")

    def await_mirror(self, name):
        """Returns the link's report of a fault, or None once the mirror is right."""
        mirror, attempts = self.mirrors[name], itertools.count(1)

        def attempt():
            try:
                compare(self.standby, name, mirror.topic)
                compare_metadata(self.standby, name, mirror.topic, mirror.group_limits)
                if name == QUEUE:
                    compare_queue(self.standby, *mirror.topic.logs)
            except Unavailable:
                # The status costs more than a comparison, and most differences are lag.
                if next(attempts) % 8 == 0 and (report := self.reports().get(name)):
                    return report
                raise
            return None

        return patiently(attempt)

    def reports(self):
        """By topic, the faults in `link status`."""
        found = {}
        for topic in self.link.json("status")["topics"]:
            details = " ".join(row["detail"] or "" for row in [topic, *topic["partitions"]])
            if "while the source is available" in details:
                continue  # mirroring has ended, so it cannot be rebuilt
            if topic["state"] == "faulted" or any(text in details.lower() for text in REPORTS):
                found[topic["topic"]] = f"{topic['state']}: {details}"
        return found

    def rebuild(self, name):
        self.note("mirror rebuilt", name)
        self.link.run(f"rebuild --topic {name} --yes")
        self.standby.run(f"topic delete {name}.diverged-1 --now --yes")
        del self.mirrors[name]
        self.check_mirror(name)
