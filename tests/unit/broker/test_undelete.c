/* Deleted topics on three simulated brokers, through the wire protocol. */
#include <stdio.h>

#include "base/assert.h"
#include "base/limits.h"
#include "broker/disk/data_dirs.h"
#include "broker/shard/shard.h"
#include "coordinator/impl.h"
#include "metadata/image/topic_history.h"
#include "metadata/limits.h"
#include "metadata/placement/drain.h"
#include "net/api/api.h"
#include "schema/alter_share_group_offsets.h"
#include "schema/create_acls.h"
#include "schema/create_topics.h"
#include "schema/delete_topics.h"
#include "schema/describe_share_group_offsets.h"
#include "schema/end_txn.h"
#include "schema/fetch.h"
#include "schema/find_coordinator.h"
#include "schema/incremental_alter_configs.h"
#include "schema/init_producer_id.h"
#include "schema/offset_commit.h"
#include "schema/offset_fetch.h"
#include "schema/purge_topic.h"
#include "schema/txn_offset_commit.h"
#include "schema/undelete_topic.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/share/share_world.h"

static const struct image *image(void)
{
    return broker_shard(world.brokers[0].broker, 0)->image;
}

static void begin(void)
{
    world_begin();
    world_set_cluster("topic.delete.grace.ms", "3600000");
    for (int8_t type = 0; type < 2; type++) {
        struct find_coordinator_request q = {.key = WIRE_STR("x"),
                                             .key_type = type};
        struct find_coordinator_response a;
        world_request(0, API_FIND_COORDINATOR, 3, &q, &a);
    }
    world_produce(0, 2, 5);
}

static int purge(struct uuid id, bool only_if_deleted)
{
    struct purge_topic_request q = {id, only_if_deleted, false, 10000};
    struct purge_topic_response a;
    world_request(0, API_PURGE_TOPIC, 0, &q, &a);
    return a.error_code;
}

static struct partition *leader_of(const char *topic)
{
    return world_replica(world_leader(topic, 0), topic, 0);
}

static void restart_all(void)
{
    for (int i = 0; i < WORLD_BROKERS; i++) {
        world_kill(i);
        world_restart(i);
    }
    for (int i = 0; i < WORLD_BROKERS; i++) {
        WORLD_AWAIT(world.brokers[i].ready);
    }
    world_run_ms(8000); /* leftover files are swept */
}

struct file_sum {
    const char *part;
    uint64_t bytes;
};

static void add_file(void *arg, const char *path, uint64_t size)
{
    struct file_sum *sum = arg;
    sum->bytes += strstr(path, sum->part) != NULL ? size : 0;
}

static uint64_t bytes_on_disk(const char *part)
{
    struct file_sum sum = {part, 0};
    sim_disk_list(world.brokers[1].node, add_file, &sum);
    return sum.bytes;
}

/* With a retention time, the offset is stored without a topic id. */
static void commit_to(const char *group, const char *topic, int64_t offset,
                      bool with_retention)
{
    struct offset_commit_request_partition p = {0, offset, -1, WIRE_STR("")};
    struct offset_commit_request_topic t = {
        .name = wire_str_of(topic), .partitions = &p, .n_partitions = 1};
    struct offset_commit_request q = {wire_str_of(group),
                                      -1,
                                      WIRE_STR(""),
                                      WIRE_NULL_STR,
                                      with_retention ? 86400000 : -1,
                                      &t,
                                      1};
    struct offset_commit_response a;
    world_request(world_leader(OFFSETS_TOPIC, 0), API_OFFSET_COMMIT, 4, &q, &a);
    ck_assert_int_eq(a.topics[0].partitions[0].error_code, KAFKA_NONE);
}

static void commit(int64_t offset, bool with_retention)
{
    commit_to("c", "t", offset, with_retention);
}

