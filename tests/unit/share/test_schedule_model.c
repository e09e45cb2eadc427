/* Large schedules without I/O: a model with one entry for each job, across
 * failovers, compaction, deletions, clock steps and an upgrade; the limits; the
 * packed map; and the forms of a delivery time. */
#include "base/codec/be.h"
#include "base/prng.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/share/delivery_world.h"

#define SEEDS 2
#define JOBS 60000
#define STEPS 400
#define SPAN_MS 1000000

static struct job {
    int64_t due_ms; /* from the job's header, or from its backoff */
    bool finished, compacted;
} jobs[JOBS], committed[JOBS];
static int64_t log_start;
static struct prng rng;

static int64_t below(int64_t n)
{
    return (int64_t)(prng_next(&rng) % (uint64_t)n);
}

static void commit_jobs(void)
{
    commit();
    memcpy(committed, jobs, sizeof jobs);
}

/* Accepts or releases what one acquisition gets. */
static bool work(void)
{
    struct share_ack acks[500];
    uint32_t n = 0;
    acquire_as(1, (struct share_demand){500, INT32_MAX, 500, true, false});
    const struct share_acquired *got = (const void *)grant.ranges.data;
    for (size_t k = 0; k < grant.ranges.size / sizeof *got; k++) {
        for (int64_t i = got[k].first; i <= got[k].last; i++) {
            struct job *j = &jobs[i];
            if (j->finished || j->compacted || j->due_ms > d.wall_ms) {
                ck_abort_msg("job %d must not be delivered", (int)i);
            }
            j->finished = got[k].count > 1 || below(5) > 0;
            j->due_ms = d.wall_ms + d.policy.backoff_ms;
            acks[n++] = (struct share_ack){
                i, i, j->finished ? SHARE_ACK_ACCEPT : SHARE_ACK_RELEASE};
        }
    }
    ck_assert_int_eq(delivery_acknowledge(&d, 1, acks, n), KAFKA_NONE);
    return n > 0;
}

static void step_drain(void)
{
    do {
        commit();
        delivery_advance(&d, log_start);
    } while (work() || d.journal.n > 0 || delivery_idle_ms(&d) == 0);
    commit_jobs();
    int64_t end = d.large ? extent.end : d.map.tail;
    for (int64_t i = log_start; i < end; i++) {
        if (!jobs[i].finished && !jobs[i].compacted &&
            jobs[i].due_ms <= d.wall_ms) {
            ck_abort_msg("job %d is due, and was not delivered", (int)i);
        }
    }
}

static void step_produce(void)
{
    extent.end = share_min(JOBS, extent.end + BATCH * below(400));
    if (d.large && below(2) == 0) {
        delivery_schedule(&d, &extent);
        commit_jobs();
    }
}

static void step_time(void)
{
    d.wall_ms += below(10000);
    log_start = share_min(extent.end, log_start + below(100));
    delivery_advance(&d, log_start);
    (void)work();
}

/* Sets the clock ahead so that jobs become due, and then sets it back. */
static void step_clock(void)
{
    d.wall_ms += d.policy.backoff_ms;
    step_drain();
    d.wall_ms += d.policy.backoff_ms + 20000;
    delivery_advance(&d, log_start);
    d.wall_ms -= 20000;
    step_drain();
}

static void step_compact(void)
{
    for (int n = 0; n < 50; n++) {
        int64_t i = below(JOBS);
        jobs[i].compacted = committed[i].compacted = true;
        extent.times.at[i].state = DELIVERY_SKIPPED;
        extent.times.at[i].until_ms = 0;
    }
}

static void step_fail_over(void)
{
    if (!d.large) { /* an earlier release must be able to load the state */
        struct buffer b = {0};
        share_table_save(&table, &b);
        ck_assert_uint_eq(b.size, 70 + 26 * table.states->map.n);
        buffer_free(&b);
    }
    fail_over();
    memcpy(jobs, committed, sizeof jobs);
}

