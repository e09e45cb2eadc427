/* Deletion from the bucket, and its ownership, on three simulated brokers. */
#include "broker/disk/data_dirs.h"
#include "broker/shard/shard.h"
#include "broker/tier/tier_report.h"
#include "metadata/tier/owner_keys.h"
#include "partition/tier/tier.h"
#include "schema/free_tier.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/share/share_world.h"

#define DELAY_MS 5000
/* Long enough for every deletion that is going to happen. */
#define SETTLE_MS 15000
#define RECORDS 40 /* one per object, so the list has pages */

static struct tier_generation first;
static struct uuid topic_id;

static const struct image *image(void)
{
    return broker_shard(world.brokers[0].broker, 0)->image;
}

static struct partition *leader(void)
{
    return world_replica(world_leader("t", 0), "t", 0);
}

static struct sweep_report report(void)
{
    const struct partition_id id = {topic_id, 0};
    struct broker *broker = world.brokers[world_leader("t", 0)].broker;
    struct broker_shard *s = shard_owner(broker_shard(broker, 0), &id);
    struct shard_partition *sp;
    HASH_FIND(hh, s->partitions, &id, sizeof id, sp);
    return sp->sweep_report;
}

static enum tier_verdict state(void)
{
    const struct partition_id id = {topic_id, 0};
    struct broker *broker = world.brokers[world_leader("t", 0)].broker;
    struct tier_report r;
    tier_report_replica(shard_owner(broker_shard(broker, 0), &id), &id, &r);
    return r.state;
}

static enum tier_tenure tenure_of_first(void)
{
    return tier_generation_find(&image_tier(image())->ownership, &first.id)
        ->tenure;
}

/* The number of objects with records in the bucket. */
static int n_objects(void)
{
    int n = 0;
    for (size_t i = 0; i < world.bucket->n_objects; i++) {
        struct tier_entry e;
        n += tier_key_parse(world.bucket->objects[i].key, &e) &&
             !tier_entry_is_page(&e);
    }
    return n;
}

static int n_keys_with(const char *part)
{
    int n = 0;
    for (size_t i = 0; i < world.bucket->n_objects; i++) {
        n += strstr(world.bucket->objects[i].key, part) != NULL;
    }
    return n;
}

/* The key of the object or page that starts at an offset, or NULL. */
static const char *key_at(int64_t base, bool is_page)
{
    for (size_t i = 0; i < world.bucket->n_objects; i++) {
        struct tier_entry e;
        const char *key = world.bucket->objects[i].key;
        if (tier_key_parse(key, &e) && e.base.v == base &&
            tier_entry_is_page(&e) == is_page) {
            return arena_printf(&world.arena, "%s", key);
        }
    }
    return NULL;
}

/* The bucket comes to have one object for each offset, and keeps them. */
static void expect_objects(int from, int to)
{
    WORLD_AWAIT(n_objects() <= to - from);
    world_run_ms(SETTLE_MS);
    for (int offset = from; offset < to; offset++) {
        ck_assert_msg(key_at(offset, false) != NULL, "%d is lost", offset);
    }
}

static void upload(int n)
{
    world_produce(0, n, 1);
    WORLD_AWAIT(partition_tiered_end(leader()).v ==
                partition_high_watermark(leader()).v);
}

static void name_first_in(const char *key)
{
    char name[OBJECT_KEY_MAX];
    tier_owner_prefix(&first, name);
    name[strlen(name) - strlen("/owner/")] = '\0';
    world_set_cluster(key, name);
}

static void request_adoption(void)
{
    name_first_in(TIER_ADOPT_KEY);
}

/* Acts as another cluster that renews its claim. */
static void claim_as_copy(void)
{
    static uint64_t token;
    char key[OBJECT_KEY_MAX];
    tier_claim_key(&first, token, key);
    sim_bucket_remove(world.bucket, key);
    tier_claim_key(&first, ++token, key);
    sim_bucket_put(world.bucket, key, "", 0);
}

