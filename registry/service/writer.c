/* Decides the queued writes one at a time, and appends each as one batch that
 * the leader accepts only at the offset at which it was decided. A new schema
 * id is reserved by a batch of its own first.
 *
 * That condition makes a batch safe to send any number of times. The writer
 * therefore repeats it until the follower has passed its offset. The log then
 * holds either this batch there, or another one, and the write is decided
 * again. Compaction or a reload of the topic can hide which of the two it was.
 */
#include <stdio.h>

#include "base/assert.h"
#include "metadata/registry/registry_topic.h"
#include "partition/limits.h"
#include "registry/service/service_impl.h"
#include "registry/store/limits.h"
#include "schema/apis.h"
#include "schema/produce.h"

#define PRODUCE_VERSION 13 /* the first with topic ids */
/* The leader's broker wins every race. So a broker with a queue of writes lets
 * the others go first after this many batches. */
#define STREAK_MAX 8

static bool is_outdated(const struct registry *r)
{
    return r->writer.reloads != r->follower.reloads;
}

static bool is_reserving(const struct registry *r)
{
    return r->writes->decision.reservation.id != 0;
}

static void become_idle(struct writer *w)
{
    /* A worker would still be using the write. */
    ASSERT(w->phase != WRITER_DECIDING);
    w->phase = WRITER_IDLE;
    exchange_cancel(&w->produce);
}

bool writer_abandon(struct registry *r)
{
    if (r->writer.phase == WRITER_DECIDING) {
        return false;
    }
    become_idle(&r->writer);
    return true;
}

/* ---- appending ----------------------------------------------------------- */
static void on_produced(struct registry *r, struct route_response *response)
{
    struct writer *w = &r->writer;
    const struct produce_response *body = response->body;
    int16_t error = KAFKA_UNKNOWN_SERVER_ERROR;
    ASSERT(w->phase == WRITER_APPENDING && r->writes != NULL);
    if (body != NULL && body->n_responses == 1 &&
        body->responses->n_partition_responses == 1) {
        error = body->responses->partition_responses->error_code;
    }
    if (is_outdated(r)) {
        return;
    }
    if (error == KAFKA_NONE) {
        w->outcome = OUTCOME_COMMITTED;
        follower_expect(r, w->offset + 1);
    } else if (error == KAFKA_OFFSET_OUT_OF_RANGE) {
        r->log_end.wanted = true; /* in case the follower's poll is stuck */
        exchange_pause(&w->produce, REGISTRY_RETRY_MS);
    } else if (error == KAFKA_MESSAGE_TOO_LARGE ||
               error == KAFKA_RECORD_LIST_TOO_LARGE ||
               response->status == ERR_TOO_LARGE) {
        become_idle(w);
        pending_fail(r->writes, REGISTRY_TOO_LARGE,
                     "The change needs %d bytes, which exceeds "
                     "max.message.bytes or segment.bytes of the topic '%s', or "
                     "a limit of the broker.",
                     (int)w->batch.n, r->topic_name);
    } else {
        exchange_failed(&w->produce, response, error);
    }
}

static void send_batch(struct registry *r)
{
    struct writer *w = &r->writer;
    struct produce_request_condition condition = {.offset = w->offset,
                                                  .lineage = w->lineage};
    struct produce_request_partition partition = {.records = w->batch,
                                                  .condition = &condition};
    struct produce_request_topic topic = {.topic_id = r->follower.topic,
                                          .partition_data = &partition,
                                          .n_partition_data = 1};
    const struct produce_request request = {.transactional_id = WIRE_NULL_STR,
                                            .acks = -1,
                                            .timeout_ms = REGISTRY_REQUEST_MS,
                                            .topic_data = &topic,
                                            .n_topic_data = 1};
    ASSERT(w->batch.n > 0 && r->writes->decision.n_records > 0);
    r->writes->sent = r->writes->sent || !is_reserving(r);
    exchange_send(&w->produce, API_PRODUCE, PRODUCE_VERSION, &request,
                  REGISTRY_REQUEST_MS);
}

static bool same_bytes(struct wire_bytes a, const uint8_t *p, int32_t n)
{
    return a.n == n && (n <= 0 || memcmp(a.p, p, (size_t)n) == 0);
}

static bool holds_decision(const uint8_t *batch, size_t size,
                           const struct registry_decision *decision)
{
    struct batch_records records;
    struct batch_record record;
    bool same =
        batch_records_open(&records, batch, size, LIMIT_BATCH_PLAIN) == ERR_OK;
    for (int32_t i = 0; same && i < decision->n_records; i++) {
        const struct registry_record *own = &decision->records[i];
        same = batch_records_next(&records, &record) &&
               same_bytes(own->key, record.key, record.key_size) &&
               same_bytes(own->value, record.value, record.value_size);
    }
    batch_records_close(&records);
    return same;
}

