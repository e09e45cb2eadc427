#include "tools/commands/group/membership.h"

#include <string.h>

#include "base/kafka_error.h"
#include "coordinator/classic_assignment.h"
#include "schema/consumer_group_describe.h"
#include "schema/describe_groups.h"
#include "schema/explain_group.h"
#include "schema/share_group_describe.h"
#include "schema/streams_group_describe.h"
#include "tools/cli/row.h"
#include "tools/client/request.h"
#include "tools/commands/group/group_call.h"

typedef struct streams_group_describe_response_topology streams_topology;
typedef struct streams_group_describe_response_subtopology subtopology;
typedef struct streams_group_describe_response_task_ids task_ids;

bool group_has_type(const json_t *group, const char *type)
{
    return row_is(group, "type", type);
}

/* Appends "orders/3" for a partition, or "0_3" for a task. */
static void add_numbered(json_t *list, struct wire_str name, char separator,
                         const int32_t *numbers, int n)
{
    for (int i = 0; i < n; i++) {
        json_array_append_new(
            list, json_sprintf("%.*s%c%d", (int)name.n, name.p, separator,
                               (int)numbers[i]));
    }
}

static json_t *group_row(const struct coordinator_call *call, const char *type,
                         struct wire_str state, struct wire_str assignor)
{
    return json_pack("{s:o, s:s, s:o, s:o, s:i, s:[]}", "group",
                     output_text(call->name), "type", type, "state",
                     output_wire(state), "assignor", output_wire(assignor),
                     "coordinator", (int)call->node, "members");
}

static json_t *member_row(struct wire_str id, struct wire_str instance,
                          struct wire_str client, struct wire_str host,
                          json_t *partitions)
{
    return json_pack("{s:o, s:o, s:o, s:o, s:o}", "member", output_wire(id),
                     "instance", output_wire(instance), "client",
                     output_wire(client), "host", output_wire(host),
                     "partitions", partitions);
}

/* ---- consumer groups ----------------------------------------------------- */
static json_t *classic_member(const struct describe_groups_response_member *m)
{
    struct arena arena;
    json_t *partitions = json_array();
    arena_init(&arena, CLASSIC_ASSIGNMENT_BYTES_MAX);
    struct consumer_protocol_assignment a =
        classic_assignment(m->member_assignment, &arena);
    for (int i = 0; i < a.n_assigned_partitions; i++) {
        add_numbered(partitions, a.assigned_partitions[i].topic, '/',
                     a.assigned_partitions[i].partitions,
                     a.assigned_partitions[i].n_partitions);
    }
    arena_free(&arena);
    return member_row(m->member_id, m->group_instance_id, m->client_id,
                      m->client_host, partitions);
}

static int16_t describe_classic(const struct cli *cli, const char *name,
                                json_t **group)
{
    struct wire_str id = wire_str_of(name);
    const struct describe_groups_request in = {.groups = &id, .n_groups = 1};
    struct describe_groups_response r;
    struct coordinator_call call = {.name = name,
                                    .api = API_DESCRIBE_GROUPS,
                                    .version = 4,
                                    .request = &in,
                                    .response = &r};
    if (!coordinator_send(cli, &call)) {
        return call.error;
    }
    struct wire_str assignor = r.groups->protocol_data;
    *group = group_row(&call, "consumer", r.groups->group_state,
                       assignor.n > 0 ? assignor : WIRE_STR("-"));
    for (int i = 0; i < r.groups->n_members; i++) {
        json_array_append_new(json_object_get(*group, "members"),
                              classic_member(&r.groups->members[i]));
    }
    return KAFKA_NONE;
}

static json_t *consumer_member(
    const struct consumer_group_describe_response_member *m)
{
    json_t *partitions = json_array();
    for (int i = 0; i < m->assignment.n_topic_partitions; i++) {
        const struct consumer_group_describe_response_topic_partitions *t =
            &m->assignment.topic_partitions[i];
        add_numbered(partitions, t->topic_name, '/', t->partitions,
                     t->n_partitions);
    }
    return member_row(m->member_id, m->instance_id, m->client_id,
                      m->client_host, partitions);
}

/* NULL unless the group uses the consumer protocol (KIP-848). */
static json_t *describe_consumer(const struct cli *cli, const char *name)
{
    struct wire_str id = wire_str_of(name);
    const struct consumer_group_describe_request in = {.group_ids = &id,
                                                       .n_group_ids = 1};
    struct consumer_group_describe_response r;
    struct coordinator_call call = {.name = name,
                                    .api = API_CONSUMER_GROUP_DESCRIBE,
                                    .request = &in,
                                    .response = &r};
    if (!coordinator_send(cli, &call)) {
        return NULL;
    }
    json_t *group = group_row(&call, "consumer", r.groups->group_state,
                              r.groups->assignor_name);
    for (int i = 0; i < r.groups->n_members; i++) {
        json_array_append_new(json_object_get(group, "members"),
                              consumer_member(&r.groups->members[i]));
    }
    return group;
}

