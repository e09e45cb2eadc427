/* The assignors of share groups and streams groups, on random groups that grow
 * and shrink. */
#include "coordinator/share/simple_assignor.h"
#include "coordinator/streams/sticky_assignor.h"
#include "jepsen/support/random.h"
#include "tests/unit/support/runner/test.h"

#define MOST 24 /* members, partitions or tasks */
#define ROUNDS 500

static struct arena arena;
static struct prng prng;

static void begin(void)
{
    arena_init(&arena, 0);
    prng_seed(&prng, 1);
}

static void end(void)
{
    arena_free(&arena);
}

static int up_to(int most)
{
    return (int)prng_between(&prng, 1, (uint64_t)most);
}

static unsigned bits_of(const struct simple_member *m)
{
    unsigned bits = 0;
    for (int i = 0; i < m->n_partitions; i++) {
        bits |= 1u << m->partitions[i];
    }
    ASSERT(__builtin_popcount(bits) == m->n_partitions);
    return bits;
}

/* Checks that the first `n` members share the partitions in [from, to). */
static void check_pool(const struct simple_member *members, int n, int from,
                       int to)
{
    int width = to - from, copies = (n + width - 1) / width;
    int holders[MOST] = {0};
    for (int i = 0; i < n; i++) {
        int load = 0;
        for (int p = from; p < to; p++) {
            bool holds = bits_of(&members[i]) >> p & 1;
            holders[p] += holds;
            load += holds;
        }
        ck_assert(load == copies * width / n || load == copies * width / n + 1);
    }
    for (int p = from; p < to; p++) {
        ck_assert_int_eq(holders[p], copies);
    }
}

TEST_CASE("all", .timeout = 120, .setup = begin, .teardown = end);

TEST(test_simple__is_balanced_and_sticky)
{
    static const int topics[] = {0, 1};
    struct simple_member members[MOST] = {0};
    for (int round = 0; round < ROUNDS; round++) {
        int n = up_to(MOST), split = up_to(MOST / 2);
        int first[] = {0, split, split + up_to(MOST / 2)};
        int read_both = round % 2 == 0 ? n : up_to(n);
        for (int i = 0; i < n; i++) {
            members[i].topics = topics;
            members[i].n_topics = i < read_both ? 2 : 1;
        }
        simple_assign(&arena, first, 2, members, n);
        check_pool(members, n, 0, read_both == n ? first[2] : split);
        if (read_both < n) {
            check_pool(members, read_both, split, first[2]);
            ck_assert_uint_eq(bits_of(&members[n - 1]) >> split, 0);
        }
        struct simple_member reversed[MOST];
        for (int i = 0; i < n; i++) {
            reversed[i] = members[n - 1 - i];
        }
        simple_assign(&arena, first, 2, reversed, n);
        for (int i = 0; i < n; i++) {
            ck_assert_uint_eq(bits_of(&reversed[i]),
                              bits_of(&members[n - 1 - i]));
        }
    }
}

/* Each letter of `members` is one member, and names the member's process.
 * Members beyond the end of the string have left. */
static void assign(const char *members, struct sticky_task *tasks, int n_tasks,
                   int standbys)
{
    struct wire_str processes[MOST];
    int n = (int)strlen(members);
    for (int i = 0; i < n; i++) {
        processes[i] = (struct wire_str){&members[i], 1};
    }
    for (struct sticky_task *t = tasks; t < tasks + n_tasks; t++) {
        t->before = (struct sticky_owners){
            .active = t->after.active < n ? t->after.active : -1};
        for (int i = 0; i < t->after.n_standbys; i++) {
            if (t->after.standbys[i] < n) {
                t->before.standbys[t->before.n_standbys++] =
                    t->after.standbys[i];
            }
        }
    }
    sticky_assign(&arena, processes, n, tasks, n_tasks, standbys);
}

/* Subtopologies of four tasks, of which every other one is stateful. */
static void new_tasks(struct sticky_task tasks[MOST])
{
    for (int i = 0; i < MOST; i++) {
        tasks[i] = (struct sticky_task){
            .partition = i % 4, .stateful = i / 4 % 2 == 0, .after.active = -1};
    }
}

static void check_standbys(const char *members, const struct sticky_task *t,
                           int wanted)
{
    unsigned all = 0, holding = 1u << (members[t->after.active] - 'a');
    for (const char *m = members; *m != '\0'; m++) {
        all |= 1u << (*m - 'a');
    }
    for (int i = 0; i < t->after.n_standbys; i++) {
        holding |= 1u << (members[t->after.standbys[i]] - 'a');
    }
    int others = __builtin_popcount(all) - 1;
    ck_assert_int_eq(t->after.n_standbys, !t->stateful      ? 0
                                          : wanted < others ? wanted
                                                            : others);
    ck_assert_int_eq(__builtin_popcount(holding), t->after.n_standbys + 1);
}

TEST(test_sticky__places_every_standby_in_another_process_kafka_20899)
{
    struct sticky_task tasks[MOST];
    new_tasks(tasks);
    for (int round = 0; round < ROUNDS; round++) {
        char members[MOST] = "";
        int n = up_to(8), n_tasks = up_to(MOST), standbys = up_to(3),
            load[MOST] = {0};
        for (int i = 0; i < n; i++) {
            members[i] = (char)('a' + up_to(up_to(5)));
        }
        assign(members, tasks, n_tasks, standbys);
        for (int i = 0; i < n_tasks; i++) {
            check_standbys(members, &tasks[i], standbys);
            load[tasks[i].after.active]++;
        }
        for (int i = 0; i < n; i++) {
            ck_assert(load[i] == n_tasks / n || load[i] == n_tasks / n + 1);
        }
        assign(members, tasks, n_tasks, standbys);
        for (int i = 0; i < n_tasks; i++) {
            ck_assert_int_eq(tasks[i].after.active, tasks[i].before.active);
        }
    }
}

TEST(test_sticky__balances_standbys_beyond_the_quota)
{
    struct sticky_task tasks[MOST];
    int load[MOST] = {0};
    new_tasks(tasks);
    assign("aaabbbbbbbbbbbbbbbbbbbbb", tasks, MOST, 1);
    for (int i = 0; i < MOST; i++) {
        load[tasks[i].after.standbys[0]] += tasks[i].after.n_standbys;
    }
    for (int i = 0; i < 3; i++) {
        ck_assert(load[i] == 3 || load[i] == 4);
    }
}

TEST(test_sticky__promotes_a_standby)
{
    struct sticky_task tasks[MOST];
    new_tasks(tasks);
    tasks[0].after =
        (struct sticky_owners){.active = 3, .standbys = {2}, .n_standbys = 1};
    assign("abc", tasks, 1, 1);
    ck_assert_int_eq(tasks[0].after.active, 2);
}

TEST(test_sticky__spreads_tasks_over_processes_and_subtopologies)
{
    struct sticky_task tasks[MOST];
    int second[2] = {0};
    new_tasks(tasks);
    assign("aaaabbbb", tasks, 2, 0);
    ck_assert_int_ne(tasks[0].after.active / 4, tasks[1].after.active / 4);
    assign("a", tasks, 8, 0);
    assign("ab", tasks, 8, 0);
    for (int i = 0; i < 8; i++) {
        second[i / 4] += tasks[i].after.active;
    }
    ck_assert(second[0] == 2 && second[1] == 2);
}
