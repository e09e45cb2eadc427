#include "net/api/rosters/roster_api.h"

/* Groups read per event loop iteration. A group that fails at once calls back
 * synchronously, so this limit bounds the recursion. */
#define GROUPS_PER_ITERATION 64

bool roster_api_prepare(struct group_step *step, struct roster_request *req,
                        const char *feature, enum access op,
                        struct wire_str group)
{
    *req = (struct roster_request){
        .group_id = group, .arena = &step->arena, .arg = step};
    req->error = feature_is_enabled(step->rq->shard->image, feature)
                     ? access_group(step->rq, op, group)
                     : KAFKA_UNSUPPORTED_VERSION;
    return req->error == KAFKA_NONE;
}

static void written(struct roster_request *req)
{
    struct group_step *step = req->arg;
    shard_task_end(&step->task);
}

void roster_api_write(struct group_step *step, struct roster_request *req)
{
    struct request *rq = step->rq;
    if (req->error != KAFKA_NONE) {
        step->back(step);
        return;
    }
    req->cb = written;
    req->client_id = rq->client_id;
    req->client_host =
        wire_str_of(arena_printf(&rq->arena, "/%s", rq->client->host));
    group_api_run(rq, step, ACCESS_GRANTED, req->group_id, &req->index,
                  &req->error);
}

struct wire_str roster_api_message(const struct roster_request *req)
{
    if (req->message != NULL) {
        return wire_str_of(req->message);
    }
    switch ((int)req->error) {
        case KAFKA_UNSUPPORTED_VERSION:
            return WIRE_STR(
                "This type of group is not enabled. Finalize the upgrade "
                "(flotilla cluster finalize), and check the features "
                "share.version and streams.version.");
        case KAFKA_TOPIC_AUTHORIZATION_FAILED:
            return WIRE_STR(
                "The client is not authorized to describe one of the group's "
                "topics. It needs a Describe ACL for each of them.");
        case KAFKA_NON_EMPTY_GROUP:
            return WIRE_STR("The group has members. Stop them first.");
        case KAFKA_GROUP_ID_NOT_FOUND:
            return WIRE_STR(
                "The group does not exist, or has another type. Check with "
                "flotilla group list -o wide.");
        default:
            return WIRE_NULL_STR;
    }
}

static void was_read(struct roster_request *req)
{
    group_api_read_done(req->arg);
}

static void read_group(struct env_timer *timer)
{
    struct roster_reader *reader = timer->arg;
    struct group_step *step = &reader->step;
    struct roster_request *req = reader->request;
    struct broker_shard *owner = NULL;
    if (api_ends_outgrown(step->rq)) {
        return;
    }
    if (reader->at == reader->n_groups) {
        request_respond(step->rq, reader->message, reader->response);
        return;
    }
    if (roster_api_prepare(step, req, reader->feature, ACCESS_DESCRIBE,
                           reader->groups[reader->at])) {
        req->error = req->group_id.n == 0
                         ? KAFKA_INVALID_GROUP_ID
                         : group_api_locate(step->rq, ACCESS_GRANTED,
                                            req->group_id, &req->index, &owner);
    }
    if (req->error != KAFKA_NONE) {
        step->back(step);
        return;
    }
    req->cb = was_read;
    group_api_read(step->rq, step, owner);
}

void roster_reader_begin(struct roster_reader *reader)
{
    env_timer_init(reader->step.rq->shard->env, &reader->timer, read_group,
                   reader);
    read_group(&reader->timer);
}

void roster_reader_next(struct roster_reader *reader)
{
    if (++reader->at % GROUPS_PER_ITERATION == 0) {
        env_timer_start(&reader->timer, 0);
    } else {
        read_group(&reader->timer);
    }
}
