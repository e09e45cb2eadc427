/* Draining brokers: which replicas move, where, how many at a time, and when a
 * broker is unregistered. The test stands in for the Raft groups, and decides
 * when a move finishes. */
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "jepsen/support/random.h"
#include "metadata/limits.h"
#include "metadata/placement/balance.h"
#include "metadata/controller/decide.h"
#include "metadata/disks/disk_report.h"
#include "metadata/placement/drain.h"
#include "metadata/image/record.h"
#include "tests/unit/support/runner/test.h"

#define N_BROKERS 7
#define N_TOPICS 4

static struct image *image;
static struct prng prng;
static uint64_t version;
static unsigned down;  /* a bit for each node that is down */
static int moves_most; /* the limit on concurrent moves */
/* The inputs of replica_policy.h. `dead` has a bit for each node. */
static unsigned dead;
static bool evens, paused, has_producers;
static struct cluster_disks disks;

static void apply(struct buffer *b)
{
    ck_assert_int_eq(image_apply(image, (log_index){++version}, b->data,
                                 b->size, NULL, NULL),
                     ERR_OK);
    buffer_clear(b);
    record_batch_begin(b);
}

static bool is_usable(void *arg, const struct image_broker *broker)
{
    (void)arg;
    return (down >> broker->node & 1) == 0;
}

static bool is_dead(void *arg, const struct image_broker *broker)
{
    (void)arg;
    return (dead >> broker->node & 1) != 0;
}

/* ---- a cluster ----------------------------------------------------------- */
static void put_broker(struct buffer *b, node_id node, int n_racks)
{
    char host[] = "localhost", peer[] = "localhost:9095", rack[16];
    snprintf(rack, sizeof rack, "r%d", n_racks == 0 ? 0 : node % n_racks);
    struct image_broker broker = {.node = node,
                                  .directory = {{(uint8_t)node}},
                                  .host = host,
                                  .port = 9092,
                                  .peer_address = peer,
                                  .rack = n_racks == 0 ? NULL : rack,
                                  .live = true};
    record_put_broker(b, &broker);
}

static void setup(void)
{
    image = image_new();
    version = 0;
    down = dead = 0;
    evens = paused = has_producers = false;
    moves_most = LIMIT_LARGE_MOVES;
    prng_seed(&prng, 1);
}

static void teardown(void)
{
    while (disks.n > 0) {
        disk_report_free(&disks.brokers[--disks.n].report);
    }
    image_free(image);
}

static void make_brokers(int n, int n_racks)
{
    struct buffer b = {0};
    record_batch_begin(&b);
    record_put_feature(&b, FEATURE_LEVEL, LEVEL_MEMBERS, 0);
    for (node_id node = 1; node <= n; node++) {
        put_broker(&b, node, n_racks);
    }
    apply(&b);
    buffer_free(&b);
}

static enum kafka_error decide(const struct change *change)
{
    struct decide d;
    decide_init(&d, image, &prng);
    d.usable = is_usable;
    decide_change(&d, change);
    enum kafka_error e = d.answer.results[0].error;
    ck_assert_int_eq(e == KAFKA_NONE, d.answer.results[0].message[0] == '\0');
    if (d.records.size > 0) {
        apply(&d.records);
    }
    decide_free(&d);
    return e;
}

static enum kafka_error create(const char *name, int32_t n_partitions,
                               int16_t factor)
{
    const struct metadata_new_topic t = {.name = name,
                                         .n_partitions = n_partitions,
                                         .replication_factor = factor};
    const struct change change = {
        .kind = CHANGE_CREATE_TOPICS, .n = 1, .u.create = &t};
    return decide(&change);
}

