/* The state of a v2 consumer instance between two requests, and its encoding.
 * The encoding is exchanged between brokers, so later releases may only append
 * to it. Pure.
 *
 * Invariants: topics are sorted by name and partitions by number, without
 * duplicates. No topic is without partitions, and there are at most
 * LIMIT_REST_PARTITIONS in all. */
#ifndef HTTP_CONFLUENT_INSTANCE_H
#define HTTP_CONFLUENT_INSTANCE_H

#include "http/confluent/record_format.h"

/* The most topic names in a subscription, and the maximum size of its
 * pattern. */
#define LIMIT_INSTANCE_TOPICS 256
#define LIMIT_INSTANCE_PATTERN 4096

/* A special offset, like REST_LATEST and REST_EARLIEST: start at the committed
 * offset. */
#define NO_POSITION (-4)

struct instance_partition {
    int32_t index;
    int64_t offset; /* the next offset to read; negative until resolved */
    /* The value that `offset` takes if the last poll's response was sent; or
     * -1. */
    int64_t delivered;
    int64_t committed; /* the group's offset when it was last seen; or -1 */
    /* If not 0, another consumer may have processed the records up to
     * skip_limit, so a new commit in the group moves `offset` forward. */
    int64_t skip_limit;
};

struct instance_topic {
    struct wire_str name;
    struct uuid id;
    /* A slice of the instance's `partitions`. */
    struct instance_partition *partitions;
    int32_t n_partitions;
    int32_t first; /* index of the partition to read first; rotates */
    /* The topic was deleted. This flag is not saved; each request checks
     * again. */
    bool deleted;
};

struct instance {
    enum record_format format;
    int64_t reset; /* REST_LATEST, REST_EARLIEST or NO_POSITION */
    bool auto_commit, read_committed;
    int32_t timeout_ms; /* for polls that specify no timeout */

    struct wire_str *subscribed;
    int32_t n_subscribed;
    struct wire_str pattern; /* empty: none */
    struct wire_str member_id;
    int32_t member_epoch; /* 0: not a member */

    struct instance_topic *topics;
    int32_t n_topics;
    struct instance_partition *partitions;
    int32_t n_partitions;
    int32_t first; /* index of the topic to read first; rotates for fairness */
    /* The broker that served the last poll, and knows whether its response was
     * sent (instance_store.h); or -1. */
    node_id witness;
};

struct wire_bytes instance_encode(const struct instance *instance,
                                  struct arena *arena);
/* Returns false if the bytes are invalid. `out` points into `bytes`. */
bool instance_decode(struct wire_bytes bytes, struct arena *arena,
                     struct instance *out);

bool instance_is_subscribed(const struct instance *instance);
/* Returns NULL if the partition is not assigned. */
struct instance_partition *instance_find(const struct instance *instance,
                                         struct wire_str topic,
                                         int32_t partition);

struct named_partition {
    struct wire_str topic;
    struct uuid topic_id;
    int32_t partition;
    int64_t offset;
    struct wire_str metadata;
};
/* Sorts by topic and partition, and drops duplicates. Returns the new length.
 */
int32_t named_partitions_sort(struct named_partition *list, int32_t n);
/* Counts the leading entries of `list` that have the same topic. Requires n >
 * 0. */
int32_t named_partitions_of_topic(const struct named_partition *list,
                                  int32_t n);
/* Replaces the assignment. Partitions that stay keep their positions. Returns
 * whether any was removed. */
bool instance_assign(struct instance *instance, struct arena *arena,
                     struct named_partition *list, int32_t n);
/* Resets the positions of a topic that was recreated with the new `id`. */
void instance_restart_topic(struct instance_topic *topic,
                            const struct uuid *id);
/* Moves past the last poll's records if they were `sent`, and otherwise leaves
 * them to be delivered again. */
void instance_confirm(struct instance *instance, bool sent);
/* Records the group's committed offset for the partition; -1 means no
 * offset. */
void instance_see_committed(const struct instance *instance,
                            struct instance_partition *p, int64_t committed);

#endif
