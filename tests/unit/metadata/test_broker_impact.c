/* What a drain or a lost disk does to the partitions of one broker. */
#include <stdio.h>

#include "metadata/image/record.h"
#include "metadata/placement/broker_impact.h"
#include "tests/unit/support/runner/test.h"

#define N_BROKERS 4
#define PARTITIONS_MAX 200

static struct image *image;
static struct arena arena;
static uint64_t version;
static unsigned down, lagging; /* a bit for each node */
static struct partition_impact seen[4 * PARTITIONS_MAX];
static int n_seen;

static void apply(struct buffer *b)
{
    ck_assert_int_eq(image_apply(image, (log_index){++version}, b->data,
                                 b->size, NULL, NULL),
                     ERR_OK);
    buffer_free(b);
}

static void setup(void)
{
    struct buffer b = {0};
    char host[] = "localhost", peer[] = "localhost:9095";
    image = image_new();
    version = 0;
    down = lagging = 0;
    record_batch_begin(&b);
    for (node_id node = 1; node <= N_BROKERS; node++) {
        const struct image_broker broker = {.node = node,
                                            .directory = {{(uint8_t)node}},
                                            .host = host,
                                            .port = 9092,
                                            .peer_address = peer,
                                            .live = true};
        record_put_broker(&b, &broker);
    }
    apply(&b);
}

static void teardown(void)
{
    image_free(image);
    arena_free(&arena);
}

/* Each partition is on brokers 1 to `factor`, and broker 1 leads it. */
static void create(char letter, int32_t n, int factor)
{
    static struct image_partition partitions[PARTITIONS_MAX];
    char name[] = {letter, '\0'};
    struct buffer b = {0};
    for (int32_t i = 0; i < n; i++) {
        partitions[i] =
            (struct image_partition){.leader = 1, .n_replicas = factor};
        for (int k = 0; k < factor; k++) {
            partitions[i].replicas[k] =
                (struct group_replica){.node = k + 1, .id = (uint64_t)k + 1};
        }
    }
    const struct image_topic topic = {.id = {{(uint8_t)letter}},
                                      .name = name,
                                      .n_partitions = n,
                                      .partitions = partitions};
    record_batch_begin(&b);
    record_put_topic(&b, &topic);
    apply(&b);
}

static bool is_up(const void *arg, node_id node)
{
    (void)arg;
    return (down >> node & 1) == 0;
}

static node_id leader_of(const void *arg, const struct image_topic *topic,
                         int32_t index)
{
    node_id leader = topic->partitions[index].replicas[0].node;
    return is_up(arg, leader) ? leader : -1;
}

static bool is_in_sync(const void *arg, const struct partition_id *id,
                       node_id leader, node_id replica)
{
    (void)id, (void)leader;
    return is_up(arg, replica) && (lagging >> replica & 1) == 0;
}

static const struct cluster_view view = {is_up, leader_of, is_in_sync, NULL};

static void visit(void *arg, const struct partition_impact *impact)
{
    (void)arg;
    ck_assert_int_lt(n_seen, 4 * PARTITIONS_MAX);
    seen[n_seen++] = *impact;
}

static struct impact_walk walk_of(node_id node, bool plans_moves)
{
    n_seen = 0;
    return (struct impact_walk){.node = node,
                                .visit = visit,
                                .plans_moves = plans_moves,
                                .arena = &arena};
}

static void run(struct impact_walk w)
{
    for (int work = 1; work > 0;) {
        work = broker_impact_step(image, &view, &w);
        ck_assert_int_le(work, IMPACT_PARTITIONS_PER_STEP + 1);
    }
}

TEST_CASE("broker_impact", .setup = setup, .teardown = teardown);

TEST(test_impact__a_disk_is_needed_without_a_majority_in_sync)
{
    create('a', 1, 1);
    create('b', 1, 2);
    create('c', 1, 3);
    run(walk_of(1, false));
    ck_assert_int_eq(n_seen, 3);
    ck_assert_int_eq(seen[0].disk_loss, DISK_LOSS_ONLY_REPLICA);
    ck_assert_int_eq(seen[1].disk_loss, DISK_LOSS_MAJORITY);
    ck_assert_int_eq(seen[2].disk_loss, DISK_LOSS_NONE);

    lagging = 1u << 2;
    run(walk_of(3, false));
    ck_assert_int_eq(n_seen, 1);
    ck_assert_int_eq(seen[0].disk_loss, DISK_LOSS_MAJORITY);

    lagging = 0;
    down = 1u << 1; /* no leader vouches for brokers 2 and 3 */
    run(walk_of(1, false));
    ck_assert_int_eq(seen[2].disk_loss, DISK_LOSS_MAJORITY);
}

TEST(test_impact__the_next_leader_is_in_sync)
{
    create('a', 1, 3);
    lagging = 1u << 2;
    run(walk_of(1, false));
    ck_assert(seen[0].is_leader && seen[0].stop_loses_majority);
    ck_assert_int_eq(seen[0].next_leader, 3);
    lagging |= 1u << 3;
    run(walk_of(1, false));
    ck_assert_int_eq(seen[0].next_leader, -1);
}

static struct placement_disk small_disk(void *arg, node_id node)
{
    (void)arg, (void)node;
    return (struct placement_disk){1000, 1000, 1000, 90};
}

static int64_t size_of(void *arg, const char *topic, int32_t index)
{
    (void)arg, (void)topic, (void)index;
    return 400;
}

TEST(test_impact__replicas_move_while_there_is_space)
{
    create('a', PARTITIONS_MAX, 3);
    struct impact_walk w = walk_of(3, true);
    w.disk_of = small_disk;
    w.size_of = size_of;
    run(w);
    ck_assert_int_eq(n_seen, PARTITIONS_MAX);
    for (int i = 0; i < n_seen; i++) {
        ck_assert_int_eq(seen[i].index, i);
        ck_assert_int_eq(seen[i].move_obstacle,
                         i < 2 ? OBSTACLE_NONE : OBSTACLE_NO_SPACE);
        ck_assert(placement_holds(&seen[i].to, 4) == (i < 2));
    }
}

/* A topic appears before each of the steps in turn, and so misses some counts.
 */
TEST(test_impact__the_image_may_change_between_steps, 0, 5)
{
    create('a', 1, 2);
    struct impact_walk w = walk_of(1, true);
    for (int i = 0; i < _i; i++) {
        ck_assert_int_gt(broker_impact_step(image, &view, &w), 0);
    }
    create('b', PARTITIONS_MAX, 2);
    run(w);
    ck_assert_int_eq(n_seen, 1 + PARTITIONS_MAX);
    for (int i = 0; i < n_seen; i++) {
        ck_assert_int_eq(seen[i].move_obstacle, OBSTACLE_NONE);
        ck_assert(!placement_holds(&seen[i].to, 1));
    }
}
