/* What only the metadata leader decides. Each function is pure: from the image
 * and a change it makes the records that carry the change out and the answer
 * for each item; nothing is changed before the records are committed and
 * applied. An item that is refused adds no records and hinders no other. */
#ifndef METADATA_CONTROLLER_DECIDE_H
#define METADATA_CONTROLLER_DECIDE_H

#include "base/env/env_clock.h"
#include "base/prng.h"
#include "metadata/change.h"
#include "metadata/controller/feature_update.h"
#include "metadata/placement/placement.h"

struct cluster_disks;
struct identity;

struct decide {
    /* in */
    const struct image *image;
    const struct broker_config *config; /* the controller's; NULL: defaults */
    struct prng *random;                /* ids of new topics */
    int32_t num_partitions;             /* where a topic says -1 */
    int16_t replication_factor;
    /* Registered brokers, sorted by node, with what they hold (placement);
     * NULL when no change so far needed them. Owned, decide_free. */
    struct placement_broker *brokers;
    int n_brokers;
    bool (*usable)(void *arg, const struct image_broker *broker);
    levels_told_fn levels;
    /* It has been down for so long that its replicas are made anew elsewhere;
     * NULL: none is. */
    bool (*dead)(void *arg, const struct image_broker *broker);
    /* Its heartbeats have ceased, though it may still count as live; NULL:
     * nobody's have. */
    bool (*silent)(void *arg, const struct image_broker *broker);
    /* It is down, but not for long yet: what is on its way there waits. NULL:
     * nothing does. */
    bool (*awaited)(void *arg, const struct image_broker *broker);
    /* Its number of shards, or 0 if not known; NULL: none is known. */
    unsigned (*shards)(void *arg, const struct image_broker *broker);
    void *usable_arg;   /* of all six */
    bool paused;        /* nothing begins to move by itself */
    bool evens;         /* balance.h, without being asked */
    bool relieves;      /* as `evens`, but only for disks that fill up */
    bool has_producers; /* on any broker; set only for the automatic work */
    /* The brokers' disk reports; NULL: none. Planning keeps its memory of
     * filling disks and stalled moves there (move_space.h). */
    struct cluster_disks *disks;
    bool sizes_stale;  /* the reports are too old to plan moves from */
    bool moves_recent; /* the free space may not show the latest moves yet */
    uint64_t now_ms;   /* monotonic; set only for the automatic work */
    const struct identity *founders; /* of the cluster; NULL: none */
    /* broker.disk.replace=auto in the controller's own configuration. */
    bool replaces_disks;
    /* This process did not issue the latest producer ids. The metadata may have
     * been restored since, and producers may hold the ids that follow. */
    bool skips_producer_ids;
    /* The newest level that who sent the change supports. */
    unsigned sender_level;
    struct expiry_time expiry; /* set only for the automatic work */
    int64_t wall_ms;           /* for timestamps */
    int64_t rises_ms; /* until the cluster rises by itself; -1: it does not */
    const struct feature *features;
    int n_features;
    int n_new_resources; /* groups and clients new in this change */
    int n_new_acls;
    int n_new_tokens;
    /* out */
    struct buffer records; /* a batch; empty: nothing changes */
    struct change_answer answer;
    replica_id next_replica;
    /* Moves were planned while `sizes_stale`, so `records` must be dropped. */
    bool needs_sizes;
    bool postponed; /* balancing waits for other moves, or `moves_recent` */
};

/* Zeroes `d` but for what is given; free with decide_free. */
void decide_init(struct decide *d, const struct image *image,
                 struct prng *random);
