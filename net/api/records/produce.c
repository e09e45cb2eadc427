/* Produce: each partition's batch goes to the shard that owns the partition;
 * the answer leaves when all are decided, in the order of the request. Very
 * many go in pieces, which no later request of the connection passes (walk.h).
 */
#include "base/assert.h"
#include "base/mem.h"
#include "metadata/registry/registry_topic.h"
#include "net/api/api.h"
#include "net/api/compatible_error.h"
#include "net/api/schema_check.h"
#include "net/api/walk.h"
#include "net/front.h"
#include "net/limits.h"
#include "net/usage/request_usage.h"
#include "partition/limits.h"
#include "partition/record/batch.h"
#include "schema/produce.h"

#define AGE_FREE_MS 5000

struct produce_call;

struct produce_part {
    struct shard_task task;
    struct shard_task cancel;
    struct partition_produce produce;
    struct produce_call *call;
    struct partition_id id;
    struct produce_response_partition *out;
    struct schema_rules rules;
    const char *topic;          /* NULL unless a rule applies */
    struct schema_check *check; /* NULL: it goes straight to the partition */
    bool done;                  /* on the owner's shard: decided */
    bool had_more_time;         /* on the owner's shard */
};

struct produce_call {
    struct request *rq;
    struct produce_request in;
    struct produce_response out;
    struct produce_part *parts;
    int n_parts;
    int outstanding; /* tasks under way */
    int32_t n_record_errors;
    struct env_timer timer;
    bool timer_on, had_more_time;
    int n_cancels; /* of `outstanding` */
    bool refused;  /* it is part of a transaction that is not the client's */
    uint64_t deadline_ms;
    uint64_t begun_ns;
    struct usage_traffic written;
    /* where the request is gone through */
    struct api_walk walk;
    int topic_at, part_at;
    const struct image_topic *topic;
    enum kafka_error topic_error;
    struct schema_rules rules;
};

static struct wire_str produce_text(const char *s)
{
    return wire_str_of(s);
}

static void part_error(const struct request *rq,
                       struct produce_response_partition *out,
                       enum kafka_error error, const char *message)
{
    out->error_code = api_compatible_error(rq, error);
    out->base_offset = -1;
    out->log_append_time_ms = -1;
    out->log_start_offset = -1;
    out->error_message = produce_text(message);
}

/* Tells the client who leads instead, so that it need not ask (KIP-951). */
static void hint_leader(struct produce_call *call, struct produce_part *part)
{
    struct api_leader to;
    if (!api_leader_hint(call->rq, &part->id, &to)) {
        return;
    }
    part->out->current_leader.leader_id = to.node;
    part->out->current_leader.leader_epoch = to.epoch;
    struct produce_response *out = &call->out;
    for (int i = 0; i < out->n_node_endpoints; i++) {
        if (out->node_endpoints[i].node_id == to.node) {
            return;
        }
    }
    if (out->node_endpoints == NULL) {
        out->node_endpoints = api_alloc(call->rq, (size_t)call->n_parts,
                                        sizeof *out->node_endpoints);
    }
    struct api_address address = api_address_of(call->rq, to.broker);
    out->node_endpoints[out->n_node_endpoints++] =
        (struct produce_response_node_endpoint){
            .node_id = to.node,
            .host = address.host,
            .port = address.port,
            .rack = api_copy(call->rq, to.broker->rack),
        };
}

static const char *record_message(const struct produce_part *part, int32_t i)
{
    const struct schema_check *check = part->check;
    return check != NULL && check->verdict.error != KAFKA_NONE &&
                   i >= check->verdict.n_described
               ? "The record has no schema id that is registered for the topic"
               : part->produce.message;
}

/* Names every record that was refused: a client fails these for what they are
 * and the others of the batch only for being with them. */
