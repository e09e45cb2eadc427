#include "tools/commands/group/share_offsets.h"

#include <stdio.h>

#include "base/kafka_error.h"
#include "schema/alter_share_group_offsets.h"
#include "schema/delete_share_group_offsets.h"
#include "schema/describe_share_group_offsets.h"
#include "tools/client/request.h"
#include "tools/commands/group/group_call.h"

/* ---- reading ------------------------------------------------------------- */
static int16_t group_error(const void *response)
{
    const struct describe_share_group_offsets_response *r = response;
    return r->n_groups == 1 ? r->groups->error_code
                            : (int16_t)KAFKA_GROUP_ID_NOT_FOUND;
}

static int16_t any_error(const void *response)
{
    const struct describe_share_group_offsets_response *r = response;
    int16_t error = group_error(r);
    for (int i = 0; error == KAFKA_NONE && i < r->groups->n_topics; i++) {
        const struct describe_share_group_offsets_response_topic *t =
            &r->groups->topics[i];
        for (int k = 0; error == KAFKA_NONE && k < t->n_partitions; k++) {
            error = t->partitions[k].error_code;
        }
    }
    /* Reporting a missing leader as an unavailable coordinator makes
     * coordinator_send wait for the election. */
    return error == KAFKA_NOT_LEADER_OR_FOLLOWER
               ? (int16_t)KAFKA_COORDINATOR_NOT_AVAILABLE
               : error;
}

static struct offset_list *list_offsets(const struct cli *cli,
                                        const char *group,
                                        int16_t (*error_of)(const void *),
                                        int *status)
{
    struct describe_share_group_offsets_request_group all = {
        .group_id = wire_str_of(group), .n_topics = -1};
    const struct describe_share_group_offsets_request in = {.groups = &all,
                                                            .n_groups = 1};
    struct describe_share_group_offsets_response r = {0};
    struct coordinator_call call = {.name = group,
                                    .api = API_DESCRIBE_SHARE_GROUP_OFFSETS,
                                    .request = &in,
                                    .response = &r,
                                    .error_of = error_of};
    *status = group_request(cli, &call);
    if (*status != EXIT_DONE) {
        return NULL;
    }
    struct offset_list *list = offset_list_new();
    for (int i = 0; i < r.groups->n_topics; i++) {
        const struct describe_share_group_offsets_response_topic *t =
            &r.groups->topics[i];
        char topic[256];
        snprintf(topic, sizeof topic, "%.*s", (int)t->topic_name.n,
                 t->topic_name.p);
        for (int k = 0; k < t->n_partitions; k++) {
            struct partition_offset *p =
                offset_list_add(list, topic, t->partitions[k].partition_index);
            p->offset = t->partitions[k].start_offset;
            p->error = t->partitions[k].error_code;
        }
    }
    offset_list_sort(list);
    return list;
}

struct offset_list *share_offsets_partial(const struct cli *cli,
                                          const char *group, int *status)
{
    return list_offsets(cli, group, group_error, status);
}

struct offset_list *share_offsets_list(const struct cli *cli, const char *group,
                                       int *status)
{
    return list_offsets(cli, group, any_error, status);
}

/* ---- changing ------------------------------------------------------------ */

int share_offsets_alter(const struct cli *cli, const char *group,
                        struct offset_list *list)
{
    struct arena a = {0};
    struct alter_share_group_offsets_request in = {
        .group_id = wire_str_of(group),
        .topics = arena_array(&a, (size_t)list->n, sizeof *in.topics)};
    struct alter_share_group_offsets_request_partition *starts =
        arena_array(&a, (size_t)list->n, sizeof *starts);
    offset_list_sort(list);
    for (int i = 0; i < list->n; i++) {
        if (offset_list_starts_topic(list, i)) {
            in.topics[in.n_topics].topic_name =
                wire_str_of(list->items[i].topic);
            in.topics[in.n_topics++].partitions = &starts[i];
        }
        in.topics[in.n_topics - 1].n_partitions++;
        starts[i].partition_index = list->items[i].partition;
        starts[i].start_offset = list->items[i].offset;
    }
    struct alter_share_group_offsets_response r = {0};
    struct coordinator_call call = {.name = group,
                                    .api = API_ALTER_SHARE_GROUP_OFFSETS,
                                    .request = &in,
                                    .response = &r};
    int status = group_request(cli, &call);
    arena_free(&a);
    for (int i = 0; status == EXIT_DONE && i < r.n_responses; i++) {
        const struct alter_share_group_offsets_response_response *t =
            &r.responses[i];
        for (int k = 0; k < t->n_partitions; k++) {
            group_set_error(list, t->topic_name,
                            t->partitions[k].partition_index,
                            t->partitions[k].error_code);
        }
    }
    return status;
}

int share_offsets_delete(const struct cli *cli, const char *group,
                         struct offset_list *list)
{
    struct arena a = {0};
    struct delete_share_group_offsets_request in = {
        .group_id = wire_str_of(group),
        .topics = arena_array(&a, (size_t)list->n, sizeof *in.topics)};
    offset_list_sort(list);
    for (int i = 0; i < list->n; i++) {
        if (offset_list_starts_topic(list, i)) {
            in.topics[in.n_topics++].topic_name =
                wire_str_of(list->items[i].topic);
        }
    }
    struct delete_share_group_offsets_response r = {0};
    struct coordinator_call call = {.name = group,
                                    .api = API_DELETE_SHARE_GROUP_OFFSETS,
                                    .request = &in,
                                    .response = &r};
    int status = group_request(cli, &call);
    arena_free(&a);
    for (int i = 0; status == EXIT_DONE && i < r.n_responses; i++) {
        group_set_error(list, r.responses[i].topic_name, -1,
                        r.responses[i].error_code);
    }
    return status;
}
