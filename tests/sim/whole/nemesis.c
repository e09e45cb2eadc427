/* Faults, from the world's own random numbers, one after the other. What was
 * acknowledged must survive all of them: synced bytes are lost, or read wrong,
 * on one broker at most. */
#include <stdio.h>
#include <string.h>

#include "base/limits.h"
#include "broker/disk/relocations.h"
#include "jepsen/support/random.h"
#include "raft/limits.h"
#include "tests/sim/whole/impl.h"
#include "tests/sim/whole/queue/queue.h"

static struct whole_broker *any_broker(struct world *w)
{
    return &w->brokers[broker_any(w, &w->prng)];
}

/* Brokers and, now and then, a client. */
static struct sim_node *any_node(struct world *w)
{
    uint64_t n = (uint64_t)actors(w);
    if (n == 0 || prng_chance(&w->prng, 3, 4)) {
        return any_broker(w)->node;
    }
    n = prng_below(&w->prng, n);
    return actor_node(w, (int)n);
}

enum sim_crash nemesis_any_crash(struct world *w)
{
    static const enum sim_crash kinds[] = {SIM_KILL, SIM_DROP_ALL, SIM_KEEP_ALL,
                                           SIM_RANDOM, SIM_TORN};
    return kinds[prng_below(&w->prng, 5)];
}

static uint64_t some_ns(struct world *w, uint64_t low_ms, uint64_t high_ms)
{
    return prng_between(&w->prng, low_ms, high_ms) * SIM_MS;
}

bool nemesis_crash(struct world *w, struct whole_broker *b)
{
    if (!sim_node_up(b->node)) {
        return false;
    }
    broker_crash(b, nemesis_any_crash(w));
    broker_restart_later(b, prng_chance(&w->prng, 1, 6)
                                ? some_ns(w, 5000, 20000)
                                : some_ns(w, 10, 4000));
    return true;
}

/* Instead of now, when a broker compacts next. */
static bool ambush(struct world *w)
{
    if (w->plan.keyed.n_partitions == 0 || !prng_chance(&w->prng, 1, 2)) {
        return false;
    }
    w->storm.ambush = true;
    return true;
}

/* Now and then it stays away until its peers have compacted, and lost from
 * memory, what it lacks. */
static void ambushed(void *arg)
{
    struct whole_broker *b = arg;
    struct world *w = b->world;
    if (!sim_node_up(b->node)) {
        return;
    }
    w->storm.struck_ns = sim_now_ns(w->sim);
    w->result.faults++;
    broker_crash(b, nemesis_any_crash(w));
    broker_restart_later(b, prng_chance(&w->prng, 1, 2)
                                ? some_ns(w, 10000, 40000)
                                : some_ns(w, 10, 4000));
}

/* Somewhere within it: its works take some 100 us each. As long as what a storm
 * does is not over. */
void nemesis_ambush(struct world *w, struct sim_node *node)
{
    uint64_t now = sim_now_ns(w->sim);
    if (!w->storm.ambush || w->phase != PHASE_CHAOS || now >= w->storm.to_ns) {
        w->storm.ambush = false;
        return;
    }
    for (int i = 0; i < w->plan.n_brokers; i++) {
        struct whole_broker *b = &w->brokers[i];
        if (b->node == node && sim_node_up(node) && probe_compacts(b)) {
            w->storm.ambush = false;
            sim_at(w->sim, now + prng_below(&w->prng, 10 * SIM_MS), ambushed,
                   b);
        }
    }
}

static bool reshard(struct world *w, struct whole_broker *b)
{
    if (!nemesis_crash(w, b)) {
        return false;
    }
    b->n_shards = (unsigned)prng_between(&w->prng, 1, 3);
    return true;
}

static void jump_clock(struct world *w, struct whole_broker *b);

static bool crash_all(struct world *w)
{
    enum sim_crash how = nemesis_any_crash(w);
    if (!prng_chance(&w->prng, 1, 3)) {
        return false;
    }
    for (int i = 0; i < w->plan.n_brokers; i++) {
        struct whole_broker *b = &w->brokers[i];
        broker_crash(b,
                     prng_chance(&w->prng, 1, 2) ? how : nemesis_any_crash(w));
        broker_restart_later(b, some_ns(w, 10, 3000));
    }
    /* Often a machine boots with a wrong clock. */
    if (w->plan.faults & UINT32_C(1) << FAULT_CLOCK &&
        w->plan.wrong_clock >= 0 && prng_chance(&w->prng, 2, 3)) {
        jump_clock(w, NULL);
    }
    return true;
}

