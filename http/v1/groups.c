/* /v1/groups: groups and their members. */
#include "coordinator/classic_assignment.h"
#include "http/limits.h"
#include "http/v1/v1.h"
#include "schema/consumer_group_describe.h"
#include "schema/delete_groups.h"
#include "schema/describe_groups.h"
#include "schema/list_groups.h"
#include "schema/share_group_describe.h"
#include "schema/streams_group_describe.h"

/* Writes the group's fields, and leaves the JSON object open. */
static void write_group(struct json_out *o,
                        const struct list_groups_response_group *g)
{
    json_out_object(o, NULL);
    json_out_str(o, "name", g->group_id);
    json_out_str(o, "type", g->group_type);
    json_out_str(o, "state", g->group_state);
    json_out_str(o, "protocol_type", g->protocol_type);
}

static void write_list(struct rest_call *call)
{
    const struct list_groups_response *r = call->state;
    json_out_object(&call->out, NULL);
    json_out_array(&call->out, "groups");
    for (int32_t i = 0; i < r->n_groups; i++) {
        write_group(&call->out, &r->groups[i]);
        json_out_end(&call->out);
    }
}

static void on_list(struct rest_call *call, const void *response)
{
    const struct list_groups_response *r = response;
    if (!rest_failed(call, r->error_code, WIRE_NULL_STR, "list the groups")) {
        call->state = arena_copy(&call->arena, r, sizeof *r);
        v1_respond_rows(call, (size_t)r->n_groups, write_list);
    }
}

void v1_group_list(struct rest_call *call)
{
    rest_kafka(call, API_LIST_GROUPS, 5, &(struct list_groups_request){0},
               on_list);
}

/* ---- describe ------------------------------------------------------------ */
/* Writes the member's fields, and leaves its JSON object and `assignment` array
 * open. */
static void write_member(struct json_out *o,
                         const struct describe_groups_response_member *m)
{
    json_out_object(o, NULL);
    json_out_str(o, "member_id", m->member_id);
    json_out_str(o, "instance_id", m->group_instance_id);
    json_out_str(o, "client_id", m->client_id);
    json_out_str(o, "host", m->client_host);
    json_out_array(o, "assignment");
}

static void write_assigned(struct json_out *o, struct wire_str topic,
                           const int32_t *partitions, int32_t n)
{
    json_out_object(o, NULL);
    json_out_str(o, "topic", topic);
    json_out_ints(o, "partitions", partitions, n);
    json_out_end(o);
}

static void write_classic_assignment(struct json_out *o,
                                     struct wire_bytes bytes)
{
    struct arena arena;
    arena_init(&arena, LIMIT_REST_MEMORY);
    struct consumer_protocol_assignment a = classic_assignment(bytes, &arena);
    for (int32_t i = 0; i < a.n_assigned_partitions; i++) {
        write_assigned(o, a.assigned_partitions[i].topic,
                       a.assigned_partitions[i].partitions,
                       a.assigned_partitions[i].n_partitions);
    }
    arena_free(&arena);
}

static void write_classic(struct rest_call *call)
{
    const struct describe_groups_response_group *g = call->state;
    struct json_out *o = &call->out;
    write_group(o, &(struct list_groups_response_group){
                       .group_id = g->group_id,
                       .protocol_type = g->protocol_type,
                       .group_state = g->group_state,
                       .group_type = WIRE_STR("classic")});
    json_out_str(o, "assignor", g->protocol_data);
    json_out_array(o, "members");
    for (int32_t i = 0; i < g->n_members; i++) {
        write_member(o, &g->members[i]);
        if (wire_str_is(g->protocol_type, "consumer")) {
            write_classic_assignment(o, g->members[i].member_assignment);
        }
        json_out_end(o);
        json_out_end(o);
    }
}

/* Writes a group with server-side assignment, and leaves the `members` array
 * open. */
static void begin_members(struct json_out *o, struct wire_str name,
                          struct wire_str type, struct wire_str state,
                          struct wire_str assignor)
{
    write_group(o, &(struct list_groups_response_group){.group_id = name,
                                                        .protocol_type = type,
                                                        .group_state = state,
                                                        .group_type = type});
    json_out_str(o, "assignor", assignor);
    json_out_array(o, "members");
}

static void write_consumer(struct rest_call *call)
{
    const struct consumer_group_describe_response_group *g = call->state;
    struct json_out *o = &call->out;
    begin_members(o, g->group_id, WIRE_STR("consumer"), g->group_state,
                  g->assignor_name);
    for (int32_t i = 0; i < g->n_members; i++) {
        const struct consumer_group_describe_response_member *m =
            &g->members[i];
        write_member(o, &(struct describe_groups_response_member){
                            .member_id = m->member_id,
                            .group_instance_id = m->instance_id,
                            .client_id = m->client_id,
                            .client_host = m->client_host});
        for (int32_t j = 0; j < m->assignment.n_topic_partitions; j++) {
            const struct consumer_group_describe_response_topic_partitions *t =
                &m->assignment.topic_partitions[j];
            write_assigned(o, t->topic_name, t->partitions, t->n_partitions);
        }
        json_out_end(o);
        json_out_end(o);
    }
}

