/* Builds a Fetch response from the parts that the last round has read. Runs on
 * the request's shard, over several event loop iterations if there are very
 * many partitions. */
#include "base/assert.h"
#include "base/mem.h"
#include "net/api/compatible_error.h"
#include "net/api/records/fetch_call.h"
#include "net/front.h"
#include "net/quota/throttle.h"
#include "partition/fetch.h"
#include "raft/limits.h"

/* ---- giving memory back -------------------------------------------------- */
/* Pins belong to the shard that took them; the request's memory may be gone
 * when another shard gives them back, so they travel in a copy. */
struct pins_return {
    struct env_post post;
    struct partition_fetch fetch;
};

static void pins_returned(struct env_post *post)
{
    struct pins_return *r = post->arg;
    partition_fetch_release(&r->fetch);
    mem_free(r);
}

static void part_release(struct fetch_part *part)
{
    if (!part->pinned) {
        return;
    }
    part->pinned = false;
    struct broker_shard *home = part->call->rq->shard;
    struct broker_shard *owner = shard_owner(home, &part->id);
    if (owner == home) {
        partition_fetch_release(&part->fetch);
        return;
    }
    struct pins_return *r = mem_zalloc(sizeof *r);
    r->fetch = part->fetch;
    r->post = (struct env_post){.cb = pins_returned, .arg = r};
    env_post(owner->env, &r->post);
}

static void part_discard(struct fetch_part *part)
{
    if (part->pinned) {
        partition_fetch_discard(&part->fetch);
    }
    part_release(part);
}

void fetch_call_release(struct fetch_call *call)
{
    for (struct fetch_part *part = call->parts; part != NULL;
         part = part->next) {
        part_release(part);
    }
}

void fetch_call_leave_session(struct fetch_call *call, bool reported)
{
    if (fetch_context_is_reader(&call->context)) {
        for (struct fetch_part *part = call->parts; part != NULL;
             part = part->next) {
            fetch_context_return(
                &call->context, part->known,
                reported && part->caught_up && part->preset == KAFKA_NONE);
        }
    }
    fetch_context_end(&call->context);
}

/* ---- the answer ---------------------------------------------------------- */
static void hint_leader(struct fetch_call *call, struct fetch_part *part)
{
    struct api_leader to;
    if (!api_leader_hint(call->rq, &part->id, &to)) {
        return;
    }
    part->out.current_leader.leader_id = to.node;
    part->out.current_leader.leader_epoch = to.epoch;
    struct fetch_response *out = &call->out;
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
        (struct fetch_response_node_endpoint){
            .node_id = to.node,
            .host = address.host,
            .port = address.port,
            .rack = api_copy(call->rq, to.broker->rack),
        };
}

/* For consumers of read_committed; others filter by such a list too. */
static void name_aborted(struct fetch_call *call, struct fetch_part *part)
{
    const struct partition_fetch *f = &part->fetch;
    struct fetch_response_aborted_transaction *to =
        api_alloc(call->rq, (size_t)f->n_aborted, sizeof *to);
    for (int32_t i = 0; i < f->n_aborted; i++) {
        to[i].producer_id = f->aborted[i].producer_id;
        to[i].first_offset = f->aborted[i].first.v;
    }
    part->out.aborted_transactions = to;
    part->out.n_aborted_transactions = f->n_aborted;
}

static struct fetch_response_partition answer_empty(
    const struct fetch_call *call, int32_t partition)
{
    return (struct fetch_response_partition){
        .partition_index = partition,
        .high_watermark = -1,
        .last_stable_offset = -1,
        .log_start_offset = -1,
        .preferred_read_replica = -1,
        .n_aborted_transactions = call->in.isolation_level == 1 ? 0 : -1,
        .diverging_epoch = {.epoch = -1, .end_offset = -1},
        .current_leader = {.leader_id = -1, .leader_epoch = -1},
        .snapshot_id = {.end_offset = -1, .epoch = -1},
    };
}

