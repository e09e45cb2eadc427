/* The metadata Raft group of this broker: formation, registration, liveness,
 * and the admin changes, on shard 0. Any broker accepts a change; it is
 * decided by the leader of the metadata group (forwarded over the transport)
 * and answered when it is done. */
#ifndef METADATA_METADATA_H
#define METADATA_METADATA_H

#include <stdatomic.h>

#include "metadata/image/image.h"
#include "raft/peer/transport.h"

struct metadata;

struct metadata_options {
    struct env *env;
    struct raft_host *host;      /* of shard 0 */
    struct transport *transport; /* of shard 0 */
    const char *dir;             /* of this broker: meta files lie here */
    node_id node;
    struct uuid directory;
    const char *seeds;        /* peer addresses, "h:p,h:p"; NULL, "" or
                               * only oneself: a cluster of one; at most
                               * LIMIT_SEEDS. The same on each, in any
                               * order, under any name. */
    const char *peer_address; /* own, as others reach it */
    const char *advertised_host;
    int32_t advertised_port;
    const char *listeners; /* every "NAME://host:port", with commas; NULL: one
                            * address for all */
    const char *dirs;      /* its data directories, with commas; NULL: one */
    const char *rack;      /* NULL: none */
    uint32_t heartbeat_ms; /* broker to metadata leader, 200 */
    uint32_t session_ms;   /* fenced after this silence, 3000 */
    uint64_t erase_ms;     /* see member/old_snapshots.h; 0: they stay */
    /* defaults of new topics */
    int32_t num_partitions;
    int16_t default_replication_factor;
    int32_t producer_id_block; /* 1000 */
    /* The level rises by itself so long after all registered brokers support a
     * newer one; -1: never. */
    int64_t finalize_after_ms;
    /* What this broker says it supports; NULL: what this release does. */
    const struct levels *levels;
    /* Records of credentials, which go into the first entry of a new cluster if
     * this broker writes it; the owner's, looked at then. NULL: none. */
    const struct buffer *bootstrap_users;
    struct object_store *store; /* for tiered storage; NULL: none */
};

/* What is told to the owner. `changed` and `applied` are already called inside
 * metadata_new for what is loaded at start; *out is set before that. */
struct metadata_ops {
    /* A committed entry was applied to the image of shard 0 (metadata_image);
     * the owner applies it to the other shards' copies. In order; also called
     * for what is replayed or loaded at start (as records of a dump, all with
     * the index of the whole). */
    void (*applied)(void *arg, log_index index, const uint8_t *record,
                    size_t size);
    void (*changed)(void *arg, const struct image_change *change);
    /* This broker has learned of a controller. A change of controller need not
     * write a record. May be NULL. */
    void (*elected)(void *arg, node_id controller);
    /* The cluster formed (or was known) and this broker is registered and has
     * applied its own registration: it may serve. */
    void (*ready)(void *arg);
    /* This broker must not run: refused by the cluster (another directory,
     * another cluster, ...). The sentence goes to the user, the process ends.
     */
    void (*refused)(void *arg, const char *sentence);
    /* This broker's own, as it is now. NULL: every key has its default. */
    const struct broker_config *(*config)(void *arg);
    /* Whether a running broker cannot apply changes, because its disk is
     * stalled or its links fail. NULL: never. */
    bool (*out_of_service)(void *arg, node_id node);
    /* Whether this broker's links lose packets. Set with out_of_service. */
    bool (*loses_packets)(void *arg);
    /* Whether producers are active on any broker. NULL: never. */
    bool (*has_producers)(void *arg);
};

/* Reads the identity of the directory (metadata/member/identity.h), opens the
 * metadata group when it is known, else begins to form a cluster. `host` and
 * `transport` carry this node id and directory id; whoever owns them asks
 * identity_load for the latter first. Blocking, for the start. An error was
 * told to ops->refused as a sentence: ERR_REFUSED (another node's directory,
 * too many seeds), ERR_LOST (the metadata log is gone), ERR_CORRUPT, ERR_IO.
 * Once the cluster is known the transport is given its id
 * (transport_set_cluster); other shards' transports are the owner's
 * (IMAGE_CLUSTER, metadata_cluster_id). */
