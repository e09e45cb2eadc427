/* One seed: write large segments, shrink the disks, make erasure and compaction
 * due, and let a producer use up the space that is the clients'. Then enlarge
 * the disks, and require that the copies are made. */
#include "tests/sim/whole/space/space.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "broker/broker.h"
#include "broker/disk/data_dirs.h"
#include "broker/shard/shard.h"
#include "jepsen/support/random.h"
#include "metadata/image/topic_history.h"
#include "partition/record/batch.h"
#include "schema/create_topics.h"
#include "schema/delete_records.h"
#include "schema/delete_topics.h"
#include "schema/incremental_alter_configs.h"
#include "schema/produce.h"
#include "tests/sim/client/connection.h"
#include "tests/sim/whole/impl.h"

#define MIB ((uint64_t)1 << 20)
#define DISK_BYTES (128 * MIB) /* before it shrinks */
#define RECORD_BYTES (128 << 10)
#define RECORDS_PER_MIB (MIB / RECORD_BYTES)
#define SEGMENT_BYTES (64 * MIB)
#define SEGMENT_MS 30000
#define WAL_BYTES (4 * MIB) /* of a shard */
/* The clients leave this much free. A broker purges at three margins, of 4 MiB
 * on these disks. The rest covers indexes, metadata and the reserve file. */
#define UNUSED_BYTES (20 * MIB)
#define PARTITIONS_MAX 3
#define TIMEOUT_MS 5000
#define RETRY_NS (60 * SIM_S)
#define LOAD_NS (40 * SIM_S)
#define FINISH_NS (60 * SIM_S)
/* This many seeds must have copies that finish, wait, and give way. */
#define SEEDS_FOR_COVERAGE 16

struct outcomes {
    uint64_t finished, waited, gave_way; /* seeds, while the disk was small */
};

struct trial {
    struct world world;
    struct sim_connection connections[BROKERS_MAX];
    struct arena arena;
    int target; /* the broker that gets the next request */

    /* Partitions of "trimmed" and of "keyed". */
    int n_trimmed, n_keyed;
    int64_t records; /* in each of them */
    int64_t trim_before, n_keys;
    uint64_t room;       /* what the producer writes to "other" */
    uint64_t rate;       /* its bytes per second */
    bool waits_for_copy; /* it starts when a copy has begun */
    bool crashes;        /* a broker does so during a copy */

    bool small, restarting;
    uint64_t reserved[BROKERS_MAX]; /* at the last look */
    struct outcomes seen;
};

/* ---- requests ------------------------------------------------------------ */
ERROR_AT(create_topics, topics[0].error_code)
ERROR_AT(delete_topics, responses[0].error_code)
ERROR_AT(delete_records, topics[0].partitions[0].error_code)
ERROR_AT(incremental_alter_configs, responses[0].error_code)
ERROR_AT(produce, responses[0].partition_responses[0].error_code)

/* KAFKA_STORAGE_ERROR is not retriable, so a rejected write fails the seed. */
static void call(struct trial *t, struct call c)
{
    struct sim *sim = t->world.sim;
    uint64_t until_ns = sim_now_ns(sim) + RETRY_NS;
    for (;;) {
        const void *response =
            sim_connection_call(&t->connections[t->target], &c);
        int16_t error =
            response != NULL ? c.error_of(response) : KAFKA_REQUEST_TIMED_OUT;
        if (error == KAFKA_NONE) {
            return;
        }
        if (!call_is_retriable(error) || sim_now_ns(sim) > until_ns) {
            sim_fail(sim,
                     "b%d has space for the clients' data, but %s fails: %s",
                     t->target, codec_api_find(c.api)->name,
                     kafka_error_name(error));
        }
        t->target = (t->target + 1) % t->world.plan.n_brokers;
        sim_run_for(sim, 20 * SIM_MS);
    }
}

