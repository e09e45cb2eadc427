/* Conditional append in one partition: validation, conflicts, and the key
 * history across leader changes, compaction and its memory limit. */
#include <stdio.h>

#include "base/prng.h"
#include "jepsen/support/random.h"
#include "partition/conditions/key_history.h"
#include "partition/limits.h"
#include "partition/partition_impl.h"
#include "partition/record/condition.h"
#include "partition/record/key_hash.h"
#include "tests/unit/support/partition_world.h"
#include "tests/unit/support/runner/test.h"

#define PARTITION 3 /* of the world */
#define PARTITIONS 4
#define KEYS_MAX 30000
#define END CONDITION_IF_END
#define UNCHANGED CONDITION_IF_UNCHANGED
/* Keys in each map of a history, with the world's memory for reads. */
#define MAP_KEYS 2320

static char keys[KEYS_MAX][12]; /* all belong to PARTITION */
static int64_t next_producer;
static enum batch_codec codec;

static void configure(struct env *env, void *arg)
{
    (void)env, (void)arg;
    partition_configure(w.p, &w.config);
}

static void set_mode(enum append_conditions mode)
{
    w.config.conditions = mode;
    sim_node_call(w.node, 0, configure, NULL);
    run();
}

static void begin(void)
{
    for (int i = 0, n = 0; n < KEYS_MAX; i++) {
        size_t size = (size_t)snprintf(keys[n], sizeof keys[n], "k%d", i);
        n += key_partition(keys[n], size, PARTITIONS) == PARTITION;
    }
    fake_level = LEVEL_NEWEST;
    world_begin(1);
    set_mode(CONDITIONS_OPTIONAL);
}

static void compact_eagerly(void)
{
    w.config.cleanup_compact = true;
    w.config.cleanup_delete = false;
    w.config.segment_bytes = 1000;
    w.config.max_compaction_lag_ms = INT64_MAX;
    set_mode(CONDITIONS_OPTIONAL);
}

static void call_lead(struct env *env, void *arg)
{
    (void)env;
    fake_lead(w.host, arg != NULL);
}

static void call_release(struct env *env, void *arg)
{
    (void)env, (void)arg;
    fake_release(w.host);
}

static void new_term(void)
{
    sim_node_call(w.node, 0, call_lead, &w);
    run();
}

/* ---- writing ------------------------------------------------------------- */
/* Each batch has a producer of its own. */
static struct produced *batch(void)
{
    struct produced *d = calloc(1, sizeof *d);
    batch_builder_init(&d->builder, codec);
    d->builder.producer_id = next_producer++;
    d->builder.producer_epoch = 0;
    d->builder.base_sequence = 0;
    d->req = (struct partition_produce){.acks = -1,
                                        .api_version = 11,
                                        .n_partitions = PARTITIONS,
                                        .cb = produced_cb,
                                        .arg = d};
    return d;
}

static int32_t size_of(const char *text)
{
    return text != NULL ? (int32_t)strlen(text) : -1;
}

static struct record_header header(const char *name, const char *value)
{
    return (struct record_header){(const uint8_t *)name, size_of(name),
                                  (const uint8_t *)value, size_of(value)};
}

/* `name` is a condition header, or NULL. */
static struct produced *add(struct produced *d, int key, const char *value,
                            const char *name, int64_t offset)
{
    char text[24];
    snprintf(text, sizeof text, "%lld", (long long)offset);
    struct record_header h = header(name, text);
    batch_builder_add(&d->builder, 1000, keys[key], size_of(keys[key]), value,
                      size_of(value), &h, name != NULL);
    return d;
}

static struct produced *sealed(struct produced *d)
{
    size_t size;
    ck_assert_int_eq(batch_builder_finish(&d->builder, &d->req.batch, &size),
                     ERR_OK);
    d->req.size = (uint32_t)size;
    return d;
}

static struct produced *one(int key, const char *name, int64_t offset)
{
    return sealed(add(batch(), key, "value", name, offset));
}

