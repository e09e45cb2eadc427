/* The faults. Each lasts until faults_heal, and spares the clients' links. */
#include <math.h>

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

/* With a constant delay, no request waits for half a second. */
static void slow_disk(struct victim *v)
{
    if (draw(v, 0, 1)) {
        sim_disk_latency(v->broker->node, 0, 0, draw(v, 200, 400) * SIM_MS);
    } else {
        trial_describe(v->trial, " (constant)");
        sim_disk_delay(v->broker->node, false, SIM_DISK_SYNC,
                       draw(v, 110, 160) * SIM_MS);
    }
}

static void slow_all_disks(struct victim *v)
{
    struct world *w = &v->trial->world;
    uint64_t ns = draw(v, 20, 100) * SIM_MS;
    for (int i = 0; i < w->plan.n_brokers; i++) {
        sim_disk_latency(w->brokers[i].node, 0, 0, ns);
    }
}

/* Delays one kind of operation on one disk, for `ns` or forever. */
static void delay_operations(struct victim *v, bool second, uint64_t ns)
{
    static const struct {
        const char *name;
        int kinds;
    } kinds[] = {{"reads", SIM_DISK_READ},
                 {"writes", SIM_DISK_WRITE},
                 {"fsyncs", SIM_DISK_SYNC},
                 {"renames and unlinks", SIM_DISK_NAME},
                 {"all operations", SIM_DISK_READ | SIM_DISK_WRITE |
                                        SIM_DISK_SYNC | SIM_DISK_NAME}};
    uint64_t i = draw(v, 0, sizeof kinds / sizeof *kinds - 1);
    trial_describe(v->trial, " (%s, %.1f s)", kinds[i].name,
                   ns == FOREVER_NS ? INFINITY : (double)ns / (double)SIM_S);
    sim_disk_delay(v->broker->node, second, kinds[i].kinds, ns);
}

static uint64_t draw_delay(struct victim *v)
{
    return (draw(v, 0, 1) ? draw(v, 700, 1500) : draw(v, 1500, 8000)) * SIM_MS;
}

static void hang_first(struct victim *v)
{
    delay_operations(v, false, FOREVER_NS);
}

static void delay_first(struct victim *v)
{
    delay_operations(v, false, draw_delay(v));
}

static void hang_second(struct victim *v)
{
    delay_operations(v, true, FOREVER_NS);
}

static void delay_second(struct victim *v)
{
    delay_operations(v, true, draw_delay(v));
}

static void delay_all_disks(struct victim *v, bool second, int kinds,
                            uint64_t ns)
{
    struct world *w = &v->trial->world;
    for (int i = 0; i < w->plan.n_brokers; i++) {
        sim_disk_delay(w->brokers[i].node, second, kinds, ns);
    }
}

static void slow_all_reads(struct victim *v)
{
    bool second = draw(v, 0, 1);
    delay_all_disks(v, second, SIM_DISK_READ, draw(v, 100, 200) * SIM_MS);
}

static void slow_all_second_disks(struct victim *v)
{
    delay_all_disks(v, true, SIM_DISK_WRITE, draw(v, 100, 200) * SIM_MS);
}

