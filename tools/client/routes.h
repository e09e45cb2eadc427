/* Partition leaders, for the commands that send requests to them without
 * librdkafka. Blocking; main thread only. */
#ifndef TOOLS_CLIENT_ROUTES_H
#define TOOLS_CLIENT_ROUTES_H

#include "client/leaders.h"
#include "tools/client/request.h"

/* Starts zeroed, except for `cli` and `topics`. The owner frees `arena`. */
struct routes {
    const struct cli *cli;
    const struct wire_str *topics; /* NULL: all topics */
    int n_topics;
    struct metadata_response metadata; /* its topics are sorted by id */
    struct arena arena;
    int rotation; /* index of the broker that routes_retry chose last */
};

/* Reads the leaders once. On failure, the previous leaders stay. */
bool routes_refresh(struct routes *r, int timeout_ms);
/* Prepares the next attempt: pauses, and refreshes the leaders from the next
 * broker other than `failed`. Repeats that until a broker responds or the user
 * interrupts. Returns false when --wait is over. */
bool routes_retry(struct routes *r, node_id failed);
/* NULL if the topic is unknown. */
const struct metadata_response_topic *routes_topic(const struct routes *r,
                                                   const struct uuid *id);
/* KAFKA_ANY_BROKER if the leader is unknown. `topic` may be NULL. */
node_id routes_leader(const struct routes *r,
                      const struct metadata_response_topic *topic,
                      int32_t partition);
/* NULL if the broker is unknown. Valid until the next Metadata request. */
const char *routes_address(const struct routes *r, node_id node);

#endif
