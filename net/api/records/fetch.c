/* Fetch. A round reads every partition on the shard that owns it, the shards in
 * parallel. If that finds too little and no error, the request waits until a
 * partition changes or the time is up, and then reads again.
 *
 * This file takes a request through its states (fetch_state.h), on the shard of
 * its connection. The partitions are those of the request, or the ready ones of
 * its session (fetch_session.h). Others join when they become ready. */
#include "base/assert.h"
#include "net/api/records/fetch_call.h"
#include "net/front.h"
#include "net/quota/throttle.h"
#include "net/usage/request_usage.h"
#include "partition/limits.h"

/* How often a session reads its idle partitions anyway. The choice of a replica
 * by rack depends on peer status, which no watch reports. */
#define REFRESH_MS 10000
#define REFRESH_BY_RACK_MS 500

#define FOLLOWER_FETCH_VERSION 11 /* KIP-392 */
/* Some clients of older versions fail on a response that has only an empty
 * batch. */
#define FIRST_VERSION_WITH_EMPTY_BATCH 11

static void round_begin(struct fetch_call *call);

static bool is_long_poll(const struct fetch_call *call)
{
    return call->state.patience == FETCH_LONG_POLL;
}

/* ---- taking the request apart -------------------------------------------- */
/* A link would take a missing marker for lost records. The links and backups of
 * earlier releases are known only by their client ids. librdkafka skips a
 * marker itself, and commits past it, but not past an empty batch. */
static enum roll_marker_handling roll_marker_handling(
    const struct fetch_call *call)
{
    enum client_role role = request_reader_role(call->rq);
    if (call->in.include_roll_markers || role == ROLE_LINK ||
        role == ROLE_BACKUP || call->rq->client->librdkafka) {
        return ROLL_MARKERS_RETURNED;
    }
    return call->rq->api_version >= FIRST_VERSION_WITH_EMPTY_BATCH
               ? ROLL_MARKERS_SKIPPED
               : ROLL_MARKERS_OMITTED;
}

static struct fetch_part *part_prepare(struct fetch_call *call,
                                       const struct image_topic *topic,
                                       enum kafka_error error,
                                       struct wire_str name,
                                       const struct uuid *topic_id,
                                       const struct fetch_request_partition *in)
{
    struct fetch_part *part = api_alloc(call->rq, 1, sizeof *part);
    *(call->last == NULL ? &call->parts : &call->last->next) = part;
    call->last = part;
    call->n_parts++;
    part->call = call;
    part->topic = name;
    part->topic_id = *topic_id;
    part->elsewhere = -1;
    part->out.partition_index = in->partition;
    if (error == KAFKA_NONE &&
        (in->partition < 0 || in->partition >= topic->n_partitions)) {
        error = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    }
    part->preset = error;
    part->fetch.diverging_epoch = -1;
    if (error != KAFKA_NONE) {
        fetch_became_due(&call->state);
        return part;
    }
    part->id =
        (struct partition_id){.topic = topic->id, .partition = in->partition};
    part->fetch = (struct partition_fetch){
        .offset = {in->fetch_offset},
        .max_bytes = in->partition_max_bytes < 0 ? 0 : in->partition_max_bytes,
        .isolation = call->in.isolation_level,
        .current_leader_epoch = in->current_leader_epoch,
        .last_fetched_epoch = in->last_fetched_epoch,
        .skips_cold = true,
        .roll_markers = roll_marker_handling(call),
        .high_watermark = {-1},
        .diverging_epoch = -1,
    };
    fetch_lane_add(part);
    return part;
}

static const struct image_topic *topic_find(const struct fetch_call *call,
                                            struct wire_str name,
                                            const struct uuid *id,
                                            enum kafka_error *error)
{
    const struct image_topic *topic = NULL;
    /* Brokers of Kafka fetch so; ours have a protocol of their own. */
    bool follows =
        call->in.replica_id >= 0 || call->in.replica_state.replica_id >= 0;
    if (follows &&
        access_cluster(call->rq, ACCESS_CLUSTER_ACTION) != KAFKA_NONE) {
        *error = KAFKA_TOPIC_AUTHORIZATION_FAILED;
        return NULL;
    }
    *error = access_topic(call->rq, follows ? ACCESS_GRANTED : ACCESS_READ,
                          name, id, &topic);
    return topic;
}