void writer_observe(struct registry *r, const uint8_t *batch, size_t size)
{
    struct writer *w = &r->writer;
    struct batch_header header;
    if (w->phase != WRITER_APPENDING || w->outcome != OUTCOME_UNKNOWN ||
        is_outdated(r) || batch_header_read(batch, size, &header) != ERR_OK ||
        batch_size(&header) > size || header.base_offset.v != w->offset) {
        return;
    }
    const struct registry_decision *decision = &r->writes->decision;
    /* The follower reloads instead of passing on a compacted batch. */
    bool is_own = header.record_count == decision->n_records &&
                  holds_decision(batch, batch_size(&header), decision);
    w->outcome = is_own ? OUTCOME_COMMITTED : OUTCOME_CONFLICT;
}

/* Only a registration is safe to decide twice. A repeated delete would report
 * a missing version, or delete the next "latest" one. */
static void conclude_unknown(struct registry *r)
{
    become_idle(&r->writer);
    if (r->writes->sent && r->writes->write->operation != REGISTRY_REGISTER) {
        pending_fail(r->writes, REGISTRY_TIMEOUT,
                     "The broker cannot confirm the change, because the topic "
                     "'%s' was compacted or reloaded meanwhile. Check whether "
                     "the change has taken effect before you repeat it.",
                     r->topic_name);
    }
}

/* The follower has passed the batch's offset, or has dropped its state. */
static void conclude(struct registry *r)
{
    struct writer *w = &r->writer;
    if (is_outdated(r) || w->outcome == OUTCOME_UNKNOWN) {
        conclude_unknown(r);
        return;
    }
    become_idle(w);
    if (w->outcome == OUTCOME_CONFLICT) {
        r->counters.write_conflicts++;
        r->writes->sent = r->writes->sent && is_reserving(r);
        w->streak = 0;
        return;
    }
    r->counters.writes++;
    if (is_reserving(r)) {
        w->streak++;
        r->writes->reserved = r->writes->decision.reservation;
        return;
    }
    pending_finish(r->writes);
    w->streak = r->writes == NULL ? 0 : w->streak + 1;
    if (w->streak >= STREAK_MAX) {
        uint64_t took_ms = env_now_ms(r->shard->env) - w->began_ms;
        w->streak = 0;
        exchange_pause(&w->produce, took_ms < REGISTRY_RETRY_MS
                                        ? (uint32_t)took_ms + 2
                                        : REGISTRY_RETRY_MS);
    }
}

/* ---- creating the topic -------------------------------------------------- */
static void on_created(struct metadata_call *call)
{
    struct registry *r = call->arg;
    ASSERT(r->writer.creating && r->writer.phase == WRITER_IDLE);
    r->writer.creating = false;
    if (r->closing) {
        return;
    }
    if (call->error != KAFKA_NONE && call->sentence[0] != '\0' &&
        r->writes != NULL) {
        pending_fail(r->writes, REGISTRY_STORE_ERROR,
                     "Cannot create the registry's topic '%s': %s",
                     r->topic_name, call->sentence);
    } else if (call->error != KAFKA_NONE) {
        snprintf(r->problem, sizeof r->problem, "there is no controller");
        exchange_pause(&r->writer.produce, REGISTRY_RETRY_MS);
    }
    registry_wake(r);
}

/* A topic that is created before a new cluster's brokers have registered would
 * get too few replicas. */
static bool awaits_brokers(const struct registry *r)
{
    const struct broker *b = r->shard->broker;
    const struct group *group = metadata_group(broker_metadata(b));
    const struct image_broker *const *brokers;
    int n = image_brokers(r->shard->image, &brokers);
    return group != NULL && n < group_n_members(group) &&
           n < broker_config_int(broker_static_config(b),
                                 REGISTRY_REPLICAS_KEY);
}

static void create_topic(struct registry *r)
{
    struct writer *w = &r->writer;
    const struct registry_change change = {REGISTRY_TOPIC_CREATE,
                                           r->topic_name};
    ASSERT(!w->creating);
    if (awaits_brokers(r)) {
        snprintf(r->problem, sizeof r->problem,
                 "not all brokers have registered");
        exchange_pause(&w->produce, REGISTRY_RETRY_MS);
        return;
    }
    w->creating = true;
    w->create = (struct metadata_call){.cb = on_created, .arg = r};
    metadata_change_registry(broker_metadata(r->shard->broker), &change, false,
                             REGISTRY_REQUEST_MS, &w->create);
}

