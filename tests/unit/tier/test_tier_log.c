/* Uploads and retention of a tiered partition on three simulated brokers. */
#include "base/env/disk_space.h"
#include "base/limits.h"
#include "jepsen/support/random.h"
#include "partition/repair/catchup.h"
#include "partition/tier/read/tier_find.h"
#include "partition/tier/tier_object.h"
#include "raft/recovery/catchup.h"
#include "tests/sim/sim_bucket.h"
#include "tests/unit/support/cluster_world.h"
#include "tests/unit/support/foreign_records.h"
#include "tests/unit/support/raft/starved_load.h"
#include "tests/unit/support/runner/test.h"

#define OBJECT_BYTES 8000
#define BATCH_BYTES_MAX 3200

static struct sim_bucket *bucket;
static atomic_bool store_works;
static bool disk_is_tight;

static bool peer_needs_space(void *arg, struct partition *p)
{
    (void)arg, (void)p;
    return disk_is_tight;
}

static void prepare(int seed, int64_t local_bytes)
{
    world_begin((uint64_t)seed + 1);
    producer_begin(1000);
    bucket = sim_bucket_new(sim);
    store_works = small_buffer = true;
    disk_is_tight = false;
    bypass_level = LEVEL_RECOVERY;
    tier_options = (struct tier_options){.store = &bucket->store,
                                         .store_works = &store_works,
                                         .object_bytes = OBJECT_BYTES,
                                         .upload_interval_ms = 1000,
                                         .cache_bytes = 1 << 20,
                                         .peer_needs_space = peer_needs_space};
    config.segment_bytes = 30000;
    config.tier = (struct tier_config){.enabled = true,
                                       .version = 5,
                                       .local_retention_ms = -1,
                                       .local_retention_bytes = local_bytes,
                                       .generation = {{1}}};
}

static void teardown(void)
{
    producer_end();
    sim_free(sim);
    sim_bucket_free(bucket);
}

/* Long enough for an election, the longest backoff and a retention check. */
static void rest(void)
{
    sim_run_for(sim, 25 * SIM_S);
}

static void produce(int batches)
{
    ck_assert(produce_until(producer.n + batches, 120));
    rest();
}

static void begin(int64_t local_bytes, int batches)
{
    prepare(0, local_bytes);
    world_start();
    produce(batches);
}

static void call_configure(struct env *env, void *arg)
{
    (void)env;
    partition_configure(((struct node *)arg)->p, &config);
}

static void configure(void)
{
    for (int i = 0; i < N; i++) {
        sim_node_call(nodes[i].sim_node, 0, call_configure, &nodes[i]);
    }
    rest();
}

static void replace_leader(void)
{
    struct node *old = leader();
    crash(old, SIM_DROP_ALL);
    rest();
    sim_node_restart(old->sim_node);
    rest();
}

static struct tier_status status(void)
{
    return partition_tier_status(leader()->p);
}

static int64_t log_start(void)
{
    return partition_log_start(leader()->p).v;
}

static struct sim_object *stored(const struct tier_entry *e)
{
    char key[OBJECT_KEY_MAX];
    tier_entry_key(e, key);
    struct sim_object *object = sim_bucket_find(bucket, key);
    ck_assert(object != NULL && object->size == tier_entry_stored_bytes(e));
    return object;
}

static struct tier_entry object_at(kafka_offset offset)
{
    const struct tier_list *list = partition_tier_list(leader()->p);
    struct tier_entry e =
        *tier_entries_find(list->entries, list->count, offset);
    struct tier_page page;
    while (tier_entry_is_page(&e)) {
        ck_assert_int_eq(tier_page_parse(&e, stored(&e)->data, &page), ERR_OK);
        e = *tier_entries_find(page.entries, page.count, offset);
    }
    return e;
}

/* The store has each offset of the log once, and the replicas agree. */
static void check_store(void)
{
    uint64_t bytes = 0, objects = 0;
    struct tier_status s = status();
    ck_assert_int_eq(s.tiered_end.v, partition_end(leader()->p).v);
    for (kafka_offset at = {log_start()}; at.v < s.tiered_end.v; objects++) {
        struct tier_entry e = object_at(at);
        ck_assert(objects == 0 ? e.base.v <= at.v : e.base.v == at.v);
        bytes += stored(&e)->size - e.footer_size;
        at = e.end;
    }
    ck_assert(s.remote_bytes == bytes && s.remote_objects == objects);
    for (int i = 0; i < N; i++) {
        ck_assert_int_eq(partition_tiered_end(nodes[i].p).v, s.tiered_end.v);
        ck_assert_int_eq(partition_local_start(nodes[i].p).v, s.local_start.v);
        ck_assert_uint_eq(nodes[i].shard->tier.upload_bytes, 0);
    }
}

static void check_all(void)
{
    check_store();
    for (int i = 0; i < N; i++) {
        struct reading r;
        read_all(&nodes[i], log_start(), &r);
        ck_assert_int_eq(r.records, producer.value - log_start());
    }
    check_replicas();
}

static void check_local_size(int64_t most)
{
    for (int i = 0; i < N; i++) {
        ck_assert_int_le(partition_size_bytes(nodes[i].p), most);
    }
}

TEST_CASE("log", .timeout = 300, .teardown = teardown);