static int64_t put(int key, const char *value)
{
    return produce(sealed(add(batch(), key, value, NULL, 0)), KAFKA_NONE);
}

static void put_keys(int first, int n, const char *value)
{
    struct produced *d = batch();
    for (int i = 0; i < n; i++) {
        add(d, first + i, value, NULL, 0);
    }
    produce(sealed(d), KAFKA_NONE);
}

/* "ok", or the message of the error. Frees the batch. */
static const char *outcome(struct produced *d)
{
    for (int i = 0; i < 100 && !d->done; i++) {
        run();
    }
    ck_assert(d->done);
    const char *message = d->req.error == KAFKA_NONE ? "ok"
                          : d->req.message != NULL   ? d->req.message
                                                     : "retriable";
    ck_assert((d->req.error == KAFKA_INVALID_RECORD) ==
              (strstr(message, CONDITION_FAILED) == message));
    batch_free(d);
    return message;
}

static const char *attempt(struct produced *d)
{
    send(d);
    return outcome(d);
}

#define EXPECT(text, part)                                             \
    do {                                                               \
        const char *seen = text;                                       \
        ck_assert_msg(strstr(seen, part) != NULL, "got \"%s\"", seen); \
    } while (0)
#define OK(d) ck_assert_str_eq(attempt(d), "ok")
#define CHANGED "has a record at or after"
#define TOO_OLD "too old"

TEST_CASE("conditions", .timeout = 120, .setup = begin, .teardown = world_end);

/* ---- validation ---------------------------------------------------------- */
static const char *const malformed[] = {
    NULL, "", "-1", "+0", " 0", "0\n", "0x0", "0.0", "9223372036854775808"};

TEST(test_conditions__malformed_offset, 0, sizeof malformed / sizeof *malformed)
{
    const struct record_header h =
        header(_i % 2 ? END : UNCHANGED, malformed[_i]);
    struct produced *d = add(batch(), 0, "first", NULL, 0);
    batch_builder_add(&d->builder, 1000, keys[1], size_of(keys[1]), "", 0, &h,
                      1);
    send(sealed(d));
    ck_assert_int_eq(d->req.error, KAFKA_INVALID_REQUEST);
    ck_assert_int_eq(d->req.verdict.bad_records[0], 1);
    EXPECT(outcome(d), "decimal");
    ck_assert_int_eq(partition_end(w.p).v, 0);
}

static const struct {
    const char *name;
    bool is_rejected;
} names[] = {{"Flotilla-If-End", true},   {"flotilla_if_end", true},
             {" flotilla-if-end ", true}, {"flotilla-if-unchange", true},
             {"flotilla-id", false},      {"flotilla-i", false},
             {"if-end", false},           {"", false}};

TEST(test_conditions__misspelled_name, 0, sizeof names / sizeof *names)
{
    const struct record_header h = header(names[_i].name, "7");
    struct produced *d = batch();
    batch_builder_add(&d->builder, 1000, keys[0], size_of(keys[0]), "", 0, &h,
                      1);
    produce(sealed(d),
            names[_i].is_rejected ? KAFKA_INVALID_REQUEST : KAFKA_NONE);
}

TEST(test_conditions__misuse)
{
    const struct record_header both[] = {header(UNCHANGED, "0"),
                                         header(END, "0")};
    struct produced *d = batch();
    batch_builder_add(&d->builder, 1000, keys[0], size_of(keys[0]), "", 0, both,
                      2);
    EXPECT(attempt(sealed(d)), "more than one");
    d = batch();
    batch_builder_add(&d->builder, 1000, NULL, -1, "", 0, both, 1);
    EXPECT(attempt(sealed(d)), "must have a key");
    d = one(0, UNCHANGED, 0);
    d->req.n_partitions = PARTITION; /* so no key belongs here */
    EXPECT(attempt(d), "murmur2");
    d = add(batch(), 0, "", END, 0);
    d->builder.producer_id = -1;
    EXPECT(attempt(sealed(d)), "idempotent");
    d = one(0, END, 0);
    d->req.acks = 1;
    EXPECT(attempt(d), "acks=all");
    d = add(batch(), 0, "", END, 0);
    d->builder.attributes = BATCH_TRANSACTIONAL;
    EXPECT(attempt(sealed(d)), "transaction");
    d = batch();
    for (int i = 0; i <= LIMIT_CONDITION_RECORDS; i++) {
        add(d, 0, "", i == LIMIT_CONDITION_RECORDS ? END : NULL, i);
    }
    EXPECT(attempt(sealed(d)), "too many records");
    ck_assert_int_eq(partition_end(w.p).v, 0);
}

