/* A broker that returns with an empty disk: when it is admitted, and which
 * replicas replace its old ones. */
#include <stdio.h>
#include <string.h>

#include "metadata/controller/decide.h"
#include "metadata/disks/disk_report.h"
#include "metadata/image/record.h"
#include "metadata/limits.h"
#include "metadata/placement/replace_disk.h"
#include "tests/unit/support/runner/test.h"

static struct image *image;
static struct prng prng;
static uint64_t version;

static void apply(const struct buffer *b)
{
    ck_assert_int_eq(image_apply(image, (log_index){++version}, b->data,
                                 b->size, NULL, NULL),
                     ERR_OK);
}

static void put_broker(node_id node, uint8_t directory, bool live)
{
    struct buffer b = {0};
    char host[] = "h", peer[] = "h:1";
    const struct image_broker broker = {.node = node,
                                        .directory = {{directory}},
                                        .host = host,
                                        .port = 1,
                                        .peer_address = peer,
                                        .live = live};
    record_batch_begin(&b);
    record_put_broker(&b, &broker);
    apply(&b);
    buffer_free(&b);
}

static void setup_at(unsigned level)
{
    struct buffer b = {0};
    image = image_new();
    version = 0;
    prng_seed(&prng, 1);
    record_batch_begin(&b);
    record_put_feature(&b, FEATURE_LEVEL, (uint16_t)level, 0);
    apply(&b);
    buffer_free(&b);
    for (node_id node = 1; node <= 3; node++) {
        put_broker(node, (uint8_t)node, true);
    }
}

static void setup(void)
{
    setup_at(LEVEL_NEWEST);
}

static void teardown(void)
{
    image_free(image);
}

/* ---- changes ------------------------------------------------------------- */
static struct change_answer answer;

static bool all_silent;

static bool is_silent(void *arg, const struct image_broker *broker)
{
    (void)arg;
    (void)broker;
    return all_silent;
}

static void run(const struct change *change)
{
    struct decide d;
    decide_init(&d, image, &prng);
    d.silent = is_silent;
    decide_change(&d, change);
    answer = d.answer;
    if (d.records.size > 0) {
        apply(&d.records);
    }
    decide_free(&d);
}

static void create(const char *name, int32_t n_partitions, int16_t factor)
{
    const struct metadata_new_topic t = {.name = name,
                                         .n_partitions = n_partitions,
                                         .replication_factor = factor};
    const struct change change = {
        .kind = CHANGE_CREATE_TOPICS, .n = 1, .u.create = &t};
    run(&change);
}

static enum kafka_error set(node_id node, const char *value)
{
    char name[32], text[8];
    struct decide d;
    snprintf(name, sizeof name, "%s", REPLACE_KEY);
    snprintf(text, sizeof text, "%s", value);
    const struct image_config config = {name, text};
    const struct metadata_config_change c = {
        .node = node, .n_configs = 1, .configs = &config};
    const struct change change = {
        .kind = CHANGE_ALTER_CONFIGS, .n = 1, .u.configs = &c};
    decide_init(&d, image, &prng);
    decide_change(&d, &change);
    enum kafka_error e = d.answer.results[0].error;
    if (d.records.size > 0) {
        apply(&d.records);
    }
    decide_free(&d);
    return e;
}

/* Returns the id of the joining broker's metadata replica, or 0 if the broker
 * is rejected. */
static int64_t join(node_id node, uint8_t directory)
{
    char host[] = "", peer[] = "new:1";
    const struct change change = {.kind = CHANGE_JOIN,
                                  .u.broker = {.node = node,
                                               .directory = {{directory}},
                                               .host = host,
                                               .peer_address = peer}};
    run(&change);
    ck_assert_int_eq(answer.first_id > 0, answer.error == KAFKA_NONE);
    return answer.first_id;
}

static struct cluster_disks *disks;

static void restore(void)
{
    struct decide d;
    decide_init(&d, image, &prng);
    d.disks = disks;
    decide_restore(&d);
    if (d.records.size > 0) {
        apply(&d.records);
    }
    decide_free(&d);
}

TEST_CASE("replace", .setup = setup, .teardown = teardown);

/* ---- tests --------------------------------------------------------------- */

