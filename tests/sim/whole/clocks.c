/* Checks that one wrong clock puts no broker's time ahead. The expiry time is
 * never later than the time for timestamps, so this covers both. */
#include "base/env/env_clock.h"
#include "broker/clock/clock_monitor.h"
#include "broker/shard/shard.h"
#include "tests/sim/whole/impl.h"

/* Without another clock, a broker cannot tell a clock that is ahead from
 * downtime, or a jump from a correction. But it must have waited for one. */
static bool cannot_know(const struct world *w, const struct whole_broker *b)
{
    return clock_monitor_is_guess(b->broker) &&
           (sim_now_ns(w->sim) + SIM_MS >=
                b->start_ns + CLOCK_PEER_WAIT_MS * SIM_MS ||
            w->clocks.jump_ns > b->start_ns);
}

static void check_broker(struct world *w, const struct whole_broker *b)
{
    const struct env *env = sim_env(b->node, 0);
    const struct image_broker *const *brokers;
    int64_t limit_ms =
        w->clocks.true_origin + env_monotonic_ms(env) + CLOCK_TOLERANCE_MS;
    if (b->ready &&
        image_brokers(broker_shard(b->broker, 0)->image, &brokers) < 3) {
        w->clocks.was_small = true;
    }
    if (b->ready && !w->clocks.was_small && env_wall_ms(env) > limit_ms &&
        !cannot_know(w, b)) {
        sim_fail(w->sim, "b%d would stamp a time %lld s in the future", b->at,
                 (long long)(env_wall_ms(env) - limit_ms) / 1000);
    }
}

void clocks_event(struct world *w, struct sim_node *node)
{
    if (!w->clocks.has_jumped) {
        return;
    }
    for (int i = 0; i < w->plan.n_brokers; i++) {
        if (w->brokers[i].node == node && sim_node_up(node)) {
            check_broker(w, &w->brokers[i]);
        }
    }
}

void clocks_set_wrong(struct world *w, int64_t offset_ms)
{
    sim_node_set_wall_offset_ms(w->brokers[w->plan.wrong_clock].node,
                                offset_ms);
    w->clocks.has_jumped = true;
    w->clocks.jump_ns = sim_now_ns(w->sim);
}

void clocks_start(struct world *w)
{
    const struct env *env = sim_env(w->brokers[0].node, 0);
    w->clocks.true_origin = env_machine_ms(env) - env_monotonic_ms(env);
}