TEST(test_conditions__modes)
{
    set_mode(CONDITIONS_REQUIRED);
    EXPECT(attempt(one(0, NULL, 0)), "append.conditions=required");
    OK(one(0, UNCHANGED, 0));
    struct produced *own = one(1, END, 77); /* such as a dead letter */
    own->req.n_partitions = 0;
    OK(own);
    EXPECT(attempt(one(1, UNCHANGED, 1)), CHANGED);
    set_mode(CONDITIONS_OFF);
    ck_assert_uint_eq(fetch_read_bytes(&w.shard->fetch), 0);
    OK(one(2, END, -5));
    set_mode(CONDITIONS_OPTIONAL);
    EXPECT(attempt(one(2, UNCHANGED, 2)), CHANGED);
}

/* ---- conflicts ----------------------------------------------------------- */
TEST(test_conditions__one_of_many_wins, 0, 4)
{
    struct produced *racers[50];
    int winners = 0;
    codec = _i < 2 ? CODEC_NONE : CODEC_ZSTD;
    put(0, "first");
    w.host->hold_commit = true;
    for (int i = 0; i < 50; i++) {
        send(racers[i] = one(0, _i % 2 ? END : UNCHANGED, 1));
    }
    run();
    for (int i = 0; i < 50; i++) { /* the winner may still be lost */
        ck_assert(!racers[i]->done);
        ck_assert(partition_produce_is_appended(&racers[i]->req) == (i == 0));
    }
    sim_node_call(w.node, 0, call_release, NULL);
    for (int i = 0; i < 50; i++) {
        winners += strcmp(outcome(racers[i]), "ok") == 0;
    }
    ck_assert_int_eq(winners, 1);
    ck_assert_int_eq(partition_end(w.p).v, 2);
    ck_assert_uint_eq(w.shard->conditions.conflicts, 49);
}

TEST(test_conditions__retry_gets_its_success, 0, 2)
{
    const char *name = _i ? END : UNCHANGED;
    next_producer = 7;
    OK(one(0, name, 0));
    put(0, "later");
    crash(SIM_KILL);
    next_producer = 7;
    ck_assert_int_eq(produce(one(0, name, 0), KAFKA_NONE), 0);
    ck_assert_int_eq(partition_end(w.p).v, 2);
}

TEST(test_conditions__records_of_a_batch_count_in_order)
{
    struct produced *d = add(add(batch(), 0, "", END, 0), 1, "", END, 1);
    OK(sealed(add(d, 0, "", UNCHANGED, 1)));
    d = add(add(batch(), 2, "", NULL, 0), 3, "", UNCHANGED, 3);
    send(sealed(add(d, 2, "", UNCHANGED, 3)));
    run();
    ck_assert_int_eq(d->req.verdict.bad_records[0], 2);
    EXPECT(outcome(d), "same batch");
    EXPECT(attempt(one(2, UNCHANGED, 4)), "beyond the end");
    OK(one(2, UNCHANGED, 0)); /* the rejected batch left nothing */
}

TEST(test_conditions__deposed_leader_reports_no_conflict)
{
    w.host->deposed = true;
    ck_assert_str_eq(attempt(one(0, END, 5)), "retriable");
}

static void call_lose_tail(struct env *env, void *arg)
{
    (void)env, (void)arg;
    fake_lead(w.host, false);
    fake_truncate(w.host, w.p->log.last);
    fake_release(w.host);
}

