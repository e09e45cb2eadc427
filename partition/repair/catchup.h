/* Transfers segments to a replica that is too far behind to catch up from
 * the leader's log buffer. The receiver changes no bytes that its running
 * replica uses, and does not flush while it receives. The sender replaces no
 * segment while a peer holds a lease, and delays the removal of expired ones.
 * The shard's thread decides; workers read, write and verify. */
#ifndef PARTITION_REPAIR_CATCHUP_H
#define PARTITION_REPAIR_CATCHUP_H

#include <stdbool.h>
#include <stddef.h>

struct catchup_ops;
struct partition_transfer;

struct partition_catchup {
    struct partition_transfer *transfer; /* being received, or NULL */
    bool leased;                         /* a peer is reading our segments */
};

static inline bool transfer_is_receiving(const struct partition_catchup *c)
{
    return c->transfer != NULL;
}

static inline bool transfer_is_leased(const struct partition_catchup *c)
{
    return c->leased;
}

extern const struct catchup_ops partition_catchup_ops;

#endif