TEST(test_replace__is_asked_for)
{
    create("a", 3, 3);
    ck_assert_int_eq(join(2, 9), 0);
    ck_assert_int_eq(answer.error, KAFKA_DUPLICATE_BROKER_REGISTRATION);
    ck_assert_ptr_nonnull(strstr(answer.sentence, "is running"));
    all_silent = true; /* broker 2 was killed, but its session is still open */
    ck_assert_int_eq(join(2, 9), 0);
    all_silent = false;
    ck_assert_int_eq(answer.error, KAFKA_DUPLICATE_RESOURCE);
    ck_assert_ptr_nonnull(strstr(answer.sentence, "a moment ago"));
    ck_assert_int_eq(set(2, "once"), KAFKA_NONE);
    ck_assert_int_eq(join(2, 9), 0); /* rejected even with "once" */
    put_broker(2, 2, false);
    ck_assert_int_eq(set(2, "ask"), KAFKA_NONE);
    ck_assert_int_eq(join(2, 9), 0);
    ck_assert_ptr_nonnull(strstr(answer.sentence, "node replace-disk 2"));
    ck_assert_int_eq(set(-1, "once"), KAFKA_INVALID_REQUEST);
    ck_assert_int_eq(set(2, "once"), KAFKA_NONE);

    int64_t replica = join(2, 9);
    ck_assert_int_gt(replica, 9); /* topic "a" has used the ids up to 9 */
    ck_assert_ptr_null(image_broker_config(image, 2, REPLACE_KEY));
    ck_assert_uint_eq(image_broker(image, 2)->directory.b[0], 9);
    ck_assert_str_eq(image_broker(image, 2)->peer_address, "new:1");
    ck_assert(!image_broker(image, 2)->live);
    /* A repeated request gets the same replica id. */
    ck_assert_int_eq(join(2, 9), replica);
    ck_assert_int_eq(join(2, 2), 0); /* the old disk is rejected */
}

/* The broker returns with its old disk, so its replicas are not lost. */
TEST(test_replace__is_over_when_the_old_disk_comes)
{
    char host[] = "h", peer[] = "h:1";
    const struct change change = {.kind = CHANGE_REGISTER,
                                  .u.broker = {.node = 2,
                                               .directory = {{2}},
                                               .host = host,
                                               .port = 1,
                                               .peer_address = peer}};
    put_broker(2, 2, false);
    ck_assert_int_eq(set(2, "once"), KAFKA_NONE);
    run(&change);
    ck_assert_int_eq(answer.error, KAFKA_NONE);
    ck_assert_ptr_null(image_broker_config(image, 2, REPLACE_KEY));
}

TEST(test_replace__by_itself_where_nobody_needs_the_disk)
{
    create("a", 3, 3);
    ck_assert_int_eq(set(-1, "auto"), KAFKA_NONE);
    put_broker(2, 2, false);
    put_broker(3, 3, false);
    ck_assert_int_eq(join(2, 9), 0);
    ck_assert_ptr_nonnull(strstr(answer.sentence, "3 partitions depend on it"));
    put_broker(3, 3, true);
    ck_assert_int_gt(join(2, 9), 0);
}

static enum kafka_error enlist(node_id node, uint8_t directory)
{
    char host[] = "h", peer[] = "h:1";
    const struct change change = {.kind = CHANGE_REGISTER,
                                  .u.broker = {.node = node,
                                               .directory = {{directory}},
                                               .host = host,
                                               .port = 1,
                                               .peer_address = peer}};
    run(&change);
    return answer.error;
}

static void unregister(node_id node)
{
    const struct change change = {.kind = CHANGE_UNREGISTER,
                                  .u.unregister = node};
    put_broker(node, image_broker(image, node)->directory.b[0], false);
    run(&change);
    ck_assert_int_eq(answer.error, KAFKA_NONE);
    ck_assert_ptr_null(image_broker(image, node));
}

static bool has_lost(const char *topic, node_id node)
{
    const struct image_topic *t = image_topic(image, topic, strlen(topic));
    const struct partition_id id = {.topic = t->id};
    return image_has_lost(image, &id, node);
}

/* An empty disk never inherits replicas, even if the broker was unregistered.
 * With the old replica ids, the broker could vote twice, and would lack what it
 * had acknowledged. */