static void parts_of_request(struct fetch_call *call)
{
    const struct fetch_request *in = &call->in;
    for (int t = 0; t < in->n_topics; t++) {
        const struct fetch_request_topic *ti = &in->topics[t];
        enum kafka_error error = KAFKA_NONE;
        const struct image_topic *topic =
            topic_find(call, ti->topic, &ti->topic_id, &error);
        for (int p = 0; p < ti->n_partitions; p++) {
            (void)part_prepare(call, topic, error, ti->topic, &ti->topic_id,
                               &ti->partitions[p]);
        }
    }
}

/* Copies: the session may change before the answer. */
static struct fetch_part *part_of_session(void *arg,
                                          struct fetch_session_part *p)
{
    struct fetch_call *call = arg;
    struct wire_str name = p->topic;
    struct fetch_topic_lookup *lookup = &call->lookup;
    if (lookup->part != NULL &&
        fetch_same_topic(lookup->part->topic, &lookup->part->topic_id, name,
                         &p->topic_id)) {
        name = lookup->part->topic;
    } else {
        lookup->topic = topic_find(call, name, &p->topic_id, &lookup->error);
        if (name.n > 0) {
            char *copy = api_alloc(call->rq, (size_t)name.n, 1);
            memcpy(copy, name.p, (size_t)name.n);
            name.p = copy;
        }
    }
    struct fetch_part *part = part_prepare(call, lookup->topic, lookup->error,
                                           name, &p->topic_id, &p->in);
    lookup->part = part;
    part->known = p;
    if (part->lane != NULL) {
        part->watch = fetch_context_watch(&call->context, p, &part->id,
                                          part->lane->shard->env);
    }
    return part;
}

static void take_ready(struct fetch_call *call)
{
    ASSERT(call->lanes_busy == 0);
    call->lookup.part = NULL;
    fetch_context_take(&call->context, part_of_session);
}

/* Who has waited may have lost the right to what has come. */
static void check_rights(struct fetch_call *call)
{
    log_index now = image_content_version(call->rq->shard->image);
    bool same = now.v == call->rights_seen.v;
    call->rights_seen = now;
    for (struct fetch_part *part = call->parts; part != NULL && !same;
         part = part->next) {
        enum kafka_error error = part->preset;
        if (error == KAFKA_NONE) {
            (void)topic_find(call, WIRE_NULL_STR, &part->id.topic, &error);
        }
        if (error == KAFKA_TOPIC_AUTHORIZATION_FAILED) {
            part->preset = error;
        }
    }
}

/* ---- finishing and responding -------------------------------------------- */
static void respond(struct fetch_call *call)
{
    fetch_response_begun(&call->state);
    /* A wake-up would outlive the request. */
    call->rq->abandoned = NULL;
    fetch_call_respond(call);
}

static void finish(struct fetch_call *call)
{
    fetch_round_sufficed(&call->state);
    if (call->state.patience != FETCH_NO_WAIT) {
        env_timer_stop(&call->timer);
    }
    if (!call->wake.queued) { /* else call_woken responds */
        respond(call);
    }
}

/* The response is written, or its connection is closed. */
static void call_over(struct request *rq)
{
    struct fetch_call *call = rq->handler_data;
    ASSERT(call->state.phase == FETCH_RESPONDING && !call->wake.queued);
    ASSERT(call->lanes_busy == 0);
    fetch_call_release(call);
    fetch_call_leave_session(call, false);
}

/* ---- registering and waiting --------------------------------------------- */
static bool has_ready(const struct fetch_call *call)
{
    return fetch_context_is_reader(&call->context) &&
           call->context.session->ready != NULL;
}

static bool wait_is_over(const struct fetch_call *call)
{
    return call->state.news != FETCH_NO_NEWS ||
           env_now_ms(call->rq->shard->env) >= call->deadline_ms;
}

