/* The pure parts of the fitness model: the judge, the back-off, the meters and
 * the report's encoding. Broker i has the node id i + 1. */
#include <string.h>

#include "broker/peers/fitness/fitness_judge.h"
#include "broker/peers/fitness/fitness_meter.h"
#include "broker/peers/fitness/fitness_waits.h"
#include "jepsen/support/random.h"
#include "tests/unit/support/runner/test.h"

#define BROKERS_MAX 7

static struct fitness_report reports[BROKERS_MAX];
static struct fitness_cluster cluster;
static struct fitness verdicts[BROKERS_MAX];

static void healthy(int n)
{
    cluster = (struct fitness_cluster){.n = n};
    for (int a = 0; a < n; a++) {
        cluster.brokers[a] =
            (struct fitness_broker){.node = a + 1, .report = &reports[a]};
        reports[a] = (struct fitness_report){
            .disk = {.best_ms = 1, .typical_ms = 2}, .n = n};
        for (int b = 0; b < n; b++) {
            reports[a].entries[b] = (struct fitness_entry){
                .node = b + 1,
                .link = a == b ? QUALITY_UNKNOWN : QUALITY_WORKS};
        }
    }
}

static void latency(int x, uint32_t ms)
{
    reports[x].disk.best_ms = reports[x].disk.typical_ms = ms;
}

static void stall(int x, uint32_t ms)
{
    reports[x].disk.pending_ms = reports[x].disk.peak_ms = ms;
}

static void cut(int a, int b, enum link_quality how)
{
    reports[a].entries[b].link = reports[b].entries[a].link = how;
}

/* The verdict of broker `self`, one letter for each broker: the cause, in upper
 * case if the broker is demoted. Broker `self` gets no reports over broken
 * links. */
static const char *judge(int self)
{
    static char letters[BROKERS_MAX + 1];
    enum fitness_cause found[BROKERS_MAX];
    struct fitness_cluster c = cluster;
    c.self = self;
    for (int i = 0; i < c.n; i++) {
        if (i != self && reports[self].entries[i].link >= QUALITY_STUCK) {
            c.brokers[i].report = NULL;
        }
    }
    fitness_find(&c, found);
    for (int i = 0; i < c.n; i++) {
        reports[self].entries[i].cause = found[i];
    }
    fitness_decide(&c, true, verdicts);
    memset(letters, 0, sizeof letters);
    for (int i = 0; i < c.n; i++) {
        letters[i] = (verdicts[i].demoted ? "!CUYRDLPIS"
                                          : ".cuyrdlpis")[verdicts[i].cause];
    }
    return letters;
}

TEST_CASE("fitness", .timeout = 300);

TEST(test_fitness__a_disk_is_compared_with_its_peers)
{
    healthy(3);
    latency(1, 40);
    ck_assert_str_eq(judge(0), "...");
    latency(1, 200);
    ck_assert_str_eq(judge(0), ".D.");
    ck_assert(!verdicts[1].out_of_service);
    latency(2, 100);
    ck_assert_str_eq(judge(0), "...");
    latency(0, 0); /* a disk is not judged slow against idle peers */
    latency(2, 0);
    ck_assert_str_eq(judge(0), "...");
    stall(1, 2000);
    ck_assert_str_eq(judge(0), ".S.");
    ck_assert(verdicts[1].out_of_service);
    /* A second disk has just stalled too, as on shared storage, so no broker is
     * blamed. */
    reports[2].disk.peak_ms = 1500;
    ck_assert_str_eq(judge(0), "...");
}

TEST(test_fitness__a_disk_that_completes_more_writes_is_busy)
{
    healthy(3);
    latency(0, 200);
    reports[0].load.disk_writes_per_s = 100; /* too few for a healthy disk */
    ck_assert_str_eq(judge(1), "D..");
    reports[0].load.disk_writes_per_s = 1000;
    ck_assert_str_eq(judge(1), "...");
    for (int i = 1; i < 3; i++) { /* the others do the same work faster */
        reports[i].load.disk_writes_per_s = 1000;
    }
    ck_assert_str_eq(judge(1), "D..");
    reports[0].load.disk_writes_per_s = 3000;
    stall(0, 2000);
    ck_assert_str_eq(judge(1), "S..");
}

/* ---- the waits of broker 0's requests ------------------------------------ */
static struct wait_judge waits;
static struct wait_input input;
static uint64_t waits_now_ms;