/* ---- share groups -------------------------------------------------------- */
static json_t *share_member(
    const struct share_group_describe_response_member *m)
{
    json_t *partitions = json_array();
    for (int i = 0; i < m->assignment.n_topic_partitions; i++) {
        const struct share_group_describe_response_topic_partitions *t =
            &m->assignment.topic_partitions[i];
        add_numbered(partitions, t->topic_name, '/', t->partitions,
                     t->n_partitions);
    }
    return member_row(m->member_id, WIRE_NULL_STR, m->client_id, m->client_host,
                      partitions);
}

static int16_t describe_share(const struct cli *cli, const char *name,
                              struct membership *out)
{
    *out = (struct membership){0};
    struct wire_str id = wire_str_of(name);
    const struct share_group_describe_request in = {
        .group_ids = &id,
        .n_group_ids = 1,
        .include_authorized_operations = true};
    struct share_group_describe_response r;
    struct coordinator_call call = {.name = name,
                                    .api = API_SHARE_GROUP_DESCRIBE,
                                    .version = 1,
                                    .request = &in,
                                    .response = &r};
    if (!coordinator_send(cli, &call)) {
        return call.error;
    }
    out->operations = r.groups->authorized_operations;
    out->group = group_row(&call, "share", r.groups->group_state,
                           r.groups->assignor_name);
    for (int i = 0; i < r.groups->n_members; i++) {
        json_array_append_new(json_object_get(out->group, "members"),
                              share_member(&r.groups->members[i]));
    }
    return KAFKA_NONE;
}

/* ---- streams groups ------------------------------------------------------ */
static int count_inputs(const subtopology *s)
{
    return s->n_source_topics + s->n_repartition_source_topics;
}

static struct wire_str input_topic(const subtopology *s, int i)
{
    return i < s->n_source_topics
               ? s->source_topics[i]
               : s->repartition_source_topics[i - s->n_source_topics].name;
}

static json_t *input_topics(const streams_topology *t)
{
    json_t *list = json_array();
    for (int i = 0; t != NULL && i < t->n_subtopologies; i++) {
        for (int k = 0; k < count_inputs(&t->subtopologies[i]); k++) {
            json_array_append_new(
                list, output_wire(input_topic(&t->subtopologies[i], k)));
        }
    }
    return list;
}

static void add_task_inputs(json_t *list, const streams_topology *t,
                            const task_ids *tasks)
{
    for (int i = 0; t != NULL && i < t->n_subtopologies; i++) {
        const subtopology *s = &t->subtopologies[i];
        bool own = wire_str_equal(s->subtopology_id, tasks->subtopology_id);
        for (int k = 0; own && k < count_inputs(s); k++) {
            add_numbered(list, input_topic(s, k), '/', tasks->partitions,
                         tasks->n_partitions);
        }
    }
}

static json_t *task_names(const task_ids *tasks, int n)
{
    json_t *list = json_array();
    for (int i = 0; i < n; i++) {
        add_numbered(list, tasks[i].subtopology_id, '_', tasks[i].partitions,
                     tasks[i].n_partitions);
    }
    return list;
}

static json_t *streams_member(
    const struct streams_group_describe_response_member *m,
    const streams_topology *t)
{
    const struct streams_group_describe_response_assignment *a = &m->assignment;
    const struct streams_group_describe_response_endpoint *e = m->user_endpoint;
    json_t *partitions = json_array();
    for (int i = 0; i < a->n_active_tasks; i++) {
        add_task_inputs(partitions, t, &a->active_tasks[i]);
    }
    json_t *endpoint = e == NULL ? NULL
                                 : json_sprintf("%.*s:%d", (int)e->host.n,
                                                e->host.p, (int)e->port);
    return json_pack(
        "{s:o, s:o, s:o, s:o, s:o, s:o?, s:o, s:o, s:o}", "member",
        output_wire(m->member_id), "instance", output_wire(m->instance_id),
        "client", output_wire(m->client_id), "host",
        output_wire(m->client_host), "process", output_wire(m->process_id),
        "endpoint", endpoint, "active_tasks",
        task_names(a->active_tasks, a->n_active_tasks), "standby_tasks",
        task_names(a->standby_tasks, a->n_standby_tasks), "partitions",
        partitions);
}