TEST(test_conditions__lost_winner_causes_no_conflict)
{
    struct produced *winner = one(0, UNCHANGED, 0),
                    *loser = one(0, UNCHANGED, 0);
    w.host->hold_commit = true;
    send(winner);
    send(loser);
    run();
    sim_node_call(w.node, 0, call_lose_tail, NULL);
    ck_assert_str_eq(outcome(winner), "retriable");
    ck_assert_str_eq(outcome(loser), "retriable");
    new_term();
    put(1, "takes the winner's offset");
    OK(one(0, UNCHANGED, 0));
}

/* ---- reading the log ----------------------------------------------------- */
TEST(test_conditions__scan_waits_for_uncommitted_records, 0, 2)
{
    struct produced *first = one(0, NULL, 0), *second = one(0, UNCHANGED, 0);
    struct produced *third = one(1, END, 1);
    w.host->hold_commit = true;
    send(first);
    send(second);
    send(third);
    run();
    ck_assert(conditions_are_scanning(&w.p->conditions));
    ck_assert_int_eq(partition_end(w.p).v, 1);
    sim_node_call(w.node, 0, _i ? call_lose_tail : call_release, NULL);
    ck_assert_str_eq(outcome(first), _i ? "retriable" : "ok");
    EXPECT(outcome(second), _i ? "retriable" : CHANGED);
    ck_assert_str_eq(outcome(third), _i ? "retriable" : "ok");
    run();
    ck_assert(_i == (w.p->conditions.history == NULL));
}

static void call_delete(struct env *env, void *arg)
{
    (void)env, (void)arg;
    partition_delete(w.p);
}

TEST(test_conditions__deleted_during_a_scan)
{
    put(0, "old");
    put(1, "new");
    settle_and_evict();
    struct produced *d = one(0, UNCHANGED, 1);
    send(d);
    ck_assert(conditions_are_scanning(&w.p->conditions));
    ck_assert_int_eq(partition_waits(w.p).wal_space_ms, -1);
    ck_assert(!produce_oldest_wait(w.p, &(enum wait_cause){0}));
    sim_node_call(w.node, 0, call_delete, NULL);
    ck_assert_str_eq(outcome(d), "retriable");
    run();
    ck_assert_int_eq(w.n_closed, 1);
    ck_assert(fetch_shard_is_idle(w.shard));
}

static void compact_all(void)
{
    for (int round = 0; round < 3; round++) {
        for (int i = 0; i < 30; i++) {
            put(99, "fills the segments");
        }
        settle_and_evict();
        sim_run_for(w.sim, 40 * SIM_S);
    }
}

TEST(test_conditions__removed_tombstone_is_no_success)
{
    compact_eagerly();
    put(0, "deleted");
    put(1, "kept");
    put(0, NULL);
    compact_all();
    new_term();
    EXPECT(attempt(one(0, UNCHANGED, 1)), TOO_OLD);
    OK(one(1, UNCHANGED, 2));
    OK(one(2, UNCHANGED, 0));
    OK(one(0, UNCHANGED, partition_end(w.p).v));
}

TEST(test_conditions__scan_is_bounded)
{
    char *value = calloc(1, 1 << 20);
    memset(value, 'v', (1 << 20) - 1);
    codec = CODEC_ZSTD;
    put(0, "old");
    for (size_t i = 0; i <= LIMIT_CONDITION_SCAN_BYTES >> 20; i++) {
        put(1, value);
    }
    EXPECT(attempt(one(0, UNCHANGED, 1)), TOO_OLD);
    struct produced *again = one(0, UNCHANGED, 2);
    send(again);
    ck_assert(!conditions_are_scanning(&w.p->conditions));
    EXPECT(outcome(again), TOO_OLD);
    OK(one(0, UNCHANGED, 50));
    free(value);
}