static void begin_waits(void)
{
    healthy(3);
    waits = (struct wait_judge){0};
    input = (struct wait_input){0};
}

/* For `seconds`, *ms is the age of one wait after another, each of `each_ms`.
 * Returns the verdicts of broker 1. */
static const char *wait_for(uint32_t *ms, uint32_t each_ms, int seconds)
{
    for (uint32_t t = 0; t < 1000u * (uint32_t)seconds; t += FITNESS_TICK_MS) {
        *ms = t % each_ms;
        waits_now_ms += FITNESS_TICK_MS;
        wait_judge_tick(&waits, &cluster, &input, 2, waits_now_ms,
                        &reports[0].waits);
    }
    *ms = 0;
    return judge(1);
}

TEST(test_fitness__many_writes_explain_the_waits_for_them)
{
    struct wait_sample *s = &input.requests.broker;
    begin_waits();
    healthy(6);
    s->cause = WAIT_WAL_WRITE;
    input.disk_writes_per_s = 1000;
    ck_assert_str_eq(wait_for(&s->ms, 3000, 20), "......");
    s->cause = WAIT_REPLICATION;
    input.disk_writes_per_s = 0;
    for (int i = 1; i <= 2; i++) {
        reports[i].load.disk_writes_per_s = 1000;
        reports[i].disk.peak_ms = 1000;
    }
    ck_assert_str_eq(wait_for(&s->ms, 3000, 20), "......");
    s->cause = WAIT_EVENT_LOOP;
    input.disk_writes_per_s = 2000;
    ck_assert_str_eq(wait_for(&s->ms, 3000, 3), "R.....");
}

TEST(test_fitness__all_blame_the_same_end_of_a_link, 0, 3)
{
    healthy(3);
    cut(0, 1, QUALITY_SILENT);
    ck_assert_str_eq(judge(_i), ".L.");
    ck_assert(verdicts[0].partly_connected && !verdicts[2].partly_connected);
    healthy(3);
    cut(0, 1, QUALITY_STUCK);
    cluster.brokers[2].report = NULL;
    /* Broker 0 has too few reports to blame any broker. */
    ck_assert_str_eq(judge(0), "...");
    healthy(3);
    cut(0, 1, QUALITY_SILENT);
    reports[0].entries[2].lossy_seconds = 5;
    /* Broker 0 sees broker 1 as unstable because of broker 0's own packet
     * loss. */
    reports[0].entries[1].unstable = true;
    ck_assert_str_eq(judge(2), "P..");
    healthy(3);
    cut(0, 1, QUALITY_SILENT);
    latency(0, 200);
    judge(2);
    for (int i = 0; i < 3; i++) { /* the blame does not oscillate */
        ck_assert_str_eq(judge(2 - i % 2), "D..");
    }
    healthy(5);
    cut(0, 3, QUALITY_REFUSED);
    cut(0, 4, QUALITY_STUCK);
    ck_assert_str_eq(judge(_i + 2), "L....");
}

TEST(test_fitness__a_finding_reaches_the_far_end_of_a_cut)
{
    healthy(3);
    cut(0, 1, QUALITY_SILENT);
    stall(0, 3000);
    ck_assert_str_eq(judge(2), "S..");
    ck_assert_str_eq(judge(1), "S..");
}

TEST(test_fitness__a_dead_broker_is_no_broken_link)
{
    healthy(3);
    cut(0, 1, QUALITY_SILENT);
    cut(0, 2, QUALITY_SILENT);
    ck_assert_str_eq(judge(1), "...");
    ck_assert_str_eq(judge(0), "I..");
    /* Broker 0 is back, and has reconnected to one peer. */
    cut(0, 2, QUALITY_UNKNOWN);
    ck_assert_str_eq(judge(0), "...");
    ck_assert_str_eq(judge(2), "...");
    cut(0, 1, QUALITY_REFUSED); /* broker 0 is the only survivor */
    cut(0, 2, QUALITY_REFUSED);
    ck_assert_str_eq(judge(0), "...");
}

TEST(test_fitness__loss_must_single_out_a_broker)
{
    healthy(3);
    reports[1].entries[0].lossy_seconds = 9;
    ck_assert_str_eq(judge(0), "...");
    reports[0].entries[2].lossy_seconds = 9;
    ck_assert_str_eq(judge(0), "P..");
    reports[1].entries[2].lossy_seconds = 5;
    ck_assert_str_eq(judge(0), "...");
}