static void begin(void)
{
    world_begin_with_store(
        "tier.url=file:///bucket\ntier.check.interval.ms=500\n"
        "tier.delete.delay.ms=5000\ntier.object.bytes=1024\n"
        "tier.upload.interval.ms=100\nsettle.interval.ms=100\n"
        "log.retention.check.interval.ms=100\nlog.retention.ms=-1\n");
    world.bucket->faults.page_keys = 7;
    world.value_bytes = 2000;
    world_set_topic("t", "remote.storage.enable", "true");
    upload(RECORDS);
    ck_assert(n_objects() == RECORDS && key_at(0, true) != NULL);
    first = *image_tier_generation(image());
    topic_id = image_topic(image(), "t", 1)->id;
}

static void kill_all(void)
{
    for (int i = 0; i < WORLD_BROKERS; i++) {
        world_kill(i);
    }
}

static void start_all(void)
{
    for (int i = 0; i < WORLD_BROKERS; i++) {
        world_restart(i);
    }
    for (int i = 0; i < WORLD_BROKERS; i++) {
        WORLD_AWAIT(world.brokers[i].ready);
    }
}

static void drop_local_copies(void)
{
    world_set_topic("t", "segment.ms", "100");
    world_set_topic("t", "local.retention.ms", "1");
    WORLD_AWAIT(partition_local_start(leader()).v == RECORDS);
}

TEST_CASE("deletion", .timeout = 900, .setup = begin, .teardown = world_end);

/* ---- expired objects and orphans ----------------------------------------- */

TEST(test_sweep__a_clock_jump_does_not_shorten_the_delay)
{
    world_delete_records(20);
    for (int64_t ms = 0; ms < DELAY_MS; ms += 100) {
        for (int i = 0; i < WORLD_BROKERS; i++) {
            sim_node_set_wall_offset_ms(world.brokers[i].node, ms * 1000000);
        }
        world_run_ms(100);
    }
    ck_assert_int_eq(n_objects(), RECORDS);
    expect_objects(20, RECORDS);
    ck_assert(key_at(0, true) == NULL && key_at(16, true) != NULL);
    ck_assert_int_eq(n_keys_with(".expired"), 0);
    ck_assert_int_le(n_keys_with("claim"), 2);
}

/* The second range covers the objects of the first one too. */
TEST(test_sweep__expired_objects_share_a_tombstone_and_keep_their_delay)
{
    world_delete_records(10);
    world_run_ms(DELAY_MS - 1000);
    ck_assert_int_eq(n_keys_with(".expired"), 1);
    world_delete_records(30);
    world_run_ms(DELAY_MS);
    ck_assert_int_le(n_keys_with(".expired"), 2);
    ck_assert_ptr_nonnull(key_at(10, false));
    ck_assert_ptr_null(key_at(9, false));
    expect_objects(30, RECORDS);
    ck_assert_int_eq(n_keys_with(".expired"), 0);
}

/* An old range tombstone lies beyond the log start (_i = 0), or is from before
 * the term of the objects (1). It must not shorten their delay. */
TEST(test_sweep__ignores_a_range_from_before_a_recovery, 0, 2)
{
    char key[OBJECT_KEY_MAX];
    struct tier_entry e;
    world_run_ms(2 * DELAY_MS);
    ck_assert(tier_key_parse(key_at(0, true), &e));
    e.nonce = 0;
    e.term.v -= (uint64_t)_i;
    tier_entry_key(&e, key);
    tier_tombstone_append(key, first.since_ms);
    if (_i == 1) {
        world_delete_records(20);
    }
    sim_bucket_put(world.bucket, key, "", 0);
    WORLD_AWAIT(sim_bucket_find(world.bucket, key) == NULL);
    world_delete_records(20);
    world_run_ms(DELAY_MS / 2);
    ck_assert_int_eq(n_objects(), RECORDS);
    expect_objects(20, RECORDS);
}

TEST(test_sweep__continues_across_frequent_crashes)
{
    world_delete_records(20);
    for (int crashes = 0; n_objects() > 20; crashes++) {
        ck_assert_int_lt(crashes, 10);
        kill_all();
        start_all();
        ck_assert_int_eq(partition_log_start(leader()).v, 20);
        world_run_ms(DELAY_MS / 2);
    }
    expect_objects(20, RECORDS);
    ck_assert_int_eq(tenure_of_first(), TIER_CURRENT);
}

static bool has_new_object(void *arg)
{
    (void)arg;
    return n_objects() > RECORDS;
}

