/* The scripted source's handlers. Other APIs get a response of defaults. */
#include "base/assert.h"
#include "base/kafka_error.h"
#include "schema/api_versions.h"
#include "schema/describe_configs.h"
#include "schema/list_offsets.h"
#include "schema/metadata.h"
#include "schema/offset_for_leader_epoch.h"
#include "schema/sasl_authenticate.h"
#include "schema/sasl_handshake.h"
#include "tests/unit/support/link/scripted_source.h"

#define ALLOCATE(peer, pointer, n) \
    ((pointer) = arena_array(&(peer)->arena, (size_t)(n), sizeof *(pointer)))

static void api_versions(struct script_peer *p, struct api_versions_response *r)
{
    static struct api_versions_response_api_key old[] = {
        {API_FETCH, 0, 10},          {API_LIST_OFFSETS, 0, 4},
        {API_METADATA, 0, 7},        {API_OFFSET_FOR_LEADER_EPOCH, 0, 2},
        {API_SASL_HANDSHAKE, 0, 1},  {API_SASL_AUTHENTICATE, 0, 0},
        {API_DESCRIBE_CONFIGS, 0, 2}};
    if (p->source->old) {
        r->api_keys = old;
        r->n_api_keys = sizeof old / sizeof *old;
        return;
    }
    ALLOCATE(p, r->api_keys, codec_n_apis);
    for (int i = 0; i < codec_n_apis; i++) {
        r->api_keys[r->n_api_keys++] =
            (struct api_versions_response_api_key){codec_apis[i].key, 0, 1000};
    }
}

static void metadata(struct script_peer *p, struct metadata_response *r)
{
    const struct scripted_source *s = p->source;
    r->cluster_id = wire_str_of(s->cluster_id);
    ALLOCATE(p, r->brokers, r->n_brokers = 2);
    for (int i = 0; i < 2; i++) {
        r->brokers[i] = (struct metadata_response_broker){
            .node_id = i + 1, .host = WIRE_STR("source"), .port = 9001 + i};
    }
    struct metadata_response_topic *t = ALLOCATE(p, r->topics, r->n_topics = 1);
    t->name = WIRE_STR("t");
    t->topic_id = s->topic_id;
    ALLOCATE(p, t->partitions, t->n_partitions = SCRIPT_PARTITIONS);
    for (int i = 0; i < SCRIPT_PARTITIONS; i++) {
        t->partitions[i] = (struct metadata_response_partition){
            .partition_index = i,
            .leader_id = s->logs[i].leader,
            .leader_epoch = s->logs[i].epoch};
    }
}

static void configs(struct script_peer *p, struct describe_configs_response *r)
{
    ALLOCATE(p, r->results, r->n_results = 1);
    r->results->resource_name = WIRE_STR("t");
    ALLOCATE(p, r->results->configs, r->results->n_configs = 2);
    r->results->configs->name = WIRE_STR("delete.retention.ms");
    r->results->configs->value = wire_str_of(p->source->delete_retention_ms);
    r->results->configs[1].name = WIRE_STR("cleanup.policy");
    r->results->configs[1].value = wire_str_of(p->source->cleanup_policy != NULL
                                                   ? p->source->cleanup_policy
                                                   : "compact");
}

/* ---- offsets ------------------------------------------------------------- */
static const struct script_log *log_of(const struct script_peer *p,
                                       int32_t partition)
{
    return &p->source->logs[(uint32_t)partition % SCRIPT_PARTITIONS];
}

static int16_t leader_error(const struct script_peer *p,
                            const struct script_log *log, int32_t epoch)
{
    if (log->leader != p->broker) {
        return KAFKA_NOT_LEADER_OR_FOLLOWER;
    }
    return epoch < 0 || epoch == log->epoch ? KAFKA_NONE
                                            : KAFKA_FENCED_LEADER_EPOCH;
}

static int64_t epoch_end(const struct script_log *log, int32_t epoch)
{
    for (int i = 0; i < log->n_batches; i++) {
        if (log->batches[i].epoch > epoch) {
            return log->batches[i].base;
        }
    }
    return log->end;
}

static void epochs(struct script_peer *p,
                   const struct offset_for_leader_epoch_request *q,
                   struct offset_for_leader_epoch_response *r)
{
    ALLOCATE(p, r->topics, r->n_topics = 1);
    r->topics->topic = q->topics->topic;
    ALLOCATE(p, r->topics->partitions,
             r->topics->n_partitions = q->topics->n_partitions);
    for (int i = 0; i < q->topics->n_partitions; i++) {
        const struct offset_for_leader_epoch_request_partition *in =
            &q->topics->partitions[i];
        const struct script_log *log = log_of(p, in->partition);
        r->topics->partitions[i] =
            (struct offset_for_leader_epoch_response_partition){
                leader_error(p, log, in->current_leader_epoch), in->partition,
                in->leader_epoch, epoch_end(log, in->leader_epoch)};
    }
}