TEST(test_fitness__links_to_lossy_brokers_are_blamed_on_them)
{
    healthy(5);
    for (int lossy = 0; lossy < 2; lossy++) {
        reports[3].entries[lossy].cause = FITNESS_PACKET_LOSS;
        cut(lossy, 4, QUALITY_STUCK);
    }
    ck_assert_str_eq(judge(2), "PP...");
}

TEST(test_fitness__the_worst_minority_is_demoted)
{
    healthy(3);
    reports[0].entries[2].unstable = true;
    ck_assert_str_eq(judge(0), "...");
    reports[1].entries[2].unstable = true;
    ck_assert_str_eq(judge(0), "..U");
    stall(1, 2000);
    ck_assert_str_eq(judge(0), ".Su");
    fitness_decide(&cluster, false, verdicts);
    ck_assert_int_eq(verdicts[1].cause, FITNESS_DISK_STALLED);
    ck_assert(!verdicts[1].demoted && !verdicts[1].out_of_service);
}

TEST(test_fitness__no_reports_demote_half_of_the_brokers)
{
    struct prng rng;
    prng_seed(&rng, 1);
    for (int round = 0; round < 5000; round++) {
        int n = 1 + round % BROKERS_MAX, demoted = 0;
        healthy(n);
        for (int i = 0; i < n * n; i++) {
            struct fitness_entry *e = &reports[i / n].entries[i % n];
            e->link = (enum link_quality)prng_below(&rng, QUALITY_COUNT);
            e->cause = (enum fitness_cause)prng_below(&rng, FITNESS_CAUSES);
            e->recovering = prng_chance(&rng, 1, 2);
        }
        judge(0);
        for (int i = 0; i < n; i++) {
            demoted += verdicts[i].demoted;
        }
        ck_assert_int_lt(demoted, n - demoted);
    }
}

/* Reports a slow disk once, and returns for how many seconds the backoff keeps
 * that finding. */
static int hold(struct fitness_backoff *b, uint64_t *now_ms)
{
    int seconds = 0;
    fitness_backoff_step(b, FITNESS_DISK_SLOW, *now_ms);
    for (; b->cause != FITNESS_OK; seconds++) {
        *now_ms += 1000;
        fitness_backoff_step(b, FITNESS_OK, *now_ms);
    }
    return seconds;
}

TEST(test_fitness__the_backoff_grows_and_is_reset)
{
    static const int expected[] = {10, 20, 40, 80, 160, 320, 320};
    struct fitness_backoff b = {0};
    uint64_t now_ms = 1;
    for (size_t i = 0; i < sizeof expected / sizeof *expected; i++) {
        ck_assert_int_eq(hold(&b, &now_ms), expected[i]);
    }
    now_ms += 600000;
    ck_assert_int_eq(hold(&b, &now_ms), 10);
    fitness_backoff_step(&b, FITNESS_LINK_DOWN, now_ms + 4000);
    ck_assert_int_eq(b.cause, FITNESS_OK);
    fitness_backoff_step(&b, FITNESS_LINK_DOWN, now_ms + 4500);
    ck_assert_int_eq(b.cause, FITNESS_LINK_DOWN);
}

/* One write of `ms` in each tick; 0: the write does not complete. */
static void write_for(struct disk_meter *m, int seconds, uint64_t ms)
{
    for (int i = 0; i < 10 * seconds; i++) {
        struct wal_sample s = {m->previous.writes + (ms > 0),
                               m->previous.write_ns + ms * 1000000, true};
        disk_meter_tick(m, &s);
    }
}

TEST(test_fitness__a_disk_is_slow_only_without_a_fast_second)
{
    struct disk_meter m = {0};
    write_for(&m, 1, 1);
    write_for(&m, 4, 90);
    ck_assert(m.timing.best_ms <= 2 && m.timing.typical_ms >= 90);
    write_for(&m, 1, 90);
    ck_assert(m.timing.best_ms >= 90 && m.timing.pending_ms == 0);
    write_for(&m, 3, 0);
    ck_assert_uint_eq(m.timing.pending_ms, 3000);
    write_for(&m, 1, 1);
    ck_assert(m.timing.pending_ms == 0 && m.timing.peak_ms == 2000);
}

/* Simulates a link on which packet loss delays every ping by `delay_ms`, and
 * returns the link's rating. */
