/* A Raft group's member list follows its log. A joining replica has no vote
 * until the leader promotes it, and a returning replica accepts members that
 * joined meanwhile. */
#include <string.h>

#include "tests/sim/raft_lab_impl.h"
#include "tests/unit/support/runner/test.h"

enum { A, B, C, D }; /* D is the replica that joins later */
#define D_ID ((replica_id)D + 1)

static struct lab *lab;

static void setup(void)
{
    lab = lab_new_joining(4, 3, 1, GUARD_ALL);
    lab_elect(lab, A);
    lab_settle(lab);
    lab_run(lab, 600);
}

static void teardown(void)
{
    ck_assert_msg(lab->violation == NULL, "%s", lab->violation);
    lab_free(lab);
}

static struct group *group(int at)
{
    return lab->nodes[at].group;
}

static void changed(struct raft_change *req, int status)
{
    (void)req;
    ck_assert_int_eq(status, 0);
}

static struct raft_change change;

static void add(int leader, replica_id id, const char *address)
{
    struct group *g = group(leader);

    g->in_core++;
    ck_assert_int_eq(raft_add(&g->raft, &change, id, address, changed), 0);
    g->in_core--;
    group_run(g);
    lab_run(lab, 1500);
}

static void assign(int leader, replica_id id, enum member_role role)
{
    struct group *g = group(leader);

    g->in_core++;
    ck_assert_int_eq(raft_assign(&g->raft, &change, id, (int)role, changed), 0);
    g->in_core--;
    group_run(g);
    lab_run(lab, 1500);
}

static enum member_role role_of(int at, replica_id id)
{
    const struct raft_member *m = members_find(group(at), id);

    ck_assert_ptr_nonnull(m);
    return m->role;
}

TEST_CASE("members", .setup = setup, .teardown = teardown);

TEST(first_replicas_name_each_other)
{
    for (int at = A; at <= C; at++) {
        ck_assert_int_eq(group_n_members(group(at)), 3);
        ck_assert_uint_eq(group_preferred(group(at))->id, A + 1);
        ck_assert_int_eq(group_node_of(group(at), C + 1), C);
        ck_assert_int_eq(group(at)->n_peers, 2);
    }
}

TEST(who_joins_neither_votes_nor_campaigns)
{
    struct message vote = {.type = MESSAGE_VOTE,
                           .from = B + 1,
                           .to = D_ID,
                           .term = 9,
                           .last_index = 99,
                           .last_term = 9};
    struct lab_message *answer;
    struct message m;

    ck_assert_int_eq(group_n_members(group(D)), 0);
    lab_run(lab, 20000);
    ck_assert_int_eq(lab_raft(lab, D)->state, RAFT_FOLLOWER);
    ck_assert_uint_eq(group(D)->vote, 0);
    lab_forge(lab, B, D, &vote, NULL);
    lab_sync(lab, D);
    answer = lab_find(lab, D, B, MESSAGE_VOTE_RESULT);
    if (answer != NULL) {
        ck_assert_int_eq(message_decode(answer->body, answer->size, &m),
                         ERR_OK);
        ck_assert((m.flags & MESSAGE_GRANTED) == 0);
    }
    ck_assert_uint_eq(group(D)->vote, 0);
}

TEST(list_follows_the_log)
{
    ck_assert_int_eq(lab_propose(lab, A, "before"), ERR_OK);
    add(A, D_ID, "4@3");
    assign(A, D_ID, MEMBER_LEARNER);
    for (int at = A; at <= D; at++) {
        ck_assert_int_eq(group_n_members(group(at)), 4);
        ck_assert_int_eq(role_of(at, D_ID), MEMBER_LEARNER);
        ck_assert_int_eq(group_node_of(group(at), D_ID), D);
        ck_assert_int_eq(group_node_of(group(at), B + 1), B);
    }
    assign(A, D_ID, MEMBER_VOTER);
    ck_assert_int_eq(role_of(D, D_ID), MEMBER_VOTER);
    ck_assert_int_eq(lab_propose(lab, A, "after"), ERR_OK);
    lab_run(lab, 600);
    ck_assert_uint_eq(lab->nodes[D].applied, lab->nodes[A].applied);
}

/* The returning replica's member list is outdated, and lacks the leader. */
TEST(who_was_away_hears_who_joined)
{
    lab_crash(lab, C, 0);
    add(A, D_ID, "4@3");
    assign(A, D_ID, MEMBER_LEARNER);
    assign(A, D_ID, MEMBER_VOTER);
    ck_assert_int_eq(group_transfer(group(A), D), ERR_OK);
    lab_run(lab, 300); /* too short for A to reclaim leadership */
    ck_assert_int_eq(lab_leader(lab), D);
    lab->cut[A][C] = lab->cut[B][C] = true;
    lab_up(lab, C);
    ck_assert_int_eq(group_n_members(group(C)), 3);
    lab_run(lab, 1500);
    ck_assert_int_eq(lab_leader(lab), D);
    ck_assert_int_eq(group_n_members(group(C)), 4);
    ck_assert_uint_eq(lab->nodes[C].applied, lab->nodes[D].applied);
}

/* Checks the member list after a restart, and after a membership entry is
 * truncated. */
TEST(list_survives_restarts_and_truncation)
{
    add(A, D_ID, "4@3");
    lab_crash(lab, D, 0);
    lab_up(lab, D);
    lab_crash(lab, B, 0);
    lab_up(lab, B);
    ck_assert_int_eq(group_n_members(group(B)), 4);
    ck_assert_int_eq(role_of(B, D_ID), MEMBER_SPARE);

    lab_run(lab, 3000);
    for (int at = B; at <= D; at++)
        lab->cut[A][at] = lab->cut[at][A] = true;
    group(A)->in_core++;
    ck_assert_int_eq(
        raft_assign(&group(A)->raft, &change, D_ID, RAFT_STANDBY, NULL), 0);
    group(A)->in_core--;
    group_run(group(A));
    ck_assert_int_eq(role_of(A, D_ID), MEMBER_LEARNER);
    lab_run(lab, 8000);
    memset(lab->cut, 0, sizeof lab->cut);
    lab_run(lab, 3000);
    ck_assert_int_eq(role_of(A, D_ID), MEMBER_SPARE);
}

TEST(configurations_are_read_strictly)
{
    static const char *const good[] = {"4", "4@0", "4@2147483647"};
    static const char *const bad[] = {"",     "5",    "04",   "4@",
                                      "4@-1", "4@1 ", "4@01", "4@2147483648"};
    struct raft_configuration config;

    for (int i = 0; i < 3 + 8; i++) {
        const char *address = i < 3 ? good[i] : bad[i - 3];
        uint8_t data[64] = {1, 1, 0, 0, 0, 0, 0, 0, 0, 4};
        size_t n = strlen(address) + 1;

        memcpy(data + 17, address, n);
        data[17 + n] = MEMBER_VOTER;
        ck_assert_msg(members_decode(data, sizeof data, &config) == (i < 3),
                      "%s", address);
        raft_configuration_close(&config);
        ck_assert(!members_decode(data, 17 + n, &config));
    }
}
