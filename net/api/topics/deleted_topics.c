/* ListDeletedTopics, UndeleteTopic and PurgeTopic, Flotilla's own APIs. Each
 * first catches up with the controller, because permissions depend on the name
 * that a topic id has. */
#include "metadata/image/topic_history.h"
#include "net/api/api.h"
#include "schema/list_deleted_topics.h"
#include "schema/purge_topic.h"
#include "schema/undelete_topic.h"

#define SYNC_WAIT_MS 5000

struct deleted_call {
    union {
        struct list_deleted_topics_request list;
        struct undelete_topic_request undelete;
        struct purge_topic_request purge;
    } in;
    struct api_metadata_step sync, change;
    struct metadata_topic_ref ref;
};

static void sync_start(struct api_metadata_step *step, struct metadata *m)
{
    metadata_sync(m, SYNC_WAIT_MS, &step->call);
}

static void begin(struct request *rq, const struct codec_message *message,
                  void (*synced)(struct api_metadata_step *step))
{
    struct deleted_call *call = api_alloc(rq, 1, sizeof *call);
    rq->handler_data = call;
    if (request_decode(rq, message, &call->in)) {
        call->sync =
            (struct api_metadata_step){.then = sync_start, .back = synced};
        api_metadata_begin(rq, &call->sync);
    }
}

static enum kafka_error access_to_delete(const struct request *rq,
                                         const struct uuid *id,
                                         const struct image_topic **topic)
{
    return access_stored_topic(
        rq, access_deletes_any_topic(rq) ? ACCESS_GRANTED : ACCESS_DELETE, id,
        topic);
}

/* ---- list ---------------------------------------------------------------- */
static void list_topics(struct request *rq, const char *name,
                        struct list_deleted_topics_response *out)
{
    const struct image_topic *const *topics;
    int n = access_deleted_topics(rq, &topics);
    out->topics = api_alloc(rq, (size_t)n, sizeof *out->topics);
    for (int i = 0; i < n; i++) {
        const struct image_topic *t = topics[i];
        if (name == NULL || strcmp(name, t->name) == 0) {
            out->topics[out->n_topics++] =
                (struct list_deleted_topics_response_topic){
                    .name = api_copy(rq, t->name),
                    .topic_id = t->id,
                    .partitions = t->n_partitions,
                    .deleted_ms = t->history->changed_ms,
                    .purge_ms = t->history->purge_ms};
        }
    }
}

static void list_synced(struct api_metadata_step *step)
{
    struct request *rq = step->rq;
    const struct deleted_call *call = rq->handler_data;
    struct wire_str name = call->in.list.name;
    struct list_deleted_topics_response *out = api_alloc(rq, 1, sizeof *out);
    const struct image_topic *live = NULL;
    out->error_code = (int16_t)step->call.error;
    if (name.n >= 0 &&
        access_topic(
            rq, access_deletes_any_topic(rq) ? ACCESS_GRANTED : ACCESS_DESCRIBE,
            name, NULL, &live) == KAFKA_TOPIC_AUTHORIZATION_FAILED) {
        out->error_code = KAFKA_TOPIC_AUTHORIZATION_FAILED;
    }
    if (out->error_code == KAFKA_NONE) {
        out->live_topic_id = live != NULL ? live->id : (struct uuid){0};
        list_topics(rq, name.n < 0 ? NULL : api_cstr(rq, name), out);
    }
    request_respond(rq, &list_deleted_topics_response_message, out);
}

void api_list_deleted_topics(struct request *rq)
{
    begin(rq, &list_deleted_topics_request_message, list_synced);
}

/* ---- undelete ------------------------------------------------------------ */
static void undelete_start(struct api_metadata_step *step, struct metadata *m)
{
    struct deleted_call *call = step->rq->handler_data;
    const struct undelete_topic_request *in = &call->in.undelete;
    metadata_undelete_topic(m, &call->ref, in->validate_only,
                            api_timeout_ms(in->timeout_ms), &step->call);
}

static void undelete_respond(struct api_metadata_step *step)
{
    struct undelete_topic_response *out = api_alloc(step->rq, 1, sizeof *out);
    out->error_code = api_metadata_result(step, 0, &out->error_message);
    request_respond(step->rq, &undelete_topic_response_message, out);
}

static void undelete_synced(struct api_metadata_step *step)
{
    struct request *rq = step->rq;
    struct deleted_call *call = rq->handler_data;
    const struct undelete_topic_request *in = &call->in.undelete;
    const struct image_topic *topic = NULL;
    enum kafka_error *error = &step->call.error;
    if (*error == KAFKA_NONE) {
        *error = access_create_topic(rq, in->new_name);
    }
    if (*error == KAFKA_NONE) {
        *error = access_stored_topic(rq, ACCESS_READ, &in->topic_id, &topic);
    }
    /* A new name takes the topic away from the ACLs of its old name. */
    if (*error == KAFKA_NONE &&
        !wire_str_equal(in->new_name, wire_str_of(topic->name))) {
        *error = access_to_delete(rq, &in->topic_id, &topic);
    }
    if (*error != KAFKA_NONE) {
        undelete_respond(step);
        return;
    }
    call->ref =
        (struct metadata_topic_ref){api_cstr(rq, in->new_name), in->topic_id};
    call->change = (struct api_metadata_step){.then = undelete_start,
                                              .back = undelete_respond};
    api_metadata_begin(rq, &call->change);
}

void api_undelete_topic(struct request *rq)
{
    begin(rq, &undelete_topic_request_message, undelete_synced);
}

/* ---- purge --------------------------------------------------------------- */
static void purge_start(struct api_metadata_step *step, struct metadata *m)
{
    struct deleted_call *call = step->rq->handler_data;
    const struct purge_topic_request *in = &call->in.purge;
    metadata_purge_topic(m, &call->ref, in->validate_only,
                         api_timeout_ms(in->timeout_ms), &step->call);
}

static void purge_respond(struct api_metadata_step *step)
{
    struct purge_topic_response *out = api_alloc(step->rq, 1, sizeof *out);
    out->error_code = api_metadata_result(step, 0, &out->error_message);
    request_respond(step->rq, &purge_topic_response_message, out);
}

static void purge_synced(struct api_metadata_step *step)
{
    struct request *rq = step->rq;
    struct deleted_call *call = rq->handler_data;
    const struct purge_topic_request *in = &call->in.purge;
    const struct image_topic *topic = NULL;
    if (!broker_config_bool(broker_static_config(rq->shard->broker),
                            "delete.topic.enable")) {
        step->call.error = KAFKA_TOPIC_DELETION_DISABLED;
    } else if (step->call.error == KAFKA_NONE) {
        step->call.error = access_to_delete(rq, &in->topic_id, &topic);
    }
    if (topic == NULL) {
        purge_respond(step);
        return;
    }
    call->ref = (struct metadata_topic_ref){
        in->only_if_deleted ? NULL : api_cstr(rq, wire_str_of(topic->name)),
        in->topic_id};
    call->change =
        (struct api_metadata_step){.then = purge_start, .back = purge_respond};
    api_metadata_begin(rq, &call->change);
}

void api_purge_topic(struct request *rq)
{
    begin(rq, &purge_topic_request_message, purge_synced);
}