static struct fitness_entry run_link(struct link_meter *m, int seconds,
                                     uint32_t delay_ms, uint64_t bytes)
{
    struct fitness_entry e = {0};
    link_meter_set_up(m, true);
    for (int i = 0; i < 10 * seconds; i++) {
        struct link_sample s = {
            .lag_ms = delay_ms, .loss_ms = delay_ms, .bytes = bytes};
        link_meter_add(m, &s);
        link_meter_tick(m, true, &e);
    }
    return e;
}

TEST(test_fitness__loss_on_a_saturated_link_is_ignored)
{
    struct link_meter m = {0};
    ck_assert_int_eq(run_link(&m, 1, 1600, 0).link, QUALITY_UNKNOWN);
    ck_assert_int_eq(run_link(&m, 12, 200, 1000).lossy_seconds, 10);
    ck_assert_int_eq(run_link(&m, 12, 200, 1 << 20).lossy_seconds, 0);
    ck_assert_int_eq(run_link(&m, 1, 1600, 0).link, QUALITY_STUCK);
    ck_assert_int_eq(run_link(&m, 3, 0, 0).link, QUALITY_WORKS);
}

static bool fails_after(struct link_meter *m, int seconds, bool led,
                        bool majority)
{
    struct fitness_entry e;
    run_link(m, seconds, 0, 0);
    link_meter_set_up(m, false);
    if (led) {
        link_meter_lost_leader(m);
    }
    link_meter_tick(m, majority, &e);
    return run_link(m, 1, 0, 0).unstable;
}

TEST(test_fitness__only_repeated_unclean_failures_count)
{
    struct link_meter m = {0};
    ck_assert(!fails_after(&m, 5, true, true));
    ck_assert(!fails_after(&m, 5, false, true)); /* a clean restart */
    /* A peer's failure does not count while we see no majority, because our own
     * network may be at fault. */
    ck_assert(!fails_after(&m, 5, true, false));
    ck_assert(!fails_after(&m, 60, true, true));
    ck_assert(fails_after(&m, 20, true, true));
    /* The peer led nothing, but its failure counts because it is already
     * unstable. */
    ck_assert(fails_after(&m, 20, false, true));
    ck_assert(!run_link(&m, 40, 0, 0).unstable);
}

TEST(test_fitness__reports_are_validated)
{
    struct buffer b = {0}, again = {0};
    struct fitness_report out;
    healthy(3);
    stall(0, 7);
    reports[0].entries[2] = (struct fitness_entry){
        3, QUALITY_STUCK, 4, true, FITNESS_ISOLATED, true, 900};
    reports[0].waits = (struct wait_report){
        true, 1, 2, 3, {4, 5}, FITNESS_DIRECTORY_SLOW, true, WAIT_DISK_READ, 6};
    reports[0].load = (struct load_report){7, true, 8, 9, true};
    fitness_report_encode(&reports[0], 5, &b);
    size_t needed = 20 + 3 * 9, older = needed + 2 + 5; /* of release 0.4.0 */
    for (size_t size = 0; size <= b.size; size++) {
        struct reader r = codec_reader(b.data, size);
        bool ok = fitness_report_decode(&r, &out);
        ck_assert(ok == (size == older || size == b.size - 14 /* of 0.5.0 */ ||
                         size == b.size - 9 /* of 0.6.0 */ || size == b.size));
        ck_assert(!ok || out.waits.known == (size > older));
        ck_assert(!ok || out.load.demotion_is_futile == (size >= b.size - 9));
        ck_assert(!ok ||
                  out.load.disk_writes_per_s == (size == b.size ? 8 : 0));
        ck_assert(!ok || out.load.is_overloaded == (size == b.size));
    }
    fitness_report_encode(&out, 5, &again);
    ck_assert_mem_eq(b.data, again.data, b.size);
    /* The number of release 0.4.0, and the first one that it rejects. */
    ck_assert_int_eq(b.data[needed - 2], 5);
    b.data[needed - 2] = 7;
    struct reader r = codec_reader(b.data, b.size);
    ck_assert(!fitness_report_decode(&r, &out));
    buffer_free(&b);
    buffer_free(&again);
}

TEST(test_fitness__an_earlier_stall_excuses_no_later_one)
{
    struct disk_meter m = {0};
    write_for(&m, 40, 0);
    write_for(&m, 2, 1);
    healthy(3);
    reports[0].disk = m.timing;
    stall(1, 2000);
    ck_assert_str_eq(judge(2), ".S.");
}

