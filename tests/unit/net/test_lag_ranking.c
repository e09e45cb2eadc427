/* The ranking of groups by lag, for ListGroups with a lag query. */
#include <stdio.h>
#include <string.h>

#include "net/api/groups/lag_ranking.h"
#include "tests/unit/support/runner/test.h"

static struct arena arena;
static struct list_group_lags_response out;

static void teardown(void)
{
    arena_free(&arena);
}

static void add(struct lag_ranking *r, const char *topic, enum lag_state state,
                int64_t records, int64_t age_ms)
{
    const struct partition_lag p = {{state, records, NULL}, age_ms, 0};
    lag_ranking_add_partition(r, wire_str_of(topic), &p);
}

static void end(struct lag_ranking *r)
{
    lag_ranking_result(r, true, &arena, &out);
    lag_ranking_free(r);
}

TEST_CASE("lag_ranking", .timeout = 60, .teardown = teardown);

TEST(test_the_highest_lags_remain)
{
    struct lag_ranking *r = lag_ranking_new(100, false);
    for (int i = 0; i < 30000; i++) {
        char id[16];
        snprintf(id, sizeof id, "g%d", i);
        lag_ranking_add_group(r, wire_str_of(id), 0);
        add(r, "t", LAG_GONE, (int64_t)i * 7919 % 30000, 1); /* a permutation */
    }
    end(r);
    ck_assert_int_eq(out.matching_groups, 30000);
    ck_assert_int_eq(out.n_groups, 100);
    for (int i = 0; i < out.n_groups; i++) {
        ck_assert_int_ge(out.groups[i].lag, 29900);
    }
    ck_assert_int_eq(out.topics[0].lag, 29999);
}

TEST(test_long_ids_are_bounded_by_bytes)
{
    static char id[32000];
    struct lag_ranking *r = lag_ranking_new(INT32_MAX, false);
    memset(id, 'x', sizeof id);
    for (int i = 0; i < 200; i++) {
        lag_ranking_add_group(r, (struct wire_str){id, sizeof id}, 0);
    }
    end(r);
    ck_assert_int_gt(out.n_groups, 0);
    ck_assert_uint_le((size_t)out.n_groups * sizeof id, LIMIT_RANKED_BYTES);
}

TEST(test_jobs_that_are_not_due_do_not_rank)
{
    const struct partition_lag jobs = {{LAG_CURRENT, 1000, NULL}, 0, 998};
    struct lag_ranking *r = lag_ranking_new(1, false);
    lag_ranking_add_group(r, WIRE_STR("scheduled"), 1);
    lag_ranking_add_partition(r, WIRE_STR("t"), &jobs);
    lag_ranking_add_group(r, WIRE_STR("late"), 1);
    add(r, "t", LAG_SLOW, 3, 1);
    end(r);
    ck_assert(wire_str_is(out.groups[0].group_id, "late"));
}

TEST(test_sums)
{
    struct lag_ranking *r = lag_ranking_new(5, true);
    lag_ranking_add_group(r, WIRE_STR("reads nothing"), 1);
    lag_ranking_add_group(r, WIRE_STR("g"), 2);
    add(r, "c", LAG_SLOW, 5, 40);
    add(r, "a", LAG_UNKNOWN, 0, -1);
    add(r, "c", LAG_STUCK, -3, 900); /* a commit beyond the end */
    add(r, "b", LAG_READ, 0, -1);
    add(r, "c", LAG_SLOW, 2, 10);
    lag_ranking_add_group(r, WIRE_STR("cut off"), 1);
    add(r, "c", LAG_SLOW, 100, 1);
    add(r, "d", LAG_SLOW, 100, 1);
    lag_ranking_drop_group(r);
    end(r);
    ck_assert_int_eq(out.checked_groups, 2);
    ck_assert_int_eq(out.n_groups, 1);
    const struct list_group_lags_response_group_lag *g = out.groups;
    ck_assert(g->lag == 7 && g->partial && g->lag_ms == 40 && g->members == 2);
    ck_assert(g->topic_count == 3 && g->n_topics == 2 && g->n_states == 4);
    ck_assert(wire_str_is(g->topics[0], "a") && wire_str_is(g->topics[1], "b"));
    ck_assert_int_eq(out.n_topics, 3);
    ck_assert(out.topics[0].lag == 7 && !out.topics[0].partial);
    ck_assert(out.topics[1].lag == 0 && out.topics[1].partial);
}