/* A NULL value deletes the key. */
static enum kafka_error set(node_id node, const char *key, const char *value)
{
    char name[32], text[32];
    snprintf(name, sizeof name, "%s", key);
    snprintf(text, sizeof text, "%s", value == NULL ? "" : value);
    const struct image_config config = {name, value == NULL ? NULL : text};
    const struct metadata_config_change c = {
        .node = node, .n_configs = 1, .configs = &config};
    const struct change change = {
        .kind = CHANGE_ALTER_CONFIGS, .n = 1, .u.configs = &c};
    return decide(&change);
}

/* ---- moves --------------------------------------------------------------- */
static bool restarting; /* down brokers have been down only briefly */

static bool is_awaited(void *arg, const struct image_broker *broker)
{
    (void)arg, (void)broker;
    return restarting;
}

/* Runs the controller's decisions, and returns whether there were any. */
static bool drain(void)
{
    struct decide d;
    decide_init(&d, image, &prng);
    d.usable = is_usable;
    d.dead = is_dead;
    d.awaited = is_awaited;
    d.evens = evens;
    d.paused = paused;
    d.has_producers = has_producers;
    d.disks = &disks;
    decide_drains(&d);
    if (d.records.size == 0) {
        decide_balance(&d);
    }
    bool any = d.records.size > 0;
    if (any) {
        apply(&d.records);
    }
    decide_free(&d);
    return any;
}

/* Completes the move, as the partition's Raft group would. */
static void finish(const struct image_move *move)
{
    struct buffer b = {0};
    const struct image_topic *t = image_topic_by_id(image, &move->id.topic);
    struct image_partition p = t->partitions[move->id.partition];
    p.n_replicas = move->n_target;
    memcpy(p.replicas, move->target, sizeof p.replicas);
    p.members_term = 1;
    p.members_index++;
    record_batch_begin(&b);
    record_put_members(&b, &move->id, &p);
    apply(&b);
    buffer_free(&b);
}

static int n_moves(void)
{
    const struct image_move *const *moves;
    return image_moves(image, &moves);
}

static void finish_some(void)
{
    const struct image_move *const *moves;
    int n = image_moves(image, &moves);
    for (int i = (int)prng_below(&prng, (uint64_t)n + 1); i > 0; i--) {
        finish(moves[prng_below(&prng, (uint64_t)n_moves())]);
    }
}

/* Runs until nothing is left to do, and returns the number of moves. */
static int drain_all(void)
{
    int n = 0, before = 0;
    for (int i = 0; i < 10000 && (drain() || n_moves() > 0); i++) {
        ck_assert_int_le(n_moves(), moves_most);
        n += n_moves() > before ? n_moves() - before : 0;
        finish_some();
        before = n_moves();
    }
    ck_assert_int_eq(n_moves(), 0);
    return n;
}

static int replicas_on(node_id node, const struct image_topic *only)
{
    const struct image_topic *const *topics;
    int n = image_topics(image, &topics), count = 0;
    for (int i = 0; i < n; i++) {
        for (int32_t p = 0; p < topics[i]->n_partitions; p++) {
            const struct image_partition *ip = &topics[i]->partitions[p];
            for (int k = 0; k < ip->n_replicas; k++) {
                count += ip->replicas[k].node == node &&
                         (only == NULL || only == topics[i]);
            }
        }
    }
    return count;
}

/* ---- invariants ---------------------------------------------------------- */
static int racks_of(const struct image_partition *p, int n_racks)
{
    unsigned seen = 0;
    for (int k = 0; k < p->n_replicas; k++) {
        seen |= 1u << (p->replicas[k].node % n_racks);
    }
    return __builtin_popcount(seen);
}

/* Checks that each partition's replicas are on distinct brokers, in as many
 * racks as possible. */
