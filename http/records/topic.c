#include "http/records/topic.h"

#include "broker/shard/shard.h"
#include "http/call/call_impl.h"
#include "http/call/controller.h"
#include "http/call/kafka.h"
#include "http/limits.h"

struct finding {
    struct rest_topic_lookup lookup;
    struct arena response;
    uint64_t begun_ms;
    unsigned attempts;
};

static void finding_free(void *arg)
{
    arena_free(&((struct finding *)arg)->response);
}

static bool is_unknown(const struct finding *f,
                       const struct metadata_response_topic *t)
{
    int16_t code = t->error_code;
    return code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION ||
           code == KAFKA_UNKNOWN_TOPIC_ID ||
           code == KAFKA_INCONSISTENT_TOPIC_ID ||
           (code == KAFKA_NONE && f->lookup.partition >= t->n_partitions);
}

static uint64_t patience_ms(const struct finding *f,
                            const struct metadata_response_topic *t)
{
    return is_unknown(f, t)                    ? LIMIT_REST_STALE_MS
           : error_is_retriable(t->error_code) ? LIMIT_REST_TIMEOUT_MS
                                               : 0;
}

static void request_metadata(struct rest_call *call);

static void on_metadata(struct rest_call *call, const void *response)
{
    const struct metadata_response *r = response;
    struct finding *f = call_of(call)->finding;
    if (!rest_has_one(call, r->n_topics)) {
        return;
    }
    struct metadata_response_topic *t = r->topics;
    if (t->error_code == KAFKA_NONE && !uuid_is_zero(&f->lookup.id) &&
        !uuid_equal(&f->lookup.id, &t->topic_id)) {
        t->error_code = KAFKA_INCONSISTENT_TOPIC_ID;
    }
    if (is_unknown(f, t) && !call_of(call)->synced) {
        rest_metadata_sync(call, request_metadata);
    } else if (env_now_ms(call->shard->env) - f->begun_ms < patience_ms(f, t)) {
        rest_after(call, rest_backoff_ms(f->attempts++), request_metadata);
    } else {
        f->lookup.done(call, t);
    }
}

static void request_metadata(struct rest_call *call)
{
    struct finding *f = call_of(call)->finding;
    struct metadata_request_topic topic = {.name = f->lookup.name};
    struct metadata_request in = {
        .topics = &topic,
        .n_topics = 1,
        .allow_auto_topic_creation = f->lookup.auto_create};
    if (topic.name.n < 0) {
        topic.topic_id = f->lookup.id;
    }
    arena_free(&f->response);
    rest_kafka_with(call, &(struct rest_kafka_options){.api_key = API_METADATA,
                                                       .version = 12,
                                                       .request = &in,
                                                       .done = on_metadata,
                                                       .arena = &f->response});
}

void rest_topic_find(struct rest_call *call,
                     const struct rest_topic_lookup *lookup)
{
    struct call *c = call_of(call);
    if (c->finding == NULL) {
        c->finding = REST_NEW(call, struct finding, 1);
        rest_on_free(call, finding_free, c->finding);
    }
    c->finding->lookup = *lookup;
    c->finding->begun_ms = env_now_ms(call->shard->env);
    c->finding->attempts = 0;
    /* Allow another metadata sync, because a streaming call looks up its topic
     * many times. */
    c->synced = false;
    request_metadata(call);
}

bool rest_topic_may_recover(const struct rest_call *call, const struct uuid *id,
                            int16_t code)
{
    bool unknown = code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION ||
                   code == KAFKA_UNKNOWN_TOPIC_ID;
    return unknown ? image_topic_by_id(call->shard->image, id) != NULL
                   : error_is_retriable(code);
}

int16_t rest_as_retriable(int16_t code)
{
    return (int16_t)(error_is_retriable(code) ? code
                                              : KAFKA_LEADER_NOT_AVAILABLE);
}

int rest_partition_order(const void *a, const void *b)
{
    int32_t x = *(const int32_t *)a, y = *(const int32_t *)b;
    return (x > y) - (x < y);
}
