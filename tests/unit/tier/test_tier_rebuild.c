/* Finding objects without their page: the choice among keys, and leaders that
 * rebuild lost pages on three simulated brokers. */
#include <stdio.h>
#include <stdlib.h>

#include "broker/shard/shard.h"
#include "metadata/tier/owner_keys.h"
#include "partition/tier/read/tier_reads.h"
#include "partition/tier/rebuild/tier_chain.h"
#include "partition/tier/tier.h"
#include "schema/fetch.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/share/share_world.h"

#define COUNT_OF(array) ((int)(sizeof(array) / sizeof *(array)))

/* ---- choosing objects ---------------------------------------------------- */
/* A key is "BASE-END@TERM" and a name. An upper-case name is in another folder,
 * and "!" adds a tombstone. Later keys are newer. */
static size_t parse_keys(const char *text, struct tier_candidate *out)
{
    size_t n = 0;
    char copy[128];
    snprintf(copy, sizeof copy, "%s", text);
    for (char *at = copy; *at != '\0'; at += *at == ' ') {
        struct tier_candidate *c = &out[n++];
        *c = (struct tier_candidate){.modified_ms = (int64_t)n};
        c->entry.base.v = strtol(at, &at, 10);
        c->entry.end.v = strtol(at + 1, &at, 10);
        c->entry.term.v = strtoul(at + 1, &at, 10);
        c->entry.nonce = (uint8_t)*at++;
        c->entry.origin.partition = c->entry.nonce < 'a';
        if (*at == '!') {
            out[n] = *c;
            out[n++].is_tombstone = true;
            at++;
        }
    }
    return n;
}

static void expect_names(struct buffer *chain, const char *expected)
{
    const struct tier_candidate *all = (void *)chain->data;
    char names[16] = "";
    for (size_t i = 0; i < chain->size / sizeof *all; i++) {
        names[i] = (char)all[i].entry.nonce;
    }
    ck_assert_str_eq(names, expected);
    buffer_free(chain);
}

/* The page has three objects with the offsets 0 to 29, up to term 5. */
static const struct {
    int64_t start;
    const char *keys, *chosen;
} of_page[] = {
    {0, "0-10@1a 10-20@1b 20-30@5c", "abc"},
    /* Deposed leaders, whose uploads may arrive late. */
    {0, "0-10@1a 10-20@2b 20-30@5c 10-20@1x 10-15@1y 10-30@1z", "abc"},
    {0, "0-10@1a 10-20@2b 20-30@5c 20-30@6x", "abc"},
    /* Failed attempts of the same leader. */
    {0, "0-10@1a 10-20@1x 10-20@1b 20-30@1c", "abc"},
    {0, "0-10@1a 10-20@1b 20-30@1c 10-20@1x!", "abc"},
    /* One object is missing, and a failed attempt at it is not. */
    {0, "0-10@1a 20-30@5c", "ac"},
    {0, "0-10@1a 10-15@5x 20-30@5c", "ac"},
    /* A forced recovery has dropped these, and their successor is missing. */
    {0, "0-10@1x 10-15@1y 20-30@5c", "c"},
    {0, "0-5@1x 10-20@2b 20-30@5c", "bc"},
    {12, "10-15@1x 20-30@5c", "c"},
    {12, "0-10@1a! 10-20@1b 20-30@5c", "bc"},
    /* An earlier generation, whose cluster may have continued. */
    {0, "0-10@7A 10-20@1b 20-30@1c 10-20@7X 20-30@7Y", "Abc"},
    {0, "0-10@7A 10-15@7X 20-30@1c", "c"},
};

TEST_CASE("chain");

TEST(test_chain__of_a_page_has_only_committed_objects, 0, COUNT_OF(of_page))
{
    const struct tier_entry page = {
        .end = {30}, .term = {5}, .page_entries = 3};
    struct tier_candidate all[16];
    struct buffer chain = {0};
    tier_chain_of_page(&page, (kafka_offset){of_page[_i].start}, all,
                       parse_keys(of_page[_i].keys, all), &chain);
    expect_names(&chain, of_page[_i].chosen);
}

/* The snapshot's list ends at offset 10, in term 2. */
static const struct {
    int64_t start;
    const char *keys, *chosen;
} after_list[] = {
    {0, "0-10@1x 10-20@2a 20-30@3b 40-50@3y", "ab"},
    {0, "10-15@3a 15-30@3b 10-20@2x 20-40@2y", "ab"},
    {0, "10-20@2a 20-30@3b 10-25@2x", "ab"},
    /* A leader has uploaded its records again, in other objects. */
    {0, "10-20@2x 20-30@2b 10-25@2a", "ab"},
    {0, "10-20@2x 20-30@2y 10-30@2a", "a"},
    {0, "10-20@2x 20-30@2y 10-35@2a 35-40@3b", "ab"},
    {0, "10-20@2x 5-25@2a", "a"},
    {0, "5-25@2a", "a"},
    {0, "5-25@2X", ""},
    /* A failed attempt has arrived late. */
    {0, "10-20@2b 20-30@2c 10-15@2a", "abc"},
    /* A forced recovery has dropped the records of the earlier term. */
    {0, "10-20@1x 20-30@1y", ""},
    {0, "10-20@4a 10-20@3x 20-30@3y", "a"},
    {0, "5-20@3x", ""},
    {10, "5-20@3a 20-30@3b", "ab"},
    /* The cluster has begun another generation, or has a copy. */
    {0, "10-20@2a 20-30@2B", "aB"},
    {0, "10-20@2a 20-30@2x 20-25@3Y", "a"},
};

