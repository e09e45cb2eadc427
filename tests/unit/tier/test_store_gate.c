/* Which failures of the object store keep a starting broker from being ready.
 */
#include "broker/tier/store_gate.h"
#include "tests/unit/support/runner/test.h"

static enum store_gate after_start(struct store_facts facts)
{
    return store_gate_next(STORE_GATE_CHECKING, &facts);
}

TEST_CASE("all");

TEST(test_start__wrong_settings_block_and_an_outage_does_not)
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

TEST(test_running__an_open_gate_stays_open)
{
    const struct store_facts lost = {
        .has_tiered_topics = true, .has_url = true, .marker_missing = true};
    const struct store_facts back = {
        .has_tiered_topics = true, .has_url = true, .usable = true};
    ck_assert_int_eq(store_gate_next(STORE_GATE_WRONG_STORE, &back),
                     STORE_GATE_OPEN);
    ck_assert_int_eq(store_gate_next(STORE_GATE_OPEN, &lost), STORE_GATE_OPEN);
}
