/* Group coordinator of one shard: consumer groups of both protocols and
 * committed offsets. The coordinator of a group is the leader of its partition
 * of
 * __consumer_offsets; its durable state is the replay of that partition's
 * committed batches (Kafka's own record formats), so tools that read the topic
 * work. All calls on the shard that owns the partition of the group.
 *
 * Decisions are pure functions of event and state; replies wait until what
 * they depend on is committed. Texts are views (not NUL-terminated), valid as
 * the caller says; the coordinator copies what it keeps. */
#ifndef COORDINATOR_COORDINATOR_H
#define COORDINATOR_COORDINATOR_H

#include "base/name_list.h"
#include "base/arena.h"
#include "base/buffer.h"
#include "base/codec/wire.h"
#include "coordinator/replicated/replicated.h"
#include "metadata/metadata.h"

#define OFFSETS_TOPIC "__consumer_offsets"

/* The broker's settings for share groups, or for streams groups. */
struct roster_settings {
    int32_t session_ms, heartbeat_ms, assignment_interval_ms, size_max;
    int32_t initial_delay_ms, standby_replicas; /* streams groups only */
};

struct share_call;
struct coordinator;
struct coordinator_options {
    struct env *env;
    const struct image *image;           /* of this shard, for topic checks */
    uint32_t initial_rebalance_delay_ms; /* group.initial.rebalance.delay.ms */
    uint32_t session_timeout_min_ms, session_timeout_max_ms;
    uint32_t group_size_max;   /* of the classic protocol */
    int32_t consumer_size_max; /* of the newer one; below 1: no limit */
    /* of consumer groups, unless a group has settings of its own */
    uint32_t consumer_session_ms, consumer_heartbeat_ms;
    /* Told where few members beat; 0: consumer_heartbeat_ms it is, always. */
    uint32_t consumer_heartbeat_least_ms;
    bool consumer_assigns_ranges; /* the default assignor is not uniform */
    /* Groups with members go from the classic protocol to the newer one when
     * the first member of that comes, and back when its last one is gone. */
    bool groups_upgrade, groups_downgrade;
    int64_t offsets_retention_ms;
    /* Between two looks for offsets that are older; 0: ten minutes. */
    uint32_t offsets_check_ms;
    int32_t offset_metadata_max; /* as Java counts: UTF-16's units */
    struct roster_settings share, streams;
    /* Carries a call to the leader of its partition. */
    void (*share_call)(void *arg, struct share_call *call);
    void *share_call_arg;
};
struct coordinator *coordinator_new(const struct coordinator_options *options);
/* The broker stops: everything parked is answered NOT_COORDINATOR, so that
 * clients look for the next coordinator; from here on so is everything. */
void coordinator_stop(struct coordinator *c);
/* Answers what is parked; after the partitions' last callbacks, or before
 * their next. */
void coordinator_free(struct coordinator *c);

/* Java's String.hashCode over the group id (UTF-8), & 0x7fffffff, % n. */
int32_t coordinator_partition_of(struct wire_str key, int32_t n_partitions);

/* The partitions of __consumer_offsets: their owner tells it what becomes of
 * them (replicated.h). */
struct replicated_topic *coordinator_log(struct coordinator *c);

/* ---- requests -------------------------------------------------------------
 * Each is caller-owned and answered once by `cb`, never inside the call;
 * inputs must live until cb, outputs live until cb returns. `index` is the
 * partition of __consumer_offsets; errors COORDINATOR_LOAD_IN_PROGRESS,
 * NOT_COORDINATOR are given here too. */
struct coordinator_member {
    struct wire_str member_id, instance_id; /* instance null: dynamic */
    struct wire_bytes metadata; /* subscription, by the chosen protocol */
    struct wire_bytes assignment;
    struct wire_str client_id, client_host;
};
/* Whether this user, with these roles and at this host, may see the topic. */
typedef bool coordinator_sees_fn(const void *arg, const struct image *image,
                                 struct wire_str user, struct name_list roles,
                                 struct wire_str host, struct wire_str topic);