static void offsets(struct script_peer *p, const struct list_offsets_request *q,
                    struct list_offsets_response *r)
{
    ALLOCATE(p, r->topics, r->n_topics = 1);
    r->topics->name = q->topics->name;
    ALLOCATE(p, r->topics->partitions,
             r->topics->n_partitions = q->topics->n_partitions);
    for (int i = 0; i < q->topics->n_partitions; i++) {
        const struct list_offsets_request_partition *in =
            &q->topics->partitions[i];
        const struct script_log *log = log_of(p, in->partition_index);
        r->topics->partitions[i] = (struct list_offsets_response_partition){
            .partition_index = in->partition_index,
            .error_code = leader_error(p, log, in->current_leader_epoch),
            .offset = in->timestamp == -2 ? log->start : log->end};
    }
}

/* ---- Fetch --------------------------------------------------------------- */
static bool update_session(struct script_peer *p, const struct fetch_request *q)
{
    p->source->n_fetches++;
    p->source->fetch_version = p->version;
    if (q->session_epoch == 0) {
        p->source->n_full_fetches++;
        memset(p->session, 0, sizeof p->session);
    } else if (q->session_id != p->source->session_id ||
               q->session_epoch != p->session_epoch) {
        return false;
    }
    p->session_epoch = q->session_epoch + 1;
    for (int t = 0; t < q->n_topics; t++) {
        for (int i = 0; i < q->topics[t].n_partitions; i++) {
            const struct fetch_request_partition *in =
                &q->topics[t].partitions[i];
            p->session[in->partition % SCRIPT_PARTITIONS] =
                (struct script_slot){true, *in, -1, -1};
        }
        p->session_topic = q->topics[t].topic_id;
    }
    for (int t = 0; t < q->n_forgotten_topics_data; t++) {
        p->session[q->forgotten_topics_data[t].partitions[0] %
                   SCRIPT_PARTITIONS]
            .used = false;
    }
    return true;
}

/* Like Kafka, returns the first batch whole and truncates the last batch. */
static struct wire_records read_log(struct script_peer *p,
                                    const struct script_log *log,
                                    const struct fetch_request_partition *in)
{
    struct buffer b = {0};
    size_t max = (size_t)in->partition_max_bytes;
    for (int i = 0; i < log->n_batches && b.size < max; i++) {
        bool first = b.size == 0;
        if (log->batches[i].end > in->fetch_offset) {
            script_batch_write(&log->batches[i], &b);
            b.size = first || b.size < max ? b.size : max;
        }
    }
    struct wire_records records = {.p = arena_copy(&p->arena, b.data, b.size),
                                   .n = (int32_t)b.size};
    buffer_free(&b);
    return records;
}

static struct fetch_response_partition fetch_partition(
    struct script_peer *p, const struct fetch_request_partition *in)
{
    const struct script_log *log = log_of(p, in->partition);
    struct fetch_response_partition out = {
        .partition_index = in->partition,
        .error_code = leader_error(p, log, in->current_leader_epoch),
        .high_watermark = -1,
        .log_start_offset = -1,
        .diverging_epoch = {-1, -1}};
    if (log->fetch_error != KAFKA_NONE) {
        out.error_code = log->fetch_error;
    } else if (p->version > 12 &&
               !uuid_equal(&p->session_topic, &p->source->topic_id)) {
        out.error_code = KAFKA_UNKNOWN_TOPIC_ID;
    }
    if (out.error_code != KAFKA_NONE) {
        return out;
    }
    if (in->last_fetched_epoch >= 0 &&
        epoch_end(log, in->last_fetched_epoch) < in->fetch_offset) {
        out.diverging_epoch.epoch = in->last_fetched_epoch;
        out.diverging_epoch.end_offset = epoch_end(log, in->last_fetched_epoch);
    } else if (in->fetch_offset < log->start || in->fetch_offset > log->end) {
        out.error_code = KAFKA_OFFSET_OUT_OF_RANGE;
    } else {
        out.high_watermark = out.last_stable_offset = log->end;
        out.log_start_offset = log->start;
        out.records = read_log(p, log, in);
    }
    return out;
}

