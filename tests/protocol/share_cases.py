"""The requests of share_dialogue.py. Each case has a share group of its own.

Partition 0 has 30 batches of 5 records, partition 1 is empty, and the group has no state in
partition 2. An acknowledgement is (first offset, last offset, type, ...)."""

from uuid import UUID

GAP, ACCEPT, RELEASE, REJECT, RENEW = range(5)


class Step:
    """One request. `fields` has its own fields, and the options that are removed here."""

    def __init__(self, api, acks, fields):
        self.api = api
        self.acks = acks
        self.member = fields.pop("member", "a")
        self.version = fields.pop("version", 2)
        self.partitions = fields.pop("partitions", [0])
        self.topic_id = fields.pop("topic_id", None)
        self.forget = fields.pop("forget", False)
        self.fields = fields


class Case:
    def __init__(self, *steps, start=0, settings=None):
        self.steps = steps
        self.start = start
        self.settings = settings


def fetch(*acks, **fields):
    defaults = {"max_wait_ms": 5000, "min_bytes": 1, "max_records": 5, "batch_size": 500}
    return Step("share_fetch", acks, defaults | fields)


def brief(*acks, **fields):
    """A fetch that may find nothing."""
    return fetch(*acks, max_wait_ms=300, **fields)


def renew(*acks, **fields):
    zeros = dict.fromkeys(("max_wait_ms", "min_bytes", "max_bytes", "max_records", "batch_size"), 0)
    return fetch(*acks, is_renew_ack=True, **zeros | fields)


def ack(*acks, **fields):
    return Step("share_acknowledge", acks, fields)


def holding(*steps, **options):
    """Member a acquires 0-9 first. At the end it leaves, and b fetches what is unfinished."""
    return Case(fetch(max_records=10), *steps, ack(partitions=[], **CLOSE),
                fetch(member="b", max_records=10, **EXACT), **options)


ALL = (0, 9, ACCEPT)
CLOSE = {"share_session_epoch": -1}
EXACT = {"share_acquire_mode": 1}
UNKNOWN = UUID(int=7777)

ACQUIRING = {
    "consecutive fetches": Case(fetch(), fetch(), fetch(partitions=[]), fetch(member="b")),
    "version 1": Case(fetch(version=1), ack((0, 4, ACCEPT), version=1)),
    "rounding up to a batch": Case(fetch(max_records=7), fetch(max_records=1)),
    "record limit": Case(fetch(max_records=7, **EXACT), fetch(max_records=2, **EXACT)),
    "batch size": Case(fetch(max_records=25, batch_size=7), fetch(max_records=10, batch_size=1)),
    "batch size and record limit": Case(fetch(max_records=17, batch_size=5, **EXACT)),
    "zero batch size": Case(fetch(max_records=10, batch_size=0)),
    "unknown acquire mode": Case(fetch(share_acquire_mode=2)),
    "zero records": Case(fetch(max_records=0), fetch()),
    "negative records": Case(brief(max_records=-1), fetch()),
    "zero bytes": Case(fetch(max_bytes=0), fetch()),
    "one byte": Case(fetch(max_bytes=1, max_records=50)),
    "bytes for two batches": Case(fetch(max_bytes=250, max_records=50)),
    "minimum bytes not reached": Case(fetch(), brief(min_bytes=1000000)),
    "start inside a batch": Case(fetch(max_records=3), start=7),
    "end of the log": Case(fetch(max_records=50), brief(), brief(partitions=[]), start=145),
    "start past the end": Case(brief(), start=1000),
    "empty partition": Case(brief(partitions=[1]), fetch(), fetch(partitions=[])),
    "partition without state": Case(brief(partitions=[2])),
    "unknown partition": Case(brief(partitions=[9]), brief(partitions=[]), fetch()),
    "negative partition": Case(brief(partitions=[-1])),
    "unknown topic": Case(brief(topic_id=UNKNOWN)),
    "zero topic id": Case(brief(topic_id=UUID(int=0))),
    "partition named twice": Case(fetch(partitions=[0, 0])),
    "lock duration": Case(fetch(), settings={"share.record.lock.duration.ms": "45000"}),
    "lock limit": Case(fetch(max_records=120), brief(), ack((5, 99, ACCEPT)), brief(),
                       settings={"share.partition.max.record.locks": "100"}),
    "delivery limit": Case(*[fetch(), ack((0, 4, RELEASE))] * 2, fetch(),
                           settings={"share.delivery.count.limit": "2"}),
    "repeated failures": Case(*[fetch(), ack(partitions=[], **CLOSE)] * 6),
}

