/* Each partition is a lane with one batch in flight. A round builds the next
 * batch of every lane that needs one, and sends all in one Produce request. */
#include "http/records/produce.h"

#include <stdlib.h>

#include "broker/shard/shard.h"
#include "http/call/call_impl.h"
#include "http/call/controller.h"
#include "http/call/kafka.h"
#include "http/limits.h"
#include "http/records/producers.h"
#include "http/records/topic.h"
#include "metadata/image/config_effective.h"
#include "partition/record/key_hash.h"
#include "partition/record/condition.h"
#include "schema/init_producer_id.h"
#include "schema/produce.h"

#define BATCH_BYTES_MAX (1 << 20)
/* The most bytes that the length and delta fields add to a record, and to a
 * record header. */
#define RECORD_OVERHEAD 36
#define HEADER_OVERHEAD 10
/* The cost of setting up a compressor, expressed in bytes copied. */
#define COMPRESSOR_COST 8192
#define ATTEMPT_MS 5000

struct lane {
    int32_t partition; /* must be first, for rest_partition_order */
    int32_t *sequence;
    struct rest_record **records; /* the records without a result yet */
    int32_t n_left, n_batched;
    int32_t batched_max; /* lowered when a batch was too large, or a condition
                            failed */
    struct buffer batch;
    bool uncertain; /* an earlier attempt may have written the batch */
    const struct produce_response_partition *result;
};

struct producing {
    struct rest_produce *job;
    rest_step done;
    struct arena arena;
    struct arena round; /* the current request and its response */
    const struct metadata_response_topic *topic;
    struct rest_producer *producer;
    bool producer_is_spent;
    struct lane *lanes;
    int32_t n_lanes, keyless_partition;
    size_t batch_max, cost;
    uint64_t deadline_ms;
    unsigned attempts;
    bool names_records; /* the response has record_errors */
    bool has_conditions;
    bool has_unplaced_condition; /* on a record without a key or partition */
};

static void producing_free(void *arg)
{
    struct producing *p = arg;
    for (int32_t i = 0; i < p->n_lanes; i++) {
        buffer_free(&p->lanes[i].batch);
    }
    rest_producer_free(p->producer);
    arena_free(&p->arena);
    arena_free(&p->round);
}

static int64_t ms_left(struct rest_call *call)
{
    const struct call *c = call_of(call);
    return c->home->closing ? 0
                            : (int64_t)c->producing->deadline_ms -
                                  (int64_t)env_now_ms(call->shard->env);
}

static void set_error(struct rest_record *r, int16_t code, const char *message)
{
    r->error = code;
    r->message = message != NULL ? message : rest_reason_of(code);
}

static bool is_conflict(int16_t code, struct wire_str message)
{
    size_t n = sizeof CONDITION_FAILED - 1;
    return code == KAFKA_INVALID_RECORD && message.n >= (int32_t)n &&
           memcmp(message.p, CONDITION_FAILED, n) == 0;
}

bool rest_record_conflicts(const struct rest_record *r)
{
    return is_conflict(r->error, wire_str_of(r->message));
}

static void finish(struct rest_call *call)
{
    struct producing *p = call_of(call)->producing;
    struct rest_produce *job = p->job;
    if (p->producer != NULL && !p->producer_is_spent) {
        rest_producers_put(call_of(call)->home->producers, p->producer);
        p->producer = NULL;
    }
    for (int32_t i = 0; i < job->n_records && job->failed == NULL; i++) {
        job->failed =
            job->records[i].error != KAFKA_NONE ? &job->records[i] : NULL;
    }
    p->done(call);
}

static void fail_topic(struct rest_call *call, int16_t code)
{
    struct rest_produce *job = call_of(call)->producing->job;
    job->topic_failed = true;
    for (int32_t i = 0; i < job->n_records; i++) {
        set_error(&job->records[i], code, NULL);
    }
    finish(call);
}

