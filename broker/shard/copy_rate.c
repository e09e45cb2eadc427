#include "broker/shard/copy_rate.h"

#include "base/assert.h"
#include "base/mem.h"
#include "broker/broker_impl.h"
#include "broker/peers/peer_status.h"

#define RATE_MIN (UINT64_C(4) << 20)
#define RATE_MAX (UINT64_C(2) << 30)
/* A produce latency below this value never lowers the copy rate. */
#define FAST_NS UINT64_C(10000000)
/* The minimum number of samples for a 99th percentile. */
#define REQUESTS_MIN 20
/* So many of the slowest requests never count. In a small sample, chance alone
 * would otherwise keep the rate at its minimum. */
#define OUTLIERS 2
/* For how many samples an idle producer still counts as active, because it may
 * only be looking for a new leader. */
#define BUSY_LOOKS 6

/* ---- rate control -------------------------------------------------------- */
/* The 99th percentile latency between two snapshots, interpolated within its
 * bucket. 0 if there are too few requests. */
static uint64_t p99_ns(const struct histogram *now,
                       const struct histogram *before)
{
    uint64_t counts[HISTOGRAM_STEPS + 1], all = 0;
    for (int i = 0; i <= HISTOGRAM_STEPS; i++) {
        counts[i] = now->counts[i] - before->counts[i];
        all += counts[i];
    }
    if (all < REQUESTS_MIN) {
        return 0;
    }
    uint64_t ignored = all / 100 > OUTLIERS ? all / 100 : OUTLIERS;
    uint64_t left = all - ignored, from = 0;
    for (int i = 0; i < HISTOGRAM_STEPS; i++) {
        uint64_t to = histogram_steps_ns[i];
        if (left <= counts[i]) {
            return from + (to - from) * left / counts[i];
        }
        left -= counts[i];
        from = to;
    }
    return from;
}

void copy_rate_init(struct copy_rate *copy_rate)
{
    *copy_rate = (struct copy_rate){.rate = COPY_RATE_INITIAL};
}

static uint64_t clamp_rate(uint64_t rate)
{
    return rate < RATE_MIN ? RATE_MIN : rate > RATE_MAX ? RATE_MAX : rate;
}

/* Returns the new moving average of the baseline latency. The average rises
 * slowly on a spike, and falls quickly when load ends. */
static uint64_t update_baseline(uint64_t before, uint64_t ns)
{
    if (before == 0) {
        return ns;
    }
    return ns < before / 4 ? (before + ns) / 2 : (7 * before + ns) / 8;
}

void copy_rate_sample(struct copy_rate *copy_rate,
                      const struct histogram *produced,
                      struct copy_rate_peers around)
{
    uint64_t ns = p99_ns(produced, &copy_rate->produced);
    copy_rate->produced = *produced;
    copy_rate->busy =
        ns > 0 ? BUSY_LOOKS : copy_rate->busy - (copy_rate->busy > 0);
    bool anybody = copy_rate->busy > 0 || around.others_produce;
    if (!around.moves) {
        copy_rate->slow = false;
        copy_rate->rate = anybody ? RATE_MIN : COPY_RATE_INITIAL;
        if (ns > 0) {
            copy_rate->usual_ns = update_baseline(copy_rate->usual_ns, ns);
        }
        return;
    }
    uint64_t fine =
        2 * copy_rate->usual_ns > FAST_NS ? 2 * copy_rate->usual_ns : FAST_NS;
    copy_rate->slow = ns > fine;
    if (copy_rate->slow || around.others_wait) {
        copy_rate->rate = clamp_rate(copy_rate->rate / 2);
    } else if (!anybody) {
        copy_rate->rate = clamp_rate(copy_rate->rate * 2);
    } else if (around.uncommitted) {
        copy_rate->rate = clamp_rate(copy_rate->rate + copy_rate->rate / 10);
    }
}

/* ---- per-shard state ----------------------------------------------------- */
struct shard_copy_rate {
    struct broker_shard *shard;
    struct env_timer timer;
    struct histogram shared;    /* what the shard has added to the broker's */
    struct copy_rate copy_rate; /* used on shard 0 only */
};

/* One of many shards may have too few requests for a percentile, so the broker
 * judges those of all its shards together. */
static void share_latencies(struct shard_copy_rate *p)
{
    struct broker *b = p->shard->broker;
    const struct histogram *now = b->options.front->produced != NULL
                                      ? b->options.front->produced(p->shard)
                                      : NULL;
    for (int i = 0; now != NULL && i <= HISTOGRAM_STEPS; i++) {
        if (now->counts[i] != p->shared.counts[i]) {
            atomic_fetch_add(&b->producers.counts[i],
                             now->counts[i] - p->shared.counts[i]);
            p->shared.counts[i] = now->counts[i];
        }
    }
}

static void adapt_rate(struct shard_copy_rate *p)
{
    struct broker_shard *s = p->shard;
    struct broker *b = s->broker;
    const struct image_move *const *moves = NULL;
    struct histogram produced = {0};
    uint64_t rate = p->copy_rate.rate;
    ASSERT(s->index == 0);
    for (int i = 0; i <= HISTOGRAM_STEPS; i++) {
        produced.counts[i] = atomic_load(&b->producers.counts[i]);
    }
    copy_rate_sample(
        &p->copy_rate, &produced,
        (struct copy_rate_peers){
            .moves = image_moves(s->image, &moves) > 0,
            .uncommitted = atomic_exchange(&b->move_limits.reached, false),
            .others_produce = peer_status_any_busy(s->peer_status),
            .others_wait = peer_status_any_slow(s->peer_status)});
    atomic_store(&b->producers.slow, p->copy_rate.slow);
    atomic_store(&b->producers.busy, p->copy_rate.busy > 0);
    if (p->copy_rate.rate != rate) {
        shard_limit_newcomers(s);
    }
}

static void on_tick(struct env_timer *timer)
{
    struct shard_copy_rate *p = timer->arg;
    share_latencies(p);
    if (p->shard->index == 0) {
        adapt_rate(p);
    }
    env_timer_start(timer, COPY_RATE_MS);
}

void copy_rate_start(struct broker_shard *s)
{
    struct shard_copy_rate *p = mem_zalloc(sizeof *p);
    p->shard = s;
    copy_rate_init(&p->copy_rate);
    s->copy_rate = p;
    env_timer_init(s->env, &p->timer, on_tick, p);
    env_timer_start(&p->timer, COPY_RATE_MS);
}

void copy_rate_stop(struct broker_shard *s)
{
    if (s->copy_rate != NULL) {
        env_timer_stop(&s->copy_rate->timer);
    }
}

void copy_rate_free(struct broker_shard *s)
{
    copy_rate_stop(s);
    mem_free(s->copy_rate);
    s->copy_rate = NULL;
}

uint64_t copy_rate_current(const struct broker_shard *s)
{
    return s->copy_rate == NULL ? COPY_RATE_INITIAL
                                : s->copy_rate->copy_rate.rate;
}

bool copy_rate_is_slow(const struct broker *b)
{
    return atomic_load(&b->producers.slow);
}

bool copy_rate_is_busy(const struct broker *b)
{
    return atomic_load(&b->producers.busy);
}