void decide_free(struct decide *d);
/* Any change but CHANGE_SYNC, by its kind. */
void decide_change(struct decide *d, const struct change *change);
/* Says what is wrong with an item. */
void decide_refuse(struct metadata_topic_result *result, enum kafka_error error,
                   const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* The batch to add records to: begun when it is empty. */
struct buffer *decide_records(struct decide *d);

bool decide_is_dead(const struct decide *d, const struct image_broker *broker);
/* Fills d->brokers from the image, unless a change before needed them: who is
 * registered, and what each holds, or will hold when all moves are over. */
void decide_load_brokers(struct decide *d);
/* Adds the replicas of deleted topics, which only a drain considers. */
void decide_count_deleted(struct decide *d);
/* For new partitions: where only cordoned brokers are reached, and no majority,
 * who decides may be cut off itself, and takes all for usable. */
void decide_doubt_reach(struct decide *d);
/* True: who sent the change names a broker for a new replica that is to get
 * none. */
bool decide_refuse_cordoned(const struct decide *d, node_id node,
                            struct metadata_topic_result *result);

/* topic.c */
void decide_create_topics(struct decide *d, const struct change *change);
/* One topic, as part of another change. */
void decide_create_topic(struct decide *d, const struct metadata_new_topic *t,
                         struct metadata_topic_result *result);
void decide_delete_topics(struct decide *d, const struct change *change);
void decide_create_partitions(struct decide *d, const struct change *change);
/* Whether an existing topic may take the name. ERR_INVALID: see `result`. */
MUST_USE enum err decide_check_new_name(const struct decide *d,
                                        const struct image_topic *topic,
                                        const char *name,
                                        struct metadata_topic_result *result);
/* undelete.c */
extern const char DELETE_GRACE_KEY[];
/* Keeps the topic for topic.delete.grace.ms, or purges it. */
void decide_delete_topic(struct decide *d, const struct image_topic *topic);
/* Also undeletes a deleted topic. False: `result` says why not. */
bool decide_rename_topic(struct decide *d, const struct image_topic *topic,
                         const char *name,
                         struct metadata_topic_result *result);
/* CHANGE_UNDELETE and CHANGE_PURGE. */
void decide_undelete_or_purge(struct decide *d, const struct change *change);
/* Purges the deleted topics whose grace period is over, that exceed
 * LIMIT_DELETED_PARTITIONS, or that would block the removal of a broker.
 * Returns their number, which is at most LIMIT_METADATA_PART. */
int decide_due_purges(struct decide *d);
/* reassign.c */
void decide_moves(struct decide *d, const struct change *change);
/* One of them, of a partition that is there. */
void decide_move(struct decide *d, const struct image_topic *topic,
                 const struct metadata_move *move,
                 struct metadata_topic_result *result);
/* The partition's replica on a broker that is to have one: who has it, or may
 * have got it already, keeps its id; `now` may be NULL. */
replica_id decide_replica_on(struct decide *d, const struct image_partition *p,
                             const struct image_move *now, node_id node);
/* Remembers in `next` the replicas that were targets of `now` (which may be
 * NULL) and no longer are. The oldest are dropped if there are too many. */
void move_keep_former_targets(struct image_move *next,
                              const struct image_move *now);
/* What the cluster moves by itself. Can the partition's group take steps? Most
 * of its replicas must be there. */
bool decide_can_move(const struct decide *d, const struct image_partition *p);
/* Counts the replicas that are not lost, and whose brokers are usable. */
int decide_usable_replicas(const struct decide *d,
                           const struct image_partition *p);
/* What the partitions of a topic have, or are about to have; the caller frees
 * it. */
struct image_partition *decide_wanted(const struct decide *d,
                                      const struct image_topic *topic);
/* Partition `at` gets the brokers that `to` has. */
void decide_move_to(struct decide *d, const struct image_topic *topic,
                    int32_t at, const struct image_partition *to);
/* config.c */
void decide_alter_configs(struct decide *d, const struct change *change);
/* Checks overrides of a topic that is to be made. ERR_INVALID: `result` says
 * why. */
MUST_USE enum err decide_check_topic_configs(
    const struct decide *d, const struct image_config *configs, int n,
    struct metadata_topic_result *result);
/* acl_change.c */
void decide_acls(struct decide *d, const struct change *change);
/* audit_change.c: to what is decided already. `change`: NULL of what the
 * cluster does by itself. */
void decide_audit(struct decide *d, const struct change *change);
void decide_audit_events(struct decide *d, const struct change *change);
/* token_change.c */
void decide_tokens(struct decide *d, const struct change *change);
/* Those that expired long ago go. */
void decide_old_tokens(struct decide *d);
/* link_decide.c */
void decide_link(struct decide *d, const struct change *change);
/* Rejects a whole change, and returns true, if it copies from a link that has
 * stopped, or into a topic that is no longer its mirror. */
bool decide_reject_late_copy(struct decide *d, const struct change *change);
/* Whether a topic may be created in this state. ERR_INVALID: see `result`. */
MUST_USE enum err decide_check_new_mirror(const struct decide *d,
                                          const struct image_mirror *mirror,
                                          bool internal,
                                          struct metadata_topic_result *result);
/* The state to create it in: a link that is being promoted promotes it too. */
struct image_mirror decide_new_mirror(const struct decide *d,
                                      struct image_mirror mirror);
/* Renames a topic to NAME.diverged-N. False: `result` says why not. */
bool decide_set_aside(struct decide *d, const struct image_topic *topic,
                      struct metadata_topic_result *result);
/* link_deletions.c. Call it before deleting the topics whose results have no
 * error. It may reject more of them. */
void decide_unlink_topics(struct decide *d,
                          const struct image_topic *const *topics,
                          struct metadata_topic_result *results, int n);
/* features.c */
void decide_features(struct decide *d, const struct change *change);
/* broker.c */
void decide_register(struct decide *d, const struct change *change);
void decide_unregister(struct decide *d, const struct change *change);
/* join.c */
void decide_join(struct decide *d, const struct change *change);
/* producer ids, broker.c */
void decide_producer_ids(struct decide *d, const struct change *change);
/* Moves the producer id counter to this cluster's own range, once, and returns
 * the next id. A promotion forgets the source's producers whose ids are below
 * the counter before the move, so the move must precede any skip. */
int64_t decide_producer_range(struct decide *d);

#endif