static void count_registered(struct fetch_call *call)
{
    ASSERT(call->lanes_busy > 0);
    if (--call->lanes_busy > 0) {
        return;
    }
    fetch_registered(&call->state);
    if (wait_is_over(call) || has_ready(call)) {
        env_defer(call->rq->shard->env, &call->wake);
    }
}

static void lane_registered(struct shard_task *task)
{
    struct fetch_lane *lane = task->arg;
    count_registered(lane->call);
}

/* Makes the parts of each lane wait, from its `next` on. */
static void register_lanes(struct fetch_call *call)
{
    ASSERT(call->state.phase == FETCH_REGISTERING && call->lanes_busy == 0);
    call->lanes_busy = 1;
    for (int i = 0; i < call->n_lanes; i++) {
        struct fetch_lane *lane = &call->lanes[i];
        if (lane->next != NULL) {
            call->lanes_busy++;
            lane->task = (struct shard_task){.start = fetch_lane_register,
                                             .finish = lane_registered,
                                             .arg = lane};
            request_task_begin(call->rq, &lane->task, lane->shard);
        }
    }
    count_registered(call);
}

static void woken_while_waiting(struct fetch_call *call)
{
    bool over = wait_is_over(call);
    if (!over && !has_ready(call)) {
        return;
    }
    if (!over && call->in.min_bytes > 1) {
        fetch_partitions_joined(&call->state);
        take_ready(call); /* they are read when there is enough */
        register_lanes(call);
        return;
    }
    check_rights(call);
    round_begin(call);
}

static void call_woken(struct env_deferred *d)
{
    struct fetch_call *call = d->arg;
    switch (call->state.phase) {
        case FETCH_READING:
        case FETCH_REGISTERING:
            break; /* the end of the phase considers the news */
        case FETCH_WAITING:
            woken_while_waiting(call);
            break;
        case FETCH_FINISHING:
            respond(call);
            break;
        case FETCH_NEW:
        case FETCH_RESPONDING:
            UNREACHABLE("nothing wakes a fetch in this phase");
    }
}

/* ---- events -------------------------------------------------------------- */
void fetch_call_wake(struct fetch_call *call)
{
    fetch_woken(&call->state);
    env_defer(call->rq->shard->env, &call->wake);
}

static void call_deadline(struct env_timer *timer)
{
    fetch_call_wake(timer->arg);
}

static void start_deadline(struct fetch_call *call, uint64_t ms)
{
    struct env *env = call->rq->shard->env;
    call->deadline_ms = env_now_ms(env) + ms;
    env_timer_init(env, &call->timer, call_deadline, call);
    env_timer_start(&call->timer, ms);
}

/* In other phases, count_registered or the next request finds the partition. */
static void partition_ready(void *arg)
{
    struct fetch_call *call = arg;
    if (call->state.phase == FETCH_WAITING) {
        env_defer(call->rq->shard->env, &call->wake);
    }
}

/* Also called by inner_hurry, whose caller uses the response. */
static void call_abandoned(struct request *rq)
{
    struct fetch_call *call = rq->handler_data;
    fetch_became_due(&call->state);
    env_defer(rq->shard->env, &call->wake);
}

/* ---- reading ------------------------------------------------------------- */
/* A client that asks not to wait may take an empty response for the end of the
 * log. So a request that has found only cold partitions waits for the object
 * store anyway, and gets an error if that takes too long. */
static void await_store(struct fetch_call *call)
{
    bool awaits = call->state.patience == FETCH_AWAITS_STORE, loading = false;
    for (struct fetch_part *part = call->parts; part != NULL;
         part = part->next) {
        struct partition_fetch *f = &part->fetch;
        if (f->cold && awaits &&
            env_now_ms(call->rq->shard->env) >= call->deadline_ms) {
            f->error = KAFKA_KAFKA_STORAGE_ERROR;
        }
        loading = loading || (f->cold && f->error == KAFKA_NONE);
    }
    if (loading && call->state.patience == FETCH_NO_WAIT) {
        fetch_store_awaited(&call->state);
        call->in.min_bytes = 1;
        start_deadline(call, LIMIT_TIER_WAIT_MS);
    } else if (!loading && awaits) {
        call->deadline_ms = 0;
    }
}

