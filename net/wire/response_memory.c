/* Bounds the memory of responses that are being built.
 *
 * A few bytes can request a large response, and many such requests can be in
 * progress at once. A shard's requests share a budget, and each holds its part
 * until its client has read the response. When the budget is used up, the
 * requests pause, and one request per broker at a time continues, limited by
 * response.memory.bytes. Small responses never pause: they count as request
 * memory. */
#include <utlist.h>

#include "base/assert.h"
#include "net/wire/connection_impl.h"

#define SMALL_RESPONSE ((size_t)64 << 10)
#define QUEUE_POLL_MS 5

/* ---- the shards' queue for response.memory.bytes ------------------------- */
static bool is_served(const struct gathering *g)
{
    ASSERT(g->has_ticket);
    return atomic_load(&g->queue->serving) == g->ticket;
}

static void leave_queue(struct gathering *g)
{
    ASSERT(is_served(g) && g->gatherer == NULL);
    g->has_ticket = false;
    atomic_fetch_add(&g->queue->serving, 1);
}

static void poll_queue(struct env_timer *timer)
{
    struct connections *all = timer->arg;
    struct gathering *g = &all->gathering;
    if (!is_served(g)) {
        env_timer_start(timer, QUEUE_POLL_MS);
        return;
    }
    gathering_resume(all);
    if (g->gatherer == NULL) {
        /* No request of this shard needs the extra memory now. */
        leave_queue(g);
    }
}

/* Whether this shard may use response.memory.bytes now. If not, the shard joins
 * the queue. */
static bool join_queue(struct gathering *g)
{
    if (!g->has_ticket) {
        g->has_ticket = true;
        g->ticket = atomic_fetch_add(&g->queue->next, 1);
        env_timer_start(&g->poll, QUEUE_POLL_MS);
    }
    return is_served(g);
}

void gathering_init(struct connections *all)
{
    struct gathering *g = &all->gathering;
    g->queue = all->options.queue != NULL ? all->options.queue : &g->own_queue;
    env_timer_init(all->env, &g->poll, poll_queue, all);
}

void gathering_close(struct connections *all)
{
    struct gathering *g = &all->gathering;
    ASSERT(g->gathered == 0 && g->gatherer == NULL && g->paused == NULL);
    env_timer_stop(&g->poll);
}

/* ---- the budget ---------------------------------------------------------- */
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
    struct gathering *g = &s->c->all->gathering;
    ASSERT(g->gathered >= s->gathered);
    g->gathered = g->gathered - s->gathered + bytes;
    s->gathered = bytes;
}

bool gathering_is_exempt(const struct slot *s)
{
    return s->c->all->gathering.gatherer == s;
}

static bool admit(struct slot *s)
{
    struct connections *all = s->c->all;
    struct gathering *g = &all->gathering;
    size_t held = s->rq.arena.held, wanted = held + s->gather_more;
    if (s->c->ended && !s->rq.outlives_client) {
        s->rq.unwanted = true;
        return true;
    }
    if (g->gatherer == s) {
        return true;
    }
    if (wanted <= SMALL_RESPONSE) {
        slot_charge(s, s->gather_more);
        return true;
    }
    if (g->gathered - s->gathered + wanted <= budget(all, wanted)) {
        set_gathered(s, wanted);
        return true;
    }
    if (s->c->ended) {
        s->rq.unwanted = true;
        return true;
    }
    /* Only a connection's oldest request may exceed the budget. A later
     * response could not be sent while an earlier request is paused. */
    if (g->gatherer == NULL && s == s->c->slots && join_queue(g)) {
        env_timer_stop(&g->poll);
        g->gatherer = s;
        set_gathered(s, 0);
        return true;
    }
    set_gathered(s, held > s->gathered ? held : s->gathered);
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
    ASSERT(s->state == SLOT_BEGUN && s->paused_prev == NULL);
    s->gather_more = more;
    if (admit(s)) {
        return true;
    }
    s->resume = resume;
    s->resume_arg = arg;
    s->paused_ms = env_now_ms(s->c->all->env);
    DL_APPEND2(s->c->all->gathering.paused, s, paused_prev, paused_next);
    return false;
}

void gathering_resume(struct connections *all)
{
    struct slot *s, *next;
    DL_FOREACH_SAFE2(all->gathering.paused, s, next, paused_next)
    {
        if (admit(s)) {
            DL_DELETE2(all->gathering.paused, s, paused_prev, paused_next);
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
    struct gathering *g = &s->c->all->gathering;
    const struct slot *first = s->c->slots;
    bool frees = g->gatherer == s || s->gathered > 0 ||
                 (first != NULL && first->paused_prev != NULL);
    ASSERT(s->paused_prev == NULL);
    set_gathered(s, 0);
    if (g->gatherer == s) {
        g->gatherer = NULL;
        leave_queue(g);
    }
    if (frees) {
        gathering_resume(s->c->all);
    }
}

/* ---- deadlines ----------------------------------------------------------- */
static bool others_wait(const struct gathering *g)
{
    return g->paused != NULL || atomic_load(&g->queue->next) != g->ticket + 1;
}

void gathering_tick(struct connections *all)
{
    struct gathering *g = &all->gathering;
    struct slot *s = g->gatherer;
    uint64_t now = env_now_ms(all->env);
    if (s != NULL && s->state != SLOT_BEGUN && !s->c->ended && others_wait(g) &&
        now - s->answered_ms >= LIMIT_LARGE_RESPONSE_READ_MS) {
        connection_complain(s->c, NULL,
                            "the client reads a very large response too "
                            "slowly, and other requests wait for its memory "
                            "(response.memory.bytes)");
        connection_end(s->c);
    }
    /* Each iteration shortens the list, because ending a connection resumes its
     * paused requests. */
    while ((s = g->paused) != NULL &&
           now - s->paused_ms >= LIMIT_RESPONSE_PAUSE_MS) {
        ASSERT(!s->c->ended);
        connection_complain(s->c, &s->rq,
                            "the request timed out waiting for memory for its "
                            "response (request.memory.bytes)");
        connection_end(s->c);
    }
}