/* ---- crashes and transfers ----------------------------------------------- */

/* Each restart changes the segment size, so the replicas roll differently. */
TEST(test_upload__survives_crashes_and_a_faulty_store, 0, 4)
{
    static const enum sim_crash how[] = {SIM_KILL, SIM_DROP_ALL, SIM_RANDOM,
                                         SIM_TORN};
    prepare(_i, 20000);
    struct prng *prng = sim_prng(sim);
    bypass_bytes = _i % 2 == 0 ? 0 : 8192;
    config.tier.local_retention_ms = _i % 4 < 2 ? -1 : 0;
    bucket->faults = (struct sim_bucket_faults){
        .delay_ms = 20, .fail_percent = 5, .garble_percent = 5, .late_ms = 900};
    world_start();
    for (int round = 0; round < 10; round++) {
        produce_until(producer.first + 60, 5);
        sim_run_for(sim, prng_below(prng, 1500) * SIM_MS);
        for (int i = 0; i < N; i++) {
            if (prng_chance(prng, 1, 2)) {
                crash(&nodes[i], how[prng_below(prng, 4)]);
                produce_until(producer.first + 20, 1);
                config.segment_bytes = 10000 + (int32_t)prng_below(prng, 40000);
                sim_node_restart(nodes[i].sim_node);
            }
        }
    }
    bucket->faults = (struct sim_bucket_faults){0};
    produce(1);
    ck_assert_int_eq(log_start(), 0);
    sim_run_for(sim, 60 * SIM_S); /* a transfer delays the removal of files */
    check_local_size(120000);
    check_all();
}

/* In the second run, the leader has no segment at all. */
TEST(test_transfer__carries_the_list_and_only_the_local_tail, 0, 2)
{
    begin(50000, 50);
    struct node *away = &nodes[(leader()->id + 1) % N];
    config.tier.local_retention_ms = _i - 1;
    configure();
    crash(away, SIM_KILL);
    producer.size = 9000;
    produce(400); /* more than the log buffer holds */
    sim_node_restart(away->sim_node);
    rest();
    crash(away, SIM_DROP_ALL);
    sim_node_restart(away->sim_node);
    rest();
    check_local_size(_i == 0 ? 80000 : 0);
    ck_assert_int_eq(log_start(), 0);
    check_all();
}

static bool has_received_segments(void *arg)
{
    const struct node *n = arg;
    return n->p != NULL && partition_received_bytes(n->p) > 500000;
}

/* Returns a follower that has received a part of a transfer. */
static struct node *start_transfer(void)
{
    struct node *away = &nodes[(leader()->id + 1) % N];
    crash(away, SIM_KILL);
    producer.size = 9000;
    produce(400);
    sim_node_restart(away->sim_node);
    ck_assert(sim_run_while_not(sim, has_received_segments, away, 60 * SIM_S));
    return away;
}

static void count_segment(void *arg, const char *path, uint64_t size)
{
    (void)size;
    *(size_t *)arg += strstr(path, "topics/") != NULL && strstr(path, ".log");
}

static size_t segment_files(const struct node *n)
{
    size_t count = 0;
    sim_disk_list(n->sim_node, count_segment, &count);
    return count;
}

static void call_salvage(struct env *env, void *arg)
{
    (void)env;
    partition_salvage(((struct node *)arg)->p, SALVAGE_DROP);
}

static void salvage_all(bool unusable)
{
    rest();
    for (int i = 0; i < N; i++) {
        ck_assert(partition_is_unusable(nodes[i].p) == unusable);
        sim_node_call(nodes[i].sim_node, 0, call_salvage, &nodes[i]);
    }
    rest();
}

TEST(test_salvage__keeps_the_list)
{
    begin(50000, 150);
    for (int i = 0; i < N; i++) {
        char snapshot[LIMIT_PATH], index[LIMIT_PATH];
        const struct partition *p = nodes[i].p;
        const struct log_state *s = flush_state(&p->flush);
        segment_path(snapshot, p->dir, (int64_t)s->snapshot_index.v,
                     "producers");
        segment_path(index, p->dir, s->base.v, "side");
        uint64_t slots = s->slots;
        crash(&nodes[i], SIM_KILL);
        ck_assert(sim_disk_zero(nodes[i].sim_node, snapshot, 0, 40));
        for (uint64_t slot = 1; slot < slots; slot++) {
            ck_assert(
                sim_disk_flip(nodes[i].sim_node, index, side_offset(slot), 1));
        }
        sim_node_restart(nodes[i].sim_node);
    }
    salvage_all(true);
    ck_assert(log_start() == 0 && status().local_start.v > 0);
    check_all();
}

struct removal {
    const struct partition *partition;
    kafka_offset offset;
};

static void call_remove_segment(struct env *env, void *arg)
{
    const struct removal *r = arg;
    const struct partition *p = r->partition;
    struct segment s =
        partition_segment_at(p, partition_segment_find(p, r->offset));
    char path[LIMIT_PATH];
    segment_file(path, p->dir, &s, "log");
    ck_assert_int_eq(env_file_unlink(env, path), ERR_OK);
    segment_file(path, p->dir, &s, "side");
    ck_assert_int_eq(env_file_unlink(env, path), ERR_OK);
}

