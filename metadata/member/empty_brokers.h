/* The registered brokers that run with an empty data directory. Such a broker
 * keeps asking its seeds which cluster they belong to (formation.c), so only a
 * seed knows of it. Runs on shard 0. */
#ifndef METADATA_MEMBER_EMPTY_BROKERS_H
#define METADATA_MEMBER_EMPTY_BROKERS_H

#include "base/types.h"
#include "metadata/limits.h"

struct metadata;

struct empty_brokers {
    struct empty_broker {
        node_id node;
        uint64_t until_ms; /* the entry is free from then on */
    } list[LIMIT_BROKERS];
};

/* Notes a request of a broker that belongs to no cluster yet. */
void empty_brokers_note(struct metadata *m, node_id node);
/* Whether the broker has sent such a request a moment ago. */
bool empty_brokers_have(const struct metadata *m, node_id node);

#endif
