/* A client that writes tagged values to topics of its own, and deletes them in
 * every way: by trims, by retention, by newer records of their keys, and with
 * their topic. Each partition stops getting writes at some time during the
 * faults, and may be trimmed after that. The client also changes segment.bytes,
 * so that replicas close their segments at different offsets.
 *
 * It never repeats a write, and ignores errors. The checks learn from the
 * brokers' logs what was committed. */
#include <stdio.h>
#include <string.h>

#include "jepsen/support/random.h"
#include "partition/record/batch.h"
#include "schema/create_topics.h"
#include "schema/delete_records.h"
#include "schema/delete_topics.h"
#include "schema/incremental_alter_configs.h"
#include "schema/produce.h"
#include "tests/sim/whole/background/background.h"

#define REQUEST_MS 5000
#define REQUESTS 600 /* in a seed, on average */
#define IN_FLIGHT_MAX 16
#define PARTITIONS_MAX 4
#define CONFIGS_MAX 2
#define KEYS 6
/* A batch with such a value bypasses the WAL. */
#define LARGE_VALUE_BYTES (600 * VALUE_TAG_BYTES)
#define TEXT_OF(n) #n
#define TEXT(n) TEXT_OF(n)

enum { TRIMMED, EXPIRING, COMPACTED, DELETED, TOPICS };

static const struct topic {
    const char *name;
    int n_partitions;
    const char *configs[CONFIGS_MAX][2];
} topics[TOPICS] = {
    {ERASER_PREFIX "trimmed", PARTITIONS_MAX, {{NULL}}},
    {ERASER_PREFIX "expiring",
     2,
     {{"retention.ms", "1000"}, {"segment.ms", "1"}}},
    {ERASER_PREFIX "compacted",
     2,
     {{"cleanup.policy", "compact"},
      {"max.compaction.lag.ms", TEXT(ERASER_COMPACTION_LAG_MS)}}},
    {ERASER_DELETED, 1, {{NULL}}},
};

struct eraser {
    struct client client;
    struct env_timer timer;
    int n_created;           /* topics */
    struct uuid ids[TOPICS]; /* zero: not known yet */
    /* From then on, a partition gets no writes. */
    uint64_t idle_ns[TOPICS][PARTITIONS_MAX];
    int64_t trimmed[PARTITIONS_MAX]; /* the highest offset requested */
    bool deletion_requested, deleted;
    int in_flight;
};

static void on_response(void *arg, const struct answer *answer)
{
    (void)answer;
    ((struct eraser *)arg)->in_flight--;
}

static void request(struct eraser *e, int broker, int16_t api_key,
                    const void *q, answer_cb cb)
{
    e->in_flight++;
    client_ask(&e->client, broker >= 0 ? broker : client_any_broker(&e->client),
               api_key, q, cb, e);
}

static int leader_of(const struct eraser *e, int topic, int partition)
{
    int leader = -1;
    probe_leader(e->client.world, &e->ids[topic], partition, &leader);
    return leader;
}

/* ---- topics -------------------------------------------------------------- */
static void on_created(void *arg, const struct answer *answer)
{
    struct eraser *e = arg;
    const struct create_topics_response *in = answer->response;
    on_response(e, answer);
    if (answer->fate != FATE_ANSWERED) {
        return;
    }
    int16_t error = in->topics[0].error_code;
    if (error != KAFKA_NONE) {
        sim_fail(e->client.world->sim, "creating %s: %s",
                 topics[e->n_created].name, kafka_error_name(error));
    }
    e->ids[e->n_created++] = in->topics[0].topic_id;
}

static void create_next(struct eraser *e)
{
    const struct topic *topic = &topics[e->n_created];
    struct create_topics_request q;
    struct create_topics_request_config configs[CONFIGS_MAX];
    struct create_topics_request_topic t = {
        .name = wire_str_of(topic->name),
        .num_partitions = topic->n_partitions,
        .replication_factor = 3,
        .configs = configs};
    for (int i = 0; i < CONFIGS_MAX && topic->configs[i][0] != NULL; i++) {
        configs[t.n_configs++] = (struct create_topics_request_config){
            wire_str_of(topic->configs[i][0]),
            wire_str_of(topic->configs[i][1])};
    }
    create_topics_request_init(&q);
    q.topics = &t;
    q.n_topics = 1;
    q.timeout_ms = 2 * REQUEST_MS;
    request(e, -1, API_CREATE_TOPICS, &q, on_created);
}

