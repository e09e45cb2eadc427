/* Waiting for records. A shard keeps at most one SHARE_OP_WATCH in flight for a
 * share-partition, and all of its fetches wait on that. While it is in flight
 * the share-partition is known to be drained, so a fetch need not ask, and a
 * fetch that ends has nothing to cancel on another shard or broker. Runs on the
 * shard of the fetches. */
#ifndef BROKER_SHARE_SHARE_WATCH_H
#define BROKER_SHARE_SHARE_WATCH_H

#include "broker/shard/shard.h"

struct share_watch_key {
    struct wire_str group;
    struct partition_id partition;
    bool forward; /* as for share_send */
};

struct share_watcher {
    /* Called once, when there may be records or an error. */
    void (*wake)(void *arg);
    void *arg;
    struct share_watch *watch; /* NULL unless it is waiting */
    struct share_watcher *prev, *next;
};

/* Starts a watch, unless the share-partition already has one or the shard has
 * too many watches at other brokers. */
void share_watch_start(struct broker_shard *s,
                       const struct share_watch_key *key);
/* False if there is no such watch. */
bool share_watch_join(struct broker_shard *s, const struct share_watch_key *key,
                      struct share_watcher *watcher);
void share_watch_leave(struct share_watcher *watcher); /* idempotent */

#endif
