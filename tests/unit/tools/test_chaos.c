/* The pure parts of `flotilla chaos`: the schedule, and scanning and rewriting
 * frames. */
#include <sys/param.h>

#include "base/kafka_error.h"
#include "schema/apis.h"
#include "schema/share_acknowledge.h"
#include "tests/unit/support/runner/test.h"
#include "tools/commands/chaos/canary.h"
#include "tools/commands/chaos/fault_schedule.h"
#include "tools/commands/chaos/frames.h"

TEST(test_schedule__depends_only_on_the_seed)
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

TEST(test_schedule__has_every_kind_in_the_first_fifteen_faults)
{
    struct fault_schedule s;
    for (uint64_t seed = 0; seed < 100; seed++) {
        unsigned seen = 0;
        ck_assert(fault_schedule_init(&s, seed, "all"));
        for (int i = 0; i < 15; i++) {
            seen |= 1U << fault_schedule_next(&s).kind;
        }
        ck_assert_uint_eq(seen, (1U << FAULT_KINDS) - 1);
    }
}

/* The first Produce request has acks=0, so it gets no response. */
TEST(test_frames__finds_the_write_in_pieces_of_any_size)
{
    /* clang-format off */
    uint8_t requests[] = {
        0, 0, 0, 10, 0, API_PRODUCE, 0, 9, 0, 0, 0, 1, 7, 7,
        0, 0, 0, 8,  0, API_FETCH,   0, 9, 0, 0, 0, 2,
        0, 0, 0, 9,  0, API_END_TXN, 0, 3, 0, 0, 0, 3, 7};
    uint8_t responses[] = {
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
                                      MIN(piece, sizeof responses - forwarded),
                                      true);
            forwarded += n;
        } while (n == piece);
        ck_assert_uint_ge(forwarded, 16); /* the whole Fetch response */
        ck_assert_uint_lt(forwarded, 24); /* less than the next header */
    }
}

TEST(test_frames__finds_only_a_deletion_of_the_canary, 0, 2)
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

TEST(test_frames__counts_share_fetch_as_a_write)
{
    uint8_t request[] = {0, 0, 0, 8, 0, API_SHARE_FETCH, 0, 1, 0, 0, 0, 1};
    uint8_t response[] = {0, 0, 0, 4, 0, 0, 0, 1};
    struct frames f = {0};
    frames_scan_requests(&f, request, sizeof request);
    ck_assert_uint_eq(
        frames_scan_responses(&f, response, sizeof response, true), 0);
}

TEST(test_schedule__of_a_list_is_that_of_release_0_4)
{
    struct fault_schedule s;
    unsigned hash = 0;
    ck_assert(fault_schedule_init(&s, 7,
                                  "kill,pause,rolling-restart,leader,"
                                  "coordinator,slow,reset,lost-response"));
    for (int i = 0; i < 100; i++) {
        struct fault f = fault_schedule_next(&s);
        hash = hash * 31 + f.kind +
               (unsigned)(f.calm_ms + f.duration_ms + f.broker + f.delay_ms);
    }
    ck_assert_uint_eq(hash, 2389383524U);
}

/* An EndTxn version 1 that commits, and a response without an error. */
struct end_txn_frames {
    uint8_t request[28], response[14];
};
static const struct end_txn_frames commit = {{[3] = 24,
                                              [5] = API_END_TXN,
                                              [7] = 1,
                                              [11] = 9,
                                              [15] = 1,
                                              [16] = 't',
                                              [27] = 1},
                                             {[3] = 10, [7] = 9}};

