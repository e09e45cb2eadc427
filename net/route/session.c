#include "net/route/session.h"

#include <stdio.h>
#include <utlist.h>

#include "base/assert.h"
#include "base/mem.h"
#include "net/front.h"
#include "net/limits.h"
#include "net/route/envelope.h"
#include "net/wire/inner.h"
#include "schema/apis.h"
#include "schema/produce.h"

struct route_pending {
    struct route_pending *prev, *next;
    struct route_call *call; /* NULL: cancelled */
    bool silent;             /* a Produce with acks=0 */
    bool complete;
    struct route_response response;
    struct arena arena;
};

struct route_session {
    struct broker_shard *shard;
    struct request_client client;
    char listener[CONFIG_LISTENER_NAME_MAX];
    char *principal, *client_id;
    struct buffer groups;
    struct connection *connection; /* NULL: the next call opens a connection */
    struct route_pending *pending; /* oldest first */
    unsigned n_pending;
    /* Callbacks run from this timer, so that a chain of requests that complete
     * immediately cannot block the event loop. */
    struct env_timer deliver;
    bool delivering, closed;
};

static void complete(struct route_session *s, struct route_pending *p,
                     enum err status, const char *why)
{
    p->complete = true;
    p->response.status = status;
    p->response.why = why;
    p->response.arena = &p->arena;
    if (!env_timer_running(&s->deliver)) {
        env_timer_start(&s->deliver, 0);
    }
}

static void on_response(void *arg, const struct wire_writer *frame,
                        uint32_t throttle_ms)
{
    struct route_session *s = arg;
    struct route_pending *p = s->pending;
    while (p->complete) {
        p = p->next;
    }
    p->response.throttle_ms = throttle_ms;
    if (p->call == NULL || p->silent) {
        complete(s, p, ERR_OK, NULL);
        return;
    }
    if (frame->size == 0) {
        complete(s, p, ERR_UNREACHABLE,
                 "the broker did not respond; check `flotilla cluster health`");
        return;
    }
    uint8_t *bytes = arena_alloc(&p->arena, frame->size);
    wire_writer_copy(frame, bytes);
    p->response.body =
        envelope_read_response(codec_api_find(p->call->api_key),
                               p->call->version, bytes, frame->size, &p->arena);
    bool ok = p->response.body != NULL;
    complete(s, p, ok ? ERR_OK : ERR_CLOSED,
             ok ? NULL : "the response is malformed; check the brokers' logs");
}

static void on_ended(void *arg, const char *why)
{
    struct route_session *s = arg;
    s->connection = NULL;
    for (struct route_pending *p = s->pending; p != NULL; p = p->next) {
        if (!p->complete) {
            complete(s, p, ERR_CLOSED,
                     why != NULL ? why
                                 : "the broker is stopping or overloaded; use "
                                   "another broker");
        }
    }
}

static void remove_first(struct route_session *s, bool call_back)
{
    struct route_pending *p = s->pending;
    DL_DELETE(s->pending, p);
    s->n_pending--;
    if (p->call != NULL) {
        p->call->pending = NULL;
        if (call_back) {
            p->call->done(p->call, &p->response);
        }
    }
    arena_free(&p->arena);
    mem_free(p);
}

static void deliver(struct env_timer *timer)
{
    struct route_session *s = timer->arg;
    s->delivering = true;
    for (unsigned n = s->n_pending;
         n > 0 && s->pending != NULL && s->pending->complete; n--) {
        remove_first(s, true);
    }
    s->delivering = false;
    if (s->closed) {
        mem_free(s);
    }
}

struct route_session *route_session_open(struct broker_shard *shard,
                                         const struct route_identity *identity)
{
    struct route_session *s = mem_zalloc(sizeof *s);
    s->shard = shard;
    s->client = (struct request_client){.principal = CLIENT_ANONYMOUS,
                                        .listener = s->listener,
                                        .routed = true,
                                        .paged = identity->paged,
                                        .internal = identity->internal};
    if (identity->principal != NULL) {
        s->principal = mem_strdup(identity->principal);
        s->client.principal = wire_str_of(s->principal);
    }
    if (identity->groups.size > 0) {
        buffer_append(&s->groups, identity->groups.p, identity->groups.size);
        s->client.groups = name_list_of(&s->groups);
    }
    if (identity->client_id != NULL) {
        s->client_id = mem_strdup(identity->client_id);
    }
    if (identity->library != NULL) {
        snprintf(s->client.library, sizeof s->client.library, "%s",
                 identity->library);
    }
    if (identity->listener != NULL) {
        snprintf(s->listener, sizeof s->listener, "%s", identity->listener);
    }
    snprintf(s->client.host, sizeof s->client.host, "%s", identity->host);
    env_timer_init(shard->env, &s->deliver, deliver, s);
    return s;
}

void route_session_close(struct route_session *session)
{
    if (session->connection != NULL) {
        inner_close(session->connection);
    }
    while (session->pending != NULL) {
        remove_first(session, false);
    }
    env_timer_stop(&session->deliver);
    mem_free(session->principal);
    buffer_free(&session->groups);
    mem_free(session->client_id);
    session->closed = true;
    if (!session->delivering) {
        mem_free(session);
    }
}

static void send_request(struct route_session *s, struct route_pending *p,
                         node_id broker, const void *request)
{
    const struct codec_api *api = codec_api_find(p->call->api_key);
    int64_t limit = broker_config_int(broker_static_config(s->shard->broker),
                                      "socket.request.max.bytes");
    struct wire_writer w;
    wire_writer_init(&w, 0);
    envelope_begin_request(&w, api, p->call->version,
                           wire_str_of(s->client_id));
    codec_encode(api->request, &w, request, p->call->version);
    if ((int64_t)w.size > limit) {
        complete(s, p, ERR_TOO_LARGE,
                 "the request is larger than socket.request.max.bytes; send "
                 "less at a time");
    } else {
        uint8_t *frame = mem_alloc(w.size);
        wire_writer_copy(&w, frame);
        inner_submit(s->connection, frame, w.size, broker);
    }
    wire_writer_free(&w);
}

void route_submit_to(struct route_session *session, node_id broker,
                     struct route_call *call, const void *request)
{
    static const struct inner_ops ops = {on_response, on_ended};
    struct broker_shard *shard = session->shard;
    ASSERT(env_is_current(shard->env) && !session->closed);
    struct route_pending *p = mem_zalloc(sizeof *p);
    p->call = call;
    p->silent = call->api_key == API_PRODUCE &&
                ((const struct produce_request *)request)->acks == 0;
    call->pending = p;
    DL_APPEND(session->pending, p);
    session->n_pending++;
    if (session->connection == NULL && shard->caught_up) {
        session->connection = inner_open(shard->clients->connections,
                                         &session->client, &ops, session);
    }
    if (session->connection == NULL) {
        complete(session, p, ERR_CLOSED,
                 "the broker is starting, stopping or overloaded; try again, "
                 "or use another broker");
    } else if (session->n_pending > LIMIT_REQUESTS_IN_FLIGHT) {
        complete(session, p, ERR_BUSY,
                 "too many requests are in flight; try again");
    } else {
        send_request(session, p, broker, request);
    }
}

void route_submit(struct route_session *session, struct route_call *call,
                  const void *request)
{
    route_submit_to(session, -1, call, request);
}

void route_cancel(struct route_call *call)
{
    if (call->pending != NULL) {
        call->pending->call = NULL;
        call->pending = NULL;
    }
}
