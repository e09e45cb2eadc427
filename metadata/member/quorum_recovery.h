/* The metadata's own group has lost its majority for good: a file in the data
 * directory of the one broker that is to go on says so. */
#ifndef METADATA_MEMBER_QUORUM_RECOVERY_H
#define METADATA_MEMBER_QUORUM_RECOVERY_H

#include <stdbool.h>

#include "base/types.h"

/* Written by `flotilla cluster force-recover` while the broker is down: a
 * number, 0 until the broker has chosen the term in which it goes on; removed
 * once it leads. */
#define QUORUM_RECOVERY_FILE "force-recover"

struct buffer;
struct metadata;
/* At the start, with the group open: what the file says. Blocking. */
void quorum_recovery_load(struct metadata *m);
/* With each heartbeat: until the group goes on. */
void quorum_recovery_step(struct metadata *m);
/* Of who leads, before it decides anything: the majority may have given out ids
 * of replicas and producers that this copy does not know of, and none is given
 * out twice. False: `records`, a batch, is to be applied first. */
bool quorum_recovery_ids_are_safe(struct metadata *m, struct buffer *records);

/* Of the next id of a replica: whether this metadata gave out `id`, and would
 * know whose it is. After a lost majority they begin anew, at the next era. */
bool replica_was_given(replica_id next, replica_id id);
replica_id replica_next_era(replica_id next);

#endif