/* All of the group's offsets, as "topic=offset ". */
static const char *offsets(void)
{
    struct offset_fetch_request q = {.group_id = WIRE_STR("c"), .n_topics = -1};
    struct offset_fetch_response a;
    const char *all = "";
    world_request(world_leader(OFFSETS_TOPIC, 0), API_OFFSET_FETCH, 7, &q, &a);
    ck_assert_int_eq(a.error_code, KAFKA_NONE);
    for (int i = 0; i < a.n_topics; i++) {
        const struct offset_fetch_response_topic *t = &a.topics[i];
        all = arena_printf(&world.arena, "%s%.*s=%d ", all, t->name.n,
                           t->name.p, (int)t->partitions[0].committed_offset);
    }
    return all;
}

TEST_CASE("undelete", .timeout = 900, .setup = begin, .teardown = world_end);

TEST(test_undelete__beside_a_new_topic_and_across_restarts, 0, 2)
{
    commit(7, _i == 1);
    WORLD_AWAIT(bytes_on_disk("/t-0.") > 0);
    struct uuid old = world_delete_topic("t");
    ck_assert_str_eq(offsets(), "");
    world_create("t", 1);
    world_produce(0, 1, 3);
    commit(2, _i == 1);
    restart_all();
    ck_assert_int_eq(world_undelete_topic(old, "t"),
                     KAFKA_TOPIC_ALREADY_EXISTS);
    ck_assert_int_eq(world_undelete_topic(old, "u"), KAFKA_NONE);
    ck_assert_int_eq(world_undelete_topic(old, "u"), KAFKA_NONE);
    ck_assert_str_eq(offsets(), "t=2 u=7 ");
    restart_all();
    ck_assert_int_eq(partition_high_watermark(leader_of("u")).v, 10);
    ck_assert_int_eq(partition_high_watermark(leader_of("t")).v, 3);
    ck_assert_int_eq(purge(old, true), KAFKA_INVALID_REQUEST);
    ck_assert_int_eq(purge(old, false), KAFKA_NONE);
    ck_assert_str_eq(offsets(), "t=2 ");
}

/* The coordinator is cut off during the last change, and then replaced. */
TEST(test_undelete__offsets_follow_a_swap_during_a_failover)
{
    commit(7, false);
    struct uuid first = world_delete_topic("t");
    world_create("t", 1);
    commit(2, false);
    ck_assert_int_eq(world_undelete_topic(world_delete_topic("t"), "u"),
                     KAFKA_NONE);
    int coordinator = world_leader(OFFSETS_TOPIC, 0);
    ck_assert_int_ne(coordinator, 0);
    sim_node_pause(world.brokers[coordinator].node,
                   sim_now_ns(world.sim) + 600 * SIM_S);
    ck_assert_int_eq(world_undelete_topic(first, "t"), KAFKA_NONE);
    world_kill(coordinator);
    world_run_ms(3000);
    ck_assert_str_eq(offsets(), "t=7 u=2 ");
}

TEST(test_undelete__the_grace_period_ends)
{
    world_set_cluster("topic.delete.grace.ms", "10000");
    commit(7, false);
    struct uuid old = world_delete_topic("t");
    world_create("t", 1);
    commit(0, false);
    world_run_ms(8000);
    ck_assert_uint_gt(bytes_on_disk("/t-0."), 0);
    WORLD_AWAIT(bytes_on_disk("/t-0.") == 0);
    ck_assert_int_eq(world_undelete_topic(old, "u"), KAFKA_UNKNOWN_TOPIC_ID);
    ck_assert_str_eq(offsets(), "t=0 ");
}

static uint64_t count_offset_checks(void)
{
    struct broker *b = world.brokers[world_leader(OFFSETS_TOPIC, 0)].broker;
    uint64_t n = 0;
    for (unsigned i = 0; i < broker_n_shards(b); i++) {
        n += broker_shard(b, i)->coordinator->n_deletion_checks;
    }
    return n;
}