static void name_bad_records(struct produce_part *part)
{
    const struct partition_produce *p = &part->produce;
    struct produce_response_partition *out = part->out;
    struct request *rq = part->call->rq;
    int32_t n = p->verdict.n_bad_records;
    int32_t left = LIMIT_RECORD_ERRORS - part->call->n_record_errors;
    n = n < left ? n : left;
    part->call->n_record_errors += n;
    out->record_errors = api_alloc(rq, (size_t)n, sizeof *out->record_errors);
    out->n_record_errors = n;
    for (int32_t i = 0; i < n; i++) {
        out->record_errors[i].batch_index = p->verdict.bad_records[i];
        out->record_errors[i].batch_index_error_message =
            produce_text(record_message(part, i));
    }
}

static void part_answer(struct produce_part *part)
{
    struct partition_produce *p = &part->produce;
    struct produce_response_partition *out = part->out;
    ASSERT(part->done);
    if (p->error != KAFKA_NONE) {
        if (part->check != NULL && p->message == part->check->verdict.message) {
            p->message = arena_strdup(&part->call->rq->arena, p->message);
        }
        part_error(part->call->rq, out, p->error, p->message);
        if (p->error == p->verdict.error) {
            name_bad_records(part);
        }
        mem_free(p->verdict.bad_records);
        if (p->error == KAFKA_NOT_LEADER_OR_FOLLOWER) {
            hint_leader(part->call, part);
        }
        return;
    }
    part->call->written.bytes_in += p->size;
    part->call->written.records_in += p->verdict.header.record_count;
    out->base_offset = p->base_offset.v;
    out->log_append_time_ms = p->log_append_time_ms;
    out->log_start_offset = p->log_start.v;
}

/* The parts of a topic follow each other. A rejected batch counts as a use. */
static void count_topics(const struct produce_call *call)
{
    struct topic_clients *table = request_topic_clients(call->rq);
    const int acks = call->in.acks == 0   ? CLIENT_ACKS_0
                     : call->in.acks == 1 ? CLIENT_ACKS_1
                                          : 0;
    struct client_use use = {.flags = CLIENT_SAME_FLAGS};
    for (int i = 0; i < call->n_parts; i++) {
        const struct produce_part *part = &call->parts[i];
        const struct batch_header *header = &part->produce.verdict.header;
        if (part->produce.error == KAFKA_NONE) {
            use.bytes += part->produce.size;
            use.records += header->record_count;
            use.flags =
                acks | (header->producer_id < 0 ? CLIENT_NOT_IDEMPOTENT : 0);
        }
        if (i + 1 == call->n_parts ||
            !uuid_equal(&part->id.topic, &part[1].id.topic)) {
            topic_clients_add(table, &part->id.topic, ROLE_WRITES, use);
            use = (struct client_use){.flags = CLIENT_SAME_FLAGS};
        }
    }
}

static void call_finish(struct api_walk *walk)
{
    struct request *rq = walk->rq;
    struct produce_call *call = rq->handler_data;
    ASSERT(call->outstanding == 0 && rq->n_tasks == 0);
    for (int i = 0; i < call->n_parts; i++) {
        part_answer(&call->parts[i]);
        mem_free(call->parts[i].check);
    }
    request_count_traffic(rq, call->written);
    count_topics(call);
    usage_add_produce_latency(request_usage(rq),
                              env_now_ns(rq->env) - call->begun_ns);
    if (call->in.acks != 0) {
        request_respond(rq, &produce_response_message, &call->out);
        return;
    }
    for (int t = 0; t < call->out.n_responses; t++) {
        const struct produce_response_topic *topic = &call->out.responses[t];
        for (int p = 0; p < topic->n_partition_responses; p++) {
            if (topic->partition_responses[p].error_code != 0) {
                request_close(rq, "a produce request with acks=0 failed");
                return;
            }
        }
    }
    request_no_response(rq);
}

static void task_ended(struct shard_task *task)
{
    struct produce_part *part = task->arg;
    struct produce_call *call = part->call;
    ASSERT(task == &part->cancel || part->done);
    ASSERT(call->outstanding > 0);
    if (--call->outstanding > 0) {
        return;
    }
    if (call->timer_on) {
        env_timer_stop(&call->timer);
    }
    api_walk_finish(&call->walk, call->n_parts, call_finish);
}

