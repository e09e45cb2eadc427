/* Reads of tiered records on simulated brokers: Fetch, ListOffsets, lag, share
 * groups and repair, with a store that is slow, fails or has lost objects. */
#include "base/env/disk_space.h"
#include "base/limits.h"
#include "partition/partition_impl.h"
#include "partition/tier/read/tier_cache.h"
#include "schema/create_partitions.h"
#include "schema/fetch.h"
#include "schema/list_offsets.h"
#include "schema/redrive_share_group.h"
#include "schema/verify_tier.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/share/share_world.h"

#define SETTINGS                                             \
    "tier.url=s3://simulated\ntier.upload.interval.ms=500\n" \
    "log.retention.check.interval.ms=100\nsettle.interval.ms=100\n"
#define SMALL_OBJECTS SETTINGS "tier.object.bytes=65536\n"
#define MIB (1 << 20)
#define HANG_MS 30000

static struct unit_client *consumer; /* connected to broker 0 */
static int32_t n_partitions, fetch_max_bytes;

/* ---- the cluster --------------------------------------------------------- */
static struct partition *leader(int32_t partition)
{
    return world_replica(world_leader("t", partition), "t", partition);
}

static int64_t now_ms(void)
{
    return (int64_t)(sim_now_ns(world.sim) / SIM_MS);
}

static uint64_t n_gets(void)
{
    return world.bucket->n_requests[OBJECT_GET];
}

/* ---- a layer in front of the bucket -------------------------------------- */
static struct object_store_ops bucket_ops, layer_ops;
static uint64_t downloaded;
static int n_hanging; /* the next GETs of chunks get no response */

static void layer_submit(struct object_request *r)
{
    uint64_t latency_ms = world.bucket->faults.latency_ms;
    if (r->op == OBJECT_GET) {
        downloaded += r->length;
    }
    if (r->op == OBJECT_GET && r->length > 4096 && n_hanging > 0) {
        n_hanging--;
        world.bucket->faults.latency_ms = HANG_MS;
    }
    bucket_ops.submit(r);
    world.bucket->faults.latency_ms = latency_ms;
}

static void add_layer(void)
{
    bucket_ops = layer_ops = *world.bucket->store.ops;
    layer_ops.submit = layer_submit;
    world.bucket->store.ops = &layer_ops;
    downloaded = 0;
    n_hanging = 0;
}

/* With small objects, a chunk has three batches of one record. */
static void begin(const char *settings)
{
    world_begin_with_store(settings);
    world.value_bytes = 5000;
    consumer = NULL;
    n_partitions = WORLD_PARTITIONS;
    fetch_max_bytes = 50 * MIB;
}

/* Moves all stable records to the store. Later records stay on the disks. */
static void tier_all(void)
{
    world_set_topic("t", "remote.storage.enable", "true");
    world_set_topic("t", "local.retention.ms", "1");
    for (int32_t i = 0; i < n_partitions; i++) {
        WORLD_AWAIT(partition_local_start(leader(i)).v ==
                    partition_last_stable(leader(i)).v);
    }
    world_set_topic("t", "local.retention.ms", "-2");
    /* The log buffer would still serve the records. */
    world_run_ms(1000);
    for (int i = 0; i < WORLD_BROKERS; i++) {
        world_kill(i);
        world_restart(i);
    }
    for (int32_t i = 0; i < n_partitions; i++) {
        WORLD_AWAIT(world_leader("t", i) == 0);
    }
    world_run_ms(1000);
    consumer = &member_new("consumer")->client;
}

/* ---- requests ------------------------------------------------------------ */
static struct fetch_request_partition at(int32_t partition, int64_t offset)
{
    return (struct fetch_request_partition){.partition = partition,
                                            .fetch_offset = offset,
                                            .partition_max_bytes = MIB};
}

static struct fetch_response_partition *fetch_many(
    struct fetch_request_partition *parts, int n, int32_t wait_ms)
{
    struct fetch_request_topic t = {
        .topic = WIRE_STR("t"), .partitions = parts, .n_partitions = n};
    struct fetch_request q = {
        .replica_id = -1,
        .max_wait_ms = wait_ms,
        .min_bytes = n == 1 ? MIB : 1, /* more than a chunk */
        .max_bytes = fetch_max_bytes,
        .isolation_level = 1,
        .topics = &t,
        .n_topics = 1};
    struct fetch_response a;
    if (consumer == NULL) {
        consumer = &member_new("consumer")->client;
    }
    unit_client_call(consumer, API_FETCH, 6, &q, &a);
    return a.responses[0].partitions;
}

static struct fetch_response_partition *fetch(int64_t offset, int32_t wait_ms)
{
    struct fetch_request_partition part = at(0, offset);
    return fetch_many(&part, 1, wait_ms);
}

/* Returns the offset after the batches, which must begin at `next`. */
static int64_t advance(const struct fetch_response_partition *a, int64_t next)
{
    struct batch_header h;
    ck_assert_int_eq(a->error_code, KAFKA_NONE);
    for (int32_t i = 0; i < a->records.n; i += (int32_t)batch_size(&h)) {
        const uint8_t *batch = a->records.p + i;
        ck_assert(batch_header_read(batch, BATCH_HEADER_SIZE, &h) == ERR_OK);
        ck_assert(batch_is_whole(batch, batch_size(&h)));
        ck_assert_int_eq(h.base_offset.v, next);
        next = batch_last_offset(&h).v + 1;
    }
    return next;
}

/* Reads until `end` or an error, and returns the offset that it has reached. */
static int64_t read_to(int64_t offset, int64_t end)
{
    while (offset < end) {
        const struct fetch_response_partition *a = fetch(offset, 0);
        if (a->error_code == KAFKA_KAFKA_STORAGE_ERROR) {
            break;
        }
        ck_assert_int_gt(a->records.n, 0);
        offset = advance(a, offset);
    }
    return offset;
}

