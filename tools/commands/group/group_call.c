#include "tools/commands/group/group_call.h"

#include <stdio.h>
#include <string.h>

#include "base/kafka_error.h"
#include "base/mem.h"
#include "schema/delete_groups.h"
#include "schema/list_groups.h"
#include "schema/offset_commit.h"
#include "schema/offset_delete.h"
#include "schema/offset_fetch.h"
#include "tools/client/request.h"
#include "tools/commands/group/membership.h"
#include "tools/commands/group/share_offsets.h"

#define LIST_VERSION 4 /* the first version with group states */

static bool has_members(int16_t err)
{
    return err == KAFKA_UNKNOWN_MEMBER_ID || err == KAFKA_NON_EMPTY_GROUP ||
           err == KAFKA_GROUP_SUBSCRIBED_TO_TOPIC;
}

int group_call_fail(const struct cli *cli, const char *group, int16_t api,
                    int16_t error)
{
    const char *done = kafka_api_is_read(api)     ? "described"
                       : api == API_DELETE_GROUPS ? "deleted"
                                                  : "changed";
    char what[400];
    if (!kafka_api_is_read(api) &&
        (client_lost_response() || coordinator_error_passes(error) ||
         client_is_timeout(error))) {
        snprintf(what, sizeof what, "group %.250s", group);
        return change_timed_out(cli, what);
    }
    if (error == KAFKA_GROUP_ID_NOT_FOUND) {
        return client_no_group(cli, group);
    }
    if (has_members(error)) {
        return cli_fail(cli, EXIT_FAILED,
                        "Group %s was not %s: it has active members. Stop them "
                        "first; `flotilla group describe %s` lists them.",
                        group, done, group);
    }
    snprintf(what, sizeof what, "Group %.300s was not %s", group, done);
    return coordinator_error_passes(error)
               ? client_no_answer(cli, what)
               : client_fail(cli, error, what, NULL);
}

int group_request(const struct cli *cli, struct coordinator_call *call)
{
    return coordinator_send(cli, call)
               ? EXIT_DONE
               : group_call_fail(cli, call->name, call->api, call->error);
}

int group_delete(const struct cli *cli, const char *group)
{
    struct wire_str name = wire_str_of(group);
    const struct delete_groups_request in = {&name, 1};
    struct delete_groups_response out;
    struct coordinator_call call = {.name = group,
                                    .api = API_DELETE_GROUPS,
                                    .request = &in,
                                    .response = &out};
    bool existed = membership_exists(cli, group);
    bool gone = coordinator_send(cli, &call) ||
                (existed && client_lost_response() &&
                 call.error == KAFKA_GROUP_ID_NOT_FOUND);
    return gone ? EXIT_DONE : group_call_fail(cli, group, call.api, call.error);
}

void group_set_error(struct offset_list *list, struct wire_str topic,
                     int32_t partition, int16_t error)
{
    for (int i = 0; error != KAFKA_NONE && i < list->n; i++) {
        struct partition_offset *p = &list->items[i];
        if ((partition < 0 || p->partition == partition) &&
            wire_str_is(topic, p->topic)) {
            p->error = error;
        }
    }
}

/* Stores `code` in *error if it concerns the whole group. Some responses report
 * such an error only in their partitions. */
static void note_group_error(void *error, int16_t code)
{
    if (coordinator_error_passes(code) || code == KAFKA_UNKNOWN_MEMBER_ID ||
        code == KAFKA_REQUEST_TIMED_OUT ||
        code == KAFKA_GROUP_AUTHORIZATION_FAILED) {
        *(int16_t *)error = code;
    }
}

static int16_t offset_commit_error(const void *response)
{
    int16_t error = KAFKA_NONE;
    codec_errors(&offset_commit_response_message, response, 7, note_group_error,
                 &error);
    return error;
}

int group_commit(const struct cli *cli, const char *group,
                 struct offset_list *list)
{
    struct arena a = {0};
    struct offset_commit_request in = {
        .group_id = wire_str_of(group),
        .generation_id_or_member_epoch = -1,
        .group_instance_id = WIRE_NULL_STR,
        .retention_time_ms = -1,
        .topics = arena_array(&a, (size_t)list->n, sizeof *in.topics)};
    struct offset_commit_request_partition *all =
        arena_array(&a, (size_t)list->n, sizeof *all);
    offset_list_sort(list);
    for (int i = 0; i < list->n; i++) {
        const struct partition_offset *p = &list->items[i];
        if (offset_list_starts_topic(list, i)) {
            in.topics[in.n_topics].name = wire_str_of(p->topic);
            in.topics[in.n_topics++].partitions = &all[i];
        }
        in.topics[in.n_topics - 1].n_partitions++;
        all[i] = (struct offset_commit_request_partition){
            p->partition, p->offset, -1, p->metadata};
    }
    struct offset_commit_response out;
    struct coordinator_call call = {.name = group,
                                    .api = API_OFFSET_COMMIT,
                                    .version = 7,
                                    .or_older = true,
                                    .request = &in,
                                    .response = &out,
                                    .error_of = offset_commit_error};
    int status = group_request(cli, &call);
    for (int t = 0; status == EXIT_DONE && t < out.n_topics; t++) {
        const struct offset_commit_response_topic *r = &out.topics[t];
        for (int i = 0; i < r->n_partitions; i++) {
            group_set_error(list, r->name, r->partitions[i].partition_index,
                            r->partitions[i].error_code);
        }
    }
    arena_free(&a);
    return status;
}