static void write_share(struct rest_call *call)
{
    const struct share_group_describe_response_group *g = call->state;
    struct json_out *o = &call->out;
    begin_members(o, g->group_id, WIRE_STR("share"), g->group_state,
                  g->assignor_name);
    for (int32_t i = 0; i < g->n_members; i++) {
        const struct share_group_describe_response_member *m = &g->members[i];
        write_member(o, &(struct describe_groups_response_member){
                            .member_id = m->member_id,
                            .group_instance_id = WIRE_NULL_STR,
                            .client_id = m->client_id,
                            .client_host = m->client_host});
        for (int32_t j = 0; j < m->assignment.n_topic_partitions; j++) {
            const struct share_group_describe_response_topic_partitions *t =
                &m->assignment.topic_partitions[j];
            write_assigned(o, t->topic_name, t->partitions, t->n_partitions);
        }
        json_out_end(o);
        json_out_end(o);
    }
}

/* Writes a streams group. Its members have tasks instead of partitions, so each
 * JSON `assignment` array stays empty. */
static void write_streams(struct rest_call *call)
{
    const struct streams_group_describe_response_group *g = call->state;
    struct json_out *o = &call->out;
    begin_members(o, g->group_id, WIRE_STR("streams"), g->group_state,
                  WIRE_STR("sticky"));
    for (int32_t i = 0; i < g->n_members; i++) {
        const struct streams_group_describe_response_member *m = &g->members[i];
        write_member(o, &(struct describe_groups_response_member){
                            .member_id = m->member_id,
                            .group_instance_id = m->instance_id,
                            .client_id = m->client_id,
                            .client_host = m->client_host});
        json_out_end(o);
        json_out_array(o, "active_tasks");
        for (int32_t j = 0; j < m->assignment.n_active_tasks; j++) {
            const struct streams_group_describe_response_task_ids *t =
                &m->assignment.active_tasks[j];
            json_out_object(o, NULL);
            json_out_str(o, "subtopology", t->subtopology_id);
            json_out_ints(o, "partitions", t->partitions, t->n_partitions);
            json_out_end(o);
        }
        json_out_end(o);
        json_out_end(o);
    }
}

static bool failed(struct rest_call *call, int16_t code, struct wire_str detail,
                   const char *action)
{
    return rest_failed(call, code, detail, "%s group %s", action,
                       rest_path(call, "group").p);
}

static void on_classic(struct rest_call *call, const void *response)
{
    const struct describe_groups_response *r = response;
    if (rest_has_one(call, r->n_groups) &&
        !failed(call, r->groups->error_code, r->groups->error_message,
                "describe")) {
        call->state = r->groups;
        rest_work(call, call->arena.used, write_classic, rest_respond_ok);
    }
}

/* Responds with the group or its error. Returns false if this API does not know
 * the group, so that the caller can try the API of another group type. */
static bool respond_if_found(struct rest_call *call, void *group, int16_t code,
                             struct wire_str detail,
                             void (*write)(struct rest_call *call))
{
    if (code == KAFKA_GROUP_ID_NOT_FOUND || code == KAFKA_UNSUPPORTED_VERSION) {
        return false;
    }
    if (!failed(call, code, detail, "describe")) {
        call->state = group;
        rest_work(call, call->arena.used, write, rest_respond_ok);
    }
    return true;
}

static void on_streams(struct rest_call *call, const void *response)
{
    const struct streams_group_describe_response *r = response;
    if (rest_has_one(call, r->n_groups) &&
        !respond_if_found(call, r->groups, r->groups->error_code,
                          r->groups->error_message, write_streams)) {
        struct wire_str name = rest_path(call, "group");
        struct describe_groups_request in = {.groups = &name, .n_groups = 1};
        rest_kafka(call, API_DESCRIBE_GROUPS, 6, &in, on_classic);
    }
}

static void on_share(struct rest_call *call, const void *response)
{
    const struct share_group_describe_response *r = response;
    if (rest_has_one(call, r->n_groups) &&
        !respond_if_found(call, r->groups, r->groups->error_code,
                          r->groups->error_message, write_share)) {
        struct wire_str name = rest_path(call, "group");
        struct streams_group_describe_request in = {.group_ids = &name,
                                                    .n_group_ids = 1};
        rest_kafka(call, API_STREAMS_GROUP_DESCRIBE, 0, &in, on_streams);
    }
}

static void on_consumer(struct rest_call *call, const void *response)
{
    const struct consumer_group_describe_response *r = response;
    if (rest_has_one(call, r->n_groups) &&
        !respond_if_found(call, r->groups, r->groups->error_code,
                          r->groups->error_message, write_consumer)) {
        struct wire_str name = rest_path(call, "group");
        struct share_group_describe_request in = {.group_ids = &name,
                                                  .n_group_ids = 1};
        rest_kafka(call, API_SHARE_GROUP_DESCRIBE, 1, &in, on_share);
    }
}

void v1_group_describe(struct rest_call *call)
{
    struct wire_str name = rest_path(call, "group");
    struct consumer_group_describe_request in = {.group_ids = &name,
                                                 .n_group_ids = 1};
    rest_kafka(call, API_CONSUMER_GROUP_DESCRIBE, 0, &in, on_consumer);
}

/* ---- delete -------------------------------------------------------------- */
static void on_deleted(struct rest_call *call, const void *response)
{
    const struct delete_groups_response *r = response;
    if (rest_has_one(call, r->n_results) &&
        !failed(call, r->results->error_code, WIRE_NULL_STR, "delete")) {
        rest_respond(call, HTTP_NO_CONTENT);
    }
}

void v1_group_delete(struct rest_call *call)
{
    struct wire_str name = rest_path(call, "group");
    struct delete_groups_request in = {.groups_names = &name,
                                       .n_groups_names = 1};
    rest_kafka(call, API_DELETE_GROUPS, 2, &in, on_deleted);
}