/* Stops the world when a new record is in the bucket but not in the list. */
static void run_until_put(void)
{
    world.bucket->faults.fail_percent = 100;
    world_produce(0, 1, 1);
    world.bucket->faults.fail_percent = 0;
    ck_assert(sim_run_while_not(world.sim, has_new_object, NULL, 20 * SIM_S));
    ck_assert_int_eq(partition_tiered_end(leader()).v, RECORDS);
}

TEST(test_sweep__a_crash_after_a_put_on_an_idle_partition)
{
    run_until_put();
    const char *orphan = key_at(RECORDS, false);
    kill_all();
    start_all();
    upload(0);
    expect_objects(0, RECORDS + 1);
    ck_assert_ptr_null(sim_bucket_find(world.bucket, orphan));
}

TEST(test_sweep__a_deposed_leader_and_late_requests)
{
    world.bucket->faults = (struct sim_bucket_faults){
        .fail_percent = 10, .garble_percent = 5, .late_ms = 10000};
    world_delete_records(5);
    sim_node_pause(world.brokers[0].node, sim_now_ns(world.sim) + 30 * SIM_S);
    WORLD_AWAIT(world_leader("t", 0) != 0);
    upload(RECORDS);
    world_run_ms(40000);
    world.bucket->faults = (struct sim_bucket_faults){0};
    expect_objects(5, 2 * RECORDS);
    ck_assert_int_eq(tenure_of_first(), TIER_CURRENT);
}

TEST(test_sweep__an_upload_that_waits_for_its_commit_is_no_orphan)
{
    run_until_put();
    for (int i = 1; i < WORLD_BROKERS; i++) {
        sim_disk_stall(world.brokers[i].node,
                       sim_now_ns(world.sim) + 2 * SIM_S);
    }
    for (int i = 0; i < 15; i++) {
        world_run_ms(100);
        ck_assert_int_eq(n_keys_with(".expired"), 0);
    }
    ck_assert_int_eq(partition_tiered_end(leader()).v, RECORDS);
}

TEST(test_sweep__switching_off_empties_the_folder)
{
    world_set_topic("t", "remote.log.delete.on.disable", "true");
    world_set_topic("t", "remote.storage.enable", "false");
    WORLD_AWAIT(n_keys_with("/0/") == 0);
}

TEST(test_sweep__a_missing_object_is_uploaded_again)
{
    sim_bucket_remove(world.bucket, key_at(20, false));
    WORLD_AWAIT(key_at(20, false) != NULL);
    upload(0);
    expect_objects(0, RECORDS);
    ck_assert_uint_eq(report().missing.count, 0);
}

/* A backup fails while the state is "faulted". */
TEST(test_sweep__a_fault_ends_with_the_new_upload)
{
    sim_bucket_remove(world.bucket, key_at(RECORDS - 1, false));
    WORLD_AWAIT(report().missing.count == 1);
    WORLD_AWAIT(key_at(RECORDS - 1, false) != NULL);
    upload(0);
    ck_assert_uint_eq(report().missing.count, 1); /* no sweep since then */
    ck_assert_int_ne(state(), TIER_STATE_FAULTED);
}

TEST(test_sweep__a_new_upload_hides_no_earlier_fault)
{
    drop_local_copies();
    world_set_topic("t", "local.retention.ms", "-2");
    sim_bucket_remove(world.bucket, key_at(3, false));
    upload(1);
    sim_bucket_remove(world.bucket, key_at(RECORDS, false));
    WORLD_AWAIT(report().missing.count > 0);
    WORLD_AWAIT(key_at(RECORDS, false) != NULL);
    upload(0);
    ck_assert_int_eq(state(), TIER_STATE_FAULTED);
}

TEST(test_sweep__the_objects_of_a_lost_page_are_kept)
{
    drop_local_copies();
    /* Without their footers, the page cannot be rebuilt. */
    for (int offset = 16; offset < 32; offset++) {
        struct sim_object *o =
            sim_bucket_find(world.bucket, key_at(offset, false));
        o->data[o->size - 1] ^= 1;
    }
    sim_bucket_remove(world.bucket, key_at(16, true));
    expect_objects(0, RECORDS);
    ck_assert_uint_eq(report().missing.count, 1);
    sim_bucket_remove(world.bucket, key_at(3, false));
    WORLD_AWAIT(report().missing.count == 2);
}

