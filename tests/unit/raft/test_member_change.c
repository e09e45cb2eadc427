/* Membership changes of a Raft group, across leader changes, and their safety
 * rules. */
#include <string.h>

#include "raft/membership/next_step.h"
#include "tests/sim/raft_lab_impl.h"
#include "tests/unit/support/runner/test.h"

enum { A, B, C, D, E };

static struct lab *lab;

static struct group *group(int at)
{
    return lab->nodes[at].group;
}

/* `who` lists the desired members, such as "ABD", with the most preferred
 * leader first. */
static void set_desired(int at, const char *who)
{
    struct group_replica list[LAB_MAX];
    int n = (int)strlen(who);

    for (int i = 0; i < n; i++)
        list[i] = (struct group_replica){(replica_id)(who[i] - 'A') + 1,
                                         who[i] - 'A'};
    ck_assert_int_eq(group_want(group(at), list, n, n), ERR_OK);
}

static const char *wanted;

/* Sets the desired members on all running replicas. */
static void want(const char *who)
{
    wanted = who;
    for (int at = 0; at < lab->n; at++)
        if (lab->nodes[at].host != NULL)
            set_desired(at, who);
}

/* The members according to one replica's log. In "ABd", D is a learner. */
static const char *members(int at)
{
    static char text[GROUP_MEMBERS_MAX + 1];
    const struct raft_members *m = &group(at)->members;

    for (int i = 0; i < m->n; i++)
        text[i] = (char)((m->list[i].role == MEMBER_VOTER ? 'A' : 'a') +
                         (int)m->list[i].id - 1);
    text[m->n] = '\0';
    return text;
}

static void begin(int n, int n_first)
{
    lab = lab_new_joining(n, n_first, 1, GUARD_ALL);
    lab_elect(lab, A);
    lab_settle(lab);
    lab_run(lab, 600);
    ck_assert_int_eq(lab_leader(lab), A);
}

static void end(void)
{
    ck_assert_msg(lab->violation == NULL, "%s", lab->violation);
    lab_free(lab);
}

/* Whether the change has finished. As a broker does, passes the desired members
 * again to a leader that lacks them. */
static bool is_done(void)
{
    int leader = lab_leader(lab);

    if (leader >= 0 && !group_has_wish(group(leader)))
        set_desired(leader, wanted);
    return leader >= 0 && group_change(group(leader)).done;
}

static void run_until_done(uint64_t ms)
{
    for (uint64_t t = 0; t < ms && !is_done(); t += 50)
        lab_run(lab, 50);
    ck_assert(is_done());
    lab_run(lab, 600);
}

static void propose(int n)
{
    for (int i = 0; i < n; i++) {
        ck_assert_int_eq(lab_propose(lab, lab_leader(lab), "entry"), ERR_OK);
        lab_settle(lab);
    }
}

TEST_CASE("group_change", .timeout = 60);

/* ---- reaching the desired members ---------------------------------------- */

TEST(one_is_replaced)
{
    begin(4, 3);
    propose(20);
    want("ABD");
    run_until_done(5000);
    ck_assert_str_eq(members(A), "ABD");
    ck_assert_str_eq(members(D), "ABD");
    ck_assert_str_eq(members(C), "ABDc"); /* C learned of its demotion */
    ck_assert_uint_eq(lab->nodes[D].applied, lab->nodes[A].applied);
    propose(3);
    lab_crash(lab, B, 0); /* A and D are a majority */
    propose(3);
    end();
}

/* Runs for 50 ms while D's disk is stalled. */
static void run_without_disk(void)
{
    lab_pass(lab, 50);
    for (int at = A; at <= D; at++) {
        lab_tick(lab, at);
        lab_turn(lab);
        if (at != D)
            lab_sync(lab, at);
        while (lab_deliver(lab, -1, -1, 0))
            lab_turn(lab);
    }
}

/* The learner is promoted at once even if the leader's poll interval has
 * grown. */