void nemesis_isolate(struct world *w, struct whole_broker *b)
{
    for (int i = 0; i < w->plan.n_brokers; i++) {
        if (i != b->at) {
            sim_net_cut_both(w->sim, b->node, w->brokers[i].node);
        }
    }
}

static void rejoin(void *arg)
{
    struct whole_broker *b = arg;
    struct world *w = b->world;
    for (int i = 0; i < w->plan.n_brokers; i++) {
        if (i != b->at) {
            sim_net_heal(w->sim, b->node, w->brokers[i].node);
            sim_net_heal(w->sim, w->brokers[i].node, b->node);
        }
    }
}

/* For long enough to be deposed, and to hear of its markers after that. */
static void depose(void *arg)
{
    struct whole_broker *b = arg;
    struct world *w = b->world;
    if (w->phase == PHASE_CHAOS) {
        w->result.faults++;
        nemesis_isolate(w, b);
        sim_at(w->sim, sim_now_ns(w->sim) + some_ns(w, 700, 4000), rejoin, b);
    }
}

void nemesis_ending(struct world *w, int coordinator)
{
    if (w->plan.faults & UINT32_C(1) << FAULT_ISOLATE &&
        w->storm.faults_left > 0 && w->storm.deposed != w->storm.n &&
        prng_chance(&w->prng, 1, 3)) {
        w->storm.deposed = w->storm.n;
        sim_at(w->sim, sim_now_ns(w->sim), depose, &w->brokers[coordinator]);
    }
}

static void calm_network(void *arg)
{
    struct world *w = arg;
    sim_net_delay(w->sim, NULL, NULL, 50 * SIM_US, w->plan.delay_ns);
}

static void calm_disk(void *arg)
{
    struct whole_broker *b = arg;
    sim_disk_latency(b->node, 100 * SIM_US, 50 * SIM_US, 500 * SIM_US);
}

static void empty_disk(void *arg)
{
    sim_disk_capacity(((struct whole_broker *)arg)->node, 0);
}

static void add_size(void *arg, const char *path, uint64_t size)
{
    (void)path;
    *(uint64_t *)arg += size;
}

static void fill_disk(struct world *w, struct whole_broker *b)
{
    uint64_t used = 0;
    sim_disk_list(b->node, add_size, &used);
    b->may_fail = true;
    sim_disk_capacity(b->node, used + prng_between(&w->prng, 0, 1 << 20));
    sim_at(w->sim, sim_now_ns(w->sim) + some_ns(w, 500, 10000), empty_disk, b);
}

static void enough_files(void *arg)
{
    sim_disk_short_files(((struct whole_broker *)arg)->node, 0);
}

/* It must live through that: nothing was lost. */
static void run_out_of_files(struct world *w, struct whole_broker *b)
{
    sim_disk_short_files(b->node, prng_between(&w->prng, 1, 6));
    sim_at(w->sim, sim_now_ns(w->sim) + some_ns(w, 500, 10000), enough_files,
           b);
}

static void fail_disk(struct world *w, struct whole_broker *b)
{
    static const int kinds[] = {SIM_DISK_WRITE, SIM_DISK_SYNC,
                                SIM_DISK_WRITE | SIM_DISK_SYNC, SIM_DISK_NAME};
    int kind = kinds[prng_below(&w->prng, 4)];
    b->may_fail = true;
    sim_disk_fail_nth(b->node, kind, prng_between(&w->prng, 1, 50));
}

/* ---- data directories ---------------------------------------------------- */
static void mend_directory(struct whole_broker *b)
{
    if (b->second_fails) {
        b->second_fails = false;
        sim_disk_break(b->node, false);
    }
    sim_disk_hang(b->node, 0);
    if (b->lacks_disk) { /* it looks again when it starts */
        broker_crash(b, SIM_KILL);
    }
}

static void directory_due(void *arg)
{
    struct whole_broker *b = arg;
    if (b->world->phase == PHASE_CHAOS) { /* else all were mended */
        mend_directory(b);
        broker_restart_later(b, some_ns(b->world, 10, 2000));
    }
}

/* Half of what is on the first shard goes to the other directory. */
static void do_relocate(struct env *env, void *arg)
{
    struct whole_broker *b = arg;
    struct broker_shard *s = broker_shard(b->broker, 0);
    struct shard_partition *sp, *next;
    (void)env;
    HASH_ITER(hh, s->partitions, sp, next)
    {
        struct partition_id id = sp->id;
        if (prng_chance(&b->world->prng, 1, 2)) {
            (void)relocation_request(s, &id, 1 - sp->dir);
        }
    }
}

