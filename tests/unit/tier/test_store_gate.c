/* Which failures of the object store keep a starting broker from being ready.
 */
#include <check.h>
#include <stdlib.h>

#include "broker/tier/store_gate.h"

static enum store_gate after_start(struct store_facts facts)
{
    return store_gate_next(STORE_GATE_CHECKING, &facts);
}

START_TEST(test_start__wrong_settings_block_and_an_outage_does_not)
{
    struct store_facts f = {0};
    ck_assert_int_eq(after_start(f), STORE_GATE_OPEN);
    f.has_tiered_topics = true;
    ck_assert_int_eq(after_start(f), STORE_GATE_NO_URL);
    f.has_url = true;
    ck_assert_int_eq(after_start(f), STORE_GATE_CHECKING);
    f.waited_ms = STORE_GATE_WAIT_MS;
    ck_assert_int_eq(after_start(f), STORE_GATE_OPEN);
    f.usable_on_peer = true;
    ck_assert_int_eq(after_start(f), STORE_GATE_FAILS_ONLY_HERE);
    f.usable_on_peer = false;
    f.marker_missing = true;
    ck_assert_int_eq(after_start(f), STORE_GATE_WRONG_STORE);
}
END_TEST

START_TEST(test_running__an_open_gate_stays_open)
{
    const struct store_facts lost = {
        .has_tiered_topics = true, .has_url = true, .marker_missing = true};
    const struct store_facts back = {
        .has_tiered_topics = true, .has_url = true, .usable = true};
    ck_assert_int_eq(store_gate_next(STORE_GATE_WRONG_STORE, &back),
                     STORE_GATE_OPEN);
    ck_assert_int_eq(store_gate_next(STORE_GATE_OPEN, &lost), STORE_GATE_OPEN);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("store_gate");
    TCase *tc = tcase_create("all");
    tcase_add_test(tc, test_start__wrong_settings_block_and_an_outage_does_not);
    tcase_add_test(tc, test_running__an_open_gate_stays_open);
    suite_add_tcase(suite, tc);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