static void part_decided(struct partition_produce *produce)
{
    struct produce_part *part = produce->arg;
    ASSERT(!part->done); /* a cancelled one is not decided afterwards */
    part->done = true;
    shard_task_end(&part->task);
}

/* After validation is switched off, a batch must not pass those that wait. */
static bool needs_check(const struct produce_part *part,
                        const struct broker_shard *owner)
{
    const struct schema_checker *checker = owner->clients->schema_checker;
    return schema_rules_apply(part->rules) ||
           (checker != NULL && checker->holds(checker, &part->id));
}

static void part_start(struct shard_task *task)
{
    struct produce_part *part = task->arg;
    struct partition *p = shard_find_partition(task->to, &part->id);
    if (p == NULL) {
        part->produce.error = shard_absent_error(task->to, &part->id);
        part->done = true;
        shard_task_end(task);
        return;
    }
    if (!needs_check(part, task->to)) {
        partition_produce(p, &part->produce);
        return;
    }
    part->check = mem_alloc(sizeof *part->check);
    *part->check = (struct schema_check){.shard = task->to,
                                         .id = part->id,
                                         .topic = part->topic,
                                         .rules = part->rules,
                                         .produce = &part->produce};
    schema_check_produce(p, part->check);
}

/* A batch that had to queue may have been appended just now. It gets more time,
 * because the client would send it again. Kafka also counts from the append. */
static void part_time_out(struct produce_part *part)
{
    struct partition_produce *produce = &part->produce;
    bool is_appended = partition_produce_is_appended(produce);
    bool has_queued = produce->keeps || part->call->rq->age_ms > AGE_FREE_MS;
    if ((is_appended && has_queued && !part->had_more_time) ||
        !partition_produce_cancel(produce)) {
        part->had_more_time = true;
        return;
    }
    part->done = true;
    produce->error = KAFKA_REQUEST_TIMED_OUT;
    produce->message = is_appended
                           ? "The record batch was not committed within the "
                             "request timeout; it may still be committed"
                           : "The request timed out before the record batch "
                             "could be appended; the batch was not written";
    shard_task_end(&part->task);
}

static void part_cancel(struct shard_task *task)
{
    struct produce_part *part = task->arg;
    if (part->check != NULL && part->check->waiting) {
        part->check->given_up = true;
    } else if (!part->done) {
        part_time_out(part);
    }
    shard_task_end(task);
}

static void cancel_ended(struct shard_task *task)
{
    struct produce_call *call = ((struct produce_part *)task->arg)->call;
    if (--call->n_cancels == 0 && !call->had_more_time) {
        call->had_more_time = true;
        env_timer_start(&call->timer, api_timeout_ms(call->in.timeout_ms) / 2);
    }
    task_ended(task);
}

static void call_timed_out(struct env_timer *timer)
{
    struct produce_call *call = timer->arg;
    ASSERT(call->outstanding > 0 &&
           (unsigned)call->outstanding == call->rq->n_tasks);
    call->outstanding += call->n_parts;
    call->n_cancels = call->n_parts;
    for (int i = 0; i < call->n_parts; i++) {
        struct produce_part *part = &call->parts[i];
        part->cancel = (struct shard_task){
            .start = part_cancel, .finish = cancel_ended, .arg = part};
        request_task_begin(call->rq, &part->cancel,
                           shard_owner(call->rq->shard, &part->id));
    }
}

/* The schema registry's topic takes only the registry's conditional batches,
 * and no other topic takes those. A client's condition counts for nothing. */
static enum kafka_error check_registry(
    const struct produce_call *call, const struct produce_request_partition *in,
    const char **message)
{
    const struct image *image = call->rq->shard->image;
    const struct registry_ownership registry = image_registry(image);
    bool owned = image_registry_owns(image, call->topic);
    if (call->rq->client->internal && in->condition != NULL) {
        return owned && uuid_equal(&in->condition->lineage, &registry.lineage)
                   ? KAFKA_NONE
                   : KAFKA_NOT_LEADER_OR_FOLLOWER;
    }
    *message = owned ? REGISTRY_OWNS_TOPIC : NULL;
    return owned ? KAFKA_INVALID_TOPIC_EXCEPTION : KAFKA_NONE;
}

