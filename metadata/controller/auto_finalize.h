/* Raises the cluster's feature level once every registered broker supports a
 * newer level and has run for `cluster.finalize.after.ms`. At most one such
 * change is in flight. Runs on shard 0 of the controller. */
#ifndef METADATA_CONTROLLER_AUTO_FINALIZE_H
#define METADATA_CONTROLLER_AUTO_FINALIZE_H

#include <stdint.h>

struct metadata;

struct auto_finalize {
    struct call *call;    /* the level change in flight, or NULL */
    uint64_t finished_ms; /* when the last change completed; 0: never */
};

/* Starts raising the feature level if automatic finalization is due. */
void auto_finalize_tick(struct metadata *m);
/* The time until the feature level is raised; -1 if automatic finalization is
 * off. */
int64_t auto_finalize_due_in_ms(struct metadata *m);
void auto_finalize_check(const struct metadata *m);

#endif
