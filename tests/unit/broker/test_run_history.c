/* A data directory's history of broker runs, and its record of each peer's
 * progress. */
#include <string.h>

#include "broker/disk/run_history.h"
#include "tests/unit/support/runner/test.h"

static bool covers(const struct history *h, uint64_t number, uint64_t id,
                   uint64_t progress)
{
    return history_covers(h, &(struct run_mark){number, id, progress});
}

TEST_CASE("history");

TEST(test_run__is_covered_as_far_as_recovery_found_it)
{
    struct history h = {0};
    history_begin_run(&h, 11, 0, 0);
    history_begin_run(&h, 22, 0, 500);
    ck_assert(covers(&h, 0, 0, 0));
    ck_assert(covers(&h, 1, 11, 500));
    ck_assert(!covers(&h, 1, 11, 501));
    ck_assert(covers(&h, 2, 22, 9000));
}

TEST(test_lost_run__is_not_made_up_for_by_restarts)
{
    struct history h = {0};
    for (uint64_t i = 1; i <= HISTORY_RUNS; i++) {
        history_begin_run(&h, 100 + i, 0, 1000 * i);
        ck_assert(!covers(&h, 2, 22, 1));
    }
}

TEST(test_old_marks_and_new_logs__are_no_rollback)
{
    struct history h = {0};
    for (uint64_t i = 1; i <= 3 * HISTORY_RUNS; i++) {
        history_begin_run(&h, 100 + i, 0, 1000 * i);
        ck_assert(covers(&h, 1, 101, 2000));
    }
    /* A restart with another number of shards. */
    history_begin_run(&h, 7, 1, 3);
    ck_assert(covers(&h, 3 * HISTORY_RUNS, 100 + 3 * HISTORY_RUNS, 1u << 30));
}

TEST(test_rollback__counts_once)
{
    struct history h = {0};
    history_begin_run(&h, 11, 0, 0);
    history_note_rollback(&h, &(struct run_mark){5, 55, 70});
    ck_assert(h.rolled_back);
    history_begin_run(&h, 22, 0, 9);
    ck_assert(covers(&h, 5, 55, 70));
    ck_assert(!covers(&h, 5, 55, 71));
    ck_assert(!covers(&h, 1, 11, 10));
    ck_assert_uint_eq(h.runs[h.n_runs - 1].number, 6);
}

TEST(test_mark__is_kept_until_the_peer_has_checked_it)
{
    struct history h = {0};
    const struct run_mark none = {0};
    struct history_peer first = {3, {{1}}, {1, 11, 40}};
    struct history_peer second = {3, {{1}}, {2, 22, 90}};
    struct history_peer new_disk = {3, {{2}}, {1, 33, 5}};
    ck_assert(history_peer_runs(&h, &first, &none));
    ck_assert(history_peer_advanced(&h, 3, 11, 50));
    ck_assert(!history_peer_advanced(&h, 3, 22, 60));
    ck_assert(!history_peer_runs(&h, &second, &none));
    ck_assert(!history_peer_runs(&h, &second, &first.mark));
    ck_assert(history_peer_runs(&h, &second, &(struct run_mark){1, 11, 50}));
    ck_assert_uint_eq(history_peer_mark(&h, 3, &first.directory).id, 22);
    ck_assert_uint_eq(history_peer_mark(&h, 3, &new_disk.directory).number, 0);
    ck_assert(history_peer_runs(&h, &new_disk, &none));
    ck_assert_int_eq(h.n_peers, 1);
}

TEST(test_file__is_bounded_and_checked)
{
    static struct history h, read;
    struct buffer bytes = {0}, again = {0};
    for (int i = 1; i <= 2 * HISTORY_PEERS; i++) {
        struct history_peer peer = {i, {{(uint8_t)i}}, {1, (uint64_t)i, 2}};
        history_begin_run(&h, (uint64_t)i, 4, 8);
        ck_assert(history_peer_runs(&h, &peer, &peer.mark));
    }
    h.rolled_back = true;
    history_encode(&h, &bytes);
    ck_assert(history_decode(bytes.data, bytes.size, &read));
    ck_assert(read.rolled_back);
    history_encode(&read, &again);
    ck_assert_uint_eq(again.size, bytes.size);
    ck_assert_mem_eq(again.data, bytes.data, bytes.size);
    for (size_t i = 0; i < bytes.size; i += 37) {
        ck_assert(!history_decode(bytes.data, i, &read));
        bytes.data[i] ^= 1;
        ck_assert(!history_decode(bytes.data, bytes.size, &read));
        bytes.data[i] ^= 1;
    }
    buffer_free(&bytes);
    buffer_free(&again);
}
