/* Bounds the memory of responses that are being built.
 *
 * A few bytes can request a large response, and many such requests can be in
 * progress at once. Those of a shard share a budget, which each uses until its
 * client has read the response. When the budget is used up, one request at a
 * time continues beyond it and the others pause. Small responses never wait. */
#include <utlist.h>

#include "base/assert.h"
#include "net/wire/connection_impl.h"

#define SMALL_RESPONSE ((size_t)64 << 10)

/* The part of the budget that a response of this size may use. A quarter is
 * reserved for ordinary responses, since a slow client can keep the large ones
 * paused for long. */
static size_t budget(const struct connections *all, size_t size)
{
    size_t whole = all->options.memory_max / 2, reserve = whole / 4;
    return size <= reserve / 8 ? whole : whole - reserve;
}

static void set_gathered(struct slot *s, size_t bytes)
{
    struct connections *all = s->c->all;
    ASSERT(all->gathered >= s->gathered);
    all->gathered = all->gathered - s->gathered + bytes;
    s->gathered = bytes;
}

static bool admit(struct slot *s)
{
    struct connections *all = s->c->all;
    size_t held = s->rq.arena.held, wanted = held + s->gather_more;
    if (s->c->ended) {
        s->rq.unwanted = true;
        return true;
    }
    if (all->gatherer == s || wanted <= SMALL_RESPONSE) {
        return true;
    }
    if (all->gathered - s->gathered + wanted <= budget(all, wanted)) {
        set_gathered(s, wanted);
        return true;
    }
    /* A response behind a paused one could never be sent. */
    if (all->gatherer == NULL && s == s->c->slots) {
        all->gatherer = s;
        set_gathered(s, 0);
        return true;
    }
    set_gathered(s, held);
    return false;
}

static void resume_now(struct env_timer *timer)
{
    struct slot *s = timer->arg;
    s->resume(s->resume_arg);
}

bool gathering_may_continue(struct request *rq, size_t more,
                            void (*resume)(void *arg), void *arg)
{
    struct slot *s = rq->origin;
    s->gather_more = more;
    if (admit(s)) {
        return true;
    }
    s->resume = resume;
    s->resume_arg = arg;
    DL_APPEND2(s->c->all->paused, s, paused_prev, paused_next);
    return false;
}

void gathering_resume(struct connections *all)
{
    struct slot *s, *next;
    DL_FOREACH_SAFE2(all->paused, s, next, paused_next)
    {
        if (admit(s)) {
            DL_DELETE2(all->paused, s, paused_prev, paused_next);
            s->paused_prev = s->paused_next = NULL;
            env_timer_init(all->env, &s->resume_timer, resume_now, s);
            env_timer_start(&s->resume_timer, 0);
        }
    }
}

void gathering_keep(struct slot *s, size_t bytes)
{
    if (bytes < s->gathered) {
        set_gathered(s, bytes);
        gathering_resume(s->c->all);
    }
}

void gathering_end(struct slot *s)
{
    struct connections *all = s->c->all;
    const struct slot *first = s->c->slots;
    bool frees = all->gatherer == s || s->gathered > 0 ||
                 (first != NULL && first->paused_prev != NULL);
    ASSERT(s->paused_prev == NULL);
    set_gathered(s, 0);
    all->gatherer = all->gatherer == s ? NULL : all->gatherer;
    if (frees) {
        gathering_resume(all);
    }
}