/* ---- deleted topics ------------------------------------------------------ */

TEST(test_purge__follows_the_grace_period_and_the_delay)
{
    world_set_cluster("topic.delete.grace.ms", "20000");
    world_delete_topic("t");
    world_run_ms(20000 + DELAY_MS - 1000);
    ck_assert_int_eq(n_objects(), RECORDS);
    kill_all();
    start_all();
    world.bucket->faults.delay_ms = 100; /* the purge takes several rounds */
    WORLD_AWAIT(image_tier(image())->n_purges == 0);
    ck_assert_int_eq(n_keys_with("/0/"), 0);
}

/* In the second run, the tier is frozen, and the last record is only local. It
 * stays so for a while, because the bucket is full when the disk runs low. */
TEST(test_purge__a_low_disk_does_not_cost_the_history, 0, 2)
{
    struct data_dirs *dirs = broker_data_dirs(world.brokers[0].broker);
    const struct partition *replica = leader();
    if (_i == 1) {
        world_set_topic("t", "remote.log.copy.disable", "true");
        world_produce(0, 1, 1);
        world.bucket->faults.full = true;
    }
    world_set_cluster("topic.delete.grace.ms", "3600000");
    world_delete_topic("t");
    world_run_ms(2000);
    ck_assert_int_eq(n_objects(), RECORDS);
    for (uint64_t mib = 800; !disk_space_runs_low(data_dir(dirs, 0)->space);
         mib -= 8) {
        sim_disk_capacity(world.brokers[0].node, mib << 20);
        world_run_ms(1000);
    }
    world_run_ms(2000);
    world.bucket->faults.full = false;
    expect_objects(0, RECORDS + _i);
    ck_assert_int_eq(world_undelete_topic(topic_id, "u"), KAFKA_NONE);
    ck_assert_int_eq(partition_local_start(replica).v, RECORDS + _i);
    ck_assert_int_eq(partition_log_start(replica).v, 0);
    expect_objects(0, RECORDS + _i);
}

TEST(test_purge__lists_only_what_a_round_can_delete)
{
    enum { KEYS = 700 };
    char prefix[OBJECT_KEY_MAX];
    tier_topic_prefix(&first, &topic_id, prefix);
    for (int i = 0; i < KEYS; i++) {
        sim_bucket_put(world.bucket,
                       arena_printf(&world.arena, "%s9/%d", prefix, i), "", 0);
    }
    world_delete_topic("t");
    world.bucket->faults.latency_ms = 20;
    WORLD_AWAIT(n_objects() < RECORDS);
    uint64_t lists = world.bucket->n_requests[OBJECT_LIST];
    WORLD_AWAIT(image_tier(image())->n_purges == 0);
    ck_assert_uint_lt(world.bucket->n_requests[OBJECT_LIST] - lists, KEYS / 2);
}

/* ---- ownership ----------------------------------------------------------- */

TEST(test_owner__restored_disks_delete_nothing_until_they_adopt)
{
    struct sim_disk_copy *disks[WORLD_BROKERS];
    kill_all();
    for (int i = 0; i < WORLD_BROKERS; i++) {
        disks[i] = sim_disk_copy(world.brokers[i].node);
    }
    start_all();
    upload(5);
    kill_all();
    for (int i = 0; i < WORLD_BROKERS; i++) {
        sim_disk_restore(world.brokers[i].node, disks[i]);
        sim_disk_copy_free(disks[i]);
    }
    start_all();
    WORLD_AWAIT(tenure_of_first() == TIER_SHARED);
    upload(5);
    world_delete_records(20);
    world_run_ms(SETTLE_MS);
    ck_assert_int_eq(n_objects(), RECORDS + 10);
    ck_assert_uint_eq(report().borrowed, 20);

    request_adoption();
    WORLD_AWAIT(n_objects() < RECORDS);
    world_run_ms(SETTLE_MS);
    ck_assert_int_eq(n_objects(), 20 + 10);
    ck_assert(report().borrowed == 0 && report().unlisted == 5);
    ck_assert_uint_eq(report().unlisted_adopted, 5);

    name_first_in(TIER_DISCARD_KEY);
    WORLD_AWAIT(n_objects() == 20 + 5);
    expect_objects(20, RECORDS + 5);
    ck_assert_uint_eq(report().unlisted, 0);
}

