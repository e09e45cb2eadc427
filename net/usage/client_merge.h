/* Merges the client rows of several shards and brokers, so that each client
 * appears once for each topic and role. Pure.
 *
 * A user's clients beyond LIMIT_MERGED_PER_USER for one topic and role are
 * folded into one row, so that they do not displace those of other users. */
#ifndef NET_USAGE_CLIENT_MERGE_H
#define NET_USAGE_CLIENT_MERGE_H

#include "base/arena.h"
#include "schema/describe_topic_usage.h"

#define LIMIT_MERGED_PER_USER 1000
#define LIMIT_MERGED_ROWS 20000
/* Beyond this many bytes of groups, those of further rows are unknown. */
#define LIMIT_MERGED_GROUPS ((size_t)2 << 20)

/* Zero it, and set `arena`. */
struct client_merge {
    struct arena *arena;
    bool truncated; /* rows beyond LIMIT_MERGED_ROWS were left out */
    /* Private. */
    struct merged_client *rows;
    int n_listed;
    size_t group_bytes;
};

/* Copies the row, without its notes. */
void client_merge_add(struct client_merge *merge,
                      const struct describe_topic_usage_response_client *row);
/* Sets the response's clients, in no order, with their notes. It must be
 * called, because it frees the memory that is not in the arena. */
void client_merge_finish(struct client_merge *merge,
                         struct describe_topic_usage_response *out);

#endif