SESSIONS = {
    "no partitions": Case(brief(partitions=[]), fetch()),
    "unknown group": Case(brief(group_id="unknown")),
    "null group": Case(brief(group_id=None), ack(ALL, group_id=None, share_session_epoch=1)),
    "empty group": Case(brief(group_id=""), ack(ALL, group_id="", share_session_epoch=1)),
    "null member": Case(brief(member_id=None), ack(ALL, member_id=None, share_session_epoch=1)),
    "empty member": Case(brief(member_id=""), ack(ALL, member_id="", share_session_epoch=1)),
    "long member": Case(brief(member_id="m" * 37), fetch(member_id="m" * 36)),
    "no session": Case(fetch(share_session_epoch=1), ack(ALL, share_session_epoch=1),
                       fetch(**CLOSE), ack(**CLOSE)),
    "acknowledgement at epoch 0": Case(ack(ALL), fetch(ALL), fetch()),
    "wrong epochs": holding(fetch(share_session_epoch=2), ack(ALL, share_session_epoch=2),
                            fetch(share_session_epoch=-2), ack(ALL, share_session_epoch=0)),
    "repeated epoch": holding(ack((0, 4, ACCEPT)), ack((5, 9, ACCEPT), share_session_epoch=1)),
    "replaced session": holding(fetch(share_session_epoch=0), ack(ALL)),
    "closing fetch": holding(fetch((0, 4, ACCEPT), **CLOSE)),
    "closing acknowledgement": holding(ack((0, 4, ACCEPT), **CLOSE)),
    "forgotten partition": holding(brief(partitions=[], forget=True), ack(ALL)),
    "forgotten with locks": holding(brief(partitions=[], forget=True)),
    "forgotten and acknowledged": holding(brief(ALL, forget=True), brief(partitions=[])),
    "forgotten at epoch 0": Case(brief(forget=True)),
    "forgotten by a closing fetch": holding(fetch(partitions=[], forget=True, **CLOSE)),
}

ACKNOWLEDGEMENTS = {
    "accept": [ALL],
    "release": [(0, 9, RELEASE)],
    "reject": [(0, 9, REJECT)],
    "gap": [(0, 9, GAP)],
    "a type for each offset": [(0, 4, ACCEPT, RELEASE, REJECT, GAP, ACCEPT)],
    "two ranges": [(1, 2, ACCEPT), (6, 7, REJECT)],
    "no ranges": [],
    "no types": [(0, 9)],
    "too few types": [(0, 9, ACCEPT, ACCEPT)],
    "unknown type": [(0, 9, 5)],
    "negative type": [(0, 9, -1)],
    "reversed range": [(4, 0, ACCEPT)],
    "descending ranges": [(5, 9, ACCEPT), (0, 4, ACCEPT)],
    "overlapping ranges": [(0, 5, ACCEPT), (3, 9, ACCEPT)],
    "ranges with a common end": [(0, 5, ACCEPT), (5, 9, ACCEPT)],
    "negative offset": [(-2, 4, ACCEPT)],
    "partly fetched": [(5, 14, ACCEPT)],
    "not fetched": [(20, 24, ACCEPT)],
    "valid and not fetched": [(0, 4, ACCEPT), (20, 24, ACCEPT)],
    "largest offset": [(0, 2**63 - 1, ACCEPT)],
    "renewal without its flag": [(0, 9, RENEW)],
}

OWNERSHIP = {
    "repeated, nothing in flight": holding(ack(ALL), ack(ALL)),
    "repeated, below the start": holding(ack((0, 4, ACCEPT)), ack((0, 4, ACCEPT)), ack(ALL)),
    "repeated, above the start": holding(ack((5, 9, ACCEPT)), ack((5, 9, ACCEPT)), ack(ALL)),
    "not fetched, nothing in flight": holding(ack(ALL), ack((10, 14, ACCEPT))),
    "accept after release": holding(ack((0, 9, RELEASE)), ack(ALL)),
    "records of another member": holding(fetch(member="b"), ack(ALL, member="b")),
    "acknowledge and fetch": Case(fetch(), fetch((0, 4, ACCEPT)), fetch((5, 9, 5))),
    "acknowledge other partitions": holding(ack(ALL, partitions=[0, 1, 2, 9])),
    "acknowledge an unknown topic": holding(ack(ALL, topic_id=UNKNOWN),
                                            brief(ALL, topic_id=UNKNOWN, max_records=0)),
    "acknowledge a partition twice": holding(ack(ALL, partitions=[0, 0])),
    "renew": holding(ack((0, 9, RENEW), is_renew_ack=True), renew((0, 1, ACCEPT, RENEW))),
    "renew in version 1": holding(ack((0, 9, RENEW), version=1)),
    "renewal flag alone": holding(ack(ALL, is_renew_ack=True)),
    "renew and fetch": holding(renew((0, 9, RENEW), max_records=5), ack(ALL)),
    "renew and wait": holding(renew((0, 9, RENEW), max_wait_ms=5)),
    "renewal disabled": holding(renew((0, 9, RENEW)),
                                settings={"share.renew.acknowledge.enable": "false"}),
}

CASES = ACQUIRING | SESSIONS | OWNERSHIP
for name, ranges in ACKNOWLEDGEMENTS.items():
    CASES[f"ShareAcknowledge: {name}"] = holding(ack(*ranges))
    CASES[f"ShareFetch: {name}"] = holding(fetch(*ranges, max_records=0))
