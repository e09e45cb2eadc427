#include "http/call/kafka.h"

#include <utlist.h>

#include "base/assert.h"
#include "base/mem.h"
#include "broker/shard/shard.h"
#include "client/denial.h"
#include "http/call/call_impl.h"
#include "http/call/controller.h"
#include "http/call/warnings.h"
#include "http/limits.h"
#include "net/api/authorizer.h"
#include "net/route/session.h"
#include "schema/find_coordinator.h"
#include "schema/list_offsets.h"
#include "schema/offset_commit.h"
#include "schema/policies.h"

#define CLIENT_ID "flotilla-http"
/* As a library's name, it keeps reads from counting as a use of a topic. */
#define CONSOLE_ID "flotilla-console"
#define BACKOFF_FIRST_MS 10
#define BACKOFF_MAX_MS 250

/* One Kafka request. Each has its own router session, so that requests never
 * queue behind each other. */
struct local_request {
    struct local_request *prev, *next;
    struct call *call;
    struct rest_kafka_options options;
    struct route_session *session;
    struct route_call routed, find, preview;
    struct arena copy; /* holds a copy of the request, for retries */
    uint64_t begun_ms, deadline_ms;
    unsigned attempts;
    /* After an unknown-topic error, this broker's metadata may be refreshed
     * (`may_sync`), or is being refreshed (`syncing`). */
    bool may_sync, syncing;
    struct env_timer timer;
    bool complete; /* the timer delivers `response` instead of retrying */
    const void *response;
    /* The bytes that this request has added to its shard's fetched_bytes. */
    size_t held_bytes;
    const char *why; /* why there is no response */
};

uint64_t rest_backoff_ms(unsigned attempt)
{
    return retry_backoff_ms(BACKOFF_FIRST_MS, BACKOFF_MAX_MS, attempt);
}

static void request_free(struct local_request *r)
{
    DL_DELETE(r->call->requests, r);
    r->call->home->fetched_bytes -= r->held_bytes;
    env_timer_stop(&r->timer);
    route_session_close(r->session);
    arena_free(&r->copy);
    mem_free(r);
}

void call_kafka_cancel(struct call *c)
{
    struct local_request *r = NULL;
    struct local_request *next = NULL;
    DL_FOREACH_SAFE(c->requests, r, next)
    {
        request_free(r);
    }
}

static void submit(struct local_request *r)
{
    if (r->options.to_broker) {
        route_submit_to(r->session, r->options.broker, &r->routed,
                        r->options.request);
    } else {
        route_submit(r->session, &r->routed, r->options.request);
    }
}

static void deliver(struct local_request *r)
{
    struct rest_call *call = &r->call->pub;
    const void *response = r->response;
    rest_kafka_done done = r->options.done;
    if (response == NULL && !r->options.optional) {
        rest_fail(call, HTTP_UNAVAILABLE, "The %s request got no response: %s",
                  codec_api_find(r->options.api_key)->name,
                  r->why != NULL ? r->why : "acks is 0");
        return;
    }
    request_free(r);
    done(call, response);
}

static void on_timer(struct env_timer *timer)
{
    struct local_request *r = timer->arg;
    if (r->complete) {
        deliver(r);
    } else {
        submit(r);
    }
}

/* ---- retries ------------------------------------------------------------- */
struct errors {
    bool retriable, unknown_outcome, no_coordinator, no_topic;
};

static void note_error(void *arg, int16_t code)
{
    struct errors *e = arg;
    e->retriable |= error_is_retriable(code);
    e->unknown_outcome |=
        code == KAFKA_REQUEST_TIMED_OUT || code == KAFKA_NETWORK_EXCEPTION;
    e->no_topic |= code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    e->no_coordinator |= code == KAFKA_COORDINATOR_NOT_AVAILABLE;
}

static void on_found(struct route_call *find, struct route_response *response)
{
    (void)find;
    (void)response;
}

/* Sends FindCoordinator, which creates the offsets topic on first use. The key
 * is the group in the URL, because the user must be allowed to describe the
 * group. */
static void find_coordinator(struct local_request *r)
{
    struct find_coordinator_request in = {
        .key = rest_path(&r->call->pub, "group")};
    if (in.key.n <= 0) {
        in.key = rest_query(&r->call->pub, "group");
    }
    if (in.key.n <= 0) {
        in.key = WIRE_STR(CLIENT_ID);
    }
    route_cancel(&r->find);
    r->find = (struct route_call){
        .api_key = API_FIND_COORDINATOR, .version = 3, .done = on_found};
    route_submit(r->session, &r->find, &in);
}

