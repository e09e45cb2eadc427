"""The cases of bad_requests.py about groups of the newer protocol (KIP-848).
Who joins does so in a group of its own; {v} is the version."""
import uuid

OTHER_ID = uuid.UUID("01234567-89ab-cdef-0123-456789abcdef")
OWNED = [{"topic_id": OTHER_ID, "partitions": [0]}]


def join(case, **changes):
    return dict({"group_id": "bad-join-%s-{v}" % case, "member_id": "m",
                 "member_epoch": 0, "rebalance_timeout_ms": 60000,
                 "subscribed_topic_names": ["bad-a"], "topic_partitions": []},
                **changes)


def member(case, joins=None, epoch=0, **changes):
    """What a member says that has joined, its epoch changed by `epoch`."""
    def values(table, version):
        group = "bad-member-%s-%d" % (case, version)
        now = table.member(group, **(joins or {}))
        return dict({"group_id": group, "member_id": "m",
                     "member_epoch": now + epoch}, **changes)
    return values


def gone(case, epoch, then, joins=None):
    """A member that has left with `epoch` says `then`."""
    def values(table, version):
        group = "bad-gone-%s-%d" % (case, version)
        table.member(group, **(joins or {}))
        leaves = dict({"group_id": group, "member_id": "m",
                       "member_epoch": epoch}, **(joins or {}))
        table.ask("consumer_group_heartbeat", 1, leaves)
        return dict({"group_id": group, "member_id": "m"}, **then)
    return values


STATIC = {"instance_id": "i"}
REJOINS = join("x", **STATIC)
del REJOINS["group_id"], REJOINS["member_id"]

# What clients' own languages know and RE2 does not, and the edges of RE2.
EXPRESSIONS = [
    "(", ")", "[", "*a", "+", "a**", "a{2,1}", "a{1001}", "a{1000}", "a{,2}",
    "a++", "(?=a)", "(?!a)", "(?<=a)", "(?>a)", "(a)\\1", "(?P<n>a)", "(?<n>a)",
    "(?P<n>a)(?P<n>b)", "(?P=n)", "\\", "\\d", "\\h", "\\pL", "\\pX",
    "\\p{Greek}", "\\Qa.b\\E", "\\Qa", "[[:alpha:]]", "[[:word:]]", "[[:no:]]",
    "[b-a]", "[]", "[]a]", "[^]", "(?i)BAD", "(?x) a", "(?-s).", "\\C", "\\z",
    "\\Z", "\\A", "\\G", "\\x{41}", "\\x4", "\\07", "\\8", "\\u0041", "a|", "|",
    "()", "(?:)", "^$", "bad-\u00e4", ".*", " ", "((a{100}){100}){100}",
    "(" * 1001 + "a" + ")" * 1001]

CONSUMER_GROUP_HEARTBEAT = [
    ("a member joins", join("well")),
    ("an empty group", join("x", group_id="")),
    ("a blank group", join("x", group_id=" ")),
    ("no member's id", join("nobody", member_id="")),
    ("a blank member's id", join("blank", member_id=" ")),
    ("a long member's id", join("long", member_id="m" * 300)),
    ("no time to rebalance", join("late", rebalance_timeout_ms=0)),
    ("less than no time to rebalance", join("later",
                                            rebalance_timeout_ms=-1)),
    ("an endless time to rebalance", join("ever",
                                          rebalance_timeout_ms=2**31 - 1)),
    ("subscribed to null", join("null", subscribed_topic_names=None)),
    ("subscribed to nothing", join("none", subscribed_topic_names=[])),
    ("subscribed to what is not", join("unknown", subscribed_topic_names=[
        "bad-none", "bad name", ""])),
    ("subscribed twice", join("twice", subscribed_topic_names=["bad-a"] * 2)),
    ("subscribed by name and expression", join(
        "both", subscribed_topic_regex="bad.*"), "1"),
    ("partitions of null", join("owns-null", topic_partitions=None)),
    ("partitions from before", join("owns", topic_partitions=OWNED)),
    ("an empty instance", join("instance", instance_id="")),
    ("an empty rack", join("rack", rack_id="")),
    ("an unknown assignor", join("assignor", server_assignor="sticky")),
    ("an empty assignor", join("no-assignor", server_assignor="")),
    ("an assignor in capitals", join("capitals", server_assignor="Range")),
    ("joins an unknown group by an epoch", join("new", member_epoch=5)),
    ("leaves an unknown group", join("left", member_epoch=-1)),
    ("is away from an unknown group", join("away", member_epoch=-2,
                                           instance_id="i")),
    ("is away without instance", join("away-2", member_epoch=-2)),
    ("an epoch below all", join("below", member_epoch=-3)),
    ("a group of the older protocol", join("x", group_id="bad-group",
                                           member_epoch=3)),
    ("goes on", member("goes-on")),
    ("goes on with an epoch ahead", member("ahead", epoch=1)),
    ("goes on as another", member("other", member_id="n")),
    ("goes on as nobody", member("nobody", member_id="")),
    ("goes on with no time", member("no-time", rebalance_timeout_ms=0)),
    ("goes on with less than no time", member("less", rebalance_timeout_ms=-5)),
    ("goes on with another's partitions", member("owns",
                                                 topic_partitions=OWNED)),
    ("goes on with an unknown assignor", member("sticky",
                                                server_assignor="sticky")),
    ("goes on with an instance", member("late-instance", instance_id="i")),
    ("goes on without its instance", member("no-instance", STATIC)),
    ("goes on with another instance", member("instance", STATIC,
                                             instance_id="j")),
    ("another takes the instance", member("taken", STATIC, member_id="n",
                                          instance_id="i")),
    ("another joins with the instance", member(
        "joined", STATIC, **dict(REJOINS, member_id="n"))),
    ("left, goes on", gone("left", -1, {"member_epoch": 1})),
    ("left, leaves", gone("again", -1, {"member_epoch": -1})),
    ("away, goes on", gone("away", -2, dict(STATIC, member_epoch=1), STATIC)),
    ("away, joins", gone("back", -2, REJOINS, STATIC)),
    ("away, another joins", gone("heir", -2, dict(REJOINS, member_id="n"),
                                 STATIC)),
] + [
    ("expression " + text[:40], join("x%d" % i, subscribed_topic_names=None,
                                     subscribed_topic_regex=text), "1")
    for i, text in enumerate(EXPRESSIONS)
] + [
    ("an empty expression", join("empty", subscribed_topic_names=None,
                                 subscribed_topic_regex=""), "1"),
    ("goes on with a wrong expression", member(
        "regex", subscribed_topic_regex="("), "1"),
]


def described(table, version):
    table.member("bad-described")
    return {"group_ids": ["bad-described"] * 2}


CONSUMER_GROUP_DESCRIBE = [
    ("none", {"group_ids": []}),
    ("an empty name", {"group_ids": [""]}),
    ("unknown", {"group_ids": ["bad-none"]}),
    ("of the older protocol", {"group_ids": ["bad-group", "bad-live"]}),
    ("one, twice", described),
    ("with what one may do", {"group_ids": ["bad-none", "bad-live"],
                              "include_authorized_operations": True}),
]