MUST_USE enum err metadata_new(const struct metadata_options *options,
                               const struct metadata_ops *ops, void *arg,
                               struct metadata **out);
/* This broker is being stopped: calls in flight, and those that still come, are
 * answered KAFKA_REQUEST_TIMED_OUT, since what they wait for may wait for this
 * broker. Twice is fine. */
void metadata_stop_calls(struct metadata *m);
/* Calls back, perhaps inside the call, when no worker has anything of it any
 * more: only then may its env end. Once, after metadata_stop_calls. */
void metadata_when_idle(struct metadata *m, void (*idle)(void *arg), void *arg);
/* After the host has closed the metadata group. Calls in flight are dropped
 * without their callback. */
void metadata_free(struct metadata *m);
/* For transport_ops.admit: may this broker talk to us? A broker that belongs to
 * no cluster yet may always (it asks how to form one); one that calls itself
 * by a known node id but has another directory, or was removed, is refused with
 * a sentence, unless what this broker knows may be outdated. */
MUST_USE enum err metadata_admit(const struct metadata *m,
                                 const struct uuid *cluster, node_id node,
                                 const struct uuid *directory, char *why,
                                 size_t why_size);
/* For transport_ops.peer_up and peer_down of shard 0: who waits for a broker
 * need not wait for one that is gone. */
void metadata_peer_changed(struct metadata *m, node_id node);
/* Another finalize_after_ms (metadata_options). */
void metadata_finalize_after(struct metadata *m, int64_t ms);
/* Zero while it is not known. */
const struct uuid *metadata_cluster_id(const struct metadata *m);
const struct image *metadata_image(const struct metadata *m);
node_id metadata_leader(const struct metadata *m); /* -1: none known */
/* Has the leader answered this broker within session_ms? Else the cluster takes
 * it for gone, or will soon. */
bool metadata_is_heard(const struct metadata *m);
/* Text for people: whom a forming cluster waits for; "" when formed. */
const char *metadata_waiting_for(const struct metadata *m);
/* For raft_host_options.knows_replica, of the metadata's own group. */
bool metadata_knows_replica(const struct metadata *m, replica_id replica,
                            node_id node);
struct group *metadata_group(const struct metadata *m);

/* ---- changes --------------------------------------------------------------*/
struct metadata_new_topic {
    const char *name;
    int32_t n_partitions;       /* -1: default */
    int16_t replication_factor; /* -1: default */
    int n_assignments;          /* manual: partition i of n */
    const struct metadata_assignment {
        int32_t partition;
        int n_nodes;
        const node_id *nodes;
    } * assignments;
    int n_configs;
    const struct image_config *configs;
    bool internal;
    struct image_mirror mirror; /* only from LEVEL_LINKS on */
    /* A mirror takes the name of the topic with this id, which is renamed. */
    struct uuid replaces;
    struct tier_sources tier_sources; /* only from LEVEL_RECOVERY on */
};
struct metadata_topic_result {
    enum kafka_error error;
    char message[256]; /* "" when there is none */
    struct uuid id;
    int32_t n_partitions;
    int16_t replication_factor;
};
/* The Raft group of the metadata, as its leader sees it. */
struct metadata_quorum {
    node_id leader; /* -1: not asked for */
    int32_t epoch;
    log_index committed; /* everything up to here is */
    int n_voters;
    int n_observers; /* members without a vote, after the voters */
    struct metadata_voter {
        node_id node;
        struct uuid directory; /* zero: not registered */
        log_index end;         /* of its log, as far as is known */
        int64_t heard_ms;      /* wall clock; -1: never */
        int64_t caught_up_ms;  /* wall clock; -1: not known */
    } voters[GROUP_MEMBERS_MAX];
};
/* For whom something is changed: told with what changed
 * (metadata/security/audit.h), in texts of at most ACL_TEXT_MAX bytes. */
