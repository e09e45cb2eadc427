/* Transfers segments to a replica that is too far behind to catch up from the
 * leader's log buffer. The receiver changes no bytes that its running replica
 * uses. A peer that reads segments holds a "lease" on them (files/conflicts.h).
 * The shard's thread decides; workers read, write and verify. */
#ifndef PARTITION_REPAIR_CATCHUP_H
#define PARTITION_REPAIR_CATCHUP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct catchup_ops;
struct partition;
struct partition_transfer;

struct partition_catchup {
    struct partition_transfer *transfer; /* being received, or NULL */
    /* Bytes sent since the lease began or compaction last replaced segments. */
    uint64_t sent_bytes;
    /* The log's size and the total bytes flushed when sent_bytes was reset. */
    uint64_t size_then, flushed_then;
    bool restarted; /* segments were replaced during this lease */
    bool outrun_logged;
    /* Jobs that delete received files. JOB_RECEIVE is held until they end. */
    uint32_t n_deleting;
};

static inline bool transfer_was_restarted(const struct partition_catchup *c)
{
    return c->restarted;
}

/* Whether the producers are faster than the peer that holds the lease, or the
 * log has grown by LIMIT_TRANSFER_GROWTH while it was reading. */
bool transfer_is_outrun(const struct partition *p);
/* Invalidates the manifests sent to peers, after `cause` replaced segments. */
void transfer_outdated(struct partition *p, const char *cause);

extern const struct catchup_ops partition_catchup_ops;

#endif