static struct list_offsets_response_partition list(int64_t timestamp)
{
    struct list_offsets_request_partition p = {.current_leader_epoch = -1,
                                               .timestamp = timestamp};
    struct list_offsets_request_topic t = {WIRE_STR("t"), &p, 1};
    struct list_offsets_request q = {
        .replica_id = -1, .topics = &t, .n_topics = 1, .timeout_ms = HANG_MS};
    struct list_offsets_response a;
    world_request(0, API_LIST_OFFSETS, 11, &q, &a);
    return a.topics[0].partitions[0];
}

TEST_CASE("tier_read", .timeout = 300, .teardown = world_end);

/* ---- fetch --------------------------------------------------------------- */

TEST(test_fetch__crosses_pages_and_tiers_despite_a_flaky_store)
{
    begin(SMALL_OBJECTS);
    world_produce(0, 600, 1);
    tier_all();
    world_produce(0, 10, 1);
    ck_assert(tier_entry_is_page(partition_tier_list(leader(0))->entries));
    world.bucket->faults = (struct sim_bucket_faults){
        .delay_ms = 50, .fail_percent = 20, .garble_percent = 20};
    int64_t offset = 0;
    WORLD_AWAIT((offset = read_to(offset, 610)) == 610);
    world.bucket->faults = (struct sim_bucket_faults){0};
    world_delete_records(301);
    ck_assert_int_eq(fetch(300, 0)->error_code, KAFKA_OFFSET_OUT_OF_RANGE);
    ck_assert_int_eq(read_to(301, 610), 610);
}

TEST(test_fetch__read_ahead_hides_the_latency)
{
    int64_t took_ms[2];
    begin(SMALL_OBJECTS);
    world_produce(0, 1200, 1);
    tier_all();
    for (int slow = 0; slow < 2; slow++) {
        int64_t start = now_ms();
        uint64_t gets = n_gets();
        world.bucket->faults.latency_ms = slow ? 30 : 0;
        int64_t offset = advance(fetch(0, 500), 0);
        ck_assert_int_gt(offset, 0);
        ck_assert_int_lt(now_ms() - start, 120);
        ck_assert_int_eq(read_to(offset, 1200), 1200);
        took_ms[slow] = now_ms() - start;
        ck_assert_uint_lt(n_gets() - gets, 620); /* no block is read twice */
        WORLD_AWAIT(leader(0)->shard->tier_cache.bytes == 0);
    }
    ck_assert_int_lt(took_ms[1] - took_ms[0], 900);
}

/* The cache holds one chunk, or with _i = 1 not even a chunk and its footer. */
TEST(test_fetch__many_readers_share_a_tiny_cache, 0, 2)
{
    enum { READERS = 12, EACH = 3 };
    struct fetch_request_partition parts[WORLD_PARTITIONS];
    int64_t done[READERS] = {0};
    begin(SETTINGS "tier.cache.bytes=1048576\n");
    world.value_bytes = _i == 0 ? 600000 : 1000000;
    for (int32_t i = 0; i < READERS; i++) {
        world_produce(i % WORLD_PARTITIONS, EACH, 1);
    }
    tier_all();
    for (int32_t i = 0; i < WORLD_PARTITIONS; i++) { /* as on a low disk */
        leader(i)->shard->tier_cache.spill_after_ms = UINT64_MAX;
    }
    world.bucket->faults.latency_ms = 30;
    for (int round = 0, left = READERS * EACH; left > 0; round++) {
        int64_t group = round % (READERS / WORLD_PARTITIONS);
        int64_t *own = done + group * WORLD_PARTITIONS;
        int n = 0;
        for (int32_t i = 0; i < WORLD_PARTITIONS; i++) {
            parts[n] = at(i, group * EACH + own[i]);
            n += own[i] < EACH;
        }
        const struct fetch_response_partition *a =
            n > 0 ? fetch_many(parts, n, 20) : NULL;
        for (int i = 0; i < n; i++) {
            int64_t from = parts[i].fetch_offset;
            int got = (int)(advance(&a[i], from) - from);
            own[parts[i].partition] += got;
            left -= got;
        }
        ck_assert_uint_lt(leader(0)->shard->tier_cache.bytes, MIB + MIB / 4);
        ck_assert_int_lt(round, 400);
    }
}

enum { MANY = 40, CHUNKS = 5 };

/* Each shard has about 20 partitions, and a cache for about 10 chunks. */
static void begin_with_many(struct fetch_request_partition *parts, int records,
                            int32_t value_bytes)
{
    int32_t nodes[] = {1, 2, 3};
    struct create_partitions_request_assignment places[MANY];
    struct create_partitions_request_topic t = {WIRE_STR("t"), MANY, places,
                                                MANY - WORLD_PARTITIONS};
    struct create_partitions_request q = {&t, 1, HANG_MS, false};
    struct create_partitions_response a;
    begin(SETTINGS "tier.object.bytes=524288\ntier.cache.bytes=1400000\n");
    for (int32_t i = 0; i < MANY; i++) {
        places[i] = (struct create_partitions_request_assignment){nodes, 3};
        parts[i] = at(i, 0);
    }
    world_request(0, API_CREATE_PARTITIONS, 3, &q, &a);
    n_partitions = MANY;
    world.value_bytes = value_bytes;
    for (int32_t i = 0; i < MANY; i++) {
        world_produce(i, records, 1);
    }
    tier_all();
    world.bucket->faults =
        (struct sim_bucket_faults){.latency_ms = 30, .delay_ms = 50};
}

/* A chunk has one record. */
static void begin_with_many_partitions(struct fetch_request_partition *parts)
{
    begin_with_many(parts, CHUNKS, 100000);
}

enum { RECORDS = 12, RECORD_BYTES = 30000 }; /* four in a chunk */