TEST_CASE("schedule_model", .timeout = 300, .setup = delivery_world_begin,
          .teardown = delivery_world_end);

TEST(test_schedule__matches_the_model, 0, SEEDS)
{
    static void (*const steps[])(void) = {step_drain,   step_produce,
                                          step_time,    step_clock,
                                          step_compact, step_fail_over};
    uint32_t most[2] = {0};
    prng_seed(&rng, (uint64_t)_i);
    d.policy.max_locks = 2000;
    d.policy.backoff_ms = 2000;
    extent.end = log_start = 0;
    /* Adjacent jobs get different due times, so their ranges do not merge. */
    for (int i = 0; i < JOBS; i++) {
        int64_t ms = below(4) > 0 ? d.wall_ms + 2 * below(SPAN_MS) : 0;
        jobs[i] = committed[i] = (struct job){.due_ms = ms + i % 2};
        share_ranges_push(&extent.times,
                          (struct share_range){
                              .first = i, .last = i, .until_ms = ms + i % 2});
    }
    for (int i = 0; i < STEPS; i++) {
        d.large = i >= STEPS / 4;
        steps[below(sizeof steps / sizeof *steps)]();
        most[d.large] = (uint32_t)share_max(most[d.large], d.map.n);
    }
    ck_assert_uint_ge(most[false], LIMIT_SHARE_RANGES);
    ck_assert_uint_gt(most[true], 2 * (uint64_t)LIMIT_SHARE_RANGES);
    for (int i = 0; i < 2; i++) {
        d.wall_ms += 2 * (int64_t)SPAN_MS;
        step_drain();
    }
    ck_assert(table.states->map.n == 1 && table.states->map.start == JOBS);
}

/* Offset 0 is due, and all others wait. */
static void schedule_up_to(uint32_t n_ranges)
{
    while (d.map.n < n_ranges) {
        struct share_extent x = {
            .end = share_min(d.map.tail + 10000, n_ranges - 1)};
        for (int64_t i = d.map.tail; i < x.end; i++) {
            share_ranges_push(
                &x.times,
                (struct share_range){
                    .first = i, .last = i, .until_ms = d.wall_ms + i});
        }
        delivery_schedule(&d, &x);
        share_ranges_free(&x.times);
        commit();
    }
}

TEST(test_schedule__at_the_limit_delivers_only_known_jobs)
{
    struct buffer b = {0};
    d.large = true;
    d.wall_ms = 1800000000000;
    schedule_up_to(LIMIT_SHARE_LARGE_RANGES - 1);
    ck_assert_int_eq(delivery_next(&d, 1), d.map.tail);
    d.half_crowded = true;
    ck_assert_int_eq(delivery_next(&d, 1), SHARE_NEVER);
    d.half_crowded = false;
    schedule_up_to(LIMIT_SHARE_LARGE_RANGES);
    fail_over();
    ck_assert(delivery_next(&d, 0) == 0 && delivery_next(&d, 1) == SHARE_NEVER);
    share_table_save(&table, &b);
    ck_assert_uint_lt(b.size, 9 * (size_t)LIMIT_SHARE_LARGE_RANGES);
    buffer_free(&b);
    /* One call does a bounded part of the work. */
    delivery_advance(&d, d.map.tail);
    ck_assert_int_eq(d.map.start, LIMIT_SHARE_CHANGES);
    d.wall_ms *= 2;
    delivery_advance(&d, 0);
    ck_assert_int_eq(share_map_find(&d.map, 0).last,
                     2 * LIMIT_SHARE_CHANGES - 1);
    ck_assert_int_eq(delivery_idle_ms(&d), 0);
    /* The due jobs merge into the open-ended last range, but the replicas still
     * store a range for each job. */
    d.stored_ranges = table.states->map.n;
    d.stored_tail = table.states->map.tail;
    while (d.map.n > 1) {
        delivery_advance(&d, 0);
    }
    ck_assert_int_eq(delivery_next(&d, d.stored_tail - 1), d.stored_tail - 1);
    ck_assert_int_eq(delivery_next(&d, d.stored_tail), SHARE_NEVER);
}