static void create_topic(struct trial *t, const char *name, int partitions)
{
    struct create_topics_request_topic topic = {
        .name = wire_str_of(name),
        .num_partitions = partitions,
        .replication_factor = (int16_t)t->world.plan.n_brokers};
    struct create_topics_request q = {
        .topics = &topic, .n_topics = 1, .timeout_ms = TIMEOUT_MS};
    call(t, (struct call){API_CREATE_TOPICS, 5, &q, create_topics_error, 0});
}

static void delete_topic(struct trial *t, const char *name)
{
    struct wire_str topic = wire_str_of(name);
    struct delete_topics_request q = {
        .topic_names = &topic, .n_topic_names = 1, .timeout_ms = TIMEOUT_MS};
    call(t, (struct call){API_DELETE_TOPICS, 3, &q, delete_topics_error, 0});
}

static void produce(struct trial *t, const char *name, int partition,
                    int64_t key)
{
    static const uint8_t value[RECORD_BYTES];
    struct batch_builder builder;
    const uint8_t *batch;
    size_t size;
    batch_builder_init(&builder, CODEC_NONE);
    batch_builder_add(&builder,
                      env_wall_ms(sim_env(t->connections[0].client, 0)), &key,
                      sizeof key, value, sizeof value, NULL, 0);
    ASSERT(batch_builder_finish(&builder, &batch, &size) == ERR_OK);
    struct produce_request_partition p = {
        .index = partition, .records = {.p = batch, .n = (int32_t)size}};
    struct produce_request_topic topic = {
        .name = wire_str_of(name), .partition_data = &p, .n_partition_data = 1};
    struct produce_request q = {.transactional_id = WIRE_NULL_STR,
                                .acks = -1,
                                .timeout_ms = TIMEOUT_MS,
                                .topic_data = &topic,
                                .n_topic_data = 1};
    call(t, (struct call){API_PRODUCE, 9, &q, produce_error, 0});
    batch_builder_free(&builder);
}

static void trim(struct trial *t, int partition)
{
    struct delete_records_request_partition p = {.partition_index = partition,
                                                 .offset = t->trim_before};
    struct delete_records_request_topic topic = {
        .name = WIRE_STR("trimmed"), .partitions = &p, .n_partitions = 1};
    struct delete_records_request q = {
        .topics = &topic, .n_topics = 1, .timeout_ms = TIMEOUT_MS};
    call(t, (struct call){API_DELETE_RECORDS, 2, &q, delete_records_error, 0});
}

static void start_compacting(struct trial *t)
{
    struct incremental_alter_configs_request_config config = {
        WIRE_STR("cleanup.policy"), 0, WIRE_STR("compact")};
    struct incremental_alter_configs_request_resource topic = {
        2, WIRE_STR("keyed"), &config, 1};
    struct incremental_alter_configs_request q = {&topic, 1, false};
    call(t, (struct call){API_INCREMENTAL_ALTER_CONFIGS, 1, &q,
                          incremental_alter_configs_error, 0});
}

/* ---- the disks ----------------------------------------------------------- */
struct file_sum {
    const char *part;
    uint64_t bytes;
};

static void add_file(void *arg, const char *path, uint64_t size)
{
    struct file_sum *sum = arg;
    sum->bytes += strstr(path, sum->part) != NULL ? size : 0;
}

static uint64_t bytes_in(const struct whole_broker *b, const char *part)
{
    struct file_sum sum = {part, 0};
    sim_disk_list(b->node, add_file, &sum);
    return sum.bytes;
}

/* The simulated disk frees a file's space once its removal is durable. */
static void commit_journal(struct env *env, void *arg)
{
    (void)arg;
    (void)!env_fs_sync(env, "/data");
}

static void journal_due(void *arg)
{
    struct world *w = arg;
    for (int i = 0; i < w->plan.n_brokers; i++) {
        if (sim_node_up(w->brokers[i].node)) {
            sim_node_call(w->brokers[i].node, 0, commit_journal, NULL);
        }
    }
    sim_at(w->sim, sim_now_ns(w->sim) + 3 * SIM_S, journal_due, w);
}