struct metadata_by {
    const char *user;    /* without "User:"; NULL: nobody, a broker does it */
    const char *address; /* NULL with that */
    /* Unless zero, the change copies from this link's source, and is rejected
     * once the link has stopped syncing what it changes. */
    struct uuid link;
    /* The rest stays on this broker, and is NULL without a client. Changes with
     * the same `connection` are made in the order of their calls. */
    const void *connection;
    /* True once the client has disconnected, set from any thread. Its change is
     * then not retried: the client may have made a newer one. */
    const atomic_bool *gone;
};
struct arena;
/* One call in flight; the caller owns it and what it points to until cb. cb
 * never comes inside the call. */
struct metadata_call {
    void (*cb)(struct metadata_call *call);
    void *arg;
    struct metadata_by by;
    /* Unless NULL: many results are gathered here, and stay (`kept`), so that
     * nobody copies them all in one turn. */
    struct arena *arena;
    /* out */
    bool kept;
    enum kafka_error error; /* of the call as a whole: NONE,
                             * REQUEST_TIMED_OUT, NOT_CONTROLLER... */
    int n_results;
    struct metadata_topic_result *results; /* one per item, owned by the call,
                                            * freed after cb returns */
    int64_t first_id;                      /* metadata_allocate_producer_ids */
    struct metadata_quorum quorum;         /* metadata_sync */
    char sentence[256]; /* metadata_unregister, _update_features: why not */
    /* private */
    void *impl;
};
/* Creates topics; answered when each is usable on every live broker (its
 * leaders elected and known there), or the time-out passed. So is one that is
 * there already, but still without leaders. */
void metadata_create_topics(struct metadata *m,
                            const struct metadata_new_topic *topics, int n,
                            bool validate_only, uint32_t timeout_ms,
                            struct metadata_call *call);
/* By name, or by id where the name is NULL. */
struct metadata_topic_ref {
    const char *name;
    struct uuid id;
};
void metadata_delete_topics(struct metadata *m,
                            const struct metadata_topic_ref *topics, int n,
                            uint32_t timeout_ms, struct metadata_call *call);
/* Gives the deleted topic of this id the name. */
void metadata_undelete_topic(struct metadata *m,
                             const struct metadata_topic_ref *topic,
                             bool validate_only, uint32_t timeout_ms,
                             struct metadata_call *call);
/* Removes the topic of this id without a grace period, if it has the name or,
 * where that is NULL, is deleted. */
void metadata_purge_topic(struct metadata *m,
                          const struct metadata_topic_ref *topic,
                          bool validate_only, uint32_t timeout_ms,
                          struct metadata_call *call);
struct metadata_more_partitions {
    const char *name;
    int32_t count; /* new total */
    int n_assignments;
    const struct metadata_assignment *assignments;
};
void metadata_create_partitions(struct metadata *m,
                                const struct metadata_more_partitions *topics,
                                int n, bool validate_only, uint32_t timeout_ms,
                                struct metadata_call *call);
/* Sets (value) or removes (NULL) overrides of a topic, else of a group or
 * clients (`resource` of `scope`), else of a broker (node >= 0, -1 the
 * cluster-wide default). */
struct metadata_config_change {
    const char *topic;
    const char *resource;
    enum config_scope scope; /* with a resource; CONFIG_USER: from
                              * LEVEL_SECURITY on */
    node_id node;
    int n_configs;
    const struct image_config *configs;
};
void metadata_alter_configs(struct metadata *m,
                            const struct metadata_config_change *changes, int n,
                            bool validate_only, uint32_t timeout_ms,
                            struct metadata_call *call);
