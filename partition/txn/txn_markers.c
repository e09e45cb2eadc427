#include "partition/txn/txn_markers.h"

#include "base/assert.h"
#include "base/hash.h"
#include "base/mem.h"
#include "partition/limits.h"
#include "partition/partition_impl.h"

struct hold {
    struct partition_link link; /* in p->holds.producers */
    UT_hash_handle hh;          /* in p->holds.by_id */
    struct partition *partition;
    int64_t producer_id;
    struct partition_link waiting; /* requests, in order of arrival */
    struct partition_produce *passing;
    bool again;      /* retry at the end of the event loop iteration */
    bool asks;       /* needs the coordinator's verification */
    bool asking;     /* the verification request is in flight */
    bool stale;      /* a marker arrived during the verification */
    bool allowed;    /* the coordinator has agreed */
    bool needs_room; /* the first request waits for space in the log */
    struct partition_begin begin;
    char *transactional_id;
    struct env_timer timer; /* the first request's timeout */
};

static struct hold *hold_of(const struct partition *p, int64_t producer_id)
{
    struct hold *d;
    HASH_FIND(hh, p->holds.by_id, &producer_id, sizeof producer_id, d);
    return d;
}

static struct partition_produce *hold_first(const struct hold *d)
{
    return LINK_OF(struct partition_produce, link, d->waiting.next);
}

static void hold_timed_out(struct env_timer *timer);

static struct hold *hold_new(struct partition *p, int64_t producer_id)
{
    ASSERT(hold_of(p, producer_id) == NULL);
    struct hold *d = mem_zalloc(sizeof *d);
    d->partition = p;
    d->producer_id = producer_id;
    link_init(&d->waiting);
    env_timer_init(p->env, &d->timer, hold_timed_out, d);
    env_timer_start(&d->timer, LIMIT_PRODUCE_HELD_MS);
    link_add(&p->holds.producers, &d->link);
    HASH_ADD(hh, p->holds.by_id, producer_id, sizeof d->producer_id, d);
    return d;
}

static void hold_free(struct hold *d)
{
    ASSERT(!d->asking && list_empty(&d->waiting));
    env_timer_stop(&d->timer);
    link_remove(&d->link);
    HASH_DEL(d->partition->holds.by_id, d);
    mem_free(d->transactional_id);
    mem_free(d);
}

static void hold_put(struct partition_link *before,
                     struct partition_produce *req)
{
    link_add(before, &req->link);
    req->keeps = req->held = true;
    req->partition->holds.n_requests++;
}

static void hold_take(struct partition_produce *req)
{
    ASSERT(req->held && req->partition->holds.n_requests > 0);
    link_remove(&req->link);
    req->held = false;
    req->partition->holds.n_requests--;
}

static void hold_timed_out(struct env_timer *timer)
{
    struct hold *d = timer->arg;
    struct partition *p = d->partition;
    uint64_t now_ms = env_now_ms(p->env), left_ms = LIMIT_PRODUCE_HELD_MS;
    while (!list_empty(&d->waiting)) {
        struct partition_produce *req = hold_first(d);
        if (now_ms < req->held_ms + LIMIT_PRODUCE_HELD_MS) {
            left_ms = req->held_ms + LIMIT_PRODUCE_HELD_MS - now_ms;
            break;
        }
        hold_take(req);
        produce_turn_away(req, KAFKA_REQUEST_TIMED_OUT,
                          "Timed out: the producer's previous transaction has "
                          "not completed in this partition, or the transaction "
                          "coordinator is not responding");
        partition_turn_later(p); /* hold_turn frees the hold if it is empty */
    }
    env_timer_start(&d->timer, left_ms);
}

/* ---- the coordinator ----------------------------------------------------- */
static void hold_verify(struct hold *d)
{
    struct partition *p = d->partition;
    const struct partition_produce *req = hold_first(d);
    const struct batch_header *h = &req->verdict.header;
    ASSERT(!d->asking && h->producer_id == d->producer_id);
    mem_free(d->transactional_id);
    d->transactional_id = mem_alloc(req->transactional_id_size + 1u);
    if (req->transactional_id_size > 0) {
        memcpy(d->transactional_id, req->transactional_id,
               req->transactional_id_size);
    }
    d->begin = (struct partition_begin){
        .producer_id = h->producer_id,
        .producer_epoch = h->producer_epoch,
        .api_version = req->api_version,
        .transactional_id = d->transactional_id,
        .transactional_id_size = req->transactional_id_size,
        .partition = p,
    };
    d->asking = true;
    d->stale = d->asks = false;
    partition_ref(p);
    p->ops.begins(p->arg, p, &d->begin);
}