/* One tick of a broker with one shard, which sends `sample` unless it is
 * NULL. */
static void shard_tick(struct shard_input *shard,
                       const struct wait_input *sample)
{
    struct wait_input sum = {0};
    if (sample != NULL) {
        shard_input_put(shard, sample);
    }
    shard_input_take(shard, &sum);
    waits_now_ms += FITNESS_TICK_MS;
    wait_judge_tick(&waits, &cluster, &sum, 2, waits_now_ms, &reports[0].waits);
}

TEST(test_fitness__a_directory_that_blocks_followers_is_slow, 0, 2)
{
    struct shard_input shard = {0};
    begin_waits();
    for (uint32_t t = 0; t < 4000; t += FITNESS_TICK_MS) {
        input.flushes[1] =
            (struct flush_sample){.ms = t, .blocks_appends = _i == 1};
        shard_tick(&shard, &input);
    }
    ck_assert_str_eq(judge(1), _i == 1 ? "Y.." : "...");
}

TEST(test_fitness__a_stall_lasts_while_writes_stay_very_slow, 0, 3)
{
    healthy(3);
    reports[1].entries[0].cause = reports[2].entries[0].cause =
        FITNESS_DISK_STALLED;
    reports[2].entries[0].recovering = true;
    reports[0].disk.peak_ms = _i == 0 ? 200 : 1500;
    if (_i == 2) { /* slow everywhere */
        reports[1].disk.peak_ms = reports[2].disk.peak_ms = 1000;
    }
    judge(1);
    ck_assert(verdicts[0].cause == FITNESS_DISK_STALLED && verdicts[0].demoted);
    ck_assert(verdicts[0].out_of_service == (_i == 1));
}

/* Otherwise every change of the metadata would wait for that disk. */
TEST(test_fitness__a_very_slow_disk_is_out_of_service, 0, 2)
{
    begin_waits();
    latency(0, _i == 0 ? 200 : 1000);
    ck_assert_str_eq(wait_for(&input.requests.broker.ms, 1, 1), "D..");
    ck_assert(verdicts[0].out_of_service == (_i == 1));
}

TEST(test_fitness__waits_demote_whatever_their_cause, 0, 2)
{
    uint32_t *ms = &input.requests.broker.ms;
    begin_waits();
    ck_assert_str_eq(wait_for(ms, 400, 20), "...");
    ck_assert_str_eq(wait_for(ms, 2000, 2), "...");
    ck_assert_str_eq(wait_for(ms, 1, 5), "...");
    ck_assert_str_eq(wait_for(ms, _i == 0 ? 700 : 60000, 4), "R..");
    ck_assert(verdicts[0].out_of_service);
    latency(0, 200); /* a known cause only explains the verdict */
    ck_assert_str_eq(judge(1), "D..");
    ck_assert(verdicts[0].out_of_service);
    healthy(3);
    ck_assert_str_eq(wait_for(ms, 1, 4), "R..");
    ck_assert(verdicts[0].recovering && reports[0].waits.peak_ms == 0);
    ck_assert_str_eq(wait_for(ms, 1, 10), "...");
}

TEST(test_fitness__background_work_prolongs_a_fault_but_begins_none, 0, 2)
{
    uint32_t *work =
        _i == 0 ? &input.flushes[0].ms : &reports[1].entries[0].delay_ms;
    begin_waits();
    reports[0].entries[2].delay_ms = _i == 0 ? 0 : 3000;
    ck_assert_str_eq(wait_for(work, 3000, 20), "...");
    ck_assert_str_eq(wait_for(&input.requests.broker.ms, 60000, 3), "R..");
    ck_assert_str_eq(wait_for(work, 3000, 60), "R..");
    ck_assert(!verdicts[0].recovering);
}

TEST(test_fitness__a_slow_directory_leaves_its_broker_in_service)
{
    begin_waits();
    input.requests.directories[1].cause = WAIT_DISK_READ;
    ck_assert_str_eq(wait_for(&input.requests.directories[1].ms, 60000, 3),
                     "Y..");
    ck_assert(verdicts[0].directories == 2 && !verdicts[0].out_of_service);
    ck_assert_int_eq(verdicts[0].waits_for, WAIT_DISK_READ);
}

