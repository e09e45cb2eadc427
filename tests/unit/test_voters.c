/* Which brokers vote on the metadata. */
#include <check.h>
#include <string.h>

#include "metadata/voters.h"

/* A character for each broker. States: d drained, x absent, n new, + always,
 * - never. */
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
    {"aaaaa", "xx...", "vvvvv"}, /* never fewer because some are dead */
    {"aaaaa", "dd...", "..vvv"},
    {"aaa", "d..", "vvv"},
    {"aaaa", "xd..", ".vvv"},
    {"aaaa", "...+", "vv.v"},
    {"aaaa", "++++", "vvvv"},
    {"aaaa", "-x..", ".vvv"},
    {"aaa", "-..", ".vv"},
    {"aaa", "---", "v.."},
};

START_TEST(test_voters__table)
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
END_TEST

int main(void)
{
    Suite *s = suite_create("voters");
    TCase *c = tcase_create("voters");
    tcase_add_loop_test(c, test_voters__table, 0, sizeof cases / sizeof *cases);
    suite_add_tcase(s, c);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_NORMAL);
    int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed == 0 ? 0 : 1;
}
