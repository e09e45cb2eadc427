/* Splits a change with many items into parts, one log entry each, so that
 * neither deciding nor applying it stalls an event loop, however large the
 * request is. The call completes with the last part. If a part fails as a
 * whole, the later ones are not tried. Runs on shard 0 of the calling
 * broker. */
#ifndef METADATA_CONTROLLER_SPLIT_CHANGE_H
#define METADATA_CONTROLLER_SPLIT_CHANGE_H

#include "metadata/change.h"
#include "metadata/metadata.h"

struct metadata;

struct call;

struct split_changes {
    struct split_change *list; /* the split changes in progress */
};

/* Starts to send the change in parts. Returns false, and starts nothing, if the
 * change needs no splitting. */
bool split_change_begin(struct metadata *m, const struct change *change,
                        uint32_t timeout_ms, struct metadata_call *user);
void split_change_free(struct metadata *m);
bool split_changes_are_empty(const struct split_changes *changes);
/* Returns the sequence number that orders `user` among this broker's changes.
 * All parts of a split change share one number. */
uint64_t split_change_order(struct metadata *m,
                            const struct metadata_call *user);
/* Whether a client's call must wait for an earlier split change. */
bool split_change_precedes(const struct call *call, enum change_kind kind);

#endif