/* Whoever has nothing there must not notice; a short time costs nobody more
 * than that time. */
static void hang_directory(struct world *w, struct whole_broker *b)
{
    uint64_t ns = some_ns(w, 500, 2 * LIMIT_DISK_HANGS_MS);
    sim_note(w->sim, "b%d: a directory hangs for %d ms", b->at,
             (int)(ns / SIM_MS));
    bool still = sim_now_ns(w->sim) < b->hangs_ns + SIM_S;
    b->hangs_ns = sim_now_ns(w->sim) + ns;
    sim_disk_hang(b->node, b->hangs_ns);
    /* it may be given up, also for a stall that adds to this */
    if (still || ns >= LIMIT_DISK_HANGS_MS / 2 * SIM_MS) {
        b->lacks_disk = true;
        sim_at(w->sim, sim_now_ns(w->sim) + ns, directory_due, b);
    }
}

/* The broker must live through that. */
static bool strike_directory(struct world *w, struct whole_broker *b)
{
    if (!sim_node_up(b->node) || !b->ready || b->stopping || b->second_fails) {
        return false;
    }
    if (prng_chance(&w->prng, 2, 3)) {
        sim_node_call(b->node, 0, do_relocate, b);
        return false; /* no fault */
    }
    if (prng_chance(&w->prng, 1, 2)) {
        hang_directory(w, b);
        return true;
    }
    b->second_fails = b->lacks_disk = true;
    sim_disk_break(b->node, true);
    sim_at(w->sim, sim_now_ns(w->sim) + some_ns(w, 500, 10000), directory_due,
           b);
    return true;
}

/* ---- rot ----------------------------------------------------------------- */
struct rot_choice {
    struct world *w;
    unsigned n; /* files seen that may be taken */
    char path[LIMIT_PATH];
    uint64_t size;
};

/* Each file that may be taken is the one with the same chance. */
static void choose(struct rot_choice *c, const char *path, uint64_t size)
{
    if (size > 0 && prng_below(&c->w->prng, ++c->n) == 0) {
        snprintf(c->path, sizeof c->path, "%s", path);
        c->size = size;
    }
}

static void choose_partitions(void *arg, const char *path, uint64_t size)
{
    if (strstr(path, "/partitions/") != NULL) {
        choose(arg, path, size);
    }
}

static void choose_keyed(void *arg, const char *path, uint64_t size)
{
    char dir[32];
    snprintf(dir, sizeof dir, "/t%d-", KEYED_TOPIC);
    if (strstr(path, "/partitions/") != NULL && strstr(path, dir) != NULL) {
        choose(arg, path, size);
    }
}

static void choose_log(void *arg, const char *path, uint64_t size)
{
    if (strstr(path, "/checkpoint-") != NULL || strstr(path, "/wal-") != NULL) {
        choose(arg, path, size);
    }
}

static bool rot_partitions(struct world *w, struct whole_broker *b)
{
    struct rot_choice c = {.w = w};
    bool keyed = w->plan.keyed.n_partitions > 0 && prng_chance(&w->prng, 1, 2);
    sim_disk_list(b->node, keyed ? choose_keyed : choose_partitions, &c);
    if (c.n == 0) {
        return false;
    }
    if (prng_chance(&w->prng, 1, 2)) { /* once; counted when it is read */
        sim_disk_rot_read(b->node, c.path, prng_between(&w->prng, 1, 5));
        return false;
    }
    uint64_t at = prng_below(&w->prng, c.size);
    unsigned bit = (unsigned)prng_below(&w->prng, 8);
    sim_note(w->sim, "b%d: byte %llu of %s %s", b->at, (unsigned long long)at,
             c.path, bit < 2 ? "is unreadable" : "rots");
    w->result.rot++;
    return bit < 2 ? sim_disk_bad_block(b->node, c.path, at)
                   : sim_disk_flip(b->node, c.path, at, bit);
}

/* Its next start reads one of its own files wrong, once. */
static bool rot_log(struct world *w, struct whole_broker *b)
{
    struct rot_choice c = {.w = w};
    if (!nemesis_crash(w, b)) {
        return false;
    }
    sim_disk_list(b->node, choose_log, &c);
    if (c.n > 0) {
        sim_note(w->sim, "b%d: a read of %s will be wrong", b->at, c.path);
        sim_disk_rot_read(b->node, c.path, prng_between(&w->prng, 1, 3));
        b->doubted = sim_node_starts(b->node) + 1;
    }
    return true;
}

