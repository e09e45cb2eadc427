/* The controller polls every broker for its free space, once a second. It
 * requests the sizes of replicas only while replicas move, or before it plans
 * moves. Runs on shard 0. */
#ifndef METADATA_DISKS_DISK_POLL_H
#define METADATA_DISKS_DISK_POLL_H

#include "metadata/disks/disk_report.h"
#include "raft/peer/transport.h"

struct metadata;

struct disk_poll {
    struct cluster_disks disks;
    /* private */
    struct rpc_call calls[LIMIT_BROKERS]; /* in the order of `disks` */
    bool in_flight[LIMIT_BROKERS];
    int n_in_flight;
    uint64_t started_ms; /* of the latest poll */
    bool wants_sizes;    /* the next poll is for planning */
    bool for_planning;   /* the poll in flight is */
    bool lists_replicas; /* the poll in flight requests sizes */
    bool has_sizes;
};

/* Starts a poll if one is due. */
void disk_poll_tick(struct metadata *m);
/* Starts a poll with sizes as soon as possible. When it ends, a maintenance
 * round becomes due. */
void disk_poll_request_sizes(struct metadata *m);
/* Whether that poll has ended. True only once for each poll, so that every plan
 * is made from new reports. */
bool disk_poll_take_sizes(struct disk_poll *poll);
/* Cancels the poll in flight, and drops all reports. */
void disk_poll_stop(struct metadata *m);

#endif
