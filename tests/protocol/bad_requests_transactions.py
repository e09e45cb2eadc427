"""The cases of bad_requests.py about transactions. Most need a producer of
their own: such a case's values are made when it is asked, by a function of the
table and the version (bad_requests.py, Table.producer)."""
NOBODY = {"transactional_id": "bad-nobody", "producer_id": 5,
          "producer_epoch": 0}
NAMELESS = dict(NOBODY, transactional_id="")
HUGE = 2**63 - 1


def of(case, shape, begins=False, older=0, **changes):
    """Values made by `shape` of a producer: one that is `older` by so many
    epochs, or with other fields than it should have."""
    def values(table, version):
        name = "bad-%s-%d" % (case, version)
        producer = table.producer(name)
        for _ in range(older):
            table.producer(name)
        if begins:
            table.begin_transaction(producer)
        for field, change in changes.items():
            producer[field] = change(producer[field])
        return shape(version, producer)
    return values


def by(producer, shape):
    return lambda table, version: shape(version, producer)


def ahead(n):
    return n + 1


def below(_):
    return -1


def wrong_producers(shape, case):
    """What any request of a producer can be wrong in."""
    return [
        ("an unknown transactional id", by(NOBODY, shape)),
        ("an empty transactional id", by(NAMELESS, shape)),
        ("another producer's id", of(case + "-id", shape, producer_id=ahead)),
        ("no producer's id", of(case + "-no-id", shape, producer_id=below)),
        ("an epoch ahead", of(case + "-ahead", shape, producer_epoch=ahead)),
        ("no epoch", of(case + "-no-epoch", shape, producer_epoch=below)),
        ("an older epoch", of(case + "-older", shape, older=1)),
        ("a much older epoch", of(case + "-oldest", shape, older=3)),
    ]


# ---- partitions and groups that come to a transaction -----------------------
def adding(*topics, verify=False, times=1):
    named = [{"name": n, "partitions": p} for n, p in topics]

    def shape(version, producer):
        if version < 4:
            return {"v3_and_below_topics": named,
                    **{"v3_and_below_" + k: v for k, v in producer.items()}}
        return {"transactions": [dict(producer, topics=named,
                                      verify_only=verify)] * times}
    return shape


GOOD = adding(("bad-a", [0]))

ADD_PARTITIONS_TO_TXN = wrong_producers(GOOD, "add") + [
    ("well", of("add-well", GOOD)),
    ("again", of("add-again", GOOD, begins=True)),
    ("no topics", of("add-none", adding())),
    ("no partitions", of("add-empty", adding(("bad-a", [])))),
    ("unknown topics", of("add-unknown", adding(
        ("bad-none", [0]), ("bad name", [0]), ("", [0])))),
    ("unknown partitions", of("add-beyond", adding(("bad-a", [9, -1])))),
    ("one good, one unknown", of("add-mixed", adding(("bad-a", [0, 9]),
                                                     ("bad-none", [0])))),
    ("a partition twice", of("add-twice", adding(("bad-a", [1, 1])))),
    ("a topic twice", of("add-topic", adding(("bad-a", [1]), ("bad-a", [2])))),
    ("a topic of the cluster", of("add-own", adding(
        ("__consumer_offsets", [0])))),
    ("no transactions", {"transactions": []}, "5"),
    ("a transaction twice", of("add-both", adding(("bad-a", [0]), times=2)),
     "4+"),
    ("asked whether it is in, it is", of("verify", adding(
        ("bad-a", [0]), verify=True), begins=True), "4+"),
    ("asked, another is", of("verify-other", adding(
        ("bad-a", [0, 1]), verify=True), begins=True), "4+"),
    ("asked, nothing has begun", of("verify-none", adding(
        ("bad-a", [0]), verify=True)), "4+"),
    ("asked by nobody", by(NOBODY, adding(("bad-a", [0]), verify=True)),
     "4+"),
    ("asked by an older epoch", of("verify-older", adding(
        ("bad-a", [0]), verify=True), older=1), "4+"),
]


def group(name):
    return lambda version, producer: dict(producer, group_id=name)


ADD_OFFSETS_TO_TXN = wrong_producers(group("bad-group"), "offsets") + [
    ("well", of("offsets-well", group("bad-group"))),
    ("again", of("offsets-again", group("bad-group"), begins=True)),
    ("an unknown group", of("offsets-new", group("bad-none"))),
    ("an empty group", of("offsets-nameless", group(""))),
]


# ---- the end ----------------------------------------------------------------
def ending(committed):
    return lambda version, producer: dict(producer, committed=committed)


def again(case, first, second, epoch=0):
    """A transaction that is over is ended once more, as after a lost answer;
    or with the producer's next epoch, one in which nothing was done."""
    def values(table, version):
        producer = table.producer("bad-%s-%d" % (case, version))
        table.begin_transaction(producer)
        table.end_transaction(producer, first, version)
        return dict(producer, committed=second,
                    producer_epoch=producer["producer_epoch"] + epoch)
    return values


END_TXN = wrong_producers(ending(True), "end") + [
    ("a commit of nothing", of("end-none", ending(True))),
    ("an abort of nothing", of("end-no", ending(False))),
    ("a commit", of("end-commit", ending(True), begins=True)),
    ("an abort", of("end-abort", ending(False), begins=True)),
    ("a commit again", again("end-cc", True, True)),
    ("an abort again", again("end-aa", False, False)),
    ("an abort after the commit", again("end-ca", True, False)),
    ("a commit after the abort", again("end-ac", False, True)),
    ("a commit of nothing after a commit", again("end-ncc", True, True, 1),
     "5"),
    ("an abort of nothing after a commit", again("end-nca", True, False, 1),
     "5"),
    ("a commit of nothing after an abort", again("end-nac", False, True, 1),
     "5"),
    ("an abort of nothing after an abort", again("end-naa", False, False, 1),
     "5"),
]


