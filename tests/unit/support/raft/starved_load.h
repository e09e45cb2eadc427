/* Makes a node run out of file descriptors just as one of its Raft groups loads
 * the state of a transfer. sim_disk_short_files(node, 0) ends the shortage. */
#ifndef TESTS_UNIT_SUPPORT_RAFT_STARVED_LOAD_H
#define TESTS_UNIT_SUPPORT_RAFT_STARVED_LOAD_H

#include "raft/group/group_impl.h"
#include "tests/sim/sim_env.h"

static struct {
    struct sim_node *node;
    struct group *group;
    const struct group_ops *real_ops;
    struct group_ops ops;
} starved;

static inline enum err starved_restore(void *sm, log_index settled,
                                       raft_term_t term, const uint8_t *blob,
                                       uint32_t size)
{
    starved.group->ops = starved.real_ops;
    sim_disk_short_files(starved.node, 1);
    return starved.real_ops->restore(sm, settled, term, blob, size);
}

static inline void starve_next_load(struct sim_node *node, struct group *group)
{
    starved.node = node;
    starved.group = group;
    starved.real_ops = group->ops;
    starved.ops = *group->ops;
    starved.ops.restore = starved_restore;
    group->ops = &starved.ops;
}

#endif
