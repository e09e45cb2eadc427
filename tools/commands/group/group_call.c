#include "tools/commands/group/group_call.h"

#include <stdio.h>
#include <string.h>

#include "base/kafka_error.h"
#include "base/mem.h"
#include "schema/apis.h"
#include "schema/list_groups.h"
#include "tools/client/change_call.h"

#define AGAIN_MS 200
#define LIST_VERSION 4 /* the first with states */

static void send_call(const struct cli *cli, rd_kafka_t *rk, const void *what,
                      const struct client_call *call)
{
    const struct group_call *wanted = what;
    const char *group = wanted->group;
    (void)cli;
    switch ((int)wanted->op) {
        case RD_KAFKA_ADMIN_OP_DESCRIBECONSUMERGROUPS:
            rd_kafka_DescribeConsumerGroups(rk, &group, 1, call->options,
                                            call->queue);
            return;
        case RD_KAFKA_ADMIN_OP_DELETEGROUPS: {
            rd_kafka_DeleteGroup_t *w = rd_kafka_DeleteGroup_new(group);
            rd_kafka_DeleteGroups(rk, &w, 1, call->options, call->queue);
            rd_kafka_DeleteGroup_destroy(w);
            return;
        }
        case RD_KAFKA_ADMIN_OP_ALTERCONSUMERGROUPOFFSETS: {
            rd_kafka_AlterConsumerGroupOffsets_t *w =
                rd_kafka_AlterConsumerGroupOffsets_new(group, wanted->offsets);
            rd_kafka_AlterConsumerGroupOffsets(rk, &w, 1, call->options,
                                               call->queue);
            rd_kafka_AlterConsumerGroupOffsets_destroy(w);
            return;
        }
        case RD_KAFKA_ADMIN_OP_DELETECONSUMERGROUPOFFSETS: {
            rd_kafka_DeleteConsumerGroupOffsets_t *w =
                rd_kafka_DeleteConsumerGroupOffsets_new(group, wanted->offsets);
            rd_kafka_DeleteConsumerGroupOffsets(rk, &w, 1, call->options,
                                                call->queue);
            rd_kafka_DeleteConsumerGroupOffsets_destroy(w);
            return;
        }
        default: {
            rd_kafka_ListConsumerGroupOffsets_t *w =
                rd_kafka_ListConsumerGroupOffsets_new(group, NULL);
            rd_kafka_ListConsumerGroupOffsets(rk, &w, 1, call->options,
                                              call->queue);
            rd_kafka_ListConsumerGroupOffsets_destroy(w);
            return;
        }
    }
}

/* Returns NULL for a DescribeConsumerGroups result. */
static const rd_kafka_group_result_t *result_of(rd_kafka_event_t *event)
{
    size_t n;
    switch (rd_kafka_event_type(event)) {
        case RD_KAFKA_EVENT_DELETEGROUPS_RESULT:
            return rd_kafka_DeleteGroups_result_groups(
                rd_kafka_event_DeleteGroups_result(event), &n)[0];
        case RD_KAFKA_EVENT_ALTERCONSUMERGROUPOFFSETS_RESULT:
            return rd_kafka_AlterConsumerGroupOffsets_result_groups(
                rd_kafka_event_AlterConsumerGroupOffsets_result(event), &n)[0];
        case RD_KAFKA_EVENT_DELETECONSUMERGROUPOFFSETS_RESULT:
            return rd_kafka_DeleteConsumerGroupOffsets_result_groups(
                rd_kafka_event_DeleteConsumerGroupOffsets_result(event), &n)[0];
        case RD_KAFKA_EVENT_LISTCONSUMERGROUPOFFSETS_RESULT:
            return rd_kafka_ListConsumerGroupOffsets_result_groups(
                rd_kafka_event_ListConsumerGroupOffsets_result(event), &n)[0];
        default:
            return NULL;
    }
}

const rd_kafka_topic_partition_list_t *group_call_partitions(
    const struct client_call *call)
{
    return rd_kafka_group_result_partitions(result_of(call->event));
}

static bool is_retriable(rd_kafka_resp_err_t err)
{
    return err == RD_KAFKA_RESP_ERR_NOT_COORDINATOR ||
           err == RD_KAFKA_RESP_ERR_COORDINATOR_NOT_AVAILABLE ||
           err == RD_KAFKA_RESP_ERR_COORDINATOR_LOAD_IN_PROGRESS ||
           err == RD_KAFKA_RESP_ERR__TRANSPORT;
}

static bool has_members(rd_kafka_resp_err_t err)
{
    return err == RD_KAFKA_RESP_ERR_UNKNOWN_MEMBER_ID ||
           err == RD_KAFKA_RESP_ERR_NON_EMPTY_GROUP ||
           err == RD_KAFKA_RESP_ERR_GROUP_SUBSCRIBED_TO_TOPIC;
}

/* The group-level error, which some requests report in every partition instead.
 * *text is the broker's message. */
