#include "net/api/api.h"
#include "net/api/compatible_error.h"
#include "net/api/walk.h"
#include "net/quota/throttle.h"
#include "schema/delete_topics.h"

#define SYNC_WAIT_MS 5000

struct delete_call {
    struct request *rq;
    struct delete_topics_request in;
    struct api_metadata_step step;
    struct delete_one {
        struct api_item item;
        struct wire_str name; /* resolved before the topic goes */
        struct uuid id;
    } * each;
    int n;
    struct metadata_topic_ref *refs; /* those that are sent */
    int n_refs;
    int64_t n_partitions; /* of them */
    struct delete_topics_response out;
    struct api_walk walk;
    int next;    /* topic to be taken, then to be answered */
    bool any;    /* the client may delete any topic */
    bool synced; /* the controller was asked for what this broker lacks, */
    enum kafka_error unsynced; /* in vain */
};

static int answer_next(struct api_walk *walk)
{
    struct delete_call *call = walk->rq->handler_data;
    const struct api_metadata_step *step = &call->step;
    if (call->next == call->n) {
        return 0;
    }
    struct delete_topics_response_response *to =
        &call->out.responses[call->next];
    const struct delete_one *one = &call->each[call->next++];
    int k = one->item.sent;
    to->name = one->name;
    to->topic_id = one->id;
    to->error_code = api_compatible_error(
        call->rq, (enum kafka_error)api_item_result(step, &one->item,
                                                    &to->error_message));
    if (k >= 0 && k < step->n_results && !uuid_is_zero(&step->results[k].id)) {
        to->topic_id = step->results[k].id;
    }
    return 1;
}

static void respond(struct api_walk *walk)
{
    struct delete_call *call = walk->rq->handler_data;
    request_respond(call->rq, &delete_topics_response_message, &call->out);
}

static void delete_back(struct api_metadata_step *step)
{
    struct delete_call *call = step->rq->handler_data;
    struct delete_topics_response *out = &call->out;
    call->next = 0;
    delete_topics_response_init(out);
    out->responses =
        api_alloc(call->rq, (size_t)call->n, sizeof *out->responses);
    out->n_responses = call->n;
    api_walk_begin(&call->walk, call->rq, answer_next, respond);
}

static void delete_start(struct api_metadata_step *step, struct metadata *m)
{
    struct delete_call *call = step->rq->handler_data;
    metadata_delete_topics(m, call->refs, call->n_refs,
                           api_timeout_ms(call->in.timeout_ms), &step->call);
}

/* What a client is told whose rights are those of single topics; NONE: the
 * controller decides. An id is never sent on without the rights of its name. */
static enum kafka_error refusal(const struct delete_call *call,
                                struct delete_one *one)
{
    struct request *rq = call->rq;
    const struct image_topic *topic = NULL;
    bool by_id = !uuid_is_zero(&one->id);
    if (by_id == (one->name.n >= 0)) {
        return KAFKA_NONE; /* both or neither: the controller refuses that */
    }
    enum kafka_error seen =
        access_topic(rq, ACCESS_DESCRIBE, one->name, &one->id, &topic);
    if (seen == KAFKA_UNKNOWN_TOPIC_ID) {
        return call->unsynced != KAFKA_NONE ? call->unsynced : seen;
    }
    if (by_id && topic != NULL) {
        one->name = api_copy(rq, topic->name);
    }
    if (access_topic(rq, ACCESS_DELETE, one->name, &one->id, &topic) ==
        KAFKA_TOPIC_AUTHORIZATION_FAILED) {
        /* who may know of a topic may know that there is none */
        return seen != KAFKA_NONE ? seen : KAFKA_TOPIC_AUTHORIZATION_FAILED;
    }
    return !by_id && seen == KAFKA_TOPIC_AUTHORIZATION_FAILED ? seen
                                                              : KAFKA_NONE;
}

/* The controller says whether there is such a topic; this broker may lag
 * behind. */
static void delete_one(struct delete_call *call, struct wire_str name,
                       const struct uuid *id, struct delete_one *one)
{
    struct request *rq = call->rq;
    const struct image_topic *topic = NULL;
    *one = (struct delete_one){.item.sent = -1, .name = name, .id = *id};
    one->item.error = call->any ? KAFKA_NONE : refusal(call, one);
    if (one->item.error != KAFKA_NONE) {
        return;
    }
    (void)access_topic(rq, ACCESS_GRANTED, name, id, &topic);
    one->item.sent = call->n_refs++;
    struct metadata_topic_ref *ref = &call->refs[one->item.sent];
    ref->id = *id;
    ref->name = name.n < 0 ? NULL : api_cstr(rq, name);
    if (topic != NULL) {
        call->n_partitions += topic->n_partitions;
        one->name = name.n < 0 ? api_copy(rq, topic->name) : name;
    }
}

static int take_next(struct api_walk *walk)
{
    static const struct uuid none;
    struct delete_call *call = walk->rq->handler_data;
    const struct delete_topics_request *in = &call->in;
    bool structs = call->rq->api_version >= 6;
    if (call->next == call->n) {
        return 0;
    }
    int i = call->next++;
    delete_one(call, structs ? in->topics[i].name : in->topic_names[i],
               structs ? &in->topics[i].topic_id : &none, &call->each[i]);
    return 1;
}

static void taken(struct api_walk *walk);

static void take_all(struct delete_call *call)
{
    call->next = call->n_refs = 0;
    call->n_partitions = 0;
    api_walk_begin(&call->walk, call->rq, take_next, taken);
}

static void sync_start(struct api_metadata_step *step, struct metadata *m)
{
    metadata_sync(m, SYNC_WAIT_MS, &step->call);
}

static void sync_back(struct api_metadata_step *step)
{
    struct delete_call *call = step->rq->handler_data;
    call->synced = true;
    call->unsynced = step->call.error;
    take_all(call);
}

static bool lacks_an_id(const struct delete_call *call)
{
    for (int i = 0; i < call->n; i++) {
        if (call->each[i].item.error == KAFKA_UNKNOWN_TOPIC_ID) {
            return true;
        }
    }
    return false;
}

static void taken(struct api_walk *walk)
{
    struct request *rq = walk->rq;
    struct delete_call *call = rq->handler_data;
    if (!call->synced && lacks_an_id(call)) {
        call->step =
            (struct api_metadata_step){.then = sync_start, .back = sync_back};
        api_metadata_begin(rq, &call->step);
        return;
    }
    call->step =
        (struct api_metadata_step){.then = delete_start, .back = delete_back};
    if (!broker_config_bool(broker_static_config(rq->shard->broker),
                            "delete.topic.enable")) {
        call->step.call.error = KAFKA_TOPIC_DELETION_DISABLED;
        call->step.rq = rq;
        delete_back(&call->step);
        return;
    }
    throttle_mutation(rq, &call->step, call->n_partitions, 5);
}

void api_delete_topics(struct request *rq)
{
    struct delete_call *call = api_alloc(rq, 1, sizeof *call);
    call->rq = rq;
    rq->handler_data = call;
    if (!request_decode(rq, &delete_topics_request_message, &call->in)) {
        return;
    }
    const struct delete_topics_request *in = &call->in;
    call->n = rq->api_version >= 6 ? in->n_topics : in->n_topic_names;
    call->refs = api_alloc(rq, (size_t)call->n, sizeof *call->refs);
    call->each = api_alloc(rq, (size_t)call->n, sizeof *call->each);
    call->any = access_deletes_any_topic(rq);
    take_all(call);
}