/* Whether the broker has only the records that erasure and compaction keep. */
static bool is_clean(const struct trial *t, const struct whole_broker *b)
{
    uint64_t trimmed = (uint64_t)(t->records + 1 - t->trim_before);
    uint64_t keyed = (uint64_t)t->n_keys + 1;
    uint64_t slack =
        4 * RECORD_BYTES; /* for indexes; a job removes 8 or more */
    return bytes_in(b, "/trimmed-") <=
               (uint64_t)t->n_trimmed * trimmed * RECORD_BYTES + slack &&
           bytes_in(b, "/keyed-") <=
               (uint64_t)t->n_keyed * keyed * RECORD_BYTES + slack;
}

static struct disk_copy_stats stats_of(const struct whole_broker *b)
{
    struct disk_copy_stats stats = {0};
    disk_space_add_stats(data_dir(broker_data_dirs(b->broker), 0)->space,
                         &stats);
    return stats;
}

static bool all_finished(void *arg)
{
    struct trial *t = arg;
    for (int i = 0; i < t->world.plan.n_brokers; i++) {
        const struct whole_broker *b = &t->world.brokers[i];
        if (!b->ready || !is_clean(t, b) || stats_of(b).waiting_jobs > 0 ||
            stats_of(b).reserved_bytes > 0) {
            return false;
        }
    }
    return true;
}

/* ---- checks -------------------------------------------------------------- */
static void look_at(struct trial *t, struct whole_broker *b)
{
    struct disk_copy_stats stats = stats_of(b);
    struct disk_space *space = data_dir(broker_data_dirs(b->broker), 0)->space;
    /* With three brokers, another one would take the rejected writes. */
    if (disk_space_level(space) != DISK_ROOM && !t->restarting) {
        sim_fail(t->world.sim,
                 "b%d has space for the clients' data, but rejects writes",
                 b->at);
    }
    t->seen.waited |= stats.waiting_jobs > 0;
    if (stats.reserved_bytes == 0 && stats.waiting_jobs > 0 &&
        t->reserved[b->at] > 0 && t->n_trimmed + t->n_keyed == 1) {
        t->seen.gave_way = 1;
    }
    t->reserved[b->at] = stats.reserved_bytes;
}

static void watch(void *arg)
{
    struct trial *t = arg;
    struct world *w = &t->world;
    for (int i = 0; i < w->plan.n_brokers && t->small; i++) {
        if (w->brokers[i].ready) {
            look_at(t, &w->brokers[i]);
        }
    }
    if (t->small) {
        sim_at(w->sim, sim_now_ns(w->sim) + 10 * SIM_MS, watch, t);
    }
}

static void check_deleted_topic(struct trial *t)
{
    const struct image_topic *const *topics;
    if (image_deleted_topics(probe_image(&t->world), &topics) != 1) {
        sim_fail(t->world.sim,
                 "the disks have space for the clients' data, but a deleted "
                 "topic was purged");
    }
}

static void await(struct trial *t, bool (*condition)(void *), uint64_t ns,
                  const char *what)
{
    uint64_t until_ns = sim_now_ns(t->world.sim) + ns;
    while (!condition(t)) {
        if (sim_now_ns(t->world.sim) > until_ns) {
            sim_fail(t->world.sim, "timed out waiting for %s", what);
        }
        sim_run_for(t->world.sim, 100 * SIM_MS);
    }
}

