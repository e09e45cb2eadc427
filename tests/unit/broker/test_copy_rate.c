/* How fast moving replicas are copied, by how long producers wait. */
#include <check.h>

#include "broker/shard/copy_rate.h"

#define MS UINT64_C(1000000)
#define MIB (UINT64_C(1) << 20)

static struct copy_rate copy_rate;
static struct histogram produced;
static bool uncommitted, others_produce;

/* Half a second in which `n` requests took so long each. */
static void look(int n, uint64_t ms, bool moves, bool others_wait)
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

START_TEST(test_copy_rate__gives_way_to_producers)
{
    for (int i = 0; i < 20; i++) {
        look(100, 15, false, false);
    }
    ck_assert_uint_eq(copy_rate.rate, 4 * MIB);
    for (int i = 0; i < 25; i++) {
        look(100, 15, true, false);
    }
    uint64_t reached = copy_rate.rate;
    ck_assert(!copy_rate.slow);
    ck_assert_uint_gt(reached, 32 * MIB);
    look(100, 150, true, false);
    ck_assert(copy_rate.slow);
    ck_assert_uint_eq(copy_rate.rate, reached / 2);
    for (int i = 0; i < 20; i++) {
        look(100, 150, true, false);
    }
    ck_assert_uint_eq(copy_rate.rate, 4 * MIB); /* never less */
    look(100, 15, true, false);
    ck_assert(!copy_rate.slow);
    ck_assert_uint_gt(copy_rate.rate, 4 * MIB);
    ck_assert_uint_lt(copy_rate.rate, 5 * MIB); /* bit by bit */
}
END_TEST

/* What is usual is learnt while nothing moves only. */
START_TEST(test_copy_rate__does_not_get_used_to_it)
{
    look(100, 15, false, false);
    for (int i = 0; i < 100; i++) {
        look(100, 400, true, false);
    }
    ck_assert(copy_rate.slow);
    look(100, 400, false, false);
    ck_assert(!copy_rate.slow);
}
END_TEST

START_TEST(test_copy_rate__others_count_and_silence_does_not)
{
    look(0, 0, false, false);
    uint64_t first = copy_rate.rate;
    look(0, 0, true, true);
    ck_assert(!copy_rate.slow); /* its own do not wait */
    ck_assert_uint_lt(copy_rate.rate, first);
    for (int i = 0; i < 10; i++) {
        look(0, 0, true, false);
    }
    ck_assert_uint_eq(copy_rate.rate, 128 * MIB);
    look(3, 5000, true, false); /* too few to say */
    ck_assert(!copy_rate.slow);
}
END_TEST

/* A broker that has just joined has no producers of its own. */
START_TEST(test_copy_rate__producers_elsewhere_count)
{
    others_produce = true;
    look(0, 0, false, false);
    look(0, 0, true, false);
    ck_assert_uint_lt(copy_rate.rate, 5 * MIB);
}
END_TEST

/* What was not tried is not known to do no harm. */
START_TEST(test_copy_rate__rises_only_when_it_is_reached)
{
    uncommitted = false;
    look(100, 15, false, false);
    for (int i = 0; i < 100; i++) {
        look(i % 5 == 0 ? 100 : 0, 15, true, false);
    }
    ck_assert_uint_eq(copy_rate.rate, 4 * MIB);
}
END_TEST

START_TEST(test_copy_rate__forgets_a_load_that_is_over)
{
    look(100, 900, false, false);
    for (int i = 0; i < 8; i++) {
        look(100, 9, false, false);
    }
    look(100, 90, true, false);
    ck_assert(copy_rate.slow);
}
END_TEST

/* One slow request in a hundred is nobody's fault. */
START_TEST(test_copy_rate__looks_at_99_of_100)
{
    look(200, 15, false, false);
    look(198, 15, true, false);
    produced.counts[HISTOGRAM_STEPS] += 1;
    look(199, 15, true, false);
    ck_assert(!copy_rate.slow);
    produced.counts[HISTOGRAM_STEPS] += 10;
    look(190, 15, true, false);
    ck_assert(copy_rate.slow);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("pace");
    TCase *c = tcase_create("pace");
    tcase_add_checked_fixture(c, setup, NULL);
    tcase_add_test(c, test_copy_rate__gives_way_to_producers);
    tcase_add_test(c, test_copy_rate__does_not_get_used_to_it);
    tcase_add_test(c, test_copy_rate__others_count_and_silence_does_not);
    tcase_add_test(c, test_copy_rate__looks_at_99_of_100);
    tcase_add_test(c, test_copy_rate__producers_elsewhere_count);
    tcase_add_test(c, test_copy_rate__rises_only_when_it_is_reached);
    tcase_add_test(c, test_copy_rate__forgets_a_load_that_is_over);
    suite_add_tcase(suite, c);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
