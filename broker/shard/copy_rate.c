#include "broker/shard/copy_rate.h"

#include "base/mem.h"
#include "broker/broker_impl.h"
#include "broker/peers/peer_status.h"
#include "raft/limits.h"

#define RATE_MIN (UINT64_C(4) << 20)
#define RATE_MAX ((uint64_t)LIMIT_CATCHUP_BYTES_PER_S)
/* Waits that nobody notices slow nothing down. */
#define FAST_NS UINT64_C(10000000)
/* Fewer say nothing of the slowest one in a hundred. */
#define REQUESTS_MIN 20
/* Producers that look for a new leader are not gone. */
#define BUSY_LOOKS 6

/* ---- what is decided ----------------------------------------------------- */
/* Within this time 99 of 100 were answered, as near as the steps tell; 0: too
 * few to say. */
static uint64_t slowest(const struct histogram *now,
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

void pace_init(struct pace *pace)
{
    *pace = (struct pace){.rate = PACE_RATE_FIRST};
}

static uint64_t between(uint64_t rate)
{
    return rate < RATE_MIN ? RATE_MIN : rate > RATE_MAX ? RATE_MAX : rate;
}

/* One bad moment is not what is usual, nor is a load that is over. */
static uint64_t usual(uint64_t before, uint64_t ns)
{
    if (before == 0) {
        return ns;
    }
    return ns < before / 4 ? (before + ns) / 2 : (7 * before + ns) / 8;
}

void pace_look(struct pace *pace, const struct histogram *produced,
               struct pace_around around)
{
    uint64_t ns = slowest(produced, &pace->produced);
    pace->produced = *produced;
    pace->busy = ns > 0 ? BUSY_LOOKS : pace->busy - (pace->busy > 0);
    bool anybody = pace->busy > 0 || around.others_produce;
    if (!around.moves) {
        pace->slow = false;
        pace->rate = anybody ? RATE_MIN : PACE_RATE_FIRST;
        if (ns > 0) {
            pace->usual_ns = usual(pace->usual_ns, ns);
        }
        return;
    }
    uint64_t fine = 2 * pace->usual_ns > FAST_NS ? 2 * pace->usual_ns : FAST_NS;
    pace->slow = ns > fine;
    if (pace->slow || around.others_wait) {
        pace->rate = between(pace->rate / 2);
    } else if (!anybody) {
        pace->rate = between(pace->rate * 2);
    } else if (around.held_back) {
        pace->rate = between(pace->rate + pace->rate / 10);
    }
}

/* ---- a shard's own ------------------------------------------------------- */
struct shard_pace {
    struct broker_shard *shard;
    struct env_timer timer;
    struct pace pace;
};

static void tell(_Atomic uint64_t *shards, const struct broker_shard *s,
                 bool is)
{
    uint64_t bit = UINT64_C(1) << s->index;
    if (is) {
        atomic_fetch_or(shards, bit);
    } else {
        atomic_fetch_and(shards, ~bit);
    }
}

static void look(struct env_timer *timer)
{
    static const struct histogram none;
    struct shard_pace *p = timer->arg;
    struct broker_shard *s = p->shard;
    struct broker *b = s->broker;
    const struct image_move *const *moves = NULL;
    const struct histogram *produced = b->options.front->produced != NULL
                                           ? b->options.front->produced(s)
                                           : NULL;
    uint64_t rate = p->pace.rate;
    pace_look(
        &p->pace, produced != NULL ? produced : &none,
        (struct pace_around){
            .moves = image_moves(s->image, &moves) > 0,
            .held_back = s->host != NULL && raft_host_newcomers_waited(s->host),
            .others_produce = standing_any_busy(s->standing),
            .others_wait = standing_any_slow(s->standing)});
    tell(&b->slow, s, p->pace.slow);
    tell(&b->busy, s, p->pace.busy > 0);
    if (p->pace.rate != rate) {
        shard_limit_newcomers(s);
    }
    env_timer_start(timer, PACE_MS);
}

void pace_start(struct broker_shard *s)
{
    struct shard_pace *p = mem_zalloc(sizeof *p);
    p->shard = s;
    pace_init(&p->pace);
    s->pace = p;
    env_timer_init(s->env, &p->timer, look, p);
    env_timer_start(&p->timer, PACE_MS);
}

void pace_stop(struct broker_shard *s)
{
    if (s->pace != NULL) {
        env_timer_stop(&s->pace->timer);
    }
}

void pace_free(struct broker_shard *s)
{
    pace_stop(s);
    mem_free(s->pace);
    s->pace = NULL;
}

uint64_t pace_rate(const struct broker_shard *s)
{
    return s->pace == NULL ? PACE_RATE_FIRST : s->pace->pace.rate;
}

bool pace_is_slow(const struct broker *b)
{
    return atomic_load(&b->slow) != 0;
}

bool pace_is_busy(const struct broker *b)
{
    return atomic_load(&b->busy) != 0;
}