static void part_answer(struct fetch_call *call, struct fetch_part *part)
{
    struct fetch_response_partition *out = &part->out;
    const struct partition_fetch *f = &part->fetch;
    enum kafka_error error =
        part->preset != KAFKA_NONE ? part->preset : f->error;
    *out = answer_empty(call, out->partition_index);
    out->error_code = api_compatible_error(call->rq, error);
    if (error != KAFKA_NONE) {
        if (error == KAFKA_NOT_LEADER_OR_FOLLOWER ||
            error == KAFKA_FENCED_LEADER_EPOCH) {
            hint_leader(call, part);
        }
        return;
    }
    out->high_watermark = f->high_watermark.v;
    out->last_stable_offset = f->last_stable.v;
    out->log_start_offset = f->log_start.v;
    out->preferred_read_replica = part->elsewhere;
    if (f->diverging_epoch >= 0) {
        out->diverging_epoch.epoch = f->diverging_epoch;
        out->diverging_epoch.end_offset = f->diverging_end.v;
        return;
    }
    out->records =
        (struct wire_records){.n = f->bytes, .n_iov = f->n_iov, .iov = f->iov};
    call->sent.bytes_out += f->bytes;
    call->sent.records_out += f->bytes > 0 ? f->n_offsets : 0;
    if (f->n_aborted > 0) {
        name_aborted(call, part);
    }
}

/* Whether the answer names the partition; a session remembers what it told. */
static bool part_listed(struct fetch_call *call, struct fetch_part *part)
{
    struct fetch_session *s = call->context.session;
    if (s == NULL) {
        return true;
    }
    struct fetch_session_part *known = part->known;
    if (known == NULL) { /* the session is new */
        known = fetch_session_find(s, &part->topic, &part->topic_id,
                                   part->out.partition_index);
    }
    bool news = known == NULL || fetch_session_told(s, known, &part->out);
    return news || call->context.kind == FETCH_FULL;
}

/* Appends `n` partitions, which follow the previous ones in memory, to the
 * response. Neighbours of one topic share an entry. */
static void list_add(struct fetch_response *out, struct wire_str name,
                     const struct uuid *id,
                     struct fetch_response_partition *partitions, int32_t n)
{
    struct fetch_response_topic *topic =
        out->n_responses == 0 ? NULL : &out->responses[out->n_responses - 1];
    if (topic == NULL ||
        !fetch_same_topic(topic->topic, &topic->topic_id, name, id)) {
        topic = &out->responses[out->n_responses++];
        topic->topic = name;
        topic->topic_id = *id;
        topic->partitions = partitions;
    }
    topic->n_partitions += n;
}

static void call_list(struct fetch_call *call)
{
    struct request *rq = call->rq;
    struct fetch_response *out = &call->out;
    size_t n = (size_t)call->n_parts;
    struct fetch_response_partition *flat = api_alloc(rq, n, sizeof *flat);
    out->responses = api_alloc(rq, n, sizeof *out->responses);
    out->n_responses = 0;
    for (struct fetch_part *part = call->parts; part != NULL;
         part = part->next) {
        if (part_listed(call, part)) {
            *flat = part->out;
            list_add(out, part->topic, &part->topic_id, flat++, 1);
        }
    }
}

/* Lists all partitions of the request, the idle ones as last reported. */
static void call_list_implicit(struct fetch_call *call)
{
    struct fetch_session *s = call->context.session;
    struct fetch_response *out = &call->out;
    struct fetch_response_partition *flat =
        api_alloc(call->rq, HASH_COUNT(s->parts), sizeof *flat);
    for (struct fetch_session_part *p = s->parts; p != NULL; p = p->hh.next) {
        struct fetch_response_partition *to = &flat[p->order];
        if (p->taken != NULL) {
            *to = p->taken->out;
            (void)fetch_session_told(s, p, to);
            continue;
        }
        ASSERT(p->high_watermark >= 0);
        *to = answer_empty(call, p->in.partition);
        to->high_watermark = p->high_watermark;
        to->last_stable_offset = p->last_stable;
        to->log_start_offset = p->log_start;
    }
    out->responses =
        api_alloc(call->rq, (size_t)call->in.n_topics, sizeof *out->responses);
    out->n_responses = 0;
    for (int t = 0; t < call->in.n_topics; t++) {
        const struct fetch_request_topic *ti = &call->in.topics[t];
        if (ti->n_partitions > 0) {
            list_add(out, ti->topic, &ti->topic_id, flat, ti->n_partitions);
            flat += ti->n_partitions;
        }
    }
}

/* The session that the request begins, if it does. */
static void session_open(struct fetch_call *call)
{
    if (call->context.kind == FETCH_FULL) {
        call->out.session_id = fetch_context_open(
            call->rq->shard->clients->fetch_sessions, &call->in,
            call->rq->api_version, &call->context);
    }
}

/* False: the session that the request continues was used by another one
 * meanwhile, and this one is answered with the error alone. */
