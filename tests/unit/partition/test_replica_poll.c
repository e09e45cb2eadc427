/* Elections that need the vote of a corrupt or restored replica. */
#include "tests/unit/support/cluster_world.h"

#include "raft/group/group_impl.h"
#include "tests/unit/support/runner/test.h"

/* `victim` leads at first, and later loses entries. */
static struct node *victim, *second, *third;

#define REMOVED (-1)

static void raise_level(struct env *env, void *node)
{
    (void)env;
    raft_host_set_level(((struct node *)node)->host, LEVEL_MEMBERS);
}

static void produce_more(void)
{
    ck_assert(produce_until(producer.n + 50, 60));
    sim_run_for(sim, SIM_S);
}

static void choose_roles(void)
{
    produce_more();
    victim = leader();
    ck_assert_ptr_nonnull(victim);
    second = &nodes[(victim->id + 1) % N];
    third = &nodes[(victim->id + 2) % N];
}

static void start_cluster(void)
{
    producer_begin(1000);
    world_start();
    for (int i = 0; i < N; i++) {
        sim_node_call(nodes[i].sim_node, 0, raise_level, &nodes[i]);
    }
    choose_roles();
}

static void begin(int seed)
{
    world_begin((uint64_t)seed + 1);
    start_cluster();
}

/* Produces more records to check that no offset is assigned twice, and ends the
 * test. */
static void end(void)
{
    produce_more();
    (void)read_replica(leader(), 0);
    producer_end();
    sim_free(sim);
}

static struct raft_member member(const struct node *n, int role)
{
    return (struct raft_member){(replica_id)n->id + 1, n->id,
                                (enum member_role)role};
}

static void append_members(struct env *env, void *arg)
{
    int role = *(int *)arg;
    struct raft_member list[] = {member(victim, MEMBER_VOTER),
                                 member(second, MEMBER_VOTER),
                                 member(third, role)};
    (void)env;
    ck_assert_int_eq(member_change_append(partition_group(leader()->p), list,
                                          role == REMOVED ? 2 : 3),
                     ERR_OK);
}

static void make_third(int role)
{
    sim_node_call(leader()->sim_node, 0, append_members, &role);
    sim_run_for(sim, SIM_S);
}

static bool is_open(void *node)
{
    return ((struct node *)node)->p != NULL;
}

static void start(struct node *n)
{
    sim_node_restart(n->sim_node);
    ck_assert(sim_run_while_not(sim, is_open, n, SIM_S));
}

static void mark(struct env *env, void *node)
{
    (void)env;
    rollback_mark(partition_group(((struct node *)node)->p));
}

static void start_restored(struct node *n, struct sim_disk_copy *backup)
{
    sim_disk_restore(n->sim_node, backup);
    sim_disk_copy_free(backup);
    start(n);
    sim_node_call(n->sim_node, 0, mark, n);
}

static void find_side_file(void *found, const char *path, uint64_t size)
{
    if (size > 0 && strstr(path, ".side") != NULL) {
        snprintf(found, 200, "%s", path);
    }
}

/* If false, the corrupt replica starts over empty, as if a leader had contacted
 * it. */
static bool keeps_files;

static void keep_files(void)
{
    keeps_files = true;
}

static bool has_started_over(void *node)
{
    return !partition_is_unusable(((struct node *)node)->p);
}

/* Corrupts the replica's segment index, and starts the node. With `twice`,
 * restarts it, after which the replica no longer knows where its log ended. */
static void start_corrupt(struct node *n, bool twice)
{
    char path[200] = "";
    sim_disk_list(n->sim_node, find_side_file, path);
    for (uint64_t at = 0; at <= SIDE_SLOTS_AT; at += ENV_BLOCK_SIZE) {
        (void)sim_disk_zero(n->sim_node, path, at, SIDE_SLOT);
    }
    start(n);
    ck_assert(partition_is_unusable(n->p));
    if (keeps_files) {
        return;
    }
    recovery_copy_found(&partition_group(n->p)->proof.state);
    ck_assert(sim_run_while_not(sim, has_started_over, n, SIM_S));
    if (twice) {
        sim_run_for(sim, 3 * SIM_S);
        crash(n, SIM_KILL);
        start(n);
    }
    ck_assert_int_eq(partition_group(n->p)->proof.state.log,
                     twice ? REPLICA_LOG_NO_TARGET : REPLICA_LOG_INCOMPLETE);
}