TEST(test_replace__of_who_was_unregistered)
{
    create("a", 1, 3);
    unregister(3);
    ck_assert_int_gt(join(3, 9), 0);
    ck_assert(has_lost("a", 3));
    ck_assert(!has_lost("a", 2));
    /* The broker cannot register with its old disk. */
    ck_assert_int_eq(enlist(3, 3), KAFKA_INVALID_REQUEST);
    ck_assert_int_eq(enlist(3, 9), KAFKA_NONE);
    restore();
    const struct image_move *const *moves;
    ck_assert_int_eq(image_moves(image, &moves), 1);

    unregister(3); /* the broker loses a second disk */
    ck_assert_int_gt(join(3, 10), 0);
    ck_assert_int_eq(enlist(3, 10), KAFKA_NONE);
    for (int k = 0; k < moves[0]->n_target; k++) {
        ck_assert_int_eq(image_is_lost(image, &moves[0]->target[k]),
                         moves[0]->target[k].node == 3);
    }
}

TEST(test_replace__of_who_was_unregistered_and_is_needed)
{
    create("one", 3, 1);
    unregister(3);
    /* Broker 4 never existed. */
    ck_assert_int_eq(set(4, "once"), KAFKA_INVALID_REQUEST);
    ck_assert_int_eq(join(3, 9), 0);
    ck_assert_int_eq(answer.error, KAFKA_DUPLICATE_RESOURCE);
    ck_assert_ptr_nonnull(strstr(answer.sentence, "1 partitions depend on"));
    ck_assert_int_eq(set(3, "once"), KAFKA_NONE);
    ck_assert_int_gt(join(3, 9), 0);
    ck_assert_ptr_null(image_broker_config(image, 3, REPLACE_KEY));
}

/* A broker loses its disk before it has any replica, or is unregistered and
 * returns with an empty disk. */
TEST(test_replace__of_who_joined_and_has_nothing)
{
    int64_t first = join(4, 4);
    ck_assert_int_gt(first, 0);
    int64_t second = join(4, 5);
    ck_assert_int_gt(second, first);
    ck_assert_int_eq(enlist(4, 5), KAFKA_NONE);
    unregister(4);
    ck_assert_int_gt(join(4, 6), second);
    const struct image_joined *joined;
    ck_assert_int_eq(image_all_joined(image, &joined), 1);
}

TEST(test_replace__reuses_an_id_when_no_new_one_may_join)
{
    struct buffer b = {0};
    char address[] = "h:1";
    record_batch_begin(&b);
    for (int i = 0; i < LIMIT_JOINED; i++) {
        record_put_joined(
            &b, &(struct image_joined){.node = 100 + i,
                                       .directory = {{1}},
                                       .replica = (replica_id)(100 + i),
                                       .address = address});
    }
    apply(&b);
    buffer_free(&b);
    ck_assert_int_eq(join(4, 9), 0);
    ck_assert_ptr_nonnull(strstr(answer.sentence, "id of a removed broker"));
    all_silent = true;
    ck_assert_int_gt(join(100, 9), 0);
    all_silent = false;
}

/* Lost replicas get new ids on the same brokers, in the same order. Partitions
 * without a majority are unchanged, as are the replicas of brokers that got no
 * new disk. */
TEST(test_restore__gives_new_ids)
{
    create("a", 6, 3);
    create("one", 3, 1);
    put_broker(2, 2, false);
    ck_assert_int_eq(set(2, "once"), KAFKA_NONE);
    ck_assert_int_gt(join(2, 9), 0);
    restore();
    const struct image_move *const *moves;
    /* The broker has not registered yet. */
    ck_assert_int_eq(image_moves(image, &moves), 0);
    put_broker(2, 9, true);
    restore();
    ck_assert_int_eq(image_moves(image, &moves), 6);
    for (int i = 0; i < 6; i++) {
        const struct image_topic *t =
            image_topic_by_id(image, &moves[i]->id.topic);
        const struct image_partition *p =
            &t->partitions[moves[i]->id.partition];
        ck_assert_str_eq(t->name, "a");
        ck_assert(image_is_restoring(image, moves[i]));
        ck_assert(image_has_lost(image, &moves[i]->id, 2));
        ck_assert(!image_has_lost(image, &moves[i]->id, 1));
        for (int k = 0; k < 3; k++) {
            const struct group_replica *to = &moves[i]->target[k];
            ck_assert_int_eq(to->node, p->replicas[k].node);
            ck_assert_int_eq(to->id == p->replicas[k].id, to->node != 2);
            ck_assert(!image_is_lost(image, to));
        }
    }
    restore(); /* starts no further moves */
    ck_assert_int_eq(image_moves(image, &moves), 6);
}