TEST(test_chain__after_a_list_follows_one_history, 0, COUNT_OF(after_list))
{
    const struct tier_entry last = {
        .base = {after_list[_i].start}, .end = {10}, .term = {2}};
    struct tier_candidate all[16];
    struct buffer chain = {0};
    tier_chain_after(&last, all, parse_keys(after_list[_i].keys, all), &chain);
    expect_names(&chain, after_list[_i].chosen);
}

TEST(test_chain__must_have_the_size_of_its_page, 0, 3)
{
    const struct tier_entry page = {
        .end = {20}, .bytes = 200, .page_entries = 2};
    struct tier_candidate all[2];
    struct buffer entries = {0};
    size_t n = parse_keys("0-10@0a 10-20@0b", all);
    all[0].entry.footer_size = all[1].entry.footer_size = 50;
    all[0].entry.bytes = 100;
    all[1].entry.bytes = 99 + (uint64_t)_i;
    ck_assert(tier_chain_entries(&page, all, n, &entries) == (_i == 1));
    buffer_free(&entries);
}

TEST_CASE("rebuild", .timeout = 900, .teardown = world_end);

/* ---- the cluster --------------------------------------------------------- */
static struct unit_client *consumer;

static struct partition *leader(void)
{
    return world_replica(world_leader("t", 0), "t", 0);
}

/* Each record gets an object of its own. */
static void upload(int n)
{
    world_produce(0, n, 1);
    WORLD_AWAIT(partition_local_start(leader()).v ==
                    partition_high_watermark(leader()).v &&
                tier_list_foldable(partition_tier_list(leader())) == NULL);
}

static void begin(int n)
{
    world_begin_with_store(
        "tier.url=file:///bucket\ntier.check.interval.ms=500\n"
        "tier.delete.delay.ms=2000\ntier.object.bytes=1024\n"
        "tier.upload.interval.ms=100\nsettle.interval.ms=100\n"
        "log.retention.check.interval.ms=100\nlog.retention.ms=-1\n");
    world.bucket->faults.page_keys = 50;
    world.value_bytes = 2000;
    world_set_topic("t", "local.retention.ms", "1");
    world_set_topic("t", "remote.storage.enable", "true");
    upload(n);
}

/* The log buffer would still serve the records. */
static void restart_all(void)
{
    world_run_ms(1000);
    for (int i = 0; i < WORLD_BROKERS; i++) {
        world_kill(i);
        world_restart(i);
    }
    WORLD_AWAIT(world_leader("t", 0) == 0);
    consumer = &member_new("consumer")->client;
}

/* Returns the offset at which it gets an error, or `end`. */
static int64_t read_to(int64_t offset, int64_t end)
{
    for (; offset < end; offset++) {
        struct fetch_request_partition part = {.fetch_offset = offset,
                                               .partition_max_bytes = 1};
        struct fetch_request_topic t = {
            .topic = WIRE_STR("t"), .partitions = &part, .n_partitions = 1};
        struct fetch_request q = {
            .replica_id = -1, .max_bytes = 1, .topics = &t, .n_topics = 1};
        struct fetch_response a;
        struct batch_header h;
        unit_client_call(consumer, API_FETCH, 6, &q, &a);
        struct wire_records got = a.responses[0].partitions[0].records;
        if (got.n <= 0) {
            break;
        }
        ck_assert(batch_header_read(got.p, (size_t)got.n, &h) == ERR_OK);
        ck_assert_int_eq(h.base_offset.v, offset);
    }
    return offset;
}

/* The object or page with these offsets, or NULL. */
static struct sim_object *stored(int64_t base, int64_t end)
{
    for (size_t i = 0; i < world.bucket->n_objects; i++) {
        struct tier_entry e;
        if (tier_key_parse(world.bucket->objects[i].key, &e) &&
            e.base.v == base && e.end.v == end) {
            return &world.bucket->objects[i];
        }
    }
    return NULL;
}

static struct sim_object lose(int64_t base, int64_t end)
{
    struct sim_object copy = *stored(base, end);
    copy.key = arena_printf(&world.arena, "%s", copy.key);
    copy.data = arena_copy(&world.arena, copy.data, copy.size);
    sim_bucket_remove(world.bucket, copy.key);
    return copy;
}

