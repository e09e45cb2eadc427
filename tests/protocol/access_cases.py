"""The users and requests of access_table.py. There are topics acc-a and other-a,
groups acc-g and other-g; acc-none and other-none do not exist. A case is (API, version,
name, values) and what is asked before, as somebody who may do everything."""

from rosters import (
    share_delete,
    share_join,
    share_offsets,
    share_reset,
    streams_description,
    streams_join,
    subtopology,
)
from suite_wire import batch

# Kafka's numbers: topics, groups, the cluster, transactional ids, delegation tokens, users.
KINDS = {"t": 2, "g": 3, "c": 4, "x": 5, "d": 6, "u": 7}
OPERATIONS = {
    name: 2 + i
    for i, name in enumerate(
        (
            *("all", "read", "write", "create", "delete", "alter", "describe", "cluster_action"),
            *("describe_configs", "alter_configs", "idempotent_write"),
            *("create_tokens", "describe_tokens"),
        )
    )
}
LITERAL, PREFIXED = 3, 4
DENY, ALLOW = 2, 3
NAMES = {"c": "kafka-cluster", "d": "*", "u": "User:x"}


def right(kind, operation, name=None, host="*", permission=ALLOW):
    """Without a name: of all whose names begin with "acc", or of NAMES."""
    name = name or NAMES.get(kind)
    return {
        "resource_type": KINDS[kind],
        "resource_name": name or "acc",
        "resource_pattern_type": LITERAL if name else PREFIXED,
        "host": host,
        "operation": OPERATIONS[operation],
        "permission_type": permission,
    }


# For each operation on each kind, a user who has that alone, and one who has all but that.
EVERYTHING = [right(kind, "all") for kind in KINDS]
PAIRS = [(kind, operation) for kind in KINDS for operation in OPERATIONS]
USERS = {"nobody": []}
USERS.update(("%s_%s" % pair, [right(*pair)]) for pair in PAIRS)
USERS["consumer"] = [right("t", "read"), right("g", "read")]
USERS["transactions"] = [right("x", "write"), right("t", "write"), *USERS["consumer"]]
USERS["offsets"] = [right("x", "write"), right("g", "read")]
USERS["offsets_seen"] = [right("g", "delete"), right("t", "read")]
USERS["literal"] = [right("t", "read", "acc-a"), right("g", "read", "acc-g")]
USERS["literal_is_no_prefix"] = [right("t", "read", "acc"), right("g", "read", "acc")]
USERS["wildcard"] = [right(kind, "describe", "*") for kind in "tgx"]
USERS["wildcard_but_one"] = [*USERS["wildcard"], right("t", "all", "acc-a", permission=DENY)]
USERS["from_here"] = [right("t", "read", host="127.0.0.1")]
USERS["from_elsewhere"] = [right("t", "read", host="127.0.0.9")]
USERS["not_from_here"] = [right("t", "read"), right("t", "read", host="127.0.0.1", permission=DENY)]
USERS["deletes_unseen"] = [right("t", "delete"), right("t", "describe", permission=DENY)]
USERS["everything"] = EVERYTHING
USERS.update(("not_%s_%s" % pair, [*EVERYTHING, right(*pair, permission=DENY)]) for pair in PAIRS)

TOPICS = ("acc-a", "acc-none", "other-a", "other-none")
THERE = ("acc-a", "other-a")
GROUPS = ("acc-g", "other-g")
ONE = {"partition_index": 0}


def named(label, parts, topics=TOPICS, **part):
    """Each topic with its one partition."""
    return [{label: t, parts: [part or 0]} for t in topics]


def by_id(parts, **part):
    return [{"topic_id": "id of " + t, parts: [part or 0]} for t in THERE]


def produce(topics, transactional_id=None):
    return {
        "acks": -1,
        "timeout_ms": 5000,
        "transactional_id": transactional_id,
        "topic_data": topics,
    }


def fetch(topics, **more):
    return dict(more, max_wait_ms=0, min_bytes=0, max_bytes=1000, topics=topics)


def in_session(epoch, **part):
    topics = by_id("partitions", **ONE, **part)
    return {"group_id": "acc-jobs", "member_id": "m", "topics": topics,
            "share_session_epoch": epoch}


