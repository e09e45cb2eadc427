#include "tools/query/share_survey.h"

#include <sys/param.h>

#include "schema/describe_share_group_offsets.h"
#include "schema/list_groups.h"
#include "tools/client/address.h"
#include "tools/client/metadata.h"

#define LIST_VERSION 5 /* the first version with a filter for types */
/* Longer than a broker waits for the leader of a partition. */
#define REQUEST_MS 4000

struct walk {
    const struct cli *cli;
    const struct share_survey *survey;
    int64_t end_ms;
    char address[ADDRESS_TEXT_SIZE]; /* of the coordinator being asked */
    struct arena *arena;
    const char *problem;
};

static bool selects(struct walk *w, const json_t *names, struct wire_str name)
{
    return json_object_get(names, client_text(w->arena, name)) != NULL;
}

/* Errors that say that the object is gone, or is not the user's concern, do not
 * make the survey incomplete. */
static bool succeeded(struct walk *w, int16_t error)
{
    if (error != KAFKA_NONE && error != KAFKA_GROUP_ID_NOT_FOUND &&
        error != KAFKA_UNKNOWN_TOPIC_OR_PARTITION &&
        error != KAFKA_TOPIC_AUTHORIZATION_FAILED) {
        w->problem = kafka_error_name(error);
    }
    return error == KAFKA_NONE;
}

static bool request(struct walk *w, int16_t api, int version, const void *in,
                    void *out)
{
    int64_t left_ms = w->end_ms - cli_now_ms();
    const struct client_request call = {
        .cli = w->cli,
        .address = w->address,
        .timeout_ms = (int)MIN(left_ms, REQUEST_MS),
        .api = api,
        .version = version};
    if (left_ms <= 0) {
        return succeeded(w, KAFKA_REQUEST_TIMED_OUT);
    }
    /* A cluster that cannot list share groups has none. */
    return client_request(&call, in, w->arena, out) ||
           (client_error() != KAFKA_UNSUPPORTED_VERSION &&
            succeeded(w, KAFKA_NETWORK_EXCEPTION));
}

static void visit_topic(struct walk *w, struct wire_str group,
                        const struct describe_share_state_response_topic *t)
{
    const char *group_name = client_text(w->arena, group);
    const char *topic_name = client_text(w->arena, t->name);
    for (int i = 0; succeeded(w, t->error_code) && i < t->n_partitions; i++) {
        if (succeeded(w, t->partitions[i].error_code)) {
            w->survey->visit(w->survey->arg, group_name, topic_name,
                             &t->partitions[i]);
        }
    }
}

static void visit_group(struct walk *w, struct wire_str name)
{
    struct describe_share_group_offsets_request_group group = {.group_id = name,
                                                               .n_topics = -1};
    const struct describe_share_group_offsets_request all = {&group, 1};
    struct describe_share_group_offsets_response offsets;
    if (!request(w, API_DESCRIBE_SHARE_GROUP_OFFSETS, 0, &all, &offsets) ||
        offsets.n_groups != 1 || !succeeded(w, offsets.groups->error_code)) {
        return;
    }
    struct describe_share_state_request in;
    struct describe_share_state_response out;
    describe_share_state_request_init(&in);
    in.group_id = name;
    in.topics = arena_array(w->arena, (size_t)offsets.groups->n_topics,
                            sizeof *in.topics);
    for (int i = 0; i < offsets.groups->n_topics; i++) {
        if (selects(w, w->survey->topics,
                    offsets.groups->topics[i].topic_name)) {
            in.topics[in.n_topics++] = offsets.groups->topics[i].topic_name;
        }
    }
    if (in.n_topics > 0 && request(w, API_DESCRIBE_SHARE_STATE, 0, &in, &out) &&
        succeeded(w, out.error_code)) {
        for (int i = 0; i < out.n_topics; i++) {
            visit_topic(w, name, &out.topics[i]);
        }
    }
}

static void visit_broker(struct walk *w,
                         const struct metadata_response_broker *broker)
{
    struct wire_str share = WIRE_STR("share");
    const struct list_groups_request in = {.types_filter = &share,
                                           .n_types_filter = 1};
    struct list_groups_response out;
    address_write_wire(broker->host, broker->port, w->address);
    if (!request(w, API_LIST_GROUPS, LIST_VERSION, &in, &out)) {
        return;
    }
    (void)succeeded(w, out.error_code);
    for (int i = 0; i < out.n_groups; i++) {
        visit_group(w, out.groups[i].group_id);
    }
}

const char *share_survey_run(const struct cli *cli,
                             const struct share_survey *survey,
                             struct arena *arena)
{
    const struct client_request call = {
        .cli = cli,
        .timeout_ms = client_timeout_ms(cli) / 4 + 1,
        .patient = true};
    struct walk w = {.cli = cli,
                     .survey = survey,
                     .end_ms = cli_now_ms() + call.timeout_ms,
                     .arena = arena};
    struct metadata_response cluster;
    if (client_brokers(call, false, w.arena, &cluster) == NULL) {
        cluster.n_brokers = 0;
        (void)succeeded(&w, KAFKA_NETWORK_EXCEPTION);
    }
    for (int i = 0; i < cluster.n_brokers; i++) {
        visit_broker(&w, &cluster.brokers[i]);
    }
    return w.problem;
}