/* Applies changes of any length to the map and to a plain list, and compares
 * the two. Replicas whose pages differ must write the same bytes. */
TEST(test_map__does_not_depend_on_its_pages)
{
    struct share_ranges list = {0};
    prng_seed(&rng, 1);
    share_ranges_push(&list, share_map_find(&d.map, 0));
    for (int step = 0; step < 500; step++) {
        struct share_ranges changes = {0};
        struct share_map fresh = {0};
        struct buffer a = {0}, b = {0};
        for (int64_t at = below(10000), n = 1 + below(300); n > 0; n--) {
            struct share_range r = {.first = at + below(3)};
            r.last = r.first + below(below(2000) == 0 ? 3000 : 2);
            r.state = (uint8_t)below(DELIVERY_ACCEPTED + 1);
            share_ranges_push(&changes, r);
            at = r.last + 1;
        }
        struct share_ranges merged =
            share_ranges_merge(&list, changes.at, changes.n);
        share_ranges_free(&list);
        list = merged;
        share_map_apply(&d.map, &changes);
        share_map_append(&fresh, &list);
        share_map_pack(&d.map, &a);
        share_map_pack(&fresh, &b);
        ck_assert(a.size == b.size && memcmp(a.data, b.data, a.size) == 0);
        ck_assert(d.map.n == list.n && d.map.start == list.at[0].first &&
                  d.map.tail == list.at[list.n - 1].first);
        share_ranges_free(&changes);
        share_map_free(&fresh);
        buffer_free(&a);
        buffer_free(&b);
    }
    share_ranges_free(&list);
}

static int64_t parse(const char *text)
{
    return delivery_time_parse((const uint8_t *)text, (int32_t)strlen(text));
}

TEST(test_time__forms)
{
    const int64_t ms = 1835445600000;
    static const char *const same[] = {"1835445600000",
                                       "1835445600",
                                       "1835445599.9991",
                                       "1835445599999.1",
                                       "1835445600000.0",
                                       "1835445599999001",
                                       "1835445599999000001",
                                       "2028-02-29T14:00:00Z",
                                       "2028-02-29t14:00z",
                                       "20280229T140000Z",
                                       "2028-02-29 13:59:59.999001+00:00",
                                       "2028-03-01T00:30:00+1030",
                                       "2028-02-29T09:00:00-05",
                                       "2028-02-29T15:00+01:00[Europe/Paris]"};
    static const char *const invalid[] = {"60000",
                                          "-1835445600000",
                                          "1.8354456E12",
                                          "1835445600000 ms",
                                          "99999999999999999999",
                                          ".",
                                          "tomorrow",
                                          "20280229",
                                          "2028-02-29",
                                          "2028-02-29T14:00:00",
                                          "2027-02-29T14:00:00Z",
                                          "2028-12-32T14:00:00Z",
                                          "2028-02-29T24:00:00Z",
                                          "2028-02-29T14:00:00Z["};
    uint8_t binary[8];
    for (size_t i = 0; i < sizeof same / sizeof *same; i++) {
        ck_assert_msg(parse(same[i]) == ms, "%s", same[i]);
    }
    for (size_t i = 0; i < sizeof invalid / sizeof *invalid; i++) {
        ck_assert_msg(parse(invalid[i]) == DELIVERY_TIME_INVALID, "%s",
                      invalid[i]);
    }
    ck_assert_int_eq(parse("9999-12-31T23:59:59Z"), 253402300799000);
    ck_assert(parse("") == DELIVERY_TIME_NONE &&
              parse("0") == DELIVERY_TIME_NONE);
    put_i64(binary, ms);
    ck_assert_int_eq(delivery_time_parse(binary, 8), ms);
    put_u64(binary, __builtin_bswap64((uint64_t)ms));
    ck_assert_int_eq(delivery_time_parse(binary, 8), DELIVERY_TIME_INVALID);
}
