/* Whether a cluster would survive the loss of a broker or a rack. */
#include <string.h>

#include "broker/fault_tolerance.h"
#include "tests/unit/support/runner/test.h"

/* The first three strings have a character for each broker. Voters: v, or x if
 * down. Replicas of one partition: r, or x if out of sync. */
static const struct {
    const char *racks, *voters, *replicas;
    bool broker, rack;
    int warning; /* -1: none */
    int min_isr;
} cases[] = {
    {"abc", "vvv", "rrr", true, true, -1, 1},
    {"abc", "vvv", "rrx", false, false, -1, 1},
    {"abc", "vvx", "rrr", false, false, -1, 1},
    {"aaa", "vvv", "rrr", true, false, -1, 1},
    {"a", "v", "r", false, false, -1, 1},
    {"abc", "vvv", "r..", false, false, TOLERANCE_ONE_REPLICA, 1},
    {"abc", "vvv", "rr.", false, false, TOLERANCE_TWO_REPLICAS, 1},
    {"abc", "v..", "rrr", false, false, TOLERANCE_VOTERS, 1},
    {"aabc", "v.vv", "rrr.", true, false, TOLERANCE_CROWDED, 1},
    {"aabc", "v.vv", "rrrr", true, false, TOLERANCE_FEW_RACKS, 1},
    {"aaabc", "vvvvv", "r..rr", true, false, TOLERANCE_VOTERS, 1},
    {"aabbc", "vvvvv", "rrrrr", true, true, -1, 1},
    {"aabbc", "vvvvv", "rrrrx", true, false, -1, 1},
    {"abc", "vvv", "rrr", true, true, -1, 2},
    {"abc", "vvv", "rrr", false, false, TOLERANCE_MIN_ISR, 3},
    {"aaa", "vvv", "rrr", false, false, TOLERANCE_MIN_ISR, 5},
    {"aaaaa", "vvvvv", "rrrrr", true, false, -1, 4},
    {"aaaaa", "vvvvv", "rrrrx", false, false, -1, 4},
    {"aabbc", "vvvvv", "rrrrr", true, true, -1, 3},
    {"aabbc", "vvvvv", "rrrrr", true, false, TOLERANCE_MIN_ISR, 4},
};

TEST(test_fault_tolerance__table, 0, sizeof cases / sizeof *cases)
{
    static const char *const racks[] = {"a", "b", "c"};
    struct tolerance_broker brokers[8];
    node_id replicas[8], isr[8];
    struct partition_facts p = {.replicas = replicas, .isr = isr};
    struct fault_tolerance t;
    struct arena arena = {0};
    int n = (int)strlen(cases[_i].racks);
    for (int i = 0; i < n; i++) {
        brokers[i] =
            (struct tolerance_broker){.node = i,
                                      .rack = racks[cases[_i].racks[i] - 'a'],
                                      .up = cases[_i].voters[i] != 'x',
                                      .votes = cases[_i].voters[i] != '.'};
        if (cases[_i].replicas[i] != '.') {
            replicas[p.n_replicas++] = i;
        }
        if (cases[_i].replicas[i] == 'r') {
            isr[p.n_isr++] = i;
        }
    }
    fault_tolerance_begin(&t, brokers, n);
    fault_tolerance_add_partition(&t, "orders", false, 0, &p,
                                  cases[_i].min_isr);
    fault_tolerance_finish(&t, &arena);
    ck_assert_int_eq(t.survives_broker, cases[_i].broker);
    ck_assert_int_eq(t.survives_rack, cases[_i].rack);
    for (int i = 0; i < TOLERANCE_WARNINGS; i++) {
        ck_assert_int_eq(t.warnings[i] != NULL, i == cases[_i].warning);
    }
    arena_free(&arena);
}