static void drop_segments_at(kafka_offset offset)
{
    bool active = offset.v >= flush_state(&leader()->p->flush)->base.v;
    for (int i = 0; i < N; i++) {
        struct removal removal = {nodes[i].p, offset};
        sim_node_call(nodes[i].sim_node, 0, call_remove_segment, &removal);
        crash(&nodes[i], SIM_KILL);
        sim_node_restart(nodes[i].sim_node);
    }
    salvage_all(active);
}

static void drop_active_segments(void)
{
    drop_segments_at(partition_end(leader()->p));
}

static void call_lose(struct env *env, void *arg)
{
    const struct tier_entry *e = arg;
    (void)env;
    partition_tier_object_lost(leader()->p, e->base, e->end);
}

/* Removes an object from the store. Returns a copy of its bytes. */
static void *lose(struct tier_entry e, char key[OBJECT_KEY_MAX])
{
    const struct sim_object *object = stored(&e);
    void *bytes = memcpy(malloc(object->size), object->data, object->size);
    tier_entry_key(&e, key);
    sim_bucket_remove(bucket, key);
    sim_node_call(leader()->sim_node, 0, call_lose, &e);
    return bytes;
}

/* ---- failures ------------------------------------------------------------ */

/* In the second run, PUTs succeed but do not read back. */
TEST(test_upload__failures_remove_nothing, 0, 2)
{
    prepare(0, 0);
    config.retention_bytes = 250000;
    *(_i == 0 ? &bucket->faults.fail_percent : &bucket->faults.garble_percent) =
        100;
    disk_is_tight = true;
    world_start();
    produce(100);
    sim_run_for(sim, 900 * SIM_S);
    ck_assert_uint_ge(bucket->n_requests[OBJECT_PUT], 100);
    ck_assert_uint_lt(bucket->n_requests[OBJECT_PUT], 200);
    ck_assert(status().local_start.v == 0 && status().tiered_end.v == 0);
    ck_assert(status().wait == TIER_WAIT_RETRY && status().pending_ms > 900000);
    bucket->faults = (struct sim_bucket_faults){0};
    rest();
    ck_assert(log_start() == 0 && status().error == NULL);
    check_local_size(0);
    check_all();
}

TEST(test_upload__repairs_a_corrupt_batch_first)
{
    char path[LIMIT_PATH];
    prepare(0, 0);
    store_works = false;
    world_start();
    produce(50);
    segment_path(path, leader()->p->dir, 0, "log");
    ck_assert(sim_disk_flip(leader()->sim_node, path, 12000, 1));
    store_works = true;
    rest();
    check_all();
}

/* The object is in nested pages that begin before the local start. */
TEST(test_upload__replaces_a_lost_object_that_is_still_local)
{
    char key[OBJECT_KEY_MAX];
    begin(2500000, 1300);
    struct tier_entry lost =
        object_at((kafka_offset){status().local_start.v + 20});
    ck_assert_int_gt(status().local_start.v, 0);
    ck_assert_uint_eq(partition_tier_list(leader()->p)->entries->page_entries,
                      256);
    disk_is_tight = true;
    free(lose(lost, key));
    rest();
    check_local_size(0);
    check_all();
}

static void call_find(struct env *env, void *arg)
{
    (void)env;
    tier_find(leader()->p, arg);
}

static void found_corrupt(struct tier_find *find)
{
    ck_assert_int_eq(find->status, ERR_CORRUPT);
}

/* Flips a bit in the last chunk of the object with this offset. */
static struct tier_entry flip(int64_t offset)
{
    struct tier_entry e = object_at((kafka_offset){offset});
    stored(&e)->data[e.bytes - 1] ^= 1;
    return e;
}

static void corrupt_and_read(int64_t offset)
{
    struct tier_find find = {.offset = {flip(offset).end.v - 1},
                             .wants_chunk = true,
                             .cb = found_corrupt};
    sim_node_call(leader()->sim_node, 0, call_find, &find);
    rest();
}

static void restart_all(void)
{
    for (int i = 0; i < N; i++) {
        crash(&nodes[i], SIM_DROP_ALL);
        sim_node_restart(nodes[i].sim_node);
    }
    rest();
}

/* ---- retention ----------------------------------------------------------- */
static void call_expect_file(struct env *env, void *path)
{
    struct env_file *file;
    ck_assert_int_eq(env_file_open(env, path, ENV_FILE_READ, &file), ERR_OK);
    env_file_close(file);
}

TEST(test_retention__counts_each_byte_once)
{
    begin(200000, 300);
    config.retention_bytes = (int64_t)status().remote_bytes;
    configure();
    replace_leader();
    replace_leader();
    ck_assert_int_eq(log_start(), 0);

    config.retention_bytes = 400000;
    config.tier.frozen = true;
    configure();
    produce(20);
    uint64_t pending = 0;
    for (int i = 300; i < producer.n; i++) {
        pending += producer.batches[i]->req.size;
    }
    ck_assert_uint_eq(status().pending_bytes, pending);
    ck_assert_uint_ge(status().remote_bytes + pending, 400000);
    ck_assert_uint_lt(status().remote_bytes + pending,
                      400000 + OBJECT_BYTES + BATCH_BYTES_MAX);
    check_replicas();
}