static int16_t offset_delete_error(const void *response)
{
    const struct offset_delete_response *r = response;
    bool subscribed = r->n_topics > 0;
    for (int t = 0; t < r->n_topics; t++) {
        subscribed = subscribed && r->topics[t].n_partitions > 0 &&
                     has_members(r->topics[t].partitions->error_code);
    }
    return subscribed ? (int16_t)KAFKA_GROUP_SUBSCRIBED_TO_TOPIC
                      : r->error_code;
}

int group_delete_offsets(const struct cli *cli, const char *group,
                         struct offset_list *list)
{
    struct arena a = {0};
    struct offset_delete_request in = {
        .group_id = wire_str_of(group),
        .topics = arena_array(&a, (size_t)list->n, sizeof *in.topics)};
    struct offset_delete_request_partition *all =
        arena_array(&a, (size_t)list->n, sizeof *all);
    offset_list_sort(list);
    for (int i = 0; i < list->n; i++) {
        const struct partition_offset *p = &list->items[i];
        if (offset_list_starts_topic(list, i)) {
            in.topics[in.n_topics].name = wire_str_of(p->topic);
            in.topics[in.n_topics++].partitions = &all[i];
        }
        in.topics[in.n_topics - 1].n_partitions++;
        all[i].partition_index = p->partition;
    }
    struct offset_delete_response out;
    struct coordinator_call call = {.name = group,
                                    .api = API_OFFSET_DELETE,
                                    .request = &in,
                                    .response = &out,
                                    .error_of = offset_delete_error};
    int status = group_request(cli, &call);
    for (int t = 0; status == EXIT_DONE && t < out.n_topics; t++) {
        const struct offset_delete_response_topic *r = &out.topics[t];
        for (int i = 0; i < r->n_partitions; i++) {
            group_set_error(list, r->name, r->partitions[i].partition_index,
                            r->partitions[i].error_code);
        }
    }
    arena_free(&a);
    return status;
}

static void add_group(json_t *rows, const struct list_groups_response_group *g,
                      const char *type)
{
    json_t *name = output_wire(g->group_id);
    json_object_setn_new(rows, json_string_value(name),
                         json_string_length(name),
                         json_pack("{s:o, s:o, s:s}", "group", name, "state",
                                   output_wire(g->group_state), "type", type));
}

static int16_t request_list(const void *arg, struct client_request call,
                            int32_t node, json_t *rows)
{
    struct list_groups_request in;
    struct list_groups_response out;
    int16_t error = KAFKA_NETWORK_EXCEPTION;
    (void)arg;
    (void)node;
    call.api = API_LIST_GROUPS;
    call.version = LIST_VERSION;
    list_groups_request_init(&in);
    if (client_request(&call, &in, NULL, &out)) {
        error = out.error_code;
        for (int i = 0; i < out.n_groups; i++) {
            struct wire_str type = out.groups[i].protocol_type;
            if (type.n <= 0 || wire_str_is(type, "consumer")) {
                add_group(rows, &out.groups[i], "consumer");
            } else if (wire_str_is(type, "share")) {
                add_group(rows, &out.groups[i], "share");
            } else if (wire_str_is(type, "streams")) {
                add_group(rows, &out.groups[i], "streams");
            }
        }
    }
    return error;
}

json_t *group_call_list(const struct cli *cli, struct gather *g, int *status)
{
    *g = (struct gather){
        .topic = "__consumer_offsets", .what = "groups", .ask = request_list};
    return gather(cli, g, status);
}

struct offset_list *group_committed(const struct cli *cli, const char *group,
                                    int *status)
{
    const struct offset_fetch_request in = {.group_id = wire_str_of(group),
                                            .n_topics = -1};
    struct offset_fetch_response out;
    struct coordinator_call call = {.name = group,
                                    .api = API_OFFSET_FETCH,
                                    .version = 7,
                                    .or_older = true,
                                    .request = &in,
                                    .response = &out};
    *status = group_request(cli, &call);
    if (*status != EXIT_DONE) {
        return NULL;
    }
    struct offset_list *list = offset_list_new();
    for (int t = 0; t < out.n_topics; t++) {
        char topic[256];
        snprintf(topic, sizeof topic, "%.*s", (int)out.topics[t].name.n,
                 out.topics[t].name.p);
        for (int i = 0; i < out.topics[t].n_partitions; i++) {
            const struct offset_fetch_response_partition *r =
                &out.topics[t].partitions[i];
            struct partition_offset *p =
                offset_list_add(list, topic, r->partition_index);
            p->offset =
                r->committed_offset < 0 ? p->offset : r->committed_offset;
            p->error = r->error_code;
            if (r->metadata.n > 0) {
                p->metadata =
                    (struct wire_str){arena_copy(&list->arena, r->metadata.p,
                                                 (size_t)r->metadata.n),
                                      r->metadata.n};
            }
        }
    }
    offset_list_sort(list);
    return list;
}
