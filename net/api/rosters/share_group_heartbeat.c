/* ShareGroupHeartbeat. */
#include "coordinator/limits.h"
#include "coordinator/share/share_group.h"
#include "net/api/rosters/roster_api.h"

struct heartbeat_call {
    struct group_step step;
    struct share_group_heartbeat beat;
};

static void start(struct group_step *step, struct coordinator *c)
{
    share_group_heartbeat(c, &((struct heartbeat_call *)step)->beat);
}

static void respond(struct group_step *step)
{
    struct share_group_heartbeat *beat = &((struct heartbeat_call *)step)->beat;
    if (beat->request.error != KAFKA_NONE) {
        share_group_heartbeat_response_init(&beat->out);
        beat->out.error_code = (int16_t)beat->request.error;
        beat->out.error_message = roster_api_message(&beat->request);
    }
    request_respond(step->rq, &share_group_heartbeat_response_message,
                    &beat->out);
}

void api_share_group_heartbeat(struct request *rq)
{
    struct heartbeat_call *call = api_alloc(rq, 1, sizeof *call);
    struct share_group_heartbeat_request *in = &call->beat.in;
    struct roster_request *req = &call->beat.request;
    if (!request_decode(rq, &share_group_heartbeat_request_message, in)) {
        return;
    }
    call->step = (struct group_step){.rq = rq, .start = start, .back = respond};
    roster_api_prepare(&call->step, req, FEATURE_SHARE, ACCESS_READ,
                       in->group_id);
    /* Authorize at most LIMIT_ROSTER_TOPICS topics. The coordinator rejects a
     * longer subscription. */
    for (int i = 0; i < in->n_subscribed_topic_names &&
                    i < LIMIT_ROSTER_TOPICS && req->error == KAFKA_NONE;
         i++) {
        req->error = access_topic_name(rq, ACCESS_DESCRIBE,
                                       in->subscribed_topic_names[i]);
    }
    roster_api_write(&call->step, req);
}
