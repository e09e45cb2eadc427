/* Lets share fetches wait for records. A shard keeps at most one SHARE_OP_WATCH
 * in flight per share-partition, and all fetches on the shard wait for that
 * watch. While a watch is in flight, the share-partition is known to have no
 * available records, so a fetch need not ask the leader. A fetch that ends has
 * nothing to cancel on another shard or broker. Runs on the shard of the
 * fetches. */
#ifndef BROKER_SHARE_SHARE_WATCH_H
#define BROKER_SHARE_SHARE_WATCH_H

#include "broker/shard/shard.h"

struct share_watch_key {
    struct wire_str group;
    struct partition_id partition;
    bool forward; /* also watch a leader on another broker */
};

struct share_watcher {
    /* Called once, when there may be records or an error. */
    void (*wake)(void *arg);
    void *arg;
    struct share_watch *watch; /* NULL unless the watcher is waiting */
    struct share_watcher *prev, *next;
};

/* Starts a watch, unless the share-partition already has one or the shard has
 * too many watches at other brokers. */
void share_watch_start(struct broker_shard *s,
                       const struct share_watch_key *key);
/* Makes `watcher` wait on the watch for `key`. Returns false if there is no
 * such watch. */
bool share_watch_join(struct broker_shard *s, const struct share_watch_key *key,
                      struct share_watcher *watcher);
void share_watch_leave(struct share_watcher *watcher); /* idempotent */

#endif