static void on_deleted(void *arg, const struct answer *answer)
{
    struct eraser *e = arg;
    const struct delete_topics_response *in = answer->response;
    on_response(e, answer);
    e->deleted |= answer->fate == FATE_ANSWERED &&
                  (in->responses[0].error_code == KAFKA_NONE ||
                   in->responses[0].error_code == KAFKA_UNKNOWN_TOPIC_ID);
}

static void delete_topic(struct eraser *e)
{
    struct delete_topics_request q;
    struct delete_topics_request_topic t = {WIRE_NULL_STR, e->ids[DELETED]};
    delete_topics_request_init(&q);
    q.topics = &t;
    q.n_topics = 1;
    q.timeout_ms = REQUEST_MS;
    e->deletion_requested = true;
    request(e, -1, API_DELETE_TOPICS, &q, on_deleted);
}

static void change_segment_bytes(struct eraser *e, int topic)
{
    static const char *const sizes[] = {"32768", "100000", "10000000"};
    struct incremental_alter_configs_request q;
    struct incremental_alter_configs_request_config config = {
        .name = WIRE_STR("segment.bytes"),
        .value = wire_str_of(sizes[prng_below(&e->client.prng, 3)])};
    struct incremental_alter_configs_request_resource resource = {
        .resource_type = 2,
        .resource_name = wire_str_of(topics[topic].name),
        .configs = &config,
        .n_configs = 1};
    incremental_alter_configs_request_init(&q);
    q.resources = &resource;
    q.n_resources = 1;
    request(e, -1, API_INCREMENTAL_ALTER_CONFIGS, &q, on_response);
}

/* ---- records ------------------------------------------------------------- */
static void add_record(struct eraser *e, int topic, struct batch_builder *b,
                       size_t size)
{
    struct prng *rng = &e->client.prng;
    uint8_t value[LARGE_VALUE_BYTES], key = (uint8_t)prng_below(rng, KEYS);
    bool keyed = topic == COMPACTED;
    bool tombstone = keyed && prng_chance(rng, 1, 4);
    if (!tombstone) {
        deleted_values_tag(e->client.world, topics[topic].name, value, size);
    }
    batch_builder_add(b, env_wall_ms(e->client.env), keyed ? &key : NULL,
                      keyed ? 1 : -1, tombstone ? NULL : value,
                      tombstone ? -1 : (int32_t)size, NULL, 0);
}

static void produce(struct eraser *e, int topic, int partition)
{
    struct prng *rng = &e->client.prng;
    struct batch_builder b;
    struct produce_request q;
    struct produce_request_partition part = {.index = partition};
    struct produce_request_topic t = {.topic_id = e->ids[topic],
                                      .partition_data = &part,
                                      .n_partition_data = 1};
    size_t size = 0;
    batch_builder_init(&b, CODEC_NONE);
    b.producer_id = b.producer_epoch = -1;
    b.base_sequence = -1;
    for (uint64_t n = prng_below(rng, 3); n > 0; n--) {
        add_record(e, topic, &b, VALUE_TAG_BYTES);
    }
    add_record(e, topic, &b,
               prng_chance(rng, 1, 2) ? LARGE_VALUE_BYTES : VALUE_TAG_BYTES);
    if (batch_builder_finish(&b, &part.records.p, &size) != ERR_OK) {
        sim_fail(e->client.world->sim, "the eraser cannot build a batch");
    }
    part.records.n = (int32_t)size;
    produce_request_init(&q);
    q.transactional_id = WIRE_NULL_STR;
    q.acks = -1;
    q.timeout_ms = REQUEST_MS;
    q.topic_data = &t;
    q.n_topic_data = 1;
    request(e, leader_of(e, topic, partition), API_PRODUCE, &q, on_response);
    batch_builder_free(&b);
}

/* Mostly a few records, and sometimes all. */
static void trim(struct eraser *e, int partition)
{
    struct prng *rng = &e->client.prng;
    int64_t end = probe_watermark(e->client.world, &e->ids[TRIMMED], partition);
    int64_t *offset = &e->trimmed[partition];
    if (*offset >= end) {
        return;
    }
    *offset += (int64_t)prng_between(rng, 1, (uint64_t)(end - *offset + 3) / 4);
    *offset = prng_chance(rng, 1, 10) ? end : *offset;
    struct delete_records_request q;
    struct delete_records_request_partition p = {.partition_index = partition,
                                                 .offset = *offset};
    struct delete_records_request_topic t = {
        .name = wire_str_of(topics[TRIMMED].name),
        .partitions = &p,
        .n_partitions = 1};
    delete_records_request_init(&q);
    q.topics = &t;
    q.n_topics = 1;
    q.timeout_ms = REQUEST_MS;
    request(e, leader_of(e, TRIMMED, partition), API_DELETE_RECORDS, &q,
            on_response);
}