/* Whether the partition returned only a part of its records. Waiting for
 * min_bytes would then delay a consumer that has a backlog. */
static bool part_has_more(const struct fetch_part *part)
{
    const struct partition_fetch *f = &part->fetch;
    kafka_offset limit = part->call->in.isolation_level != 0
                             ? f->last_stable
                             : f->high_watermark;
    return fetch_part_progress(part) > 0 &&
           f->offset.v + f->n_offsets < limit.v;
}

/* Whether the part's result is sent without waiting for min_bytes. An error of
 * the object store is not, so that consumers do not spin during an outage. */
static bool part_is_urgent(const struct fetch_part *part)
{
    return part->preset != KAFKA_NONE ||
           (part->fetch.error != KAFKA_NONE && !part->fetch.cold) ||
           (part->fetch.tiered && fetch_part_progress(part) > 0) ||
           part_has_more(part) || part->elsewhere >= 0 ||
           part->fetch.diverging_epoch >= 0;
}

static void round_ended(struct fetch_call *call)
{
    int64_t bytes = 0;
    bool now = (call->n_parts == 0 && call->context.session == NULL) ||
               call->state.news == FETCH_DUE;
    for (struct fetch_part *part = call->parts; part != NULL;
         part = part->next) {
        if (part->starts_watch && !part->caught_up) {
            part->watch->lent = false;
        }
        bytes += fetch_part_progress(part);
        now = now || part_is_urgent(part);
    }
    if (!now && bytes == 0) {
        await_store(call);
    }
    uint64_t time = env_now_ms(call->rq->shard->env);
    if (now || bytes >= call->in.min_bytes || time >= call->deadline_ms) {
        finish(call);
        return;
    }
    fetch_round_fell_short(&call->state);
    fetch_call_release(call);
    atomic_store(&call->available, bytes);
    for (int i = 0; i < call->n_lanes; i++) {
        call->lanes[i].next = call->lanes[i].parts;
    }
    register_lanes(call);
}

static void lane_ended(struct shard_task *task)
{
    struct fetch_lane *lane = task->arg;
    ASSERT(lane->call->lanes_busy > 0);
    ASSERT(lane->next == NULL && lane->n_reading == 0);
    if (--lane->call->lanes_busy == 0) {
        round_ended(lane->call);
    }
}

/* A request that does not wait reads every partition, because its client may
 * take an empty response for the end of the log. */
static void session_refresh(struct fetch_call *call)
{
    const struct fetch_conditions now = {
        .metadata = image_content_version(call->rq->shard->image),
        .connection = call->rq->client->connection,
        .isolation = call->in.isolation_level,
        .by_rack = call->by_rack};
    uint64_t max_age_ms = call->by_rack ? REFRESH_BY_RACK_MS : REFRESH_MS;
    fetch_context_refresh(&call->context, &now,
                          is_long_poll(call) ? max_age_ms : 0);
}

static void round_begin(struct fetch_call *call)
{
    ASSERT(call->lanes_busy == 0);
    fetch_round_begun(&call->state);
    if (fetch_context_is_reader(&call->context)) {
        session_refresh(call);
        take_ready(call);
    }
    for (struct fetch_part *part = call->parts; part != NULL;
         part = part->next) {
        part->starts_watch = part->watch != NULL && !part->watch->lent;
        if (part->starts_watch) {
            part->watch->lent = true;
        }
    }
    (void)fetch_sessions_add_reads(call->rq->shard->clients->fetch_sessions,
                                   (uint64_t)call->n_parts);
    call->lanes_busy = call->n_lanes + 1;
    for (int i = 0; i < call->n_lanes; i++) {
        struct fetch_lane *lane = &call->lanes[i];
        lane->task = (struct shard_task){
            .start = fetch_lane_read, .finish = lane_ended, .arg = lane};
        request_task_begin(call->rq, &lane->task, lane->shard);
    }
    if (--call->lanes_busy == 0) {
        round_ended(call);
    }
}