TEST(test_retention__expires_everything_in_an_outage)
{
    begin(50000, 200);
    bucket->faults.fail_percent = 100;
    produce(50);
    config.retention_ms = 1000;
    configure();
    ck_assert_int_eq(log_start(), producer.value);
    ck_assert(status().remote_objects == 0 && status().error == NULL);
    check_local_size(0);

    config.retention_ms = -1;
    bucket->faults.fail_percent = 0;
    configure();
    produce(100);
    ck_assert_int_gt(status().local_start.v, log_start());
    check_all();
}

static void deleted(struct partition_delete_records *req)
{
    ck_assert_int_eq(req->error, KAFKA_NONE);
}

static void call_delete(struct env *env, void *arg)
{
    (void)env;
    partition_delete_records(leader()->p, arg);
}

/* The new log start is inside a batch: in the object that is being uploaded, or
 * beyond it. */
TEST(test_retention__delete_records_passes_the_list, 0, 2)
{
    begin(0, 30);
    bucket->faults.delay_ms = 20000;
    ck_assert(produce_until(90, 10));
    sim_run_for(sim, SIM_S);
    struct partition_delete_records req = {
        .before = {producer.batches[_i == 0 ? 31 : 61]->value + 1},
        .cb = deleted};
    ck_assert_int_lt(status().tiered_end.v, req.before.v);
    sim_node_call(leader()->sim_node, 0, call_delete, &req);
    bucket->faults.delay_ms = 0;
    rest();
    ck_assert_int_eq(log_start(), req.before.v);
    check_store();
    read_replica(leader(), req.before.v + 1);
}

TEST(test_retention__a_tight_disk_waits_for_a_working_store)
{
    begin(-1, 100);
    store_works = false;
    disk_is_tight = true;
    rest();
    ck_assert(status().local_start.v == 0 && status().wait == TIER_WAIT_STORE);
    store_works = true;
    rest();
    check_local_size(0);
    check_all();
}

static void call_lease(struct env *env, void *arg)
{
    (void)env;
    partition_catchup_ops.lease(((struct node *)arg)->p, true);
}

TEST(test_retention__a_transfer_keeps_no_segment_on_a_tight_disk)
{
    begin(-1, 100);
    sim_node_call(leader()->sim_node, 0, call_lease, leader());
    disk_is_tight = true;
    rest();
    check_local_size(0);
    check_all();
}

/* ---- settings ------------------------------------------------------------ */

TEST(test_settings__only_newer_metadata_switches_off)
{
    begin(50000, 100);
    int64_t local_start = status().local_start.v;
    config.tier.enabled = false;
    config.tier.version = 4;
    configure();
    ck_assert_int_eq(log_start(), 0);
    config.tier.version = 6;
    configure();
    produce(50);
    ck_assert(log_start() == local_start && status().remote_objects == 0);
    config.tier.enabled = true;
    config.tier.version = 7;
    configure();
    replace_leader();
    ck_assert(log_start() == local_start &&
              status().local_start.v > local_start);
    check_all();
}

static bool has_two_objects(void *arg)
{
    (void)arg;
    return status().remote_objects >= 2;
}

/* The first leader has kept tombstones, and the records that they delete. The
 * other replicas have dropped both. */
TEST(test_settings__a_compacted_log_comes_from_one_replica)
{
    prepare(0, 0);
    keyed = config.cleanup_compact = true;
    config.tier.enabled = config.cleanup_delete = false;
    config.delete_retention_ms = 1000;
    world_start();
    produce(25);
    config.compaction_off = true;
    sim_node_call(leader()->sim_node, 0, call_configure, leader());
    produce(150);
    config.tier.enabled = config.cleanup_delete = true;
    store_works = config.cleanup_compact = false;
    configure();
    store_works = true;
    ck_assert(sim_run_while_not(sim, has_two_objects, NULL, 60 * SIM_S));
    replace_leader();
    ck_assert_int_gt(status().local_start.v, 0);
    check_store();
    check_tables();
}

/* ---- mirrors and transactions -------------------------------------------- */
static void copied(struct partition_copy *copy)
{
    ck_assert_int_eq(copy->result, COPY_OK);
}

static void call_copy(struct env *env, void *arg)
{
    (void)env;
    partition_copy(leader()->p, arg);
}

static void copy(struct foreign batch, int64_t source_start)
{
    struct buffer b = {0};
    foreign_add(&b, batch);
    struct partition_copy request = {.records = b.data,
                                     .size = b.size,
                                     .from = {batch.offset},
                                     .log_start = {source_start},
                                     .cb = copied};
    sim_node_call(leader()->sim_node, 0, call_copy, &request);
    rest();
    buffer_free(&b);
}

static void begin_mirror(void)
{
    prepare(0, -1);
    config.mirror =
        (struct mirror_config){.goal = MIRROR_GOAL_COPY, .version = 1};
    config.retention_ms = config.tier.local_retention_ms = 0;
    world_start();
    rest();
}

TEST(test_mirror__is_tiered_and_follows_the_start_of_its_source)
{
    begin_mirror();
    copy((struct foreign){.offset = 0, .n = 10}, 0);
    ck_assert(log_start() == 0 && status().local_start.v == 10);
    copy((struct foreign){.offset = 500, .n = 10}, 500);
    ck_assert(log_start() == 500 && status().local_start.v == 510);
    replace_leader();
    check_local_size(0);
    check_store();
}

