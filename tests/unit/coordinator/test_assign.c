/* The assignors give each partition to exactly one subscriber, evenly and with
 * the fewest moves. */
#include <string.h>

#include "coordinator/consumer/assign.h"
#include "tests/unit/support/runner/test.h"

#define N_TOPICS 3
#define MEMBERS_MAX 7

static struct arena arena;
static struct assign_topic topics[N_TOPICS];
static struct assign_member members[MEMBERS_MAX];
static const int all[N_TOPICS] = {0, 1, 2};

static void setup(void)
{
    arena_init(&arena, 0);
    memset(members, 0, sizeof members);
    for (int i = 0; i < N_TOPICS; i++) {
        topics[i] = (struct assign_topic){.id = {{(uint8_t)(i + 1)}},
                                          .n_partitions = i == 2 ? 4 : 6};
    }
    for (int i = 0; i < MEMBERS_MAX; i++) {
        members[i].topics = all;
        members[i].n_topics = N_TOPICS;
    }
}

static void teardown(void)
{
    arena_free(&arena);
}

/* How many members have a partition. */
static int owners(int n, int topic, int32_t partition)
{
    const struct share one = {.topic = topics[topic].id,
                              .partition = partition};
    int found = 0;
    for (int i = 0; i < n; i++) {
        for (int k = 0; k < members[i].n_shares; k++) {
            found += share_compare(&members[i].shares[k], &one) == 0;
        }
    }
    return found;
}

static void check_once(int n)
{
    for (int t = 0; t < N_TOPICS; t++) {
        for (int32_t p = 0; p < topics[t].n_partitions; p++) {
            ck_assert_int_eq(owners(n, t, p), 1);
        }
    }
}

TEST_CASE("all", .setup = setup, .teardown = teardown);

TEST(test_uniform__is_even_and_moves_little)
{
    struct assign_member before[MEMBERS_MAX];
    for (int n = 1; n <= MEMBERS_MAX; n++) {
        int kept = 0;
        memcpy(before, members, sizeof before);
        assign_uniform(&arena, topics, N_TOPICS, members, n);
        check_once(n);
        for (int i = 0; i < n; i++) {
            ck_assert_int_ge(members[i].n_shares, 16 / n);
            ck_assert_int_le(members[i].n_shares, (16 + n - 1) / n);
            for (int k = 0; k < before[i].n_shares; k++) {
                for (int j = 0; j < members[i].n_shares; j++) {
                    kept += share_compare(&before[i].shares[k],
                                          &members[i].shares[j]) == 0;
                }
            }
        }
        /* only the new member's partitions have moved */
        ck_assert_int_eq(kept, n == 1 ? 0 : 16 - members[n - 1].n_shares);
    }
}

TEST(test_uniform__keeps_to_subscriptions)
{
    static const int last[] = {2};
    members[1].topics = last;
    members[1].n_topics = 1;
    members[2].n_topics = 0;
    assign_uniform(&arena, topics, N_TOPICS, members, 3);
    check_once(3);
    ck_assert_int_eq(members[0].n_shares, 12);
    ck_assert_int_eq(members[1].n_shares, 4);
    ck_assert_int_eq(members[2].n_shares, 0);
    /* No member subscribes to any topic. */
    assign_uniform(&arena, topics, N_TOPICS, &members[2], 1);
    ck_assert_int_eq(members[2].n_shares, 0);
}

/* A stored assignment with a negative partition number is ignored, and not
 * mistaken for a partition of another topic. */
TEST(test_uniform__knows_no_partition_below_the_first)
{
    static const int second[] = {1};
    const struct share odd = {.topic = topics[1].id, .partition = -1};
    members[0].topics = second;
    members[0].n_topics = 1;
    members[0].shares = &odd;
    members[0].n_shares = 1;
    assign_uniform(&arena, topics, 2, members, 1);
    ck_assert_int_eq(members[0].n_shares, topics[1].n_partitions);
}

TEST(test_range__gives_neighbours_and_the_same_of_like_topics)
{
    assign_range(&arena, topics, N_TOPICS, members, 4);
    check_once(4);
    for (int i = 0; i < 4; i++) {
        int n = i < 2 ? 2 : 1; /* four members share six partitions */
        ck_assert_int_eq(members[i].n_shares, 2 * n + 1);
        for (int k = 0; k < n; k++) {
            ck_assert_int_eq(members[i].shares[k].partition,
                             members[i].shares[n + k].partition);
            ck_assert_int_eq(members[i].shares[k].partition,
                             members[i].shares[0].partition + k);
        }
    }
}
