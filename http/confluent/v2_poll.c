/* v2: GET .../records. A poll consists of rounds of at most ROUND_MS. Each
 * loads the instance, sends a heartbeat and reads the assigned topics in turn,
 * so a waiting poll takes part in rebalances and sees other requests' changes.
 */
#include <inttypes.h>

#include "broker/shard/shard.h"
#include "http/confluent/group_offsets.h"
#include "http/confluent/membership.h"
#include "http/confluent/routes.h"
#include "http/limits.h"

#define ROUND_MS 1000
/* A poll can wait on only one topic. With several topics, or none, it pauses
 * this long between rounds. */
#define PAUSE_MS 100
#define PAUSE_PER_TOPIC_MS 5

struct poll {
    int64_t timeout_ms; /* -1: use the instance's timeout */
    int64_t max_bytes;
    bool details;
    uint64_t deadline_ms; /* 0: the first round has not begun to read */
    /* The current round. */
    struct rest_read read;
    struct instance_topic *topic;
    int32_t first_topic, n_topics_read, n_records;
    int64_t bytes;
    /* A record that was read but left out of the response; it ends the round.
     */
    struct rest_position held;
    bool holds;
    bool was_reset; /* a position was beyond the end of its partition */
};

static struct poll *poll_of(const struct rest_call *call)
{
    return ((const struct consumer *)call->state)->route;
}

static int32_t time_left_ms(const struct rest_call *call, int32_t at_most)
{
    int64_t left = (int64_t)poll_of(call)->deadline_ms -
                   (int64_t)env_now_ms(call->shard->env);
    return left <= 0 ? 0 : left < at_most ? (int32_t)left : at_most;
}

/* ---- the end of a round -------------------------------------------------- */
static void respond(struct rest_call *call)
{
    const struct consumer *c = call->state;
    call->content_type = format_names[c->instance.format].media_type;
    rest_respond(call, HTTP_OK);
}

static void after_empty_round(struct rest_call *call)
{
    const struct consumer *c = call->state;
    const struct poll *poll = c->route;
    bool waited = c->instance.n_topics == 1;
    if (poll->holds) {
        proxy_fail(call, PROXY_KAFKA_ERROR,
                   "The record at offset %" PRId64
                   " of %.*s/%d is not valid %s. Seek past it, or use the "
                   "binary format.",
                   poll->held.offset, poll->read.topic.n, poll->read.topic.p,
                   poll->held.partition, format_names[c->instance.format].v2);
    } else if (time_left_ms(call, 1) == 0 && !poll->was_reset) {
        respond(call);
    } else {
        int32_t pause_ms = PAUSE_MS + PAUSE_PER_TOPIC_MS * c->instance.n_topics;
        rest_after(call, (uint64_t)time_left_ms(call, waited ? 1 : pause_ms),
                   consumer_reload);
    }
}

static void end_round(struct rest_call *call)
{
    struct consumer *c = call->state;
    if (!rest_check_client_waits(call)) {
        return;
    }
    if (poll_of(call)->n_records > 0) {
        c->instance.witness = broker_node(call->shard->broker);
        consumer_save(call, respond);
    } else {
        /* Keep the new positions, because even a round without records may have
         * moved past transaction markers. */
        instance_confirm(&c->instance, true);
        consumer_save(call, after_empty_round);
    }
}

/* ---- reading ------------------------------------------------------------- */
static bool is_full(const struct rest_call *call)
{
    return poll_of(call)->holds || call->out.text.size >= LIMIT_REST_PAGE;
}

/* Adds a record to the poll's response. The first record is added whatever its
 * size, so that polls make progress. */
static bool add_record(struct rest_call *call, const struct rest_read_record *r)
{
    const struct consumer *c = call->state;
    struct poll *poll = c->route;
    poll->bytes += r->record.key_size > 0 ? r->record.key_size : 0;
    poll->bytes += r->record.value_size > 0 ? r->record.value_size : 0;
    poll->held =
        (struct rest_position){.partition = r->partition, .offset = r->offset};
    poll->holds = (poll->n_records > 0 && poll->bytes > poll->max_bytes) ||
                  !record_write_v2(&call->out, poll->read.topic, r,
                                   c->instance.format, poll->details);
    poll->n_records += !poll->holds;
    return !is_full(call);
}