/* The first transaction's marker follows the start of the second one, and so
 * lies beyond the object. */
TEST(test_upload__waits_for_the_outcome_of_a_transaction)
{
    struct foreign batch = {
        .n = 5, .producer = 1, .attributes = BATCH_TRANSACTIONAL};
    struct tier_footer footer;
    begin_mirror();
    copy(batch, 0);
    batch.offset = 5;
    batch.producer = 2;
    copy(batch, 0);
    ck_assert(status().wait == TIER_WAIT_TRANSACTION &&
              status().producer_id == 1);
    ck_assert_uint_eq(bucket->n_objects, 0);
    copy((struct foreign){.offset = 10, .producer = 1, .marker = CONTROL_ABORT},
         0);
    ck_assert(status().tiered_end.v == 5 && status().producer_id == 2);
    struct tier_entry e = object_at((kafka_offset){0});
    ck_assert_int_eq(tier_footer_parse(&e, stored(&e)->data + e.bytes, &footer),
                     ERR_OK);
    ck_assert(footer.n_aborted == 1 && footer.aborted[0].marker.v == 10);
    tier_footer_free(&footer);
}

TEST(test_retention__overtakes_slow_uploads)
{
    prepare(0, -1);
    bucket->faults.delay_ms = 1500;
    world_start();
    produce(500);
    config.retention_bytes = 50000;
    configure();
    check_local_size(80000);
}

TEST(test_salvage__dropped_records_are_read_from_the_store, 0, 2)
{
    begin(-1, 50);
    drop_active_segments();
    produce(_i * 20);
    check_all();
}

/* Only the old leader learns of the loss, and cannot upload at that time. */
TEST(test_upload__a_new_leader_finds_a_lost_object_again)
{
    char key[OBJECT_KEY_MAX];
    begin(-1, 100);
    struct tier_entry lost = object_at((kafka_offset){producer.value / 2});
    store_works = false;
    free(lose(lost, key));
    replace_leader();
    store_works = disk_is_tight = true;
    rest();
    check_local_size(0);
    check_all();
}

static bool has_removed_records(void *arg)
{
    (void)arg;
    return status().local_start.v > 0;
}

/* Tiers a log of which only the followers have dropped tombstones. The store
 * does not work yet. */
static void begin_with_compacted_followers(int batches)
{
    prepare(0, -1);
    keyed = config.cleanup_compact = true;
    config.tier.enabled = config.cleanup_delete = false;
    config.delete_retention_ms = 1000;
    world_start();
    rest();
    config.compaction_off = true;
    sim_node_call(leader()->sim_node, 0, call_configure, leader());
    produce(batches);
    config.tier.enabled = config.cleanup_delete = true;
    store_works = config.cleanup_compact = false;
    configure();
}

/* In odd runs, the uploader crashes after its first removal. From the third run
 * on, a disk is low. */
TEST(test_settings__the_uploader_has_never_compacted, 0, 4)
{
    begin_with_compacted_followers(175);
    config.tier.local_retention_bytes = 0;
    configure();
    store_works = true;
    disk_is_tight = _i >= 2;
    ck_assert(sim_run_while_not(sim, has_removed_records, NULL, 60 * SIM_S));
    if (_i % 2 == 1) {
        replace_leader();
    }
    rest();
    check_store();
    check_tables();
}

/* In the second run, a replica is down, and may have compacted its log. */
TEST(test_settings__a_low_disk_is_freed_during_the_first_uploads, 0, 2)
{
    prepare(0, -1);
    store_works = false;
    world_start();
    produce(175);
    replace_leader();
    if (_i == 1) {
        crash(&nodes[(leader()->id + 1) % N], SIM_KILL);
    }
    store_works = disk_is_tight = true;
    bucket->faults.latency_ms = 100;
    ck_assert(sim_run_while_not(sim, has_removed_records, NULL, 120 * SIM_S));
    ck_assert((status().tiered_end.v == producer.value) == (_i == 1));
}

/* In the second run, the store has lost the dropped records too. */
TEST(test_salvage__a_rewind_drops_no_record_that_only_the_store_has, 0, 2)
{
    char key[OBJECT_KEY_MAX], other_key[OBJECT_KEY_MAX];
    begin(-1, 50);
    kafka_offset dropped = flush_state(&leader()->p->flush)->base;
    drop_active_segments();
    struct tier_entry lost = object_at((kafka_offset){0});
    int64_t end = producer.value;
    for (kafka_offset at = dropped; _i == 1 && at.v < end;) {
        struct tier_entry e = object_at(at);
        free(lose(e, other_key));
        at = e.end;
    }
    void *bytes = lose(lost, key);
    produce(20);
    if (_i == 0) {
        sim_bucket_put(bucket, key, bytes, tier_entry_stored_bytes(&lost));
        rest();
        check_all();
    } else {
        ck_assert(object_at((kafka_offset){0}).nonce != lost.nonce);
        check_store();
    }
    free(bytes);
}

static void check_fault_names(int64_t offset)
{
    char key[OBJECT_KEY_MAX];
    struct tier_entry e = object_at((kafka_offset){offset});
    tier_entry_key(&e, key);
    ck_assert_ptr_nonnull(tier_read_fault(leader()->p));
    ck_assert_ptr_nonnull(strstr(tier_read_fault(leader()->p), key));
}

