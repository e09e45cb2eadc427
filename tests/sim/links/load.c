/* What clients do on the primary: produce, commit and abort transactions,
 * delete records and commit group offsets. */
#include <inttypes.h>
#include <stdio.h>

#include "base/codec/be.h"
#include "net/api/api.h"
#include "schema/create_partitions.h"
#include "schema/create_topics.h"
#include "schema/delete_records.h"
#include "schema/end_txn.h"
#include "schema/find_coordinator.h"
#include "schema/incremental_alter_configs.h"
#include "schema/init_producer_id.h"
#include "schema/offset_commit.h"
#include "schema/produce.h"
#include "tests/sim/links/impl.h"

#define TIMEOUT_MS 2000
#define KEYS 12
#define BATCH_RECORDS 5
#define VALUE_BYTES 2500

ERROR_AT(create_topics, topics[0].error_code)
ERROR_AT(create_partitions, results[0].error_code)
ERROR_AT(delete_records, topics[0].partitions[0].error_code)
ERROR_AT(end_txn, error_code)
ERROR_AT(find_coordinator, error_code)
ERROR_AT(incremental_alter_configs, responses[0].error_code)
ERROR_AT(init_producer_id, error_code)
ERROR_AT(offset_commit, topics[0].partitions[0].error_code)
ERROR_AT(produce, responses[0].partition_responses[0].error_code)

/* ---- topics -------------------------------------------------------------- */
static void add_logs(struct linked *w, int topic, int n_partitions)
{
    for (int i = 0; i < n_partitions; i++) {
        struct model_log *log = &w->logs[topic * TOPIC_PARTITIONS + i];
        log->topic = topic;
        log->partition = i;
        log->exists = true;
    }
}

void load_create_topic(struct linked *w, int topic, int n_partitions)
{
    const char *name = topic_name_of(topic);
    struct create_topics_request_config configs[] = {
        {WIRE_STR("segment.bytes"), WIRE_STR("20000")},
        {WIRE_STR("segment.ms"), WIRE_STR("2000")},
        {WIRE_STR("cleanup.policy"), WIRE_STR("compact")},
        {WIRE_STR("min.cleanable.dirty.ratio"), WIRE_STR("0.01")}};
    struct create_topics_request_topic t = {
        .name = wire_str_of(name),
        .num_partitions = n_partitions,
        .replication_factor = REGION_BROKERS,
        .configs = configs,
        .n_configs = topic == COMPACTED_TOPIC ? 4 : 1};
    struct create_topics_request q = {
        .topics = &t, .n_topics = 1, .timeout_ms = TIMEOUT_MS};
    const struct image_topic *found = NULL;
    while (found == NULL) {
        region_call(w->primary,
                    (struct call){API_CREATE_TOPICS, 7, &q, create_topics_error,
                                  KAFKA_TOPIC_ALREADY_EXISTS});
        found = image_topic(region_image(w->primary), name, strlen(name));
    }
    w->primary->topic_ids[topic] = found->id;
    add_logs(w, topic, n_partitions);
}

void load_add_partition(struct linked *w, int topic)
{
    struct create_partitions_request_topic t = {
        .name = wire_str_of(topic_name_of(topic)),
        .count = TOPIC_PARTITIONS,
        .n_assignments = -1};
    struct create_partitions_request q = {
        .topics = &t, .n_topics = 1, .timeout_ms = TIMEOUT_MS};
    region_call(w->primary, (struct call){API_CREATE_PARTITIONS, 3, &q,
                                          create_partitions_error,
                                          KAFKA_INVALID_PARTITIONS});
    add_logs(w, topic, TOPIC_PARTITIONS);
}

void load_set_delete_retention(struct linked *w, const char *ms)
{
    struct incremental_alter_configs_request_config config = {
        .name = WIRE_STR("delete.retention.ms"), .value = wire_str_of(ms)};
    struct incremental_alter_configs_request_resource t = {
        .resource_type = API_RESOURCE_TOPIC,
        .resource_name = wire_str_of(topic_name_of(COMPACTED_TOPIC)),
        .configs = &config,
        .n_configs = 1};
    struct incremental_alter_configs_request q = {.resources = &t,
                                                  .n_resources = 1};
    region_call(w->primary,
                (struct call){API_INCREMENTAL_ALTER_CONFIGS, 1, &q,
                              incremental_alter_configs_error, KAFKA_NONE});
    region_await_metadata(w->primary);
}

/* ---- producers ----------------------------------------------------------- */
static struct wire_str transactional_id(const struct linked *w, int writer)
{
    return writer == 0 ? WIRE_NULL_STR
                       : wire_str_of(w->writers[writer].transactional_id);
}