/* ---- rounds -------------------------------------------------------------- */
static const char *message_of(struct producing *p, int16_t code,
                              struct wire_str detail)
{
    return detail.n > 0 ? arena_printf(&p->arena, "%.*s", detail.n, detail.p)
                        : rest_reason_of(code);
}

static void lane_fail(struct producing *p, struct lane *l, int16_t code,
                      struct wire_str detail)
{
    const char *message = message_of(p, code, detail);
    if (l->uncertain) {
        code = KAFKA_REQUEST_TIMED_OUT;
        message = arena_printf(
            &p->arena, "The record may or may not have been written. %s",
            message);
    }
    p->producer_is_spent |= rest_status_of(code) >= HTTP_INTERNAL_ERROR;
    for (int32_t i = 0; i < l->n_left; i++) {
        if (i < l->n_batched) {
            set_error(l->records[i], code, message);
        } else {
            set_error(l->records[i], KAFKA_OPERATION_NOT_ATTEMPTED, NULL);
        }
    }
    l->n_left = 0;
}

static void lane_advance(struct lane *l)
{
    for (int32_t i = 0; i < l->n_batched; i++) {
        l->records[i]->offset = l->result->base_offset + i;
        if (l->result->log_append_time_ms >= 0) {
            l->records[i]->timestamp = l->result->log_append_time_ms;
        }
    }
    *l->sequence = sequence_add(*l->sequence, l->n_batched);
    l->records += l->n_batched;
    l->n_left -= l->n_batched;
    l->n_batched = 0;
    l->uncertain = false;
}

/* Removes the batch's records that have an error. The rest get a new batch. */
static void lane_drop_rejected(const struct producing *p, struct lane *l)
{
    if (p->job->skips_rejected) {
        int32_t first = l->n_batched;
        for (int32_t i = l->n_batched - 1; i >= 0; i--) {
            if (l->records[i]->error == KAFKA_NONE) {
                l->records[--first] = l->records[i];
            }
        }
        l->records += first;
        l->n_left -= first;
    } else {
        for (int32_t i = 0, n = l->n_left; i < n; i++) {
            if (l->records[i]->error != KAFKA_NONE) {
                l->n_left = i < l->n_left ? i : l->n_left;
            } else if (i > l->n_left) {
                set_error(l->records[i], KAFKA_OPERATION_NOT_ATTEMPTED, NULL);
            }
        }
    }
    l->n_batched = 0;
}

/* Fails the records that record_errors names. The response's error code
 * describes only the first of them, so records that may have another cause are
 * left for the next round. Returns whether any record was failed. */
static bool fail_named_records(struct producing *p, const struct lane *l)
{
    const struct produce_response_partition *result = l->result;
    const char *message =
        message_of(p, result->error_code, result->error_message);
    const struct rest_record *first = NULL;
    for (int32_t i = 0; i < result->n_record_errors; i++) {
        int32_t index = result->record_errors[i].batch_index;
        if (index >= 0 && index < l->n_batched) {
            struct rest_record *r = l->records[index];
            first = first != NULL ? first : r;
            if ((r->key.n < 0) == (first->key.n < 0)) {
                set_error(r, result->error_code, message);
            }
        }
    }
    return first != NULL;
}

/* Narrows a rejected batch's error down to single records, so that the other
 * records can be resent. The batch must be known not to be written. Returns
 * false if the error is not caused by single records. */