TEST(test_undelete__ignores_the_offsets_of_other_topics, 0, 2)
{
    enum { OTHERS = 30 };
    world_create("other", 1);
    for (int i = 0; i < OTHERS; i++) {
        commit_to(arena_printf(&world.arena, "o%d", i), "other", 1, i % 2 == 0);
    }
    commit(7, _i == 1);
    struct uuid old = world_delete_topic("t");
    ck_assert_int_eq(world_undelete_topic(old, "u"), KAFKA_NONE);
    ck_assert_str_eq(offsets(), "u=7 ");
    ck_assert_int_eq(purge(old, false), KAFKA_NONE);
    ck_assert_str_eq(offsets(), "");
    ck_assert_uint_gt(count_offset_checks(), 0);
    ck_assert_uint_lt(count_offset_checks(), OTHERS);
}

static int count_deleted(void)
{
    const struct image_topic *const *topics;
    return image_deleted_topics(image(), &topics);
}

/* Creates topics of one replica, and returns their names. */
static struct wire_str *create_many(int n)
{
    struct create_topics_request_topic *topics =
        arena_array(&world.arena, (size_t)n, sizeof *topics);
    struct wire_str *names =
        arena_array(&world.arena, (size_t)n, sizeof *names);
    for (int i = 0; i < n; i++) {
        names[i] = wire_str_of(arena_printf(&world.arena, "%d", i));
        topics[i] = (struct create_topics_request_topic){
            .name = names[i], .num_partitions = 1, .replication_factor = 1};
    }
    struct create_topics_request q = {
        .topics = topics, .n_topics = n, .timeout_ms = 10000};
    struct create_topics_response a;
    world_request(0, API_CREATE_TOPICS, 4, &q, &a);
    return names;
}

static void delete_many(struct wire_str *names, int n)
{
    struct delete_topics_request q = {
        .topic_names = names, .n_topic_names = n, .timeout_ms = 10000};
    struct delete_topics_response a;
    world_request(0, API_DELETE_TOPICS, 3, &q, &a);
    ck_assert_int_ge(count_deleted(), n);
}

/* The end of a timed drain stands for the controller's other automatic work. */
TEST(test_undelete__constant_purges_delay_no_other_maintenance)
{
    struct wire_str *names = create_many(100);
    int64_t until_ms = env_wall_ms(sim_env(world.brokers[0].node, 0)) + 3000;
    struct incremental_alter_configs_request_config configs[] = {
        {wire_str_of(DRAIN_KEY), 0, WIRE_STR("leaders")},
        {wire_str_of(DRAIN_UNTIL_KEY), 0,
         wire_str_of(arena_printf(&world.arena, "%lld", (long long)until_ms))}};
    struct incremental_alter_configs_request_resource broker = {
        API_RESOURCE_BROKER, WIRE_STR("3"), configs, 2};
    struct incremental_alter_configs_request q = {&broker, 1, false};
    struct incremental_alter_configs_response a;
    world_request(0, API_INCREMENTAL_ALTER_CONFIGS, 1, &q, &a);
    ck_assert_int_eq(image_drain(image(), 3), DRAIN_LEADERS);
    world_set_cluster("topic.delete.grace.ms", "500");
    while (env_wall_ms(sim_env(world.brokers[0].node, 0)) < until_ms + 1000) {
        delete_many(names++, 1);
        world_run_ms(50);
    }
    ck_assert_int_eq(image_drain(image(), 3), DRAIN_NONE);
}

TEST(test_undelete__any_number_of_topics_is_purged_in_one_round)
{
    const int n = 3 * LIMIT_METADATA_PART + 1;
    assert_set_thorough(false);
    world_set_cluster("topic.delete.grace.ms", "2000");
    delete_many(create_many(n), n);
    while (count_deleted() == n) {
        world_run_ms(10);
    }
    world_run_ms(400); /* less than two rounds */
    ck_assert_int_eq(count_deleted(), 0);
}

/* Adds an allow ACL, which implicitly denies everything else on the
 * resource. */
