/* The rule for which time a broker trusts. The true time has the origin 0. */
#include "base/env/env_clock.h"
#include "broker/clock/cluster_time.h"
#include "jepsen/support/random.h"
#include "tests/unit/support/runner/test.h"

#define HOUR INT64_C(3600000)
#define YEAR (8760 * HOUR)
#define PAUSE 600000

static struct cluster_time t;
static uint64_t now;
/* What every peer reports as its trusted time. */
static struct trusted_time peers;

static void step(uint64_t ms, int n_voters, int n, const int64_t *origins)
{
    struct clock_readings r = {.n_voters = n_voters, .n = n};
    for (int i = 0; i < n; i++) {
        r.origins[i] = origins[i];
        r.trusted[i] = peers;
    }
    now += ms;
    cluster_time_step(&t, &r, PAUSE, now);
}
/* After `ms`, these clocks of `n_voters` brokers are known, our own first. */
#define STEP(ms, n_voters, ...)                              \
    step(ms, n_voters, sizeof((int64_t[]){__VA_ARGS__}) / 8, \
         (int64_t[]){__VA_ARGS__})

static void expect(int64_t expiry, int64_t wall)
{
    ck_assert_int_eq(t.expiry, expiry);
    ck_assert_int_eq(t.wall, wall);
}

static void start_after(int64_t downtime, int64_t own)
{
    t = cluster_time_start(own, &(int64_t){-downtime}, now);
}

static void restart_all_after(int64_t downtime, int64_t own)
{
    start_after(downtime, own);
    peers = (struct trusted_time){TRUST_RECORDED, -downtime};
}

static void reset(void)
{
    peers = (struct trusted_time){TRUST_NONE, 0};
}

TEST_CASE("cluster_time", .timeout = 300, .setup = reset);

TEST(test_time__a_wrong_minority_is_ignored_however_few_brokers_are_left, 0, 2)
{
    int64_t wrong = _i == 0 ? YEAR : -YEAR;
    t = cluster_time_start(0, NULL, now);
    STEP(100, 3, 0, 0, 0);
    for (int round = 0; round < 3; round++) {
        STEP(PAUSE, 3, wrong, 0, 0);
        expect(0, 0);
        STEP(PAUSE, 3, wrong, 0);
        expect(0, 0);
        STEP(PAUSE, 3, wrong);
        expect(0, 0);
        STEP(PAUSE, 3, 0, wrong);
        expect(0, 0);
    }
}

TEST(test_time__a_jump_of_the_majority_is_trusted_after_the_pause, 0, 4)
{
    int n = _i / 2 == 0 ? 1 : 3;
    int64_t to = _i % 2 == 0 ? YEAR : -YEAR;
    t = cluster_time_start(0, NULL, now);
    step(100, n, n, (int64_t[]){0, 0, 0});
    step(100, n, n, (int64_t[]){to, to, 0});
    step(PAUSE - 1, n, n, (int64_t[]){to, to, 0});
    expect(to < 0 ? to : 0, to < 0 ? 0 : to);
    step(1, n, n, (int64_t[]){to, to, 0});
    expect(to, to);
}

TEST(test_time__each_jump_starts_the_pause_again)
{
    start_after(1000, 0);
    STEP(100, 1, 0);
    for (int round = 0; round < 3; round++) {
        STEP(100, 1, YEAR);
        STEP(PAUSE - 1, 1, YEAR);
        expect(0, YEAR);
        STEP(100, 1, 0);
        expect(0, 0);
    }
    STEP(100, 1, HOUR);
    STEP(PAUSE - 1, 1, YEAR);
    STEP(PAUSE - 1, 1, YEAR);
    expect(0, YEAR);
}