static bool lane_isolate_error(struct producing *p, struct lane *l,
                               int16_t code)
{
    bool too_large =
        code == KAFKA_MESSAGE_TOO_LARGE || code == KAFKA_RECORD_LIST_TOO_LARGE;
    bool by_condition = code == KAFKA_INVALID_REQUEST ||
                        is_conflict(code, l->result->error_message);
    bool invalid = by_condition || code == KAFKA_INVALID_RECORD ||
                   code == KAFKA_INVALID_TIMESTAMP;
    if (too_large && l->n_batched > 1) {
        l->batched_max = l->n_batched / 2;
    } else if (too_large) {
        set_error(l->records[0], code,
                  message_of(p, code, l->result->error_message));
        l->batched_max = INT32_MAX;
    } else if (invalid && l->result->n_record_errors == 0) {
        /* The response does not say which record is invalid. Retry if other
         * partitions' errors may have used up the response's limit on record
         * errors. */
        return p->names_records;
    } else if (!invalid || !fail_named_records(p, l)) {
        return false;
    } else if (by_condition) {
        /* The leader may name only one record at a time. Halving the batch
         * keeps the bytes that are resent linear. */
        l->batched_max = (l->n_batched + 1) / 2;
    }
    lane_drop_rejected(p, l);
    return true;
}

/* Handles the Produce result of one partition. Returns true if the batch must
 * be resent after a pause. */
static bool lane_take_result(struct rest_call *call, struct lane *l)
{
    struct producing *p = call_of(call)->producing;
    int16_t code = (int16_t)(l->result != NULL ? l->result->error_code
                                               : KAFKA_REQUEST_TIMED_OUT);
    if (code == KAFKA_NONE) {
        lane_advance(l);
        return false;
    }
    if (l->result != NULL && is_conflict(code, l->result->error_message)) {
        /* The leader looks for a duplicate first, so no earlier attempt was
         * written. One may still arrive, with this sequence number. */
        p->producer_is_spent |= l->uncertain;
        l->uncertain = false;
    }
    if (l->result != NULL && !l->uncertain && lane_isolate_error(p, l, code)) {
        return false;
    }
    /* The batch may be written despite the error, because a leader that steps
     * down also fails the batches that it has appended. */
    l->uncertain |=
        (error_is_retriable(code) && code != KAFKA_NOT_ENOUGH_REPLICAS) ||
        code == KAFKA_UNKNOWN_SERVER_ERROR;
    if (rest_topic_may_recover(call, &p->topic->topic_id, code)) {
        if (ms_left(call) > 0) {
            return true;
        }
        code = rest_as_retriable(code);
    }
    lane_fail(p, l, code,
              l->result != NULL ? l->result->error_message : WIRE_NULL_STR);
    return false;
}

static void begin_round(struct rest_call *call);

static void on_produced(struct rest_call *call, const void *response)
{
    const struct produce_response *r = response;
    struct producing *p = call_of(call)->producing;
    bool retries = false;
    p->names_records = false;
    for (int32_t t = 0; r != NULL && t < r->n_responses; t++) {
        for (int32_t i = 0; i < r->responses[t].n_partition_responses; i++) {
            const struct produce_response_partition *result =
                &r->responses[t].partition_responses[i];
            struct lane *l =
                bsearch(&result->index, p->lanes, (size_t)p->n_lanes, sizeof *l,
                        rest_partition_order);
            if (l != NULL) {
                l->result = result;
                p->names_records |= result->n_record_errors > 0;
            }
        }
    }
    for (int32_t i = 0; i < p->n_lanes; i++) {
        retries |=
            p->lanes[i].n_left > 0 && lane_take_result(call, &p->lanes[i]);
    }
    if (retries) {
        rest_after(call, rest_backoff_ms(p->attempts++), begin_round);
    } else {
        begin_round(call);
    }
}

