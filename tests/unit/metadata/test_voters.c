/* Which brokers vote on the metadata. */
#include <string.h>

#include "metadata/controller/voters.h"
#include "tests/unit/support/runner/test.h"

/* Each string has one character per broker. States: d drained, x absent, n new,
 * + always a voter, - never a voter. */
static const struct {
    const char *racks, *states, *votes;
} cases[] = {
    {"a", ".", "v"},
    {"aa", "..", "v."},
    {"aaa", "..n", "v.."},
    {"aaaa", "....", "vvv."},
    {"aaaaaaa", ".......", "vvvvv.."},
    {"aabc", "....", "v.vv"},
    {"aaaaabbcc", ".........", "vv...vvv."},
    {"aaaa", "x...", ".vvv"},
    {"abbb", "x...", ".vvv"},
    {"aaaaa", "xx...", "vvvvv"}, /* dead brokers do not reduce the voters */
    {"aaaaa", "dd...", "..vvv"},
    {"aaa", "d..", "vvv"},
    {"aaaa", "xd..", ".vvv"},
    {"aaaa", "...+", "vv.v"},
    {"aaaa", "++++", "vvvv"},
    {"aaaa", "-x..", ".vvv"},
    {"aaa", "-..", ".vv"},
    {"aaa", "---", "v.."},
};

TEST(test_voters__table, 0, sizeof cases / sizeof *cases)
{
    static const char *const racks[] = {NULL, "b", "c"};
    struct voter_candidate list[16] = {0};
    char votes[16] = "";
    int n = (int)strlen(cases[_i].racks);
    for (int i = 0; i < n; i++) {
        char state = cases[_i].states[i];
        list[i] =
            (struct voter_candidate){.rack = racks[cases[_i].racks[i] - 'a'],
                                     .setting = state == '+'   ? VOTER_ALWAYS
                                                : state == '-' ? VOTER_NEVER
                                                               : VOTER_AUTO,
                                     .is_new = state == 'n',
                                     .drained = state == 'd',
                                     .absent = state == 'x'};
    }
    voters_choose(list, n, voters_count(list, n));
    for (int i = 0; i < n; i++) {
        votes[i] = list[i].chosen ? 'v' : '.';
    }
    ck_assert_str_eq(votes, cases[_i].votes);
}

TEST(test_dedicated_controllers_vote_first, 0, 5)
{
    static const struct {
        int controllers, voters;
    } sizes[] = {{0, 5}, {1, 3}, {3, 3}, {4, 3}, {5, 5}};
    enum { N = 8 };
    struct voter_candidate nodes[N] = {0};
    for (int i = 0; i < sizes[_i].controllers; i++) {
        nodes[N - 1 - i].dedicated = true; /* the newest members */
    }
    int n_voters = voters_count(nodes, N), of_controllers = 0;
    ck_assert_int_eq(n_voters, sizes[_i].voters);
    voters_choose(nodes, N, n_voters);
    for (int i = 0; i < N; i++) {
        of_controllers += nodes[i].chosen && nodes[i].dedicated;
    }
    ck_assert_int_eq(of_controllers, sizes[_i].controllers < n_voters
                                         ? sizes[_i].controllers
                                         : n_voters);
}
