/* Consumer groups (KIP-848): the broker assigns partitions, and members
 * converge on that assignment through their heartbeats.
 *
 *   group epoch   rises when the members, their subscriptions or the
 *                 subscribed topics change
 *   target epoch  the epoch of the latest target assignment
 *   member epoch  the epoch of the target that a member has reached
 *
 * A member first revokes the partitions that are not in its target (REVOKES).
 * It then moves to the target epoch, and receives partitions as other members
 * release them (WAITS), until it has them all (STABLE). Each partition records
 * the epoch at which it was assigned. So a commit with a slightly old epoch is
 * accepted if the member has owned the partition since then.
 *
 * All state is stored in __consumer_offsets, in Kafka's record formats. Timers
 * exist only on the leader. */
#ifndef COORDINATOR_CONSUMER_CONSUMER_H
#define COORDINATOR_CONSUMER_CONSUMER_H

#include "coordinator/consumer/assign.h"
#include "coordinator/impl.h"
#include "coordinator/consumer/pattern_cache.h"
#include "coordinator/consumer/topic_set.h"

enum consumer_phase { /* the values match Kafka's records */
                      CONSUMER_STABLE = 0,
                      CONSUMER_REVOKES = 1,
                      CONSUMER_WAITS = 2
};
#define CONSUMER_LEAVES (-1) /* the member epoch in a request to leave */
/* The epoch of a static member's temporary leave. */
#define CONSUMER_AWAY (-2)

struct consumer_subscription {
    struct wire_str instance_id, rack_id, client_id, client_host, regex,
        assignor; /* Each of these strings may be null (n = -1). */
    int32_t rebalance_timeout_ms;
    int n_topics;
    const struct wire_str *topics; /* names, sorted */
    /* Only for members that use the classic protocol (classic_members.c): */
    int32_t session_timeout_ms;
    int n_protocols; /* 0: the member uses the consumer protocol */
    const struct coordinator_protocol *protocols;
};
struct shares {
    int n;
    const struct share *list; /* sorted */
};
struct consumer_current {
    int32_t epoch, previous_epoch;
    enum consumer_phase phase;
    struct shares assigned, revoking;
};

struct consumer_member {
    struct consumer_group *group;
    struct bytes id; /* hash key */
    /* The principal that sent the member's last heartbeat; NULL before the
     * first heartbeat. */
    struct bytes user;
    struct bytes roles; /* of that principal then, as a name_list */
    struct consumer_subscription subscription;
    struct consumer_current current;
    struct shares target;
    /* One arena each for `subscription`, `current` and `target`. */
    struct arena memory[3];
    struct cached_pattern *pattern; /* the subscribed regex, or NULL */
    struct env_timer session;
    uint64_t heard_ms; /* when the session timer was last restarted */
    /* A deadline that runs while the member must revoke partitions, or while a
     * classic member must rejoin or sync. */
    struct env_timer revocation;
    UT_hash_handle hh;
};

static inline struct name_list consumer_roles(const struct consumer_member *m)
{
    return (struct name_list){m->roles.p, (size_t)bytes_blob(&m->roles).n};
}

struct consumer_group {
    struct classic_group *group; /* holds the group id and committed offsets */
    int32_t epoch, target_epoch;
    int64_t topics_hash;             /* hash of the subscribed topics */
    struct consumer_member *members; /* uthash */
    uint32_t n_classic;              /* members that use the classic protocol */
    uint64_t image_seen;             /* the metadata version of `topics_hash` */
};

/* ---- consumer_group.c ---------------------------------------------------- */
struct consumer_member *consumer_find(const struct consumer_group *cg,
                                      struct wire_str id);
/* Finds a static member by instance id. Checks `likely` first, unless it is
 * NULL. */
const struct consumer_member *consumer_by_instance(
    const struct consumer_group *cg, struct wire_str instance,
    const struct consumer_member *likely);
static inline bool consumer_is_classic(const struct consumer_member *m)
{
    return m->subscription.n_protocols > 0;
}
/* Whether a member other than `but` owns this partition or is still revoking
 * it. */
bool consumer_others_have(const struct consumer_group *cg,
                          const struct consumer_member *but,
                          const struct share *one);
void consumer_group_free(struct consumer_group *cg);
/* Applies a record, in any state. ERR_NOT_FOUND: not a consumer group
 * record. */
enum err consumer_replay(struct group_partition *gp,
                         const struct batch_record *record);
/* Restarts the session timers of all members. */
void consumer_live(struct consumer_group *cg);
void consumer_touch(struct consumer_member *m);
/* The member's heartbeat interval. */
int32_t consumer_heartbeat_ms(const struct consumer_member *m);
bool shares_have(struct shares s, const struct share *one);
bool shares_equal(struct shares a, struct shares b);
/* Whether both subscriptions have the same topics and the same pattern. */
bool consumer_same_topics(const struct consumer_subscription *a,
                          const struct consumer_subscription *b);
const char *consumer_state(const struct consumer_group *cg);
/* Marks the topics that any member subscribes to. Each pattern is compiled
 * once, one at a time. Returns false if matching takes too long; any topic may
 * then be subscribed. */