static const struct {
    int consumers; /* each has its own partitions */
    int32_t partition_max_bytes, max_bytes;
    uint64_t pause_ms;
} replays[] = {{1, 40000, 50 * MIB, 12000},
               {MANY, 40000, 50 * MIB, 50},
               /* The response has room for the chunks of only one shard. */
               {1, MIB, 1000000, 200}};

/* Reads the first batch of t-0, and waits until its chunk is on the disk. */
static void spill_first_chunk(void)
{
    struct fetch_request_partition part = at(0, 0);
    const struct tier_cache *cache = &leader(0)->shard->tier_cache;
    part.partition_max_bytes = 1;
    ck_assert_int_eq(advance(fetch_many(&part, 1, 0), 0), 1);
    WORLD_AWAIT(cache->bytes == 0);
    ck_assert_ptr_nonnull(cache->spill);
}

/* Sends the first request of `tier verify`, and returns how far it has got. */
static int64_t begin_verify(void)
{
    struct verify_tier_request_partition p = {.offset = -1};
    struct verify_tier_request_topic t = {leader(0)->id.topic, &p, 1};
    struct verify_tier_request q = {&t, 1};
    struct verify_tier_response a;
    world_request(0, API_VERIFY_TIER, 0, &q, &a);
    ck_assert_int_eq(a.topics[0].partitions[0].error_code, KAFKA_NONE);
    return a.topics[0].partitions[0].next_offset;
}

TEST(test_fetch__a_slow_consumer_keeps_its_unread_chunks, 0, 4)
{
    static const uint64_t pause_ms[] = {0, 300, 1500, 6000};
    struct fetch_request_partition parts[MANY];
    int delivered = 0;
    begin_with_many_partitions(parts);
    uint64_t gets = n_gets();
    for (int round = 0; delivered < MANY * CHUNKS; round++) {
        const struct fetch_response_partition *a = fetch_many(parts, MANY, 500);
        for (int i = 0; i < MANY; i++) {
            int64_t next = advance(&a[i], parts[i].fetch_offset);
            delivered += (int)(next - parts[i].fetch_offset);
            parts[i].fetch_offset = next;
        }
        for (int i = 0; i < MANY && delivered > MANY * CHUNKS / 2; i++) {
            ck_assert_int_gt(parts[i].fetch_offset, 0);
        }
        ck_assert_int_lt(round, MANY * CHUNKS);
        world_run_ms(pause_ms[_i]);
    }
    /* So small a cache may have to load the footer again for each chunk. */
    ck_assert_uint_lt(n_gets() - gets, MANY * CHUNKS * 2);
}

TEST(test_fetch__an_abandoned_reader_delays_others_briefly, 0, 2)
{
    struct fetch_request_partition parts[MANY];
    begin_with_many_partitions(parts);
    (void)fetch_many(parts + 1, MANY - 1, 500);
    world_run_ms(_i == 0 ? 0 : 2000);
    int64_t start = now_ms();
    ck_assert_int_eq(advance(fetch(0, HANG_MS), 0), 1);
    ck_assert_int_lt(now_ms() - start, 2000);
}

/* Each fetch asks for all chunks, but a local record of t-0 nearly fills it. */
TEST(test_fetch__a_busy_consumer_does_not_starve_a_lookup_by_time)
{
    enum { ROUNDS = 150 };
    struct fetch_request_partition parts[MANY];
    struct list_offsets_request_partition p = {.current_leader_epoch = -1};
    struct list_offsets_request_topic t = {WIRE_STR("t"), &p, 1};
    struct list_offsets_request q = {
        .replica_id = -1, .topics = &t, .n_topics = 1, .timeout_ms = HANG_MS};
    struct list_offsets_response found;
    begin_with_many_partitions(parts);
    struct unit_client *other = &member_new("other")->client;
    world.value_bytes = 5000;
    world_produce(0, ROUNDS, 1);
    parts[0].fetch_offset = CHUNKS;
    fetch_max_bytes = 6000;
    for (int round = 0; round < ROUNDS; round++, world_run_ms(50)) {
        const struct fetch_response_partition *a = fetch_many(parts, MANY, 500);
        for (int i = 0; i < MANY; i++) {
            parts[i].fetch_offset = advance(&a[i], parts[i].fetch_offset);
        }
        if (round == 20) {
            unit_client_send(other, API_LIST_OFFSETS, 11, &q);
        }
    }
    unit_client_receive(other, API_LIST_OFFSETS, 11, &found);
    ck_assert_int_eq(found.topics[0].partitions[0].error_code, KAFKA_NONE);
    ck_assert_int_eq(found.topics[0].partitions[0].offset, 0);
}

/* The store hangs (_i = 0) or fails (1). The brokers stop in that state. */
TEST(test_fetch__an_outage_does_not_delay_the_tail, 0, 2)
{
    struct fetch_request_partition parts[] = {at(0, 0), at(1, 0)};
    begin(SMALL_OBJECTS);
    world_produce(0, 20, 1);
    tier_all();
    world.bucket->faults.latency_ms = _i == 0 ? HANG_MS : 0;
    world.bucket->faults.fail_percent = 100;
    for (int i = 0; i < 20; i++, world_run_ms(300)) {
        world_produce(1, 1, 1);
        int64_t start = now_ms();
        parts[1].fetch_offset = i;
        ck_assert_int_eq(advance(&fetch_many(parts, 2, 500)[1], i), i + 1);
        ck_assert_int_lt(now_ms() - start, 50);
    }
    ck_assert_int_eq(fetch(19, 0)->error_code, KAFKA_KAFKA_STORAGE_ERROR);
    int64_t start = now_ms();
    ck_assert_int_eq(fetch(19, 500)->error_code, KAFKA_KAFKA_STORAGE_ERROR);
    ck_assert_int_ge(now_ms() - start, 500);
    ck_assert_int_eq(list(0).error_code, KAFKA_KAFKA_STORAGE_ERROR);
    ck_assert_ptr_null(tier_read_fault(leader(0)));
}