static void allow(int8_t resource, const char *name, int8_t operation)
{
    struct create_acls_request_creation c = {
        resource,      wire_str_of(name),
        ACL_LITERAL,   WIRE_STR("User:ANONYMOUS"),
        WIRE_STR("*"), operation,
        ACL_ALLOW};
    struct create_acls_request q = {&c, 1};
    struct create_acls_response a;
    world_request(0, API_CREATE_ACLS, 2, &q, &a);
    ck_assert_int_eq(a.results[0].error_code, KAFKA_NONE);
}

/* Under another name, other users could purge, trim or change the topic. */
TEST(test_undelete__another_name_needs_delete_on_the_old_name, 0, 2)
{
    struct uuid old = world_delete_topic("t");
    allow(ACL_CLUSTER, ACL_CLUSTER_NAME, ACL_ALTER);
    allow(ACL_TOPIC, "t", ACL_READ);
    allow(ACL_TOPIC, "mine", ACL_ALL);
    ck_assert_int_eq(world_undelete_topic(old, "mine"),
                     KAFKA_TOPIC_AUTHORIZATION_FAILED);
    allow(_i ? ACL_CLUSTER : ACL_TOPIC, _i ? ACL_CLUSTER_NAME : "t",
          ACL_DELETE);
    ck_assert_int_eq(world_undelete_topic(old, "mine"), KAFKA_NONE);
}

/* The simulated disk frees a file's space once its removal is durable. */
static void sync_disk(struct env *env, void *arg)
{
    (void)arg;
    ck_assert_int_eq(env_fs_sync(env, "/data"), ERR_OK);
}

TEST(test_undelete__a_low_disk_purges_only_what_it_needs)
{
    world.value_bytes = 100000;
    world_produce(0, 10, 8);
    struct uuid large = world_delete_topic("t");
    world_create("t", 1);
    world_produce(0, 1, 1);
    struct uuid small = world_delete_topic("t");
    world_run_ms(10000);
    ck_assert_ptr_nonnull(image_stored_topic(image(), &large));
    struct data_dirs *dirs = broker_data_dirs(world.brokers[1].broker);
    uint64_t capacity = bytes_on_disk("/") + (150 << 20);
    while (image_stored_topic(image(), &large) != NULL) {
        ck_assert_int_eq(disk_space_level(data_dir(dirs, 0)->space), DISK_ROOM);
        capacity -= 2 << 20;
        sim_disk_capacity(world.brokers[1].node, capacity);
        for (int i = 0; i < 6; i++) {
            world_run_ms(250);
            sim_node_call(world.brokers[1].node, 0, sync_disk, NULL);
        }
    }
    world_run_ms(10000);
    ck_assert_int_eq(world_undelete_topic(small, "t"), KAFKA_NONE);
}

static void write_unfinished_copy(struct env *env, void *arg)
{
    struct env_file *file;
    char path[LIMIT_PATH];
    snprintf(path, sizeof path, "%s/%020d.7.log", partition_dir(arg), 0);
    ck_assert_int_eq(
        env_file_open(env, path, ENV_FILE_WRITE | ENV_FILE_CREATE, &file),
        ERR_OK);
    ck_assert_int_eq(env_file_truncate(file, 40 << 20), ERR_OK);
    env_file_close(file);
    sync_disk(env, NULL);
}

/* The file system frees the copy's space five seconds after the start. */
TEST(test_undelete__a_copy_that_a_crash_has_left_purges_nothing)
{
    struct sim_node *node = world.brokers[1].node;
    struct uuid deleted = world_delete_topic("t");
    world_create("t", 1);
    world_produce(0, 1, 1);
    world_run_ms(10000);
    sim_node_call(node, 0, write_unfinished_copy, world_replica(1, "t", 0));
    world_kill(1);
    uint64_t used = bytes_on_disk("/");
    sim_disk_capacity(node, used + (6 << 20));
    world_restart(1);
    WORLD_AWAIT(world.brokers[1].ready);
    ck_assert_uint_eq(bytes_on_disk(".7.log"), 0);
    sim_disk_capacity(node, bytes_on_disk("/") + (6 << 20));
    world_run_ms(5000);
    sim_disk_capacity(node, used + (6 << 20));
    sim_node_call(node, 0, sync_disk, NULL);
    world_run_ms(20000);
    ck_assert_ptr_nonnull(image_stored_topic(image(), &deleted));
}