/* Changes versions of features (metadata/image/features.h), the cluster's level
 * among them: all or, where one is refused, none. */
struct metadata_feature_change {
    const char *name;
    uint16_t version;
    enum feature_how {
        FEATURE_UPGRADE = 1,
        FEATURE_SAFE_DOWNGRADE,
        FEATURE_UNSAFE_DOWNGRADE
    } how;
};
void metadata_update_features(struct metadata *m,
                              const struct metadata_feature_change *changes,
                              int n, bool validate_only, uint32_t timeout_ms,
                              struct metadata_call *call);
/* Whether most voters of a partition have their disks. Its replicas know that
 * better than the metadata, which has no roles and hears of changes late. */
enum majority { MAJORITY_UNKNOWN, MAJORITY_LEFT, MAJORITY_LOST };
/* Gives a partition other replicas, or takes that back. Answered when it is
 * recorded, not when it is done: then image_move has nothing of it any more. */
struct metadata_move {
    const char *topic;
    int32_t partition;
    int n_nodes; /* -1: back to those it had before */
/* Its majority is lost for good: one replica goes on alone (force_recover.h).
 * From LEVEL_DISKS on. */
#define METADATA_RECOVER (-2)
    const node_id *nodes; /* the preferred leader first */
    /* METADATA_RECOVER: as many of `nodes` have told how far their logs reach;
     * the first one's reaches furthest. */
    int n_told;
    enum majority majority; /* by the voter whose log reaches furthest */
    bool same_factor;       /* refused if their number is another one */
};
void metadata_move(struct metadata *m, const struct metadata_move *moves, int n,
                   uint32_t timeout_ms, struct metadata_call *call);
/* ACLs that are to be there, or not any more (from LEVEL_ACLS on). */
struct metadata_acl_change {
    bool there;
    struct acl acl;
};
void metadata_alter_acls(struct metadata *m,
                         const struct metadata_acl_change *changes, int n,
                         uint32_t timeout_ms, struct metadata_call *call);
/* One delegation token (from LEVEL_AUDIT on), by who asks (call->by). Its end
 * comes back as call->first_id. */
struct metadata_token_change {
    enum token_wish wish;
    struct token token;
};
void metadata_change_token(struct metadata *m,
                           const struct metadata_token_change *change,
                           uint32_t timeout_ms, struct metadata_call *call);
/* What this broker has done for a user without the metadata (audit.h); none of
 * its texts is NULL. Fire and forget; repeated until recorded, and nothing
 * before LEVEL_AUDIT. */
struct metadata_audit_event {
    int64_t at_ms;
    struct audit_texts texts;
};
void metadata_report_audit_event(struct metadata *m,
                                 const struct metadata_audit_event *event);
/* A block of `producer_id_block` ids that nobody else gets. */
void metadata_allocate_producer_ids(struct metadata *m, uint32_t timeout_ms,
                                    struct metadata_call *call);
/* Forgets a broker that does not run: BROKER_ID_NOT_REGISTERED, or
 * INVALID_REQUEST of one that is live. It may come back and register anew. */
void metadata_unregister(struct metadata *m, node_id node, uint32_t timeout_ms,
                         struct metadata_call *call);
/* This broker's partition leads now (or lost its leader): reported to the
 * metadata leader in batches. Fire and forget; repeated until recorded. */
void metadata_report_leader(struct metadata *m,
                            const struct partition_id *group, node_id leader,
                            int32_t epoch);
/* The same of who has the replicas of a partition that is led here: each
 * committed configuration of its group while they change. */
struct replica_report;
void metadata_report_members(struct metadata *m,
                             const struct replica_report *report);
/* Calls back when the image's version is at least what the metadata leader
 * has committed now (an unknown topic is looked up this way before it is
 * called unknown); and tells what that leader knows of the quorum. */
void metadata_sync(struct metadata *m, uint32_t timeout_ms,
                   struct metadata_call *call);

#endif
