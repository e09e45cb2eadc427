/* Makes a node run out of file descriptors just as one of its Raft groups has
 * received a transfer, and verifies and loads it. sim_disk_short_files(node, 0)
 * ends the shortage. */
#ifndef TESTS_UNIT_SUPPORT_RAFT_STARVED_LOAD_H
#define TESTS_UNIT_SUPPORT_RAFT_STARVED_LOAD_H

#include "raft/group/group_impl.h"
#include "tests/sim/sim_env.h"

static struct {
    struct sim_node *node;
    struct group *group;
    const struct group_ops *real_ops;
    struct group_ops ops;
    struct catchup_ops catchup;
    bool began;
} starved;

static inline void starved_finish(void *sm, struct settle_job *job)
{
    starved.group->ops = starved.real_ops;
    starved.began = true;
    sim_disk_short_files(starved.node, 1);
    starved.real_ops->catchup->receive_finish(sm, job);
}

static inline void starve_next_load(struct sim_node *node, struct group *group)
{
    starved.node = node;
    starved.group = group;
    starved.began = false;
    starved.real_ops = group->ops;
    starved.catchup = *group->ops->catchup;
    starved.catchup.receive_finish = starved_finish;
    starved.ops = *group->ops;
    starved.ops.catchup = &starved.catchup;
    group->ops = &starved.ops;
}

#endif
