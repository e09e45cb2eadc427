/* Starts new brokers during a burst of faults. Each broker has an empty disk
 * and the cluster's seeds, as the manual describes. */
#include "jepsen/support/random.h"
#include "tests/sim/whole/impl.h"

/* Crashes a joining broker, at some point between its first write and its first
 * replica. */
static void interrupt(void *arg)
{
    struct whole_broker *b = arg;
    if (b->world->phase == PHASE_CHAOS) {
        b->world->result.faults += nemesis_crash(b->world, b);
    }
}

static void join(struct whole_broker *b)
{
    struct world *w = b->world;
    sim_note(w->sim, "b%d joins", b->at);
    w->result.joined++;
    broker_release(b);
    if (w->plan.faults & UINT32_C(1) << FAULT_CRASH &&
        prng_chance(&w->prng, 1, 2)) {
        uint64_t most = SIM_MS << prng_between(&w->prng, 3, 11);
        sim_at(w->sim, sim_now_ns(w->sim) + prng_below(&w->prng, most),
               interrupt, b);
    }
}

void joiner_strike(struct world *w)
{
    uint64_t passed = sim_now_ns(w->sim) - w->storm.began_ns;
    for (int i = w->plan.n_first; i < w->plan.n_brokers; i++) {
        if (sim_node_starts(w->brokers[i].node) == 0 &&
            passed >= w->plan.joins_ns[i] && prng_chance(&w->prng, 1, 2)) {
            join(&w->brokers[i]);
        }
    }
}

int brokers_joined(const struct world *w, int out[BROKERS_MAX])
{
    int n = 0;
    for (int i = 0; i < w->plan.n_brokers; i++) {
        if (w->brokers[i].joined) {
            out[n++] = i;
        }
    }
    return n;
}