static void send_round(struct rest_call *call)
{
    struct producing *p = call_of(call)->producing;
    arena_free(&p->round);
    struct produce_request_topic topic = {
        .topic_id = p->topic->topic_id,
        .partition_data = arena_array(&p->round, (size_t)p->n_lanes,
                                      sizeof *topic.partition_data)};
    for (struct lane *l = p->lanes; l < p->lanes + p->n_lanes; l++) {
        l->result = NULL;
        if (l->n_left > 0) {
            topic.partition_data[topic.n_partition_data++] =
                (struct produce_request_partition){
                    .index = l->partition,
                    .records = {.p = l->batch.data,
                                .n = (int32_t)l->batch.size}};
        }
    }
    /* If quota throttling has used up the deadline, the remaining batches still
     * get a full attempt. */
    int64_t left = ms_left(call);
    struct produce_request in = {.transactional_id = WIRE_NULL_STR,
                                 .acks = -1,
                                 .timeout_ms = left > 0 && left < ATTEMPT_MS
                                                   ? (int32_t)left
                                                   : ATTEMPT_MS,
                                 .topic_data = &topic,
                                 .n_topic_data = 1};
    rest_kafka_with(call,
                    &(struct rest_kafka_options){.api_key = API_PRODUCE,
                                                 .version = 13,
                                                 .request = &in,
                                                 .done = on_produced,
                                                 .retry_ms = REST_NO_RETRY,
                                                 .arena = &p->round,
                                                 .optional = true});
}

static size_t size_of(const struct rest_record *r)
{
    int64_t size = (int64_t)RECORD_OVERHEAD + r->key.n + r->value.n;
    for (int32_t i = 0; i < r->n_headers; i++) {
        size += (int64_t)HEADER_OVERHEAD + r->headers[i].key_size +
                r->headers[i].value_size;
    }
    return (size_t)size;
}

static void lane_build(struct producing *p, struct lane *l)
{
    struct batch_builder b;
    const uint8_t *batch;
    size_t size;
    batch_builder_init(&b, p->job->codec);
    b.producer_id = p->producer->id;
    b.producer_epoch = p->producer->epoch;
    b.base_sequence = *l->sequence;
    do {
        const struct rest_record *r = l->records[l->n_batched++];
        batch_builder_add(&b, r->timestamp, r->key.p, r->key.n, r->value.p,
                          r->value.n, r->headers, r->n_headers);
    } while (l->n_batched < l->n_left && l->n_batched < l->batched_max &&
             BATCH_HEADER_SIZE + batch_builder_bytes(&b) +
                     size_of(l->records[l->n_batched]) <=
                 p->batch_max);
    if (batch_builder_finish(&b, &batch, &size) == ERR_OK) {
        buffer_clear(&l->batch);
        buffer_append(&l->batch, batch, size);
    } else {
        lane_fail(p, l, KAFKA_UNKNOWN_SERVER_ERROR,
                  WIRE_STR("The batch could not be compressed. Send the "
                           "records without compression."));
    }
    batch_builder_free(&b);
}

static void build_round(struct rest_call *call)
{
    struct producing *p = call_of(call)->producing;
    for (struct lane *l = p->lanes; l < p->lanes + p->n_lanes; l++) {
        if (l->n_left > 0 && l->n_batched == 0) {
            lane_build(p, l);
        }
    }
}

static void begin_round(struct rest_call *call)
{
    struct producing *p = call_of(call)->producing;
    for (int32_t i = 0; i < p->n_lanes; i++) {
        if (p->lanes[i].n_left > 0) {
            rest_work(call, p->cost, build_round, send_round);
            return;
        }
    }
    finish(call);
}

/* ---- partitioning -------------------------------------------------------- */
/* Picks a random partition, preferably with a leader. All keyless records of a
 * request go there, and so keep their order. */
static int32_t any_partition(const struct metadata_response_topic *t,
                             uint64_t random)
{
    int32_t i = (int32_t)(random % (uint64_t)t->n_partitions);
    for (int32_t n = 0; n < t->n_partitions && t->partitions[i].leader_id < 0;
         n++) {
        i = (i + 1) % t->n_partitions;
    }
    return t->partitions[i].partition_index;
}

static int record_order(const void *a, const void *b)
{
    const struct rest_record *x = *(struct rest_record *const *)a;
    const struct rest_record *y = *(struct rest_record *const *)b;
    return x->partition != y->partition ? x->partition - y->partition
                                        : (x > y) - (x < y);
}