# The group starts past the end of the log, so that the records of other cases do not matter.
SHARE_START = ("alter_share_group_offsets", 0, share_reset("acc-jobs", *THERE, offset=10**6))
ACQUIRES = {"max_wait_ms": 5, "max_records": 1}
SHARE_OPEN = ("share_fetch", 2, in_session(0) | ACQUIRES)
ACCEPTS = in_session(1, acknowledgement_batches=[
    {"first_offset": 10**6, "last_offset": 10**6, "acknowledge_types": [1]}])
RECORD = {"index": 0, "records": batch(b"x")}
OF_TRANSACTION = {"index": 0, "records": batch(b"x", attributes=0x10, producer=(4000, 0, 0))}
FETCHED = {"partition": 0, "fetch_offset": 0, "partition_max_bytes": 1000}
COMMITTED = {"partition_index": 0, "committed_offset": 0}
CONFIGURED = [(2, "acc-a"), (2, "acc-none"), (2, "other-a"), (4, "1"), (4, ""), (32, "acc-g")]
CONFIGURED += [(32, "other-g"), (8, "1")]
ACL = {
    "resource_type": 2,
    "resource_name": "x",
    "resource_pattern_type": 3,
    "principal": "User:x",
    "host": "*",
    "operation": 3,
    "permission_type": 3,
}
ACL_FILTER = {
    "resource_type_filter": 2,
    "resource_name_filter": "none",
    "pattern_type_filter": 3,
    "principal_filter": None,
    "host_filter": None,
    "operation": 1,
    "permission_type": 1,
}


def new_topics(*names, **more):
    topics = [{"name": n, "num_partitions": 1, "replication_factor": 1} for n in names]
    return dict(more, topics=topics, timeout_ms=10000)


def resources(**more):
    return [dict(more, resource_type=t, resource_name=n) for t, n in CONFIGURED]


ELECTED = [{"topic": t, "partitions": [0]} for t in TOPICS]
JOIN = {
    "session_timeout_ms": 30000,
    "rebalance_timeout_ms": 30000,
    "member_id": "",
    "protocol_type": "consumer",
    "protocols": [{"name": "range", "metadata": b""}],
}
MEMBER = {"generation_id": 1, "member_id": "somebody"}
PRODUCER = {"producer_id": 4000, "producer_epoch": 0}
JOINS = {"member_id": "one", "rebalance_timeout_ms": 30000, "topic_partitions": []}
GONE = ("acc-gone", "other-gone")
DELETED = new_topics(*GONE)


def joins(group, topic):
    return dict(JOINS, group_id=group, subscribed_topic_names=[topic])