/* There are more corrupt objects than the list has ranges. */
TEST(test_faults__survive_restarts_until_each_is_resolved)
{
    enum { FAULTS = TIER_FAULTS_MAX + 2 };
    begin(0, 200);
    int64_t step = status().local_start.v / FAULTS;
    for (int i = FAULTS; i-- > 0;) {
        corrupt_and_read(i * step);
    }
    bucket->faults.fail_percent = 100;
    restart_all();
    ck_assert_ptr_nonnull(tier_read_fault(leader()->p));
    bucket->faults.fail_percent = 0;
    for (int i = 0; i < FAULTS; i++) {
        restart_all();
        check_fault_names(i * step);
        (void)flip(i * step);
    }
    rest();
    ck_assert_ptr_null(tier_read_fault(leader()->p));
    ck_assert_uint_eq(partition_tier_list(leader()->p)->faults.count, 0);
    check_all();
}

/* A new leader reads only the first chunk of an object before it removes the
 * local records. */
TEST(test_faults__a_new_leader_replaces_a_corrupt_object)
{
    begin(-1, 100);
    store_works = false;
    corrupt_and_read(producer.value / 2);
    restart_all();
    store_works = disk_is_tight = true;
    rest();
    ck_assert_ptr_null(tier_read_fault(leader()->p));
    check_local_size(0);
    check_all();
}

/* A follower with a stalled disk leaves the leader's request for its compacted
 * range in flight. Returns the leader. */
static struct node *begin_poll(void)
{
    begin_with_compacted_followers(175);
    struct node *old = leader();
    sim_disk_stall(nodes[(old->id + 1) % N].sim_node,
                   sim_now_ns(sim) + 10 * SIM_S);
    store_works = true;
    sim_node_call(old->sim_node, 0, call_configure, old);
    ck_assert(sim_run_while_not(sim, has_two_objects, NULL, 5 * SIM_S));
    return old;
}

/* The new leader also replaces the objects before the lost one. */
TEST(test_settings__a_lost_object_in_a_compacted_range)
{
    begin_with_compacted_followers(175);
    store_works = true;
    rest();
    struct node *old = leader();
    crash(old, SIM_KILL);
    rest();
    struct tier_entry lost = partition_tier_list(leader()->p)->entries[1];
    sim_node_call(leader()->sim_node, 0, call_lose, &lost);
    disk_is_tight = true;
    rest();
    sim_node_restart(old->sim_node);
    rest();
    ck_assert_int_eq(status().local_start.v, producer.value);
    check_tables();
}

/* The oldest object stays corrupt, and the one at the local start is restored.
 */
TEST(test_faults__an_older_one_does_not_pause_local_retention)
{
    begin(50000, 100);
    while (object_at(status().local_start).base.v == status().local_start.v) {
        produce(20);
    }
    int64_t start = status().local_start.v;
    corrupt_and_read(0);
    corrupt_and_read(start);
    produce(50);
    replace_leader();
    ck_assert_int_lt(status().local_start.v,
                     object_at((kafka_offset){start}).end.v);
    (void)flip(start);
    rest();
    check_local_size(80000);
}

/* The lost object follows the compacted range, but shares a page with its end.
 */
TEST(test_settings__a_lost_object_in_a_page_with_compacted_records)
{
    char key[OBJECT_KEY_MAX];
    begin_with_compacted_followers(150);
    store_works = true;
    produce(100);
    crash(leader(), SIM_KILL);
    rest();
    const struct tier_list *list = partition_tier_list(leader()->p);
    kafka_offset compacted = tier_compacted_end(leader()->p);
    struct tier_entry page =
        *tier_entries_find(list->entries, list->count, compacted);
    struct tier_entry lost = object_at((kafka_offset){page.end.v - 1});
    uint64_t first = object_at((kafka_offset){0}).nonce;
    ck_assert(page.base.v > 0 && page.base.v < compacted.v &&
              lost.base.v >= compacted.v);
    free(lose(lost, key));
    rest();
    ck_assert(object_at((kafka_offset){0}).nonce != first);
}

/* The first batches hold keys that are never written again. The store has them
 * from a replica that never compacted. In odd runs, an object is lost too. From
 * the third run on, the uploader has compacted like the others. */
TEST(test_salvage__records_dropped_from_a_compacted_segment, 0, 4)
{
    char key[OBJECT_KEY_MAX];
    begin_with_compacted_followers(175);
    if (_i >= 2) {
        replace_leader();
    }
    store_works = true;
    rest();
    drop_segments_at((kafka_offset){0});
    if (tier_compacted_end(leader()->p).v == 0) {
        replace_leader();
    }
    if (_i % 2 == 1) {
        struct tier_entry lost = object_at((kafka_offset){producer.value / 2});
        void *bytes = lose(lost, key);
        rest();
        sim_bucket_put(bucket, key, bytes, tier_entry_stored_bytes(&lost));
        free(bytes);
    }
    check_tables();
}

static bool has_flushed_the_local_start(void *arg)
{
    const struct node *n = arg;
    return flush_local_start(&n->p->flush).v == producer.value;
}

/* A low disk makes it a .saved file. In the second run, the power fails before
 * that name is durable. */
