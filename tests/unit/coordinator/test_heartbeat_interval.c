/* The heartbeat interval is as short as the shard's load allows, and never
 * longer than configured. */
#include "coordinator/consumer/heartbeat_interval.h"
#include "coordinator/limits.h"
#include "tests/unit/support/runner/test.h"

#define PER_S LIMIT_BEATS_PER_SECOND

static const struct {
    uint32_t members, least_ms, most_ms, told_ms;
} table[] = {
    {0, 1000, 5000, 1000}, /* the first member joins */
    {1, 1000, 5000, 1000},
    {PER_S, 1000, 5000, 1000},
    {PER_S + 1, 1000, 5000, 2000},
    {2 * PER_S, 1000, 5000, 2000},
    {4 * PER_S, 1000, 5000, 4000},
    {4 * PER_S + 1, 1000, 5000, 5000},
    {100 * PER_S, 1000, 5000, 5000}, /* Kafka's default is the longest */
    {UINT32_MAX, 1000, 5000, 5000},
    {0, 5000, 5000, 5000}, /* a configured interval is used as it is */
    {100 * PER_S, 500, 500, 500},
    {1, 1000, 300, 300},
    {100 * PER_S, 60000, 60000, 60000},
};

TEST_CASE("all");

TEST(test_heartbeat_interval__fits_the_load_of_a_shard, 0,
     sizeof table / sizeof table[0])
{
    ck_assert_uint_eq(
        heartbeat_interval_choose(table[_i].members, table[_i].least_ms,
                                  table[_i].most_ms),
        table[_i].told_ms);
}