static void check_spread(int n_racks, unsigned left)
{
    const struct image_topic *const *topics;
    int n = image_topics(image, &topics);
    unsigned there = 0;
    for (node_id node = 1; node <= N_BROKERS; node++) {
        if ((left >> node & 1) == 0) {
            there |= 1u << (node % n_racks);
        }
    }
    int most = __builtin_popcount(there);
    for (int i = 0; i < n; i++) {
        for (int32_t at = 0; at < topics[i]->n_partitions; at++) {
            const struct image_partition *p = &topics[i]->partitions[at];
            for (int k = 0; k < p->n_replicas; k++) {
                for (int j = 0; j < k; j++) {
                    ck_assert_int_ne(p->replicas[k].node, p->replicas[j].node);
                }
            }
            int want = p->n_replicas < most ? p->n_replicas : most;
            ck_assert_int_eq(racks_of(p, n_racks), want);
        }
    }
}

TEST_CASE("drain", .timeout = 60, .setup = setup, .teardown = teardown);

/* Two brokers of seven leave, one after the other or together, in any number of
 * racks. */
TEST(test_drain__spreads_over_racks)
{
    for (uint64_t seed = 1; seed <= 60; seed++) {
        int n_racks = 1 + (int)(seed % 4);
        teardown();
        setup();
        prng_seed(&prng, seed);
        make_brokers(N_BROKERS, n_racks);
        for (int t = 0; t < N_TOPICS; t++) {
            char name[8];
            snprintf(name, sizeof name, "t%d", t);
            ck_assert_int_eq(create(name, (int32_t)prng_between(&prng, 1, 30),
                                    (int16_t)prng_between(&prng, 1, 4)),
                             KAFKA_NONE);
        }
        node_id a = (node_id)prng_between(&prng, 1, N_BROKERS);
        node_id b = a % N_BROKERS + 1;
        ck_assert_int_eq(set(a, DRAIN_KEY, "replicas"), KAFKA_NONE);
        if (prng_chance(&prng, 1, 2)) {
            drain_all();
        } else {
            drain(); /* b is then drained while replicas are moving to it */
        }
        ck_assert_int_eq(set(b, DRAIN_KEY, "replicas"), KAFKA_NONE);
        drain_all();
        ck_assert_int_eq(replicas_on(a, NULL), 0);
        ck_assert_int_eq(replicas_on(b, NULL), 0);
        check_spread(n_racks, 1u << a | 1u << b);
    }
}

TEST(test_drain__is_even_within_a_topic)
{
    make_brokers(6, 0);
    ck_assert_int_eq(create("a", 60, 3), KAFKA_NONE);
    ck_assert_int_eq(create("b", 5, 1), KAFKA_NONE);
    int held = replicas_on(6, NULL);
    ck_assert_int_eq(set(6, DRAIN_KEY, "replicas"), KAFKA_NONE);
    ck_assert_int_eq(drain_all(), held); /* no other replica moves */
    const struct image_topic *a = image_topic(image, "a", 1);
    int leads[7] = {0};
    for (int32_t i = 0; i < a->n_partitions; i++) {
        leads[a->partitions[i].replicas[0].node]++;
    }
    for (node_id node = 1; node <= 5; node++) {
        ck_assert_int_ge(replicas_on(node, a), 60 * 3 / 5 - 1);
        ck_assert_int_le(replicas_on(node, a), 60 * 3 / 5 + 1);
        ck_assert_int_ge(leads[node], 11);
        ck_assert_int_le(leads[node], 13);
    }
}

/* Three replicas on three brokers have no destination until a fourth joins. */
TEST(test_drain__waits_for_a_broker)
{
    make_brokers(3, 0);
    ck_assert_int_eq(create("a", 4, 3), KAFKA_NONE);
    ck_assert_int_eq(set(2, DRAIN_KEY, "replicas"), KAFKA_NONE);
    ck_assert(!drain());
    ck_assert_int_eq(replicas_on(2, NULL), 4);
    make_brokers(4, 0);
    down = 1u << 4;
    ck_assert(!drain()); /* no move starts while broker 4 is down */
    down = 0;
    drain_all();
    ck_assert_int_eq(replicas_on(2, NULL), 0);
    ck_assert_int_eq(replicas_on(4, NULL), 4);
}

