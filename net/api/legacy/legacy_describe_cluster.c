/* The old form of DescribeBrokerImpact. */
#include "metadata/placement/drain.h"
#include "net/api/api.h"
#include "net/api/cluster/describe_broker_impact.h"
#include "net/api/legacy/legacy.h"

struct drain_call {
    struct describe_broker_impact_request named;
    bool only_leaders;
    struct describe_cluster_response *out;
};

static void impact_done(struct request *rq,
                        const struct describe_broker_impact_response *from)
{
    const struct drain_call *call = rq->handler_data;
    struct describe_cluster_response *out = call->out;
    out->error_code = from->error_code;
    out->drain_leaders = from->leaders;
    out->drain_replicas = from->replicas;
    if (call->only_leaders) {
        out->drain_left = from->transferable_leaders;
        out->drain_obstacles = from->leader_obstacles;
        out->n_drain_obstacles = from->n_leader_obstacles;
    } else {
        out->drain_left = from->replicas;
        out->drain_obstacles = from->replica_obstacles;
        out->n_drain_obstacles = from->n_replica_obstacles;
    }
    request_respond(rq, &describe_cluster_response_message, out);
}

void legacy_preview_drain(struct request *rq,
                          const struct describe_cluster_request *in,
                          struct describe_cluster_response *out)
{
    struct drain_call *call = api_alloc(rq, 1, sizeof *call);
    call->named.broker_id = in->drain_broker_id;
    call->only_leaders = wire_str_is(in->drain, drain_name(DRAIN_LEADERS));
    call->out = out;
    rq->handler_data = call;
    describe_broker_impact_begin(rq, &call->named, impact_done);
}