TEST(test_restore__starts_small_partitions_before_large_ones)
{
    enum { LARGE = 2 * LIMIT_LARGE_MOVES, SMALL = 100 };
    static struct cluster_disks reported;
    struct replica_size sizes[LARGE];
    const struct image_move *const *moves;
    create("a", LARGE, 3);
    create("b", SMALL, 3);
    for (int i = 0; i < LARGE; i++) {
        sizes[i] =
            (struct replica_size){{image_topic(image, "a", 1)->id, i}, 1 << 30};
    }
    for (node_id node = 1; node <= 3; node++) {
        reported.brokers[reported.n++] = (struct broker_disks){
            .node = node,
            .has_sizes = true,
            .report = {.n_replicas = LARGE, .replicas = sizes}};
    }
    disks = &reported;
    put_broker(2, 2, false);
    ck_assert_int_eq(set(2, "once"), KAFKA_NONE);
    ck_assert_int_gt(join(2, 9), 0);
    put_broker(2, 9, true);
    restore();
    ck_assert_int_eq(image_moves(image, &moves), SMALL + LIMIT_LARGE_MOVES - 1);
}

/* ---- lost majorities ----------------------------------------------------- */
static enum majority majority; /* what the replicas report */

static enum kafka_error recover_from(const char *topic, const node_id *nodes,
                                     int n_told)
{
    const struct metadata_move move = {.topic = topic,
                                       .n_nodes = METADATA_RECOVER,
                                       .nodes = nodes,
                                       .n_told = n_told,
                                       .majority = majority};
    const struct change change = {
        .kind = CHANGE_MOVE, .n = 1, .u.moves = &move};
    struct buffer bytes = {0};
    struct change told;
    struct decide d;
    change_encode(&bytes, &change); /* as if sent by another broker */
    ck_assert_int_eq(change_decode(bytes.data, bytes.size, &told), ERR_OK);
    decide_init(&d, image, &prng);
    decide_change(&d, &told);
    enum kafka_error e = d.answer.results[0].error;
    if (d.records.size > 0) {
        apply(&d.records);
    }
    decide_free(&d);
    change_free(&told);
    buffer_free(&bytes);
    return e;
}

static enum kafka_error recover(const char *topic)
{
    return recover_from(topic, NULL, 0);
}

static void lose_disk(node_id node)
{
    put_broker(node, (uint8_t)node, false);
    ck_assert_int_eq(set(node, "once"), KAFKA_NONE);
    ck_assert_int_gt(join(node, (uint8_t)(node + 10)), 0);
    put_broker(node, (uint8_t)(node + 10), true);
}

/* Recovery is allowed only if no other replicas can continue. */
TEST(test_recover__is_refused_while_others_may_come_back)
{
    create("a", 1, 3);
    ck_assert_int_eq(recover("a"), KAFKA_ELECTION_NOT_NEEDED);
    lose_disk(1);
    ck_assert_int_eq(recover("a"), KAFKA_ELECTION_NOT_NEEDED);
    put_broker(2, 2, false); /* broker 2 is down; its disk may be fine */
    ck_assert_int_eq(recover("a"), KAFKA_ELIGIBLE_LEADERS_NOT_AVAILABLE);
    const struct image_move *const *moves;
    ck_assert_int_eq(image_moves(image, &moves), 0);
    lose_disk(2);
    put_broker(3, 3, false); /* the only survivor is down */
    ck_assert_int_eq(recover("a"), KAFKA_ELIGIBLE_LEADERS_NOT_AVAILABLE);
    ck_assert_int_eq(image_moves(image, &moves), 0);
    put_broker(3, 3, true);
    ck_assert_int_eq(recover("a"), KAFKA_NONE);
    ck_assert_int_eq(image_moves(image, &moves), 1);

    const struct image_partition *p =
        &image_topic(image, "a", 1)->partitions[0];
    for (int k = 0; k < 3; k++) {
        bool left = p->replicas[k].node == 3;
        ck_assert_int_eq(moves[0]->target[k].node, p->replicas[k].node);
        ck_assert_int_eq(moves[0]->target[k].id == p->replicas[k].id, left);
        ck_assert_int_eq(moves[0]->alone == p->replicas[k].id, left);
    }
    ck_assert_int_gt(moves[0]->alone_term, p->leader_epoch);
    /* Repeating the request succeeds, and adds no move. */
    ck_assert_int_eq(recover("a"), KAFKA_NONE);
    ck_assert_int_eq(image_moves(image, &moves), 1);
}