static void begin_transaction(void)
{
    struct init_producer_id_request q = {.transactional_id = WIRE_STR("x"),
                                         .transaction_timeout_ms = 60000};
    struct init_producer_id_response a;
    world_request(world_leader(TRANSACTIONS_TOPIC, 0), API_INIT_PRODUCER_ID, 2,
                  &q, &a);
    ck_assert_int_eq(a.error_code, KAFKA_NONE);
    world.producer_id = a.producer_id;
    world.producer_epoch = a.producer_epoch;
}

static void commit_in_transaction(int64_t offset)
{
    struct txn_offset_commit_request_partition p = {0, offset, -1,
                                                    WIRE_STR("")};
    struct txn_offset_commit_request_topic t = {
        .name = WIRE_STR("t"), .partitions = &p, .n_partitions = 1};
    struct txn_offset_commit_request q = {WIRE_STR("x"),
                                          WIRE_STR("c"),
                                          world.producer_id,
                                          world.producer_epoch,
                                          -1,
                                          WIRE_STR(""),
                                          WIRE_NULL_STR,
                                          &t,
                                          1};
    struct txn_offset_commit_response a;
    world_request(world_leader(OFFSETS_TOPIC, 0), API_TXN_OFFSET_COMMIT, 5, &q,
                  &a);
    ck_assert_int_eq(a.topics[0].partitions[0].error_code, KAFKA_NONE);
}

static int offset_error(const char *topic)
{
    int32_t partition = 0;
    struct offset_fetch_request_topic t = {wire_str_of(topic), &partition, 1};
    struct offset_fetch_request q = {
        .group_id = WIRE_STR("c"), .topics = &t, .n_topics = 1};
    struct offset_fetch_response a;
    world_request(world_leader(OFFSETS_TOPIC, 0), API_OFFSET_FETCH, 7, &q, &a);
    return a.topics[0].partitions[0].error_code;
}

/* Bit 0 of _i: a new topic takes the name. Bit 1: the transaction ends after
 * the undelete. */
TEST(test_undelete__an_open_transaction_still_commits, 0, 4)
{
    commit(1, false);
    begin_transaction();
    world_produce(0, 1, 4);
    commit_in_transaction(9);
    struct uuid old = world_delete_topic("t");
    ck_assert_str_eq(offsets(), "");
    if (_i & 1) {
        world_create("t", 1);
        world_produce(0, 1, 2);
    }
    if (_i & 2) {
        ck_assert_int_eq(world_undelete_topic(old, "u"), KAFKA_NONE);
        ck_assert_int_eq(offset_error("u"), KAFKA_UNSTABLE_OFFSET_COMMIT);
    }
    struct end_txn_request q = {WIRE_STR("x"), world.producer_id,
                                world.producer_epoch, true, false};
    struct end_txn_response a;
    world_request(world_leader(TRANSACTIONS_TOPIC, 0), API_END_TXN, 5, &q, &a);
    ck_assert_int_eq(a.error_code, KAFKA_NONE);
    world_run_ms(1000);
    ck_assert_int_eq(world_undelete_topic(old, "u"), KAFKA_NONE);
    ck_assert_int_eq(partition_last_stable(leader_of("u")).v, 15);
    ck_assert(!(_i & 1) || partition_last_stable(leader_of("t")).v == 3);
    ck_assert_str_eq(offsets(), "u=9 ");
}