static rd_kafka_resp_err_t error_of(rd_kafka_event_t *event, const char **text)
{
    size_t n;
    const rd_kafka_group_result_t *r = result_of(event);
    const rd_kafka_error_t *error =
        r != NULL ? rd_kafka_group_result_error(r)
                  : rd_kafka_ConsumerGroupDescription_error(
                        rd_kafka_DescribeConsumerGroups_result_groups(
                            rd_kafka_event_DescribeConsumerGroups_result(event),
                            &n)[0]);
    *text = error != NULL ? rd_kafka_error_string(error) : NULL;
    if (error != NULL) {
        return rd_kafka_error_code(error);
    }
    const rd_kafka_topic_partition_list_t *list =
        r != NULL ? rd_kafka_group_result_partitions(r) : NULL;
    rd_kafka_resp_err_t first = list != NULL && list->cnt > 0
                                    ? list->elems[0].err
                                    : RD_KAFKA_RESP_ERR_NO_ERROR;
    return is_retriable(first) || has_members(first)
               ? first
               : RD_KAFKA_RESP_ERR_NO_ERROR;
}

int group_call_fail(const struct cli *cli, const struct group_call *wanted,
                    rd_kafka_resp_err_t err, const char *text)
{
    const char *done =
        wanted->op == RD_KAFKA_ADMIN_OP_DESCRIBECONSUMERGROUPS ||
                wanted->op == RD_KAFKA_ADMIN_OP_LISTCONSUMERGROUPOFFSETS
            ? "described"
        : wanted->op == RD_KAFKA_ADMIN_OP_DELETEGROUPS ? "deleted"
                                                       : "changed";
    char what[400];
    if (err == RD_KAFKA_RESP_ERR_GROUP_ID_NOT_FOUND) {
        return client_no_group(cli, wanted->group);
    }
    if (has_members(err)) {
        return cli_fail(cli, EXIT_FAILED,
                        "Group %s was not %s: it has active members. Stop them "
                        "first; `flotilla group describe %s` lists them.",
                        wanted->group, done, wanted->group);
    }
    if (client_call_changes(wanted->op) &&
        (is_retriable(err) || client_is_timeout(err))) {
        snprintf(what, sizeof what, "group %.250s", wanted->group);
        return change_timed_out(cli, what);
    }
    snprintf(what, sizeof what, "Group %.300s was not %s", wanted->group, done);
    return is_retriable(err) ? client_no_answer(cli, what)
                             : client_fail(cli, err, what, text);
}

bool group_call(const struct cli *cli, rd_kafka_t *rk,
                const struct group_call *wanted, struct client_call *call,
                int *status)
{
    bool lost = false;
    for (;;) {
        const char *text;
        rd_kafka_event_t *event =
            client_call(cli, rk, wanted->op, send_call, wanted, call, status);
        rd_kafka_resp_err_t err =
            event != NULL ? error_of(event, &text) : RD_KAFKA_RESP_ERR_NO_ERROR;
        lost = lost || call->again || err == RD_KAFKA_RESP_ERR__TRANSPORT;
        if (event != NULL &&
            (err == RD_KAFKA_RESP_ERR_NO_ERROR ||
             (lost && wanted->op == RD_KAFKA_ADMIN_OP_DELETEGROUPS &&
              err == RD_KAFKA_RESP_ERR_GROUP_ID_NOT_FOUND))) {
            return true;
        }
        bool again = is_retriable(err) && client_timeout_ms(cli) > AGAIN_MS;
        if (event != NULL && !again) {
            *status = group_call_fail(cli, wanted, err, text);
        }
        client_call_end(call);
        if (!again) {
            return false;
        }
        rd_kafka_poll(rk, AGAIN_MS);
    }
}

static void add_group(json_t *rows, const struct list_groups_response_group *g,
                      const char *type)
{
    char state[32] = "";
    if (g->group_state.n > 0) {
        snprintf(state, sizeof state, "%.*s", (int)g->group_state.n,
                 g->group_state.p);
    }
    json_t *name = output_bytes(g->group_id.n > 0 ? g->group_id.p : "",
                                (size_t)g->group_id.n);
    json_object_setn_new(rows, json_string_value(name),
                         json_string_length(name),
                         json_pack("{s:o, s:o, s:s}", "group", name, "state",
                                   output_text(state), "type", type));
}

static int16_t request_list(const void *arg, struct wire_call call,
                            int32_t node, json_t *rows)
{
    char why[256];
    void *frame;
    struct arena arena;
    struct list_groups_request in;
    struct list_groups_response out;
    int16_t error = KAFKA_NETWORK_EXCEPTION;
    (void)arg;
    (void)node;
    call.api = API_LIST_GROUPS;
    call.version = LIST_VERSION;
    list_groups_request_init(&in);
    arena_init(&arena, WIRE_CALL_ANSWER_MAX);
    if (wire_call(&call, &in, &arena, &out, &frame, why, sizeof why)) {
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
    mem_free(frame);
    arena_free(&arena);
    return error;
}

json_t *group_call_list(const struct cli *cli, struct gather *g, int *status)
{
    *g = (struct gather){
        .topic = "__consumer_offsets", .what = "groups", .ask = request_list};
    return gather(cli, g, status);
}

rd_kafka_topic_partition_list_t *group_committed(const struct cli *cli,
                                                 rd_kafka_t *rk,
                                                 const char *group, int *status)
{
    const struct group_call wanted = {
        .op = RD_KAFKA_ADMIN_OP_LISTCONSUMERGROUPOFFSETS, .group = group};
    struct client_call call;
    rd_kafka_topic_partition_list_t *list = NULL;
    if (group_call(cli, rk, &wanted, &call, status)) {
        list = rd_kafka_topic_partition_list_copy(group_call_partitions(&call));
        rd_kafka_topic_partition_list_sort(list, NULL, NULL);
        client_call_end(&call);
    }
    return list;
}