enum harm { MISSING, TRUNCATED, WRONG_OFFSET, BAD_FOOTER, N_HARMS };

TEST(test_fetch__stops_at_a_lost_object_until_it_is_restored, 0, N_HARMS)
{
    char key[OBJECT_KEY_MAX];
    int n = 40;
    begin(SMALL_OBJECTS);
    world_produce(0, n, 1);
    tier_all();
    struct tier_entry e = partition_tier_list(leader(0))->entries[1];
    tier_entry_key(&e, key);
    struct sim_object *object = sim_bucket_find(world.bucket, key);
    size_t size = object->size;
    const void *intact = arena_copy(&world.arena, object->data, size);
    if (_i == MISSING) {
        sim_bucket_remove(world.bucket, key);
    } else if (_i == TRUNCATED) {
        object->size--;
    } else {
        object->data[_i == WRONG_OFFSET ? 7 : size - 10] ^= 1;
    }
    ck_assert_int_eq(read_to(0, n), e.base.v);
    ck_assert_int_eq(read_to(e.end.v, n), n);
    world_run_ms(15000);
    ck_assert_ptr_nonnull(strstr(tier_read_fault(leader(0)), key));
    if (_i == TRUNCATED) {
        world_delete_records(e.end.v);
    } else {
        sim_bucket_put(world.bucket, key, intact, size);
    }
    WORLD_AWAIT(tier_read_fault(leader(0)) == NULL);
    ck_assert_int_eq(read_to(list(-2).offset, n), n);
}

/* The broker reads the page again every few seconds. Its objects are gone, so
 * each attempt to rebuild it fails. */
TEST(test_fetch__a_corrupt_page_leaks_no_memory)
{
    char key[OBJECT_KEY_MAX];
    begin(SMALL_OBJECTS);
    world_produce(0, 300, 1);
    tier_all();
    tier_entry_key(partition_tier_list(leader(0))->entries, key);
    sim_bucket_find(world.bucket, key)->data[0] ^= 1;
    int64_t end = partition_tier_list(leader(0))->entries->end.v;
    for (size_t i = world.bucket->n_objects; i-- > 0;) {
        struct tier_entry e;
        if (tier_key_parse(world.bucket->objects[i].key, &e) &&
            !tier_entry_is_page(&e) && e.end.v <= end) {
            tier_entry_key(&e, key);
            sim_bucket_remove(world.bucket, key);
        }
    }
    ck_assert_int_eq(read_to(0, 300), 0);
    world_run_ms(60000);
    size_t before = sim_node_bytes(world.brokers[0].node);
    world_run_ms(120000);
    ck_assert_uint_lt(sim_node_bytes(world.brokers[0].node),
                      before + 20 * sizeof(struct tier_page));
}

TEST(test_fetch__continues_after_offsets_that_compaction_removed)
{
    begin(SMALL_OBJECTS);
    world_set_topic("t", "segment.bytes", "65536");
    world_set_topic("t", "min.cleanable.dirty.ratio", "0.01");
    for (int i = 0; i < 120; i++) {
        world.next_key = i % 5 == 0 ? i : -1;
        world_produce(0, 1, 1);
    }
    world_set_topic("t", "cleanup.policy", "compact");
    WORLD_AWAIT(segments_compacted(&leader(0)->segments).v > 100);
    world_set_topic("t", "cleanup.policy", "delete");
    tier_all();
    for (int64_t offset = 0; offset < 100; offset++) {
        struct wire_records got = fetch(offset, 0)->records;
        int64_t kept = (offset + 4) / 5 * 5;
        struct batch_header h;
        ck_assert(batch_header_read(got.p, (size_t)got.n, &h) == ERR_OK);
        ck_assert_int_ge(h.base_offset.v, offset);
        ck_assert(h.record_count > 0 && h.base_offset.v == kept);
    }
}

/* ---- transactions -------------------------------------------------------- */
/* Each of the transactions has 21 offsets: its record, 19 plain records, and
 * its marker, which is in a later object. The first and the third are aborted.
 */
static void write_transactions(int n)
{
    WORLD_AWAIT(world_init_producer());
    int64_t id = world.producer_id;
    for (int i = 0; i < n; i++) {
        world_produce(0, 1, 1);
        world.producer_id = -1;
        world_produce(0, 19, 1);
        world.producer_id = id;
        world_end_transaction(i % 2 == 1);
    }
    WORLD_AWAIT(partition_last_stable(leader(0)).v == (int64_t)n * 21);
}

TEST(test_committed__needs_only_the_footer_of_its_object)
{
    begin(SMALL_OBJECTS);
    write_transactions(4);
    tier_all();
    for (int i = 0; i < 4; i++) {
        struct fetch_request_partition part = at(0, (int64_t)i * 21);
        part.partition_max_bytes = 1;
        world.bucket->faults.latency_ms = 100;
        int64_t start = now_ms();
        uint64_t gets = n_gets();
        const struct fetch_response_partition *a = fetch_many(&part, 1, 0);
        ck_assert_int_lt(now_ms() - start, 300);
        /* A footer and a chunk, and at most five blocks of read-ahead. */
        ck_assert_uint_le(n_gets() - gets, 7);
        ck_assert_int_eq(a->n_aborted_transactions, i % 2 == 0);
        ck_assert(i % 2 == 1 ||
                  a->aborted_transactions->first_offset == part.fetch_offset);
    }
}