TEST(test_fitness__waits_that_load_or_peers_explain_demote_nobody)
{
    uint32_t *ms = &input.requests.broker.ms;
    begin_waits();
    reports[1].waits.peak_ms = 800; /* slow everywhere */
    ck_assert_str_eq(wait_for(ms, 3000, 20), "...");
    begin_waits();
    input.requests.directories[0].bytes = 1 << 20; /* many backlog consumers */
    ck_assert_str_eq(wait_for(&input.requests.directories[0].ms, 3000, 20),
                     "...");
    begin_waits();
    for (int i = 0; i < 3; i++) { /* the process was paused */
        input.requests.broker.ms = 60000;
        wait_judge_tick(&waits, &cluster, &input, 2, waits_now_ms,
                        &reports[0].waits);
    }
    ck_assert_str_eq(judge(1), "...");
    input.requests.broker.bytes = 200 << 10; /* a hot partition */
    ck_assert_str_eq(wait_for(ms, 3000, 20), "...");
    reports[1].waits.per_s[WRITE_KIB] = 5000;
    reports[2].waits.per_s[WRITE_KIB] = 5000;
    ck_assert_str_eq(wait_for(ms, 3000, 2), "R..");
}

TEST(test_fitness__slow_requests_outrank_the_other_end_of_their_link)
{
    begin_waits();
    reports[2].entries[1].cause = FITNESS_LINK_DOWN;
    ck_assert_str_eq(wait_for(&input.requests.broker.ms, 60000, 3), "Rl.");
}

TEST(test_fitness__brokers_are_not_compared_with_dedicated_controllers)
{
    healthy(6);
    for (int i = 0; i < 3; i++) {
        cluster.brokers[3 + i].controller_only = true;
        latency(i, 200);
        stall(i, 3000);
    }
    ck_assert_str_eq(judge(0), "......");
    stall(1, 20000);
    latency(2, 1000);
    ck_assert_str_eq(judge(0), ".Sd...");
}

TEST(test_fitness__a_slow_directory_cancels_no_other_demotion, 0, 3)
{
    begin_waits();
    wait_for(&input.requests.directories[1].ms, 60000, 3);
    ck_assert_int_eq(verdicts[0].effect, DEMOTION_DIRECTORY);
    if (_i == 0) {
        cluster.brokers[0].has_wrong_clock = true;
    } else {
        reports[2].entries[0].cause =
            _i == 1 ? FITNESS_UNSTABLE : FITNESS_DISK_STALLED;
        reports[2].entries[0].recovering = _i == 2;
    }
    ck_assert_str_eq(judge(1), "Y..");
    ck_assert(verdicts[0].effect >= DEMOTION_TRANSFER &&
              verdicts[0].directories == 2);
}

TEST(test_fitness__a_peers_hung_directory_excuses_no_slow_link)
{
    uint32_t *ms = &input.requests.broker.ms;
    begin_waits();
    input.flushes[1].ms = 60000;
    wait_for(&input.requests.directories[1].ms, 60000, 30);
    struct wait_report hung = reports[0].waits;
    begin_waits();
    reports[1].waits = hung;
    /* Broker 0 may be waiting for that directory. */
    ck_assert_str_eq(wait_for(ms, 3000, 20), ".Y.");
    reports[0].entries[1].delay_ms = reports[0].entries[2].delay_ms = 2000;
    reports[2].waits.peak_ms = reports[2].waits.broker_peak_ms = 800;
    ck_assert_str_eq(wait_for(ms, 3000, 20), ".Y."); /* all links are slow */
    reports[2].waits = (struct wait_report){0};
    ck_assert_str_eq(wait_for(ms, 3000, 3), "Ry.");
    ck_assert_str_eq(wait_for(ms, 1, 30), "Ry.");
    ck_assert(!verdicts[0].recovering);
}

TEST(test_fitness__load_excuses_no_wait_without_progress, 0, 2)
{
    struct wait_sample *s =
        _i == 0 ? &input.requests.broker : &input.requests.directories[0];
    begin_waits();
    s->bytes = 1 << 20;
    s->stuck_ms = 1000;
    ck_assert_str_eq(wait_for(&s->ms, 60000, 30), "...");
    s->stuck_ms = 60000;
    ck_assert_str_eq(wait_for(&s->ms, 60000, 9), "...");
    ck_assert_str_eq(wait_for(&s->ms, 60000, 11), _i == 0 ? "R.." : "Y..");
}