/* ---- a new request ------------------------------------------------------- */
static void call_prepare(struct fetch_call *call)
{
    struct request *rq = call->rq;
    call->lanes =
        api_alloc(rq, broker_n_shards(rq->shard->broker), sizeof *call->lanes);
    if (call->context.kind == FETCH_PLAIN && is_long_poll(call)) {
        fetch_context_imply(rq->shard->clients->fetch_sessions, &call->in,
                            rq->api_version, rq->client->connection,
                            &call->context);
    }
    call->context.on_ready = partition_ready;
    call->context.arg = call;
    if (call->context.session == NULL) {
        parts_of_request(call);
    }
}

/* Consumers that tell their rack may read from followers, as Kafka has it where
 * the selector is set; which of them knows racks is the only one there is. */
static bool reads_by_rack(const struct request *rq,
                          const struct fetch_request *in)
{
    const char *selector = broker_config_get(
        broker_static_config(rq->shard->broker), "replica.selector.class");
    return in->replica_id < 0 && in->rack_id.n > 0 && selector != NULL &&
           strstr(selector, "RackAwareReplicaSelector") != NULL;
}

static bool is_other_rack(const struct request *rq, struct wire_str rack)
{
    const struct image_broker *self = NULL;
    return rack.n > 0 &&
           api_endpoint(rq->shard, broker_node(rq->shard->broker), &self) &&
           self->rack != NULL && !wire_str_is(rack, self->rack);
}

void api_fetch(struct request *rq)
{
    struct fetch_call *call = api_alloc(rq, 1, sizeof *call);
    call->rq = rq;
    if (!request_decode(rq, &fetch_request_message, &call->in)) {
        return;
    }
    struct fetch_request *in = &call->in;
    fetch_response_init(&call->out);
    call->other_rack = is_other_rack(rq, in->rack_id);
    if (rq->client->routed || rq->client->forwarded) {
        /* The router keeps no sessions, and reads from leaders. */
        in->rack_id = WIRE_STR("");
        in->session_id = FETCH_SESSION_NONE;
        if (in->session_epoch == FETCH_EPOCH_FIRST) {
            in->session_epoch = FETCH_EPOCH_NONE;
        }
    }
    fetch_context_begin(rq->shard->clients->fetch_sessions, in, rq->api_version,
                        &call->context);
    if (call->context.kind == FETCH_REFUSED) {
        call->out.error_code = (int16_t)call->context.error;
        request_respond(rq, &fetch_response_message, &call->out);
        return;
    }
    const int64_t most = broker_config_int(
        broker_static_config(rq->shard->broker), "fetch.max.bytes");
    if (in->max_bytes < 0 || in->max_bytes > most) {
        in->max_bytes = (int32_t)most;
    }
    in->max_bytes = throttle_fetch_max(rq, in->max_bytes);
    if (in->min_bytes > in->max_bytes) {
        in->min_bytes = in->max_bytes;
    }
    call->by_rack = reads_by_rack(rq, in);
    call->by_epoch = rq->api_version >= FOLLOWER_FETCH_VERSION &&
                     in->replica_id < 0 && in->replica_state.replica_id < 0 &&
                     !rq->client->routed && !rq->client->forwarded;
    call->rights_seen = image_content_version(rq->shard->image);
    if (in->max_wait_ms > 0 && in->min_bytes > 0) {
        fetch_long_poll_requested(&call->state);
    }
    call_prepare(call);
    call->wake = (struct env_deferred){.cb = call_woken, .arg = call};
    rq->handler_data = call;
    rq->release = call_over;
    rq->abandoned = call_abandoned;
    uint64_t wait = in->max_wait_ms < 0 ? 0 : (uint64_t)in->max_wait_ms;
    call->deadline_ms = env_now_ms(rq->shard->env) + wait;
    if (is_long_poll(call)) {
        /* one more, as now was a part of a millisecond ago: the whole time,
         * as Kafka waits; clients set time-outs of their own by it */
        start_deadline(call, wait + 1);
    }
    round_begin(call);
}