TEST(test_committed__an_abort_spans_both_tiers)
{
    begin(SMALL_OBJECTS);
    world_set_topic("t", "segment.bytes", "20000");
    write_transactions(1);
    world_set_topic("t", "local.retention.bytes", "10000");
    world_set_topic("t", "remote.storage.enable", "true");
    WORLD_AWAIT(partition_local_start(leader(0)).v > 0);
    world_run_ms(2000);
    world_kill(0);
    world_restart(0);
    WORLD_AWAIT(world_leader("t", 0) == 0);
    ck_assert_int_lt(list(-4).offset, 20);
    ck_assert_int_eq(fetch(0, 0)->n_aborted_transactions, 1);
    ck_assert_uint_gt(leader(0)->shard->tier_cache.bytes, 0);
    ck_assert_int_eq(fetch(20, 0)->aborted_transactions->first_offset, 0);
}

TEST(test_fetch__returns_many_remote_partitions_at_once)
{
    struct fetch_request_partition parts[MANY];
    int delivered = 0;
    begin_with_many_partitions(parts);
    (void)fetch_many(parts, MANY, 500);
    world_run_ms(300);
    const struct fetch_response_partition *a = fetch_many(parts, MANY, 500);
    for (int i = 0; i < MANY; i++) {
        delivered += (int)advance(&a[i], 0);
    }
    ck_assert_int_ge(delivered, MANY / 4); /* the caches hold about half */
}

/* ---- offsets and timestamps ---------------------------------------------- */

TEST(test_offsets__are_the_same_before_and_after_tiering)
{
    enum { QUERIES = 40 };
    struct list_offsets_response_partition before[QUERIES];
    begin(SMALL_OBJECTS);
    world_produce(0, 300, 2);
    world_delete_records(5);
    int64_t first = list(0).timestamp, newest = list(-3).offset;
    int64_t step = (list(-3).timestamp - first) / (QUERIES - 2) + 1;
    for (int i = 0; i < QUERIES; i++) {
        before[i] = list(first + i * step);
    }
    ck_assert(list(-5).offset == -1 && list(-6).offset == -1);
    tier_all();
    for (int i = 0; i < QUERIES; i++) {
        struct list_offsets_response_partition a = list(first + i * step);
        ck_assert_int_eq(a.error_code, KAFKA_NONE);
        ck_assert_int_eq(a.offset, before[i].offset);
        ck_assert_int_eq(a.timestamp, before[i].timestamp);
        ck_assert_int_eq(a.leader_epoch, before[i].leader_epoch);
    }
    ck_assert_int_eq(list(-3).offset, newest);
    world.bucket->faults.fail_percent = 100;
    world_produce(0, 1, 1);
    ck_assert_int_eq(list(-2).offset, 5);
    ck_assert_int_eq(list(-3).offset, 600);
    ck_assert_int_eq(list(-4).offset, 600);
    ck_assert_int_eq(list(-5).offset, 599);
    ck_assert_int_eq(list(-6).offset, 600);
}

TEST(test_lag__is_estimated_without_the_store)
{
    begin(SMALL_OBJECTS);
    write_transactions(2);
    int64_t oldest = list(0).timestamp, newest = list(-3).timestamp;
    tier_all();
    uint64_t gets = n_gets();
    struct partition_timestamp q = {.skip_markers = 1};
    for (; q.offset.v < 41; q.offset.v++) {
        ck_assert(partition_timestamp_at(leader(0), &q));
        ck_assert(q.timestamp_ms >= oldest && q.timestamp_ms <= newest);
    }
    ck_assert_int_gt(q.timestamp_ms, (oldest + newest) / 2);
    q.skip_markers = 1;
    ck_assert(partition_timestamp_at(leader(0), &q));
    ck_assert(q.from.v == 42 && q.timestamp_ms == -1);
    ck_assert_uint_eq(n_gets(), gets);
}

/* ---- share groups -------------------------------------------------------- */

TEST(test_queue__an_outage_costs_no_attempt_and_delays_no_partition)
{
    begin(SMALL_OBJECTS);
    world_produce(0, 1, 3);
    tier_all();
    world_call(SHARE_CALL_INITIALIZE, "g", 1, 1, 0);
    world_produce(1, 1, 1);
    world.bucket->faults.latency_ms = 8000;
    struct share_member *m = member_new("a");
    m->topic.n_partitions = 2;
    int64_t start = now_ms();
    ck_assert_str_eq(member_fetch(m, 10), "0-0:1");
    ck_assert_int_lt(now_ms() - start, 50);
    WORLD_AWAIT(strcmp(member_fetch(m, 10), "KAFKA_STORAGE_ERROR") == 0);
    world.bucket->faults.latency_ms = 30;
    world_run_ms(4000);
    start = now_ms();
    member_send(m, 10, 5000);
    ck_assert_str_eq(member_receive(m), "0-2:1");
    ck_assert_int_lt(now_ms() - start, 100);
}

TEST(test_queue__delays_dead_letters_and_redrive_need_no_segment)
{
    struct redrive_share_group_request_range range = {0, 1};
    struct redrive_share_group_request q = {
        WIRE_STR("g"), WIRE_STR("t"), 0, false, &range, 1, {{0}}};
    struct redrive_share_group_response a;
    begin(SMALL_OBJECTS);
    world_set_group("errors.deadletterqueue.topic.name", "dlq.g");
    world_set_group("errors.deadletterqueue.copy.record.enable", "true");
    world_set_group("share.delivery.delay.ms", "120000");
    world_produce(0, 1, 3);
    tier_all();
    ck_assert_uint_eq(partition_segment_count(leader(0)), 0);
    struct share_member *m = member_new("a");
    ck_assert_str_eq(member_fetch(m, 10), "");
    WORLD_AWAIT(strcmp(member_fetch(m, 10), "0-2:1") == 0);
    WORLD_AWAIT(leader(0)->shard->tier_cache.bytes == 0);
    world.bucket->faults.fail_percent = 100;
    member_ack(m, 0, 2, SHARE_ACK_REJECT);
    world_run_ms(2000);
    ck_assert_int_eq(world_stats().archiving, 3);
    world.bucket->faults.fail_percent = 0;
    WORLD_AWAIT(world_stats().dead_letters == 3);
    ck_assert_int_gt(partition_size_bytes(
                         world_replica(world_leader("dlq.g", 0), "dlq.g", 0)),
                     15000);
    world_request(0, API_REDRIVE_SHARE_GROUP, 0, &q, &a);
    ck_assert_str_eq(member_fetch(m, 10), "0-1:1");
}

