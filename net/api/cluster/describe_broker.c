/* The broker's id, wall clock and readiness, for `flotilla cluster health` and
 * the console. */
#include "net/api/cluster/describe_broker.h"

#include "base/env/env_clock.h"
#include "broker/health.h"
#include "broker/peers/peer_status.h"
#include "net/api/api.h"
#include "net/front.h"
#include "net/wire/admission.h"

struct self_call {
    struct api_metadata_step step;
    describe_broker_done *done;
    struct health health;
    bool checks_itself;
};

/* Runs on shard 0. */
static void check_health(struct api_metadata_step *step, struct metadata *m)
{
    struct self_call *call = (struct self_call *)step;
    (void)m;
    broker_health(step->task.to->broker, &call->health);
    call->checks_itself = broker_self_check(step->task.to->broker) != NULL;
    api_metadata_done(&step->call);
}

static struct wire_str why_not_ready(const struct self_call *call)
{
    for (int i = 0; i < HEALTH_CHECKS; i++) {
        const struct health_check *c = &call->health.checks[i];
        if (!c->ok && health_decides_readiness((enum health_check_id)i)) {
            return wire_str_of(
                arena_printf(&call->step.rq->arena, "%s: %s", c->name, c->why));
        }
    }
    return WIRE_STR("");
}

static struct wire_str rejecting_limits(struct request *rq)
{
    char names[512];
    client_rejections_recent(
        admission_rejections(front_admission(rq->shard->broker)),
        env_now_ms(rq->shard->env), names, sizeof names);
    return wire_str_of(arena_strdup(&rq->arena, names));
}

static void add_empty_brokers(struct request *rq,
                              struct describe_broker_response *out)
{
    const struct image_broker *const *brokers = NULL;
    int n = image_brokers(rq->shard->image, &brokers);
    out->empty_brokers = api_alloc(rq, (size_t)n, sizeof *out->empty_brokers);
    for (int i = 0; i < n; i++) {
        if (peer_status_is_empty(rq->shard->peer_status, brokers[i]->node)) {
            out->empty_brokers[out->n_empty_brokers++] = brokers[i]->node;
        }
    }
}

static void health_back(struct api_metadata_step *step)
{
    const struct self_call *call = (struct self_call *)step;
    struct request *rq = step->rq;
    struct erasure_health erasure = broker_erasure_health(rq->shard->broker);
    struct describe_broker_response out = {
        .node_id = broker_node(rq->shard->broker),
        .wall_clock_ms = env_machine_ms(rq->shard->env),
        .not_ready_reason = why_not_ready(call),
        .corrupt_replicas = call->health.corrupt_replicas,
        .has_diverged_files = call->health.has_diverged_files,
        .erasure_age_ms = (int64_t)erasure.status.age_ms,
        .erasure_deadline_ms = (int64_t)erasure.deadline_ms,
        .erasure_delay_reason = wire_str_of(
            erasure.status.age_ms > 0 ? erasure_wait_text(erasure.status.wait)
                                      : ""),
        .erasure_needs_finalization = erasure.status.needs_level,
        .rejecting_limits = rejecting_limits(rq),
        .checks_itself = call->checks_itself};
    add_empty_brokers(rq, &out);
    call->done(rq, &out);
}

void describe_broker_begin(struct request *rq, describe_broker_done *done)
{
    struct describe_broker_response denied;
    describe_broker_response_init(&denied);
    denied.error_code = (int16_t)access_cluster(rq, ACCESS_DESCRIBE);
    if (denied.error_code != KAFKA_NONE) {
        done(rq, &denied);
        return;
    }
    struct self_call *call = api_alloc(rq, 1, sizeof *call);
    call->done = done;
    call->step.then = check_health;
    call->step.back = health_back;
    api_metadata_begin(rq, &call->step);
}

static void send_response(struct request *rq,
                          const struct describe_broker_response *out)
{
    request_respond(rq, &describe_broker_response_message, out);
}

void api_describe_broker(struct request *rq)
{
    struct describe_broker_request *in = api_alloc(rq, 1, sizeof *in);
    if (request_decode(rq, &describe_broker_request_message, in)) {
        describe_broker_begin(rq, send_response);
    }
}
