/* Deletes the snapshots that a newer one has replaced for `erase_ms`, because
 * they may hold deleted credentials. Otherwise only later changes of the
 * metadata would delete them. Runs on shard 0, with file I/O on a worker. */
#ifndef METADATA_MEMBER_OLD_SNAPSHOTS_H
#define METADATA_MEMBER_OLD_SNAPSHOTS_H

#include "base/env/env.h"
#include "base/types.h"

struct metadata;

struct old_snapshots {
    struct env_timer timer;
    log_index newest; /* when the timer was started */
};

void old_snapshots_init(struct metadata *m);
/* Call when another snapshot has become the newest. */
void old_snapshots_replaced(struct metadata *m);
void old_snapshots_stop(struct metadata *m);

#endif
