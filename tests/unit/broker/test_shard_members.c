/* Five brokers. A partition's replicas move, and the metadata learns late of
 * its Raft group's changes. */
#include <stdio.h>

#include "broker/broker_impl.h"
#include "metadata/member/quorum_recovery.h"
#include "raft/group.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/unit_broker.h"

#define BROKERS 5

static struct sim *sim;
static struct unit_broker units[BROKERS];
static char properties[BROKERS][256];

static bool all_ready(void *arg)
{
    bool ready = true;
    (void)arg;
    for (int i = 0; i < BROKERS; i++) {
        ready = ready && units[i].ready;
    }
    return ready;
}

/* ---- metadata changes, sent to the controller ---------------------------- */
static node_id leads, from, to;

struct change {
    int n_nodes; /* 0: create the topic; -1: cancel the move */
    node_id nodes[3];
    struct metadata_call call;
    bool done;
    enum kafka_error error;
};

static void on_done(struct metadata_call *call)
{
    struct change *change = call->arg;
    change->done = true;
    change->error = call->n_results == 1 ? call->results[0].error : call->error;
}

static bool is_done(void *arg)
{
    return ((struct change *)arg)->done;
}

static void call_begin(struct env *env, void *arg)
{
    struct change *change = arg;
    struct metadata *m = broker_metadata(units[leads - 1].broker);
    const struct metadata_assignment on = {
        .partition = 0,
        .n_nodes = change->nodes[2] != 0 ? 3 : 1,
        .nodes = change->nodes};
    const struct metadata_new_topic topic = {.name = "t",
                                             .n_partitions = -1,
                                             .replication_factor = -1,
                                             .n_assignments = 1,
                                             .assignments = &on};
    const struct metadata_move move = {
        .topic = "t", .n_nodes = change->n_nodes, .nodes = change->nodes};
    (void)env;
    change->call = (struct metadata_call){.cb = on_done, .arg = change};
    if (change->n_nodes == 0) {
        metadata_create_topics(m, &topic, 1, false, 20000, &change->call);
    } else {
        metadata_move(m, &move, 1, 20000, &change->call);
    }
}

static void request_of_three(int n_nodes, node_id first, node_id second,
                             node_id third)
{
    struct change change = {.n_nodes = n_nodes,
                            .nodes = {first, second, third}};
    sim_node_call(units[leads - 1].node, 0, call_begin, &change);
    ck_assert(sim_run_while_not(sim, is_done, &change, 20 * SIM_S));
    ck_assert_int_eq(change.error, KAFKA_NONE);
}

static void send_request(int n_nodes, node_id first, node_id second)
{
    request_of_three(n_nodes, first, second, 0);
}

/* ---- results ------------------------------------------------------------- */
/* The partition's leader, or 0. */
static node_id leader(void)
{
    for (node_id node = 1; node <= BROKERS; node++) {
        struct broker_shard *s = broker_shard(units[node - 1].broker, 0);
        const struct image_topic *t = image_topic(s->image, "t", 1);
        struct partition_id id = {.topic = t->id};
        struct partition *p = shard_find_partition(s, &id);
        if (p != NULL && partition_role(p).is_leader &&
            partition_role(p).ready) {
            return node;
        }
    }
    return 0;
}

static bool is_at(void *node)
{
    return leader() == *(node_id *)node;
}

static bool is_over(void *arg)
{
    const struct image_move *const *moves = NULL;
    (void)arg;
    return image_moves(broker_shard(units[0].broker, 0)->image, &moves) == 0;
}

static void begin_with(unsigned n_shards)
{
    sim = sim_new(1);
    for (int i = 0; i < BROKERS; i++) {
        char name[8];
        snprintf(name, sizeof name, "b%d", i);
        snprintf(properties[i], sizeof properties[i],
                 "node.id=%d\nlisteners=PLAINTEXT://b%d:9092\n"
                 "peer.listener=b%d:9093\nlog.dirs=/data\n"
                 "seeds=b0:9093,b1:9093,b2:9093,b3:9093,b4:9093\n"
                 /* Tests cut the controller's links, and it must not move. */
                 "leader.demotion.enable=false\n",
                 i + 1, i, i);
        units[i] = (struct unit_broker){.n_shards = n_shards,
                                        .properties = properties[i]};
        unit_broker_start(sim, name, &units[i]);
    }
    ck_assert(sim_run_while_not(sim, all_ready, NULL, 60 * SIM_S));
    sim_run_for(sim, 5 * SIM_S); /* waits for the feature level to rise */
    leads = metadata_leader(broker_metadata(units[0].broker));
    from = leads % BROKERS + 1;
    to = from % BROKERS + 1;
}

