/* The broker's id, wall clock and readiness, for `flotilla cluster health`. The
 * request extends DescribeQuorum, so that an older release returns an
 * unknown-topic error. A new API would make that release close the connection.
 * The partition's error message says why the broker is not ready. */
#include "base/env/env_clock.h"
#include "broker/health.h"
#include "net/api/api.h"
#include "schema/describe_quorum.h"

struct self_call {
    struct api_metadata_step step;
    struct wire_str topic_name;
    struct health health;
};

/* Runs on shard 0. */
static void check_health(struct api_metadata_step *step, struct metadata *m)
{
    struct self_call *call = (struct self_call *)step;
    (void)m;
    broker_health(step->task.to->broker, &call->health);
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

static void respond(struct api_metadata_step *step)
{
    const struct self_call *call = (struct self_call *)step;
    struct request *rq = step->rq;
    struct describe_quorum_response out;
    struct describe_quorum_response_topic *topic =
        api_alloc(rq, 1, sizeof *topic);
    struct describe_quorum_response_partition *partition =
        api_alloc(rq, 1, sizeof *partition);
    struct describe_quorum_response_replica_state *self =
        api_alloc(rq, 1, sizeof *self);
    *self = (struct describe_quorum_response_replica_state){
        .replica_id = broker_node(rq->shard->broker),
        .log_end_offset = call->health.has_diverged_files ? 1 : -1,
        .last_fetch_timestamp = env_machine_ms(rq->shard->env),
        .last_caught_up_timestamp = -1};
    *partition = (struct describe_quorum_response_partition){
        .error_message = why_not_ready(call),
        .leader_id = -1,
        .leader_epoch = -1,
        .high_watermark = call->health.corrupt_replicas,
        .current_voters = self,
        .n_current_voters = 1};
    *topic =
        (struct describe_quorum_response_topic){.topic_name = call->topic_name,
                                                .partitions = partition,
                                                .n_partitions = 1};
    describe_quorum_response_init(&out);
    out.error_message = WIRE_STR("");
    out.topics = topic;
    out.n_topics = 1;
    request_respond(rq, &describe_quorum_response_message, &out);
}

void api_describe_self(struct request *rq, struct wire_str topic_name)
{
    struct self_call *call = api_alloc(rq, 1, sizeof *call);
    call->topic_name = topic_name;
    call->step.then = check_health;
    call->step.back = respond;
    api_metadata_begin(rq, &call->step);
}