CASES = [
    ("produce", 12, "by name", produce(named("name", "partition_data", **RECORD))),
    ("produce", 13, "by id", produce(by_id("partition_data", **RECORD))),
    ("produce", 12, "transactional", produce(named("name", "partition_data", **RECORD), "acc-x")),
    (
        *("produce", 12, "transactional, without an id"),
        produce(named("name", "partition_data", **OF_TRANSACTION)),
    ),
    ("produce", 12, "nothing", produce([])),
    ("fetch", 12, "by name", fetch(named("topic", "partitions", **FETCHED))),
    ("fetch", 16, "by id", fetch(by_id("partitions", **FETCHED))),
    (
        *("fetch", 12, "as a broker"),
        fetch(named("topic", "partitions", THERE, **FETCHED), replica_id=7),
    ),
    (
        *("list_offsets", 7, "all"),
        {"replica_id": -1, "topics": named("name", "partitions", partition_index=0, timestamp=-2)},
    ),
    (
        *("metadata", 13, "all"),
        {
            "topics": None,
            "include_topic_authorized_operations": True,
        },
    ),
    (
        *("metadata", 10, "by name"),
        {
            "topics": [{"name": n} for n in TOPICS],
            "allow_auto_topic_creation": False,
            "include_topic_authorized_operations": True,
            "include_cluster_authorized_operations": True,
        },
    ),
    (
        *("metadata", 13, "by id"),
        {"topics": [{"name": None, "topic_id": "id of " + t} for t in THERE]},
    ),
    (
        *("metadata", 13, "made on the way, without the right"),
        {"topics": [{"name": "other-new"}], "allow_auto_topic_creation": True},
    ),
    *(
        ("offset_commit", v, "offsets", {"group_id": g, "topics": t})
        for v, g, t in (
            (9, "acc-g", named("name", "partitions", **COMMITTED)),
            (10, "acc-g", by_id("partitions", **COMMITTED)),
        )
    ),
    (
        *("offset_commit", 9, "another group"),
        {"group_id": "other-g", "topics": named("name", "partitions", **COMMITTED)},
    ),
    (
        *("offset_fetch", 7, "one group"),
        {"group_id": "acc-g", "topics": named("name", "partition_indexes")},
    ),
    ("offset_fetch", 7, "all of one", {"group_id": "acc-g", "topics": None}),
    (
        *("offset_fetch", 9, "groups"),
        {"groups": [{"group_id": g, "topics": named("name", "partition_indexes")} for g in GROUPS]},
    ),
    (
        *("offset_fetch", 9, "all of groups"),
        {"groups": [{"group_id": g, "topics": None} for g in GROUPS]},
    ),
    (
        *("offset_fetch", 10, "by id"),
        {"groups": [{"group_id": g, "topics": by_id("partition_indexes")} for g in GROUPS]},
    ),
    ("find_coordinator", 3, "group", {"key": "acc-g", "key_type": 0}),
    ("find_coordinator", 3, "transactional id", {"key": "acc-x", "key_type": 1}),
    ("find_coordinator", 4, "groups", {"coordinator_keys": list(GROUPS), "key_type": 0}),
    (
        *("find_coordinator", 4, "transactional ids"),
        {"coordinator_keys": ["acc-x", "other-x"], "key_type": 1},
    ),
    *(("join_group", 9, g, dict(JOIN, group_id=g)) for g in ("acc-j", "other-j")),
    *(("heartbeat", 4, g, dict(MEMBER, group_id=g)) for g in GROUPS),
    *(
        ("leave_group", 5, g, {"group_id": g, "members": [{"member_id": "somebody"}]})
        for g in GROUPS
    ),
    *(
        (
            *("sync_group", 5, g),
            dict(MEMBER, group_id=g, protocol_type="consumer", protocol_name="range"),
        )
        for g in GROUPS
    ),
    (
        *("describe_groups", 5, "groups"),
        {"groups": [*GROUPS, "acc-none"], "include_authorized_operations": True},
    ),
    ("list_groups", 4, "all", {}),
    ("create_topics", 7, "new", new_topics("acc-new", "other-new", validate_only=True)),
    ("create_topics", 7, "there", new_topics("acc-a", "other-a", validate_only=True)),
    (
        *("delete_topics", 5, "by name"),
        {"topic_names": ["acc-gone", "other-gone", "acc-none", "other-none"], "timeout_ms": 10000},
        ("create_topics", 7, DELETED),
    ),
    (
        *("delete_topics", 5, "with a zero byte"),
        {"topic_names": ["acc-gone\0x"], "timeout_ms": 10000},
        ("create_topics", 7, DELETED),
    ),
    (
        *("delete_topics", 6, "by id"),
        {
            "topics": [{"name": None, "topic_id": "id of " + t} for t in (*GONE, "nothing")],
            "timeout_ms": 10000,
        },
        ("create_topics", 7, DELETED),
    ),
    (
        *("delete_records", 2, "by name"),
        {"timeout_ms": 5000, "topics": named("name", "partitions", partition_index=0, offset=0)},
    ),
    ("init_producer_id", 4, "idempotent", {"transactional_id": None, "producer_id": -1}),
    (
        *("init_producer_id", 4, "transactional"),
        {"transactional_id": "acc-i", "transaction_timeout_ms": 60000, "producer_id": -1},
    ),
    (
        *("offset_for_leader_epoch", 4, "by name"),
        {"topics": named("topic", "partitions", partition=0, leader_epoch=0)},
    ),
    (
        *("add_partitions_to_txn", 3, "by name"),
        {
            "v3_and_below_transactional_id": "acc-x",
            "v3_and_below_producer_id": 4000,
            "v3_and_below_producer_epoch": 0,
            "v3_and_below_topics": [{"name": t, "partitions": [0]} for t in TOPICS],
        },
    ),
    (
        *("add_partitions_to_txn", 4, "as a broker"),
        {
            "transactions": [
                dict(
                    PRODUCER,
                    transactional_id="acc-x",
                    verify_only=True,
                    topics=[{"name": "acc-a", "partitions": [0]}],
                )
            ]
        },
    ),
    *(
        (
            *("add_offsets_to_txn", 3, g),
            dict(PRODUCER, transactional_id="acc-x", group_id=g),
        )
        for g in GROUPS
    ),
    ("end_txn", 3, "acc-x", dict(PRODUCER, transactional_id="acc-x", committed=True)),
    (
        *("write_txn_markers", 1, "one"),
        {
            "markers": [
                dict(
                    PRODUCER,
                    transaction_result=True,
                    coordinator_epoch=0,
                    topics=[{"name": "acc-none", "partition_indexes": [0]}],
                )
            ]
        },
    ),
    *(
        (
            *("txn_offset_commit", 3, g),
            dict(
                PRODUCER,
                transactional_id="acc-x",
                group_id=g,
                topics=named("name", "partitions", **COMMITTED),
            ),
        )
        for g in GROUPS
    ),
    (
        *("create_delegation_token", 3, "of another user"),
        {"owner_principal_type": "User", "owner_principal_name": "x", "max_lifetime_ms": -1},
    ),
    ("renew_delegation_token", 2, "none", {"hmac": b"x" * 64, "renew_period_ms": -1}),
    ("expire_delegation_token", 2, "none", {"hmac": b"x" * 64, "expiry_time_period_ms": -1}),
    ("describe_delegation_token", 3, "all", {"owners": None}),
    ("describe_acls", 3, "none", ACL_FILTER),
    ("create_acls", 3, "one", {"creations": [ACL]}),
    ("delete_acls", 3, "none", {"filters": [ACL_FILTER]}),
    (
        *("describe_configs", 4, "each kind"),
        {"resources": resources(configuration_keys=["cleanup.policy", "retention.ms"])},
    ),
    ("alter_configs", 2, "each kind", {"resources": resources(configs=[]), "validate_only": True}),
    (
        *("incremental_alter_configs", 1, "each kind"),
        {"resources": resources(configs=[]), "validate_only": True},
    ),
    (
        *("alter_replica_log_dirs", 2, "one"),
        {"dirs": [{"path": "/none", "topics": [{"name": "acc-a", "partitions": [0]}]}]},
    ),
    (
        *("describe_log_dirs", 4, "one"),
        {"topics": [{"topic": "acc-none", "partitions": [0]}]},
    ),
    (
        *("create_partitions", 3, "by name"),
        {
            "topics": [{"name": t, "count": 2, "assignments": None} for t in TOPICS],
            "timeout_ms": 10000,
            "validate_only": True,
        },
    ),
    (
        *("delete_groups", 2, "groups"),
        {"groups_names": ["acc-none", "other-g"]},
    ),
    (
        *("elect_leaders", 2, "by name"),
        {"election_type": 0, "topic_partitions": ELECTED, "timeout_ms": 5000},
    ),
    (
        *("alter_partition_reassignments", 0, "nothing"),
        {"topics": [{"name": "acc-a", "partitions": [dict(ONE, replicas=None)]}]},
    ),
    ("list_partition_reassignments", 0, "all", {"topics": None}),
    (
        *("offset_delete", 0, "acc-none"),
        {"group_id": "acc-none", "topics": named("name", "partitions", **ONE)},
    ),
    (
        *("offset_delete", 0, "acc-g"),
        {"group_id": "acc-g", "topics": named("name", "partitions", **ONE)},
    ),
    ("describe_client_quotas", 1, "all", {"components": [], "strict": False}),
    (
        *("alter_client_quotas", 1, "one"),
        {
            "entries": [
                {
                    "entity": [{"entity_type": "user", "entity_name": "x"}],
                    "ops": [{"key": "producer_byte_rate", "value": 5.0, "remove": False}],
                }
            ],
            "validate_only": True,
        },
    ),
    ("describe_user_scram_credentials", 0, "one", {"users": [{"name": "x"}]}),
    (
        *("alter_user_scram_credentials", 0, "one"),
        {"deletions": [{"name": "x", "mechanism": 1}], "upsertions": []},
    ),
    (
        *("describe_quorum", 1, "metadata"),
        {
            "topics": [
                {"topic_name": "__cluster_metadata", "partitions": [ONE]},
            ]
        },
    ),
    ("update_features", 1, "nothing", {"feature_updates": [], "validate_only": True}),
    ("describe_cluster", 1, "one", {"include_cluster_authorized_operations": True}),
    ("describe_producers", 0, "by name", {"topics": named("name", "partition_indexes")}),
    ("unregister_broker", 0, "99", {"broker_id": 99}),
    ("add_raft_voter", 0, "another cluster", {"cluster_id": "other", "voter_id": 99}),
    ("remove_raft_voter", 0, "another cluster", {"cluster_id": "other", "voter_id": 99}),
    ("describe_transactions", 0, "ids", {"transactional_ids": ["acc-x", "other-x", "acc-none"]}),
    ("list_transactions", 1, "all", {}),
    ("list_config_resources", 1, "groups", {"resource_types": [32]}),
    ("list_config_resources", 1, "brokers", {"resource_types": [4]}),
    ("list_config_resources", 0, "metrics of clients", {}),
    (
        *("describe_topic_partitions", 0, "by name"),
        {"topics": [{"name": n} for n in TOPICS], "response_partition_limit": 100},
    ),
    ("describe_topic_partitions", 0, "all", {"topics": [], "response_partition_limit": 100}),
    *(
        ("consumer_group_heartbeat", 1, "%s reads %s" % (g, t), joins(g, t))
        for g in ("acc-c", "other-c")
        for t in THERE
    ),
    (
        *("consumer_group_describe", 1, "groups"),
        {
            "group_ids": ["acc-d", "acc-hidden", "acc-none", "other-none"],
            "include_authorized_operations": True,
        },
        ("consumer_group_heartbeat", 1, joins("acc-d", "acc-a")),
        ("consumer_group_heartbeat", 1, joins("acc-hidden", "other-a")),
    ),
    *(
        case
        for g in ("acc", "other")
        for t in THERE
        for case in (
            ("share_group_heartbeat", 1, f"{g} reads {t}", share_join(g + "-share", t)),
            (
                *("streams_group_heartbeat", 0, f"{g} reads {t}"),
                streams_join(f"{g}-streams-{t}", subtopology(t)),
            ),
        )
    ),
    ("alter_share_group_offsets", 0, "topics", share_reset("acc-idle", *THERE)),
    ("describe_share_group_offsets", 1, "topics", share_offsets("acc-idle", *THERE)),
    (
        *("describe_share_group_offsets", 1, "all", share_offsets("acc-queue")),
        ("alter_share_group_offsets", 0, share_reset("acc-queue", *THERE)),
    ),
    (
        *("delete_share_group_offsets", 0, "topics", share_delete("acc-idle", *THERE)),
        ("alter_share_group_offsets", 0, share_reset("acc-idle", "acc-a")),
    ),
    (
        *("share_group_describe", 1, "groups"),
        {
            "group_ids": ["acc-idle", "acc-queue", "other-none"],
            "include_authorized_operations": True,
        },
        ("share_group_heartbeat", 1, share_join("acc-queue", "other-a")),
    ),
    (
        *("streams_group_describe", 0, "groups"),
        {
            "group_ids": ["acc-streams-acc-a", "acc-app", "other-none"],
            "include_authorized_operations": True,
        },
        ("streams_group_heartbeat", 0, streams_join("acc-app", subtopology("other-a"))),
    ),
    ("share_fetch", 2, "without a session", in_session(1), SHARE_START),
    ("share_fetch", 2, "topics", in_session(0) | ACQUIRES, SHARE_OPEN),
    ("share_fetch", 2, "accepts", ACCEPTS | ACQUIRES, SHARE_OPEN),
    ("share_acknowledge", 2, "accepts", ACCEPTS, SHARE_OPEN),
    ("api_versions", 3, "all", {"client_software_name": "a", "client_software_version": "1"}),
    ("sasl_handshake", 1, "once more", {"mechanism": "PLAIN"}),
    ("sasl_authenticate", 2, "once more", {"auth_bytes": b"x"}),
]