static bool has_leader(void *arg)
{
    (void)arg;
    return leader() != NULL;
}

static void expect_no_leader_without(struct node *n)
{
    ck_assert(!sim_run_while_not(sim, has_leader, NULL, 30 * SIM_S));
    start(n);
}

TEST_CASE("replica_poll", .timeout = 120);

TEST(test_learner__may_have_been_promoted, 0, 6)
{
    begin(_i);
    make_third(MEMBER_LEARNER);
    struct sim_disk_copy *backup = sim_disk_copy(victim->sim_node);
    crash(second, SIM_KILL);
    make_third(MEMBER_VOTER);
    produce_more();
    crash(victim, SIM_KILL);
    crash(third, SIM_KILL);
    if (_i % 3 == 0) {
        start_restored(victim, backup);
    } else {
        sim_disk_copy_free(backup);
        start_corrupt(victim, _i % 3 == 2);
    }
    start(second);
    expect_no_leader_without(third);
    end();
}

TEST(test_learner__its_uncommitted_entries_are_not_required, 0, 2)
{
    begin(_i);
    make_third(MEMBER_LEARNER);
    struct sim_disk_copy *backup = sim_disk_copy(victim->sim_node);
    produce_more();
    crash(second, SIM_KILL);
    ck_assert(!produce_until(producer.n + 3, 1));
    ck_assert_int_eq(partition_end(third->p).v, producer.value);
    crash(victim, SIM_KILL);
    start_restored(victim, backup);
    start(second);
    end();
}

static void transfer_to_second(struct env *env, void *arg)
{
    (void)env, (void)arg;
    ck_assert_int_eq(group_transfer(partition_group(victim->p), second->id),
                     ERR_OK);
}

TEST(test_removed_voter__counts_while_the_removal_is_uncommitted, 0, 2)
{
    begin(_i);
    struct sim_disk_copy *backup = sim_disk_copy(victim->sim_node);
    sim_node_call(victim->sim_node, 0, transfer_to_second, NULL);
    sim_run_for(sim, SIM_S);
    ck_assert_ptr_eq(leader(), second);
    sim_net_cut_both(sim, second->sim_node, victim->sim_node);
    make_third(REMOVED);
    crash(second, SIM_KILL);
    produce_more();
    crash(victim, SIM_KILL);
    crash(third, SIM_KILL);
    sim_net_heal_all(sim);
    start_restored(victim, backup);
    start(second);
    expect_no_leader_without(third);
    end();
}

/* The intact replica must win the election, although the corrupt replica's log
 * was longer. */
TEST(test_two_voters__elect_the_intact_one, 0, 4)
{
    begin(_i);
    crash(third, SIM_KILL);
    make_third(REMOVED);
    produce_more();
    crash(second, SIM_KILL);
    ck_assert(!produce_until(producer.n + 3, 1));
    crash(victim, SIM_KILL);
    start_corrupt(victim, _i % 2 == 1);
    start(second);
    end();
}

TEST(test_corrupt_replica__votes_for_a_log_as_long_as_its_own_was, 0, 2)
{
    begin(_i);
    crash(third, SIM_KILL);
    crash(victim, SIM_KILL);
    start_corrupt(victim, false);
    end();
}

TEST(test_corrupt_majority__does_not_elect_an_outdated_replica, 0, 2)
{
    begin(_i);
    crash(third, SIM_KILL);
    produce_more();
    crash(victim, SIM_KILL);
    crash(second, SIM_KILL);
    start_corrupt(victim, _i % 2 == 1);
    start_corrupt(second, _i % 2 == 1);
    start(third);
    ck_assert(!sim_run_while_not(sim, has_leader, NULL, 30 * SIM_S));
    producer_end();
    sim_free(sim);
}