TEST(test_retention__keeps_the_local_part_of_a_lost_object, 0, 2)
{
    char key[OBJECT_KEY_MAX], path[LIMIT_PATH];
    begin(50000, 100);
    while (object_at(status().local_start).base.v == status().local_start.v) {
        produce(20);
    }
    kafka_offset start = status().local_start;
    struct tier_entry lost = object_at(start);
    free(lose(lost, key));
    produce(50);
    replace_leader();
    ck_assert_int_eq(status().local_start.v, start.v);
    struct segment first = partition_segment_at(nodes[0].p, 0);
    segment_file(path, nodes[0].p->dir, &first, "log.saved");
    disk_is_tight = true;
    ck_assert(
        sim_run_while_not(sim, has_flushed_the_local_start, nodes, 60 * SIM_S));
    if (_i == 1) {
        restart_all();
    }
    rest();
    check_local_size(0);
    sim_node_call(nodes[0].sim_node, 0, call_expect_file, path);
    ck_assert_uint_eq(segment_files(nodes), 1);
}

TEST(test_retention__a_tight_disk_does_not_upload_each_flush)
{
    prepare(0, -1);
    tier_options.object_bytes = 64 << 20;
    tier_options.upload_interval_ms = 900000;
    disk_is_tight = true;
    world_start();
    for (int i = 1; i <= 100; i++) {
        ck_assert(produce_until(i, 10));
        sim_run_for(sim, SIM_S);
    }
    sim_run_for(sim, 100 * SIM_S);
    ck_assert_uint_le(status().remote_objects, 3);
    check_local_size(0);
}

/* Local retention is always due: by the records' age, or by their size. */
TEST(test_retention__causes_no_upload, 0, 2)
{
    prepare(0, _i == 0 ? -1 : 0);
    config.tier.local_retention_ms = _i == 0 ? 3600000 : -1;
    config.segment_bytes = 5000;
    tier_options.object_bytes = 64 << 20;
    tier_options.upload_interval_ms = 60000;
    world_start();
    for (int i = 1; i <= 100; i++) {
        ck_assert(produce_until(i, 10));
        sim_run_for(sim, SIM_S);
    }
    sim_run_for(sim, 100 * SIM_S);
    ck_assert_uint_eq(status().remote_objects, 2);
    check_local_size(_i == 0 ? 0 : config.segment_bytes);
    check_all();
}

/* In the second run, the brokers must take the segment's age from its file. */
TEST(test_retention__a_future_timestamp_keeps_only_the_remote_records, 0, 2)
{
    prepare(0, -1);
    config.tier.local_retention_ms = 120000;
    world_start();
    producer.later_ms = INT64_MAX / 2;
    produce(1);
    producer.later_ms = 0;
    produce(100);
    if (_i == 1) {
        restart_all();
    }
    ck_assert_int_eq(status().local_start.v, 0);
    config.retention_ms = 120000;
    configure();
    sim_run_for(sim, 100 * SIM_S);
    ck_assert_int_eq(log_start(), 0);
    check_local_size(0);
    check_all();
}

/* The last stable offset advances in small steps, far behind the log end. */
TEST(test_upload__held_back_records_cause_no_small_objects)
{
    enum { OPEN = 6 };
    prepare(0, -1);
    tier_options.upload_interval_ms = 900000;
    config.mirror =
        (struct mirror_config){.goal = MIRROR_GOAL_COPY, .version = 1};
    world_start();
    rest();
    for (int i = 0; i < OPEN; i++) {
        copy((struct foreign){.offset = i,
                              .n = 1,
                              .producer = i + 1,
                              .attributes = BATCH_TRANSACTIONAL},
             0);
    }
    copy((struct foreign){.offset = OPEN, .n = 1, .value_size = OBJECT_BYTES},
         0);
    for (int i = 1; i < OPEN; i++) {
        copy(
            (struct foreign){
                .offset = OPEN + i, .producer = i, .marker = CONTROL_COMMIT},
            0);
    }
    ck_assert_int_eq(partition_last_stable(leader()->p).v, OPEN - 1);
    ck_assert_uint_eq(status().remote_objects, 1);
}

TEST(test_retention__a_frozen_tier_forgets_a_failed_upload)
{
    begin(-1, 100);
    bucket->faults.fail_percent = 100;
    produce(10);
    config.tier.frozen = true;
    configure();
    bucket->faults.fail_percent = 0;
    disk_is_tight = true;
    rest();
    ck_assert_int_eq(status().local_start.v, status().tiered_end.v);
    ck_assert_ptr_null(status().error);
}

static void produce_on_day(int64_t day, int batches)
{
    for (int i = 0; i < N; i++) {
        sim_node_set_wall_offset_ms(nodes[i].sim_node, day * 86400000);
    }
    produce(batches);
}

/* A deleted record makes the first page look recent, although all its other
 * records have expired. So have the local ones, but not those in between. */
