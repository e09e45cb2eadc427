#include "base/env/scheduler/rate_limit.h"

#include <pthread.h>

#include "base/assert.h"
#include "base/mem.h"

/* Beyond any device. With ELAPSED_MAX_MS, it keeps products within 64 bits. */
#define RATE_MAX (UINT64_C(1) << 40)
#define ELAPSED_MAX_MS (UINT64_C(1) << 20)

struct rate_limit {
    pthread_mutex_t mutex;
    uint64_t rate;
    uint64_t charged, paid; /* bytes since the start */
    uint64_t paid_ms, saved_ms;
};

static uint64_t at_most(uint64_t value, uint64_t high)
{
    return value < high ? value : high;
}

/* Shards sample the clock at different times, so `now_ms` can go back. */
static void lock_and_pay(struct rate_limit *l, uint64_t now_ms)
{
    pthread_mutex_lock(&l->mutex);
    uint64_t elapsed = now_ms > l->paid_ms ? now_ms - l->paid_ms : 0;
    uint64_t more = l->rate * at_most(elapsed, ELAPSED_MAX_MS) / 1000;
    if (more > 0 || l->rate == 0) {
        l->paid_ms += elapsed;
    }
    l->paid =
        at_most(l->paid + more, l->charged + l->rate * l->saved_ms / 1000);
}

struct rate_limit *rate_limit_new(uint64_t bytes_per_s, uint32_t saved_ms)
{
    ASSERT(saved_ms <= ELAPSED_MAX_MS);
    struct rate_limit *l = mem_alloc(sizeof *l);
    *l = (struct rate_limit){.mutex = PTHREAD_MUTEX_INITIALIZER,
                             .rate = at_most(bytes_per_s, RATE_MAX),
                             .saved_ms = saved_ms};
    return l;
}

void rate_limit_free(struct rate_limit *l)
{
    mem_free(l);
}

void rate_limit_set(struct rate_limit *l, uint64_t now_ms, uint64_t bytes_per_s)
{
    lock_and_pay(l, now_ms);
    l->rate = at_most(bytes_per_s, RATE_MAX);
    pthread_mutex_unlock(&l->mutex);
}

uint64_t rate_limit_rate(struct rate_limit *l)
{
    pthread_mutex_lock(&l->mutex);
    uint64_t rate = l->rate;
    pthread_mutex_unlock(&l->mutex);
    return rate;
}

uint64_t rate_limit_charge(struct rate_limit *l, uint64_t now_ms,
                           uint64_t bytes)
{
    lock_and_pay(l, now_ms);
    l->charged += bytes;
    uint64_t ticket = l->charged;
    pthread_mutex_unlock(&l->mutex);
    return ticket;
}

bool rate_limit_is_paid(struct rate_limit *l, uint64_t now_ms, uint64_t ticket)
{
    lock_and_pay(l, now_ms);
    ASSERT(ticket <= l->charged);
    bool paid = l->rate > 0 && ticket <= l->paid;
    pthread_mutex_unlock(&l->mutex);
    return paid;
}