# ---- offsets ----------------------------------------------------------------
def offsets(group_id="bad-group", topic="bad-a", partition=0, offset=1,
            metadata="", **fields):
    """To version 5: the newest of Kafka 4.3.1, and by the topics' names."""
    return lambda version, producer: dict(
        producer, group_id=group_id, topics=[{"name": topic, "partitions": [
            {"partition_index": partition, "committed_offset": offset,
             "committed_metadata": metadata}]}], **fields)


def with_group(case, shape, group_id="bad-group"):
    """Of a producer whose transaction has the group's offsets already."""
    def values(table, version):
        producer = table.producer("bad-%s-%d" % (case, version))
        table.begin_transaction(producer, group_id)
        return shape(version, producer)
    return values


TXN_OFFSET_COMMIT = [
    (name, values, "0-5")
    for name, values in wrong_producers(offsets(), "commit") + [
        ("well", with_group("commit-well", offsets())),
        ("an unknown topic", with_group("commit-topic",
                                        offsets(topic="bad-none"))),
        ("an odd name", with_group("commit-odd", offsets(topic="bad name"))),
        ("unknown partitions", with_group("commit-beyond",
                                          offsets(partition=9))),
        ("a partition below zero", with_group("commit-below",
                                              offsets(partition=-1))),
        ("an offset below zero", with_group("commit-offset",
                                            offsets(offset=-5))),
        ("too much metadata", with_group("commit-much",
                                         offsets(metadata="x" * 5000))),
        ("null metadata", with_group("commit-null", offsets(metadata=None))),
        ("a live group", with_group("commit-live", offsets("bad-live"),
                                    "bad-live")),
        ("an empty group", with_group("commit-nameless", offsets(""), "")),
    ]] + [
    ("an unknown member", with_group("commit-member", offsets(
        member_id="x", generation_id_or_member_epoch=1)), "3-5"),
    ("a generation without member", with_group("commit-generation", offsets(
        generation_id_or_member_epoch=5)), "3-5"),
    ("a member without generation", with_group("commit-only", offsets(
        member_id="x")), "3-5"),
    ("an unknown member of a live group", with_group("commit-who", offsets(
        "bad-live", member_id="x", generation_id_or_member_epoch=1),
        "bad-live"), "3-5"),
    ("a new group with a generation", with_group("commit-new", offsets(
        "bad-none", member_id="x", generation_id_or_member_epoch=3),
        "bad-none"), "3-5"),
]


# ---- markers ----------------------------------------------------------------
def marker(producer_id=5, epoch=0, topic="bad-compact", partitions=(0,),
           commits=False, **more):
    return dict({"producer_id": producer_id, "producer_epoch": epoch,
                 "transaction_result": commits, "topics": [
                     {"name": topic, "partition_indexes": list(partitions)}]},
                **more)


def markers(*each):
    return {"markers": list(each)}


WRITE_TXN_MARKERS = [
    ("none", markers()),
    ("no topics", markers(marker(topics=[]))),
    ("no partitions", markers(marker(partitions=[]))),
    ("unknown topics", markers(marker(topic="bad-none"),
                               marker(6, topic="bad name"))),
    ("unknown partitions", markers(marker(partitions=[9, -1]))),
    ("one good, one unknown", markers(marker(7, partitions=[0, 9]))),
    ("a producer without transaction", markers(marker(8))),
    ("a later epoch", markers(marker(8, 3))),
    ("an older epoch", markers(marker(8, 1))),
    ("a later coordinator", markers(marker(8, 3, coordinator_epoch=7))),
    ("an older coordinator", markers(marker(8, 3, coordinator_epoch=5))),
    ("a coordinator below zero", markers(marker(9, coordinator_epoch=-1))),
    ("no producer's id", markers(marker(-1, -1))),
    ("no epoch", markers(marker(10, -1))),
    ("an unknown version of transactions", markers(
        marker(11, transaction_version=9)), "2"),
]


# ---- for people -------------------------------------------------------------
DESCRIBE_TRANSACTIONS = [
    ("none", {"transactional_ids": []}),
    ("unknown", {"transactional_ids": ["bad-nobody", "x" * 250]}),
    ("an empty id", {"transactional_ids": [""]}),
    ("one, twice", lambda table, version: {"transactional_ids": [
        table.producer("bad-described")["transactional_id"]] * 2}),
]

LIST_TRANSACTIONS = [
    ("all", {}),
    ("an unknown state", {"state_filters": ["Asleep"]}),
    ("an empty state", {"state_filters": [""]}),
    ("states in capitals", {"state_filters": ["ONGOING", "Empty"]}),
    ("all states", {"state_filters": [
        "Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit",
        "CompleteAbort", "PrepareEpochFence", "Dead"]}),
    ("producers that are none", {"producer_id_filters": [-1, HUGE]}),
    ("no duration", {"duration_filter": 0}, "1+"),
    ("a duration below zero", {"duration_filter": -5}, "1+"),
    ("an endless duration", {"duration_filter": HUGE}, "1+"),
    ("a pattern", {"transactional_id_pattern": "bad-.*"}, "2+"),
    ("an empty pattern", {"transactional_id_pattern": ""}, "2+"),
    ("an invalid pattern", {"transactional_id_pattern": "(bad"}, "2+"),
]