/* A partition that cannot move does not block the others. */
TEST(test_drain__passes_what_stands_still)
{
    make_brokers(4, 0);
    ck_assert_int_eq(create("dead", 2 * LIMIT_LARGE_MOVES, 1), KAFKA_NONE);
    ck_assert_int_eq(create("live", 8, 3), KAFKA_NONE);
    int alone = replicas_on(4, image_topic(image, "dead", 4));
    ck_assert_int_gt(alone, 0);
    ck_assert_int_eq(set(4, DRAIN_KEY, "remove"), KAFKA_NONE);
    down = 1u << 4;
    drain_all();
    ck_assert_int_eq(replicas_on(4, image_topic(image, "live", 4)), 0);
    /* The dead broker keeps the replicas that are their partitions' only
     * copies. */
    ck_assert_int_eq(replicas_on(4, NULL), alone);
    ck_assert_ptr_nonnull(image_broker(image, 4));
}

static void set_live(node_id node, bool live)
{
    struct buffer b = {0};
    record_batch_begin(&b);
    record_put_broker_live(&b, node, image_broker(image, node)->epoch, live);
    apply(&b);
    buffer_free(&b);
    down ^= 1u << node;
}

/* Counts the moves that add a replica on `node`. Assumes two replicas per
 * partition. */
static int on_their_way_to(node_id node)
{
    const struct image_move *const *moves;
    int n = 0;
    for (int i = image_moves(image, &moves); i-- > 0;) {
        for (int k = 0; k < moves[i]->n_target; k++) {
            n += moves[i]->target[k].node == node &&
                 moves[i]->origin[0].node != node &&
                 moves[i]->origin[1].node != node;
        }
    }
    return n;
}

/* If a destination dies, another broker is chosen. Replicas also move on from a
 * destination that is then drained. */
TEST(test_drain__finds_another_heir)
{
    make_brokers(5, 0);
    ck_assert_int_eq(create("a", 3 * LIMIT_LARGE_MOVES, 2), KAFKA_NONE);
    ck_assert_int_eq(set(1, DRAIN_KEY, "replicas"), KAFKA_NONE);
    ck_assert(drain());
    ck_assert_int_eq(n_moves(), LIMIT_LARGE_MOVES);
    ck_assert(!drain());
    int coming = on_their_way_to(2);
    ck_assert_int_gt(coming, 0);
    set_live(2, false);
    restarting = true;
    (void)drain(); /* other moves start in place of the stalled ones */
    ck_assert_int_eq(on_their_way_to(2), coming);
    restarting = false;
    ck_assert(drain());
    ck_assert(!drain());
    ck_assert_int_eq(on_their_way_to(2), 0);
    set_live(2, true);
    /* Allow more concurrent moves, because new moves started while others were
     * stalled. */
    moves_most = 2 * LIMIT_LARGE_MOVES;
    ck_assert_int_eq(set(3, DRAIN_KEY, "replicas"), KAFKA_NONE);
    drain_all();
    ck_assert_int_eq(replicas_on(1, NULL) + replicas_on(3, NULL), 0);
}

/* The broker lists `n` replicas of the topic, all of this size. */
static void report_sizes(node_id node, const struct uuid *topic, int n,
                         int64_t bytes)
{
    struct disk_report sent = {
        .n_replicas = n,
        .replicas = mem_zalloc(((size_t)n + 1) * sizeof *sent.replicas)};
    struct disk_report received;
    struct buffer b = {0};
    for (int i = 0; i < n; i++) {
        sent.replicas[i] = (struct replica_size){{*topic, i}, bytes};
    }
    disk_report_encode(&sent, &b);
    ck_assert_int_eq(disk_report_decode(b.data, b.size, &received), ERR_OK);
    disks.brokers[disks.n] = (struct broker_disks){.node = node};
    broker_disks_set_report(&disks.brokers[disks.n++], &received, true);
    disk_report_free(&sent);
    buffer_free(&b);
}