bool consumer_mark_subscribed(const struct consumer_group *cg,
                              struct topic_set *marks);
/* Checks that the sender may commit these offsets. */
enum kafka_error consumer_check_commit(const struct consumer_group *cg,
                                       const struct coordinator_commit *req);
/* Validates the member in an OffsetFetch. An old member epoch is accepted. */
enum kafka_error consumer_check_fetch(const struct consumer_group *cg,
                                      const struct coordinator_fetch *req);

/* ---- consumer_records.c -------------------------------------------------- */
void consumer_put_group(struct batch_builder *b, int64_t now_ms,
                        struct wire_str group, int32_t epoch, int64_t hash);
void consumer_put_target_epoch(struct batch_builder *b, int64_t now_ms,
                               struct wire_str group, int32_t epoch);
void consumer_put_subscription(struct batch_builder *b, int64_t now_ms,
                               struct wire_str group, struct wire_str member,
                               const struct consumer_subscription *s);
void consumer_put_target(struct batch_builder *b, int64_t now_ms,
                         struct wire_str group, struct wire_str member,
                         struct shares target);
void consumer_put_current(struct batch_builder *b, int64_t now_ms,
                          struct wire_str group, struct wire_str member,
                          const struct consumer_current *c);
void consumer_forget_member(struct batch_builder *b, int64_t now_ms,
                            struct wire_str group, struct wire_str member);
/* Writes the tombstones of an empty group. */
void consumer_forget_group(struct batch_builder *b, int64_t now_ms,
                           struct wire_str group);

enum consumer_kind { /* record key types */
                     CONSUMER_GROUP = 3,
                     CONSUMER_SUBSCRIPTION = 5,
                     CONSUMER_TARGET_EPOCH = 6,
                     CONSUMER_TARGET = 7,
                     CONSUMER_CURRENT = 8
};
struct consumer_record {
    enum consumer_kind kind;
    bool tombstone;
    struct wire_str group, member; /* views into the record */
    int32_t epoch;                 /* set in GROUP and TARGET_EPOCH records */
    int64_t hash;
    /* The fields from here on point into the arena. */
    struct consumer_subscription subscription;
    struct consumer_current current;
    struct shares target;
};
/* Returns ERR_NOT_FOUND for another record type, or ERR_CORRUPT. */
MUST_USE enum err consumer_record_read(const struct batch_record *record,
                                       struct arena *a,
                                       struct consumer_record *out);

/* ---- consumer_heartbeat.c ------------------------------------------------ */
uint32_t consumer_size_max(const struct coordinator *c);
void consumer_make_id(struct coordinator *c, char out[40]);
/* Submits a heartbeat that is already validated. */
void consumer_submit_heartbeat(struct coordinator *c,
                               struct coordinator_consumer_heartbeat *req);

/* ---- consumer_remove.c --------------------------------------------------- */
/* Removes a member whose session expired, or that did not revoke in time. */
void consumer_remove(struct consumer_member *m, const char *why);

/* ---- target_assignment.c ------------------------------------------------- */
/* +1 for the range assignor, -1 for the uniform one, 0 for no preference. */
int consumer_assignor_vote(const struct consumer_subscription *s);
/* Whether this sum of votes selects the range assignor. */
bool consumer_range_wins(const struct coordinator *c, int votes);

/* ---- classic_members.c: members of the classic protocol in these groups -- */
/* Whether `g` is a consumer group with members. If so, the functions below
 * handle its classic requests. */
bool classic_members_handles(const struct classic_group *g);
void classic_members_join(struct classic_group *g,
                          struct coordinator_join *req);
void classic_members_sync(struct classic_group *g,
                          struct coordinator_sync *req);
enum kafka_error classic_members_heartbeat(struct classic_group *g,
                                           struct wire_str id,
                                           struct wire_str instance,
                                           int32_t generation);
void classic_members_leave(struct classic_group *g,
                           struct coordinator_leave *req);
/* Whether the joining member has a protocol in common with all classic members
 * other than `but`. */
bool classic_members_supports(const struct consumer_group *cg,
                              const struct coordinator_join *req,
                              const struct consumer_member *but);

/* ---- migrate.c: from one protocol to the other, with all members --------- */
/* Upgrades a classic group when its first KIP-848 member joins. Returns false
 * if that is not allowed, or the group is already upgraded. */
bool migrate_up(struct classic_group *g);
/* Downgrades the group if only classic members remain. */
void migrate_down(struct classic_group *g);
/* A classic member's subscription and owned partitions, allocated in the arena.
 * migrate_read_subscription returns false if the metadata is malformed. */
struct classic_subscription {
    struct wire_str rack_id;
    int n_topics;
    const struct wire_str *topics; /* sorted */
    struct shares owned;
};
MUST_USE bool migrate_read_subscription(struct arena *a,
                                        const struct image *image,
                                        struct wire_bytes metadata,
                                        struct classic_subscription *out);
/* Encodes the member's assignment for SyncGroup, in its subscription's
 * version. */
struct wire_bytes migrate_assignment(struct arena *a, const struct image *image,
                                     const struct consumer_member *m);

#endif