static bool session_holds(struct fetch_call *call)
{
    const struct fetch_context *context = &call->context;
    if (context->kind == FETCH_INCREMENTAL) {
        call->out.session_id = context->session->id;
        if (context->session->epoch != context->epoch) {
            call->out.error_code = KAFKA_INVALID_FETCH_SESSION_EPOCH;
            return false;
        }
    }
    return true;
}

/* Shards read side by side: what is too much together goes back. What is left,
 * in bytes. */
static int64_t give_back(struct fetch_call *call)
{
    int64_t sum = 0;
    for (struct fetch_part *part = call->parts; part != NULL;
         part = part->next) {
        if (part->pinned && sum > 0 &&
            part->fetch.bytes > call->in.max_bytes - sum) {
            part_discard(part);
            part->fetch.bytes = 0;
            part->fetch.n_iov = 0;
            part->fetch.n_aborted = 0;
        }
        sum += part->fetch.bytes;
    }
    return sum;
}

/* The client has to wait: it gets nothing but the time (KIP-219), and asks for
 * the same again. */
static void answer_nothing(struct fetch_call *call)
{
    struct fetch_response *out = &call->out;
    struct fetch_session *session = call->context.session;
    for (struct fetch_part *part = call->parts; part != NULL;
         part = part->next) {
        part_discard(part);
    }
    out->throttle_time_ms = (int32_t)call->rq->throttle_ms;
    if (call->context.kind == FETCH_INCREMENTAL) {
        out->session_id = session->id;
        if (session->epoch != call->context.epoch) {
            out->error_code = KAFKA_INVALID_FETCH_SESSION_EPOCH;
        }
    }
    fetch_call_leave_session(call, false);
    request_respond(call->rq, &fetch_response_message, out);
}

/* Each part, a new session, then the list in one step: the session may change
 * between turns.
 */
static int answer_step(struct api_walk *walk)
{
    struct fetch_call *call = walk->rq->handler_data;
    if (call->unanswered != NULL) {
        part_answer(call, call->unanswered);
        call->unanswered = call->unanswered->next;
        return 1;
    }
    int at = call->n_last_steps++;
    if (at > 1) {
        return 0;
    }
    if (at == 0) {
        session_open(call);
    } else {
        if (call->context.kind == FETCH_IMPLICIT) {
            call_list_implicit(call);
        } else if (session_holds(call)) {
            call_list(call);
        }
        fetch_call_leave_session(call, true);
    }
    return call->n_parts < LIMIT_TURN_STEPS ? 1 : LIMIT_TURN_STEPS;
}

/* An idle session's partitions are counted when fetch.c refreshes them. */
static void count_topics(const struct fetch_call *call)
{
    if (call->parts == NULL) {
        return;
    }
    struct topic_clients *table = request_topic_clients(call->rq);
    const enum client_role role = request_reader_role(call->rq);
    struct client_use use = {.flags = CLIENT_SAME_FLAGS};
    for (const struct fetch_part *part = call->parts; part != NULL;
         part = part->next) {
        const struct fetch_part *next = part->next;
        if (part->preset != KAFKA_NONE) {
            continue;
        }
        if (part->out.records.n > 0) {
            use.bytes += part->out.records.n;
            use.records += part->fetch.n_offsets;
            use.flags = call->other_rack ? CLIENT_OTHER_RACK : 0;
        }
        if (next == NULL || next->preset != KAFKA_NONE ||
            !uuid_equal(&part->id.topic, &next->id.topic)) {
            topic_clients_add(table, &part->id.topic, role, use);
            use = (struct client_use){.flags = CLIENT_SAME_FLAGS};
        }
    }
}

static void answer_made(struct api_walk *walk)
{
    struct fetch_call *call = walk->rq->handler_data;
    request_count_traffic(call->rq, call->sent);
    count_topics(call);
    request_respond(call->rq, &fetch_response_message, &call->out);
}

static void quota_charged(struct request *rq)
{
    fetch_call_respond(rq->handler_data);
}

void fetch_call_respond(struct fetch_call *call)
{
    struct request *rq = call->rq;
    ASSERT(call->state.phase == FETCH_RESPONDING);
    if (throttle_fetch(rq, give_back(call), quota_charged)) {
        return;
    }
    if (rq->throttle_ms > 0) {
        answer_nothing(call);
        return;
    }
    call->unanswered = call->parts;
    api_walk_begin(&call->walk, rq, answer_step, answer_made);
}