/* ---- one seed ------------------------------------------------------------ */
static void draw(struct trial *t, uint64_t seed)
{
    struct plan *p = &t->world.plan;
    struct prng *rng = &t->world.prng;
    p->n_brokers = p->n_founders = p->n_first = seed % 6 == 5 ? 3 : 1;
    p->n_shards = (unsigned)prng_between(rng, 1, PARTITIONS_MAX);
    p->memory_max = p->n_shards * 80 * MIB;
    snprintf(p->properties, sizeof p->properties,
             "wal.file.bytes=1048576\nwal.bytes.max=%" PRIu64
             "\nlog.buffer.bytes=8388608\nlog.segment.bytes=%" PRIu64
             "\nlog.roll.ms=%d\nlog.erase.interval.ms=3000\n"
             "log.retention.check.interval.ms=500\n"
             "topic.delete.grace.ms=3600000\n",
             WAL_BYTES, SEGMENT_BYTES, SEGMENT_MS);
    int n = seed % 4 < 2 ? 1 : (int)prng_between(rng, 2, PARTITIONS_MAX);
    t->n_trimmed =
        n == 1 ? seed % 2 == 0 : (int)prng_between(rng, 0, (uint64_t)n);
    t->n_keyed = n - t->n_trimmed;
    uint64_t mib = prng_between(rng, 30, 48) / (n == 1 ? 1 : 2);
    t->records = (int64_t)(mib * RECORDS_PER_MIB);
    /* Most copies are nearly as large as their segments. */
    int64_t removed = prng_chance(rng, 3, 4) ? 8 : t->records - 8;
    t->trim_before = removed;
    t->n_keys = t->records - removed;
    t->room = prng_between(rng, 2, 48) * MIB;
    t->rate = prng_between(rng, 1, 12) * MIB;
    t->waits_for_copy = prng_chance(rng, 2, 3);
    if (seed % 8 < 2) { /* the copy fits, until a fast producer overtakes it */
        t->trim_before = 8;
        t->n_keys = t->records - 8;
        t->room = mib * MIB;
        t->rate = 40 * MIB;
        t->waits_for_copy = true;
    }
    t->crashes = prng_chance(rng, 1, 4);
}

static bool is_ready(void *arg)
{
    return brokers_ready(&((struct trial *)arg)->world);
}

static void start(struct trial *t)
{
    struct world *w = &t->world;
    struct sim_node *client = sim_node_add(w->sim, "client", 1);
    sim_node_start(client, NULL, NULL);
    for (int i = 0; i < w->plan.n_brokers; i++) {
        broker_add(w, i);
        sim_disk_capacity(w->brokers[i].node, DISK_BYTES);
        t->connections[i] =
            (struct sim_connection){.sim = w->sim,
                                    .client = client,
                                    .server = w->brokers[i].node,
                                    .port = 9092,
                                    .client_id = "space",
                                    .arena = &t->arena};
    }
    await(t, is_ready, RETRY_NS, "the brokers");
    journal_due(w);
}

/* Gives each partition one closed segment. */
static void fill(struct trial *t)
{
    create_topic(t, "other", 1);
    create_topic(t, "deleted", 1);
    create_topic(t, "trimmed", PARTITIONS_MAX);
    create_topic(t, "keyed", PARTITIONS_MAX);
    produce(t, "deleted", 0, 0);
    delete_topic(t, "deleted");
    for (int last = 0; last < 2; last++) {
        for (int i = 0; i < t->n_trimmed + t->n_keyed; i++) {
            const char *topic = i < t->n_trimmed ? "trimmed" : "keyed";
            for (int64_t r = 0; r < (last ? 1 : t->records); r++) {
                produce(t, topic, i, r % t->n_keys);
            }
        }
        sim_run_for(t->world.sim, (last ? 5000 : SEGMENT_MS + 1000) * SIM_MS);
    }
}

static void shrink_disks(struct trial *t)
{
    struct world *w = &t->world;
    /* A copy reads 1 MiB at a time, so it takes seconds. */
    uint64_t read_ns = prng_between(&w->prng, 10, 100) * SIM_MS;
    for (int i = 0; i < w->plan.n_brokers; i++) {
        struct whole_broker *b = &w->brokers[i];
        uint64_t used = bytes_in(b, "/") - bytes_in(b, "/wal-");
        uint64_t wals = w->plan.n_shards * WAL_BYTES;
        sim_disk_capacity(b->node, used + wals + UNUSED_BYTES + t->room);
        sim_disk_delay(b->node, false, SIM_DISK_READ, read_ns);
    }
    sim_run_for(w->sim, 2 * SIM_S);
    t->small = true;
    watch(t);
}

