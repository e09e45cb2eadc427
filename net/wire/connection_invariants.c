/* A connection's invariants, checked at the end of an event loop iteration. */
#include "base/assert.h"
#include "net/limits.h"
#include "net/wire/connection_impl.h"

static void check_life(const struct connection *c)
{
    ASSERT(IMPLIES(c->no_more, c->doomed));
    ASSERT(IMPLIES(c->ended, c->no_more));
    ASSERT(IMPLIES(c->ended, c->frame == NULL));
    ASSERT(!c->ending);
}

static void check_frame(const struct connection *c)
{
    ASSERT(c->n_head < sizeof c->head);
    if (c->frame == NULL) {
        ASSERT(c->all->holder != c);
        return;
    }
    /* The frame is incomplete, or it would have become a request. */
    ASSERT(c->frame_have < c->frame_size);
    ASSERT(c->frame_have <= c->frame_room && c->frame_room <= c->frame_size);
    ASSERT(c->frame_room <= c->all->memory);
}

static void check_requests(const struct connection *c)
{
    unsigned n = 0, n_begun = 0;
    size_t out_bytes = 0;
    for (const struct slot *s = c->slots; s != NULL; s = s->next) {
        ASSERT(s->c == c);
        n++;
        ASSERT((s->state == SLOT_BEGUN) == request_is_active(&s->rq));
        ASSERT(IMPLIES(s->rq.n_tasks > 0, s->state == SLOT_BEGUN));
        n_begun += s->state == SLOT_BEGUN;
        out_bytes += s->out.size;
    }
    for (const struct slot *s = c->sent; s != NULL; s = s->next) {
        ASSERT(s->c == c && s->state == SLOT_ANSWERED);
        n++;
        out_bytes += s->out.size;
    }
    ASSERT(c->n_slots == n && c->n_begun == n_begun);
    ASSERT(c->out_bytes == out_bytes);
}

void connection_check(const struct connection *c)
{
    check_life(c);
    check_frame(c);
    ASSERT(c->n_begun <= c->n_slots && c->n_begun <= LIMIT_REQUESTS_IN_FLIGHT);
    ASSERT(IMPLIES(c->n_begun == 0, c->pipeline.bytes.in_flight == 0 &&
                                        c->pipeline.time.in_flight == 0));
    ASSERT(c->waiting == NULL || c->waiting->state == SLOT_WAITING);
    /* Nothing would wake it otherwise. */
    ASSERT(
        IMPLIES(c->starved && (c->want == WANT_ANSWER || c->want == WANT_TURN),
                c->waiting != NULL));
    ASSERT(c->all->answers <= c->all->memory);
    ASSERT(c->all->building <= c->all->memory);
    ASSERT(IMPLIES(c->all->n_producing == 0, c->all->producing == 0));
    ASSERT(c->all->parked <= c->all->memory);
    if (assert_is_thorough()) {
        check_requests(c);
    }
}
