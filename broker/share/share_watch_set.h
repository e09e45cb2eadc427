/* A connection's copy of the partitions of a share session, with a watcher for
 * each. The set outlives a fetch, so the next fetch visits only the partitions
 * that may have records.
 *
 * A fetch owns the set from take or new until give. In between fetches, the
 * shard keeps the set until its last watch completes, which is within
 * SHARE_WAIT_MS. Runs on the connection's shard. */
#ifndef BROKER_SHARE_SHARE_WATCH_SET_H
#define BROKER_SHARE_SHARE_WATCH_SET_H

#include "base/arena.h"
#include "base/hash.h"
#include "broker/share/share_watch.h"

struct share_watch_set {
    uint64_t version; /* of the session's partitions */
    uint32_t n;
    struct share_watch_slot {
        struct partition_id id;
        struct share_watch_set *set;
        struct share_watcher watcher;
    } * slots;
    /* Called when a watch completes. The owner sets it; NULL: no owner. */
    void (*wake)(void *arg);
    void *arg;

    /* private */
    struct broker_shard *shard;
    uint64_t connection; /* hash key */
    log_index image;     /* with which the partitions were authorized */
    uint64_t *watched;   /* a bit for each slot */
    uint32_t n_watched;
    bool in_arena;
    UT_hash_handle hh;
};

/* Copies `ids`. If the shard's sets would exceed LIMIT_SHARE_WATCH_SLOTS, the
 * set is allocated in `arena`, and is not kept. */
struct share_watch_set *share_watch_set_new(struct broker_shard *s,
                                            uint64_t connection,
                                            const struct partition_id *ids,
                                            uint32_t n, struct arena *arena);
/* Returns the connection's kept set. Returns NULL if there is none, or if the
 * metadata has changed, because the partitions must then be authorized again.
 */
struct share_watch_set *share_watch_set_take(struct broker_shard *s,
                                             uint64_t connection);
/* Ends the ownership. Both functions accept NULL. */
void share_watch_set_give(struct share_watch_set *set);
void share_watch_set_free(struct share_watch_set *set);

/* Like share_watch_join, for slot `i`. */
bool share_watch_set_join(struct share_watch_set *set, uint32_t i,
                          const struct share_watch_key *key);
/* The first slot from `i` on that waits for no watch, or set->n. */
uint32_t share_watch_set_next(const struct share_watch_set *set, uint32_t i);

#endif
