/* The decisions of a link's sync. */
#include "net/links/plan.h"
#include "tests/unit/support/runner/test.h"

static const struct uuid no_id, first_id = {{1}}, second_id = {{2}};
static const partition_report log_10_to_20 = {.topic_id = {{1}},
                                              .log_start_offset = 10,
                                              .last_stable_offset = 20,
                                              .end_offset = 20,
                                              .end_epoch = 7};

TEST_CASE("all", .timeout = 120);

TEST(test_missing_source_topic__recovers_only_with_the_same_id)
{
    struct image_mirror m = {.state = MIRROR_ACTIVE, .source_topic = first_id};
    ck_assert_int_eq(plan_mirror(m, &second_id).fault, SOURCE_FAULT_RECREATED);
    m = plan_mirror(m, NULL);
    ck_assert(m.state == MIRROR_FAULTED && m.fault == SOURCE_FAULT_DELETED);
    ck_assert_int_eq(plan_mirror(m, &first_id).state, MIRROR_ACTIVE);
    ck_assert_int_eq(plan_mirror(m, &second_id).state, MIRROR_FAULTED);
}

TEST(test_source_without_ids__may_gain_them_but_not_lose_a_topic)
{
    struct image_mirror m = {.state = MIRROR_DRAINING};
    ck_assert_int_eq(plan_mirror(m, &no_id).state, MIRROR_DRAINING);
    ck_assert_int_eq(plan_mirror(m, &first_id).state, MIRROR_DRAINING);
    ck_assert_int_eq(plan_mirror(plan_mirror(m, NULL), &no_id).fault,
                     SOURCE_FAULT_RECREATED);
    m.state = MIRROR_PROMOTED;
    ck_assert_int_eq(plan_mirror(m, NULL).state, MIRROR_PROMOTED);
}

TEST(test_source_defaults__are_copied_only_if_records_depend_on_them)
{
    ck_assert_pstr_eq(plan_config("retention.ms", "-1", false, "5"), "-1");
    ck_assert_ptr_null(plan_config("retention.ms", "5", false, "5"));
    ck_assert_ptr_null(plan_config("segment.ms", "9", false, "5"));
    ck_assert_pstr_eq(plan_config("segment.ms", "5", true, "5"), "5");
    ck_assert(plan_config_is_local("remote.storage.enable"));
    ck_assert(!plan_config_is_local("min.compaction.lag.ms"));
}

TEST(test_offsets__stay_within_the_log_and_its_epochs)
{
    static const struct group_position cases[][2] = {
        {{9, 2}, {10, -1}},   {{10, 2}, {10, 2}},
        {{15, -1}, {15, -1}}, {{20, 9}, {20, 7}},
        {{21, 3}, {20, 7}},   {{INT64_MAX, INT32_MAX}, {20, 7}}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct group_position got = plan_clamp(cases[i][0], &log_10_to_20);
        ck_assert_int_eq(got.offset, cases[i][1].offset);
        ck_assert_int_eq(got.epoch, cases[i][1].epoch);
    }
}

TEST(test_offset__goes_back_only_if_the_link_wrote_it)
{
    ck_assert_int_eq(plan_offset(0, -1, -1), OFFSET_COMMIT);
    ck_assert_int_eq(plan_offset(5, 5, -1), OFFSET_IN_SYNC);
    ck_assert_int_eq(plan_offset(5, 8, 8), OFFSET_COMMIT);
    ck_assert_int_eq(plan_offset(5, 8, 5), OFFSET_KEEP_LOCAL);
    ck_assert_int_eq(plan_offset(5, 8, -1), OFFSET_KEEP_LOCAL);
}

TEST(test_promotion__needs_equal_ends_and_no_open_transaction)
{
    partition_report p = log_10_to_20;
    ck_assert(strstr(plan_promotion(&p, 20), "cannot fetch"));
    p.fetching = true;
    ck_assert_ptr_null(plan_promotion(&p, 20));
    ck_assert(strstr(plan_promotion(&p, 21), "behind"));
    ck_assert(strstr(plan_promotion(&p, 19), "has lost"));
    ck_assert(strstr(plan_promotion(&p, -1), "on the source"));
    ck_assert(strstr(plan_promotion(NULL, 20), "in this cluster"));
    p.last_stable_offset = 19;
    ck_assert(strstr(plan_promotion(&p, 20), "open transaction"));
    p.lacks_start = true;
    ck_assert(strstr(plan_promotion(&p, 20), "oldest records"));
    p.faulted = true;
    ck_assert(strstr(plan_promotion(&p, 20), "faulted"));
}

TEST(test_failback__is_in_place_only_at_a_stable_fork)
{
    partition_report local = log_10_to_20;
    partition_report source = {
        .source_topic_id = first_id, .log_start_offset = 10, .fork_offset = 20};
    ck_assert_int_eq(plan_failback(&local, NULL), FAILBACK_WAIT);
    ck_assert_int_eq(plan_failback(&local, &source), FAILBACK_WAIT);
    source.writable = true;
    ck_assert_int_eq(plan_failback(&local, &source), FAILBACK_IN_PLACE);
    local.open_transactions = 1; /* whose records were all deleted */
    ck_assert_int_eq(plan_failback(&local, &source), FAILBACK_REPLACE);
    local.open_transactions = 0;
    local.last_stable_offset = 19;
    ck_assert_int_eq(plan_failback(&local, &source), FAILBACK_REPLACE);
    source.fork_offset = 19;
    ck_assert_int_eq(plan_failback(&local, &source), FAILBACK_REPLACE);
    source.source_topic_id = second_id;
    ck_assert_int_eq(plan_failback(&local, &source), FAILBACK_UNRELATED);
}

TEST(test_failback__keeps_records_that_only_one_side_has, 0, 4)
{
    partition_report local = log_10_to_20;
    partition_report source = {.source_topic_id = first_id,
                               .writable = true,
                               .log_start_offset = 12,
                               .fork_offset = 20};
    ck_assert_int_eq(plan_failback(&local, &source), FAILBACK_IN_PLACE);
    source.log_start_offset = _i == 0 ? 9 : 12;
    source.lacks_start = _i == 1;
    source.ended_faulted = _i == 2;
    local.compacted = _i == 3 ? 1 : 0;
    ck_assert_int_eq(plan_failback(&local, &source), FAILBACK_REPLACE);
}