/* Retries the held requests in order, until one has to wait again. */
static void hold_resume(struct hold *d)
{
    ASSERT(!d->asking && d->passing == NULL);
    struct partition *p = d->partition;
    d->again = d->needs_room = false;
    while (!list_empty(&d->waiting) && !d->asks) {
        struct partition_produce *req = hold_first(d);
        hold_take(req);
        d->passing = req;
        if (!produce_resume(p, req)) {
            hold_put(d->waiting.next, req);
            d->needs_room = p->holds.needs_room = true;
        }
        d->passing = NULL;
        if (req->held) {
            break;
        }
    }
    if (list_empty(&d->waiting)) {
        hold_free(d);
    } else if (d->asks) {
        hold_verify(d);
    }
}

/* Whether the request has the epoch and transactional id that were verified. */
static bool matches_verification(const struct partition_begin *begin,
                                 const struct partition_produce *req)
{
    uint32_t size = begin->transactional_id_size;
    return req->verdict.header.producer_epoch == begin->producer_epoch &&
           req->transactional_id_size == size &&
           (size == 0 ||
            memcmp(req->transactional_id, begin->transactional_id, size) == 0);
}

/* Fails the requests that match `begin`, or all if it is NULL. Only a retriable
 * error also makes later requests retry. */
static void hold_reject(struct hold *d, enum kafka_error error,
                        const struct partition_begin *begin)
{
    bool passes = error == KAFKA_NOT_LEADER_OR_FOLLOWER ||
                  error == KAFKA_REQUEST_TIMED_OUT ||
                  error == KAFKA_NOT_ENOUGH_REPLICAS;
    for (struct partition_link *l = d->waiting.next, *next; l != &d->waiting;
         l = next) {
        struct partition_produce *req =
            LINK_OF(struct partition_produce, link, l);
        next = l->next;
        if (begin != NULL && !matches_verification(begin, req)) {
            continue; /* a newer producer needs its own verification */
        }
        hold_take(req);
        if (passes) {
            produce_turn_away(req, error, NULL);
        } else {
            produce_fail(req, error, NULL);
        }
    }
}

void partition_began(struct partition_begin *begin, enum kafka_error error)
{
    struct partition *p = begin->partition;
    struct hold *d = hold_of(p, begin->producer_id);
    ASSERT(d != NULL && d->asking && begin == &d->begin);
    d->asking = false;
    if (!d->stale && error != KAFKA_NONE) {
        hold_reject(d, error, &d->begin);
    }
    d->allowed = !d->stale && error == KAFKA_NONE;
    hold_resume(d);
    partition_unref(p);
}

/* ---- batches that wait --------------------------------------------------- */
bool hold_batch(struct partition *p, struct partition_produce *req,
                enum kafka_error error)
{
    const struct batch_header *h = &req->verdict.header;
    bool transactional = (h->attributes & BATCH_TRANSACTIONAL) != 0;
    if (req->own || (!transactional && list_empty(&p->holds.producers) &&
                     error != KAFKA_CONCURRENT_TRANSACTIONS)) {
        /* Never hold a coordinator's own write, which would block the
         * coordinator's other writes. */
        return false;
    }
    struct hold *d = hold_of(p, h->producer_id);
    bool queued = d != NULL && d->passing != req;
    bool allowed =
        d != NULL && d->allowed && d->begin.producer_epoch == h->producer_epoch;
    bool asks = error == KAFKA_NONE && transactional && p->ops.begins != NULL &&
                !allowed &&
                !producers_in_transaction(p->producers, h->producer_id);
    if (!queued && !asks && error != KAFKA_CONCURRENT_TRANSACTIONS) {
        return false;
    }
    bool first = d == NULL;
    d = first ? hold_new(p, h->producer_id) : d;
    req->held_ms = req->held_ms > 0 ? req->held_ms : env_now_ms(p->env);
    hold_put(queued || first ? &d->waiting : d->waiting.next, req);
    if (!queued) {
        d->asks = asks;
        if (first && asks) {
            hold_verify(d);
        }
    }
    return true;
}

