/* A request about one share group or streams group. The caller keeps the struct
 * and its input alive until `cb`, which is called once, asynchronously. Runs on
 * the group's shard. */
#ifndef COORDINATOR_ROSTER_ROSTER_REQUEST_H
#define COORDINATOR_ROSTER_ROSTER_REQUEST_H

#include "coordinator/coordinator.h"

struct roster_request {
    int32_t index; /* partition of __consumer_offsets */
    struct wire_str group_id;
    struct wire_str member_id, client_id, client_host; /* heartbeats only */
    struct replicated_confirmation *confirmation; /* reads only; may be NULL */
    struct arena *arena; /* the output is allocated here */
    void (*cb)(struct roster_request *req);
    void *arg;
    /* Output. If `error` is set, the request's other outputs are invalid. */
    enum kafka_error error;
    const char *message; /* NULL: none */
    /* Private. */
    /* The metadata version and group epoch at which this heartbeat found the
     * group up to date. */
    struct roster_checked {
        uint64_t image_version;
        int32_t epoch;
    } checked;
    struct replicated_write write;
    struct replicated_read read;
};

#endif
