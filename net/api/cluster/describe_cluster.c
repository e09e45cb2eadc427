#include "broker/cluster_health.h"
#include "broker/fault_tolerance.h"
#include "broker/peers/fitness_text.h"
#include "broker/peers/peer_status.h"
#include "metadata/controller/dedicated_controllers.h"
#include "net/api/api.h"
#include "net/api/legacy/legacy.h"
#include "net/api/walk.h"
#include "schema/describe_cluster.h"

static void add_fitness(struct request *rq, node_id node,
                        struct describe_cluster_response_broker *out)
{
    struct fitness f = peer_status_fitness(rq->shard->peer_status, node);
    char detail[FITNESS_TEXT_SIZE];
    if (f.cause != FITNESS_OK) {
        fitness_describe(f, detail, sizeof detail);
        out->unfit_cause = wire_str_of(fitness_cause_name(f.cause));
        out->unfit_detail = api_copy(rq, detail);
        out->is_faulty = fitness_is_faulty(f);
        out->is_demoted = f.demoted;
    }
}

struct health_call {
    struct api_walk walk;
    struct health_walk check;
    struct describe_cluster_request in;
    struct describe_cluster_response out;
};

static bool is_visible(void *rq, const struct image_topic *topic)
{
    return (access_topic_operations(rq, wire_str_of(topic->name)) &
            (1 << ACCESS_DESCRIBE)) != 0;
}

static int health_step(struct api_walk *walk)
{
    return shard_health_step(walk->rq->shard,
                             &((struct health_call *)walk)->check);
}

/* Allocates the warnings, with space for those of add_tolerance. The details
 * quote the configuration, so they need the permission to read it. */
static void add_self_warnings(struct request *rq,
                              struct describe_cluster_response *out)
{
    bool detailed =
        (access_cluster_operations(rq) & (1 << ACCESS_DESCRIBE_CONFIGS)) != 0;
    const struct self_warning *first =
        shard_self_warnings(rq->shard, detailed, &rq->arena);
    size_t n = TOLERANCE_WARNINGS;
    for (const struct self_warning *w = first; w != NULL; w = w->next) {
        n++;
    }
    out->warnings = api_alloc(rq, n, sizeof *out->warnings);
    for (const struct self_warning *w = first; w != NULL; w = w->next) {
        out->warnings[out->n_warnings++] =
            (struct describe_cluster_response_warning){wire_str_of(w->kind),
                                                       wire_str_of(w->reason)};
    }
}

static void add_tolerance(struct health_call *call)
{
    const struct fault_tolerance *t = call->check.tolerance;
    struct describe_cluster_response *out = &call->out;
    out->survives_broker_loss = wire_str_of(t->survives_broker ? "yes" : "no");
    if (t->n_racks > 1) {
        out->survives_rack_loss = wire_str_of(t->survives_rack ? "yes" : "no");
    }
    add_self_warnings(call->walk.rq, out);
    for (int i = 0; i < TOLERANCE_WARNINGS; i++) {
        if (t->warnings[i] != NULL) {
            out->warnings[out->n_warnings++] =
                (struct describe_cluster_response_warning){
                    wire_str_of(tolerance_warning_names[i]),
                    wire_str_of(t->warnings[i])};
        }
    }
}

static void health_done(struct api_walk *walk)
{
    struct health_call *call = (struct health_call *)walk;
    struct describe_cluster_response *out = &call->out;
    const struct cluster_health *h = &call->check.health;
    out->brokers_up = h->brokers_up;
    out->problems =
        api_alloc(walk->rq, (size_t)h->n_problems, sizeof *out->problems);
    for (const struct problem *p = h->problems; p != NULL; p = p->next) {
        out->problems[out->n_problems++] =
            (struct describe_cluster_response_problem){
                wire_str_of(problem_kind_names[p->kind]), p->broker,
                wire_str_of(p->reason)};
    }
    add_tolerance(call);
    if (call->in.drain.n > 0) {
        legacy_preview_drain(walk->rq, &call->in, out);
    } else {
        request_respond(walk->rq, &describe_cluster_response_message, out);
    }
}

static void respond_with_health(struct request *rq,
                                const struct describe_cluster_request *in,
                                const struct describe_cluster_response *out)
{
    struct health_call *call = api_alloc(rq, 1, sizeof *call);
    call->in = *in;
    call->out = *out;
    call->check = (struct health_walk){
        .health.arena = &rq->arena, .visible = is_visible, .arg = rq};
    api_walk_begin(&call->walk, rq, health_step, health_done);
}

void api_describe_cluster(struct request *rq)
{
    struct describe_cluster_request in;
    if (!request_decode(rq, &describe_cluster_request_message, &in)) {
        return;
    }
    struct broker_shard *s = rq->shard;
    struct describe_cluster_response out;
    describe_cluster_response_init(&out);
    if (rq->api_version >= 1 && in.endpoint_type != 1) {
        out.error_code = in.endpoint_type == 2
                             ? KAFKA_MISMATCHED_ENDPOINT_TYPE
                             : KAFKA_UNSUPPORTED_ENDPOINT_TYPE;
        out.error_message = WIRE_STR(
            "This is a broker endpoint: only the endpoint type for brokers is "
            "supported.");
        request_respond(rq, &describe_cluster_response_message, &out);
        return;
    }
    char id[UUID_TEXT_SIZE];
    uuid_format(image_cluster_id(s->image), id);
    out.cluster_id = api_copy(rq, id);
    out.controller_id = api_shown_id(rq, api_controller_id(s));
    const struct image_broker *const *brokers = NULL;
    int n = image_brokers(s->image, &brokers);
    out.brokers = api_alloc(rq, (size_t)n, sizeof *out.brokers);
    for (int i = 0; i < n; i++) {
        bool up = rq->client->view == VIEW_GATEWAY ||
                  shard_broker_is_up(s, brokers[i]->node);
        if (is_dedicated_controller(brokers[i]) ||
            api_hides_broker(rq, brokers[i]->node) ||
            (!up && !in.include_fenced_brokers)) {
            continue;
        }
        struct api_address address = api_address_of(rq, brokers[i]);
        out.brokers[out.n_brokers++] =
            (struct describe_cluster_response_broker){
                .broker_id = api_shown_id(rq, brokers[i]->node),
                .host = address.host,
                .port = address.port,
                .rack = api_shown_rack(rq, brokers[i]),
                .is_fenced = !up,
            };
        if (in.include_fenced_brokers && rq->client->view != VIEW_GATEWAY) {
            add_fitness(rq, brokers[i]->node, &out.brokers[out.n_brokers - 1]);
        }
    }
    if (in.include_cluster_authorized_operations) {
        out.cluster_authorized_operations = access_cluster_operations(rq);
    }
    if (in.include_health && rq->client->view != VIEW_GATEWAY) {
        respond_with_health(rq, &in, &out);
    } else {
        request_respond(rq, &describe_cluster_response_message, &out);
    }
}