TEST(who_has_caught_up_votes_at_once, 0, 4)
{
    begin(4, 3);
    want("ABCD");
    lab_run(lab, 1000);
    ck_assert_int_eq(
        group_want(group(A),
                   (struct group_replica[]){{1, A}, {2, B}, {3, C}, {4, D}}, 4,
                   3),
        ERR_OK);
    for (int i = 0; i < 20; i++)
        run_without_disk();
    want("ABCD");
    for (int i = 0; i < 200 + 10 * _i; i++)
        run_without_disk();
    ck_assert_str_eq(members(A), "ABCd");
    ck_assert_int_eq(group_change(group(A)).wait, GROUP_WAIT_LOG);
    run_until_done(600);
    end();
}

TEST(a_dead_one_is_replaced)
{
    begin(4, 3);
    lab_crash(lab, C, 0);
    raft_host_peer_down(lab->nodes[A].host, C);
    want("ABD");
    run_until_done(5000);
    ck_assert_str_eq(members(A), "ABD");
    ck_assert_str_eq(members(D), "ABD");
    lab_up(lab, C); /* C still acts as a voter, but disrupts nothing */
    lab_run(lab, 20000);
    ck_assert_int_eq(lab_leader(lab), A);
    ck_assert_uint_eq(group_role(group(C)).term.v, group_role(group(A)).term.v);
    propose(3);
    end();
}

TEST(the_leader_leaves)
{
    begin(4, 3);
    want("DBC");
    run_until_done(8000);
    ck_assert_str_eq(members(D), "DBC");
    ck_assert_int_ne(lab_leader(lab), A);
    lab_run(lab, 6000); /* the preferred replica takes over */
    ck_assert_int_eq(lab_leader(lab), D);
    end();
}

/* A sole replica moves, through a brief configuration with two voters. */
TEST(the_only_one_moves)
{
    begin(2, 1);
    propose(5);
    want("B");
    run_until_done(8000);
    ck_assert_str_eq(members(B), "B");
    ck_assert_int_eq(lab_leader(lab), B);
    propose(5);
    lab_crash(lab, A, 0);
    propose(5);
    end();
}

TEST(more_and_fewer)
{
    static const char *const lists[] = {"ABC", "ABCDE", "EDA", "A",
                                        "BA",  "CDE",   "E",   "ABCDE"};

    begin(5, 1);
    for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++) {
        want(lists[i]);
        run_until_done(15000);
        ck_assert_str_eq(members(lab_leader(lab)), lists[i]);
        propose(2);
    }
    end();
}

TEST(only_the_order_changes)
{
    uint64_t before;

    begin(3, 3);
    before = group_last(group(A));
    want("BAC");
    run_until_done(1000);
    ck_assert_str_eq(members(C), "BAC");
    ck_assert_uint_eq(group_last(group(A)), before + 1);
    lab_run(lab, 6000);
    ck_assert_int_eq(lab_leader(lab), B);
    end();
}

/* An outdated list does not bring back a replica that was removed since. */
TEST(an_old_wish_is_void)
{
    begin(3, 3);
    want("ABC");
    run_until_done(1000);
    set_desired(A, "AB"); /* a newer list, which B is not given */
    for (int t = 0; t < 5000 && strcmp(members(B), "AB") != 0; t += 50)
        lab_run(lab, 50);
    ck_assert_str_eq(members(B), "AB");
    ck_assert(!group_has_wish(group(B)));
    ck_assert(group_has_dropped(group(B), C + 1, (log_index){1}));
    ck_assert(!group_has_dropped(group(B), A + 1, (log_index){1}));
    ck_assert_int_eq(group_transfer(group(A), B), ERR_OK);
    lab_run(lab, 3000);
    ck_assert_int_eq(lab_leader(lab), B);
    ck_assert_str_eq(members(B), "AB");
    end();
}