struct coordinator_join {
    int32_t index;
    int16_t api_version;
    struct wire_str group_id, member_id, instance_id, protocol_type;
    struct wire_str client_id, client_host, reason;
    struct wire_str user; /* these as in coordinator_consumer_heartbeat */
    struct name_list roles;
    coordinator_sees_fn *sees;
    const void *sees_arg;
    int32_t session_timeout_ms, rebalance_timeout_ms;
    int n_protocols;
    const struct coordinator_protocol {
        struct wire_str name;
        struct wire_bytes metadata;
    } * protocols;
    void (*cb)(struct coordinator_join *req);
    void *arg;
    /* out */
    enum kafka_error error;
    int32_t generation_id;
    struct wire_str out_protocol_type, protocol_name, leader, out_member_id;
    bool skip_assignment;
    int n_members; /* only for the leader */
    const struct coordinator_member *members;
};
void coordinator_join(struct coordinator *c, struct coordinator_join *req);

struct coordinator_sync {
    int32_t index;
    int16_t api_version;
    struct wire_str group_id, member_id, instance_id, protocol_type,
        protocol_name;
    int32_t generation_id;
    int n_assignments;
    const struct coordinator_assignment {
        struct wire_str member_id;
        struct wire_bytes assignment;
    } * assignments;
    void (*cb)(struct coordinator_sync *req);
    void *arg;
    enum kafka_error error;
    struct wire_str out_protocol_type, out_protocol_name;
    struct wire_bytes assignment;
};
void coordinator_sync(struct coordinator *c, struct coordinator_sync *req);

/* Heartbeat answers at once. */
enum kafka_error coordinator_heartbeat(struct coordinator *c, int32_t index,
                                       struct wire_str group_id,
                                       struct wire_str member_id,
                                       struct wire_str instance_id,
                                       int32_t generation_id);

struct coordinator_leave {
    int32_t index;
    int16_t api_version;
    struct wire_str group_id;
    int n_members;
    const struct coordinator_leaving {
        struct wire_str member_id, instance_id, reason;
    } * members;
    enum kafka_error *member_errors; /* n_members, the caller's, filled */
    void (*cb)(struct coordinator_leave *req);
    void *arg;
    enum kafka_error error;
};
void coordinator_leave(struct coordinator *c, struct coordinator_leave *req);

/* ---- consumer groups of the newer protocol (KIP-848) --------------------- */
struct share; /* assign.h: a partition of a member */
struct coordinator_consumer_heartbeat {
    int32_t index;
    int16_t api_version;
    struct wire_str group_id, member_id;
    struct wire_str instance_id, rack_id, client_id, client_host, regex,
        assignor;         /* null: as before, or none */
    int32_t member_epoch; /* 0: joins, -1: leaves, -2: leaves for a while */
    int32_t rebalance_timeout_ms; /* -1: as before */
    int n_topics;                 /* -1: as before */
    const struct wire_str *topics;
    int n_owned; /* -1: not told */
    struct share *owned;
    struct wire_str user; /* who it is, and which topics a user at a host may
                           * see; NULL: all. Called where the group is. */
    struct name_list roles;
    coordinator_sees_fn *sees;
    const void *sees_arg;
    void (*cb)(struct coordinator_consumer_heartbeat *req);
    void *arg;
    /* out */
    enum kafka_error error;
    struct wire_str out_member_id;
    int32_t out_epoch, heartbeat_ms;
    bool assigns; /* it is to have these, and no others */
    int n_assigned;
    const struct share *assigned; /* sorted */
    /* private */
    struct arena memory;
    struct replicated_write write;
    char made_id[40];
    uint64_t image_seen;
    bool converted; /* the group was told to take the newer protocol */
    const struct coordinator_join *classic; /* a member of that joins; NULL */
};
void coordinator_consumer_heartbeat(struct coordinator *c,
                                    struct coordinator_consumer_heartbeat *req);