TEST(test_fitness__many_small_batches_are_load)
{
    uint32_t *ms = &input.requests.broker.ms;
    begin_waits();
    input.requests.broker.batches = 200;
    reports[1].waits.per_s[WRITE_KIB] = 5000;
    reports[2].waits.per_s[WRITE_KIB] = 5000;
    ck_assert_str_eq(wait_for(ms, 700, 20), "...");
    reports[1].waits.per_s[WRITE_BATCHES] = 5000;
    reports[2].waits.per_s[WRITE_BATCHES] = 5000;
    ck_assert_str_eq(wait_for(ms, 700, 2), "R..");
}

/* Producers wait for `ms` while directory 1 flushes `mib`. */
static const char *flush_for(uint32_t ms, uint64_t mib,
                             uint64_t previous_mib_per_s)
{
    struct shard_input shard = {0};
    for (uint32_t t = 0; t < ms; t += FITNESS_TICK_MS) {
        input.requests.directories[1].ms = t;
        input.flushes[1] = (struct flush_sample){
            .ms = t,
            .bytes = mib << 20,
            .previous_bytes_per_ms = (previous_mib_per_s << 20) / 1000};
        shard_tick(&shard, &input);
    }
    return judge(1);
}

TEST(test_fitness__a_directory_that_flushes_much_is_busy)
{
    begin_waits();
    healthy(7);
    reports[1].waits.peak_ms = reports[2].waits.peak_ms = 12000; /* followers */
    for (int i = 0; i < 3; i++) {
        ck_assert_str_eq(flush_for(12000, 240, 20), ".......");
    }
    begin_waits();
    ck_assert_str_eq(flush_for(3000, 6, 2), "Y.."); /* slow */
    begin_waits();
    ck_assert_str_eq(flush_for(3000, 20, 200), "Y.."); /* hung under load */
}

static const char *silent_for(struct shard_input *shard, int seconds)
{
    for (int t = 0; t < 1000 * seconds; t += FITNESS_TICK_MS) {
        shard_tick(shard, NULL);
    }
    return judge(1);
}

TEST(test_fitness__a_blocked_shard_is_a_wait)
{
    struct shard_input shard = {0};
    begin_waits();
    ck_assert_str_eq(silent_for(&shard, 20), "..."); /* it is still starting */
    for (int i = 0; i < 10; i++) {                   /* it is short of CPU */
        shard_tick(&shard, &input);
        ck_assert_str_eq(silent_for(&shard, 2), "...");
    }
    ck_assert_str_eq(silent_for(&shard, 3), "R..");
    ck_assert_int_eq(verdicts[0].waits_for, WAIT_EVENT_LOOP);
}

TEST(test_fitness__a_disk_that_delivers_more_is_busy, 0, 2)
{
    healthy(6);
    for (int i = 0; i < 3; i++) { /* one topic's replicas */
        latency(i, _i == 0 ? 200 : 1000);
        reports[i].load.disk_kib_per_s = 20000;
    }
    ck_assert_str_eq(judge(5), "......");
    for (int i = 3; i < 6; i++) { /* the others do the same work faster */
        reports[i].load.disk_kib_per_s = 20000;
    }
    ck_assert_str_eq(judge(5), "dDD...");
    healthy(3);
    latency(0, 200);
    reports[0].load.disk_kib_per_s = 1000; /* too little for a healthy disk */
    ck_assert_str_eq(judge(1), "D..");
    reports[0].load.demotion_is_futile = true;
    ck_assert_str_eq(judge(1), "...");
    reports[0].load.disk_kib_per_s = 20000;
    stall(0, 2000); /* nothing excuses a stall */
    ck_assert_str_eq(judge(1), "S..");
}

TEST(test_fitness__a_disk_that_keeps_up_with_overloaded_peers_is_busy)
{
    healthy(3);
    latency(0, 600);
    for (int i = 0; i < 3; i++) {
        reports[i].load.written_kib_per_s = 40000;
    }
    reports[0].load.is_overloaded = true; /* its own fault can cause that */
    ck_assert_str_eq(judge(1), "D..");
    reports[1].load.is_overloaded = true;
    ck_assert_str_eq(judge(1), "...");
    reports[0].load.written_kib_per_s = 15000;
    ck_assert_str_eq(judge(1), "D..");
}

