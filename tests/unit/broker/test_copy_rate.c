/* The adaptive copy rate of moving replicas, which follows produce latency. */
#include "broker/shard/copy_rate.h"
#include "tests/unit/support/runner/test.h"

#define MS UINT64_C(1000000)
#define MIB (UINT64_C(1) << 20)

static struct copy_rate copy_rate;
static struct histogram produced;
static bool uncommitted, others_produce;

/* One sample in which `n` requests each took `ms`. */
static void sample(int n, uint64_t ms, bool moves, bool others_wait)
{
    for (int i = 0; i < n; i++) {
        histogram_add(&produced, ms * MS);
    }
    copy_rate_sample(&copy_rate, &produced,
                     (struct copy_rate_peers){moves, uncommitted,
                                              others_produce, others_wait});
}

static void setup(void)
{
    copy_rate_init(&copy_rate);
    produced = (struct histogram){0};
    uncommitted = true;
    others_produce = false;
}

TEST_CASE("pace", .setup = setup);

TEST(test_copy_rate__gives_way_to_producers)
{
    for (int i = 0; i < 20; i++) {
        sample(100, 15, false, false);
    }
    ck_assert_uint_eq(copy_rate.rate, 4 * MIB);
    for (int i = 0; i < 25; i++) {
        sample(100, 15, true, false);
    }
    uint64_t reached = copy_rate.rate;
    ck_assert(!copy_rate.slow);
    ck_assert_uint_gt(reached, 32 * MIB);
    sample(100, 150, true, false);
    ck_assert(copy_rate.slow);
    ck_assert_uint_eq(copy_rate.rate, reached / 2);
    for (int i = 0; i < 20; i++) {
        sample(100, 150, true, false);
    }
    ck_assert_uint_eq(copy_rate.rate, 4 * MIB); /* the minimum rate */
    sample(100, 15, true, false);
    ck_assert(!copy_rate.slow);
    ck_assert_uint_gt(copy_rate.rate, 4 * MIB);
    ck_assert_uint_lt(copy_rate.rate, 5 * MIB); /* the rate rises gradually */
}

/* The baseline is updated only while no replica moves. */
TEST(test_copy_rate__does_not_get_used_to_it)
{
    sample(100, 15, false, false);
    for (int i = 0; i < 100; i++) {
        sample(100, 400, true, false);
    }
    ck_assert(copy_rate.slow);
    sample(100, 400, false, false);
    ck_assert(!copy_rate.slow);
}

TEST(test_copy_rate__others_count_and_silence_does_not)
{
    sample(0, 0, false, false);
    uint64_t first = copy_rate.rate;
    sample(0, 0, true, true);
    ck_assert(!copy_rate.slow); /* this broker's producers are not delayed */
    ck_assert_uint_lt(copy_rate.rate, first);
    for (int i = 0; i < 10; i++) {
        sample(0, 0, true, false);
    }
    ck_assert_uint_eq(copy_rate.rate, 2048 * MIB);
    /* Three slow requests are too few to count. */
    sample(3, 5000, true, false);
    ck_assert(!copy_rate.slow);
}

/* One slow request in a hundred is ignored. */
TEST(test_copy_rate__looks_at_99_of_100)
{
    sample(200, 15, false, false);
    sample(198, 15, true, false);
    produced.counts[HISTOGRAM_STEPS] += 1;
    sample(199, 15, true, false);
    ck_assert(!copy_rate.slow);
    produced.counts[HISTOGRAM_STEPS] += 10;
    sample(190, 15, true, false);
    ck_assert(copy_rate.slow);
}

TEST(test_copy_rate__rises_despite_outliers_in_small_samples)
{
    sample(40, 15, false, false);
    for (int i = 0; i < 25; i++) {
        produced.counts[HISTOGRAM_STEPS] += (uint64_t)(i % 3);
        sample(40, 15, true, false);
    }
    ck_assert_uint_gt(copy_rate.rate, 32 * MIB);
    produced.counts[HISTOGRAM_STEPS] += 3;
    sample(40, 15, true, false);
    ck_assert(copy_rate.slow);
}

/* Producers on other brokers limit the rate too, because a broker that has just
 * joined has none of its own. */
TEST(test_copy_rate__producers_elsewhere_count)
{
    others_produce = true;
    sample(0, 0, false, false);
    sample(0, 0, true, false);
    ck_assert_uint_lt(copy_rate.rate, 5 * MIB);
}

/* The limit rises only once copying reaches it. Until then, the limit is not
 * known to be harmless. */
TEST(test_copy_rate__rises_only_when_it_is_reached)
{
    uncommitted = false;
    sample(100, 15, false, false);
    for (int i = 0; i < 100; i++) {
        sample(i % 5 == 0 ? 100 : 0, 15, true, false);
    }
    ck_assert_uint_eq(copy_rate.rate, 4 * MIB);
}

TEST(test_copy_rate__forgets_a_load_that_is_over)
{
    sample(100, 900, false, false);
    for (int i = 0; i < 8; i++) {
        sample(100, 9, false, false);
    }
    sample(100, 90, true, false);
    ck_assert(copy_rate.slow);
}
