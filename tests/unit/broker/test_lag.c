/* The rule for consumer lag, in cases that real groups take long to reach. */
#include <string.h>

#include "broker/lag.h"
#include "tests/unit/support/runner/test.h"

#define OLD LAG_STUCK_MS

static const struct {
    struct lag_facts facts;
    struct lag lag;
} cases[] = {
    /* The inputs are: the committed offset, three ages, the log start, last
     * stable and end offsets, and the first unread offset with its age. */
    {{5, 0, 0, 0, 0, 9, 9, 5, OLD}, {LAG_SLOW, 4, "30 s old"}},
    {{5, 0, 0, 0, 0, 9, 9, 5, -1}, {LAG_SLOW, 4, "unknown"}},
    {{5, 0, OLD, 0, 0, 5, 9, 5, OLD - 1}, {LAG_CURRENT, 4, "29 s old"}},
    {{5, 0, OLD, 0, 0, 6, 9, 5, OLD}, {LAG_STUCK, 4, "repeatedly"}},
    {{5, OLD, OLD, 0, 0, 9, 9, 5, OLD}, {LAG_STUCK, 4, "no commit for 30"}},
    {{5, 0, 0, 0, 0, 6, 9, 6, OLD}, {LAG_WAITS, 4, "offset 6"}},
    {{5, 0, 0, -1, 0, 0, 0, 5, -1}, {LAG_GONE, -5, "beyond the end"}},
    {{-1, -1, -1, 0, 9, 9, 9, 9, -1}, {LAG_READ, 0, ""}},
    /* The leader runs an earlier release. */
    {{5, 0, 0, 0, -1, -1, 9, -1, OLD}, {LAG_SLOW, 4, "30 s old"}},
    {{-1, -1, -1, 0, -1, -1, 0, -1, -1}, {LAG_READ, 0, ""}},
};

TEST_CASE("consumers");

TEST(states_and_reasons, 0, sizeof cases / sizeof *cases)
{
    struct arena text = {0};
    struct lag lag = lag_of_consumer(&cases[_i].facts, OLD, &text);
    ck_assert_int_eq(lag.state, cases[_i].lag.state);
    ck_assert_int_eq(lag.records, cases[_i].lag.records);
    ck_assert_ptr_nonnull(strstr(lag.why, cases[_i].lag.why));
    arena_free(&text);
}