static void heat_partition(struct victim *v)
{
    v->trial->hot = true;
    delay_all_disks(v, false, SIM_DISK_SYNC, draw(v, 15, 30) * SIM_MS);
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

/* Each broker sends about 160 kB/s to each peer in a seed with load. */
static void thin_links(struct victim *v)
{
    struct sim *sim = v->trial->world.sim;
    enum direction direction = (enum direction)draw(v, OUTBOUND, BOTH);
    uint64_t rate = draw(v, 10, 25) * 1000;
    trial_describe(v->trial, " (direction %d, %d B/s)", direction, (int)rate);
    for (int i = 0; i < n_peers(v); i++) {
        if (direction != INBOUND) {
            sim_net_throttle(sim, v->broker->node, peer(v, i), rate);
        }
        if (direction != OUTBOUND) {
            sim_net_throttle(sim, peer(v, i), v->broker->node, rate);
        }
    }
}

static void throttle_all_links(struct victim *v, uint64_t rate)
{
    struct world *w = &v->trial->world;
    for (int a = 0; a < w->plan.n_brokers; a++) {
        for (int b = 0; b < w->plan.n_brokers; b++) {
            sim_net_throttle(w->sim, w->brokers[a].node, w->brokers[b].node,
                             rate);
        }
    }
}

static void thin_all_links(struct victim *v)
{
    throttle_all_links(v, draw(v, 60, 120) * 1000);
}

static void delay(struct victim *v, int i, enum direction direction,
                  uint64_t ns)
{
    struct sim *sim = v->trial->world.sim;
    if (direction != INBOUND) {
        sim_net_delay(sim, v->broker->node, peer(v, i), ns, SIM_MS);
    }
    if (direction != OUTBOUND) {
        sim_net_delay(sim, peer(v, i), v->broker->node, ns, SIM_MS);
    }
}

static void delay_link(struct victim *v)
{
    int i = (int)draw(v, 1, (uint64_t)n_peers(v)) - 1;
    enum direction direction = (enum direction)draw(v, OUTBOUND, BOTH);
    uint64_t ns = draw_delay(v);
    trial_describe(v->trial, " (direction %d, %.1f s)", direction,
                   (double)ns / (double)SIM_S);
    delay(v, i, direction, ns);
}

static void move_far_away(struct victim *v)
{
    uint64_t ns = draw(v, 30, 120) * SIM_MS;
    for (int i = 0; i < n_peers(v); i++) {
        delay(v, i, BOTH, ns);
    }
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

/* ---- healthy devices at their limit -------------------------------------- */
static void limit_all_disks(struct victim *v)
{
    struct world *w = &v->trial->world;
    uint64_t mb = draw(v, 6, 14);
    trial_describe(v->trial, " (%d MB/s)", (int)mb);
    for (int i = 0; i < w->plan.n_brokers; i++) {
        sim_disk_bandwidth(w->brokers[i].node, mb * 1000000);
    }
}

static void flood_disks(struct victim *v)
{
    limit_all_disks(v);
    v->trial->floods = 1u << ROLE_PRODUCE;
}

static void replay(struct victim *v)
{
    flood_disks(v); /* until the oldest records have left the log buffer */
    sim_run_for(v->trial->world.sim, 2 * SIM_S);
    v->trial->floods = 1u << ROLE_BACKLOG;
}

static void flood_links(struct victim *v)
{
    uint64_t kb = draw(v, 2000, 4000);
    trial_describe(v->trial, " (%d kB/s)", (int)kb);
    throttle_all_links(v, kb * 1000);
    v->trial->floods = 1u << ROLE_PRODUCE;
}

/* Load must not excuse a hang, and the victim may get no requests at all. */
static void hang_under_load(struct victim *v)
{
    flood_disks(v);
    sim_run_for(v->trial->world.sim, 3 * SIM_S);
    hang_disk(v);
}

/* The victim returns, and copies what it has missed. */
static void catch_up(struct victim *v)
{
    struct world *w = &v->trial->world;
    kill_process(v);
    flood_disks(v);
    sim_run_for(w->sim, draw(v, 6, 10) * SIM_S);
    v->trial->floods = 0;
    broker_restart_now(v->broker);
    if (!sim_run_while_not(w->sim, brokers_ready, w, 60 * SIM_S)) {
        sim_fail(w->sim, "the broker did not start");
    }
}

const struct fault faults[FAULTS] = {
    {"disk-hang", hang_disk, .recovery_s = 5, .moves = true},
    {"disk-slow", slow_disk, .recovery_s = 15},
    {"cut-link", cut_link, .recovery_s = 5, .one_link = true},
    {"cut-one-way", cut_one_way, .recovery_s = 5, .one_link = true},
    {"isolated", isolate, .recovery_s = 5},
    {"no-inbound", cut_inbound, .recovery_s = 5},
    {"no-outbound", cut_outbound, .recovery_s = 5},
    {"large-packets", drop_large_packets, .recovery_s = 5},
    {"packet-loss", lose_packets, .recovery_s = 20},
    {"killed", kill_process, .recovery_s = 5},
    {"power-loss", cut_power, .recovery_s = 5, .silent = true},
    {"pause-loop", pause_repeatedly, .recovery_s = 19, .silent = true,
     .repeats = true},
    {"crash-loop", crash_repeatedly, .recovery_s = 19, .silent = true,
     .repeats = true},
    {"all-disks-slow", slow_all_disks, .recovery_s = 15, .harmless = true},
    {"all-links-long", delay_all_links, .recovery_s = 15, .harmless = true},
    /* The brokers have no name for most of these. */
    {"dir1-hangs", hang_first, .recovery_s = 5, .loaded = true, .moves = true},
    {"dir1-delayed", delay_first, .recovery_s = 5, .loaded = true,
     .moves = true},
    {"dir2-hangs", hang_second, .recovery_s = 5, .loaded = true,
     .confined = true, .moves = true},
    {"dir2-delayed", delay_second, .recovery_s = 5, .loaded = true,
     .confined = true, .moves = true},
    {"thin-links", thin_links, .recovery_s = 10, .loaded = true},
    {"delayed-link", delay_link, .recovery_s = 10, .loaded = true,
     .two_ends = true},
    {"all-reads-slow", slow_all_reads, .loaded = true, .harmless = true},
    {"all-dir2-slow", slow_all_second_disks, .loaded = true, .harmless = true},
    {"all-links-thin", thin_all_links, .loaded = true, .harmless = true},
    {"hot-partition", heat_partition, .loaded = true, .harmless = true},
    {"far-region", move_far_away, .loaded = true, .harmless = true},
    {"busy-disks", flood_disks, .loaded = true, .harmless = true,
     .saturates = true},
    {"busy-links", flood_links, .loaded = true, .harmless = true,
     .saturates = true},
    {"replay", replay, .loaded = true, .harmless = true, .saturates = true},
    {"catch-up", catch_up, .loaded = true, .harmless = true, .saturates = true,
     .restarts = true},
    {"busy-disk-hangs", hang_under_load, .recovery_s = 5, .loaded = true,
     .saturates = true},
};

void faults_end(struct trial *t)
{
    struct world *w = &t->world;
    sim_net_unthrottle(w->sim);
    sim_net_delay(w->sim, NULL, NULL, 50 * SIM_US, 200 * SIM_US);
    sim_net_drop(w->sim, NULL, NULL, 0, 0);
    sim_net_heal_all(w->sim);
    for (int i = 0; i < w->plan.n_brokers; i++) {
        sim_disk_stall(w->brokers[i].node, 0);
        sim_disk_bandwidth(w->brokers[i].node, 0);
        sim_disk_latency(w->brokers[i].node, 0, 0, SIM_MS);
        sim_disk_delay(w->brokers[i].node, false, 0, 0);
    }
}

void faults_heal(struct trial *t)
{
    t->healed = true;
    faults_end(t);
    for (int i = 0; i < t->world.plan.n_brokers; i++) {
        broker_restart_now(&t->world.brokers[i]);
    }
}
