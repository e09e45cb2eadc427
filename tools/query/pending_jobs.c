#include "tools/query/pending_jobs.h"

#include <sys/param.h>

#include "base/buffer.h"
#include "schema/describe_share_group_offsets.h"
#include "schema/describe_share_state.h"
#include "schema/list_groups.h"
#include "tools/client/address.h"
#include "tools/client/metadata.h"

#define LIST_VERSION 5 /* the first version with a filter for types */
/* Longer than a broker waits for the leader of a partition. */
#define REQUEST_MS 4000

struct count {
    const struct cli *cli;
    const json_t *groups, *topics;
    int64_t end_ms;
    char address[ADDRESS_TEXT_SIZE]; /* of the coordinator being asked */
    struct arena *arena;
    struct buffer found;
    const char *problem;
};

static bool selects(struct count *c, const json_t *names, struct wire_str name)
{
    return names == NULL ||
           json_object_get(names, client_text(c->arena, name)) != NULL;
}

/* Errors that say that the object is gone, or is not the user's concern, do not
 * make the count incomplete. */
static bool succeeded(struct count *c, int16_t error)
{
    if (error != KAFKA_NONE && error != KAFKA_GROUP_ID_NOT_FOUND &&
        error != KAFKA_UNKNOWN_TOPIC_OR_PARTITION &&
        error != KAFKA_TOPIC_AUTHORIZATION_FAILED) {
        c->problem = kafka_error_name(error);
    }
    return error == KAFKA_NONE;
}

static bool request(struct count *c, int16_t api, int version, const void *in,
                    void *out)
{
    int64_t left_ms = c->end_ms - cli_now_ms();
    const struct client_request call = {
        .cli = c->cli,
        .address = c->address,
        .timeout_ms = (int)MIN(left_ms, REQUEST_MS),
        .api = api,
        .version = version};
    if (left_ms <= 0) {
        return succeeded(c, KAFKA_REQUEST_TIMED_OUT);
    }
    /* A cluster that cannot list share groups has none. */
    return client_request(&call, in, c->arena, out) ||
           (client_error() != KAFKA_UNSUPPORTED_VERSION &&
            succeeded(c, KAFKA_NETWORK_EXCEPTION));
}

static void add_topic(struct count *c, struct wire_str group,
                      const struct describe_share_state_response_topic *t)
{
    struct risk_jobs jobs = {.group = client_text(c->arena, group),
                             .topic = client_text(c->arena, t->name),
                             .cut = INT64_MAX};
    for (int i = 0; succeeded(c, t->error_code) && i < t->n_partitions; i++) {
        const struct describe_share_state_response_partition *p =
            &t->partitions[i];
        if (succeeded(c, p->error_code) && p->waiting > 0) {
            jobs.partition = p->partition_index;
            jobs.start_offset = p->start_offset;
            jobs.waiting = p->waiting;
            buffer_append(&c->found, &jobs, sizeof jobs);
        }
    }
}

static void count_group(struct count *c, struct wire_str name)
{
    struct describe_share_group_offsets_request_group group = {.group_id = name,
                                                               .n_topics = -1};
    const struct describe_share_group_offsets_request all = {&group, 1};
    struct describe_share_group_offsets_response offsets;
    if (!request(c, API_DESCRIBE_SHARE_GROUP_OFFSETS, 0, &all, &offsets) ||
        offsets.n_groups != 1 || !succeeded(c, offsets.groups->error_code)) {
        return;
    }
    struct describe_share_state_request in;
    struct describe_share_state_response out;
    describe_share_state_request_init(&in);
    in.group_id = name;
    in.topics = arena_array(c->arena, (size_t)offsets.groups->n_topics,
                            sizeof *in.topics);
    for (int i = 0; i < offsets.groups->n_topics; i++) {
        if (selects(c, c->topics, offsets.groups->topics[i].topic_name)) {
            in.topics[in.n_topics++] = offsets.groups->topics[i].topic_name;
        }
    }
    if (in.n_topics > 0 && request(c, API_DESCRIBE_SHARE_STATE, 0, &in, &out) &&
        succeeded(c, out.error_code)) {
        for (int i = 0; i < out.n_topics; i++) {
            add_topic(c, name, &out.topics[i]);
        }
    }
}

static void count_broker(struct count *c,
                         const struct metadata_response_broker *broker)
{
    struct wire_str share = WIRE_STR("share");
    const struct list_groups_request in = {.types_filter = &share,
                                           .n_types_filter = 1};
    struct list_groups_response out;
    address_write_wire(broker->host, broker->port, c->address);
    if (!request(c, API_LIST_GROUPS, LIST_VERSION, &in, &out)) {
        return;
    }
    (void)succeeded(c, out.error_code);
    for (int i = 0; i < out.n_groups; i++) {
        if (selects(c, c->groups, out.groups[i].group_id)) {
            count_group(c, out.groups[i].group_id);
        }
    }
}

void pending_jobs_query(const struct cli *cli, const json_t *groups,
                        const json_t *topics, struct pending_jobs *out)
{
    const struct client_request call = {
        .cli = cli,
        .timeout_ms = client_timeout_ms(cli) / 4 + 1,
        .patient = true};
    struct count c = {.cli = cli,
                      .groups = groups,
                      .topics = topics,
                      .end_ms = cli_now_ms() + call.timeout_ms,
                      .arena = &out->arena};
    struct metadata_response cluster;
    *out = (struct pending_jobs){0};
    if (client_brokers(call, false, c.arena, &cluster) == NULL) {
        cluster.n_brokers = 0;
        (void)succeeded(&c, KAFKA_NETWORK_EXCEPTION);
    }
    for (int i = 0; i < cluster.n_brokers; i++) {
        count_broker(&c, &cluster.brokers[i]);
    }
    if (c.problem != NULL) {
        cli_fail(cli, EXIT_DONE,
                 "Warning: Not all share groups could be checked for pending "
                 "jobs that this change drops (%s).",
                 c.problem);
    }
    out->n = c.found.size / sizeof *out->list;
    out->list =
        out->n > 0 ? arena_copy(c.arena, c.found.data, c.found.size) : NULL;
    buffer_free(&c.found);
}

void pending_jobs_cut(struct pending_jobs *jobs,
                      const rd_kafka_topic_partition_list_t *list)
{
    for (size_t i = 0; i < jobs->n; i++) {
        struct risk_jobs *j = &jobs->list[i];
        const rd_kafka_topic_partition_t *p =
            rd_kafka_topic_partition_list_find(list, j->topic, j->partition);
        j->cut = p == NULL                              ? 0
                 : p->err != RD_KAFKA_RESP_ERR_NO_ERROR ? INT64_MAX
                                                        : p->offset;
    }
}

void pending_jobs_free(struct pending_jobs *jobs)
{
    arena_free(&jobs->arena);
}

void pending_jobs_assess(const struct pending_jobs *jobs, const char *group,
                         const char *topic, int32_t partition,
                         struct risks *out)
{
    struct buffer selected = {0};
    for (size_t i = 0; i < jobs->n; i++) {
        const struct risk_jobs *j = &jobs->list[i];
        if ((group == NULL || strcmp(j->group, group) == 0) &&
            (topic == NULL || strcmp(j->topic, topic) == 0) &&
            (partition < 0 || j->partition == partition)) {
            buffer_append(&selected, j, sizeof *j);
        }
    }
    risk_of_jobs(out, (const void *)selected.data,
                 selected.size / sizeof *jobs->list);
    buffer_free(&selected);
}