TEST(test_owner__a_running_copy_prevents_purge_and_adoption)
{
    claim_as_copy();
    world_delete_topic("t");
    WORLD_AWAIT(tenure_of_first() == TIER_SHARED);
    request_adoption();
    for (int i = 0; i < 10; i++) {
        claim_as_copy();
        world_run_ms(500);
        ck_assert_int_eq(tenure_of_first(), TIER_SHARED);
    }
    ck_assert_ptr_null(image_broker_config(image(), -1, TIER_ADOPT_KEY));
    expect_objects(0, RECORDS);
    request_adoption();
    WORLD_AWAIT(n_keys_with("/0/") == 0);
}

/* Without the marker, the controller does not look at the claims. */
TEST(test_owner__a_leader_checks_the_claims_itself)
{
    char marker[OBJECT_KEY_MAX];
    tier_marker_key(&first, marker);
    sim_bucket_remove(world.bucket, marker);
    world_run_ms(1000);
    claim_as_copy();
    world_delete_records(20);
    world_run_ms(SETTLE_MS);
    ck_assert_int_eq(tenure_of_first(), TIER_CURRENT);
    ck_assert_int_eq(n_keys_with(".expired"), 0);
}

TEST(test_owner__a_lost_marker_needs_the_operator)
{
    char marker[OBJECT_KEY_MAX];
    tier_marker_key(&first, marker);
    sim_bucket_remove(world.bucket, marker);
    world_delete_records(20);
    expect_objects(0, RECORDS);
    ck_assert_int_eq(n_keys_with("marker"), 0);
    request_adoption();
    upload(1);
    expect_objects(20, RECORDS + 1);
}

TEST_CASE("free", .timeout = 900, .setup = begin, .teardown = world_end);

/* ---- a full store -------------------------------------------------------- */
static void fill_store(void)
{
    world.bucket->faults.full = true;
    world_run_ms(2000);
}

static struct free_tier_response_partition freed;

/* Acts as `tier free` for t-0, or with -1 for the purged topic. Returns the
 * first error, and leaves the totals in `freed`. */
static int free_on(int broker, int32_t partition, bool dry_run)
{
    struct free_tier_request_partition p = {.partition_index = partition,
                                            .before_offset = -1};
    struct free_tier_request_topic t = {topic_id, &p, 1};
    struct free_tier_request q = {&t, 1, dry_run};
    freed = (struct free_tier_response_partition){0};
    while (p.folder >= 0 && freed.error_code == KAFKA_NONE) {
        struct free_tier_response a;
        world_request(broker, API_FREE_TIER, 0, &q, &a);
        const struct free_tier_response_partition *r = a.topics[0].partitions;
        freed.error_code = r->error_code;
        freed.objects += r->objects;
        p.folder = r->folder;
        p.page = r->page;
    }
    return freed.error_code;
}

static int free_now(int32_t partition)
{
    return free_on(partition < 0 ? 1 : world_leader("t", 0), partition, false);
}

/* In the second run, a page of the listing takes several requests. */
TEST(test_free__deletes_below_the_log_start_without_a_put, 0, 2)
{
    fill_store();
    world_produce(0, 1, 1);
    world_delete_records(20);
    world_run_ms(SETTLE_MS);
    ck_assert_int_eq(free_on(0, 0, true), KAFKA_NONE);
    ck_assert_int_eq(freed.objects, 20 + 1); /* and a page */
    ck_assert_int_eq(free_on(1, 0, false), KAFKA_NOT_LEADER_OR_FOLLOWER);
    ck_assert_int_eq(n_objects(), RECORDS);

    world.bucket->faults.latency_ms = 400 * (uint64_t)_i;
    ck_assert_int_eq(free_now(0), KAFKA_NONE);
    ck_assert_int_eq(freed.objects, 20 + 1);
    ck_assert_int_eq(n_objects(), RECORDS - 20);
    ck_assert(key_at(0, true) == NULL && key_at(16, true) != NULL);

    world.bucket->faults = (struct sim_bucket_faults){0};
    upload(0);
    world_delete_records(30);
    expect_objects(30, RECORDS + 1);
    ck_assert_int_eq(state(), TIER_STATE_OK);
}