/* ---- deciding ------------------------------------------------------------ */
static void decide(struct env_work *work)
{
    struct pending *p = work->arg;
    struct writer *w = &p->registry->writer;
    arena_free(&p->arena);
    struct registry_write write = *p->write;
    write.reserved = p->reserved;
    write.bytes_max = p->registry->bytes_max;
    write.may_have_0_5 = w->level <= LEVEL_SCHEMAS;
    write.may_have_0_6 = w->level <= LEVEL_TXN_ADDITIONS;
    registry_decide(w->snapshot, w->cache, &w->lineage, &write, &p->arena,
                    &p->decision);
    if (p->decision.n_records > 0 && p->decision.reservation.id != 0) {
        p->decision.records = p->decision.reserving_records;
        p->decision.n_records = p->decision.n_reserving_records;
    }
    registry_state_release(w->snapshot);
    w->snapshot = NULL;
    for (int32_t i = 0; i < p->decision.n_records; i++) {
        const struct registry_record *record = &p->decision.records[i];
        batch_builder_add(&w->builder, w->wall_ms, record->key.p, record->key.n,
                          record->value.p, record->value.n, NULL, 0);
    }
    if (p->decision.n_records > 0) {
        size_t size;
        enum err status = batch_builder_finish(&w->builder, &w->batch.p, &size);
        ASSERT(status == ERR_OK);
        w->batch.n = (int32_t)size;
    }
}

static void reject_unowned(struct registry *r, const struct image_topic *topic)
{
    pending_fail(r->writes, REGISTRY_NOT_PERMITTED,
                 mirror_is_read_only(topic->mirror.state)
                     ? "The registry is read-only, because its topic '%s' is a "
                       "mirror or is being restored. Once the topic is "
                       "writable, run `flotilla schema adopt`."
                     : "The registry is read-only, because it does not own the "
                       "topic '%s'. Stop any other registry that uses the "
                       "topic, then run `flotilla schema adopt`.",
                 r->topic_name);
}

static void act_on_decision(struct registry *r)
{
    const struct image *image = r->shard->image;
    const struct image_topic *topic =
        image_topic_by_id(image, &r->follower.topic);
    if (r->writes->decision.n_records == 0) {
        pending_finish(r->writes);
    } else if (image_level(image) < LEVEL_SCHEMAS) {
        pending_fail(r->writes, REGISTRY_NOT_PERMITTED, REGISTRY_NOT_FINALIZED);
    } else if (topic == NULL) {
        create_topic(r);
    } else if (!image_registry_owns(image, topic)) {
        reject_unowned(r, topic);
    } else if (r->follower.next == r->writer.offset) {
        r->writer.phase = WRITER_APPENDING;
        r->writer.outcome = OUTCOME_UNKNOWN;
    }
}

static void on_decided(struct env_work *work)
{
    struct registry *r = ((struct pending *)work->arg)->registry;
    ASSERT(r->writer.phase == WRITER_DECIDING && work->arg == r->writes);
    ASSERT(r->n_works > 0 && r->writer.snapshot == NULL);
    r->n_works--;
    r->writer.phase = WRITER_IDLE;
    if (!r->closing) {
        follower_check_topic(r);
    }
    if (!r->closing && !is_outdated(r)) {
        act_on_decision(r);
    }
    registry_wake(r);
}

static void begin_decision(struct registry *r)
{
    struct writer *w = &r->writer;
    ASSERT(w->phase == WRITER_IDLE && !w->creating && w->snapshot == NULL);
    if (is_outdated(r)) {
        r->writes->reserved.id = 0;
    }
    w->phase = WRITER_DECIDING;
    w->snapshot = registry_state_retain(r->follower.snapshot);
    w->lineage = r->follower.lineage;
    w->reloads = r->follower.reloads;
    w->offset = r->follower.next;
    w->level = image_level(r->shard->image);
    w->wall_ms = env_wall_ms(r->shard->env);
    if (r->writes->reserved.id == 0) {
        w->began_ms = env_now_ms(r->shard->env);
    }
    w->work =
        (struct env_work){.run = decide, .done = on_decided, .arg = r->writes};
    r->n_works++;
    env_read_submit(r->shard->env, &w->work);
}

void writer_step(struct registry *r)
{
    struct writer *w = &r->writer;
    if (w->phase == WRITER_APPENDING &&
        (is_outdated(r) || r->follower.next > w->offset)) {
        conclude(r);
    }
    if (w->creating || !exchange_is_idle(&w->produce)) {
        return;
    }
    if (w->phase == WRITER_APPENDING && w->outcome == OUTCOME_UNKNOWN) {
        send_batch(r);
    } else if (w->phase == WRITER_IDLE && r->writes != NULL &&
               pending_is_caught_up(r->writes)) {
        begin_decision(r);
    }
}

void writer_init(struct registry *r)
{
    struct writer *w = &r->writer;
    w->cache = registry_cache_new(LIMIT_REGISTRY_CACHE);
    batch_builder_init(&w->builder, CODEC_NONE);
    exchange_init(&w->produce, r, on_produced);
}

void writer_free(struct writer *w)
{
    registry_cache_free(w->cache);
    batch_builder_free(&w->builder);
}