static bool rot(struct world *w)
{
    struct whole_broker *b = &w->brokers[w->plan.rotten];
    return prng_chance(&w->prng, 2, 3) ? rot_partitions(w, b) : rot_log(w, b);
}

bool nemesis_rots(const struct world *w, int broker)
{
    return (w->options.corrupt || w->plan.faults & UINT32_C(1) << FAULT_ROT) &&
           broker == w->plan.rotten;
}

static void jump_clock(struct world *w, struct whole_broker *b)
{
    static const int64_t hours[] = {0, 1, -1, 720, -720, 87600, -87600, 87600};
    const int64_t hour_ms = 3600000;
    if (w->plan.wrong_clock >= 0) {
        uint64_t pick = prng_below(&w->prng, sizeof hours / sizeof *hours);
        clocks_set_wrong(w, hours[pick] * hour_ms);
        return;
    }
    int64_t ms =
        (int64_t)prng_between(&w->prng, 0, 2 * (uint64_t)hour_ms) - hour_ms;
    /* cppcheck-suppress nullPointer ; b is NULL only with a wrong clock */
    sim_node_set_wall_offset_ms(b->node, ms);
    queue_note_clock(w, ms);
}

/* False: it had no effect. */
static bool strike_with(struct world *w, enum fault_kind kind)
{
    struct whole_broker *b = any_broker(w);
    struct sim_node *other = NULL;
    uint64_t now = sim_now_ns(w->sim);
    /* drawn one after the other: compilers choose the order of arguments */
    uint64_t some[3];
    switch (kind) {
        case FAULT_CRASH:
            return !ambush(w) && nemesis_crash(w, b);
        case FAULT_CRASH_ALL:
            return crash_all(w);
        case FAULT_CUT_ONE:
            other = any_node(w);
            sim_net_cut(w->sim, other, b->node);
            return other != b->node;
        case FAULT_CUT_BOTH:
            other = any_node(w);
            sim_net_cut_both(w->sim, other, b->node);
            return other != b->node;
        case FAULT_ISOLATE:
            nemesis_isolate(w, b);
            return true;
        case FAULT_RESET:
            other = any_node(w);
            if (sim_net_connections(w->sim, other, b->node) == 0) {
                return false;
            }
            sim_net_reset(w->sim, other, b->node);
            return true;
        case FAULT_DELAY:
            some[0] = some_ns(w, 0, 30);
            some[1] = some_ns(w, 10, 100);
            sim_net_delay(w->sim, NULL, NULL, some[0], some[1]);
            sim_at(w->sim, now + some_ns(w, 100, 10000), calm_network, w);
            return true;
        case FAULT_PAUSE:
            if (!sim_node_up(b->node)) {
                return false;
            }
            sim_node_pause(b->node, now + some_ns(w, 50, 8000));
            return true;
        case FAULT_STALL:
            sim_disk_stall(b->node, now + some_ns(w, 10, 5000));
            return true;
        case FAULT_SLOW_DISK:
            some[0] = some_ns(w, 1, 20);
            some[1] = some_ns(w, 1, 20);
            some[2] = some_ns(w, 1, 100);
            sim_disk_latency(b->node, some[0], some[1], some[2]);
            sim_at(w->sim, now + some_ns(w, 1000, 20000), calm_disk, b);
            return true;
        case FAULT_DISK_FULL:
            fill_disk(w, b);
            return true;
        case FAULT_DISK_ERROR:
            if (!sim_node_up(b->node)) {
                return false;
            }
            fail_disk(w, b);
            return true;
        case FAULT_CLOCK:
            jump_clock(w, b);
            return true;
        case FAULT_STOP:
            return broker_stop_cleanly(b);
        case FAULT_RESHARD:
            return reshard(w, b);
        case FAULT_ROT:
            return rot(w);
        case FAULT_FILES:
            if (!sim_node_up(b->node) || !b->ready) {
                return false; /* a start says so and ends */
            }
            run_out_of_files(w, b);
            return true;
        case FAULT_DIRECTORY:
            return strike_directory(w, b);
        case FAULT_ROLLBACK:
            return copies_roll_back(w);
        case FAULT_CLONE:
            return copies_clone(w, b);
        case FAULT_HEAL:
            sim_net_heal_all(w->sim);
            return false; /* no fault */
        case FAULT_KINDS:
            return false;
    }
    return false;
}

/* ---- storms -------------------------------------------------------------- */
#define LOAD_AFTER_NS (15 * SIM_S) /* at most, behind the last fault */

static void storm_begin(void *arg);