void hold_marker(struct partition *p, int64_t producer_id)
{
    struct hold *d = hold_of(p, producer_id);
    producers_marked(p->producers, producer_id, env_now_ms(p->env));
    if (d != NULL) {
        d->stale = d->again = true;
        d->allowed = false;
        partition_turn_later(p);
    }
}

void hold_turn(struct partition *p)
{
    for (struct partition_link *l = p->holds.producers.next, *next;
         l != &p->holds.producers; l = next) {
        struct hold *d = LINK_OF(struct hold, link, l);
        next = l->next;
        if ((d->again || list_empty(&d->waiting)) && !d->asking) {
            hold_resume(d);
        }
    }
}

void hold_room_made(struct partition *p)
{
    bool needed = p->holds.needs_room;
    p->holds.needs_room = false;
    for (struct partition_link *l = p->holds.producers.next, *next;
         needed && l != &p->holds.producers && !p->holds.needs_room; l = next) {
        struct hold *d = LINK_OF(struct hold, link, l);
        next = l->next;
        if (d->needs_room) {
            hold_resume(d);
        }
    }
}

void hold_fail(struct partition *p, enum kafka_error error)
{
    p->holds.needs_room = false;
    for (struct partition_link *l = p->holds.producers.next, *next;
         l != &p->holds.producers; l = next) {
        struct hold *d = LINK_OF(struct hold, link, l);
        next = l->next;
        hold_reject(d, error, NULL);
        if (!d->asking) {
            hold_free(d);
        }
    }
}

static void check_holds(const struct partition *p)
{
    uint32_t n = 0;
    for (struct partition_link *l = p->holds.producers.next;
         l != &p->holds.producers; l = l->next) {
        const struct hold *d = LINK_OF(struct hold, link, l);
        ASSERT(d->partition == p && hold_of(p, d->producer_id) == d);
        ASSERT(d->passing == NULL && env_timer_running(&d->timer));
        ASSERT(!d->asks && IMPLIES(d->allowed, !d->stale));
        ASSERT(IMPLIES(d->needs_room, p->holds.needs_room && !d->asking));
        for (struct partition_link *w = d->waiting.next; w != &d->waiting;
             w = w->next) {
            const struct partition_produce *req =
                LINK_OF(struct partition_produce, link, w);
            ASSERT(req->held && req->keeps && req->partition == p);
            ASSERT(req->verdict.header.producer_id == d->producer_id);
            n++;
        }
    }
    ASSERT(p->holds.n_requests == n);
}

void hold_check(const struct partition *p)
{
    ASSERT(IMPLIES(p->holds.n_requests > 0, !list_empty(&p->holds.producers)));
    if (assert_is_thorough()) {
        check_holds(p);
    }
}

void hold_init(struct partition *p)
{
    link_init(&p->holds.producers);
}

void hold_cancel(struct partition_produce *req)
{
    if (req->held) {
        hold_take(req);
        partition_turn_later(req->partition);
    }
}

/* ---- markers ------------------------------------------------------------- */
static void end_done(struct partition_produce *produce)
{
    struct partition_end *req = produce->arg;
    req->error = produce->error;
    batch_builder_free(&req->builder);
    req->cb(req);
}

void partition_end_transaction(struct partition *p, struct partition_end *req)
{
    const uint8_t *batch;
    size_t size;
    int64_t now_ms = env_wall_ms(p->env);
    control_batch_make(&req->builder, req->producer_id, req->producer_epoch,
                       &req->control, now_ms, &batch, &size);
    req->produce = (struct partition_produce){.batch = batch,
                                              .size = (uint32_t)size,
                                              .acks = -1,
                                              .own = true,
                                              .ends = req,
                                              .cb = end_done,
                                              .arg = req};
    produce_begin(p, &req->produce);
    req->produce.verdict.max_timestamp = now_ms;
    if (produce_may_append(p, &req->produce)) {
        produce_checked(p, &req->produce);
    }
}