static uint64_t copied_files_bytes(const struct whole_broker *b)
{
    return bytes_in(b, "/trimmed-") + bytes_in(b, "/keyed-");
}

/* Runs until the first broker has copied this much, or has stopped copying. */
static void run_until_copied(struct trial *t, uint64_t before, uint64_t bytes)
{
    const struct whole_broker *b = &t->world.brokers[0];
    for (int ms = 0; ms < 8000 && copied_files_bytes(b) < before + bytes;
         ms += 20) {
        sim_run_for(t->world.sim, 20 * SIM_MS);
    }
}

static void crash(struct trial *t)
{
    struct whole_broker *b = &t->world.brokers[0];
    t->restarting = true;
    broker_crash(b, SIM_KILL);
    sim_node_restart(b->node);
    await(t, is_ready, RETRY_NS, "the restart");
    /* Until the unfinished copy's space is free, writes may be rejected. */
    sim_run_for(t->world.sim, 5 * SIM_S);
    t->restarting = false;
}

static void load(struct trial *t)
{
    struct sim *sim = t->world.sim;
    uint64_t before = copied_files_bytes(&t->world.brokers[0]);
    for (int i = 0; i < t->n_trimmed; i++) {
        trim(t, i);
    }
    start_compacting(t);
    if (t->crashes) {
        run_until_copied(t, before, t->room + UNUSED_BYTES / 2);
        crash(t);
    }
    if (t->waits_for_copy) {
        run_until_copied(t, before, 1);
    }
    uint64_t until_ns = sim_now_ns(sim) + LOAD_NS;
    for (uint64_t bytes = 0; bytes < t->room; bytes += RECORD_BYTES) {
        produce(t, "other", 0, 0);
        sim_run_for(sim, SIM_S * RECORD_BYTES / t->rate);
    }
    while (sim_now_ns(sim) < until_ns) {
        sim_run_for(sim, SIM_S);
    }
}

static uint64_t run_seed(uint64_t seed, struct outcomes *totals)
{
    struct trial *t = calloc(1, sizeof *t);
    struct world *w = &t->world;
    w->sim = sim_new(seed);
    prng_seed(&w->prng, prng_next(sim_prng(w->sim)));
    draw(t, seed);
    w->probe = probe_new(w);
    sim_set_verbose(w->sim, getenv("SIM_VERBOSE") != NULL);
    sim_on_event(w->sim, probe_event, w);
    start(t);
    fill(t);
    shrink_disks(t);
    load(t);
    check_deleted_topic(t);
    totals->finished += all_finished(t);
    totals->waited += t->seen.waited;
    totals->gave_way += t->seen.gave_way;
    t->small = false;
    for (int i = 0; i < w->plan.n_brokers; i++) {
        sim_disk_capacity(w->brokers[i].node, 4 * DISK_BYTES);
    }
    await(t, all_finished, FINISH_NS, "erasure and compaction on large disks");
    uint64_t hash = sim_hash(w->sim);
    probe_free(w->probe);
    sim_free(w->sim);
    arena_free(&t->arena);
    free(t);
    return hash;
}

int space_run(uint64_t first_seed, uint64_t count)
{
    struct outcomes totals = {0};
    uint64_t hash = 0;
    for (uint64_t i = 0; i < count; i++) {
        hash ^= run_seed(first_seed + i, &totals);
    }
    printf("%" PRIu64 " seeds, no violation: copies finished in %" PRIu64
           ", waited in %" PRIu64 ", gave way in %" PRIu64 "\nhash %016" PRIx64
           "\n",
           count, totals.finished, totals.waited, totals.gave_way, hash);
    if (count >= SEEDS_FOR_COVERAGE &&
        (totals.finished == 0 || totals.waited == 0 || totals.gave_way == 0)) {
        printf("these seeds do not cover all three outcomes\n");
        return 1;
    }
    return 0;
}