TEST(test_fitness__slow_writes_under_load_are_forgotten_with_the_load)
{
    struct disk_meter m = {0};
    write_for(&m, 5, 90);
    disk_meter_note_load(&m);
    ck_assert_uint_ge(m.timing.best_ms, 90);
    struct wal_sample idle = {m.previous.writes, m.previous.write_ns, false};
    for (int i = 0; i < 10; i++) {
        disk_meter_tick(&m, &idle);
    }
    ck_assert_uint_ge(m.timing.best_ms, 90);
    disk_meter_note_load(&m);
    ck_assert_uint_eq(m.timing.best_ms, 0);
}

TEST(test_fitness__busy_disks_explain_the_waits_for_them)
{
    struct wait_sample *s = &input.requests.broker;
    begin_waits();
    healthy(6);
    s->cause = WAIT_WAL_WRITE;
    input.disk_kib_per_s = 10000;
    ck_assert_str_eq(wait_for(&s->ms, 3000, 20), "......");
    s->cause = WAIT_REPLICATION;
    input.disk_kib_per_s = 0;
    for (int i = 1; i <= 2; i++) {
        reports[i].load.disk_kib_per_s = 10000;
        reports[i].disk.peak_ms = 1000;
    }
    ck_assert_str_eq(wait_for(&s->ms, 3000, 20), "......");
    s->cause = WAIT_EVENT_LOOP;
    input.disk_kib_per_s = 10000;
    ck_assert_str_eq(wait_for(&s->ms, 3000, 3), "R.....");
}

TEST(test_fitness__holding_producers_back_is_a_wait_but_no_fault)
{
    begin_waits();
    ck_assert_str_eq(wait_for(&input.held_ms, 4000, 8), "...");
    ck_assert_uint_ge(reports[0].waits.peak_ms, 3000);
}

/* Broker 0 is demoted for `cause`, and broker 1 has the same trouble after
 * `later_ms`. */
static bool is_futile(struct fitness_outcome *o, enum fitness_cause cause,
                      bool recovers, uint64_t later_ms)
{
    struct fitness v[3] = {{.cause = cause, .demoted = true}};
    *o = (struct fitness_outcome){0};
    ck_assert(!fitness_outcome_step(o, v, 3, 0, 1000));
    v[0].recovering = recovers;
    ck_assert(!fitness_outcome_step(o, v, 3, 0, 2000));
    v[1].cause = cause;
    return fitness_outcome_step(o, v, 3, 0, 1000 + later_ms);
}

TEST(test_fitness__a_demotion_that_moves_the_trouble_is_futile)
{
    struct fitness_outcome o;
    struct fitness fit[3] = {0};
    ck_assert(!is_futile(&o, FITNESS_DISK_STALLED, true, 7000));
    ck_assert(!is_futile(&o, FITNESS_DISK_SLOW, false, 7000));
    ck_assert(!is_futile(&o, FITNESS_DISK_SLOW, true, 20000));
    ck_assert(is_futile(&o, FITNESS_DISK_SLOW, true, 7000));
    ck_assert(fitness_outcome_step(&o, fit, 3, 0, 600000));
    ck_assert(!fitness_outcome_step(&o, fit, 3, 0, 610000));
}

TEST(test_fitness__a_link_that_delivers_is_busy, 0, 2)
{
    struct wait_sample *s = &input.requests.broker;
    begin_waits();
    s->cause = WAIT_REPLICATION;
    input.link_kib_per_s = 2000;
    ck_assert_str_eq(wait_for(&s->ms, 3000, 20), "...");
    if (_i == 0) {
        s->cause = WAIT_SEGMENT_FLUSH;
    } else {
        reports[1].waits.per_s[WRITE_KIB] = 5000;
        reports[2].waits.per_s[WRITE_KIB] = 5000;
    }
    ck_assert_str_eq(wait_for(&s->ms, 3000, 3), "R..");
}

/* The peers hold their producers back because this follower is late. */
TEST(test_fitness__held_producers_excuse_no_idle_disk)
{
    begin_waits();
    for (int i = 1; i <= 2; i++) {
        reports[i].load.is_overloaded = true;
        reports[i].waits.peak_ms = 4000;
    }
    input.requests.broker.cause = WAIT_SEGMENT_FLUSH;
    input.disk_kib_per_s = 2000;
    ck_assert_str_eq(wait_for(&input.requests.broker.ms, 60000, 3), "...");
    input.disk_kib_per_s = 100;
    ck_assert_str_eq(wait_for(&input.requests.broker.ms, 60000, 3), "R..");
}