static int16_t describe_streams(const struct cli *cli, const char *name,
                                struct membership *out)
{
    struct wire_str id = wire_str_of(name);
    const struct streams_group_describe_request in = {
        .group_ids = &id,
        .n_group_ids = 1,
        .include_authorized_operations = true};
    struct streams_group_describe_response r;
    struct coordinator_call call = {.name = name,
                                    .api = API_STREAMS_GROUP_DESCRIBE,
                                    .request = &in,
                                    .response = &r};
    if (!coordinator_send(cli, &call)) {
        return call.error;
    }
    const struct streams_group_describe_response_group *g = r.groups;
    out->operations = g->authorized_operations;
    out->group =
        group_row(&call, "streams", g->group_state, WIRE_STR("sticky"));
    json_object_set_new(out->group, "topics", input_topics(g->topology));
    for (int i = 0; i < g->n_members; i++) {
        json_array_append_new(json_object_get(out->group, "members"),
                              streams_member(&g->members[i], g->topology));
    }
    return KAFKA_NONE;
}

/* ---- finding the type ---------------------------------------------------- */

static int fail(const struct cli *cli, const char *name, int16_t error)
{
    return group_call_fail(cli, name, API_DESCRIBE_GROUPS, error);
}

/* Whether the error leaves the group's type unknown. Other errors apply to a
 * group of any type, so the next request reports them. */
static bool is_undecided(int16_t error)
{
    return coordinator_error_passes(error) ||
           error == KAFKA_TOPIC_AUTHORIZATION_FAILED;
}

int membership_describe(const struct cli *cli, const char *name,
                        struct membership *out)
{
    int16_t error = describe_share(cli, name, out);
    if (error != KAFKA_NONE && !is_undecided(error)) {
        error = describe_streams(cli, name, out);
    }
    return is_undecided(error) ? fail(cli, name, error) : EXIT_DONE;
}

bool group_is_dead(const json_t *group)
{
    return row_is(group, "state", "Dead");
}

json_t *membership_describe_any(const struct cli *cli, const char *name,
                                int *status)
{
    struct membership other = {0};
    json_t *group = describe_consumer(cli, name);
    int16_t error = group != NULL ? (int16_t)KAFKA_NONE
                                  : describe_classic(cli, name, &group);
    /* DescribeGroups reports groups of other types as dead. */
    *status = group == NULL          ? fail(cli, name, error)
              : group_is_dead(group) ? membership_describe(cli, name, &other)
                                     : EXIT_DONE;
    if (*status == EXIT_DONE && other.group == NULL) {
        return group;
    }
    json_decref(group);
    return other.group;
}

bool membership_exists(const struct cli *cli, const char *name)
{
    struct membership m = {0};
    json_t *classic = NULL;
    bool exists = describe_classic(cli, name, &classic) == KAFKA_NONE &&
                  !group_is_dead(classic);
    m.group = exists ? NULL : describe_consumer(cli, name);
    exists = exists || m.group != NULL ||
             describe_share(cli, name, &m) == KAFKA_NONE ||
             describe_streams(cli, name, &m) == KAFKA_NONE;
    json_decref(classic);
    json_decref(m.group);
    return exists;
}

int membership_is_share(const struct cli *cli, const char *name, bool *share)
{
    struct membership m;
    int16_t error = describe_share(cli, name, &m);
    *share = error == KAFKA_NONE || error == KAFKA_TOPIC_AUTHORIZATION_FAILED;
    json_decref(m.group);
    return coordinator_error_passes(error) ? fail(cli, name, error) : EXIT_DONE;
}

int membership_check_support(const struct cli *cli, const char *name)
{
    struct membership m;
    int16_t error = describe_share(cli, name, &m);
    json_decref(m.group);
    if (error == KAFKA_UNSUPPORTED_VERSION) {
        return cli_fail(
            cli, EXIT_FAILED,
            "Cannot use share group %s: the cluster does not support share "
            "groups (UNSUPPORTED_VERSION). Finish its upgrade, and check that "
            "the feature share.version is 1.",
            name);
    }
    return error == KAFKA_NONE || error == KAFKA_GROUP_ID_NOT_FOUND ||
                   error == KAFKA_TOPIC_AUTHORIZATION_FAILED
               ? EXIT_DONE
               : fail(cli, name, error);
}

int membership_check_new_share(const struct cli *cli, const char *name)
{
    const struct explain_group_request in = {.group_id = wire_str_of(name)};
    struct explain_group_response r;
    struct coordinator_call call = {
        .name = name, .api = API_EXPLAIN_GROUP, .request = &in, .response = &r};
    int status = membership_check_support(cli, name);
    if (status != EXIT_DONE || !coordinator_try(cli, &call)) {
        return status;
    }
    return cli_fail(cli, EXIT_FAILED,
                    "Group %s exists, but is not a share group. Omit --share, "
                    "or choose another name.",
                    name);
}