struct coordinator_consumer_view {
    struct wire_str state;
    int32_t epoch, target_epoch;
    struct wire_str assignor;
    int n_members;
    const struct coordinator_consumer_member {
        struct wire_str member_id, instance_id, rack_id, client_id, client_host,
            regex;
        int32_t epoch;
        int n_topics, n_assigned, n_target;
        const struct wire_str *topics;
        const struct share *assigned, *target;
        bool classic; /* it has the older protocol still */
    } * members;
};
/* GROUP_ID_NOT_FOUND: there is none, or it has the classic protocol. */
struct coordinator_consumer_describe {
    int32_t index;
    struct replicated_confirmation *confirmation; /* may be NULL */
    struct wire_str group_id;
    void (*cb)(struct coordinator_consumer_describe *req);
    void *arg;
    enum kafka_error error;
    struct coordinator_consumer_view view; /* until cb returns */
    struct replicated_read read;           /* private */
};
void coordinator_consumer_describe(struct coordinator *c,
                                   struct coordinator_consumer_describe *req);

struct coordinator_commit {
    int32_t index;
    int16_t api_version;
    struct wire_str group_id, member_id, instance_id;
    int32_t generation_id; /* -1 with member "" : simple commit */
    int64_t retention_ms;  /* of these offsets; -1: as of all */
    /* TxnOffsetCommit: they count when this producer's transaction commits */
    bool transactional;
    bool aborts; /* the client knows TRANSACTION_ABORTABLE */
    int64_t producer_id;
    int16_t producer_epoch;
    uint64_t asked_ms; /* as in partition.h */
    int n_offsets;
    struct coordinator_commit_offset {
        struct wire_str topic; /* name */
        struct uuid topic_id;  /* zero: not known */
        int32_t partition;
        kafka_offset offset;
        int32_t leader_epoch;
        struct wire_str metadata;
        enum kafka_error
            error; /* out; may be preset by the caller (then skipped) */
    } * offsets;
    void (*cb)(struct coordinator_commit *req);
    void *arg;
    enum kafka_error error;        /* of the request as a whole */
    struct replicated_write write; /* private */
};
void coordinator_commit(struct coordinator *c, struct coordinator_commit *req);

struct coordinator_fetched_offset {
    struct wire_str topic;
    int32_t partition;
    kafka_offset offset; /* -1: none */
    int32_t leader_epoch;
    struct wire_str metadata;
    enum kafka_error error;
};
struct coordinator_fetch {
    int32_t index;
    struct replicated_confirmation *confirmation; /* may be NULL */
    int16_t api_version;
    struct wire_str group_id, member_id;
    int32_t member_epoch;     /* -1: not given */
    bool require_stable, all; /* all: every committed offset */
    int n_offsets; /* asked (not all): topic, partition in; rest out */
    struct coordinator_fetched_offset
        *offsets; /* all: out, the coordinator's, until cb returns */
    void (*cb)(struct coordinator_fetch *req);
    void *arg;
    enum kafka_error error;
    struct replicated_read read; /* private */
};
void coordinator_fetch(struct coordinator *c, struct coordinator_fetch *req);

struct coordinator_group_view {
    enum kafka_error error;
    struct wire_str group_id, state, protocol_type, protocol;
    struct wire_str type; /* "classic", "consumer", "share", "streams" */
    int n_members;
    const struct coordinator_member *members;
};
/* Linearizable view of one group; strings live until the callback returns. */
struct coordinator_describe {
    int32_t index;
    struct replicated_confirmation *confirmation; /* may be NULL */
    int16_t api_version;
    struct wire_str group_id;
    void (*cb)(struct coordinator_describe *req);
    void *arg;
    struct coordinator_group_view view;
    struct replicated_read read; /* private */
};
void coordinator_describe(struct coordinator *c,
                          struct coordinator_describe *req);
/* Waits for a read barrier of the partition, to set read->confirmation. */
void coordinator_confirm(struct coordinator *c, int32_t index,
                         struct replicated_read *read);
/* Calls `each` for the next groups that this shard coordinates; `cursor` is as
 * in replicated_each_piece. The views' `state` and `type` are static strings.
 * COORDINATOR_LOAD_IN_PROGRESS when a partition led here is still loading. */
enum kafka_error coordinator_list(
    struct coordinator *c, int32_t *cursor,
    void (*each)(void *arg, const struct coordinator_group_view *view),
    void *arg);