TEST(test_rewrite__reports_only_an_abort_that_happened, 0, 3)
{
    static const uint8_t errors[][2] = {
        {KAFKA_NONE, KAFKA_UNKNOWN_PRODUCER_ID},
        {KAFKA_INVALID_TXN_STATE, KAFKA_CONCURRENT_TRANSACTIONS},
        {KAFKA_NOT_COORDINATOR, KAFKA_NOT_COORDINATOR}};
    struct end_txn_frames first = commit, second = commit;
    struct frames f = {.wanted = REWRITE_COMMIT};
    frames_scan_requests(&f, first.request, sizeof first.request);
    ck_assert_int_eq(first.request[27], 0);
    first.response[13] = errors[_i][0];
    ck_assert_uint_eq(frames_scan_responses(&f, first.response, 14, false), 14);
    ck_assert_int_eq(first.response[13], errors[_i][1]);
    ck_assert_int_eq(f.n_injected, _i == 0);
    frames_scan_requests(&f, second.request, sizeof second.request);
    frames_scan_responses(&f, second.response, sizeof second.response, false);
    ck_assert_mem_eq(&second, &commit, sizeof commit);
}

TEST(test_rewrite__never_passes_a_split_response)
{
    for (size_t cut = 1; cut < sizeof commit.response; cut++) {
        struct end_txn_frames t = commit;
        struct frames f = {.wanted = REWRITE_COMMIT};
        frames_scan_requests(&f, t.request, sizeof t.request);
        size_t passed = frames_scan_responses(&f, t.response, cut, false);
        if (passed == cut) {
            passed +=
                frames_scan_responses(&f, t.response + cut, 14 - cut, false);
        }
        ck_assert(passed < 14 || t.response[13] == KAFKA_UNKNOWN_PRODUCER_ID);
    }
}

TEST(test_rewrite__leaves_a_split_or_malformed_request_alone)
{
    struct end_txn_frames t = commit;
    struct frames split = {.wanted = REWRITE_COMMIT}, malformed = split;
    frames_scan_requests(&split, t.request, 20);
    frames_scan_requests(&split, t.request + 20, sizeof t.request - 20);
    t.request[15] = 100; /* the length of the transactional id */
    frames_scan_requests(&malformed, t.request, sizeof t.request);
    ck_assert(!split.rewriting && !malformed.rewriting && t.request[27] == 1);
}

TEST(test_rewrite__releases_records_but_not_gaps)
{
    /* The header of version 1, and then the body. */
    uint8_t frame[128] = {[1] = API_SHARE_ACKNOWLEDGE, [3] = 1};
    const size_t header_size = 11;
    int8_t types[] = {1, 0, 3};
    struct share_acknowledge_request_acknowledgement_batch batch = {
        .last_offset = 2, .acknowledge_types = types, .n_acknowledge_types = 3};
    struct share_acknowledge_request_partition partition = {
        .partition_index = 5,
        .acknowledgement_batches = &batch,
        .n_acknowledgement_batches = 1};
    struct share_acknowledge_request_topic topic = {.partitions = &partition,
                                                    .n_partitions = 1};
    const struct share_acknowledge_request in = {.topics = &topic,
                                                 .n_topics = 1};
    struct wire_writer out;
    struct rewrite r;
    wire_writer_init(&out, 0);
    share_acknowledge_request_encode(&out, &in, 1);
    wire_writer_copy(&out, frame + header_size);
    size_t size = header_size + out.size;
    wire_writer_free(&out);
    ck_assert(rewrite_request(&r, REWRITE_ACKNOWLEDGEMENTS,
                              (struct rewrite_frame){frame, size}));
    ck_assert_mem_eq(frame + size - 7, "\2\0\2",
                     3); /* Four empty lists of tags follow. */
    ck_assert(r.n_released == 1 && r.released[0].partition == 5);
}

TEST(test_schedule__postpones_the_faults_of_a_late_group)
{
    for (uint64_t seed = 0; seed < 100; seed++) {
        struct fault_schedule s;
        const unsigned later = FAULTS_GENERAL | FAULTS_OF_GROUPS;
        ck_assert(fault_schedule_init(&s, seed, "all"));
        for (int i = 0; i < 6; i++) {
            ck_assert_int_le(fault_schedule_take(&s, FAULTS_GENERAL).kind,
                             FAULT_LOST_RESPONSE);
        }
        ck_assert_int_eq(fault_schedule_take(&s, later).kind, FAULT_REBALANCE);
        ck_assert_int_eq(fault_schedule_take(&s, later).kind,
                         FAULT_EXPIRE_SESSION);
    }
}