static bool retry(struct local_request *r,
                  const struct route_response *response)
{
    const struct rest_kafka_options *o = &r->options;
    struct errors e = {0};
    uint64_t pause = rest_backoff_ms(r->attempts++) + response->throttle_ms;
    if (response->body == NULL || r->call->home->closing ||
        env_now_ms(r->call->pub.shard->env) + pause >= r->deadline_ms) {
        return false;
    }
    codec_errors(codec_api_find(o->api_key)->response, response->body,
                 o->version, note_error, &e);
    /* Retry an unknown topic briefly, because it may just have been created
     * through another broker. */
    e.retriable |=
        e.no_topic && api_is_retried_in_rest(o->api_key) &&
        env_now_ms(r->call->pub.shard->env) - r->begun_ms < LIMIT_REST_STALE_MS;
    if (!e.retriable ||
        (e.unknown_outcome && !api_is_retried_in_rest(o->api_key))) {
        return false;
    }
    if (e.no_coordinator) {
        find_coordinator(r);
    }
    env_timer_start(&r->timer, pause);
    return true;
}

/* ---- new topics ---------------------------------------------------------- */
static void replace_unknown(const struct image *image, struct wire_str name,
                            int32_t partition, int16_t *code, int16_t retriable)
{
    if (*code != KAFKA_UNKNOWN_TOPIC_OR_PARTITION || name.n <= 0) {
        return;
    }
    const struct image_topic *topic =
        image_topic(image, name.p, (size_t)name.n);
    if (topic != NULL && partition >= 0 && partition < topic->n_partitions) {
        *code = retriable;
    }
}

/* Replaces "unknown partition" errors with retriable errors if this broker
 * knows the partition, because a leader or coordinator may learn of it
 * later. */