TEST(test_retention__stops_at_the_first_unexpired_object)
{
    prepare(0, 50000);
    config.producer_id_expiration_ms = INT32_MAX;
    config.timestamp_type = TIMESTAMP_APPEND;
    world_start();
    produce_on_day(2, 1);
    struct partition_delete_records req = {.before = {producer.value},
                                           .cb = deleted};
    produce_on_day(0, 100);
    int64_t recent = producer.value;
    produce_on_day(2, 10);
    produce_on_day(0, 100);
    produce_on_day(2, 0);
    sim_node_call(leader()->sim_node, 0, call_delete, &req);
    rest();
    config.retention_ms = 86400000;
    configure();
    ck_assert_int_eq(log_start(), recent);
}

static bool has_switched(void *arg)
{
    return !catchup_in_progress(&((struct node *)arg)->p->group->catchup);
}

TEST(test_transfer__waits_for_descriptors_to_load_its_files)
{
    begin(-1, 50);
    struct node *away = start_transfer();
    starve_next_load(away->sim_node, away->p->group);
    uint64_t settled = away->p->group->settled;
    produce(10);
    ck_assert(starved.began && sim_node_up(away->sim_node));
    ck_assert(!has_switched(away) && !partition_is_unusable(away->p));
    ck_assert_uint_eq(away->p->group->settled, settled);
    sim_disk_short_files(away->sim_node, 0);
    ck_assert(sim_run_while_not(sim, has_switched, away, 5 * SIM_S));
    ck_assert_uint_gt(away->p->group->settled, settled);
    rest();
    check_all();
}

/* Only the first of the follower's outdated segments has lost records. In the
 * second run, the follower has to load the transferred state twice. */
TEST(test_transfer__saves_only_the_segments_of_lost_objects, 0, 2)
{
    char path[LIMIT_PATH];
    begin(-1, 50);
    struct node *away = &nodes[(leader()->id + 1) % N];
    segment_path(path, away->p->dir, 0, "log.saved");
    crash(away, SIM_KILL);
    disk_is_tight = true;
    producer.size = 9000;
    produce(400);
    corrupt_and_read(0);
    corrupt_and_read(producer.value - 1);
    sim_node_restart(away->sim_node);
    sim_run_for(sim, SIM_MS);
    if (_i == 1) {
        starve_next_load(away->sim_node, away->p->group);
    }
    rest();
    sim_disk_short_files(away->sim_node, 0);
    rest();
    sim_node_call(away->sim_node, 0, call_expect_file, path);
    ck_assert_uint_eq(segment_files(away),
                      partition_segment_count(away->p) + 1);
}

static void call_refetch(struct env *env, void *partition)
{
    struct segment first = partition_segment_at(partition, 0);
    (void)env;
    ck_assert(refetch_begin(partition, &first));
}

TEST(test_salvage__a_refetched_segment_remembers_dropped_records)
{
    begin_with_compacted_followers(175);
    struct node *follower = &nodes[(leader()->id + 1) % N];
    store_works = true;
    rest();
    drop_segments_at((kafka_offset){0});
    uint32_t generation = partition_segment_at(follower->p, 0).generation;
    sim_node_call(follower->sim_node, 0, call_refetch, follower->p);
    rest();
    ck_assert(partition_segment_at(follower->p, 0).generation != generation);
    check_tables();
}

static void call_run_out_of_space(struct env *env, void *arg)
{
    struct node *n = arg;
    n->shard->options.space = disk_space_new(env, "topics", 1);
    disk_space_take(n->shard->options.space, 0, 1 << 30);
    ck_assert(disk_space_runs_low(n->shard->options.space));
}

TEST(test_transfer__a_cancelled_one_frees_a_low_disk)
{
    begin(-1, 50);
    size_t own = segment_files(leader());
    struct node *away = start_transfer();
    ck_assert_uint_gt(segment_files(away), own);
    sim_disk_capacity(away->sim_node, 1 << 30);
    sim_node_call(away->sim_node, 0, call_run_out_of_space, away);
    for (int i = 1; i < N; i++) {
        crash(&nodes[(away->id + i) % N], SIM_KILL);
    }
    sim_run_for(sim, 120 * SIM_S);
    ck_assert_uint_eq(segment_files(away), own);
    read_replica(away, 0);
}

static void call_delete_replica(struct env *env, void *arg)
{
    struct node *n = arg;
    (void)env;
    partition_delete(n->p);
    n->p = NULL;
}

TEST(test_settings__the_leader_is_deleted_while_it_polls_the_replicas)
{
    struct node *old = begin_poll();
    sim_node_call(old->sim_node, 0, call_delete_replica, old);
    sim_run_for(sim, 60 * SIM_S);
    ck_assert_uint_eq(segment_files(old), 0);
    ck_assert_int_eq(status().tiered_end.v, producer.value);
}

static void note_stopped(void *arg)
{
    struct node *n = arg;
    n->host = NULL;
}

static void call_stop(struct env *env, void *arg)
{
    struct node *n = arg;
    (void)env;
    n->p = NULL;
    raft_host_stop(n->host, 0, note_stopped, n);
}

TEST(test_settings__the_leader_stops_while_it_polls_the_replicas)
{
    struct node *old = begin_poll();
    sim_node_call(old->sim_node, 0, call_stop, old);
    sim_run_for(sim, 100 * SIM_MS);
    ck_assert_ptr_null(old->host);
    crash(old, SIM_KILL);
    sim_node_restart(old->sim_node);
    sim_run_for(sim, 60 * SIM_S);
    ck_assert_int_eq(status().tiered_end.v, producer.value);
}
