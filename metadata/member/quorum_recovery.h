/* Forced recovery of the metadata group after it has permanently lost its
 * majority. A file in the data directory of one broker makes that broker
 * continue as the only voter, unless it finds a leader or a newer copy. No
 * replica or producer id is issued twice. Runs on shard 0. */
#ifndef METADATA_MEMBER_QUORUM_RECOVERY_H
#define METADATA_MEMBER_QUORUM_RECOVERY_H

#include <stdbool.h>

#include "base/err.h"
#include "base/types.h"

struct metadata;

/* Written by `flotilla cluster force-recover` while the broker is down. It
 * holds 0 until the broker has chosen its new term, then that term, and is
 * removed once the broker leads. */
#define QUORUM_RECOVERY_FILE "force-recover"

struct quorum_recovery {
    uint64_t term; /* the term in which to continue; 0: no recovery */
    /* The first replica id to issue after the recovery; 0: not chosen yet. */
    replica_id first_id;
};

struct buffer;
/* Reads QUORUM_RECOVERY_FILE at startup, with blocking I/O. The metadata group
 * must be open. */
void quorum_recovery_load(struct metadata *m);
/* Removes QUORUM_RECOVERY_FILE from a directory that belongs to no cluster yet,
 * with blocking I/O. It would otherwise force a recovery at a later start. */
enum err quorum_recovery_discard(struct metadata *m, char *why,
                                 size_t why_size);
/* Advances the recovery; called on every heartbeat interval. */
void quorum_recovery_step(struct metadata *m);
/* Whether the controller may issue replica and producer ids; checked before
 * every decision. After a forced recovery, the counters must first skip the ids
 * that the lost majority may have issued. Until then, returns false and fills
 * `records` with the batch that advances the counters. */
bool quorum_recovery_ids_are_safe(struct metadata *m, struct buffer *records);

#endif
