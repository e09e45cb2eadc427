/* v2: the routes of a consumer instance that name partitions: manual
 * assignment, seeks and committed offsets. */
#include "http/confluent/group_offsets.h"
#include "http/confluent/membership.h"
#include "http/confluent/routes.h"
#include "http/limits.h"

/* As the `offset` argument of read_partitions: take each partition's offset
 * from the request body. */
#define GIVEN_OFFSETS 0

/* Parses the body's list "offsets" if `offset` is GIVEN_OFFSETS. Otherwise
 * parses the list "partitions", and gives each item `offset`. Returns NULL
 * after failing the call. */
static struct partition_selection *read_partitions(struct rest_call *call,
                                                   int64_t offset)
{
    struct partition_selection *s =
        REST_NEW(call, struct partition_selection, 1);
    struct json_in list, item = {0};
    bool given = offset == GIVEN_OFFSETS;
    const char *name = given ? "offsets" : "partitions";
    rest_warn_of_fields(call, call->json, name);
    if (!proxy_field_list(call, name, REST_REQUIRED, LIMIT_REST_PARTITIONS,
                          &list)) {
        return NULL;
    }
    s->list = REST_NEW(call, struct named_partition, json_in_count(list));
    while (json_in_next(list, NULL, &item)) {
        struct named_partition *p = &s->list[s->n++];
        int64_t index = 0;
        p->offset = offset;
        rest_warn_of_fields(
            call, item,
            given ? "topic|partition|offset|metadata" : "topic|partition");
        if (!rest_field_str(call, item, "topic", REST_REQUIRED, &p->topic) ||
            !rest_field_int(call, item, "partition", REST_REQUIRED, 0,
                            INT32_MAX, &index) ||
            !rest_field_str(call, item, "metadata", REST_OPTIONAL,
                            &p->metadata) ||
            (given && !rest_field_int(call, item, "offset", REST_REQUIRED, -1,
                                      INT64_MAX - 1, &p->offset))) {
            return NULL;
        }
        p->partition = (int32_t)index;
    }
    s->n = named_partitions_sort(s->list, s->n);
    return s;
}

static void begin_partition(struct json_out *o, struct wire_str topic,
                            int32_t partition)
{
    json_out_object(o, NULL);
    json_out_str(o, "topic", topic);
    json_out_int(o, "partition", partition);
}

/* ---- assignments --------------------------------------------------------- */
static void replace_assignment(struct rest_call *call)
{
    struct consumer *c = call->state;
    const struct partition_selection *s = c->route;
    instance_assign(&c->instance, &c->arena, s->list, s->n);
    consumer_save_and_respond(call);
}

static void assign(struct rest_call *call)
{
    const struct consumer *c = call->state;
    if (instance_is_subscribed(&c->instance)) {
        proxy_fail(call, PROXY_ILLEGAL_STATE,
                   "Instance %s has a subscription. DELETE it before assigning "
                   "partitions.",
                   c->name.p);
    } else {
        consumer_update(call, UPDATE_FOR_RELEASE, replace_assignment);
    }
}

static bool set_topic_id(struct rest_call *call,
                         const struct metadata_response_topic *topic,
                         struct partition_selection *s)
{
    if (rest_failed(call, topic->error_code, WIRE_NULL_STR, "assign topic %.*s",
                    topic->name.n, topic->name.p)) {
        return false;
    }
    for (struct named_partition *p = s->list; p < s->list + s->n; p++) {
        if (!wire_str_equal(p->topic, topic->name)) {
            continue;
        }
        if (p->partition >= topic->n_partitions) {
            proxy_fail(call, PROXY_NO_PARTITION,
                       "Topic %s has no partition %d. Use a number below its "
                       "partition count.",
                       p->topic.p, p->partition);
            return false;
        }
        p->topic_id = topic->topic_id;
    }
    return true;
}

static void on_topics(struct rest_call *call, const void *response)
{
    const struct metadata_response *r = response;
    for (int i = 0; i < r->n_topics; i++) {
        if (!set_topic_id(call, &r->topics[i], call->state)) {
            return;
        }
    }
    consumer_load(call, call->state, assign);
}

void v2_assign(struct rest_call *call)
{
    struct partition_selection *s = call->state =
        read_partitions(call, NO_POSITION);
    if (s == NULL) {
        return;
    }
    struct metadata_request request = {
        .topics = REST_NEW(call, struct metadata_request_topic, s->n)};
    for (int32_t i = 0; i < s->n;
         i += named_partitions_of_topic(s->list + i, s->n - i)) {
        request.topics[request.n_topics++].name = s->list[i].topic;
    }
    rest_kafka(call, API_METADATA, PROXY_METADATA_VERSION, &request, on_topics);
}

static void write_assignments(struct rest_call *call)
{
    const struct consumer *c = call->state;
    json_out_object(&call->out, NULL);
    json_out_array(&call->out, "partitions");
    for (int t = 0; t < c->instance.n_topics; t++) {
        const struct instance_topic *topic = &c->instance.topics[t];
        for (int i = 0; i < topic->n_partitions; i++) {
            begin_partition(&call->out, topic->name,
                            topic->partitions[i].index);
            json_out_end(&call->out);
        }
    }
    rest_respond(call, HTTP_OK);
}

void v2_assignments(struct rest_call *call)
{
    consumer_load(call, NULL, write_assignments);
}

/* ---- seeks --------------------------------------------------------------- */
struct seek {
    const struct partition_selection *named;
    int64_t end; /* REST_EARLIEST, REST_LATEST or GIVEN_OFFSETS */
};

