#include "broker/shard/copy_rate.h"

#include "base/mem.h"
#include "broker/broker_impl.h"
#include "broker/peers/peer_status.h"

#define RATE_MIN (UINT64_C(4) << 20)
#define RATE_MAX (UINT64_C(2) << 30)
/* A produce latency below this value never lowers the copy rate. */
#define FAST_NS UINT64_C(10000000)
/* The minimum number of samples for a 99th percentile. */
#define REQUESTS_MIN 20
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
    uint64_t left = all - all / 100, from = 0;
    for (int i = 0; all >= REQUESTS_MIN && i < HISTOGRAM_STEPS; i++) {
        uint64_t to = histogram_steps_ns[i];
        if (left <= counts[i]) {
            return from + (to - from) * left / counts[i];
        }
        left -= counts[i];
        from = to;
    }
    return all >= REQUESTS_MIN ? from : 0;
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
    struct copy_rate copy_rate;
};

static void set_shard_flag(_Atomic uint64_t *shards,
                           const struct broker_shard *s, bool is)
{
    uint64_t bit = UINT64_C(1) << s->index;
    if (is) {
        atomic_fetch_or(shards, bit);
    } else {
        atomic_fetch_and(shards, ~bit);
    }
}

static void on_tick(struct env_timer *timer)
{
    static const struct histogram none;
    struct shard_copy_rate *p = timer->arg;
    struct broker_shard *s = p->shard;
    struct broker *b = s->broker;
    const struct image_move *const *moves = NULL;
    const struct histogram *produced = b->options.front->produced != NULL
                                           ? b->options.front->produced(s)
                                           : NULL;
    uint64_t rate = p->copy_rate.rate;
    bool reached =
        s->index == 0 && atomic_exchange(&b->move_limits.reached, false);
    copy_rate_sample(&p->copy_rate, produced != NULL ? produced : &none,
                     (struct copy_rate_peers){
                         .moves = image_moves(s->image, &moves) > 0,
                         .uncommitted = reached,
                         .others_produce = peer_status_any_busy(s->peer_status),
                         .others_wait = peer_status_any_slow(s->peer_status)});
    set_shard_flag(&b->slow, s, p->copy_rate.slow);
    set_shard_flag(&b->busy, s, p->copy_rate.busy > 0);
    if (s->index == 0 && p->copy_rate.rate != rate) {
        shard_limit_newcomers(s);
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
    return atomic_load(&b->slow) != 0;
}

bool copy_rate_is_busy(const struct broker *b)
{
    return atomic_load(&b->busy) != 0;
}