TEST(test_recover__of_none)
{
    create("one", 3, 1);
    create("two", 1, 2);
    for (node_id node = 1; node <= 3; node++) {
        lose_disk(node);
    }
    ck_assert_int_eq(recover("one"), KAFKA_ELIGIBLE_LEADERS_NOT_AVAILABLE);
    ck_assert_int_eq(recover("two"), KAFKA_ELIGIBLE_LEADERS_NOT_AVAILABLE);
    ck_assert_int_eq(recover("none"), KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
}

/* Two of five replicas survive. Once both have reported, the longer log wins.
 * The other replica keeps its id and catches up. */
TEST(test_recover__of_several)
{
    put_broker(4, 4, true);
    put_broker(5, 5, true);
    create("a", 1, 5);
    const node_id both[] = {5, 2}, one[] = {5}, others[] = {1, 2, 5};
    const struct image_move *const *moves;
    lose_disk(1);
    lose_disk(3);
    ck_assert_int_eq(recover_from("a", both, 2), KAFKA_ELECTION_NOT_NEEDED);
    lose_disk(4);
    ck_assert_int_eq(recover("a"), KAFKA_ELIGIBLE_LEADERS_NOT_AVAILABLE);
    ck_assert_int_eq(recover_from("a", one, 1),
                     KAFKA_ELIGIBLE_LEADERS_NOT_AVAILABLE);
    ck_assert_int_eq(recover_from("a", others, 3), /* broker 1 is empty */
                     KAFKA_ELIGIBLE_LEADERS_NOT_AVAILABLE);
    put_broker(2, 2, false);
    ck_assert_int_eq(recover_from("a", both, 2),
                     KAFKA_ELIGIBLE_LEADERS_NOT_AVAILABLE);
    ck_assert_int_eq(image_moves(image, &moves), 0);
    put_broker(2, 2, true);
    ck_assert_int_eq(recover_from("a", both, 2), KAFKA_NONE);
    ck_assert_int_eq(image_moves(image, &moves), 1);

    const struct image_partition *p =
        &image_topic(image, "a", 1)->partitions[0];
    for (int k = 0; k < 5; k++) {
        node_id node = p->replicas[k].node;
        ck_assert_int_eq(moves[0]->target[k].node, node);
        ck_assert_int_eq(moves[0]->target[k].id == p->replicas[k].id,
                         node == 2 || node == 5);
        ck_assert_int_eq(moves[0]->alone == p->replicas[k].id, node == 5);
    }
}

/* Its broker deletes a replica that the metadata does not list. */
TEST(test_recover__keeps_a_survivor_that_a_move_was_adding)
{
    const node_id target[] = {1, 3, 4}, survivors[] = {4, 2};
    const struct metadata_move move = {
        .topic = "a", .n_nodes = 3, .nodes = target};
    const struct image_move *const *moves;
    create("a", 1, 3);
    put_broker(4, 4, true);
    run(&(struct change){.kind = CHANGE_MOVE, .n = 1, .u.moves = &move});
    lose_disk(1);
    lose_disk(3);
    ck_assert_int_eq(recover_from("a", survivors, 2), KAFKA_NONE);
    ck_assert_int_eq(image_moves(image, &moves), 1);
    ck_assert_int_eq(moves[0]->n_given, 1);
    ck_assert_int_eq(moves[0]->given[0].node, 4);
    ck_assert_uint_eq(moves[0]->given[0].id, moves[0]->alone);

    lose_disk(4);
    ck_assert_int_eq(recover_from("a", (node_id[]){2, 1, 3}, 3), KAFKA_NONE);
    ck_assert_int_eq(image_moves(image, &moves), 1);
    ck_assert_uint_ne(moves[0]->given[0].id, moves[0]->alone);
}

/* The replicas decide whether a majority is lost, because the metadata lists
 * learners like voters and learns of changes late. */
TEST(test_recover__replicas_know_who_votes)
{
    const node_id left[] = {3, 2};
    create("a", 1, 3);
    create("b", 1, 3);
    lose_disk(1);
    majority = MAJORITY_LOST;
    ck_assert_int_eq(recover_from("a", left, 2), KAFKA_NONE);
    lose_disk(2);
    majority = MAJORITY_LEFT;
    ck_assert_int_eq(recover_from("b", left, 1),
                     KAFKA_ELIGIBLE_LEADERS_NOT_AVAILABLE);
    majority = MAJORITY_UNKNOWN;
}

/* The recovered replica is lost too, before others have copied it. */
TEST(test_recover__once_more)
{
    create("a", 1, 2);
    const struct image_partition *p =
        &image_topic(image, "a", 1)->partitions[0];
    const struct image_move *const *moves;
    node_id first = p->replicas[0].node, second = p->replicas[1].node;
    lose_disk(first);
    ck_assert_int_eq(recover("a"), KAFKA_NONE);
    ck_assert_int_eq(image_moves(image, &moves), 1);
    ck_assert_uint_eq(moves[0]->alone, p->replicas[1].id);
    int32_t term = moves[0]->alone_term;
    replica_id newcomer = moves[0]->target[0].id;
    put_broker(second, (uint8_t)second, false); /* down, but not lost */
    ck_assert_int_eq(recover("a"), KAFKA_NONE);
    ck_assert_uint_eq(moves[0]->alone, p->replicas[1].id);

    put_broker(second, (uint8_t)second, true);
    lose_disk(second);
    ck_assert_int_eq(recover("a"), KAFKA_NONE);
    ck_assert_int_eq(image_moves(image, &moves), 1);
    ck_assert_uint_eq(moves[0]->alone, newcomer);
    ck_assert_int_gt(moves[0]->alone_term, term);
    for (int k = 0; k < moves[0]->n_target; k++) {
        ck_assert(!image_is_lost(image, &moves[0]->target[k]));
    }
}

static void collect(void *arg, const uint8_t *record, size_t size)
{
    codec_put_blob(arg, record, (uint32_t)size);
}

static void load_one(void *arg, const uint8_t *record, size_t size)
{
    ck_assert_int_eq(
        image_apply(arg, (log_index){version}, record, size, NULL, NULL),
        ERR_OK);
}

/* A snapshot records the lost replicas, even after the disk was replaced
 * twice. */
TEST(test_replace__is_in_the_dump)
{
    struct buffer one = {0}, two = {0};
    create("a", 1, 3);
    for (uint8_t disk = 8; disk <= 9; disk++) {
        put_broker(2, disk == 8 ? 2 : 8, false);
        ck_assert_int_eq(set(2, "once"), KAFKA_NONE);
        ck_assert_int_gt(join(2, disk), 0);
    }
    const struct image_joined *joined;
    ck_assert_int_eq(image_all_joined(image, &joined), 1);
    lose_disk(1);
    ck_assert_int_eq(recover("a"), KAFKA_NONE);
    struct image *again = image_new();
    image_dump(image, load_one, again);
    image_dump(image, collect, &one);
    image_dump(again, collect, &two);
    ck_assert_uint_eq(one.size, two.size);
    ck_assert_mem_eq(one.data, two.data, one.size);
    const struct image_topic *t = image_topic(again, "a", 1);
    const struct partition_id id = {.topic = t->id, .partition = 0};
    ck_assert(image_has_lost(again, &id, 2));
    ck_assert_int_eq(image_move(again, &id)->alone_term,
                     image_move(image, &id)->alone_term);
    ck_assert_uint_ne(image_move(again, &id)->alone, 0);
    image_free(again);
    buffer_free(&one);
    buffer_free(&two);
}

/* Brokers of older releases would not understand a disk replacement. */
TEST(test_replace__needs_its_level)
{
    teardown();
    setup_at(LEVEL_DISKS - 1);
    put_broker(2, 2, false);
    ck_assert_int_eq(set(2, "once"), KAFKA_UNSUPPORTED_VERSION);
    ck_assert_int_eq(join(2, 9), 0);
    ck_assert_int_eq(answer.error, KAFKA_INVALID_REQUEST);
    create("a", 1, 2);
    unregister(1);
    unregister(3);
    ck_assert_int_eq(join(1, 9) > 0 && join(3, 9) > 0, 0);
}