/* Deletes an Empty group and its offsets: NON_EMPTY_GROUP, GROUP_ID_NOT_FOUND.
 */
struct coordinator_delete {
    int32_t index;
    struct wire_str group_id;
    void (*cb)(struct coordinator_delete *req);
    void *arg;
    enum kafka_error error;
    struct replicated_write write; /* private */
};
void coordinator_delete(struct coordinator *c, struct coordinator_delete *req);
/* Deletes single offsets: GROUP_ID_NOT_FOUND, NON_EMPTY_GROUP (members that are
 * not consumers); for one of them GROUP_SUBSCRIBED_TO_TOPIC. What was not
 * committed is deleted already. */
struct coordinator_offset_delete {
    int32_t index;
    struct wire_str group_id;
    int n_offsets;
    struct coordinator_deleted_offset {
        struct wire_str topic;
        int32_t partition;
        enum kafka_error error; /* out; may be preset (then skipped) */
    } * offsets;
    void (*cb)(struct coordinator_offset_delete *req);
    void *arg;
    enum kafka_error error;
    struct replicated_write write; /* private */
};
void coordinator_offset_delete(struct coordinator *c,
                               struct coordinator_offset_delete *req);
/* A group's position in a partition. Times are ages; -1: there is none. */
struct coordinator_position {
    struct wire_str group, topic;
    int32_t partition;
    kafka_offset offset;
    int64_t committed_ms;
    int64_t moved_ms;    /* the same offset has been committed since */
    int64_t silent_ms;   /* the last heartbeat of the member that owns it */
    bool in_transaction; /* an open one will move it, or not */
};
/* For metrics: the groups of a partition of __consumer_offsets, each
 * followed by its offsets, those that are being committed among them. Nothing
 * when this shard does not lead it, or has not read it yet. */
struct group_stats_visitor {
    /* Whether to visit a group. It is active if it has members, or committed an
     * offset recently. NULL: visit all. */
    bool (*wants)(void *arg, struct wire_str id, bool active);
    void (*group)(void *arg, struct wire_str id, uint32_t n_members);
    void (*member)(void *arg, struct wire_str id, int64_t silent_ms);
    void (*offset)(void *arg, const struct coordinator_position *position);
    /* Also visits the partitions without an offset, in the topics that the
     * group has offsets or assignments for. */
    bool uncommitted;
    /* A share group has topics in place of offsets. All of one group's come in
     * the same call, even if they exceed `*left`. */
    void (*share_topic)(void *arg, struct wire_str group,
                        const struct uuid *topic_id, bool assigned);
};
/* Where it goes on, by keys; zeroed, at the beginning. */
struct group_stats_cursor {
    bool begun, in_group;
    bool skipped; /* some partition was loading, or was cut short */
    struct buffer group, offset;
    struct group_topic *topics; /* of the current group */
};
void group_stats_cursor_free(struct group_stats_cursor *at); /* and zeroes it */
/* Tells at most `*left` groups and offsets, and counts that down. True at the
 * end: `at` is zeroed then, except for `skipped`. Should the very offset that
 * is next be deleted before the next call, the rest of its group is left out;
 * should its group, the rest of the partition. */
bool coordinator_group_stats(struct coordinator *c, int32_t index,
                             struct group_stats_cursor *at, int *left,
                             const struct group_stats_visitor *visitor,
                             void *arg);
/* Visits one whole group. Returns NONE, GROUP_ID_NOT_FOUND, or the reason why
 * this shard does not coordinate it. */
enum kafka_error coordinator_explain(struct coordinator *c, int32_t index,
                                     struct wire_str group_id,
                                     const struct group_stats_visitor *visitor,
                                     void *arg);
/* A topic was deleted: its offsets are dropped (tombstones by the leader). */
void coordinator_topic_deleted(struct coordinator *c, const char *topic);
/* A topic was renamed, deleted with a grace period or undeleted; such a topic
 * was removed (offset_moves.h). */
void coordinator_topic_renamed(struct coordinator *c);
void coordinator_topic_purged(struct coordinator *c, const struct uuid *topic);

#endif