#define MIB (1 << 20)
static const struct {
    int n_reports, bytes;
    bool others; /* the reports are full of another topic's replicas */
    int moves;
} sized[] = {{3, 200, false, LIMIT_SMALL_MOVES},
             {2, 200, false, LIMIT_SMALL_MOVES},
             {3, 8 * MIB, false, 64},
             {3, 1000 * MIB, false, LIMIT_LARGE_MOVES},
             {1, 200, false, LIMIT_LARGE_MOVES},
             {3, 4 * MIB, true, 128}};

TEST(test_drain__is_bounded_by_bytes, 0, sizeof sized / sizeof *sized)
{
    const int n = LIMIT_SMALL_MOVES + 10;
    const struct uuid other = {{1}};
    make_brokers(3, 0);
    ck_assert_int_eq(create("a", n, 3), KAFKA_NONE);
    make_brokers(4, 0);
    for (node_id node = 1; node <= sized[_i].n_reports; node++) {
        report_sizes(
            node, sized[_i].others ? &other : &image_topic(image, "a", 1)->id,
            sized[_i].others ? LIMIT_REPORTED_SIZES : n, sized[_i].bytes);
    }
    ck_assert_int_eq(set(1, DRAIN_KEY, "replicas"), KAFKA_NONE);
    ck_assert(drain());
    ck_assert(!drain());
    ck_assert_int_eq(n_moves(), sized[_i].moves);
}

/* A balance, the drain of a running broker, and that of one that is down. */
TEST(test_drain__only_a_repair_runs_at_full_speed_beside_producers, 0, 3)
{
    const int n = 2 * LIMIT_SMALL_MOVES;
    const int most = _i == 2 ? LIMIT_SMALL_MOVES : LIMIT_OPTIONAL_MOVES;
    const struct image_move *const *moves;
    make_brokers(3, 0);
    ck_assert_int_eq(create("a", n, 3), KAFKA_NONE);
    make_brokers(4, 0);
    for (node_id node = 1; node <= 3; node++) {
        report_sizes(node, &image_topic(image, "a", 1)->id, n, 200);
    }
    ck_assert_int_eq(
        _i == 0 ? set(-1, BALANCE_KEY, "once") : set(1, DRAIN_KEY, "replicas"),
        KAFKA_NONE);
    set_live(1, _i != 2);
    has_producers = true;
    ck_assert(drain());
    ck_assert(!drain());
    ck_assert_int_eq(n_moves(), most);
    (void)image_moves(image, &moves);
    finish(moves[0]);
    ck_assert(drain());
    ck_assert_int_eq(n_moves(), most);
    has_producers = false;
    (void)drain();
    ck_assert_int_eq(n_moves(), LIMIT_SMALL_MOVES);
}

TEST(test_drain__forgets_a_broker_that_is_down_and_empty)
{
    make_brokers(4, 0);
    ck_assert_int_eq(create("a", 8, 3), KAFKA_NONE);
    ck_assert_int_eq(set(3, DRAIN_KEY, "replicas"), KAFKA_NONE);
    ck_assert_int_eq(set(4, DRAIN_KEY, "remove"), KAFKA_NONE);
    set_live(4, false);
    drain_all(); /* the two remaining brokers cannot hold three replicas */
    ck_assert_int_gt(replicas_on(4, NULL), 0);
    ck_assert_int_eq(set(3, DRAIN_KEY, NULL), KAFKA_NONE);
    ck_assert(drain());
    /* The broker stays registered until it has no replicas. */
    ck_assert_ptr_nonnull(image_broker(image, 4));
    drain_all();
    ck_assert_ptr_null(image_broker(image, 4));
    ck_assert(image_is_removed(image, 4));
    /* the setting outlives the broker, until it is deleted */
    ck_assert_int_eq(set(4, DRAIN_KEY, "none"), KAFKA_INVALID_REQUEST);
    ck_assert_int_eq(set(4, DRAIN_KEY, NULL), KAFKA_NONE);
    ck_assert(!image_is_removed(image, 4));
    ck_assert_int_eq(set(4, DRAIN_KEY, NULL), KAFKA_INVALID_REQUEST);
}