/* ---- repair -------------------------------------------------------------- */

TEST(test_repair__an_only_replica_takes_the_batch_from_the_store)
{
    char path[LIMIT_PATH];
    begin(SMALL_OBJECTS);
    world_move_to(0);
    world_produce(0, 20, 1);
    world_set_topic("t", "remote.storage.enable", "true");
    WORLD_AWAIT(partition_tiered_end(leader(0)).v == 20);
    world_run_ms(1000);
    segment_path(path, partition_dir(leader(0)), 0, "log");
    world_kill(0);
    ck_assert(sim_disk_flip(world.brokers[0].node, path, 22000, 0));
    world.bucket->faults.fail_percent = 100;
    world_restart(0);
    ck_assert_int_eq(world_leader("t", 0), 0);
    ck_assert_int_eq(read_to(0, 20), 4);
    WORLD_AWAIT(partition_condition(leader(0), path, sizeof path) ==
                REPLICA_CORRUPT);
    world.bucket->faults.fail_percent = 0;
    WORLD_AWAIT(leader(0)->shard->scrub.n_repaired == 1);
    ck_assert_int_eq(read_to(0, 20), 20);
}

/* ---- forced recovery ----------------------------------------------------- */
static void call_salvage(struct env *env, void *arg)
{
    (void)env;
    partition_salvage(arg, SALVAGE_DROP);
}

static void call_remove_segment(struct env *env, void *arg)
{
    const struct partition *p = arg;
    char path[LIMIT_PATH];
    segment_path(path, p->dir, flush_state(&p->flush)->base.v, "log");
    ck_assert_int_eq(env_file_unlink(env, path), ERR_OK);
    segment_path(path, p->dir, flush_state(&p->flush)->base.v, "side");
    ck_assert_int_eq(env_file_unlink(env, path), ERR_OK);
    ck_assert_int_eq(env_dir_sync(env, p->dir), ERR_OK);
}

/* Each replica of t-0 has 40 records in both tiers, in two segments. */
static void begin_with_both_tiers(void)
{
    begin(
        "tier.url=s3://simulated\ntier.upload.interval.ms=500\n"
        "settle.interval.ms=100\ntier.object.bytes=65536\n");
    world_set_topic("t", "segment.bytes", "110000");
    for (int i = 0; i < 40; i++, world_run_ms(10)) {
        world_produce(0, 1, 1);
    }
    world_set_topic("t", "remote.storage.enable", "true");
    WORLD_AWAIT(partition_tiered_end(leader(0)).v == 40);
    world_run_ms(30000);
}

static void call_on_replica(int broker, void (*call)(struct env *, void *))
{
    struct sim_node *node = world.brokers[broker].node;
    struct partition *p = world_replica(broker, "t", 0);
    sim_node_call(node, p->env == sim_env(node, 0) ? 0 : 1, call, p);
}

static void drop_last_segment(void)
{
    for (int i = 0; i < WORLD_BROKERS; i++) {
        call_on_replica(i, call_remove_segment);
        world_kill(i);
    }
    for (int i = 0; i < WORLD_BROKERS; i++) {
        world_restart(i);
    }
    for (int i = 0; i < WORLD_BROKERS; i++) {
        WORLD_AWAIT(world_replica(i, "t", 0) != NULL);
        call_on_replica(i, call_salvage);
    }
    WORLD_AWAIT(world_leader("t", 0) == 0);
    ck_assert_int_eq(partition_local_start(leader(0)).v, 0);
}

/* No record follows the dropped ones (_i = 0), a few do (1), or so many that
 * one page lists both (2). */
TEST(test_salvage__a_lookup_by_time_finds_dropped_records, 0, 3)
{
    int64_t times[40], end = 40 + _i * _i * _i * 20;
    begin_with_both_tiers();
    for (int i = 0; i < 40; i++) {
        times[i] = list(i == 0 ? 0 : times[i - 1] + 1).timestamp;
    }
    drop_last_segment();
    world_produce(0, (int)end - 40, 1);
    WORLD_AWAIT(partition_tiered_end(leader(0)).v == end);
    ck_assert(tier_entry_is_page(partition_tier_list(leader(0))->entries) ==
              (_i == 2));
    for (int i = 0; i < 40; i++) {
        ck_assert_int_eq(list(times[i]).offset, i);
    }
    ck_assert_int_ge(list(-3).offset, 39);
    ck_assert_int_eq(list(times[39] + 1).offset, _i == 0 ? -1 : 40);
}

TEST(test_offsets__of_local_records_need_no_store)
{
    begin_with_both_tiers();
    world_delete_records(5);
    uint64_t gets = n_gets();
    int64_t time = 0;
    for (int i = 5; i <= 40; i++) {
        struct list_offsets_response_partition a = list(time);
        ck_assert_int_eq(a.offset, i < 40 ? i : -1);
        time = a.timestamp + 1;
    }
    ck_assert_int_eq(list(-3).offset, 39);
    ck_assert_uint_eq(n_gets(), gets);
}

TEST(test_salvage__dropped_records_are_fetched_like_remote_ones)
{
    begin_with_both_tiers();
    drop_last_segment();
    int64_t start = now_ms();
    for (int pass = 0; pass < 2; pass++) { /* the second finds cached chunks */
        for (int64_t offset = 25; offset < 40;) {
            offset = advance(fetch(offset, 500), offset);
            ck_assert_ptr_null(leader(0)->read_ahead.next);
        }
    }
    ck_assert_int_eq(partition_local_start(leader(0)).v, 0);
    ck_assert_int_lt(now_ms() - start, 500); /* no wait for min_bytes */
}

