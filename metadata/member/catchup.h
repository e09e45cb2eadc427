/* Transfers the metadata snapshot to a broker that is too far behind for the
 * log. A received file gets its name only after it has been verified as a
 * whole. Runs on shard 0, with file I/O on workers. */
#ifndef METADATA_MEMBER_CATCHUP_H
#define METADATA_MEMBER_CATCHUP_H

#include "metadata/image/snapshot.h"

struct catchup_ops;

struct snapshot_transfer {
    struct snapshot_ref receiving;
    uint64_t received;     /* bytes written */
    uint64_t receive_next; /* offset of the next range to request */
    /* The job that verifies and renames the received file, or NULL. */
    struct finishing *finishing;
    /* The verified snapshot, from the switch until its restore; or NULL. */
    void *switched;
    bool leased;
};

extern const struct catchup_ops metadata_catchup_ops;

/* Whether a peer is reading this broker's snapshots, which must then be
 * kept. */
static inline bool snapshot_transfer_is_leased(
    const struct snapshot_transfer *t)
{
    return t->leased;
}

#endif