void load_find_coordinators(struct region *r)
{
    for (int8_t type = 0; type < 2; type++) {
        struct find_coordinator_request q = {.key = WIRE_STR(GROUP),
                                             .key_type = type};
        region_call(r, (struct call){API_FIND_COORDINATOR, 3, &q,
                                     find_coordinator_error, KAFKA_NONE});
    }
}

void load_start_writers(struct linked *w)
{
    for (int i = 0; i < WRITERS; i++) {
        struct writer *writer = &w->writers[i];
        *writer = (struct writer){0};
        snprintf(writer->transactional_id, sizeof writer->transactional_id,
                 "writer-%d", w->round * WRITERS + i);
        struct init_producer_id_request q = {
            .transactional_id = transactional_id(w, i),
            .transaction_timeout_ms = INT32_MAX,
            .producer_id = -1,
            .producer_epoch = -1};
        const struct init_producer_id_response *r = region_call(
            w->primary, (struct call){API_INIT_PRODUCER_ID, 5, &q,
                                      init_producer_id_error, KAFKA_NONE});
        writer->id = r->producer_id;
        writer->epoch = r->producer_epoch;
    }
}

/* Returns the base offset, or -1 if the standby has rejected the batch. */
static int64_t send_batch(struct region *to, const struct model_log *log,
                          int writer, struct batch_builder *builder,
                          uint32_t *crc)
{
    struct linked *w = to->world;
    const uint8_t *batch;
    size_t size;
    ASSERT(batch_builder_finish(builder, &batch, &size) == ERR_OK);
    *crc = batch_crc(batch, size);
    struct produce_request_partition p = {
        .index = log->partition, .records = {.p = batch, .n = (int32_t)size}};
    struct produce_request_topic t = {.topic_id = to->topic_ids[log->topic],
                                      .partition_data = &p,
                                      .n_partition_data = 1};
    struct produce_request q = {.transactional_id = transactional_id(w, writer),
                                .acks = -1,
                                .timeout_ms = TIMEOUT_MS,
                                .topic_data = &t,
                                .n_topic_data = 1};
    const struct produce_response *r = region_call(
        to,
        (struct call){API_PRODUCE, 13, &q, produce_error,
                      to == w->standby ? KAFKA_POLICY_VIOLATION : KAFKA_NONE});
    batch_builder_free(builder);
    return r->responses[0].partition_responses[0].base_offset;
}

static void add_record(struct linked *w, struct model_log *log, int writer,
                       struct batch_builder *builder, int32_t size,
                       const struct cell *given)
{
    uint8_t value[VALUE_BYTES] = {0};
    uint8_t key =
        given != NULL ? (uint8_t)given->key : (uint8_t)prng_below(w->rng, KEYS);
    struct cell cell = {
        .value = ++w->last_value,
        .timestamp = env_wall_ms(sim_env(w->client, 0)),
        .key = key,
        .tombstone =
            given != NULL ? given->tombstone : prng_chance(w->rng, 1, 8),
        .writer = writer,
        .outcome = writer == 0 ? OUTCOME_COMMITTED : OUTCOME_OPEN};
    put_i64(value, cell.value);
    batch_builder_add(builder, cell.timestamp, &key, 1,
                      cell.tombstone ? NULL : value, cell.tombstone ? -1 : size,
                      NULL, 0);
    model_append(w, log, cell);
}

/* Produces one record with the key of `given`, or random records if `given` is
 * NULL. */
static void produce(struct linked *w, struct model_log *log, int writer,
                    const struct cell *given)
{
    struct batch_builder builder;
    int32_t *sequence = &w->writers[writer].sequence[log - w->logs];
    int32_t n =
        given != NULL ? 1 : (int32_t)prng_between(w->rng, 1, BATCH_RECORDS);
    int32_t size = prng_chance(w->rng, 1, 6) ? VALUE_BYTES : 100;
    int64_t expected = log->end;
    batch_builder_init(&builder,
                       prng_chance(w->rng, 1, 4) ? CODEC_LZ4 : CODEC_NONE);
    builder.producer_id = w->writers[writer].id;
    builder.producer_epoch = w->writers[writer].epoch;
    builder.base_sequence = *sequence;
    builder.attributes = writer == 0 ? 0 : BATCH_TRANSACTIONAL;
    for (int i = 0; i < n; i++) {
        add_record(w, log, writer, &builder, size, given);
    }
    int64_t base = send_batch(w->primary, log, writer, &builder,
                              &log->cells[expected].crc);
    EXPECT(w, base == expected,
           "%s-%d: acknowledged at offset %" PRId64 " instead of %" PRId64,
           topic_name_of(log->topic), log->partition, base, expected);
    *sequence += n;
    w->tallies[TALLY_RECORDS] += (uint64_t)n;
}