TEST(test_conditions__oversized_batch_is_read_from_the_log)
{
    OK(one(0, UNCHANGED, 0));
    struct produced *d = batch();
    for (int i = 0; i <= LIMIT_CONDITION_RECORDS; i++) {
        add(d, i == 5 ? 0 : 1, "", NULL, 0);
    }
    OK(sealed(d));
    EXPECT(attempt(one(0, UNCHANGED, 1)), CHANGED);
    OK(one(0, UNCHANGED, 7));
}

/* ---- memory -------------------------------------------------------------- */
TEST(test_conditions__old_keys_are_forgotten, 0, 2)
{
    OK(one(0, UNCHANGED, 0));
    for (int first = 1; first < KEYS_MAX - 1000; first += 1000) {
        put_keys(first, 1000, "");
        ck_assert_uint_le(w.shard->conditions.bytes, 1 << 17);
    }
    int64_t end = partition_end(w.p).v; /* each key's number is its offset */
    if (_i == 1) {
        new_term();
    }
    EXPECT(attempt(one(0, UNCHANGED, 1)), TOO_OLD);
    EXPECT(attempt(one(5, UNCHANGED, 1)), TOO_OLD);
    int64_t since = end - MAP_KEYS / (_i + 1) + 5;
    EXPECT(attempt(one((int)since, UNCHANGED, since)), CHANGED);
    OK(one(0, UNCHANGED, since));
}

TEST(test_key_history__ten_million_keys)
{
    struct key_history h;
    key_history_init(&h, 0, LIMIT_CONDITION_MAP_BYTES);
    for (int64_t key = 1; key <= 10000000; key++) {
        key_history_append(&h, (uint64_t)key);
        if (key % 9973 == 0 && key > 140000) {
            int64_t old = key - 140000; /* it has the offset old - 1 */
            ck_assert_int_eq(key_history_since(&h, (uint64_t)old, old),
                             KEY_IS_UNCHANGED);
            ck_assert_int_eq(key_history_since(&h, (uint64_t)old, old - 1),
                             KEY_IS_CHANGED);
            ck_assert_int_ne(key_history_since(&h, 1, 0), KEY_IS_UNCHANGED);
            ck_assert_uint_le(key_history_bytes(&h),
                              2 * LIMIT_CONDITION_MAP_BYTES);
        }
    }
    key_history_free(&h);
}

/* ---- against a model ----------------------------------------------------- */
/* No stale condition succeeds. Without compaction, every other one does. */
TEST(test_conditions__model, 0, 8)
{
    enum { KEYS = 12 };
    struct prng rng;
    int64_t last[KEYS], end = 0;
    bool compacts = _i % 2 == 1;
    int successes = 0;
    prng_seed(&rng, (uint64_t)_i + 1);
    memset(last, 0xff, sizeof last);
    if (compacts) {
        compact_eagerly();
    }
    for (int step = 0; step < 1000; step++) {
        int key = (int)prng_below(&rng, KEYS), what = (int)prng_below(&rng, 40);
        int64_t since = 1 + (int64_t)prng_below(&rng, (uint64_t)end + 1) /
                                (what % 2 ? 1 : 20);
        since =
            what % 3 == 0 && last[key] >= 0 ? last[key] + 1 : end + 1 - since;
        codec = what % 5 == 0 ? CODEC_LZ4 : CODEC_NONE;
        if (what == 0) {
            crash(SIM_KILL);
        } else if (what < 4) {
            new_term();
        } else if (what < 6) {
            settle_and_evict();
            sim_run_for(w.sim, 40 * SIM_S);
        } else if (what < 12) {
            last[key] = put(key, what < 9 ? NULL : "plain");
            end++;
        } else if (since > 0 || !compacts) {
            const char *got = attempt(one(key, UNCHANGED, since));
            if (!compacts || since == end || strstr(got, TOO_OLD) == NULL) {
                EXPECT(got, last[key] >= since ? CHANGED : "ok");
            }
            if (strcmp(got, "ok") == 0) {
                last[key] = end++;
                successes++;
            }
        }
        ck_assert_int_eq(partition_end(w.p).v, end);
    }
    ck_assert_int_gt(successes, 100);
    ck_assert(compacts == (w.p->segments.compacted.v > 0));
}