static int n_keys_with(const char *part)
{
    int n = 0;
    for (size_t i = 0; i < world.bucket->n_objects; i++) {
        n += strstr(world.bucket->objects[i].key, part) != NULL;
    }
    return n;
}

/* The records become readable, and stay so after the sweep has done its work.
 */
static void expect_readable(int64_t start, int64_t end)
{
    int64_t offset = start;
    WORLD_AWAIT((offset = read_to(offset, end)) == end);
    world.bucket->faults = (struct sim_bucket_faults){0};
    WORLD_AWAIT(tier_read_fault(leader()) == NULL);
    WORLD_AWAIT(n_keys_with(".log") == end - start);
    world_run_ms(8000);
    restart_all();
    ck_assert_int_eq(read_to(start, end), end);
}

enum harm { LOW_PAGE_CORRUPT, HIGH_PAGE_MISSING, ALL_PAGES_MISSING, N_HARMS };

TEST(test_rebuild__a_page_of_any_height, 0, N_HARMS)
{
    enum { RECORDS = 260 };
    begin(RECORDS);
    restart_all();
    struct tier_entry before = partition_tier_list(leader())->entries[0];
    if (_i == LOW_PAGE_CORRUPT) {
        stored(32, 48)->data[100] ^= 1;
    } else {
        (void)lose(0, 256);
    }
    for (int64_t at = 0; _i == ALL_PAGES_MISSING && at < 256; at += 16) {
        (void)lose(at, at + 16);
    }
    world.bucket->faults.fail_percent = 10;
    world.bucket->faults.garble_percent = 10;
    expect_readable(0, RECORDS);
    WORLD_AWAIT(n_keys_with(".page") == 17);
    for (int i = 0; i < WORLD_BROKERS; i++) {
        const struct tier_entry *e =
            partition_tier_list(world_replica(i, "t", 0))->entries;
        ck_assert(e->nonce != before.nonce && e->bytes == before.bytes &&
                  e->page_entries == before.page_entries &&
                  e->first_timestamp == before.first_timestamp &&
                  e->max_timestamp == before.max_timestamp &&
                  e->retention_time_ms <= before.retention_time_ms);
    }
}

/* No consumer reads it, so the sweep must notice the loss. */
TEST(test_rebuild__a_page_whose_first_objects_have_expired)
{
    begin(20);
    world_delete_records(5);
    WORLD_AWAIT(n_keys_with(".log") == 15);
    restart_all();
    (void)lose(0, 16);
    WORLD_AWAIT(stored(0, 16) != NULL);
    expect_readable(5, 20);
    world_set_topic("t", "retention.bytes", "20000");
    WORLD_AWAIT(partition_log_start(leader()).v == 10);
}

TEST(test_rebuild__leaves_out_the_upload_of_a_deposed_leader)
{
    char key[OBJECT_KEY_MAX];
    struct tier_entry e;
    begin(20);
    restart_all();
    (void)lose(0, 16);
    const struct sim_object *committed = stored(7, 8);
    uint8_t *other = arena_copy(&world.arena, committed->data, committed->size);
    other[500] ^= 1;
    ck_assert(tier_key_parse(committed->key, &e));
    e.term.v--;
    e.nonce++;
    tier_entry_key(&e, key);
    sim_bucket_put(world.bucket, key, other, committed->size);
    expect_readable(0, 20);
    ck_assert_ptr_null(sim_bucket_find(world.bucket, key));
}

TEST(test_rebuild__keeps_a_gap_for_an_object_that_is_missing_too)
{
    begin(20);
    restart_all();
    (void)lose(0, 16);
    struct sim_object object = lose(7, 8);
    WORLD_AWAIT(read_to(0, 20) == 7);
    ck_assert_int_eq(read_to(8, 20), 20);
    world_run_ms(10000);
    ck_assert_ptr_nonnull(tier_read_fault(leader()));
    sim_bucket_put(world.bucket, object.key, object.data, object.size);
    expect_readable(0, 20);
}

TEST(test_rebuild__a_page_that_begins_in_an_earlier_generation)
{
    char key[OBJECT_KEY_MAX];
    begin(6);
    const struct broker_shard *s = broker_shard(world.brokers[0].broker, 0);
    tier_claim_key(image_tier_generation(s->image), 1, key);
    sim_bucket_put(world.bucket, key, "", 0);
    WORLD_AWAIT(image_tier(s->image)->ownership.n == 2);
    world_run_ms(1000);
    upload(14);
    restart_all();
    (void)lose(0, 16);
    expect_readable(0, 20);
}

TEST(test_rebuild__continues_after_crashes)
{
    begin(20);
    (void)lose(0, 16);
    world.bucket->faults.latency_ms = 150;
    for (uint64_t ms = 0; ms < 1500; ms += 250) {
        restart_all();
        (void)read_to(0, 1);
        world_run_ms(ms);
    }
    expect_readable(0, 20);
    WORLD_AWAIT(n_keys_with(".page") == 1);
}
