#include "net/api/rosters/roster_api.h"

static enum kafka_error admit(struct request *rq, const char *feature,
                              enum access op, struct wire_str group)
{
    return feature_is_enabled(rq->shard->image, feature)
               ? access_group(rq, op, group)
               : KAFKA_UNSUPPORTED_VERSION;
}

bool roster_api_prepare(struct group_step *step, struct roster_request *req,
                        const char *feature, enum access op,
                        struct wire_str group)
{
    *req = (struct roster_request){
        .group_id = group, .arena = &step->arena, .arg = step};
    req->error = admit(step->rq, feature, op, group);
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
    return req->message != NULL ? wire_str_of(req->message)
                                : roster_api_generic_message(req->error);
}

struct wire_str roster_api_generic_message(enum kafka_error error)
{
    switch ((int)error) {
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

enum kafka_error roster_api_locate(struct request *rq, const char *feature,
                                   struct wire_str group, int32_t *index,
                                   struct broker_shard **owner)
{
    enum kafka_error e = admit(rq, feature, ACCESS_DESCRIBE, group);
    if (e != KAFKA_NONE) {
        return e;
    }
    return group.n == 0
               ? KAFKA_INVALID_GROUP_ID
               : group_api_locate(rq, ACCESS_GRANTED, group, index, owner);
}

struct roster_request roster_api_read(struct group_reads *reads,
                                      struct wire_str group,
                                      void (*cb)(struct roster_request *req))
{
    return (struct roster_request){.index = reads->index,
                                   .group_id = group,
                                   .confirmation = reads->confirmation,
                                   .arena = &reads->step.arena,
                                   .cb = cb,
                                   .arg = reads};
}