/* Checks what needs no partition; begins the part or fills the answer. */
static void part_begin(struct produce_call *call,
                       const struct produce_request_partition *in,
                       struct produce_response_partition *out)
{
    struct request *rq = call->rq;
    const struct image_topic *topic = call->topic;
    enum kafka_error error = call->topic_error;
    out->index = in->index;
    out->log_append_time_ms = -1;
    out->log_start_offset = -1;
    out->error_message = WIRE_NULL_STR;
    out->current_leader.leader_id = -1;
    out->current_leader.leader_epoch = -1;
    const char *message = NULL;
    if (call->refused) {
        error = KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    } else if (error == KAFKA_NONE &&
               (in->index < 0 || in->index >= topic->n_partitions)) {
        error = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    } else if (call->in.acks < -1 || call->in.acks > 1) {
        error = KAFKA_INVALID_REQUIRED_ACKS;
    } else if (error == KAFKA_NONE && topic->internal &&
               !wire_str_is(rq->client_id, "__admin_client")) {
        error = KAFKA_INVALID_TOPIC_EXCEPTION;
        message = "Clients cannot produce to an internal topic";
    } else if (error == KAFKA_NONE && in->records.n <= 0) {
        error = KAFKA_INVALID_RECORD;
        message = "The request contains no record batch for this partition";
    } else if (error == KAFKA_NONE) {
        error = check_registry(call, in, &message);
    }
    if (error != KAFKA_NONE) {
        part_error(call->rq, out, error, message);
        return;
    }
    struct produce_part *part = &call->parts[call->n_parts++];
    memset(part, 0, sizeof *part);
    part->call = call;
    part->out = out;
    part->id =
        (struct partition_id){.topic = topic->id, .partition = in->index};
    part->produce = (struct partition_produce){
        .batch = in->records.p,
        .size = (uint32_t)in->records.n,
        .acks = call->in.acks,
        .is_light = rq->is_light,
        .api_version = rq->api_version,
        .transactional_id = call->in.transactional_id.p,
        .transactional_id_size = call->in.transactional_id.n > 0
                                     ? (uint32_t)call->in.transactional_id.n
                                     : 0,
        .expected_offset = rq->client->internal && in->condition != NULL
                               ? &in->condition->offset
                               : NULL,
        /* A producer with acks=0 may disconnect as soon as it has sent. */
        .gone = call->in.acks != 0 ? &rq->client_gone : NULL,
        .cb = part_decided,
        .arg = part,
        .base_offset = {-1},
        .log_append_time_ms = -1,
        .log_start = {-1},
    };
    /* The registry's own batches have no schema, and no condition headers. */
    if (part->produce.expected_offset == NULL) {
        part->produce.n_partitions = topic->n_partitions;
    }
    if (schema_rules_apply(call->rules) &&
        part->produce.expected_offset == NULL) {
        part->rules = call->rules;
        part->topic = arena_strdup(&rq->arena, topic->name);
    }
    part->task = (struct shard_task){
        .start = part_start, .finish = task_ended, .arg = part};
    call->outstanding++;
    request_task_begin(rq, &part->task, shard_owner(rq->shard, &part->id));
}

static bool is_transactional(const struct produce_request *in)
{
    const size_t at = BATCH_CRC_FROM + 1; /* lower byte of the attributes */
    for (int t = 0; t < in->n_topic_data; t++) {
        for (int p = 0; p < in->topic_data[t].n_partition_data; p++) {
            const struct wire_records *records =
                &in->topic_data[t].partition_data[p].records;
            if (records->n > (int32_t)at &&
                (records->p[at] & BATCH_TRANSACTIONAL) != 0) {
                return true;
            }
        }
    }
    return false;
}