TEST(test_time__a_long_downtime_is_a_jump_unless_peers_confirm_it)
{
    start_after(HOUR, 0);
    STEP(100, 1, 0);
    expect(0, 0);
    start_after(2 * HOUR, 0);
    expect(-2 * HOUR, 0);
    STEP(100, 1, 0);
    expect(-2 * HOUR, 0);
    STEP(PAUSE, 1, 0);
    expect(0, 0);

    start_after(2 * HOUR, 0);
    STEP(2 * PAUSE, 3, 0);
    expect(-2 * HOUR, 0);
    STEP(100, 3, 0, 0);
    expect(0, 0);
}

TEST(test_time__a_new_broker_with_a_wrong_clock_learns_from_one_peer)
{
    t = cluster_time_start(YEAR, NULL, now);
    STEP(100, 5, YEAR, 0);
    expect(0, YEAR);
    STEP(100, 5, YEAR);
    expect(0, YEAR);
    STEP(100, 5, YEAR, 0, 0, 0);
    expect(0, 0);
}

TEST(test_time__only_a_lasting_disagreement_makes_a_clock_wrong)
{
    t = cluster_time_start(0, NULL, now);
    STEP(PAUSE, 3, CLOCK_TOLERANCE_MS, 0, 0);
    STEP(PAUSE, 3, YEAR, 0); /* either may be wrong */
    STEP(CLOCK_WRONG_AFTER_MS - 1, 3, YEAR, 0, 0);
    ck_assert(!t.is_own_wrong);
    STEP(1, 3, YEAR, 0, 0);
    ck_assert(t.is_own_wrong);
    STEP(CLOCK_RIGHT_AFTER_MS - 1, 3, 0, 0, 0);
    ck_assert(t.is_own_wrong);
    STEP(1, 3, 0, 0, 0);
    ck_assert(!t.is_own_wrong);
}

/* Any minority of the clocks jumps, any peers are down, and we restart. */
TEST(test_time__a_minority_never_makes_anything_expire_early)
{
    static const int64_t jumps[] = {0, HOUR / 2, -HOUR / 2, YEAR, -YEAR};
    struct prng rng;
    prng_seed(&rng, 1);
    for (int run = 0; run < 2000; run++) {
        int n = 3 + run % 5, n_wrong = (n - 1) / 2;
        int first_wrong = (int)prng_below(&rng, 2);
        for (int round = 0; round < 50; round++) {
            int64_t origins[8];
            int n_known = 0;
            for (int i = 0; i < n; i++) {
                bool wrong = i >= first_wrong && i < first_wrong + n_wrong;
                origins[n_known] = wrong ? jumps[prng_below(&rng, 5)] : 0;
                n_known += i == 0 || prng_chance(&rng, 2, 3);
            }
            if (round == 0 || prng_chance(&rng, 1, 10)) {
                start_after(0, origins[0]);
            }
            step(prng_below(&rng, 2 * (uint64_t)PAUSE), n, n_known, origins);
            ck_assert(t.expiry <= 0 && t.wall >= 0);
            ck_assert(t.wall == 0 || n_known <= n / 2);
            ck_assert(n_known < n || t.wall == t.expiry);
        }
    }
}

TEST(test_time__a_clock_ahead_at_a_restart_is_never_used, 0, 8)
{
    int64_t wrong = _i % 2 == 0 ? YEAR : 8000;
    int64_t own = _i / 2 % 2 == 0 ? wrong : 0;
    restart_all_after(2 * HOUR, own);
    if (_i / 4 == 1) {
        reset(); /* a peer of release 0.5.0 */
    }
    STEP(100, 5, own, wrong - own);
    expect(-2 * HOUR, 0);
    STEP(100, 5, own);
    expect(-2 * HOUR, 0);
    STEP(100, 5, own, wrong - own, 0);
    expect(0, 0);
    STEP(2 * PAUSE, 5, own, wrong - own, 0);
    expect(0, 0);
}

TEST(test_time__a_broker_that_waits_for_peers_keeps_to_its_record)
{
    struct clock_readings r = {
        .n_voters = 3, .n = 1, .origins = {YEAR}, .awaits_peers = true};
    start_after(HOUR, YEAR);
    cluster_time_step(&t, &r, PAUSE, now);
    expect(-HOUR, -HOUR);
    STEP(100, 3, YEAR); /* it serves, and has no other clock */
    expect(-HOUR, YEAR);
}