/* Assigns partitions to the records, and lists the placed records in `sorted`,
 * ordered by partition. Returns their number. */
static size_t place_records(struct producing *p, struct rest_record **sorted)
{
    size_t n = 0;
    for (int32_t i = 0; i < p->job->n_records; i++) {
        struct rest_record *r = &p->job->records[i];
        if (r->partition < 0) {
            r->partition = r->key.n < 0
                               ? p->keyless_partition
                               : key_partition(r->key.p, (size_t)r->key.n,
                                               p->topic->n_partitions);
        }
        if (r->partition < p->topic->n_partitions) {
            sorted[n++] = r;
        } else {
            set_error(r, KAFKA_UNKNOWN_TOPIC_OR_PARTITION,
                      "The partition does not exist. Omit it, or use a number "
                      "below the topic's partition count.");
        }
    }
    qsort(sorted, n, sizeof(struct rest_record *), record_order);
    return n;
}

static void make_lanes(struct rest_call *call)
{
    struct producing *p = call_of(call)->producing;
    struct rest_record **sorted = arena_array(
        &p->arena, (size_t)p->job->n_records, sizeof(struct rest_record *));
    size_t n = place_records(p, sorted);
    size_t n_partitions = (size_t)p->topic->n_partitions;
    p->lanes = arena_array(&p->arena, n < n_partitions ? n : n_partitions,
                           sizeof *p->lanes);
    for (size_t i = 0; i < n; i++) {
        int32_t partition = sorted[i]->partition;
        if (i == 0 || partition != sorted[i - 1]->partition) {
            p->lanes[p->n_lanes++] =
                (struct lane){.partition = partition,
                              .sequence = rest_producer_sequence(
                                  p->producer, &p->topic->topic_id, partition),
                              .records = &sorted[i],
                              .batched_max = INT32_MAX};
            p->cost += p->job->codec != CODEC_NONE ? COMPRESSOR_COST : 0;
        }
        p->lanes[p->n_lanes - 1].n_left++;
    }
}

/* ---- the start ----------------------------------------------------------- */
static void find_producer(struct rest_call *call);

static void on_producer_id(struct rest_call *call, const void *response)
{
    const struct init_producer_id_response *r = response;
    struct producing *p = call_of(call)->producing;
    if (r->error_code == KAFKA_NONE) {
        p->producer = rest_producer_new(r->producer_id, r->producer_epoch);
        rest_work(call, p->cost, make_lanes, begin_round);
    } else if (r->error_code == KAFKA_CLUSTER_AUTHORIZATION_FAILED) {
        /* Report a topic authorization error, because InitProducerId is denied
         * only if the user may not write to any topic. */
        fail_topic(call, KAFKA_TOPIC_AUTHORIZATION_FAILED);
    } else if (error_is_retriable(r->error_code) && ms_left(call) > 0) {
        rest_after(call, rest_backoff_ms(p->attempts++), find_producer);
    } else {
        fail_topic(call, r->error_code);
    }
}

static void find_producer(struct rest_call *call)
{
    struct producing *p = call_of(call)->producing;
    struct init_producer_id_request in = {.transactional_id = WIRE_NULL_STR,
                                          .producer_id = -1,
                                          .producer_epoch = -1};
    p->producer = rest_producers_take(call_of(call)->home->producers);
    if (p->producer != NULL) {
        rest_work(call, p->cost, make_lanes, begin_round);
        return;
    }
    rest_kafka_with(
        call, &(struct rest_kafka_options){.api_key = API_INIT_PRODUCER_ID,
                                           .version = 4,
                                           .request = &in,
                                           .done = on_producer_id,
                                           .retry_ms = REST_NO_RETRY,
                                           .arena = &p->round});
}