TEST(test_undelete__waiting_fetches_end_and_share_groups_resume)
{
    struct share_member *m = member_new("m");
    ck_assert_str_eq(member_fetch(m, 5), "0-4:1");
    member_ack(m, 0, 4, 1);
    struct fetch_request_partition p = {.fetch_offset = 10,
                                        .partition_max_bytes = 1000};
    struct fetch_request_topic t = {
        .topic = WIRE_STR("t"), .partitions = &p, .n_partitions = 1};
    struct fetch_request q = {.replica_id = -1,
                              .max_wait_ms = 60000,
                              .min_bytes = 1,
                              .max_bytes = 1000,
                              .topics = &t,
                              .n_topics = 1};
    struct fetch_response a;
    unit_client_send(&m->client, API_FETCH, 4, &q);
    world_run_ms(1000);
    struct uuid old = world_delete_topic("t");
    unit_client_receive(&m->client, API_FETCH, 4, &a);
    ck_assert_int_eq(a.responses[0].partitions[0].error_code,
                     KAFKA_NOT_LEADER_OR_FOLLOWER);
    ck_assert_str_eq(member_fetch(m, 5), "UNKNOWN_TOPIC_ID");
    ck_assert_int_eq(world_undelete_topic(old, "t"), KAFKA_NONE);
    ck_assert_str_eq(member_fetch(member_new("n"), 5), "5-9:1");
}

static void reset_queue(const char *topic, int64_t offset)
{
    struct alter_share_group_offsets_request_partition p = {.start_offset =
                                                                offset};
    struct alter_share_group_offsets_request_topic t = {
        .topic_name = wire_str_of(topic), .partitions = &p, .n_partitions = 1};
    struct alter_share_group_offsets_request q = {
        .group_id = WIRE_STR("queue"), .topics = &t, .n_topics = 1};
    struct alter_share_group_offsets_response a;
    world_request(world_leader(OFFSETS_TOPIC, 0), API_ALTER_SHARE_GROUP_OFFSETS,
                  0, &q, &a);
    ck_assert_int_eq(a.error_code, KAFKA_NONE);
    ck_assert_int_eq(a.responses[0].partitions[0].error_code, KAFKA_NONE);
}

/* Links and backups copy only the topics that a share group lists. */
TEST(test_undelete__a_share_group_that_changed_still_lists_the_topic)
{
    commit(1, false); /* waits for the coordinator */
    reset_queue("t", 4);
    struct uuid old = world_delete_topic("t");
    world_create("u", 1);
    reset_queue("u", 0);
    ck_assert_int_eq(world_undelete_topic(old, "t"), KAFKA_NONE);
    struct describe_share_group_offsets_request_group g = {
        .group_id = WIRE_STR("queue"), .n_topics = -1};
    struct describe_share_group_offsets_request q = {.groups = &g,
                                                     .n_groups = 1};
    struct describe_share_group_offsets_response a;
    world_request(world_leader(OFFSETS_TOPIC, 0),
                  API_DESCRIBE_SHARE_GROUP_OFFSETS, 0, &q, &a);
    ck_assert_int_eq(a.groups[0].n_topics, 2);
    ck_assert_int_eq(a.groups[0].topics[0].partitions[0].start_offset, 4);
}

TEST(test_undelete__needs_read_on_the_old_name_and_create_on_the_new)
{
    struct uuid old = world_delete_topic("t");
    allow(ACL_CLUSTER, ACL_CLUSTER_NAME, ACL_ALTER);
    allow(ACL_TOPIC, "t", ACL_WRITE);
    allow(ACL_TOPIC, "mine", ACL_CREATE);
    ck_assert_int_eq(world_undelete_topic(old, "mine"),
                     KAFKA_TOPIC_AUTHORIZATION_FAILED);
    allow(ACL_TOPIC, "t", ACL_READ);
    ck_assert_int_eq(world_undelete_topic(old, "t"),
                     KAFKA_TOPIC_AUTHORIZATION_FAILED);
    ck_assert_int_eq(purge(old, true), KAFKA_TOPIC_AUTHORIZATION_FAILED);
    allow(ACL_TOPIC, "t", ACL_CREATE);
    ck_assert_int_eq(world_undelete_topic(old, "t"), KAFKA_NONE);
}