static void begin(void)
{
    begin_with(1);
}

/* Moves the only replica while the controller is cut off from both brokers. */
static void move_unheard(void)
{
    begin();
    send_request(0, from, 0);
    ck_assert_int_eq(leader(), from);
    send_request(1, to, 0);
    sim_net_cut_both(sim, units[leads - 1].node, units[from - 1].node);
    sim_net_cut_both(sim, units[leads - 1].node, units[to - 1].node);
    ck_assert(sim_run_while_not(sim, is_at, &to, 20 * SIM_S));
    sim_run_for(sim, SIM_S);
    leads = metadata_leader(broker_metadata(units[0].broker));
}

static void hear_and_end_at(node_id node)
{
    sim_net_heal_all(sim);
    ck_assert(sim_run_while_not(sim, is_over, NULL, 60 * SIM_S));
    ck_assert(sim_run_while_not(sim, is_at, &node, 20 * SIM_S));
    sim_free(sim);
}

TEST_CASE("shard_members", .timeout = 120);

TEST(test_shard_members__a_move_is_taken_back_late)
{
    move_unheard();
    send_request(-1, 0, 0);
    hear_and_end_at(from);
}

TEST(test_shard_members__a_move_is_wanted_again)
{
    move_unheard();
    send_request(-1, 0, 0);
    send_request(1, to, 0);
    hear_and_end_at(to);
}

/* An added replica does not count until it votes. */
TEST(test_shard_members__a_newcomer_is_cut_off)
{
    begin();
    send_request(0, from, 0);
    for (int i = 0; i < BROKERS; i++) {
        if (i != to - 1) {
            sim_net_cut_both(sim, units[i].node, units[to - 1].node);
        }
    }
    send_request(2, from, to);
    sim_run_for(sim, 5 * SIM_S);
    ck_assert(!is_over(NULL));
    sim_net_heal_all(sim);
    ck_assert(sim_run_while_not(sim, is_over, NULL, 60 * SIM_S));
    ck_assert_int_eq(leader(), from);
    sim_free(sim);
}

/* A broker is down while the topic is created and its replica is reassigned.
 * When it returns, the majority needs its vote. */
TEST(test_shard_members__a_leaving_replica_is_still_created)
{
    begin();
    node_id lost = to % BROKERS + 1;
    sim_node_crash(units[from - 1].node, SIM_KILL);
    request_of_three(0, leads, lost, from);
    for (int i = 0; i < BROKERS; i++) {
        if (i != lost - 1) {
            sim_net_cut_both(sim, units[i].node, units[lost - 1].node);
        }
    }
    send_request(1, to, 0);
    units[from - 1].ready = false;
    sim_node_restart(units[from - 1].node);
    ck_assert(sim_run_while_not(sim, all_ready, NULL, 60 * SIM_S));
    ck_assert(sim_run_while_not(sim, is_at, &to, 60 * SIM_S));
    hear_and_end_at(to);
}

static node_id leader_seen_by(node_id node, unsigned shard)
{
    const struct broker_shard *s = broker_shard(units[node - 1].broker, shard);
    node_id seen;
    int32_t epoch;
    shard_leader_of(s, image_topic(s->image, "t", 1), 0, &seen, &epoch);
    return seen;
}

/* A follower loses its leader and is then removed, all within one term. */
TEST(test_shard_members__a_former_follower_names_the_leader)
{
    begin_with(2);
    node_id removed = to % BROKERS + 1;
    request_of_three(0, from, to, removed);
    sim_run_for(sim, SIM_S);
    ck_assert_int_eq(leader_seen_by(removed, 0), from);
    sim_net_cut_both(sim, units[from - 1].node, units[removed - 1].node);
    sim_run_for(sim, 10 * SIM_S);
    send_request(2, from, to);
    sim_run_for(sim, 10 * SIM_S);
    ck_assert(is_over(NULL));
    sim_net_heal_all(sim);
    sim_run_for(sim, 30 * SIM_S);
    ck_assert_int_eq(leader_seen_by(removed, 0), from);
    ck_assert_int_eq(leader_seen_by(removed, 1), from);
    sim_free(sim);
}