static enum script_outcome fetch(struct script_peer *p,
                                 const struct fetch_request *q,
                                 uint64_t waited_ms, struct fetch_response *r)
{
    const struct scripted_source *s = p->source;
    if (waited_ms == 0 && !update_session(p, q)) {
        r->error_code = KAFKA_FETCH_SESSION_ID_NOT_FOUND;
        return SCRIPT_RESPOND;
    }
    r->session_id = s->no_sessions ? 0 : s->session_id;
    r->throttle_time_ms = q->max_bytes > s->quota_bytes ? s->throttle_ms : 0;
    if (s->holds_fetches || r->throttle_time_ms > 0) {
        return s->holds_fetches ? SCRIPT_WAIT : SCRIPT_RESPOND;
    }
    bool due = waited_ms >= (uint64_t)q->max_wait_ms;
    struct fetch_response_topic *t =
        ALLOCATE(p, r->responses, r->n_responses = 1);
    t->topic = WIRE_STR("t");
    t->topic_id = p->session_topic;
    ALLOCATE(p, t->partitions, SCRIPT_PARTITIONS);
    for (int i = 0; i < SCRIPT_PARTITIONS; i++) {
        const struct script_slot *slot = &p->session[i];
        if (slot->used) {
            struct fetch_response_partition out =
                fetch_partition(p, &slot->request);
            bool urgent = out.records.n > 0 || out.high_watermark < 0;
            due |= urgent;
            if (urgent || slot->start != out.log_start_offset ||
                slot->end != out.high_watermark) {
                t->partitions[t->n_partitions++] = out;
            }
        }
    }
    for (int i = 0; due && i < SCRIPT_PARTITIONS; i++) {
        p->session[i].start = s->logs[i].start;
        p->session[i].end = s->logs[i].end;
    }
    return due ? SCRIPT_RESPOND : SCRIPT_WAIT;
}

/* ---- SASL ---------------------------------------------------------------- */
static void handshake(struct script_peer *p,
                      const struct sasl_handshake_request *q)
{
    scram_free(&p->exchange);
    p->challenged = false;
    p->scram = wire_str_is(q->mechanism, "SCRAM-SHA-256")   ? SCRAM_SHA_256
               : wire_str_is(q->mechanism, "SCRAM-SHA-512") ? SCRAM_SHA_512
                                                            : 0;
}

static bool scram_step(struct script_peer *p, const char *in, size_t size,
                       struct buffer *out)
{
    p->challenged = !p->challenged;
    if (!p->challenged) {
        return scram_final(&p->exchange, in, size, out);
    }
    if (!scram_first(&p->exchange, p->scram, in, size)) {
        return false;
    }
    struct scram_credential *c = &p->exchange.credential;
    uint8_t salted[DIGEST_MAX];
    *c = (struct scram_credential){.iterations = p->source->scram_iterations,
                                   .salt_size = 16};
    digest_password(scram_digest(p->scram), SCRIPT_PASSWORD,
                    strlen(SCRIPT_PASSWORD), c->salt, c->salt_size,
                    SCRAM_ITERATIONS_MIN, salted);
    scram_credential_make(c, p->scram, salted);
    scram_first_response(&p->exchange, "nonce", out);
    return true;
}

static void authenticate(struct script_peer *p,
                         const struct sasl_authenticate_request *q,
                         struct sasl_authenticate_response *r)
{
    struct scripted_source *s = p->source;
    struct wire_str in = {(const char *)q->auth_bytes.p, q->auth_bytes.n};
    struct buffer out = {0};
    bool accepted =
        p->scram != 0
            ? scram_step(p, in.p, (size_t)in.n, &out)
            : wire_str_equal(in, WIRE_STR("\0link\0" SCRIPT_PASSWORD));
    r->auth_bytes = (struct wire_bytes){
        arena_copy(&p->arena, out.data, out.size), (int32_t)out.size};
    buffer_free(&out);
    if (!accepted) {
        r->error_code = KAFKA_SASL_AUTHENTICATION_FAILED;
        r->error_message =
            (struct wire_str){in.p + 6, in.n - 6}; /* echoes the password */
    } else if (!p->challenged) {
        s->n_logins++;
        r->session_lifetime_ms = s->login_lifetime_ms;
        p->logged_in_until_ms =
            s->login_lifetime_ms > 0
                ? env_now_ms(p->env) + (uint64_t)s->login_lifetime_ms
                : UINT64_MAX;
    }
}

enum script_outcome script_handle(struct script_peer *p, int16_t api,
                                  const void *request, uint64_t waited_ms,
                                  void *response)
{
    if (api == API_API_VERSIONS) {
        api_versions(p, response);
    } else if (api == API_SASL_HANDSHAKE) {
        handshake(p, request);
    } else if (api == API_SASL_AUTHENTICATE) {
        authenticate(p, request, response);
    } else if (p->source->needs_login && waited_ms == 0 &&
               env_now_ms(p->env) > p->logged_in_until_ms) {
        p->source->n_expired_logins++;
        return SCRIPT_CLOSE;
    } else if (api == API_METADATA) {
        const struct metadata_request *q = request;
        if (q->n_topics <= 0 && !p->source->lists_topics) {
            return SCRIPT_CLOSE;
        }
        ASSERT(q->n_topics <= 0 || !q->allow_auto_topic_creation);
        metadata(p, response);
    } else if (api == API_OFFSET_FOR_LEADER_EPOCH) {
        epochs(p, request, response);
    } else if (api == API_DESCRIBE_CONFIGS &&
               p->source->delete_retention_ms != NULL) {
        configs(p, response);
    } else if (api == API_LIST_OFFSETS) {
        offsets(p, request, response);
    } else if (api == API_FETCH) {
        return fetch(p, request, waited_ms, response);
    }
    return SCRIPT_RESPOND;
}