static void read_next_topic(struct rest_call *call);

/* Applies auto.offset.reset. False: the setting is "none", and the call has
 * ended. */
static bool reset_position(struct rest_call *call, struct instance_partition *p)
{
    const struct consumer *c = call->state;
    struct poll *poll = c->route;
    if (c->instance.reset == NO_POSITION) {
        return !rest_failed(call, KAFKA_OFFSET_OUT_OF_RANGE, WIRE_NULL_STR,
                            "read partition %d of topic %.*s", p->index,
                            poll->read.topic.n, poll->read.topic.p);
    }
    p->offset = c->instance.reset;
    p->delivered = -1;
    poll->was_reset = true;
    return true;
}

static void on_page(struct rest_call *call)
{
    struct consumer *c = call->state;
    struct poll *poll = c->route;
    for (int i = 0; i < poll->read.n_positions; i++) {
        const struct rest_position *at = &poll->read.positions[i];
        bool held = poll->holds && poll->held.partition == at->partition;
        struct instance_partition *p =
            instance_find(&c->instance, poll->read.topic, at->partition);
        p->delivered = held ? poll->held.offset : at->offset;
        if (at->error == KAFKA_OFFSET_OUT_OF_RANGE &&
            !reset_position(call, p)) {
            return;
        }
    }
    /* Rotate the starting topic and partition, so that none starves. The next
     * round starts after a topic and partition that returned records, or
     * stopped at an invalid record. */
    if (poll->read.n_records > poll->holds ||
        (poll->holds && poll->n_records == 0)) {
        poll->topic->first = poll->read.first;
        c->instance.first = (int32_t)(poll->topic - c->instance.topics) + 1;
    }
    read_next_topic(call);
}

static void prepare_read(struct consumer *c, const struct instance_topic *topic,
                         struct rest_read *read)
{
    *read = (struct rest_read){.topic = topic->name,
                               .topic_id = topic->id,
                               .uncommitted = !c->instance.read_committed,
                               .lenient = true,
                               .impatient = c->instance.n_topics > 1,
                               .each = add_record};
    read->positions = arena_array(&c->arena, (size_t)topic->n_partitions,
                                  sizeof *read->positions);
    for (int i = 0; i < topic->n_partitions; i++) {
        const struct instance_partition *p = &topic->partitions[i];
        if (p->offset >= 0 && !topic->deleted) {
            read->positions[read->n_positions++] = (struct rest_position){
                .partition = p->index, .offset = p->offset};
        }
    }
    read->first = topic->first < read->n_positions ? topic->first : 0;
}

static void read_next_topic(struct rest_call *call)
{
    struct consumer *c = call->state;
    struct poll *poll = c->route;
    int32_t n = c->instance.n_topics;
    if (poll->n_topics_read == n || is_full(call)) {
        if (poll->was_reset) {
            consumer_update(call, UPDATE_AFTER_SEEK, end_round);
        } else {
            end_round(call);
        }
        return;
    }
    poll->topic =
        &c->instance.topics[(poll->first_topic + poll->n_topics_read++) % n];
    prepare_read(c, poll->topic, &poll->read);
    rest_read_page(call, &poll->read, n == 1 ? time_left_ms(call, ROUND_MS) : 0,
                   on_page);
}

static bool has_no_position(const struct instance_partition *p)
{
    return p->offset == NO_POSITION;
}

static bool check_readable(struct rest_call *call)
{
    struct consumer *c = call->state;
    bool all_deleted = !instance_is_subscribed(&c->instance);
    for (int i = 0; i < c->instance.n_topics; i++) {
        all_deleted &= c->instance.topics[i].deleted;
    }
    if (all_deleted) {
        proxy_fail(call, PROXY_NO_TOPIC,
                   "All topics of instance %s were deleted. Create them again, "
                   "or assign others.",
                   c->name.p);
        return false;
    }
    if (consumer_select(c, has_no_position).n > 0) {
        proxy_fail(call, PROXY_ILLEGAL_STATE,
                   "Group %s has no offset for an assigned partition, and "
                   "auto.offset.reset is none. Seek first.",
                   c->group.p);
        return false;
    }
    return true;
}

