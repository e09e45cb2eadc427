/* The pure parts of `flotilla chaos`: the schedule and the frame scanner. */
#include <check.h>
#include <sys/param.h>

#include "schema/apis.h"
#include "tools/commands/chaos/canary.h"
#include "tools/commands/chaos/fault_schedule.h"
#include "tools/commands/chaos/frames.h"

START_TEST(test_schedule__depends_only_on_the_seed)
{
    struct fault_schedule s[3];
    int different = 0;
    ck_assert(fault_schedule_init(&s[0], 7, "kill,slow"));
    ck_assert(fault_schedule_init(&s[1], 7, "slow,kill"));
    ck_assert(fault_schedule_init(&s[2], 8, "kill,slow"));
    for (int i = 0; i < 100; i++) {
        struct fault a = fault_schedule_next(&s[0]);
        struct fault b = fault_schedule_next(&s[1]);
        ck_assert_mem_eq(&a, &b, sizeof a);
        ck_assert(a.kind == FAULT_KILL || a.kind == FAULT_SLOW);
        different += a.kind != fault_schedule_next(&s[2]).kind;
    }
    ck_assert_int_gt(different, 0);
}
END_TEST

START_TEST(test_schedule__has_every_kind_in_the_first_ten_faults)
{
    struct fault_schedule s;
    for (uint64_t seed = 0; seed < 100; seed++) {
        unsigned seen = 0;
        ck_assert(fault_schedule_init(&s, seed, "all"));
        for (int i = 0; i < 10; i++) {
            seen |= 1U << fault_schedule_next(&s).kind;
        }
        ck_assert_uint_eq(seen, (1U << FAULT_KINDS) - 1);
    }
}
END_TEST

/* The first Produce request has acks=0, so it gets no response. */
START_TEST(test_frames__finds_the_write_in_pieces_of_any_size)
{
    /* clang-format off */
    static const uint8_t requests[] = {
        0, 0, 0, 10, 0, API_PRODUCE, 0, 9, 0, 0, 0, 1, 7, 7,
        0, 0, 0, 8,  0, API_FETCH,   0, 9, 0, 0, 0, 2,
        0, 0, 0, 9,  0, API_END_TXN, 0, 3, 0, 0, 0, 3, 7};
    static const uint8_t responses[] = {
        0, 0, 0, 12, 0, 0, 0, 2, 0, 0, 0, 4, 0, 0, 0, 1,
        0, 0, 0, 6,  0, 0, 0, 3, 7, 7};
    /* clang-format on */
    for (size_t piece = 1; piece <= sizeof requests; piece++) {
        struct frames f = {0};
        size_t forwarded = 0, n;
        for (size_t at = 0; at < sizeof requests; at += piece) {
            frames_scan_requests(&f, requests + at,
                                 MIN(piece, sizeof requests - at));
        }
        do {
            n = frames_scan_responses(&f, responses + forwarded,
                                      MIN(piece, sizeof responses - forwarded));
            forwarded += n;
        } while (n == piece);
        ck_assert_uint_ge(forwarded, 16); /* the whole Fetch response */
        ck_assert_uint_lt(forwarded, 24); /* less than the next header */
    }
}
END_TEST

START_TEST(test_frames__finds_only_a_deletion_of_the_canary)
{
    /* A DeleteTopics request for another topic comes first. */
    uint8_t requests[] =
        "\0\0\0\15\0\24\0\0\0\0\0\1other"
        "\0\0\0\25\0?\0\0\0\0\0\2" CANARY_TOPIC;
    const size_t size = sizeof requests - 1;
    const bool deletes = _i == 1;
    requests[22] = deletes ? API_DELETE_TOPICS : API_METADATA;
    for (size_t piece = 1; piece <= size; piece++) {
        struct frames f = {0};
        for (size_t at = 0; at < size; at += piece) {
            frames_scan_requests(&f, requests + at, MIN(piece, size - at));
        }
        ck_assert(f.deletes_canary == deletes);
    }
}
END_TEST

START_TEST(test_frames__counts_share_fetch_as_a_write)
{
    const uint8_t request[] = {0, 0, 0, 8, 0, API_SHARE_FETCH,
                               0, 1, 0, 0, 0, 1};
    const uint8_t response[] = {0, 0, 0, 4, 0, 0, 0, 1};
    struct frames f = {0};
    frames_scan_requests(&f, request, sizeof request);
    ck_assert_uint_eq(frames_scan_responses(&f, response, sizeof response), 0);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("chaos");
    TCase *tc = tcase_create("chaos");
    tcase_add_test(tc, test_schedule__depends_only_on_the_seed);
    tcase_add_test(tc, test_schedule__has_every_kind_in_the_first_ten_faults);
    tcase_add_test(tc, test_frames__finds_the_write_in_pieces_of_any_size);
    tcase_add_loop_test(tc, test_frames__finds_only_a_deletion_of_the_canary, 0,
                        2);
    tcase_add_test(tc, test_frames__counts_share_fetch_as_a_write);
    suite_add_tcase(suite, tc);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