/* A new leader resumes where the last one stopped. */
TEST(leaders_change_meanwhile)
{
    begin(5, 3);
    want("ADE");
    for (int i = 0; i < 200 && !is_done(); i++) {
        int leader = lab_leader(lab);

        lab_run(lab, 50);
        if (leader >= 0 && i % 8 == 7) {
            lab_crash(lab, leader, 0);
            lab_run(lab, 3000);
            lab_up(lab, leader);
            want("ADE");
        }
    }
    run_until_done(10000);
    ck_assert_str_eq(members(lab_leader(lab)), "ADE");
    end();
}

/* ---- what it waits for --------------------------------------------------- */

static void waits(enum group_wait why, int who)
{
    struct group_change change = group_change(group(lab_leader(lab)));

    ck_assert(!change.done);
    ck_assert_int_eq(change.wait, why);
    ck_assert_int_eq((int)change.who, who + 1);
}

TEST(it_tells_what_it_waits_for)
{
    begin(4, 3);
    ck_assert_int_eq(group_change(group(B)).wait, GROUP_WAIT_LEADER);
    lab_crash(lab, D, 0);
    want("ABD");
    lab_run(lab, 2000);
    waits(GROUP_WAIT_MEMBER, D);
    lab_up(lab, D);
    run_until_done(5000);
    lab_crash(lab, B, 0);
    want("AB");
    lab_run(lab, 2000);
    waits(GROUP_WAIT_MAJORITY, B);
    lab_up(lab, B);
    want("AB");
    run_until_done(5000);
    end();
}

TEST(called_off)
{
    begin(4, 3);
    lab_crash(lab, D, 0);
    want("ABD");
    lab_run(lab, 2000);
    ck_assert_str_eq(members(A), "ABdC");
    want("ABC");
    run_until_done(1500); /* whether or not D is running */
    ck_assert_str_eq(members(B), "ABC");
    end();
}

static void set_levels(int node, unsigned level, unsigned saved)
{
    lab->nodes[node].host->level = level;
    lab->nodes[node].host->level_saved = saved;
}

/* Older releases cannot undo a membership change, so they must reject such a
 * log. The checkpoint records the feature level first. */
TEST(not_below_its_level)
{
    begin(4, 3);
    set_levels(A, LEVEL_MEMBERS - 1, LEVEL_MEMBERS - 1);
    set_levels(B, LEVEL_MEMBERS, LEVEL_MEMBERS - 1);
    want("ABD");
    lab_run(lab, 2000);
    ck_assert_int_eq(group_change(group(A)).wait, GROUP_WAIT_LEVEL);
    set_levels(A, LEVEL_MEMBERS, LEVEL_MEMBERS - 1);
    lab_run(lab, 2000);
    ck_assert_int_eq(group_change(group(A)).wait, GROUP_WAIT_LEVEL);
    ck_assert_str_eq(members(A), "ABC");
    set_levels(A, LEVEL_MEMBERS, LEVEL_MEMBERS);
    lab_run(lab, 2000);
    ck_assert_str_eq(members(B), "ABC");
    set_levels(B, LEVEL_MEMBERS, LEVEL_MEMBERS);
    run_until_done(5000);
    end();
}

TEST(lists_are_checked)
{
    struct group_replica list[GROUP_REPLICAS_MAX + 1];

    begin(1, 1);
    for (int i = 0; i <= GROUP_REPLICAS_MAX; i++)
        list[i] = (struct group_replica){(replica_id)i + 1, i};
    ck_assert_int_eq(group_want(group(A), list, 0, 0), ERR_INVALID);
    ck_assert_int_eq(group_want(group(A), list, GROUP_REPLICAS_MAX + 1,
                                GROUP_REPLICAS_MAX + 1),
                     ERR_INVALID);
    list[1].id = 1;
    ck_assert_int_eq(group_want(group(A), list, 2, 2), ERR_INVALID);
    list[1].id = 0;
    ck_assert_int_eq(group_want(group(A), list, 2, 2), ERR_INVALID);
    end();
}

