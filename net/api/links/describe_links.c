/* DescribeLinks. Shard 0 builds the response (net/links/describe.c), except for
 * a list of topics, which needs only this shard's image. */
#include "metadata/limits.h"
#include "net/api/api.h"
#include "net/front.h"
#include "net/links/sync.h"

struct describe_call {
    struct request *rq;
    struct shard_task task;
    struct describe_links_request in;
    struct link_description description;
};

static void reject(struct request *rq, enum kafka_error error, const char *why)
{
    const struct describe_links_response out = {
        .error_code = (int16_t)error, .error_message = wire_str_of(why)};
    request_respond(rq, &describe_links_response_message, &out);
}

/* ---- a list of topics ---------------------------------------------------- */
static void add_link(struct request *rq, const struct image_link *link,
                     const struct image_topic **topics, int n,
                     struct describe_links_response *response)
{
    struct describe_links_response_link out = {.name = api_copy(rq, link->name),
                                               .link_id = link->id,
                                               .error = WIRE_NULL_STR,
                                               .sync_age_ms = -1};
    size_t count = 0;
    for (int i = 0; i < n; i++) {
        count += uuid_equal(&topics[i]->mirror.link, &link->id);
    }
    out.topics = api_alloc(rq, count, sizeof *out.topics);
    for (int i = 0; i < n; i++) {
        const struct image_mirror *mirror = &topics[i]->mirror;
        enum mirror_state state = mirror_effective_state(mirror);
        bool paused = link->paused &&
                      (state == MIRROR_ACTIVE || state == MIRROR_DRAINING);
        if (uuid_equal(&mirror->link, &link->id)) {
            out.topics[out.n_topics++] = (struct describe_links_response_topic){
                .name = api_copy(rq, topics[i]->name),
                .state = wire_str_of(
                    mirror_state_name(paused ? MIRROR_PAUSED : state)),
                .detail = wire_str_of(link_fault_text(mirror)),
                .partition_count = topics[i]->n_partitions};
        }
    }
    if (count > 0) {
        response->links[response->n_links++] = out;
    }
}

/* Responds with the links of the requested topics. Omits topics that are
 * unknown, unauthorized or without a link. */
static void describe_topics(struct request *rq,
                            const struct describe_links_request *in)
{
    const struct image_topic **topics =
        api_alloc(rq, (size_t)in->n_topics, sizeof(struct image_topic *));
    const struct image_link *links;
    int n = 0, n_links = image_links(rq->shard->image, &links);
    struct describe_links_response out;
    describe_links_response_init(&out);
    for (int i = 0; i < in->n_topics; i++) {
        n += access_topic(rq, ACCESS_DESCRIBE, in->topics[i], NULL,
                          &topics[n]) == KAFKA_NONE;
    }
    out.links = api_alloc(rq, (size_t)n_links, sizeof *out.links);
    for (int i = 0; i < n_links; i++) {
        if (in->name.n < 0 || wire_str_is(in->name, links[i].name)) {
            add_link(rq, &links[i], topics, n, &out);
        }
    }
    request_respond(rq, &describe_links_response_message, &out);
}

/* ---- whole links --------------------------------------------------------- */
static void respond(struct shard_task *task)
{
    struct describe_call *call = task->arg;
    arena_move(&call->rq->arena, &call->description.arena);
    request_respond(call->rq, &describe_links_response_message,
                    &call->description.response);
}

static void on_described(struct link_description *description)
{
    shard_task_end(description->arg);
}

static void start(struct shard_task *task)
{
    struct describe_call *call = task->arg;
    link_sync_describe(task->to->clients->link_sync, &call->description);
}

void api_describe_links(struct request *rq)
{
    struct describe_call *call = api_alloc(rq, 1, sizeof *call);
    if (!request_decode(rq, &describe_links_request_message, &call->in)) {
        return;
    }
    if (call->in.n_topics > LIMIT_METADATA_ITEMS) {
        reject(rq, KAFKA_INVALID_REQUEST,
               "The request has too many topics. Split it.");
    } else if (call->in.n_topics >= 0) {
        describe_topics(rq, &call->in);
    } else if (access_cluster(rq, ACCESS_DESCRIBE) != KAFKA_NONE ||
               access_cluster(rq, ACCESS_DESCRIBE_CONFIGS) != KAFKA_NONE) {
        reject(rq, KAFKA_CLUSTER_AUTHORIZATION_FAILED,
               "Describing links needs Describe and DescribeConfigs on the "
               "cluster.");
    } else {
        call->rq = rq;
        call->task =
            (struct shard_task){.start = start, .finish = respond, .arg = call};
        call->description =
            (struct link_description){.request = &call->in,
                                      .forwarded = rq->client->internal,
                                      .done = on_described,
                                      .arg = &call->task};
        request_task_begin(rq, &call->task, broker_shard(rq->shard->broker, 0));
    }
}