/* Each storm has its share of the time of chaos; one that took longer makes
 * the next one follow at once. */
static void storm_next(struct world *w)
{
    uint64_t share = w->plan.chaos_ns / (uint64_t)w->plan.n_storms;
    uint64_t now = sim_now_ns(w->sim);
    uint64_t at = w->storm.began_ns + (uint64_t)w->storm.n * share +
                  prng_below(&w->prng, share / 4 + 1);
    if (w->storm.n < w->plan.n_storms) {
        sim_at(w->sim, at > now ? at : now + SIM_S, storm_begin, w);
    }
}

/* Of those that the seed has. */
static enum fault_kind any_fault(struct world *w)
{
    int kinds[FAULT_KINDS];
    uint64_t n = 0;
    for (int k = 0; k < FAULT_KINDS; k++) {
        if (w->plan.faults & UINT32_C(1) << k) {
            kinds[n++] = k;
        }
    }
    return (enum fault_kind)kinds[prng_below(&w->prng, n)];
}

static void strike(void *arg)
{
    struct world *w = arg;
    uint64_t now = sim_now_ns(w->sim);
    if (w->phase != PHASE_CHAOS) {
        return;
    }
    w->storm.struck_ns = now;
    if (w->storm.faults_left == 0) {
        if (w->plan.heals_after) {
            sim_net_heal_all(w->sim);
        }
        w->storm.to_ns = now + LOAD_AFTER_NS;
        storm_next(w);
        return;
    }
    joiner_strike(w);
    enum fault_kind kind = any_fault(w);
    sim_note(w->sim, "fault %d", (int)kind);
    if (strike_with(w, kind)) {
        w->storm.faults_left--;
        w->result.faults++;
    }
    if (prng_chance(&w->prng, 1, 4)) {
        sim_net_heal_all(w->sim);
    }
    sim_at(w->sim, now + some_ns(w, w->plan.fault_ms_min, w->plan.fault_ms_max),
           strike, w);
}

static void storm_begin(void *arg)
{
    struct world *w = arg;
    w->storm.n++;
    w->storm.faults_left = w->plan.storm_faults;
    w->storm.to_ns = UINT64_MAX;
    strike(w);
}

bool nemesis_load(const struct world *w)
{
    uint64_t share =
        w->plan.n_records * (uint64_t)w->storm.n / (uint64_t)w->plan.n_storms;
    return w->phase == PHASE_CHAOS && sim_now_ns(w->sim) < w->storm.to_ns &&
           w->storm.n_records < share;
}

/* Longer than any fault lasts, a broker that comes back included. */
#define CALM_AFTER_NS (45 * SIM_S)

bool nemesis_calm(struct world *w)
{
    if (w->phase == PHASE_CHAOS && w->storm.n > 0 &&
        (w->storm.faults_left > 0 || !w->plan.heals_after ||
         sim_now_ns(w->sim) < w->storm.struck_ns + CALM_AFTER_NS)) {
        return false;
    }
    for (int i = 0; i < w->plan.n_brokers; i++) {
        if (w->brokers[i].may_fail || w->brokers[i].lacks_disk ||
            nemesis_rots(w, i)) {
            return false;
        }
    }
    return w->phase != PHASE_LIVENESS && brokers_ready(w);
}

void nemesis_start(struct world *w)
{
    w->storm.began_ns = sim_now_ns(w->sim);
    clocks_start(w);
    storm_next(w);
}

/* A broker cannot tell a file without a readable block from an outage of its
 * disk. It keeps the replica offline until it starts again. */
static void end_file_outage(void *broker, const char *path, uint64_t size)
{
    struct whole_broker *b = broker;
    (void)size;
    b->lacks_disk |= sim_disk_end_file_outage(b->node, path);
}

/* From here on everything works. */
void nemesis_heal(struct world *w)
{
    sim_note(w->sim, "healing");
    sim_net_heal_all(w->sim);
    calm_network(w);
    for (int i = 0; i < w->plan.n_brokers; i++) {
        struct whole_broker *b = &w->brokers[i];
        sim_disk_fail_nth(b->node, 15, 0);
        sim_disk_rot_end(b->node);
        sim_disk_short_files(b->node, 0);
        sim_disk_capacity(b->node, 0);
        calm_disk(b);
        sim_node_set_wall_offset_ms(b->node, 0);
        /* an error that was planted may have cost it that directory */
        b->lacks_disk = b->lacks_disk || (w->plan.spread && b->may_fail);
        sim_disk_list(b->node, end_file_outage, b);
        mend_directory(b);
        broker_release(b);
    }
}
