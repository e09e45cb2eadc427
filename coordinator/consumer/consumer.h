/* Consumer groups of the newer protocol (KIP-848): the broker says who reads
 * what, and members follow by their heartbeats.
 *
 *   epoch         of the group: one more whenever members, what they subscribe
 *                 to, or those topics change
 *   target epoch  that of the newest plan (who shall have what)
 *   member epoch  that of the plan that a member has come to
 *
 * A member first gives up what the plan gives to others (REVOKES), then is at
 * the plan's epoch, and gets what it shall have as others give it up (WAITS),
 * until it has all (STABLE). Each partition it has carries the epoch at which
 * it got it, so that a commit of a member that is a little behind is taken
 * where the partition was its all the time.
 *
 * All of it is in records of __consumer_offsets, Kafka's own; timers are the
 * leader's. */
#ifndef COORDINATOR_CONSUMER_CONSUMER_H
#define COORDINATOR_CONSUMER_CONSUMER_H

#include "coordinator/consumer/assign.h"
#include "coordinator/impl.h"
#include "coordinator/consumer/pattern_cache.h"
#include "coordinator/consumer/topic_set.h"

enum consumer_phase { /* Kafka's numbers */
                      CONSUMER_STABLE = 0,
                      CONSUMER_REVOKES = 1,
                      CONSUMER_WAITS = 2
};
#define CONSUMER_LEAVES (-1) /* epochs that a client names */
#define CONSUMER_AWAY (-2)   /* a static member that will be back */

struct consumer_subscription {
    struct wire_str instance_id, rack_id, client_id, client_host, regex,
        assignor; /* null: n = -1 */
    int32_t rebalance_timeout_ms;
    int n_topics;
    const struct wire_str *topics; /* names, sorted */
    /* Of a member that has the classic protocol still (classic_members.c): */
    int32_t session_timeout_ms;
    int n_protocols; /* 0: it has the newer one */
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
    struct bytes id;   /* key */
    struct bytes user; /* of its last heartbeat; NULL: none came as yet */
    struct consumer_subscription subscription;
    struct consumer_current current;
    struct shares target;
    struct arena memory[3];         /* of these, in this order */
    struct cached_pattern *pattern; /* of its regex; NULL: it has none */
    struct env_timer session;
    uint64_t heard_ms;           /* when that began */
    struct env_timer revocation; /* running while it REVOKES; of a classic one
                                  * while it is to join or to sync */
    UT_hash_handle hh;
};

struct consumer_group {
    struct classic_group *group; /* its name and offsets */
    int32_t epoch, target_epoch;
    int64_t topics_hash;             /* of what members subscribe to */
    struct consumer_member *members; /* uthash */
    uint32_t n_classic;  /* of them: with the classic protocol still */
    uint64_t image_seen; /* version of the metadata that the hash is of */
};

/* ---- consumer_group.c ---------------------------------------------------- */
struct consumer_member *consumer_find(const struct consumer_group *cg,
                                      struct wire_str id);
/* `likely`, unless NULL, is looked at first. */
const struct consumer_member *consumer_by_instance(
    const struct consumer_group *cg, struct wire_str instance,
    const struct consumer_member *likely);
static inline bool consumer_is_classic(const struct consumer_member *m)
{
    return m->subscription.n_protocols > 0;
}
/* Members that have this partition or hold it still, `but` this one? */
bool consumer_others_have(const struct consumer_group *cg,
                          const struct consumer_member *but,
                          const struct share *one);
void consumer_group_free(struct consumer_group *cg);
/* A record of the log, whatever the state is. NOT_FOUND: of another kind. */
enum err consumer_replay(struct group_partition *gp,
                         const struct batch_record *record);
/* All members have a whole session from now. */
void consumer_live(struct consumer_group *cg);
void consumer_touch(struct consumer_member *m);
/* How long it is to wait until its next heartbeat. */
int32_t consumer_heartbeat_ms(const struct consumer_member *m);
bool shares_have(struct shares s, const struct share *one);
bool shares_equal(struct shares a, struct shares b);
/* Both name the same topics and the same pattern. */
bool consumer_same_topics(const struct consumer_subscription *a,
                          const struct consumer_subscription *b);
const char *consumer_state(const struct consumer_group *cg);
/* Marks those that any member subscribes to. Each expression is compiled once,
 * and one at a time. False: they take too long, and may mean any topic. */
bool consumer_mark_subscribed(const struct consumer_group *cg,
                              struct topic_set *marks);
/* May these offsets be committed? */
enum kafka_error consumer_check_commit(const struct consumer_group *cg,
                                       const struct coordinator_commit *req);
/* May this member be told offsets? Who is only behind, may. */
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
/* Of a group without members. */
void consumer_forget_group(struct batch_builder *b, int64_t now_ms,
                           struct wire_str group);

enum consumer_kind { /* types of keys */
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
    int32_t epoch;                 /* GROUP, TARGET_EPOCH */
    int64_t hash;
    struct consumer_subscription subscription; /* the rest: of the arena */
    struct consumer_current current;
    struct shares target;
};
/* NOT_FOUND: of another kind; CORRUPT. */
MUST_USE enum err consumer_record_read(const struct batch_record *record,
                                       struct arena *a,
                                       struct consumer_record *out);

/* ---- consumer_heartbeat.c ------------------------------------------------ */
uint32_t consumer_size_max(const struct coordinator *c);
void consumer_make_id(struct coordinator *c, char out[40]);
/* A request that was checked. */
void consumer_submit_heartbeat(struct coordinator *c,
                               struct coordinator_consumer_heartbeat *req);

/* ---- consumer_remove.c --------------------------------------------------- */
/* Silent, or holds on to what it shall give up. */
void consumer_remove(struct consumer_member *m, const char *why);

/* ---- target_assignment.c ------------------------------------------------- */
/* +1 for the range assignor, -1 for the uniform one, 0 for no preference. */
int consumer_assignor_vote(const struct consumer_subscription *s);
/* Whether this sum of votes selects the range assignor. */
bool consumer_range_wins(const struct coordinator *c, int votes);

/* ---- classic_members.c: members of the classic protocol in these groups -- */
/* Has the group members, and the newer protocol? Then these answer for it. */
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
/* Do the classic members, `but` this one, and who joins have a protocol in
 * common? */
bool classic_members_supports(const struct consumer_group *cg,
                              const struct coordinator_join *req,
                              const struct consumer_member *but);

/* ---- migrate.c: from one protocol to the other, with all members --------- */
/* The first member of the newer protocol is here. False: it may not be, or the
 * group has that already. */
bool migrate_up(struct classic_group *g);
/* Its last one is gone? Then the rest is a classic group again. */
void migrate_down(struct classic_group *g);
/* What a member of the classic protocol subscribes to and has; of the arena.
 * False: it cannot be read. */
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
/* What SyncGroup says it has, in the version that its subscription has. */
struct wire_bytes migrate_assignment(struct arena *a, const struct image *image,
                                     const struct consumer_member *m);

#endif