COORDINATOR = {"topic_id": "id of __transaction_state", "partitions": [0]}

DELETION_WITHOUT_JOBS = {
    "operation": "delete-topic",
    "name": "acc-a",
    "partitions": [{"topic": "acc-a", "partition_index": -1, "offset": 0}],
}
# APIs that Kafka 4.3.1 has not: access_differences.json has their answers.
OWN_CASES = [
    ("backup_catalog", 0, "group settings", {"section": 2, "after": "~"}),
    ("hold_commits", 0, "a release", {"hold_id": "id of nothing", "topics": [COORDINATOR]}),
    ("backup_offsets", 0, "acc-a", {"topics": [{"topic_id": "id of acc-a", "partitions": [0]}]}),
    ("restore_topics", 0, "acc-a", {"snapshot_id": "id of nothing", "topics": [{"name": "acc-a"}]}),
    ("restore_records", 0, "acc-a", {"topics": [{"topic_id": "id of acc-a", "partitions": [{}]}]}),
    ("verify_tier", 0, "acc-a", {"topics": [{"topic_id": "id of acc-a", "partitions": [{}]}]}),
    ("describe_broker", 0, "itself", {}),
    ("describe_replicas", 0, "acc-a", {"topics": [{"name": "acc-a", "partitions": [0]}]}),
    ("salvage_replicas", 0, "nothing", {}),
    ("describe_tier", 0, "all", {}),
    ("list_group_lags", 0, "none", {"topic": "acc-none"}),
    ("describe_broker_impact", 0, "1", {"broker_id": 1}),
    ("drain_broker", 0, "1", {"broker_id": 1, "mode": "leaders", "validate_only": True}),
    ("replace_disk", 0, "1", {"broker_id": 1, "validate_only": True}),
    (
        *("preview_changes", 0, "acc-a"),
        {"check_obstacles": True, "changes": [DELETION_WITHOUT_JOBS]},
    ),
    ("balance_cluster", 0, "start", {"validate_only": True}),
    ("adopt_tier", 0, "no generation", {"generation": "x"}),
    ("free_tier", 0, "the candidates", {}),
    ("restore_settings", 0, "acc-g", {"resources": [{"section": 2, "name": "acc-g"}]}),
    ("select_broker", 0, "on a direct listener", {"broker_id": -1}),
    (
        *("explain_group", 0, "acc-g", {"group_id": "acc-g"}),
        (
            *("offset_commit", 5),
            {"group_id": "acc-g", "topics": named("name", "partitions", THERE, **COMMITTED)},
        ),
    ),
    ("describe_share_state", 0, "topics", {"group_id": "acc-jobs", "topics": list(TOPICS)}),
    ("redrive_share_group", 0, "acc-a", {"group_id": "acc-jobs", "topic": "acc-a"}, SHARE_START),
    ("alter_link", 0, "pause", {"name": "none", "action": 3}),
    ("alter_registry", 0, "release", {"validate_only": True, "timeout_ms": 10000}),
    ("describe_links", 0, "all", {}),
    ("describe_mirrors", 0, "acc-a", {"topics": [{"name": "acc-a", "partitions": [0]}]}),
    ("describe_audit", 0, "all", {"since_ms": 0}),
    ("list_deleted_topics", 0, "acc-none", {"name": "acc-none"}),
    (
        *("undelete_topic", 0, "acc-a"),
        {"topic_id": "id of acc-a", "new_name": "acc-a", "timeout_ms": 10000},
    ),
    (
        *("purge_topic", 0, "acc-a"),
        {"topic_id": "id of acc-a", "validate_only": True, "timeout_ms": 10000},
    ),
    ("rest_instance", 0, "acc-g", {"group_id": "acc-g", "name": "one"}),
    ("describe_statistics", 0, "clients", {"include_clients": True}),
    ("describe_topic_usage", 0, "clients", {"include_clients": True, "topics": []}),
    ("unregister_controller", 0, "99", {"controller_id": 99}),
    (
        *("streams_group_topology_description_update", 0, "acc-app"),
        streams_description("acc-app"),
        ("streams_group_heartbeat", 0, streams_join("acc-app", subtopology("other-a"))),
    ),
]