TEST(test_time__a_clock_behind_the_records_pauses_expiry_once, 0, 2)
{
    int64_t own = _i == 0 ? -YEAR : 0;
    restart_all_after(HOUR, own);
    STEP(100, 3, own, -YEAR - own);
    STEP(PAUSE - 1, 3, own, -YEAR - own);
    expect(-HOUR, 0);
    STEP(1, 3, own, -YEAR - own);
    expect(0, 0);
}

TEST(test_time__a_running_peer_exposes_a_clock_behind)
{
    start_after(YEAR, -8000);
    peers = (struct trusted_time){TRUST_CONFIRMED, 0};
    STEP(100, 3, -8000, 0);
    expect(0, 0);
}

/* As after a copy of the data directory that lost the files' times. */
TEST(test_time__one_record_and_clock_ahead_expire_nothing, 0, 2)
{
    int64_t own = _i == 0 ? YEAR : 0;
    start_after(-own, own);
    peers = (struct trusted_time){TRUST_RECORDED, YEAR - own};
    for (int round = 0; round < 3; round++) {
        STEP(PAUSE, 3, own, YEAR - own);
        ck_assert_int_eq(t.expiry, 0);
    }
}

TEST(test_time__an_early_clock_that_was_used_ends_in_a_pause, 0, 2)
{
    restart_all_after(2 * HOUR, 0);
    if (_i == 0) {
        STEP(100, 3, 0, -HOUR);
        expect(-HOUR, -HOUR);
    } else { /* this is the third broker, which starts later */
        peers = (struct trusted_time){TRUST_CONFIRMED, -HOUR};
    }
    STEP(100, 3, 0, -HOUR, 0);
    STEP(PAUSE - 1, 3, 0, -HOUR, 0);
    expect(-HOUR, 0);
    STEP(1, 3, 0, -HOUR, 0);
    expect(0, 0);
}

/* One clock is off by any amount, and a bare majority restarts. */
TEST(test_time__after_a_restart_no_time_is_ahead_and_the_pause_ends)
{
    static const int64_t lengths[] = {0, 4000, 8000, HOUR, 3 * HOUR, YEAR};
    for (int i = 0; i < 6 * 6 * 2 * 2; i++) {
        int64_t downtime = lengths[i % 6];
        int64_t wrong = lengths[i / 6 % 6] * (i / 36 % 2 == 0 ? 1 : -1);
        int64_t own = i / 72 == 0 ? wrong : 0;
        restart_all_after(downtime, own);
        for (int round = 0; round < 2; round++) {
            STEP(PAUSE, 3, own, wrong - own);
            ck_assert_int_le(t.wall, CLOCK_TOLERANCE_MS);
            ck_assert_int_ge(t.expiry, -downtime - CLOCK_TOLERANCE_MS);
        }
        ck_assert_int_eq(t.expiry, t.wall);
        ck_assert(wrong < 0 || clocks_agree(t.wall, 0));
    }
}

TEST(test_time__is_a_guess_until_a_record_or_a_peer_supports_it)
{
    start_after(1000, 0);
    STEP(100, 5, 0);
    ck_assert(!t.is_guess);
    restart_all_after(1000, YEAR);
    STEP(100, 5, YEAR);
    ck_assert(t.is_guess);
    STEP(100, 5, YEAR, 0);
    STEP(100, 5, YEAR);
    ck_assert(!t.is_guess);

    start_after(YEAR, 0); /* a single broker has no peer to wait for */
    STEP(100, 2, 0);
    STEP(100, 1, 0);
    ck_assert(!t.is_guess);

    reset();
    t = cluster_time_start(YEAR, NULL, now);
    for (int n = 1; n <= 4; n++) {
        step(100, 5, n, (int64_t[]){YEAR, 0, 0, 0});
        ck_assert(t.is_guess == (n < 4) && t.is_guess == (t.wall > 0));
    }
}