/* The poll's timeout starts here, after joining the group, so that the first
 * poll has time to return records. */
static void begin_reading(struct rest_call *call)
{
    const struct consumer *c = call->state;
    struct poll *poll = c->route;
    int64_t ms =
        poll->timeout_ms >= 0 ? poll->timeout_ms : c->instance.timeout_ms;
    if (!check_readable(call)) {
        return;
    }
    if (poll->deadline_ms == 0) {
        poll->deadline_ms =
            env_now_ms(call->shard->env) +
            (uint64_t)(ms < LIMIT_REST_WAIT_MS ? ms : LIMIT_REST_WAIT_MS);
    }
    poll->first_topic = c->instance.first;
    poll->bytes = poll->n_topics_read = poll->n_records = 0;
    poll->holds = poll->was_reset = false;
    json_out_array(&call->out, NULL);
    read_next_topic(call);
}

/* ---- the start of a round ------------------------------------------------ */
/* Saves the consumer instance before reading records, so that the member epoch
 * and start offsets are kept even if the client disconnects. */
static void on_updated(struct rest_call *call)
{
    consumer_save(call, begin_reading);
}

/* Returns false only if the Accept header names another record format. */
static bool accepts(const struct rest_call *call, enum record_format format)
{
    static const char prefix[] = "application/vnd.kafka.";
    struct http_text field = http_request_field(&call->request, "accept");
    return field.n == 0 ||
           memmem(field.p, field.n, prefix, sizeof prefix - 1) == NULL ||
           rest_accepts(call, confluent_v2_api.content_type) ||
           rest_accepts(call, format_names[format].media_type);
}

static void begin_round(struct rest_call *call)
{
    const struct consumer *c = call->state;
    if (!rest_check_client_waits(call)) {
        return;
    }
    if (!accepts(call, c->instance.format)) {
        proxy_fail(call, PROXY_WRONG_FORMAT,
                   "Instance %s has another format. Send Accept: %s.",
                   c->name.p, format_names[c->instance.format].media_type);
    } else if (!instance_is_subscribed(&c->instance) &&
               c->instance.n_partitions == 0) {
        proxy_fail(call, PROXY_ILLEGAL_STATE,
                   "Instance %s has no subscription and no assigned "
                   "partitions. Subscribe first.",
                   c->name.p);
    } else {
        consumer_update(call, UPDATE_FOR_POLL, on_updated);
    }
}

/* Whether a link or an image on another site caused the request. Such a request
 * has no Origin header to check, and must not consume records. */
static bool is_embedded_elsewhere(const struct http_request *request)
{
    struct http_text site = http_request_field(request, "sec-fetch-site");
    return (http_text_is(site, "cross-site") ||
            http_text_is(site, "same-site")) &&
           http_request_field(request, "origin").p == NULL;
}

void v2_poll(struct rest_call *call)
{
    struct poll *poll = REST_NEW(call, struct poll, 1);
    int details = 0;
    poll->timeout_ms = -1;
    if (call->request.head) {
        rest_header(call, "Allow", "GET");
        rest_fail(call, HTTP_METHOD_NOT_ALLOWED,
                  "HEAD would discard records. Use GET.");
    } else if (is_embedded_elsewhere(&call->request)) {
        rest_fail(call, HTTP_FORBIDDEN,
                  "A page of another site may not poll. Use a CORS request "
                  "from an origin in http.allowed.origins.");
    } else if (rest_query_int(call, "timeout", -1, INT64_MAX,
                              &poll->timeout_ms) &&
               rest_query_int(call, "max_bytes", -1, INT64_MAX,
                              &poll->max_bytes) &&
               rest_query_choice(call, "details", "false|true", &details)) {
        poll->max_bytes = poll->max_bytes > 0 ? poll->max_bytes : INT64_MAX;
        poll->details = details == 1;
        consumer_load(call, poll, begin_round);
    }
}