static void call_prepare(struct produce_call *call)
{
    struct request *rq = call->rq;
    const struct produce_request *in = &call->in;
    struct produce_response *out = &call->out;
    size_t n = 0;
    call->refused = is_transactional(in) &&
                    (in->transactional_id.n < 0 ||
                     access_transactional_id(
                         rq, ACCESS_WRITE, in->transactional_id) != KAFKA_NONE);
    for (int t = 0; t < in->n_topic_data; t++) {
        n += (size_t)in->topic_data[t].n_partition_data;
    }
    /* not zeroed at once: it may be megabytes */
    call->parts = arena_alloc(&rq->arena, n * sizeof *call->parts);
    out->responses =
        api_alloc(rq, (size_t)in->n_topic_data, sizeof *out->responses);
    out->n_responses = in->n_topic_data;
    for (int t = 0; t < in->n_topic_data; t++) {
        const struct produce_request_topic *ti = &in->topic_data[t];
        struct produce_response_topic *to = &out->responses[t];
        to->name = ti->name;
        to->topic_id = ti->topic_id;
        to->partition_responses = api_alloc(rq, (size_t)ti->n_partition_data,
                                            sizeof *to->partition_responses);
        to->n_partition_responses = ti->n_partition_data;
    }
}

static void topic_find(struct produce_call *call,
                       const struct produce_request_topic *in)
{
    struct request *rq = call->rq;
    call->topic = NULL;
    call->topic_error =
        access_topic(rq, ACCESS_WRITE, in->name, &in->topic_id, &call->topic);
    if (call->topic != NULL) {
        call->rules = schema_rules_of(call->topic);
        topic_clients_begin_use(rq->shard->clients->topic_clients,
                                &call->topic->id, (int64_t)env_now_ms(rq->env));
    }
}

static int call_step(struct api_walk *walk)
{
    struct produce_call *call = walk->rq->handler_data;
    if (call->topic_at >= call->in.n_topic_data) {
        return 0;
    }
    const struct produce_request_topic *in =
        &call->in.topic_data[call->topic_at];
    struct produce_response_topic *out = &call->out.responses[call->topic_at];
    if (walk->fresh || call->part_at == 0) {
        topic_find(call, in);
    }
    if (call->part_at < in->n_partition_data) {
        part_begin(call, &in->partition_data[call->part_at],
                   &out->partition_responses[call->part_at]);
        call->part_at++;
    }
    if (call->part_at >= in->n_partition_data) {
        call->topic_at++;
        call->part_at = 0;
    }
    return 2; /* an append takes some 10 microseconds when the caches are cold
               */
}

/* The client's own timeout has run since it sent the request. If that expires,
 * it sends again what the broker has yet to append, which duplicates records.
 * Clients without idempotence wait longer than the timeout in the request. */
static uint64_t time_left_ms(const struct produce_call *call)
{
    uint64_t ms = api_timeout_ms(call->in.timeout_ms), age = call->rq->age_ms;
    uint64_t used = age > AGE_FREE_MS ? age - AGE_FREE_MS : 0;
    return ms > used ? ms - used : 0;
}

/* Not before all parts are under way: the time-out gives up all of them. */
static void call_begun(struct api_walk *walk)
{
    struct produce_call *call = walk->rq->handler_data;
    struct env *env = walk->rq->shard->env;
    if (--call->outstanding == 0) {
        call_finish(walk);
    } else if (call->in.acks != 0) {
        uint64_t now = env_now_ms(env);
        env_timer_init(env, &call->timer, call_timed_out, call);
        env_timer_start(&call->timer,
                        call->deadline_ms > now ? call->deadline_ms - now : 0);
        call->timer_on = true;
    }
}

void api_produce(struct request *rq)
{
    struct produce_call *call = api_alloc(rq, 1, sizeof *call);
    call->rq = rq;
    call->begun_ns = env_now_ns(rq->env);
    if (!request_decode(rq, &produce_request_message, &call->in)) {
        return;
    }
    produce_response_init(&call->out);
    call_prepare(call);
    call->outstanding = 1; /* until all parts are under way */
    call->deadline_ms = env_now_ms(rq->shard->env) + time_left_ms(call);
    rq->handler_data = call;
    api_walk_begin(&call->walk, rq, call_step, call_begun);
}