static bool given_up, again;

/* Detects whether the metadata names a replica that it had removed. */
static void watch(void *arg, struct sim_node *n)
{
    (void)arg;
    if (n != units[leads - 1].node) {
        return;
    }
    const struct image *image = broker_shard(units[leads - 1].broker, 0)->image;
    const struct image_topic *t = image_topic(image, "t", 1);
    if (t == NULL) {
        return;
    }
    struct partition_id id = {.topic = t->id};
    const struct image_move *move = image_move(image, &id);
    bool named = move != NULL && move->target[0].id == 1;
    for (int i = 0; i < t->partitions[0].n_replicas; i++) {
        named = named || t->partitions[0].replicas[i].id == 1;
    }
    given_up = given_up || !named;
    again = again || (given_up && named);
}

/* Cancels just as the metadata records the move's end. The removed replica must
 * not return. */
TEST(test_shard_members__a_move_is_taken_back_as_it_ends)
{
    uint64_t back_in_time = 0, too_late = 2 * SIM_S;
    while (too_late - back_in_time > 10 * SIM_US) {
        uint64_t at = (back_in_time + too_late) / 2;
        given_up = again = false;
        begin();
        send_request(0, from, 0);
        send_request(1, to, 0);
        sim_on_event(sim, watch, NULL);
        sim_run_for(sim, at);
        struct change back = {.n_nodes = -1};
        sim_node_call(units[leads - 1].node, 0, call_begin, &back);
        ck_assert(sim_run_while_not(sim, is_done, &back, 20 * SIM_S));
        ck_assert(sim_run_while_not(sim, is_over, NULL, 60 * SIM_S));
        ck_assert(!again);
        if (back.error == KAFKA_NONE) {
            back_in_time = at;
        } else {
            ck_assert_int_eq(back.error, KAFKA_NO_REASSIGNMENT_IN_PROGRESS);
            too_late = at;
        }
        sim_free(sim);
    }
}

/* ---- metadata that is behind a Raft group -------------------------------- */
/* Two brokers that are cut off from the controller. */
static node_id away[2];

static const struct image_partition *partition_at(node_id node)
{
    const struct image *image = broker_shard(units[node - 1].broker, 0)->image;
    return &image_topic(image, "t", 1)->partitions[0];
}

/* Whether away[0] sees that `to` has replaced `from` as a voter in the Raft
 * group. */
static bool has_changed(void *arg)
{
    struct broker_shard *s = broker_shard(units[away[0] - 1].broker, 0);
    struct partition_id id = {.topic = image_topic(s->image, "t", 1)->id};
    struct partition *p = shard_find_partition(s, &id);
    struct group_seat seats[GROUP_MEMBERS_MAX];
    log_index index;
    int n = group_seats(partition_group(p), &index, seats);
    bool there = false;
    (void)arg;
    for (int i = 0; i < n; i++) {
        if (seats[i].node == from) {
            return false;
        }
        there = there || (seats[i].node == to && seats[i].votes);
    }
    return there && n == 3;
}

static void go_alone(struct env *env, void *arg)
{
    ck_assert_int_eq(
        env_file_write_whole(env, "/data/" QUORUM_RECOVERY_FILE, "0\n", 2),
        ERR_OK);
    unit_broker_boot(env, arg);
}

static bool is_known(void *arg)
{
    const struct image_partition *p = partition_at(away[0]);
    bool there = false;
    (void)arg;
    for (int i = 0; i < p->n_replicas; i++) {
        if (p->replicas[i].node == from) {
            return false;
        }
        there = there || p->replicas[i].node == to;
    }
    return there && is_over(NULL);
}

/* Two brokers miss a whole move in the metadata. The others then lose their
 * disks, and one of the two force-recovers its old metadata. The partition's
 * leader reports the missing change. */
