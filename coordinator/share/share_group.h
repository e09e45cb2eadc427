/* Share groups (KIP-932) at their coordinator: membership, assignment and
 * administration. Delivery state is kept by the partitions' leaders.
 *
 * A partition is assigned only after its leader has initialized that state.
 * Runs on the group's shard. */
#ifndef COORDINATOR_SHARE_SHARE_GROUP_H
#define COORDINATOR_SHARE_SHARE_GROUP_H

#include "coordinator/roster/roster_request.h"
#include "partition/share/share_call.h"
#include "schema/share_group_describe.h"
#include "schema/share_group_heartbeat.h"

struct share_group_heartbeat {
    struct roster_request request;
    struct share_group_heartbeat_request in;
    struct share_group_heartbeat_response out;
    bool initializes; /* private: some partitions still need initializing */
};
void share_group_heartbeat(struct coordinator *c,
                           struct share_group_heartbeat *beat);

struct share_group_describe {
    struct roster_request request;
    struct share_group_describe_response_group out;
};
void share_group_describe(struct coordinator *c,
                          struct share_group_describe *describe);

/* Requests a share group's initialized partitions, sorted. The list is empty if
 * the group does not exist. */
struct share_group_partitions {
    struct roster_request request;
    struct partition_id *list;
    int n;
};
void share_group_partitions(struct coordinator *c,
                            struct share_group_partitions *partitions);

/* An administrative change to a share group without members. An item that fails
 * with COORDINATOR_NOT_AVAILABLE has an unknown outcome, and may be retried. */
struct share_group_change {
    struct roster_request request;
    struct share_group_item {
        struct partition_id partition;
        int64_t start_offset;
        /* Output. If the caller has already set an error, the item is
         * skipped. */
        enum kafka_error error;
    } * items;
    int n_items; /* at most LIMIT_SHARE_GROUP_PARTITIONS */
};
/* Sets start offsets, and creates the group if it is missing. */
void share_group_reset(struct coordinator *c,
                       struct share_group_change *change);
/* Deletes the state of each item's whole topic. */
void share_group_delete_topics(struct coordinator *c,
                               struct share_group_change *change);

#endif