/* Kafka's tool unregisters a broker that still has replicas. Those replicas are
 * replaced too when their partitions move for another reason. */
TEST(test_drain__replaces_who_is_unknown)
{
    struct buffer b = {0};
    make_brokers(5, 0);
    ck_assert_int_eq(create("a", 10, 3), KAFKA_NONE);
    record_batch_begin(&b);
    record_put_broker_gone(&b, 5, image_broker(image, 5)->epoch);
    apply(&b);
    buffer_free(&b);
    ck_assert(!drain());
    ck_assert_int_eq(set(1, DRAIN_KEY, "replicas"), KAFKA_NONE);
    drain_all();
    ck_assert_int_eq(replicas_on(1, NULL), 0);
    const struct image_topic *a = image_topic(image, "a", 1);
    for (int32_t i = 0; i < a->n_partitions; i++) {
        ck_assert_int_eq(a->partitions[i].n_replicas, 3);
    }
}

/* Two new brokers get their share of the replicas, a few moves at a time, and
 * then balancing ends. */
TEST(test_balance__ends_by_itself)
{
    make_brokers(4, 0);
    ck_assert_int_eq(create("a", 48, 3), KAFKA_NONE);
    ck_assert_int_eq(create("b", 6, 2), KAFKA_NONE);
    make_brokers(6, 0);
    ck_assert(!drain());
    ck_assert_int_eq(set(2, BALANCE_KEY, "once"), KAFKA_INVALID_REQUEST);
    ck_assert_int_eq(set(-1, BALANCE_KEY, "once"), KAFKA_NONE);
    int moved = drain_all();
    ck_assert(!image_is_balancing(image));
    ck_assert_int_ge(moved, 24); /* some moves replace two replicas */
    ck_assert_int_le(moved, 48 + 4);
    for (node_id node = 1; node <= 6; node++) {
        ck_assert_int_eq(replicas_on(node, image_topic(image, "a", 1)), 24);
        ck_assert_int_eq(replicas_on(node, image_topic(image, "b", 1)), 2);
    }
    ck_assert_int_eq(set(-1, BALANCE_KEY, "once"), KAFKA_NONE);
    ck_assert_int_eq(drain_all(), 0);
    ck_assert(!image_is_balancing(image));
}

/* A dead broker's replicas are recreated, unless they have no majority. The
 * broker stays registered, and gets nothing back automatically. */
TEST(test_upkeep__repairs)
{
    make_brokers(5, 0);
    ck_assert_int_eq(create("a", 20, 3), KAFKA_NONE);
    ck_assert_int_eq(create("one", 10, 1), KAFKA_NONE);
    int alone = replicas_on(4, image_topic(image, "one", 3));
    set_live(4, false);
    /* Broker 4 is down but not yet declared dead, so nothing moves. */
    ck_assert(!drain());
    dead = 1u << 4;
    paused = true;
    ck_assert(!drain());
    paused = false;
    ck_assert_int_eq(drain_all(), 12);
    ck_assert_int_eq(replicas_on(4, NULL), alone);
    ck_assert_ptr_nonnull(image_broker(image, 4));
    dead = 0;
    set_live(4, true);
    ck_assert(!drain());
    evens = true;
    ck_assert_int_gt(drain_all(), 0);
    ck_assert_int_eq(replicas_on(4, image_topic(image, "a", 1)), 12);
    ck_assert(!drain());
}

/* No broker is left for a third replica. */
TEST(test_upkeep__needs_another_broker)
{
    make_brokers(3, 0);
    ck_assert_int_eq(create("a", 4, 3), KAFKA_NONE);
    set_live(2, false);
    dead = 1u << 2;
    ck_assert(!drain());
    ck_assert_int_eq(replicas_on(2, NULL), 4);
}

