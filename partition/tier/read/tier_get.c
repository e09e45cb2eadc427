#include "partition/tier/read/tier_get.h"

#include <stdio.h>

#include "base/assert.h"
#include "partition/partition_impl.h"

/* A request is overdue after this multiple of the slowest recent ones, within
 * the two bounds. The time doubles with each repetition. */
#define OVERDUE_FACTOR 4
#define OVERDUE_MIN_MS 1000
#define OVERDUE_MAX_MS 10000
/* Per shard. This bounds the extra memory, and the load on a slow store. */
#define REPEATS_MAX 4

struct get {
    struct partition *partition;
    struct object_request *request;
    void (*cb)(struct object_request *request); /* the caller's */
    void *arg;
    struct env_timer overdue;
    uint64_t started_ms, wait_ms;
    struct repeat *repeat; /* or NULL */
};

struct repeat {
    struct get *get; /* NULL once the repetition is cancelled */
    struct partition *partition;
    struct object_request request;
    char key[OBJECT_KEY_MAX];
    uint64_t started_ms;
    bool answered;
    uint8_t data[];
};

static uint64_t overdue_ms(const struct partition *p)
{
    uint64_t ms = OVERDUE_FACTOR * p->shard->tier_cache.get_ms;
    return ms < OVERDUE_MIN_MS   ? OVERDUE_MIN_MS
           : ms > OVERDUE_MAX_MS ? OVERDUE_MAX_MS
                                 : ms;
}

static void note_latency(struct partition *p, uint64_t started_ms)
{
    struct tier_cache *c = &p->shard->tier_cache;
    uint64_t ms = env_now_ms(p->env) - started_ms, before = c->get_ms / 8 * 7;
    c->get_ms = ms > before ? ms : before;
}

/* ---- the repetition ------------------------------------------------------ */
static void repeat_free(struct repeat *r)
{
    ASSERT(r->partition->shard->tier_cache.n_repeats > 0);
    ASSERT(r->get == NULL || r->get->repeat == r);
    if (r->get != NULL) {
        r->get->repeat = NULL;
    }
    r->partition->shard->tier_cache.n_repeats--;
    partition_unref(r->partition);
    mem_free(r);
}

static void repeat_cancel(struct get *g)
{
    if (g->repeat != NULL) {
        g->repeat->get = NULL;
        object_cancel(&g->repeat->request);
        g->repeat = NULL;
    }
}

/* The first request may write to the caller's buffer until its callback. */
static void repeat_done(struct object_request *request)
{
    struct repeat *r = request->arg;
    ASSERT(!r->answered);
    if (r->get == NULL || request->status == OBJECT_UNAVAILABLE) {
        repeat_free(r);
        return;
    }
    r->answered = true;
    env_timer_stop(&r->get->overdue);
    object_cancel(r->get->request);
}

static void repeat_start(struct get *g)
{
    struct partition *p = g->partition;
    ASSERT(g->repeat == NULL && p->shard->tier_cache.n_repeats < REPEATS_MAX);
    struct repeat *r = g->repeat = mem_alloc(sizeof *r + g->request->length);
    *r = (struct repeat){.get = g,
                         .partition = p,
                         .request = {.op = OBJECT_GET,
                                     .key = r->key,
                                     .offset = g->request->offset,
                                     .length = g->request->length,
                                     .into = r->data,
                                     .cb = repeat_done,
                                     .arg = r},
                         .started_ms = env_now_ms(p->env)};
    snprintf(r->key, sizeof r->key, "%s", g->request->key);
    p->shard->tier_cache.n_repeats++;
    partition_ref(p);
    object_submit(p->shard->options.tier.store, p->env, &r->request);
}

static void overdue(struct env_timer *timer)
{
    struct get *g = timer->arg;
    repeat_cancel(g);
    if (g->partition->shard->tier_cache.n_repeats < REPEATS_MAX) {
        repeat_start(g);
        g->wait_ms *= g->wait_ms < OVERDUE_MAX_MS ? 2 : 1;
    }
    env_timer_start(timer, g->wait_ms);
}

/* ---- the first request --------------------------------------------------- */
static void take_repeat(struct get *g)
{
    struct repeat *r = g->repeat;
    r->request.key = g->request->key;
    r->request.into = g->request->into;
    *g->request = r->request;
    if (r->request.status == OBJECT_OK) {
        memcpy(r->request.into, r->data, r->request.got);
    }
    g->started_ms = r->started_ms;
    repeat_free(r);
}

static void get_done(struct object_request *request)
{
    struct get *g = request->arg;
    env_timer_stop(&g->overdue);
    if (g->repeat != NULL && g->repeat->answered) {
        take_repeat(g);
    }
    repeat_cancel(g);
    if (request->status == OBJECT_OK) {
        note_latency(g->partition, g->started_ms);
    }
    request->cb = g->cb;
    request->arg = g->arg;
    mem_free(g);
    request->cb(request);
}

void tier_get_submit(struct partition *p, struct object_request *request)
{
    struct get *g = mem_alloc(sizeof *g);
    ASSERT(request->op == OBJECT_GET);
    *g = (struct get){.partition = p,
                      .request = request,
                      .cb = request->cb,
                      .arg = request->arg,
                      .started_ms = env_now_ms(p->env),
                      .wait_ms = overdue_ms(p)};
    request->cb = get_done;
    request->arg = g;
    env_timer_init(p->env, &g->overdue, overdue, g);
    env_timer_start(&g->overdue, g->wait_ms);
    object_submit(p->shard->options.tier.store, p->env, request);
}
