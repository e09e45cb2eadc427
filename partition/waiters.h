/* Fetches that wait for a partition to change (partition_wait). They are all
 * woken once, at the end of an event loop iteration in which the high
 * watermark, the log start or the role changed. No waiter stays on a closed
 * partition. Runs on the shard's thread. */
#ifndef PARTITION_WAITERS_H
#define PARTITION_WAITERS_H

#include "partition/partition.h"

struct waiters {
    struct partition_link list;
    bool wake;
};

/* Marks the waiters to be woken. The caller must also call
 * partition_turn_later. */
static inline void waiters_signal(struct waiters *w)
{
    w->wake = true;
}

void waiters_init(struct partition *p);
/* Wakes the waiters if they were signalled. */
void waiters_turn(struct partition *p);
bool waiters_are_signalled(const struct partition *p);
void waiters_check(const struct partition *p);

#endif