static void move_positions(struct rest_call *call)
{
    struct consumer *c = call->state;
    const struct seek *seek = c->route;
    bool all = seek->named->n == 0 && seek->end != GIVEN_OFFSETS;
    for (int i = 0; all && i < c->instance.n_partitions; i++) {
        c->instance.partitions[i].offset = seek->end;
    }
    for (int i = 0; i < seek->named->n; i++) {
        const struct named_partition *to = &seek->named->list[i];
        struct instance_partition *p =
            instance_find(&c->instance, to->topic, to->partition);
        if (p == NULL) {
            proxy_fail(call, PROXY_ILLEGAL_STATE,
                       "Cannot seek: %s/%d is not assigned to instance %s. "
                       "Assign it, or poll until the group does.",
                       to->topic.p, to->partition, c->name.p);
            return;
        }
        if (to->offset < 0 && seek->end == GIVEN_OFFSETS) {
            rest_fail(call, HTTP_UNPROCESSABLE,
                      "Cannot seek to a negative offset. Use "
                      "positions/beginning or positions/end.");
            return;
        }
        p->offset = to->offset;
    }
    consumer_update(call, UPDATE_AFTER_SEEK, consumer_save_and_respond);
}

static void prepare_seek(struct rest_call *call)
{
    consumer_update(call, UPDATE_FOR_SEEK, move_positions);
}

static void seek_to(struct rest_call *call, int64_t end)
{
    struct seek *seek = REST_NEW(call, struct seek, 1);
    *seek = (struct seek){read_partitions(call, end), end};
    if (seek->named != NULL) {
        consumer_load(call, seek, prepare_seek);
    }
}

void v2_seek(struct rest_call *call)
{
    seek_to(call, GIVEN_OFFSETS);
}

void v2_seek_to_beginning(struct rest_call *call)
{
    seek_to(call, REST_EARLIEST);
}

void v2_seek_to_end(struct rest_call *call)
{
    seek_to(call, REST_LATEST);
}

/* ---- commits ------------------------------------------------------------- */
struct commit {
    struct partition_selection *named; /* NULL: all positions */
    int32_t loaded_epoch;
};

static void respond_committed(struct rest_call *call)
{
    json_out_array(&call->out, NULL);
    rest_respond(call, HTTP_OK);
}

static void on_committed(struct rest_call *call, const void *response)
{
    const struct consumer *c = call->state;
    if (!rest_failed(call, offset_commit_error(response), WIRE_NULL_STR,
                     "commit the offsets of group %s", c->group.p)) {
        respond_committed(call);
    }
}

static bool has_position(const struct instance_partition *p)
{
    return p->offset >= 0;
}

static void send_commit(struct rest_call *call)
{
    struct consumer *c = call->state;
    const struct commit *commit = c->route;
    struct partition_selection s = commit->named != NULL
                                       ? *commit->named
                                       : consumer_select(c, has_position);
    if (s.n > 0) {
        consumer_commit_offsets(call, s, on_committed);
    } else {
        respond_committed(call);
    }
}

/* Saves the instance only if its member epoch has changed, so that a commit
 * does not disturb a concurrent poll. */
static void on_renewed(struct rest_call *call)
{
    const struct consumer *c = call->state;
    const struct commit *commit = c->route;
    if (c->instance.member_epoch != commit->loaded_epoch) {
        consumer_save(call, send_commit);
    } else {
        send_commit(call);
    }
}

static void prepare_commit(struct rest_call *call)
{
    const struct consumer *c = call->state;
    struct commit *commit = c->route;
    commit->loaded_epoch = c->instance.member_epoch;
    consumer_update(call, UPDATE_FOR_COMMIT, on_renewed);
}

void v2_commit(struct rest_call *call)
{
    struct commit *commit = REST_NEW(call, struct commit, 1);
    if (json_in_is_set(call->json) &&
        !rest_fields_are(call, call->json, "offsets")) {
        return;
    }
    if (json_in_is_set(json_in_get(call->json, "offsets"))) {
        commit->named = read_partitions(call, GIVEN_OFFSETS);
        if (commit->named == NULL) {
            return;
        }
        for (int i = 0; i < commit->named->n; i++) {
            /* Add 1: the client names the last record that it processed, but
             * Kafka stores the offset of the next record. */
            commit->named->list[i].offset++;
        }
    }
    consumer_load(call, commit, prepare_commit);
}

static void on_committed_read(struct rest_call *call, const void *response)
{
    const struct offset_fetch_response *r = response;
    const struct consumer *c = call->state;
    if (rest_failed(call, offset_fetch_error(r), WIRE_NULL_STR,
                    "read the offsets of group %s", c->group.p)) {
        return;
    }
    json_out_object(&call->out, NULL);
    json_out_array(&call->out, "offsets");
    for (int t = 0; t < r->n_topics; t++) {
        for (int i = 0; i < r->topics[t].n_partitions; i++) {
            const struct offset_fetch_response_partition *p =
                &r->topics[t].partitions[i];
            if (p->committed_offset >= 0) {
                begin_partition(&call->out, r->topics[t].name,
                                p->partition_index);
                json_out_int64(&call->out, "offset", p->committed_offset);
                json_out_str(&call->out, "metadata", p->metadata);
                json_out_end(&call->out);
            }
        }
    }
    rest_respond(call, HTTP_OK);
}

static void read_committed(struct rest_call *call)
{
    const struct consumer *c = call->state;
    consumer_fetch_offsets(call, *(const struct partition_selection *)c->route,
                           on_committed_read);
}

void v2_committed(struct rest_call *call)
{
    struct partition_selection *s = read_partitions(call, NO_POSITION);
    if (s != NULL) {
        consumer_load(call, s, read_committed);
    }
}