/* The new log start is inside a page, which the leader has not read before. */
TEST(test_free__retention_advances_object_by_object)
{
    fill_store();
    int64_t size = (int64_t)partition_tier_status(leader()).remote_bytes;
    world_set_topic("t", "retention.bytes",
                    arena_printf(&world.arena, "%d", (int)(size * 7 / 8)));
    WORLD_AWAIT(partition_log_start(leader()).v > 0);
    ck_assert_int_eq(free_now(0), KAFKA_NONE);
    ck_assert_int_eq(n_objects(), RECORDS - partition_log_start(leader()).v);
}

/* A copy has claimed the generation, and the cluster cannot notice that while
 * the store is full (_i = 0), or had noticed it before (1). */
TEST(test_free__nothing_that_a_copy_may_need, 0, 2)
{
    const int error = _i == 0 ? KAFKA_POLICY_VIOLATION : KAFKA_NONE;
    if (_i == 1) {
        claim_as_copy();
        WORLD_AWAIT(tenure_of_first() == TIER_SHARED);
    }
    fill_store();
    claim_as_copy();
    world_delete_records(20);
    ck_assert_int_eq(free_now(0), error);
    world_delete_topic("t");
    world_run_ms(1000);
    ck_assert_int_eq(free_now(-1), error);
    ck_assert_int_eq(n_objects(), RECORDS);
}

/* The leader is deposed while its DELETEs are in flight, and some take effect
 * after its successor has uploaded more. */
TEST(test_free__a_deposed_leader_and_late_requests)
{
    struct free_tier_request_partition p = {.before_offset = -1};
    struct free_tier_request_topic t = {topic_id, &p, 1};
    struct free_tier_request q = {&t, 1, false};
    world_delete_records(20);
    world.bucket->faults = (struct sim_bucket_faults){.latency_ms = 200};
    unit_client_send(&member_new("x")->client, API_FREE_TIER, 0, &q);
    WORLD_AWAIT(n_objects() < RECORDS);
    sim_node_pause(world.brokers[0].node, sim_now_ns(world.sim) + 30 * SIM_S);
    WORLD_AWAIT(world_leader("t", 0) != 0);
    world.bucket->faults =
        (struct sim_bucket_faults){.fail_percent = 20, .late_ms = 10000};
    upload(5);
    WORLD_AWAIT(free_now(0) == KAFKA_NONE);
    world_run_ms(40000);
    world.bucket->faults = (struct sim_bucket_faults){0};
    expect_objects(20, RECORDS + 5);
}

TEST(test_free__a_topic_only_after_its_purge)
{
    fill_store();
    ck_assert_int_ne(free_now(-1), KAFKA_NONE);
    world_set_cluster("topic.delete.grace.ms", "10000");
    world_delete_topic("t");
    world_run_ms(1000);
    ck_assert_int_ne(free_now(-1), KAFKA_NONE);
    ck_assert_int_eq(n_objects(), RECORDS);
    WORLD_AWAIT(free_now(-1) == KAFKA_NONE);
    ck_assert_int_eq(n_keys_with("/0/"), 0);
    world.bucket->faults.full = false;
    WORLD_AWAIT(image_tier(image())->n_purges == 0);
}

/* The brokers stop while the store does not respond to a request. */
TEST(test_free__a_silent_store_does_not_delay_a_stop)
{
    struct free_tier_request_partition p = {.before_offset = -1};
    struct free_tier_request_topic t = {topic_id, &p, 1};
    struct free_tier_request q = {&t, 1, false};
    world.bucket->faults.silent_percent = 100;
    unit_client_send(&member_new("x")->client, API_FREE_TIER, 0, &q);
    world_run_ms(100);
    unit_broker_stop(&world.brokers[0]);
    world_run_ms(SIM_BUCKET_TIMEOUT_MS / 2);
    ck_assert(world.brokers[0].stopped);
    unit_broker_free(&world.brokers[0]);
    world_kill(0);
}
