/* The write-ahead log alone: entries, truncations, terms and votes, creations
 * and deletions of some groups, files begun, recycled and logged again, beside
 * wal_model. */
#include <check.h>

#include "jepsen/support/random.h"
#include "tests/unit/support/crash/crash_points.h"
#include "tests/unit/support/crash/wal_model.h"

static struct model m;

static void open_whole(void)
{
    enum err e = model_open(&m);
    if (e != ERR_OK) {
        sim_fail(m.sim, "cannot open: %s", err_text(e));
    }
}

static void work(int rounds)
{
    for (int k = 0; k < rounds; k++) {
        model_work(&m);
        model_run_us(
            &m, prng_below(&m.prng, 8) == 0 ? 6000 : prng_below(&m.prng, 600));
    }
}

static void run(uint64_t seed)
{
    static const enum sim_crash how[] = {SIM_KILL, SIM_DROP_ALL, SIM_KEEP_ALL,
                                         SIM_RANDOM, SIM_TORN};
    model_begin(&m, seed);
    m.options.bypass_bytes = seed % 2 == 0 ? 2 * ENV_BLOCK_SIZE : 0;
    crash_points_watch(m.node);
    open_whole();
    for (int round = 0; round < 40 && !crash_points_done(); round++) {
        for (int k = 0; k < MODEL_GROUPS; k++) {
            m.stuck[k] = prng_below(&m.prng, 8) == 0;
        }
        for (int k = 0; k < 20 && !crash_points_done(); k++) {
            work(2);
        }
        /* The story goes on from states after crashes too. */
        model_crash(&m, how[prng_below(&m.prng, 5)]);
        open_whole();
    }
    model_end(&m);
}

/* Little traffic, so that erasure changes the files and not the load. */
static void run_erased(uint64_t seed)
{
    struct wal_stats stats;
    model_begin(&m, seed);
    m.options.bypass_bytes = seed % 2 == 0 ? 2 * ENV_BLOCK_SIZE : 0;
    m.options.erase_ms = 20;
    open_whole();
    work(20);
    crash_points_watch(m.node);
    for (int round = 0; round < 10 && !crash_points_done(); round++) {
        m.stuck[round % MODEL_GROUPS] = prng_below(&m.prng, 2) == 0;
        model_run_us(&m, 60000);
        wal_stats(m.wal, &stats);
        ck_assert_uint_gt(stats.bytes_erased, 0);
        if (round % 3 == 2) {
            model_crash(&m, SIM_TORN);
            open_whole();
        }
        work(2);
    }
    model_end(&m);
}

/* What was recovered is durable at once, and the log goes on. */
static void judge(void)
{
    m.wal = NULL;
    sim_node_restart(m.node);
    open_whole();
    model_crash(&m, SIM_DROP_ALL);
    open_whole();
    work(3);
    model_crash(&m, SIM_TORN);
    open_whole();
}

static uint64_t promised(void)
{
    return m.durable * 31 + m.seq;
}

const struct crash_load crash_load_log = {"log", run, judge, promised};
const struct crash_load crash_load_erased = {"erased", run_erased, judge,
                                             promised};