void load_write(struct linked *w, struct model_log *log, uint8_t key,
                bool tombstone)
{
    produce(w, log, 0, &(struct cell){.key = key, .tombstone = tombstone});
}

void load_expect_rejection(struct linked *w, const struct model_log *log)
{
    struct batch_builder builder;
    uint32_t crc;
    batch_builder_init(&builder, CODEC_NONE);
    batch_builder_add(&builder, -1, "k", 1, NULL, -1, NULL, 0);
    EXPECT(w, send_batch(w->standby, log, 0, &builder, &crc) == -1,
           "a mirror has accepted a client's record");
}

static bool is_in_transaction(const struct writer *writer)
{
    bool any = false;
    for (int i = 0; i < LOGS; i++) {
        any = any || writer->sequence[i] > 0;
    }
    return any;
}

/* Waits for the markers, so that the model knows their offsets. */
static void end_transaction(struct linked *w, int index)
{
    struct writer *writer = &w->writers[index];
    if (index == 0 || !is_in_transaction(writer)) {
        return;
    }
    struct end_txn_request q = {.transactional_id = transactional_id(w, index),
                                .producer_id = writer->id,
                                .producer_epoch = writer->epoch,
                                .committed = prng_chance(w->rng, 2, 3)};
    const struct end_txn_response *r = region_call(
        w->primary,
        (struct call){API_END_TXN, 5, &q, end_txn_error, KAFKA_NONE});
    writer->epoch = r->producer_epoch;
    uint64_t since = sim_now_ns(w->sim);
    for (int i = 0; i < LOGS; i++) {
        if (writer->sequence[i] > 0) {
            writer->sequence[i] = 0;
            model_end_transaction(w, &w->logs[i], index, q.committed);
            while (log_bounds(w->primary, &w->logs[i]).end != w->logs[i].end) {
                keep_waiting(w, since, "a transaction marker");
            }
        }
    }
    w->tallies[TALLY_TRANSACTIONS]++;
}

void load_end_transactions(struct linked *w)
{
    for (int i = 0; i < WRITERS; i++) {
        end_transaction(w, i);
    }
}

/* ---- others -------------------------------------------------------------- */
/* Returns a random offset between `low` and the log end, often the end
 * itself. */
static int64_t draw_offset(struct linked *w, const struct model_log *log,
                           int64_t low)
{
    return prng_chance(w->rng, 1, 4)
               ? log->end
               : (int64_t)prng_between(w->rng, (uint64_t)low,
                                       (uint64_t)log->end);
}

void load_trim(struct region *r, struct model_log *log)
{
    struct linked *w = r->world;
    log->start = draw_offset(w, log, log->start);
    struct delete_records_request_partition p = {
        .partition_index = log->partition, .offset = log->start};
    struct delete_records_request_topic t = {
        .name = wire_str_of(topic_name_of(log->topic)),
        .partitions = &p,
        .n_partitions = 1};
    struct delete_records_request q = {
        .topics = &t, .n_topics = 1, .timeout_ms = TIMEOUT_MS};
    region_call(r, (struct call){API_DELETE_RECORDS, 2, &q,
                                 delete_records_error, KAFKA_NONE});
    w->tallies[TALLY_TRIMS]++;
}

static void commit_offset(struct linked *w, struct model_log *log)
{
    log->group_offset = draw_offset(w, log, log->group_offset);
    struct offset_commit_request_partition p = {
        .partition_index = log->partition,
        .committed_offset = log->group_offset,
        .committed_leader_epoch = -1,
        .committed_metadata = WIRE_STR("")};
    struct offset_commit_request_topic t = {
        .name = wire_str_of(topic_name_of(log->topic)),
        .partitions = &p,
        .n_partitions = 1};
    struct offset_commit_request q = {.group_id = WIRE_STR(GROUP),
                                      .generation_id_or_member_epoch = -1,
                                      .member_id = WIRE_STR(""),
                                      .group_instance_id = WIRE_NULL_STR,
                                      .topics = &t,
                                      .n_topics = 1};
    region_call(w->primary, (struct call){API_OFFSET_COMMIT, 8, &q,
                                          offset_commit_error, KAFKA_NONE});
}

void load_step(struct linked *w)
{
    struct model_log *log = &w->logs[prng_below(w->rng, (uint64_t)LOGS)];
    int writer = (int)prng_below(w->rng, WRITERS);
    uint64_t kind = prng_below(w->rng, 20);
    if (!log->exists) {
        return;
    }
    if (kind < 4) {
        end_transaction(w, writer);
    } else if (kind < 6) {
        commit_offset(w, log);
    } else if (kind < 8 && log->topic != COMPACTED_TOPIC) {
        load_trim(w->primary, log);
    } else {
        produce(w, log, writer, NULL);
    }
}