/* Fetches from `n` partitions. Returns the number of records. */
static int replay_round(struct fetch_request_partition *parts, int n)
{
    const struct fetch_response_partition *a = fetch_many(parts, n, 500);
    int records = 0;
    for (int i = 0; i < n; i++) {
        int64_t next = advance(&a[i], parts[i].fetch_offset);
        records += (int)(next - parts[i].fetch_offset);
        parts[i].fetch_offset = next;
    }
    return records;
}

TEST(test_fetch__a_wide_replay_downloads_each_chunk_once, 0,
     sizeof replays / sizeof *replays)
{
    struct fetch_request_partition parts[MANY];
    int consumers = replays[_i].consumers, each = MANY / consumers;
    begin_with_many(parts, RECORDS, RECORD_BYTES);
    add_layer();
    fetch_max_bytes = replays[_i].max_bytes;
    for (int i = 0; i < MANY; i++) {
        parts[i].partition_max_bytes = replays[_i].partition_max_bytes;
    }
    for (int round = 0, left = MANY * RECORDS; left > 0; round++) {
        struct fetch_request_partition *own =
            parts + (size_t)(round % consumers * each);
        if (each > 1 || own->fetch_offset < RECORDS) {
            left -= replay_round(own, each);
        }
        const struct tier_cache *cache = &leader(0)->shard->tier_cache;
        ck_assert_uint_le(cache->bytes, 1400000);
        ck_assert_int_lt(round, 2 * MANY * RECORDS);
        world_run_ms(replays[_i].pause_ms);
    }
    ck_assert_uint_lt(downloaded, MANY * RECORDS * RECORD_BYTES / 10 * 11);
    WORLD_AWAIT(leader(0)->shard->tier_cache.spill == NULL);
}

/* The disk cannot read the chunk (_i = 0), or returns other bytes (1). */
TEST(test_fetch__downloads_a_chunk_again_if_its_copy_is_bad, 0, 2)
{
    begin(SMALL_OBJECTS);
    world_produce(0, 3, 1);
    tier_all();
    spill_first_chunk();
    add_layer();
    if (_i == 0) {
        sim_disk_read_outage(world.brokers[0].node, 0, 1);
    } else {
        leader(0)->tier_reads.blocks->place.crc++;
    }
    ck_assert_int_eq(read_to(1, 3), 3);
    ck_assert_uint_gt(downloaded, 15000);
    ck_assert_ptr_null(leader(0)->shard->tier_cache.spill);
    ck_assert_ptr_null(tier_read_fault(leader(0)));
}

TEST(test_fetch__a_spilled_chunk_hides_no_loss_from_other_readers)
{
    char key[OBJECT_KEY_MAX];
    begin(SMALL_OBJECTS);
    world_produce(0, 3, 1);
    tier_all();
    spill_first_chunk();
    tier_entry_key(partition_tier_list(leader(0))->entries, key);
    sim_bucket_remove(world.bucket, key);
    ck_assert_int_eq(list(0).error_code, KAFKA_KAFKA_STORAGE_ERROR);
    ck_assert_ptr_nonnull(tier_read_fault(leader(0)));
    ck_assert_int_eq(read_to(1, 3), 3);
}

/* The cache must not be what makes the replicas remove their local records. */
TEST(test_fetch__spills_only_to_a_disk_with_space)
{
    struct fetch_request_partition part = at(0, 3);
    uint64_t mib = 800;
    begin(SMALL_OBJECTS);
    world_produce(0, 6, 1);
    tier_all();
    spill_first_chunk();
    const struct partition_shard *shard = leader(0)->shard;
    while (disk_space_allows_cache(shard->options.space)) {
        sim_disk_capacity(world.brokers[0].node, (mib -= 4) << 20);
        world_run_ms(1000);
    }
    ck_assert(!disk_space_is_tight(shard->options.space));
    part.partition_max_bytes = 1;
    ck_assert_int_eq(advance(fetch_many(&part, 1, 0), 3), 4);
    WORLD_AWAIT(shard->tier_cache.bytes == 0);
    ck_assert_uint_eq(HASH_COUNT(leader(0)->tier_reads.blocks), 1);
    while (!disk_space_is_tight(shard->options.space)) {
        sim_disk_capacity(world.brokers[0].node, (mib -= 4) << 20);
        world_run_ms(1000);
    }
    WORLD_AWAIT(shard->tier_cache.spill == NULL);
}

/* The disk runs low at once, and would not without the cache. */
TEST(test_fetch__the_disk_cache_causes_no_purge)
{
    begin(SMALL_OBJECTS);
    world_produce(0, 6, 1);
    tier_all();
    spill_first_chunk();
    struct disk_space *space = leader(0)->shard->options.space;
    uint64_t low = disk_space_writable(space) - 2 * LIMIT_DISK_MARGIN_MAX;
    disk_space_take(space, 0, low + 1);
    ck_assert(disk_space_runs_low(space) && !disk_space_needs_purge(space));
}

/* The partition is listed twice, so its second read need not return a batch. */
TEST(test_fetch__reads_no_spilled_chunk_for_a_batch_that_cannot_fit)
{
    struct fetch_request_partition parts[] = {at(0, 3), at(0, 1)};
    begin(SMALL_OBJECTS);
    world_produce(0, 3, 1);
    tier_all();
    spill_first_chunk();
    world_produce(0, 1, 1);
    parts[1].partition_max_bytes = 100;
    leader(0)->tier_reads.blocks->place.crc++; /* a read would drop it */
    const struct fetch_response_partition *a = fetch_many(parts, 2, 0);
    ck_assert(a[0].records.n > 0 && a[1].records.n <= 0);
    ck_assert_ptr_nonnull(leader(0)->shard->tier_cache.spill);
}

