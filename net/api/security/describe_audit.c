/* DescribeAudit, a Flotilla API, returns the audit log of cluster changes. */
#include <utlist.h>

#include "net/api/api.h"
#include "schema/describe_audit.h"

static void fill_events(struct request *rq,
                        const struct describe_audit_request *in,
                        struct describe_audit_response *out)
{
    const struct audit *audit = access_audit(rq);
    const struct audit_event *e;
    out->events = api_alloc(rq, (size_t)audit->n, sizeof *out->events);
    DL_FOREACH(audit->list, e)
    {
        if (e->at_ms >= in->since_ms) {
            const struct audit_texts t =
                in->name_roles ? audit_name_roles(e->texts, &rq->arena)
                               : e->texts;
            out->events[out->n_events++] =
                (struct describe_audit_response_event){
                    .index = (int64_t)e->index,
                    .time_ms = e->at_ms,
                    .user = api_copy(rq, t.user),
                    .address = api_copy(rq, t.address),
                    .action = api_copy(rq, t.action),
                    .resource = api_copy(rq, t.resource),
                    .detail = api_copy(rq, t.detail)};
        }
    }
}

void api_describe_audit(struct request *rq)
{
    struct describe_audit_request in;
    struct describe_audit_response out;
    if (!request_decode(rq, &describe_audit_request_message, &in)) {
        return;
    }
    describe_audit_response_init(&out);
    out.error_message = WIRE_NULL_STR;
    enum kafka_error e = access_cluster(rq, ACCESS_DESCRIBE);
    if (e == KAFKA_NONE) {
        e = access_cluster(rq, ACCESS_DESCRIBE_CONFIGS);
    }
    if (e == KAFKA_NONE && image_level(rq->shard->image) < LEVEL_AUDIT) {
        e = KAFKA_UNSUPPORTED_VERSION;
        out.error_message = WIRE_STR(
            "The audit log is not available until the cluster upgrade is "
            "finalized (flotilla cluster finalize).");
    }
    out.error_code = (int16_t)e;
    if (e == KAFKA_NONE) {
        fill_events(rq, &in, &out);
    }
    request_respond(rq, &describe_audit_response_message, &out);
}