TEST(test_shard_members__of_a_move_that_nobody_knows)
{
    int n = 0;
    begin();
    for (node_id node = 1; node <= BROKERS; node++) {
        if (node != leads && node != from && node != to) {
            away[n++] = node;
        }
    }
    request_of_three(0, from, away[0], away[1]);
    sim_run_for(sim, SIM_S);
    for (int i = 0; i < 2; i++) {
        sim_net_cut_both(sim, units[leads - 1].node, units[away[i] - 1].node);
    }
    request_of_three(3, to, away[0], away[1]);
    ck_assert(sim_run_while_not(sim, has_changed, NULL, 60 * SIM_S));
    ck_assert_uint_eq(partition_at(away[0])->members_index, 0);
    for (int i = 0; i < BROKERS; i++) {
        sim_node_crash(units[i].node, SIM_DROP_ALL);
    }
    sim_net_heal_all(sim);
    sim_node_start(units[away[0] - 1].node, go_alone, &units[away[0] - 1]);
    sim_node_restart(units[away[1] - 1].node);
    sim_run_for(sim, SIM_MS); /* lets both brokers boot */
    ck_assert(sim_run_while_not(sim, unit_broker_is_ready, &units[away[0] - 1],
                                60 * SIM_S));
    /* Put the survivor in units[0], which is the broker that the check
     * queries. */
    units[0].broker = units[away[0] - 1].broker;
    ck_assert(sim_run_while_not(sim, is_known, NULL, 60 * SIM_S));
    sim_free(sim);
}

/* Whether away[1] sees a Raft group of three members in which `to` and `leads`
 * vote. */
static bool has_moved_on(void *arg)
{
    struct broker_shard *s = broker_shard(units[away[1] - 1].broker, 0);
    struct partition_id id = {.topic = image_topic(s->image, "t", 1)->id};
    struct partition *p = shard_find_partition(s, &id);
    struct group_seat seats[GROUP_MEMBERS_MAX];
    log_index index;
    int n = p == NULL ? 0 : group_seats(partition_group(p), &index, seats);
    int there = 0;
    (void)arg;
    for (int i = 0; i < n; i++) {
        there +=
            seats[i].votes && (seats[i].node == to || seats[i].node == leads);
    }
    return there == 2 && n == 3;
}

static bool reports_members(void *arg)
{
    const struct image_partition *p = partition_at(away[0]);
    int there = 0;
    (void)arg;
    for (int i = 0; i < p->n_replicas; i++) {
        there += p->replicas[i].node == to || p->replicas[i].node == leads;
    }
    return there == 2;
}

/* The recovered metadata has missed a move, and the Raft group's current
 * majority is lost. The group has no leader, while the recovered metadata shows
 * a majority. The survivor reports the actual members. */
TEST(test_shard_members__of_a_lost_majority_that_nobody_knows)
{
    int n = 0;
    begin();
    for (node_id node = 1; node <= BROKERS; node++) {
        if (node != leads && node != from && node != to) {
            away[n++] = node;
        }
    }
    request_of_three(0, from, away[0], away[1]);
    sim_run_for(sim, SIM_S);
    for (int i = 0; i < 2; i++) {
        sim_net_cut_both(sim, units[leads - 1].node, units[away[i] - 1].node);
    }
    request_of_three(3, to, leads, away[1]);
    ck_assert(sim_run_while_not(sim, has_moved_on, NULL, 60 * SIM_S));
    sim_run_for(sim, 5 * SIM_S); /* lets the move settle */
    ck_assert_uint_eq(partition_at(away[0])->members_index, 0);
    for (int i = 0; i < BROKERS; i++) {
        sim_node_crash(units[i].node, SIM_DROP_ALL);
    }
    sim_net_heal_all(sim);
    sim_node_start(units[away[0] - 1].node, go_alone, &units[away[0] - 1]);
    sim_node_restart(units[away[1] - 1].node);
    sim_run_for(sim, SIM_MS); /* lets both brokers boot */
    ck_assert(sim_run_while_not(sim, unit_broker_is_ready, &units[away[0] - 1],
                                60 * SIM_S));
    ck_assert(sim_run_while_not(sim, reports_members, NULL, 60 * SIM_S));
    sim_free(sim);
}
