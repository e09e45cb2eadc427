#include "partition/waiters.h"

#include "base/assert.h"
#include "partition/partition_impl.h"

void waiters_init(struct partition *p)
{
    link_init(&p->waiters.list);
}

void partition_wait(struct partition *p, struct partition_waiter *waiter)
{
    link_remove(&waiter->link);
    link_add(&p->waiters.list, &waiter->link);
    if (partition_is_closed(p)) {
        p->waiters.wake = true;
        partition_turn_later(p);
    }
}

void partition_unwait(struct partition_waiter *waiter)
{
    link_remove(&waiter->link);
}

void partition_wake_waiters(struct partition *p)
{
    if (!list_empty(&p->waiters.list)) {
        p->waiters.wake = true;
        partition_turn_later(p);
    }
}

static void wake_waiters(struct partition *p)
{
    struct partition_link woken;
    link_init(&woken);
    list_move(&woken, &p->waiters.list);
    while (!list_empty(&woken)) {
        struct partition_waiter *w =
            LINK_OF(struct partition_waiter, link, woken.next);
        link_remove(&w->link);
        w->wake(w);
    }
}

void waiters_turn(struct partition *p)
{
    if (p->waiters.wake) {
        p->waiters.wake = false;
        wake_waiters(p);
    }
}

bool waiters_are_signalled(const struct partition *p)
{
    return p->waiters.wake;
}

void waiters_check(const struct partition *p)
{
    ASSERT(IMPLIES(p->waiters.wake, p->turn.queued));
    ASSERT(IMPLIES(partition_is_closed(p),
                   list_empty(&p->waiters.list) || p->waiters.wake));
}
