"""The steps of applications and of everyday administration. Each also updates the model."""

import json

from harness import expect, until
from lifecycle_model import Log, Record
from lifecycle_schemas import content
from lifecycle_site import PATIENCE, Unavailable, patiently
from lifecycle_world import GROUP, QUEUE, QUEUE_GROUP, TRANSACTIONS, Standby
from wire_client import wait_for_preferred_leaders

KEYS = 8
PARTITIONS_MAX = 2


def partitions(w, policy=""):
    return [
        (name, index, log)
        for name, topic in w.live_topics().items()
        for index, log in enumerate(topic.logs)
        if topic.has_policy(policy)
    ]


def some(w, items):
    return w.random.sample(items, w.random.randint(1, len(items))) if items else []


def write(w, producer, name, index, pairs):
    log = w.topics[name].logs[index]
    pairs = [(key, value and w.schemas.encode(value)) for key, value in pairs]
    offset = w.primary.produce(producer, name, index, pairs)
    w.note("batch", f"{name}/{index}", offset, producer.name or producer.id, pairs)
    expect(offset == log.end, f"{name}/{index} acknowledged offset {offset}, not {log.end}")
    log.append(pairs, producer.name)


def write_some(w, producer):
    for name, index, _ in some(w, partitions(w)):
        keys = [b"k%d" % w.random.randrange(KEYS) for _ in range(w.random.randint(1, 4))]
        write(w, producer, name, index, [(key, b"v%d" % next(w.numbers)) for key in keys])


def produce(w):
    if w.random.random() < 0.3:
        w.add_producer()
    write_some(w, w.random.choice(w.producers))


def delete_keys(w):
    producer = w.random.choice([*w.producers[-2:], w.transactors[TRANSACTIONS[0]]])
    for name, index, log in partitions(w):
        if name != QUEUE and log.records:
            write(w, producer, name, index, [(w.random.choice(log.records).key, None)])


def commit_offsets(w, producer=None):
    for name, index, log in some(w, partitions(w)):
        if not log.open_group_offsets and log.group_offset <= log.stable:
            offset = w.random.randint(max(log.start, log.group_offset), log.stable)
            w.note("group offset", f"{name}/{index}", offset)
            w.primary.commit_offset(GROUP, name, index, offset, producer)
            if producer:
                log.open_group_offsets[producer.name] = offset
            else:
                log.group_offset = offset


def transact(w):
    producer = w.transactors[w.random.choice(TRANSACTIONS)]
    write_some(w, producer)
    if w.random.random() < 0.3:
        commit_offsets(w, producer)


def end_transactions(w, names=None):
    for name in names or some(w, TRANSACTIONS):
        if any(name in log.open for log in w.logs()):
            commit = w.random.random() < 0.5
            w.note("commit" if commit else "abort", name)
            w.primary.end_transaction(w.transactors[name], commit)
            for log in w.logs():
                log.end_transaction(name, commit)
    w.check()  # the markers take their offsets after the response


def work_queue(w):
    """A share consumer gets each committed job that its group has not accepted, and no other."""
    if w.topics[QUEUE].deleted:
        return
    (log,) = w.topics[QUEUE].logs
    w.primary.start_all()
    wait_for_preferred_leaders(w.primary)  # a leader change may deliver a job again
    expected = [record for record in log.visible() if record.offset >= log.queue_offset]
    limit = f"--count {len(expected)} --idle {PATIENCE}" if expected else "--exit"
    output = w.primary.run(f"consume {QUEUE} -g {QUEUE_GROUP} --share -j -d {limit}").stdout
    rows = map(json.loads, output.splitlines())
    jobs = sorted(Record(r["offset"], r["key"].encode(), r["value"]) for r in rows)
    expected = [record._replace(value=content(record.value)) for record in expected]
    expect(jobs == expected, f"the share group got {jobs}, not {expected}")
    log.queue_offset = max(log.queue_offset, log.stable)


def add_partition(w):
    name = w.random.choice([name for name in w.live_topics() if name != QUEUE])
    logs = w.topics[name].logs
    if len(logs) < PARTITIONS_MAX:
        logs.append(Log())
        w.primary.start_all()
        w.primary.run(f"topic add-partitions {name} --to {len(logs)}")


def trim_log(w, site, name, index, log):
    log.start = w.random.randint(log.start, log.stable)
    w.note("trimmed", site.name, f"{name}/{index}", log.start)
    site.run(f"topic trim {name} -p {index} --before {log.start} --yes")


def trim(w):
    for partition in some(w, partitions(w, "delete"))[:1]:
        trim_log(w, w.primary, *partition)


def outlast_tombstones(w):
    """More than delete.retention.ms passes, and compaction removes every tombstone."""

    def is_clean(name, index):
        if all(record.value for record in patiently(w.primary.view, name, index).records):
            return True
        write(w, w.producers[-1], name, index, [(b"tick", b"closes the segment")])
        return False

    end_transactions(w, TRANSACTIONS)
    compacted = partitions(w, "compact")
    until(
        lambda: sum(is_clean(name, index) for name, index, _ in compacted) == len(compacted),
        lambda: "compaction has not removed the tombstones",
        PATIENCE,
        0.4,
    )


def outlast_local_retention(w):
    """The stable records of the tiered topics and their mirrors leave the brokers' disks."""

    def require_remote(site, name, index, end):
        if (start := site.start_offset(name, index, local=True)) < end:
            raise Unavailable(f"{name}/{index} on {site.name} is local from {start}, not {end}")

    for site in [w.primary, w.standby] if w.state is Standby.FOLLOWING else [w.primary]:
        for name, index, log in partitions(w):
            if w.is_tiered(name) and log.visible():
                patiently(require_remote, site, name, index, log.visible()[-1].offset + 1)
                w.note("only in the store", site.name, f"{name}/{index}")


def delete_topic(w):
    undelete(w)
    w.check()
    name = w.random.choice(list(w.topics))
    w.note("deleted", name)
    w.topics[name].inherited = patiently(w.primary.inherited_keys, name)
    w.primary.run(f"topic delete {name} --yes")
    w.topics[name].deleted = True
    w.replace_source(name)


def undelete(w):
    for name, topic in w.topics.items():
        if topic.deleted:
            w.note("undeleted", name)
            w.primary.run(f"topic undelete {name}")
            topic.deleted = False
