#include "net/api/walk.h"

#include "base/assert.h"
#include "base/env/loop/work_budget.h"
#include "net/limits.h"
#include "net/quota/throttle.h"
#include "raft/limits.h"

/* Partitions of a response that take one step to complete and encode. */
#define PARTS_PER_STEP 4

static void run_piece(struct api_walk *walk)
{
    ASSERT(request_is_active(walk->rq) && !env_timer_running(&walk->timer));
    walk->fresh = true;
    struct env *env = walk->rq->env;
    int work = 0;
    while (walk->n_steps < LIMIT_TINY_STEPS ||
           (work < LIMIT_TURN_STEPS && !work_budget_is_spent(env))) {
        int more = walk->step(walk);
        if (more == 0) {
            ASSERT(!env_timer_running(&walk->timer));
            request_in_pieces(walk->rq, false);
            walk->done(walk); /* the request may be gone afterwards */
            return;
        }
        if (more == API_WALK_PAUSED) {
            /* Requests that poll for long pile up, and may all become ready in
             * one iteration. They must not be exempt from its budget then. */
            walk->n_steps++;
            request_in_pieces(walk->rq, true);
            return;
        }
        work += more;
        walk->n_steps += (uint64_t)more;
        work_budget_spend(env, (size_t)more);
        walk->fresh = false;
    }
    request_in_pieces(walk->rq, true);
    env_timer_start(&walk->timer, 0);
}

static void next_piece(struct env_timer *timer)
{
    struct api_walk *walk = timer->arg;
    /* The request stays valid until the end of this event loop iteration, even
     * if the walk completes. */
    struct request *rq = walk->rq;
    ASSERT(rq->in_pieces); /* the client's later requests are still held back */
    throttle_begin(rq);
    run_piece(walk);
    throttle_end(rq);
}

int api_walk_pause(struct api_walk *walk, uint64_t ms)
{
    env_timer_start(&walk->timer, ms);
    return API_WALK_PAUSED;
}

static void resume(void *arg)
{
    struct api_walk *walk = arg;
    next_piece(&walk->timer);
}

bool api_walk_may_gather(struct api_walk *walk, size_t more)
{
    return request_may_gather(walk->rq, more, resume, walk);
}

void api_walk_begin(struct api_walk *walk, struct request *rq,
                    int (*step)(struct api_walk *walk),
                    void (*done)(struct api_walk *walk))
{
    walk->rq = rq;
    walk->step = step;
    walk->done = done;
    walk->n_steps = 0;
    env_timer_init(rq->shard->env, &walk->timer, next_piece, walk);
    run_piece(walk);
}

static void finish_now(struct env_timer *timer)
{
    struct api_walk *walk = timer->arg;
    work_budget_spend(walk->rq->env, (size_t)walk->n_parts / PARTS_PER_STEP);
    walk->done(walk);
}

void api_walk_finish(struct api_walk *walk, int n_parts,
                     void (*finish)(struct api_walk *walk))
{
    struct request *rq = walk->rq;
    ASSERT(request_is_active(rq) && rq->n_tasks == 0 && !rq->in_pieces);
    ASSERT(!env_timer_running(&walk->timer));
    if (n_parts <= LIMIT_TINY_STEPS) {
        finish(walk);
        return;
    }
    walk->n_parts = n_parts;
    walk->done = finish;
    env_timer_init(rq->env, &walk->timer, finish_now, walk);
    if (work_budget_is_spent(rq->env)) {
        env_timer_start(&walk->timer, 0);
    } else {
        finish_now(&walk->timer);
    }
}
