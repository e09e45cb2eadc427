/* Invariants of a replicated state machine, checked at the end of an event loop
 * iteration and after each commit. */
#include <utlist.h>

#include "base/assert.h"
#include "coordinator/replicated/limits.h"
#include "coordinator/replicated/replicated_impl.h"

static void check_tail(const struct replicated *r)
{
    const struct replicated_tail *last = r->tail;
    for (const struct replicated_tail *t = r->tail; t != NULL; t = t->next) {
        ASSERT(t == r->tail || last->base.v < t->base.v);
        ASSERT(t->base.v < r->replayed.v);
        for (const struct replicated_before *b = t->befores; b != NULL;
             b = b->next) {
            struct replicated_before *oldest = NULL;
            HASH_FIND(hh, r->befores, b->key, b->size, oldest);
            ASSERT(oldest != NULL && oldest->newest != NULL);
        }
        last = t;
    }
    ASSERT(r->tail == NULL || r->tail_end == last);
}

static void check_queue(const struct replicated *r)
{
    const struct replicated_write *w;
    DL_FOREACH(r->queue, w)
    {
        ASSERT(w->r == r && w->batches == NULL); /* `decide` has not run yet */
    }
    DL_FOREACH(r->parked, w)
    {
        ASSERT(w->r == r && w->era == r->era && w->batches == NULL);
        ASSERT(w->after.v <= r->replayed.v);
    }
}

void replicated_check_all(const struct replicated *r)
{
    bool live = r->phase == REPLICATED_LIVE;
    bool committing = r->commit.transaction != NULL;
    ASSERT(r->refs > 0);
    ASSERT((r->state == NULL) == (r->phase == REPLICATED_FOLLOWS));
    ASSERT((r->topic == NULL) == (r->partition == NULL));
    ASSERT(IMPLIES(r->topic == NULL, r->phase == REPLICATED_FOLLOWS));
    ASSERT(IMPLIES(r->phase == REPLICATED_LOADS,
                   r->fetching || env_timer_running(&r->load)));
    ASSERT(IMPLIES(!live, r->tail == NULL && r->befores == NULL));
    ASSERT(IMPLIES(!live, r->waiting == NULL && r->queue == NULL));
    ASSERT(IMPLIES(!live, r->parked == NULL));
    ASSERT(IMPLIES(r->tail == NULL, r->befores == NULL));
    ASSERT(IMPLIES(r->open == NULL && r->tail == NULL, r->open_bytes == 0));
    ASSERT(IMPLIES(r->pending != NULL, r->open_bytes > 0));
    /* every waiting write has a pending event that will resume it */
    ASSERT(IMPLIES(r->queue != NULL, r->waiting != NULL || r->turn.queued ||
                                         committing ||
                                         env_timer_running(&r->next_writes)));
    ASSERT(committing == env_timer_running(&r->commit.timer));
    ASSERT(IMPLIES(committing, r->tail != NULL));
    ASSERT(IMPLIES(r->parked != NULL, r->tail != NULL || r->turn.queued));
    ASSERT(IMPLIES(r->state != NULL, r->era != 0));
    ASSERT(r->refs >= (r->topic != NULL) + r->fetching + r->turn.queued);
    if (assert_is_thorough() && live) {
        check_tail(r);
        check_queue(r);
        replicated_open_check(r);
        r->ops->check(r->state);
    }
}
