#include "net/api/preview/preview_call.h"

#include <sys/param.h>

#include "base/assert.h"
#include "metadata/image/topic_history.h"
#include "net/api/api.h"
#include "net/front.h"
#include "raft/limits.h"
#include "schema/apis.h"

/* The previews of a shard that query at the same time. Each holds up to three
 * responses. The others wait. */
#define PREVIEWS_MAX 8
#define ADMISSION_POLL_MS 2
#define TIMEOUT_MAX_MS 30000
/* Longer than a broker waits for the leader of a share group's partition. */
#define QUERY_MAX_MS 4000
/* The time that an internal preview has left once its client is gone. It is
 * short, so that the client's next connection does not overtake the change. */
#define GONE_MS 100
#define STEP_COST (LIMIT_TURN_STEPS / 4)
#define CLIENT_ID "flotilla-preview"

static void close_session(struct preview_call *call)
{
    env_timer_stop(&call->timeout);
    if (call->session != NULL) {
        route_session_close(call->session);
        call->session = NULL;
    }
}

static void on_response(struct route_call *query,
                        struct route_response *response)
{
    struct preview_call *call = query->arg;
    env_timer_stop(&call->timeout);
    if (response->body != NULL) {
        preview_receive(call->preview, response->body, response->arena);
    } else {
        preview_fail(call->preview, KAFKA_NETWORK_EXCEPTION);
    }
    (void)api_walk_pause(&call->walk, 0);
}

/* The session's later queries would wait for this one, so they get another. */
static void on_timeout(struct env_timer *timer)
{
    struct preview_call *call = timer->arg;
    close_session(call);
    preview_fail(call->preview, KAFKA_REQUEST_TIMED_OUT);
    (void)api_walk_pause(&call->walk, 0);
}

/* Also called to hurry the long polls of a forwarded connection. */
static void on_abandoned(struct request *rq)
{
    struct preview_call *call = rq->handler_data;
    uint64_t left_ms = call->internal ? GONE_MS : 0;
    if (!atomic_load(&rq->client_gone)) {
        return;
    }
    call->deadline_ms = MIN(call->deadline_ms, env_now_ms(rq->env) + left_ms);
    if (env_timer_running(&call->timeout)) {
        env_timer_start(&call->timeout, left_ms);
    }
}

static void send_query(struct preview_call *call, const struct preview_query *q,
                       uint64_t left_ms)
{
    struct request *rq = call->walk.rq;
    if (call->session == NULL) {
        const struct route_identity identity = {
            .principal = api_cstr(rq, rq->client->principal),
            .groups = rq->client->groups,
            .host = rq->client->host,
            .listener = rq->client->listener,
            .client_id = CLIENT_ID,
            .internal = call->internal || rq->client->internal};
        call->session = route_session_open(rq->shard, &identity);
    }
    call->query = (struct route_call){.api_key = q->api,
                                      .version = q->version,
                                      .done = on_response,
                                      .arg = call};
    route_submit_to(call->session, q->broker != NULL ? q->broker->node_id : -1,
                    &call->query, q->request);
    /* One silent broker must leave time for the others. */
    uint64_t most_ms = MIN(QUERY_MAX_MS, (uint64_t)call->in.timeout_ms / 2 + 1);
    env_timer_start(&call->timeout, MIN(left_ms, most_ms));
}

/* Gives a change that has only a topic's id the topic's name. A deleted topic's
 * name may belong to another topic now. */
static void resolve_name(const struct preview_call *call,
                         struct preview_changes_request_change *c)
{
    struct request *rq = call->walk.rq;
    const struct image_topic *topic;
    if (c->name.n <= 0 && !uuid_is_zero(&c->topic_id) &&
        access_stored_topic(rq,
                            call->internal ? ACCESS_GRANTED : ACCESS_DESCRIBE,
                            &c->topic_id, &topic) == KAFKA_NONE &&
        (!topic_is_deleted(topic) ||
         preview_operation_find(c->operation) != PREVIEW_DELETE_TOPIC)) {
        c->name = api_copy(rq, topic->name);
    }
}

static int prepare_next(struct preview_call *call)
{
    int i = call->n_prepared++;
    resolve_name(call, &call->in.changes[i]);
    if (call->check != NULL) {
        call->check(call, &call->in.changes[i],
                    &preview_response(call->preview)->results[i]);
    }
    return 2;
}

static int step(struct api_walk *walk)
{
    struct request *rq = walk->rq;
    struct preview_call *call = rq->handler_data;
    uint64_t now = env_now_ms(rq->env);
    if (preview_is_done(call->preview) ||
        (!call->internal && atomic_load(&rq->client_gone))) {
        return 0;
    }
    if (call->n_prepared < call->in.n_changes) {
        return prepare_next(call);
    }
    if (!call->admitted && now < call->deadline_ms) {
        if (rq->shard->clients->n_previews == PREVIEWS_MAX) {
            return api_walk_pause(walk, ADMISSION_POLL_MS);
        }
        rq->shard->clients->n_previews++;
        call->admitted = true;
    }
    const struct preview_query *query = preview_step(call->preview);
    if (query != NULL && now < call->deadline_ms) {
        send_query(call, query, call->deadline_ms - now);
        return API_WALK_PAUSED;
    }
    if (query != NULL) {
        preview_fail(call->preview, KAFKA_REQUEST_TIMED_OUT);
    }
    return STEP_COST;
}

static void finish(struct api_walk *walk)
{
    struct request *rq = walk->rq;
    struct preview_call *call = rq->handler_data;
    struct preview_changes_response *response = preview_response(call->preview);
    ASSERT(!env_timer_running(&call->timeout));
    ASSERT(!call->admitted || rq->shard->clients->n_previews > 0);
    rq->shard->clients->n_previews -= call->admitted;
    close_session(call);
    preview_free(call->preview);
    rq->abandoned = NULL;
    rq->handler_data = NULL;
    call->done(call, response);
}

void preview_call_begin(struct request *rq, struct preview_call *call)
{
    bool limited = !call->internal && access_acls(rq) != NULL;
    const struct preview_options options = {
        .same_defaults = call->internal,
        .has_roles = image_level(rq->shard->image) >= LEVEL_ACL_ROLES,
        .skips_memberships = rq->api_key == API_DELETE_ACLS &&
                             rq->api_version < ACL_USER_VERSION,
        .no_groups = access_offsets_topic(rq) == NULL,
        .hides_groups = limited && !access_describes_every(rq, ACL_GROUP),
        .hides_topics = limited && !access_describes_every(rq, ACL_TOPIC)};
    ASSERT(call->in.n_changes <= PREVIEW_CHANGES_MAX);
    call->in.timeout_ms = MAX(0, MIN(call->in.timeout_ms, TIMEOUT_MAX_MS));
    call->deadline_ms = env_now_ms(rq->env) + (uint64_t)call->in.timeout_ms;
    call->preview = preview_new(&call->in, options, &rq->arena);
    env_timer_init(rq->env, &call->timeout, on_timeout, call);
    rq->handler_data = call;
    rq->abandoned = on_abandoned;
    api_walk_begin(&call->walk, rq, step, finish);
}