/* A removed replica's files may be deleted only once a restart would no longer
 * find the replica in the WAL. */
TEST(void_before_its_files_go)
{
    begin(3, 3);
    want("AB");
    run_until_done(5000);
    ck_assert_int_eq(raft_host_delete(lab->nodes[C].host, group(C)), ERR_OK);
    lab_turn(lab);
    ck_assert_ptr_nonnull(group(C)); /* not reported as closed yet */
    lab_sync(lab, C);
    ck_assert_ptr_null(group(C));
    end();
}

/* group_seats returns only the committed configuration. */
TEST(seats_are_committed)
{
    struct group_seat seats[GROUP_MEMBERS_MAX];
    const struct raft_member list[] = {{A + 1, A, MEMBER_VOTER},
                                       {C + 1, C, MEMBER_VOTER},
                                       {B + 1, B, MEMBER_LEARNER}};
    log_index index;

    begin(3, 3);
    ck_assert_int_eq(member_change_append(group(A), list, 3), ERR_OK);
    ck_assert_int_eq(group_seats(group(A), &index, seats), 3);
    ck_assert_uint_eq(index.v, 1);
    ck_assert(seats[1].id == B + 1 && seats[1].votes);
    lab_run(lab, 600);
    ck_assert_int_eq(group_seats(group(C), &index, seats), 3);
    ck_assert_uint_gt(index.v, 1);
    ck_assert(seats[1].id == C + 1 && seats[1].votes && seats[1].node == C);
    ck_assert(seats[2].id == B + 1 && !seats[2].votes);
    end();
}

/* ---- a lost majority ----------------------------------------------------- */

/* Two of three disks are lost. The third replica recovers with all its entries,
 * and others join it. */
TEST(one_goes_on_alone)
{
    begin(5, 3);
    propose(20);
    lab_crash(lab, A, 0);
    lab_crash(lab, B, 0);
    raft_host_peer_down(lab->nodes[C].host, A);
    raft_host_peer_down(lab->nodes[C].host, B);
    lab_run(lab, 20000);
    ck_assert_int_eq(lab_leader(lab), -1);
    uint64_t had = lab->nodes[C].applied;
    raft_term_t later = {group_role(group(C)).term.v + 1000};

    ck_assert_int_eq(group_force_recover(group(C), later), ERR_OK);
    lab_run(lab, 10000);
    ck_assert_int_eq(lab_leader(lab), C);
    ck_assert_str_eq(members(C), "C");
    ck_assert_uint_ge(group_role(group(C)).term.v, later.v);
    ck_assert_uint_ge(lab->nodes[C].applied, had);
    /* Repeating the recovery has no effect. */
    ck_assert_int_eq(group_force_recover(group(C), later), ERR_OK);
    propose(3);
    want("CDE");
    run_until_done(10000);
    ck_assert_str_eq(members(C), "CDE");
    ck_assert_uint_eq(lab->nodes[D].applied, lab->nodes[C].applied);
    lab_crash(lab, C, 0);
    lab_run(lab, 10000);
    ck_assert_int_ge(lab_leader(lab), D);
    propose(3);
    end();
}

/* The new term and the new configuration are separate records in the WAL. */
TEST(forced_recovery_resumes_after_a_crash)
{
    begin(3, 3);
    propose(5);
    lab_crash(lab, A, 0);
    lab_crash(lab, B, 0);
    raft_term_t later = {group_role(group(C)).term.v + 1000};

    ck_assert_int_eq(group_force_recover(group(C), later), ERR_OK);
    lab_crash(lab, C, 1);
    lab_up(lab, C);
    lab_run(lab, 1000);
    ck_assert_uint_eq(group_role(group(C)).term.v, later.v);
    ck_assert_str_eq(members(C), "ABC");

    ck_assert_int_eq(group_force_recover(group(C), later), ERR_OK);
    lab_run(lab, 10000);
    ck_assert_str_eq(members(C), "C");
    ck_assert_int_eq(lab_leader(lab), C);
    propose(3);
    end();
}

