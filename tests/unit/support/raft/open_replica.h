/* Opens a replica in one call, for tests whose event loop may block. */
#ifndef TESTS_UNIT_SUPPORT_RAFT_OPEN_REPLICA_H
#define TESTS_UNIT_SUPPORT_RAFT_OPEN_REPLICA_H

#include "partition/load/opening.h"

MUST_USE static inline enum err partition_open(
    struct partition_shard *shard, const struct partition_place *place,
    const struct group_creation *creation, const char *name,
    const struct partition_config *config, const struct partition_ops *ops,
    void *arg, struct partition **out)
{
    struct partition *p = partition_new(shard, place, creation, name, ops, arg);
    enum err status;
    while ((status = partition_start(p, creation, config)) == ERR_NOT_READY) {
        partition_load(p);
    }
    if (status == ERR_OK) {
        *out = p;
    } else {
        partition_discard(p);
    }
    return status;
}

#endif
