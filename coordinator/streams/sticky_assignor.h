/* The assignor of streams groups. Pure.
 *
 * The members' counts of active tasks differ by at most one. Within that rule,
 * a task stays with its owner, or else goes to one of its standbys. A stateful
 * task gets as many standbys as requested, or as there are other processes. No
 * process holds a task twice. */
#ifndef COORDINATOR_STREAMS_STICKY_ASSIGNOR_H
#define COORDINATOR_STREAMS_STICKY_ASSIGNOR_H

#include "base/arena.h"
#include "base/codec/wire.h"
#include "coordinator/limits.h"

/* The members that hold a task, as member indexes. */
struct sticky_owners {
    int active; /* index of the active owner; -1: none */
    int standbys[LIMIT_STANDBY_REPLICAS];
    int n_standbys;
};

struct sticky_task {
    int32_t partition;
    bool stateful;
    struct sticky_owners before;
    struct sticky_owners after; /* output */
};

/* `processes` has each member's process id, and is not empty. The tasks of a
 * subtopology are adjacent. */
void sticky_assign(struct arena *arena, const struct wire_str *processes,
                   int n_members, struct sticky_task *tasks, int n_tasks,
                   int standby_replicas);

#endif