/* During a move, the first partition has an extra replica, which must not
 * change the replication factor of new partitions. */
TEST(test_drain__new_partitions_have_the_factor_of_the_topic)
{
    struct buffer b = {0};
    const struct image_move *const *moves;
    make_brokers(4, 0);
    ck_assert_int_eq(create("t", 1, 3), KAFKA_NONE);
    struct image_partition p = image_topic(image, "t", 1)->partitions[0];
    ck_assert_int_eq(set(p.replicas[0].node, DRAIN_KEY, "replicas"),
                     KAFKA_NONE);
    ck_assert(drain() && image_moves(image, &moves) == 1);
    for (int i = 0; i < moves[0]->n_target; i++) {
        if (replicas_on(moves[0]->target[i].node, NULL) == 0) {
            p.replicas[p.n_replicas++] = moves[0]->target[i];
        }
    }
    p.members_term = 1;
    p.members_index++;
    record_batch_begin(&b);
    record_put_members(&b, &moves[0]->id, &p);
    apply(&b);
    buffer_free(&b);
    ck_assert_int_eq(image_topic(image, "t", 1)->partitions[0].n_replicas, 4);
    const struct metadata_more_partitions more = {.name = "t", .count = 2};
    const struct change grow = {
        .kind = CHANGE_CREATE_PARTITIONS, .n = 1, .u.more = &more};
    ck_assert_int_eq(decide(&grow), KAFKA_NONE);
    ck_assert_int_eq(image_topic(image, "t", 1)->partitions[1].n_replicas, 3);
}

TEST(test_cordon__keeps_replicas_away)
{
    const node_id to_4[] = {4, 1}, stays[] = {1, 2};
    make_brokers(4, 0);
    ck_assert_int_eq(create("old", 4, 3), KAFKA_NONE);
    int held = replicas_on(4, NULL);
    ck_assert_int_eq(set(-1, CORDON_KEY, "*"), KAFKA_INVALID_REQUEST);
    ck_assert_int_eq(set(4, CORDON_KEY, "*"), KAFKA_NONE);
    ck_assert_int_eq(create("four", 1, 4), KAFKA_INVALID_REPLICATION_FACTOR);
    ck_assert_int_eq(create("new", 12, 3), KAFKA_NONE);
    ck_assert(!drain());
    ck_assert_int_eq(replicas_on(4, NULL), held); /* existing replicas stay */
    const struct metadata_assignment a = {.n_nodes = 2, .nodes = to_4};
    const struct metadata_new_topic t = {.name = "there",
                                         .n_partitions = -1,
                                         .replication_factor = -1,
                                         .n_assignments = 1,
                                         .assignments = &a};
    const struct change make = {
        .kind = CHANGE_CREATE_TOPICS, .n = 1, .u.create = &t};
    ck_assert_int_eq(decide(&make), KAFKA_INVALID_REPLICA_ASSIGNMENT);
    struct metadata_move m = {.topic = "new", .n_nodes = 2, .nodes = to_4};
    const struct change move = {.kind = CHANGE_MOVE, .n = 1, .u.moves = &m};
    ck_assert_int_eq(decide(&move), KAFKA_INVALID_REPLICA_ASSIGNMENT);
    m.nodes = stays;
    ck_assert_int_eq(decide(&move), KAFKA_NONE);
    /* A majority of the brokers stays up, but all of those are cordoned. */
    down = 1u << 1;
    ck_assert_int_eq(set(2, CORDON_KEY, "*"), KAFKA_NONE);
    ck_assert_int_eq(set(3, CORDON_KEY, "*"), KAFKA_NONE);
    ck_assert_int_eq(create("late", 1, 1), KAFKA_INVALID_REPLICATION_FACTOR);
}