/* ---- the schedule -------------------------------------------------------- */
static void act(struct eraser *e)
{
    static const int shares[] = {TRIMMED,  TRIMMED,  TRIMMED,   TRIMMED,
                                 EXPIRING, EXPIRING, COMPACTED, DELETED};
    struct prng *rng = &e->client.prng;
    int topic = shares[prng_below(rng, sizeof shares / sizeof *shares)];
    int partition = (int)prng_below(rng, (uint64_t)topics[topic].n_partitions);
    bool idle =
        sim_now_ns(e->client.world->sim) >= e->idle_ns[topic][partition];
    if (topic == TRIMMED && prng_chance(rng, 1, 20)) {
        trim(e, partition);
    } else if (topic == DELETED && idle && !e->deleted) {
        delete_topic(e);
    } else if (!idle && prng_chance(rng, 1, 20)) {
        change_segment_bytes(e, topic);
    } else if (!idle) {
        produce(e, topic, partition);
    }
}

static void tick(struct env_timer *timer)
{
    struct eraser *e = timer->arg;
    const struct world *w = e->client.world;
    uint64_t pause_ms = 100;
    if (w->phase == PHASE_CHAOS) {
        pause_ms = prng_between(&e->client.prng, 1,
                                2 * w->plan.chaos_ns / SIM_MS / REQUESTS);
        if (e->in_flight < IN_FLIGHT_MAX) {
            act(e);
        }
    } else if (e->in_flight == 0 && e->n_created < TOPICS) {
        create_next(e);
    } else if (e->in_flight == 0 && w->phase == PHASE_LIVENESS && !e->deleted) {
        delete_topic(e);
    }
    env_timer_start(timer, pause_ms);
}

static void boot(struct env *env, void *arg)
{
    struct eraser *e = ((struct client *)arg)->actor;
    env_timer_init(env, &e->timer, tick, e);
    env_timer_start(&e->timer, 1);
}

/* ---- for the world ------------------------------------------------------- */
void eraser_add(struct world *w)
{
    static const int16_t newest[] = {API_CREATE_TOPICS, API_DELETE_TOPICS,
                                     API_PRODUCE};
    struct eraser *e = w->eraser = calloc(1, sizeof *e);
    client_add(w, &e->client, "eraser", boot, e);
    e->client.request_ms = 3 * REQUEST_MS;
    for (size_t i = 0; i < sizeof newest / sizeof *newest; i++) {
        e->client.version[newest[i]] = codec_api_find(newest[i])->offer_max;
    }
    uint64_t chaos_ns = w->plan.chaos_ns;
    for (int t = 0; t < TOPICS; t++) {
        for (int i = 0; i < PARTITIONS_MAX; i++) {
            e->idle_ns[t][i] =
                sim_now_ns(w->sim) +
                prng_between(&e->client.prng, chaos_ns / 3, chaos_ns / 4 * 5);
        }
    }
}

bool eraser_ready(void *world)
{
    const struct eraser *e = ((const struct world *)world)->eraser;
    return e == NULL || e->n_created == TOPICS;
}

struct sim_node *eraser_node(const struct eraser *e)
{
    return e->client.node;
}

bool eraser_done(const struct world *w)
{
    const struct eraser *e = w->eraser;
    return e == NULL || (e->deleted && e->in_flight == 0);
}

bool eraser_deletes(const struct world *w, const struct uuid *topic)
{
    const struct eraser *e = w->eraser;
    return e != NULL && e->deletion_requested &&
           uuid_equal(topic, &e->ids[DELETED]);
}

void eraser_draw_partition(struct prng *rng, char topic[16], int32_t *partition)
{
    const struct topic *t =
        &topics[prng_chance(rng, 1, 2) ? TRIMMED : prng_below(rng, DELETED)];
    snprintf(topic, 16, "%s", t->name);
    *partition = (int32_t)prng_below(rng, (uint64_t)t->n_partitions);
}

void eraser_free(struct world *w)
{
    if (w->eraser != NULL) {
        client_drop(&w->eraser->client);
        free(w->eraser);
    }
}