/* In the second run, the first repetition hangs too. */
TEST(test_fetch__an_unanswered_get_is_repeated, 0, 2)
{
    begin(SMALL_OBJECTS);
    world_produce(0, 3, 1);
    tier_all();
    add_layer();
    n_hanging = 1 + _i;
    int64_t start = now_ms();
    ck_assert_int_eq(read_to(0, 3), 3);
    ck_assert_int_lt(now_ms() - start, 1500 + 2000 * _i);
}

TEST(test_fetch__a_slow_store_gets_few_repeated_requests)
{
    begin(SMALL_OBJECTS);
    world_produce(0, 150, 1);
    tier_all();
    add_layer();
    world.bucket->faults.latency_ms = 1500;
    int64_t offset = 0;
    WORLD_AWAIT((offset = read_to(offset, 150)) == 150);
    ck_assert_uint_lt(downloaded, 150 * 5000 / 10 * 12);
}

TEST(test_committed__a_spilled_chunk_keeps_its_aborted_transactions)
{
    begin(SMALL_OBJECTS);
    write_transactions(1);
    tier_all();
    spill_first_chunk();
    world.bucket->faults.fail_percent = 100;
    const struct fetch_response_partition *a = fetch(0, 0);
    ck_assert_int_gt(advance(a, 0), 1);
    ck_assert_int_eq(a->n_aborted_transactions, 1);
    ck_assert_int_eq(a->aborted_transactions->first_offset, 0);
}

/* The object is restored, or its records are deleted. */
TEST(test_fetch__an_archived_object_is_reported_until_it_is_resolved, 0, 2)
{
    char key[OBJECT_KEY_MAX];
    begin(SMALL_OBJECTS);
    world_produce(0, 40, 1);
    tier_all();
    struct tier_entry e = partition_tier_list(leader(0))->entries[1];
    tier_entry_key(&e, key);
    sim_bucket_find(world.bucket, key)->archived = true;
    ck_assert_int_eq(read_to(0, 40), e.base.v);
    world_run_ms(30000);
    const char *failure = tier_read_failure(leader(0));
    ck_assert(failure != NULL && strstr(failure, key) &&
              strstr(failure, "InvalidObjectState"));
    ck_assert_ptr_null(tier_read_fault(leader(0)));
    if (_i == 0) {
        sim_bucket_find(world.bucket, key)->archived = false;
    } else {
        world_delete_records(e.end.v);
    }
    WORLD_AWAIT(tier_read_failure(leader(0)) == NULL);
    ck_assert_int_eq(read_to(list(-2).offset, 40), 40);
}

TEST_CASE("cache", .timeout = 300, .teardown = world_end);

/* The file may hold records that have been deleted meanwhile. */
TEST(test_cache__the_spill_file_is_closed_for_erasure)
{
    begin(SMALL_OBJECTS);
    world_produce(0, 3, 1);
    tier_all();
    spill_first_chunk();
    struct partition_shard *shard = leader(0)->shard;
    shard->options.erase_ms = 60000; /* the client's connection must not idle */
    world_run_ms(2 * shard->options.erase_ms + 5000);
    ck_assert_ptr_null(shard->tier_cache.spill);
    ck_assert_int_eq(read_to(1, 3), 3);
}

/* The second chunk queues for so long that it may evict unread blocks. A local
 * record ends each fetch, so no reader is waiting when the first one arrives.
 */
TEST(test_cache__keeps_a_chunk_until_its_reader_returns)
{
    struct fetch_request_partition parts[] = {at(0, 2), at(0, 0), at(0, 1)};
    begin(SETTINGS "tier.cache.bytes=1048576\n");
    world.value_bytes = 600000;
    world_produce(0, 2, 1);
    tier_all();
    world.value_bytes = 100;
    world_produce(0, 1, 1);
    leader(0)->shard->tier_cache.spill_after_ms = UINT64_MAX;
    world.bucket->faults.latency_ms = 1500;
    int64_t start = now_ms();
    while (advance(&fetch_many(parts, 3, 0)[1], 0) == 0) {
        ck_assert_int_lt(now_ms() - start, 4000); /* a footer and a chunk */
        world_run_ms(200);
    }
}

TEST(test_cache__a_spilled_chunk_is_found_after_a_fold)
{
    begin(SMALL_OBJECTS);
    world_produce(0, 3, 1);
    tier_all();
    spill_first_chunk();
    world_produce(0, 240, 1);
    WORLD_AWAIT(tier_entry_is_page(partition_tier_list(leader(0))->entries));
    WORLD_AWAIT(partition_tiered_end(leader(0)).v == 243);
    add_layer();
    ck_assert_int_eq(advance(fetch(1, 0), 1), 3);
    ck_assert_uint_lt(downloaded, 15000);
}

TEST(test_cache__verify_keeps_spilled_chunks)
{
    begin(SMALL_OBJECTS);
    world_produce(0, 3, 1);
    tier_all();
    spill_first_chunk();
    add_layer();
    ck_assert_int_eq(begin_verify(), -1);
    ck_assert_uint_gt(downloaded, 15000);
    WORLD_AWAIT(leader(0)->shard->tier_cache.bytes == 0);
    downloaded = 0;
    ck_assert_int_eq(read_to(1, 3), 3);
    ck_assert_uint_lt(downloaded, 15000);
}

TEST(test_cache__the_read_ahead_of_verify_is_not_spilled)
{
    begin(SMALL_OBJECTS);
    world_produce(0, 30, 1);
    tier_all();
    world.bucket->faults.latency_ms = 600;
    ck_assert_int_eq(begin_verify(), 3);
    WORLD_AWAIT(leader(0)->shard->tier_cache.bytes == 0);
    ck_assert_ptr_null(leader(0)->shard->tier_cache.spill);
}