static void replace_stale_errors(const struct image *image, int16_t api_key,
                                 void *body)
{
    const struct list_offsets_response *listed = body;
    const struct offset_commit_response *committed = body;
    for (int32_t t = 0; api_key == API_LIST_OFFSETS && t < listed->n_topics;
         t++) {
        const struct list_offsets_response_topic *topic = &listed->topics[t];
        for (int32_t i = 0; i < topic->n_partitions; i++) {
            replace_unknown(
                image, topic->name, topic->partitions[i].partition_index,
                &topic->partitions[i].error_code, KAFKA_LEADER_NOT_AVAILABLE);
        }
    }
    for (int32_t t = 0; api_key == API_OFFSET_COMMIT && t < committed->n_topics;
         t++) {
        const struct offset_commit_response_topic *topic =
            &committed->topics[t];
        for (int32_t i = 0; i < topic->n_partitions; i++) {
            replace_unknown(image, topic->name,
                            topic->partitions[i].partition_index,
                            &topic->partitions[i].error_code,
                            KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
        }
    }
}

static void on_synced(struct rest_call *call)
{
    for (struct local_request *r = call_of(call)->requests; r != NULL;
         r = r->next) {
        if (r->syncing) {
            r->syncing = false;
            submit(r);
        }
    }
}

/* If the response reports an unknown topic, refreshes this broker's metadata
 * and retries, because the topic may be new. Returns true if it does so. */
static bool sync_and_retry(struct local_request *r,
                           const struct route_response *response)
{
    struct errors e = {0};
    if (response->body == NULL || !r->may_sync || r->call->synced) {
        return false;
    }
    codec_errors(codec_api_find(r->options.api_key)->response, response->body,
                 r->options.version, note_error, &e);
    if (e.no_topic) {
        r->syncing = true;
        rest_metadata_sync(&r->call->pub, on_synced);
    }
    return e.no_topic;
}

/* ---- requests and responses ---------------------------------------------- */
/* Counts a large response against the shard's memory while the response waits
 * for a quota or a worker thread. Returns false if memory is short. */
static bool admit_response(struct local_request *r, size_t size)
{
    struct call *c = r->call;
    if (size <= LIMIT_REST_INLINE || !api_only_reads(r->options.api_key) ||
        c->producing != NULL) {
        return true;
    }
    if (rest_shard_is_short_of_memory(c->home)) {
        return false;
    }
    /* Charge the bytes to the call only if they live as long as the call. A
     * record read can last for days, and accounts for its own pages. */
    if (r->options.arena == &c->pub.arena && c->reading == NULL) {
        c->fetched_bytes += size;
    } else {
        r->held_bytes = size;
    }
    c->home->fetched_bytes += size;
    return true;
}

static void on_response(struct route_call *routed,
                        struct route_response *response)
{
    struct local_request *r = routed->arg;
    if (response->body != NULL) {
        replace_stale_errors(r->call->pub.shard->image, r->options.api_key,
                             response->body);
    }
    if (retry(r, response) || sync_and_retry(r, response)) {
        return;
    }
    if (response->body != NULL &&
        denial_find(r->options.api_key, r->options.version, response->body) !=
            KAFKA_NONE) {
        r->call->denied_api = r->options.api_key;
    }
    r->complete = true;
    r->response = response->body;
    r->why = response->why;
    if (response->body != NULL && !admit_response(r, response->arena->used)) {
        r->response = NULL;
        r->why = "the broker is busy with other large responses; try again";
    } else if (response->body != NULL) {
        arena_move(r->options.arena, response->arena);
    }
    /* HTTP clients do not throttle themselves, so the response is delayed. */
    if (response->throttle_ms > 0 && !r->call->home->closing) {
        env_timer_start(&r->timer, response->throttle_ms);
    } else {
        deliver(r);
    }
}

static bool keep_request(struct local_request *r)
{
    r->options.request =
        codec_copy(codec_api_find(r->options.api_key)->request,
                   r->options.request, r->options.version, &r->copy);
    return r->options.request != NULL;
}

struct route_identity rest_identity_of(struct rest_call *call)
{
    const struct call *c = call_of(call);
    ASSERT(call->user != NULL);
    bool is_console = http_text_is(
        http_request_field(&call->request, "x-requested-with"), CONSOLE_ID);
    return (struct route_identity){.principal = call->user,
                                   .groups = call->groups,
                                   .host = c->identity.host,
                                   .listener = c->home->settings.security.name,
                                   .client_id = CLIENT_ID,
                                   .library = is_console ? CONSOLE_ID : NULL};
}

static void roles_free(void *cache)
{
    role_cache_clear(cache);
}

struct name_list rest_roles(struct rest_call *call)
{
    struct call *c = call_of(call);
    ASSERT(call->user != NULL);
    if (c->roles == NULL) {
        c->roles = REST_NEW(call, struct role_cache, 1);
        rest_on_free(call, roles_free, c->roles);
    }
    return authorizer_roles(call->shard->image, c->roles,
                            wire_str_of(call->user), call->groups);
}

void rest_kafka_with(struct rest_call *call, const struct rest_kafka_options *o)
{
    struct call *c = call_of(call);
    if (c->exchange == NULL) {
        return;
    }
    struct route_identity identity = rest_identity_of(call);
    struct local_request *r = mem_zalloc(sizeof *r);
    r->call = c;
    r->begun_ms = env_now_ms(call->shard->env);
    r->options = *o;
    r->options.arena = o->arena != NULL ? o->arena : &call->arena;
    identity.paged = o->paged;
    r->session = route_session_open(call->shard, &identity);
    r->routed = (struct route_call){.api_key = o->api_key,
                                    .version = o->version,
                                    .done = on_response,
                                    .arg = r};
    env_timer_init(call->shard->env, &r->timer, on_timer, r);
    DL_APPEND(c->requests, r);
    rest_submit_preview(call, r->session, &r->preview, o->api_key, o->request);
    submit(r);
    if (o->retry_ms == REST_NO_RETRY || !keep_request(r)) {
        return;
    }
    r->may_sync = o->retry_ms == 0;
    /* By default, Metadata is not retried: a partition without a leader is a
     * valid result there. */
    if (o->retry_ms > 0 || o->api_key != API_METADATA) {
        r->deadline_ms =
            r->begun_ms +
            (uint64_t)(o->retry_ms > 0 ? o->retry_ms : LIMIT_REST_TIMEOUT_MS);
    }
}

void rest_kafka(struct rest_call *call, int16_t api_key, int16_t version,
                const void *request, rest_kafka_done done)
{
    rest_kafka_with(call, &(struct rest_kafka_options){.api_key = api_key,
                                                       .version = version,
                                                       .request = request,
                                                       .done = done});
}

bool rest_has_one(struct rest_call *call, int32_t n_results)
{
    if (n_results != 1) {
        rest_fail(call, HTTP_BAD_GATEWAY,
                  "A broker returned %d results instead of one. Check the "
                  "brokers' logs.",
                  n_results);
    }
    return n_results == 1;
}