/* NULL if this broker does not know the topic. */
static const char *topic_setting(const struct broker_shard *s,
                                 const struct uuid *id, const char *key)
{
    const struct image_topic *topic = image_topic_by_id(s->image, id);
    int source;
    return topic == NULL
               ? NULL
               : config_topic_effective(
                     s->image, topic, broker_current_config(s->broker),
                     broker_node(s->broker), config_key_find(CONFIG_TOPIC, key),
                     &source);
}

/* The batch size limit for the topic. Leaves a margin below max.message.bytes,
 * because compression can enlarge a batch. */
static size_t batch_max_of(const struct broker_shard *s, const struct uuid *id)
{
    const char *setting = topic_setting(s, id, "max.message.bytes");
    long long most =
        setting != NULL ? strtoll(setting, NULL, 10) : BATCH_BYTES_MAX;
    return (size_t)(most < BATCH_BYTES_MAX ? most : BATCH_BYTES_MAX) / 8 * 7;
}

static void check_conditions(struct rest_call *call)
{
    const struct producing *p = call_of(call)->producing;
    struct wire_str name = p->job->topic;
    const char *setting =
        topic_setting(call->shard, &p->topic->topic_id, "append.conditions");
    bool enforced = setting != NULL && strcmp(setting, "off") != 0;
    if (!enforced && !call_of(call)->synced) {
        rest_metadata_sync(call, check_conditions);
    } else if (!enforced) {
        rest_fail(call, HTTP_BAD_REQUEST,
                  "Topic %.*s does not check conditions. Set its "
                  "append.conditions to optional or required.",
                  name.n, name.p);
    } else if (p->has_unplaced_condition && p->topic->n_partitions > 1) {
        rest_fail(call, HTTP_BAD_REQUEST,
                  "A record with `if_end` needs a `partition` or a `key`, "
                  "because topic %.*s has several partitions.",
                  name.n, name.p);
    } else {
        find_producer(call);
    }
}

static void on_topic(struct rest_call *call,
                     const struct metadata_response_topic *topic)
{
    struct producing *p = call_of(call)->producing;
    if (topic->error_code != KAFKA_NONE) {
        fail_topic(call, topic->error_code);
        return;
    }
    p->topic = topic;
    p->keyless_partition = any_partition(topic, env_random(call->shard->env));
    p->batch_max = batch_max_of(call->shard, &topic->topic_id);
    (p->has_conditions ? check_conditions : find_producer)(call);
}

void rest_produce_clear(struct rest_call *call)
{
    struct producing *p = call_of(call)->producing;
    if (p != NULL) {
        producing_free(p);
        *p = (struct producing){0};
    }
}

void rest_produce(struct rest_call *call, struct rest_produce *job,
                  rest_step done)
{
    struct producing *p = call_of(call)->producing;
    int64_t now = env_wall_ms(call->shard->env);
    if (p == NULL) {
        p = call_of(call)->producing = REST_NEW(call, struct producing, 1);
        rest_on_free(call, producing_free, p);
    }
    producing_free(p);
    *p = (struct producing){.job = job, .done = done};
    p->deadline_ms = env_now_ms(call->shard->env) +
                     (uint64_t)(job->timeout_ms > 0 ? job->timeout_ms
                                                    : LIMIT_REST_TIMEOUT_MS);
    struct rest_topic_lookup lookup = {
        .name = job->topic, .auto_create = job->auto_create, .done = on_topic};
    job->failed = NULL;
    job->topic_failed = false;
    for (int32_t i = 0; i < job->n_records; i++) {
        struct rest_record *r = &job->records[i];
        r->timestamp = r->timestamp < 0 ? now : r->timestamp;
        r->offset = -1;
        r->error = KAFKA_NONE;
        r->message = NULL;
        p->cost += size_of(r);
        p->has_conditions |= r->conditional;
        p->has_unplaced_condition |=
            r->conditional && r->partition < 0 && r->key.n < 0;
        lookup.partition =
            r->partition > lookup.partition ? r->partition : lookup.partition;
    }
    rest_topic_find(call, &lookup);
}