/* Forced recovery in a cluster that never reached LEVEL_MEMBERS. */
TEST(one_goes_on_alone_below_that_level)
{
    begin(3, 3);
    for (int i = A; i <= C; i++)
        set_levels(i, LEVEL_NONE, LEVEL_NONE);
    propose(5);
    lab_crash(lab, A, 0);
    raft_host_peer_down(lab->nodes[C].host, A);
    raft_term_t later = {group_role(group(C)).term.v + 1000};

    ck_assert_int_eq(group_force_recover(group(C), later), ERR_NOT_READY);
    lab_run(lab, 1000);
    ck_assert_uint_lt(group_role(group(C)).term.v, later.v);
    ck_assert_uint_eq(lab->nodes[C].host->level, LEVEL_MEMBERS);
    set_levels(C, LEVEL_MEMBERS, LEVEL_MEMBERS); /* the level is now saved */
    ck_assert_int_eq(group_force_recover(group(C), later), ERR_OK);
    lab_run(lab, 5000);
    ck_assert_str_eq(members(C), "C");
    want("BC");
    lab_run(lab, 5000);
    /* B learns the feature level from the leader. */
    ck_assert_uint_eq(lab->nodes[B].host->level, LEVEL_MEMBERS);
    set_levels(B, LEVEL_MEMBERS, LEVEL_MEMBERS);
    run_until_done(10000);
    ck_assert_str_eq(members(B), "BC");
    end();
}

/* Only a learner survives. */
TEST(a_learner_goes_on_alone)
{
    const struct raft_member list[] = {{A + 1, A, MEMBER_VOTER},
                                       {B + 1, B, MEMBER_LEARNER}};

    begin(3, 1);
    ck_assert_int_eq(member_change_append(group(A), list, 2), ERR_OK);
    lab_run(lab, 600);
    propose(5);
    lab_run(lab, 600);
    ck_assert_str_eq(members(B), "Ab");
    lab_crash(lab, A, 0);
    raft_host_peer_down(lab->nodes[B].host, A);
    lab_run(lab, 10000);
    ck_assert_int_eq(lab_leader(lab), -1);
    uint64_t had = lab->nodes[B].applied;
    raft_term_t later = {group_role(group(B)).term.v + 1000};

    ck_assert_int_eq(group_force_recover(group(B), later), ERR_OK);
    lab_run(lab, 10000);
    ck_assert_int_eq(lab_leader(lab), B);
    ck_assert_str_eq(members(B), "B");
    ck_assert_uint_ge(lab->nodes[B].applied, had);
    propose(3);
    want("BC");
    run_until_done(10000);
    /* Repeating the recovery has no effect. */
    ck_assert_int_eq(group_force_recover(group(C), later), ERR_OK);
    propose(3);
    end();
}

/* The last voter steps down but stays up, and the learner is not notified. */
TEST(a_learner_forgets_a_silent_leader)
{
    const struct raft_member list[] = {{A + 1, A, MEMBER_VOTER},
                                       {B + 1, B, MEMBER_VOTER},
                                       {C + 1, C, MEMBER_LEARNER}};

    begin(3, 2);
    ck_assert_int_eq(member_change_append(group(A), list, 3), ERR_OK);
    lab_run(lab, 600);
    for (int i = 0; i < 300; i++) {
        lab_run(lab, 100);
        ck_assert_int_eq(group_role(group(C)).leader, A);
    }
    lab_crash(lab, B, 0);
    raft_host_peer_down(lab->nodes[A].host, B);
    lab_run(lab, 10000);
    ck_assert_int_eq(lab_leader(lab), -1);
    ck_assert_int_eq(group_role(group(C)).leader, -1);
    lab_up(lab, B);
    lab_run(lab, 10000);
    ck_assert_int_ge(lab_leader(lab), A);
    ck_assert_int_eq(group_role(group(C)).leader, lab_leader(lab));
    end();
}