/* Restarts the victim with this entry corrupted in its WAL. */
static void corrupt_entry(uint64_t index)
{
    const char *path = "raft/wal-00000001.log";
    const struct group *g = partition_group(victim->p);
    const struct wal_place *place = &entry_table_at(&g->table, index)->place;
    void *wal;
    int64_t size = sim_disk_durable(victim->sim_node, path, &wal);
    ck_assert_int_gt(size, 0);
    const char *at = memmem(wal, (size_t)size, place->payload, place->size);
    ck_assert_ptr_nonnull(at);
    crash(victim, SIM_KILL);
    ck_assert(
        sim_disk_flip(victim->sim_node, path, (uint64_t)(at - (char *)wal), 1));
    mem_free(wal);
    start(victim);
    ck_assert_uint_eq(group_last(partition_group(victim->p)), index - 1);
}

/* Appends batches that only the leader stores, and corrupts the first of them
 * in its WAL. */
static void make_hole(void)
{
    uint64_t index = group_last(partition_group(victim->p)) + 1;
    crash(second, SIM_KILL);
    crash(third, SIM_KILL);
    ck_assert(!produce_until(producer.n + IN_FLIGHT, 1));
    corrupt_entry(index);
}

static void restart_after(struct node *n, uint64_t seconds)
{
    sim_run_for(sim, seconds * SIM_S);
    crash(n, SIM_KILL);
    start(n);
}

/* The next leader's no-op replaces the corrupt entry. The old entries after it
 * must not return at a restart. */
TEST(test_hole__later_entries_are_not_replayed_again)
{
    begin(_i);
    make_hole();
    start(second);
    start(third);
    restart_after(victim, 10);
    produce_more();
    check_replicas();
    end();
}

static void drop_tail(struct env *env, void *node)
{
    (void)env;
    ck_assert_uint_gt(
        proof_drop_tail(partition_group(((struct node *)node)->p)), 0);
}

TEST(test_hole__is_remembered_without_a_checkpoint)
{
    world_begin(1);
    settles_late = true;
    producer_begin(1000);
    world_start();
    choose_roles();
    make_hole();
    sim_node_call(victim->sim_node, 0, drop_tail, victim);
    restart_after(victim, 1);
    ck_assert(!proof_log_is_intact(&partition_group(victim->p)->proof));
    start(second);
    start(third);
    end();
}

static void remove_second(struct env *env, void *arg)
{
    struct raft_member only = member(victim, MEMBER_VOTER);
    (void)env, (void)arg;
    ck_assert_int_eq(member_change_append(partition_group(victim->p), &only, 1),
                     ERR_OK);
}

TEST(test_hole__may_hide_that_the_replica_was_the_only_voter)
{
    world_begin(1);
    settles_late = true;
    start_cluster();
    crash(third, SIM_KILL);
    make_third(REMOVED);
    produce_more();
    uint64_t index = group_last(partition_group(victim->p));
    sim_net_cut_both(sim, victim->sim_node, second->sim_node);
    sim_node_call(victim->sim_node, 0, remove_second, NULL);
    produce_more();
    corrupt_entry(index);
    sim_net_heal_all(sim);
    ck_assert(!sim_run_while_not(sim, has_leader, NULL, 30 * SIM_S));
    producer_end();
    sim_free(sim);
}

TEST_CASE("unusable", .timeout = 300, .setup = keep_files);
TEST_AGAIN(test_learner__may_have_been_promoted, 1, 2);
TEST_AGAIN(test_two_voters__elect_the_intact_one);
TEST_AGAIN(test_corrupt_replica__votes_for_a_log_as_long_as_its_own_was);
TEST_AGAIN(test_corrupt_majority__does_not_elect_an_outdated_replica);
