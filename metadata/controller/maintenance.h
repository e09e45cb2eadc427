/* The changes that the controller makes automatically, four times a second:
 * draining brokers, replacing lost replicas, expiring tokens and balancing.
 * A round is decided only when no other change is in flight, and holds back
 * the change queue until its entry is applied. Runs on shard 0. */
#ifndef METADATA_CONTROLLER_MAINTENANCE_H
#define METADATA_CONTROLLER_MAINTENANCE_H

#include <stdbool.h>

#include "base/types.h"

struct metadata;

struct maintenance {
    bool due;
    bool has_purged;        /* the last round purged all topics that were due */
    uint64_t round_ms;      /* when a round last became due */
    log_index proposed;     /* the log entry of the last round */
    uint64_t dead_after_ms; /* silence after which a broker counts as dead */
    uint64_t balance_ms;    /* the balance is not checked before this time */
    uint64_t relief_ms;     /* nor are the disks before this one */
    /* The time and image version at which racks last needed no move. */
    uint64_t racks_ms;
    log_index racks_version;
    /* When a move last started or ended, and a checksum of the moves then. */
    uint64_t moves_changed_ms, moves_checksum;
};

/* True if this tick makes a round due. */
bool maintenance_tick(struct maintenance *t, uint64_t now_ms);
/* Decides a round if one is due. Returns false if the change queue must still
 * wait. */
bool maintenance_run(struct metadata *m);
void maintenance_stop(struct maintenance *t);
/* Whether this broker is the controller, and `node` has been silent for `ms`,
 * or for long enough to count as dead. */
bool maintenance_misses(struct metadata *m, node_id node, uint64_t ms);

#endif
