/* The faults. Each lasts until faults_heal, and spares the clients' links. */
#include "tests/sim/whole/liveness/impl.h"

#define FOREVER_NS UINT64_MAX
#define FLAP_PERIOD_NS (10 * SIM_S)

static uint64_t draw(struct victim *v, uint64_t low, uint64_t high)
{
    return prng_between(&v->trial->world.prng, low, high);
}

/* ---- disks --------------------------------------------------------------- */
static void hang_disk(struct victim *v)
{
    sim_disk_stall(v->broker->node, FOREVER_NS);
}

static void slow_disk(struct victim *v)
{
    sim_disk_latency(v->broker->node, 0, 0, draw(v, 200, 400) * SIM_MS);
}

static void slow_all_disks(struct victim *v)
{
    struct world *w = &v->trial->world;
    uint64_t ns = draw(v, 20, 100) * SIM_MS;
    for (int i = 0; i < w->plan.n_brokers; i++) {
        sim_disk_latency(w->brokers[i].node, 0, 0, ns);
    }
}

/* ---- links --------------------------------------------------------------- */
enum direction { OUTBOUND = 1, INBOUND = 2, BOTH = 3 };

static int n_peers(const struct victim *v)
{
    return v->trial->world.plan.n_brokers - 1;
}

static struct sim_node *peer(const struct victim *v, int i)
{
    return v->trial->world.brokers[i + (i >= v->broker->at)].node;
}

static void cut(struct victim *v, int i, enum direction direction)
{
    if (direction != INBOUND) {
        sim_net_cut(v->trial->world.sim, v->broker->node, peer(v, i));
    }
    if (direction != OUTBOUND) {
        sim_net_cut(v->trial->world.sim, peer(v, i), v->broker->node);
    }
}

static void cut_all(struct victim *v, enum direction direction)
{
    for (int i = 0; i < n_peers(v); i++) {
        cut(v, i, direction);
    }
}

static void cut_link(struct victim *v)
{
    cut(v, (int)draw(v, 1, (uint64_t)n_peers(v)) - 1, BOTH);
}

static void cut_one_way(struct victim *v)
{
    int i = (int)draw(v, 1, (uint64_t)n_peers(v)) - 1;
    cut(v, i, (enum direction)draw(v, OUTBOUND, INBOUND));
}

static void isolate(struct victim *v)
{
    cut_all(v, BOTH);
}

static void cut_inbound(struct victim *v)
{
    cut_all(v, INBOUND);
}

static void cut_outbound(struct victim *v)
{
    cut_all(v, OUTBOUND);
}

static void drop(struct victim *v, uint64_t percent, uint64_t packet_max)
{
    struct sim *sim = v->trial->world.sim;
    for (int i = 0; i < n_peers(v); i++) {
        sim_net_drop(sim, v->broker->node, peer(v, i), percent, packet_max);
        sim_net_drop(sim, peer(v, i), v->broker->node, percent, packet_max);
    }
}

static void drop_large_packets(struct victim *v)
{
    drop(v, 0, draw(v, 0, 1) ? 250 : 1400);
}

static void lose_packets(struct victim *v)
{
    drop(v, draw(v, 20, 30), 0);
}

static void delay_all_links(struct victim *v)
{
    sim_net_delay(v->trial->world.sim, NULL, NULL, 30 * SIM_MS, SIM_MS);
}

/* ---- processes ----------------------------------------------------------- */
static void kill_process(struct victim *v)
{
    broker_crash(v->broker, SIM_KILL);
}

static void cut_power(struct victim *v)
{
    broker_crash(v->broker, SIM_RANDOM);
}

static void pause_again(void *arg)
{
    struct victim *v = arg;
    struct sim *sim = v->trial->world.sim;
    if (!v->trial->healed) {
        sim_node_pause(v->broker->node,
                       sim_now_ns(sim) + draw(v, 2000, 4000) * SIM_MS);
        sim_at(sim, sim_now_ns(sim) + FLAP_PERIOD_NS, pause_again, v);
    }
}

static void crash_again(void *arg)
{
    struct victim *v = arg;
    struct sim *sim = v->trial->world.sim;
    if (!v->trial->healed) {
        cut_power(v);
        broker_restart_later(v->broker, draw(v, 1000, 4000) * SIM_MS);
        sim_at(sim, sim_now_ns(sim) + FLAP_PERIOD_NS, crash_again, v);
    }
}

static void pause_repeatedly(struct victim *v)
{
    pause_again(v);
}

static void crash_repeatedly(struct victim *v)
{
    crash_again(v);
}

const struct fault faults[FAULTS] = {
    {"disk-hang", hang_disk, .recovery_s = 5},
    {"disk-slow", slow_disk, .recovery_s = 15},
    {"cut-link", cut_link, .recovery_s = 5},
    {"cut-one-way", cut_one_way, .recovery_s = 5},
    {"isolated", isolate, .recovery_s = 5},
    {"no-inbound", cut_inbound, .recovery_s = 5},
    {"no-outbound", cut_outbound, .recovery_s = 5},
    {"large-packets", drop_large_packets, .recovery_s = 5},
    {"packet-loss", lose_packets, .recovery_s = 20},
    {"killed", kill_process, .recovery_s = 5},
    {"power-loss", cut_power, .recovery_s = 5, .silent = true},
    {"pause-loop", pause_repeatedly, .recovery_s = 19, .silent = true},
    {"crash-loop", crash_repeatedly, .recovery_s = 19, .silent = true},
    {"all-disks-slow", slow_all_disks, .recovery_s = 15, .uniform = true},
    {"all-links-long", delay_all_links, .recovery_s = 15, .uniform = true},
};

void faults_heal(struct trial *t)
{
    struct world *w = &t->world;
    t->healed = true;
    sim_net_drop(w->sim, NULL, NULL, 0, 0);
    sim_net_heal_all(w->sim);
    for (int i = 0; i < w->plan.n_brokers; i++) {
        sim_disk_stall(w->brokers[i].node, 0);
        sim_disk_latency(w->brokers[i].node, 0, 0, SIM_MS);
        broker_restart_now(&w->brokers[i]);
    }
}
