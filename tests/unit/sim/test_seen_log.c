/* The simulator's probe counts a lost disk towards a majority only for the
 * entries that were on it. */
#include "tests/sim/seen_log.h"
#include "tests/unit/support/runner/test.h"

enum { PRINT = 77 };

/* Entries 1 to 4 are of term 1. A leader of term 2 wrote 5 and 6, which one
 * replica has; the leader of term 3 did not know them, and wrote 5 to 7. */
static struct seen_log two_logs(void)
{
    struct seen_log log = {.size = 0};
    for (uint64_t i = 1; i <= 4; i++) {
        ck_assert_int_eq(seen_log_add(&log, i, 1, i > 1, PRINT), SEEN_NEW);
    }
    seen_log_add(&log, 5, 2, 1, PRINT);
    seen_log_add(&log, 6, 2, 2, PRINT);
    seen_log_add(&log, 5, 3, 1, PRINT);
    seen_log_add(&log, 6, 3, 3, PRINT);
    seen_log_add(&log, 7, 3, 3, PRINT);
    return log;
}

TEST(a_lost_disk_had_its_own_entries)
{
    struct seen_log log = two_logs();
    struct seen_disk lost = {.id = 11, .last = 6, .last_term = 2};
    ck_assert(seen_log_was_on(&log, &lost, 11, 6, 2));
    ck_assert(seen_log_was_on(&log, &lost, 11, 5, 2));
    ck_assert(seen_log_was_on(&log, &lost, 11, 4, 1));
    /* the next leader wrote other entries at the same indexes */
    ck_assert(!seen_log_was_on(&log, &lost, 11, 5, 3));
    ck_assert(!seen_log_was_on(&log, &lost, 11, 6, 3));
    /* written after the disk was lost */
    ck_assert(!seen_log_was_on(&log, &lost, 11, 7, 2));
    ck_assert(!seen_log_was_on(&log, &lost, 11, 7, 3));
    seen_log_free(&log);
}

TEST(another_replica_has_nothing_of_it)
{
    struct seen_log log = two_logs();
    struct seen_disk lost = {.id = 11, .last = 7, .last_term = 3};
    struct seen_disk none = {.id = 0};
    ck_assert(seen_log_was_on(&log, &lost, 11, 7, 3));
    ck_assert(!seen_log_was_on(&log, &lost, 14, 7, 3));
    ck_assert(!seen_log_was_on(&log, &none, 11, 1, 1));
    seen_log_free(&log);
}

TEST(what_is_not_known_does_not_count)
{
    struct seen_log log = {.size = 0};
    struct seen_disk lost = {.id = 11, .last = 301, .last_term = 4};
    seen_log_add(&log, 301, 4, 4, PRINT);
    seen_log_add(&log, 300, 4, 0, PRINT);
    ck_assert(seen_log_was_on(&log, &lost, 11, 300, 4));
    ck_assert(!seen_log_was_on(&log, &lost, 11, 299, 4));
    ck_assert(!seen_log_was_on(&log, &lost, 11, 299, 0));
    seen_log_free(&log);
}

TEST(one_entry_has_one_past)
{
    struct seen_log log = two_logs();
    ck_assert_int_eq(seen_log_add(&log, 6, 3, 3, PRINT), SEEN_BEFORE);
    ck_assert_int_eq(seen_log_add(&log, 6, 3, 0, PRINT), SEEN_BEFORE);
    ck_assert_int_eq(seen_log_add(&log, 6, 3, 2, PRINT), SEEN_OTHERWISE);
    ck_assert_int_eq(seen_log_add(&log, 6, 3, 3, PRINT + 1), SEEN_OTHERWISE);
    seen_log_free(&log);
}
