#include <string.h>
#include <utlist.h>

#include "base/assert.h"
#include "base/mem.h"
#include "http/limits.h"
#include "http/server/server_impl.h"

#define TICK_MS 1000
#define LINGER_MS 1000

static void enter(struct http_exchange *c, enum exchange_state state)
{
    c->state = state;
    c->since_ms = env_now_ms(c->server->env);
}

static bool is_with_handler(const struct http_exchange *c)
{
    return c->state == EXCHANGE_HANDLING || c->state == EXCHANGE_STREAMING;
}

/* ---- the end of a connection --------------------------------------------- */
static void exchange_free(struct http_exchange *c)
{
    struct http_server *s = c->server;
    DL_DELETE(s->connections, c);
    s->n--;
    if (c->peer != NULL) {
        s->options.release(c->peer);
    }
    buffer_free(&c->fields);
    for (int i = 0; i < 2; i++) {
        buffer_free(&c->queued[i]);
        buffer_free(&c->sending[i]);
    }
    mem_free(c);
}

static void finish_if_empty(struct http_server *s)
{
    if (s->closed != NULL && s->n == 0) {
        env_defer(s->env, &s->finish);
    }
}

static void free_if_unused(struct http_exchange *c)
{
    struct http_server *s = c->server;
    if (c->stream == NULL && !is_with_handler(c)) {
        exchange_free(c);
        finish_if_empty(s);
    }
}

void exchange_close(struct http_exchange *c)
{
    if (!c->closed) {
        c->closed = true;
        env_stream_close(c->stream);
    }
}

void exchange_release(struct http_exchange *c)
{
    ASSERT(is_with_handler(c));
    enter(c, EXCHANGE_WRITING);
    c->rq.events = NULL;
    c->rq.awaits_body = false;
    free_if_unused(c);
}

static void on_closed(struct env_stream *stream)
{
    struct http_exchange *c = env_stream_arg(stream);
    if (c->rq.events != NULL) {
        c->rq.events->gone(c->rq.arg);
    }
    c->stream = NULL;
    free_if_unused(c);
}

/* ---- requests ------------------------------------------------------------ */
static void dispatch(struct http_exchange *c, const struct http_request *rq)
{
    const struct http_server_options *o = &c->server->options;
    enter(c, EXCHANGE_HANDLING);
    c->rq = (struct exchange_request){.head = rq->head,
                                      .options = rq->options,
                                      .keep = rq->keep,
                                      .v1_0 = rq->v1_0,
                                      .owes_continue = rq->expects_continue};
    c->rq.begun_ns = env_now_ns(c->server->env);
    c->rq.method = http_text_is(rq->method, "GET")    ? HTTP_STATS_GET
                   : http_text_is(rq->method, "POST") ? HTTP_STATS_POST
                                                      : HTTP_STATS_OTHER;
    if (rq->status == HTTP_OK) {
        c->rq.body = http_body_of(rq);
        o->handle(o->arg, c, rq);
    } else {
        c->rq.lingers = true;
        o->reject(o->arg, c, rq);
    }
}

static void reject(struct http_exchange *c, enum http_status status,
                   const char *why)
{
    dispatch(c, &(struct http_request){.status = status, .why = why});
}

static void read_head(struct http_exchange *c)
{
    const struct http_server_options *o = &c->server->options;
    struct http_request rq;
    size_t size = c->n_in - c->at;
    size_t n = http_request_read(c->in + c->at, size, o->dialect, &rq);
    if (n > 0) {
        c->at += n;
        dispatch(c, &rq);
    } else if (size == o->head_max) {
        reject(c, HTTP_HEAD_TOO_LARGE,
               "The request line and headers are too large. Shorten the URL, "
               "or send fewer headers and cookies.");
    }
}

void exchange_finish(struct http_exchange *c)
{
    if (c->rq.lingers && !c->input_ended && c->server->closed == NULL) {
        enter(c, EXCHANGE_LINGERING);
        env_stream_resume(c->stream);
    } else if (!c->rq.keep) {
        exchange_close(c);
    } else {
        enter(c, EXCHANGE_READING);
        env_stream_resume(c->stream);
        read_head(c);
    }
}

void http_watch(struct http_exchange *c, const struct http_events *events,
                void *arg)
{
    c->rq.events = events;
    c->rq.arg = arg;
}

void *http_peer(const struct http_exchange *c)
{
    return c->peer;
}

bool http_input_has_ended(const struct http_exchange *c)
{
    return c->input_ended;
}

enum http_body_state http_body_take(struct http_exchange *c,
                                    struct buffer *into)
{
    struct http_body *body = &c->rq.body;
    size_t before = into->size;
    ASSERT(is_with_handler(c) && c->rq.events != NULL);
    c->at += http_body_read(body, c->in + c->at, c->n_in - c->at, into);
    c->rq.received += into->size - before;
    if (c->rq.received >= LIMIT_HTTP_PROGRESS ||
        c->state == EXCHANGE_STREAMING) {
        c->rq.received = 0;
        c->since_ms = env_now_ms(c->server->env);
    }
    bool starved = into->size == before && body->state != HTTP_BODY_ENDED;
    if (starved && c->input_ended) {
        body->state = HTTP_BODY_MALFORMED;
    }
    c->rq.awaits_body = starved && body->state != HTTP_BODY_MALFORMED;
    exchange_send_continue(c);
    if (!c->closed && !c->input_ended) {
        env_stream_resume(c->stream);
    }
    return body->state;
}

/* Returns the free part of the input buffer. Reading pauses when there is
 * none. */
static struct iovec on_alloc(struct env_stream *stream)
{
    struct http_exchange *c = env_stream_arg(stream);
    c->n_in = c->state == EXCHANGE_LINGERING ? 0 : c->n_in - c->at;
    memmove(c->in, c->in + c->at, c->n_in);
    c->at = 0;
    return (struct iovec){c->in + c->n_in,
                          c->server->options.head_max - c->n_in};
}

/* Whether the exchange continues after the client closes its sending side,
 * since the client may still want the response. An endless response stream ends
 * instead, because a half-close looks the same as a disconnect. */
static bool outlives_input(const struct http_exchange *c)
{
    return c->state == EXCHANGE_HANDLING || c->state == EXCHANGE_WRITING ||
           (c->state == EXCHANGE_STREAMING && c->rq.body.chunked);
}

static void on_read(struct env_stream *stream, size_t size, enum err status)
{
    struct http_exchange *c = env_stream_arg(stream);
    if (status == ERR_CLOSED && outlives_input(c)) {
        c->input_ended = true;
        c->rq.keep = false;
    } else if (status != ERR_OK) {
        exchange_close(c);
        return;
    }
    if (c->n_in == c->at && c->state == EXCHANGE_READING) {
        c->since_ms = env_now_ms(c->server->env);
    }
    c->n_in += size;
    if (c->state == EXCHANGE_READING) {
        read_head(c);
    } else if (c->rq.awaits_body) {
        c->rq.awaits_body = false;
        c->rq.events->readable(c->rq.arg);
    }
}

static const struct env_stream_ops stream_ops = {
    .alloc = on_alloc,
    .read = on_read,
    .closed = on_closed,
};

/* ---- timeouts ------------------------------------------------------------ */
static bool is_idle(const struct http_exchange *c)
{
    return c->state == EXCHANGE_LINGERING ||
           (c->state == EXCHANGE_READING && c->n_in == c->at);
}

static bool reads_too_slowly(struct http_exchange *c, uint64_t now)
{
    size_t unsent = env_stream_unsent(c->stream);
    if (unsent + LIMIT_HTTP_PROGRESS <= c->unsent) {
        c->unsent = unsent;
        c->sent_ms = now;
    }
    return now - c->sent_ms >= LIMIT_HTTP_SLOW_MS;
}

static void check_progress(struct http_exchange *c, uint64_t now)
{
    bool strict = c->server->options.dialect == HTTP_STRICT;
    uint64_t most = c->state == EXCHANGE_LINGERING ? LINGER_MS
                    : is_idle(c) || c->state == EXCHANGE_STREAMING
                        ? LIMIT_HTTP_IDLE_MS
                        : LIMIT_HTTP_SLOW_MS;
    if (exchange_is_sending(c) && reads_too_slowly(c, now)) {
        exchange_close(c);
        return;
    }
    if (now - c->since_ms < most) {
        return;
    }
    if (c->rq.awaits_body) {
        c->rq.events->stalled(c->rq.arg);
    } else if (is_idle(c) || (c->state == EXCHANGE_READING && !strict)) {
        exchange_close(c);
    } else if (c->state == EXCHANGE_READING) {
        reject(c, HTTP_REQUEST_TIMEOUT,
               "The request's headers did not arrive in time. Send them "
               "without pauses, and end them with an empty line.");
    }
}

static void on_tick(struct env_timer *timer)
{
    struct http_server *s = timer->arg;
    for (struct http_exchange *c = s->connections; c != NULL; c = c->next) {
        if (!c->closed) {
            check_progress(c, env_now_ms(s->env));
        }
    }
    if (s->connections != NULL) {
        env_timer_start(timer, TICK_MS);
    }
}

/* ---- the server ---------------------------------------------------------- */
static bool free_slot(struct http_server *s)
{
    struct http_exchange *longest = NULL;
    int open = 0;
    if (s->n < s->options.connections_max) {
        return true;
    }
    for (struct http_exchange *c = s->connections; c != NULL; c = c->next) {
        if (c->closed || c->surplus) {
            continue;
        }
        open++;
        if (is_idle(c) &&
            (longest == NULL || c->since_ms < longest->since_ms)) {
            longest = c;
        }
    }
    if (open >= s->options.connections_max && longest != NULL) {
        exchange_close(longest);
        open--;
    }
    return open < s->options.connections_max;
}

bool http_server_adopt(struct http_server *s, struct env_stream *stream,
                       void *peer)
{
    bool surplus = !free_slot(s);
    /* Allow up to twice the limit, because s->n also counts connections that
     * are being rejected or closed. */
    if (s->closed != NULL || s->n >= 2 * s->options.connections_max ||
        (surplus && s->options.dialect == HTTP_PROBES)) {
        env_stream_close(stream);
        if (peer != NULL) {
            s->options.release(peer);
        }
        return s->closed != NULL;
    }
    struct http_exchange *c = mem_alloc(sizeof *c + s->options.head_max);
    *c = (struct http_exchange){
        .server = s, .stream = stream, .peer = peer, .surplus = surplus};
    enter(c, EXCHANGE_READING);
    DL_APPEND(s->connections, c);
    s->n++;
    if (!env_timer_running(&s->tick)) {
        env_timer_start(&s->tick, TICK_MS);
    }
    env_stream_start(stream, &stream_ops, c);
    if (surplus) {
        reject(c, HTTP_UNAVAILABLE,
               "The broker has too many HTTP connections. Try again, or raise "
               "http.max.connections.");
    }
    return !surplus;
}

static void on_accept(void *arg, struct env_stream *stream)
{
    http_server_adopt(arg, stream, NULL);
}

static void on_deadline(struct env_timer *timer)
{
    struct http_server *s = timer->arg;
    for (struct http_exchange *c = s->connections; c != NULL; c = c->next) {
        exchange_close(c);
    }
}

static void on_finished(struct env_deferred *d)
{
    struct http_server *s = d->arg;
    env_timer_stop(&s->tick);
    env_timer_stop(&s->deadline);
    s->closed(s->closed_arg);
}

struct http_server *http_server_new(struct env *env,
                                    const struct http_server_options *options)
{
    struct http_server *s = mem_zalloc(sizeof *s);
    s->env = env;
    s->options = *options;
    s->finish = (struct env_deferred){.cb = on_finished, .arg = s};
    env_timer_init(env, &s->tick, on_tick, s);
    env_timer_init(env, &s->deadline, on_deadline, s);
    return s;
}

enum err http_server_listen(struct http_server *s, const char *address)
{
    return env_listen(s->env, address, on_accept, s, &s->listener);
}

const char *http_server_address(const struct http_server *s)
{
    return env_listener_address(s->listener);
}

size_t http_server_unsent(const struct http_server *s)
{
    return s->unsent;
}

void http_server_add_stats(const struct http_server *s, struct http_stats *sum)
{
    sum->n_servers++;
    sum->connections += (uint64_t)s->n;
    for (int i = 0; i < HTTP_STATS_STATUSES; i++) {
        sum->responses[i] += s->stats.responses[i];
    }
    for (int i = 0; i < HTTP_STATS_METHODS; i++) {
        histogram_sum(&sum->seconds[i], &s->stats.seconds[i]);
    }
}

void http_server_close(struct http_server *s, uint32_t ms,
                       void (*closed)(void *arg), void *arg)
{
    s->closed = closed;
    s->closed_arg = arg;
    for (struct http_exchange *c = s->connections; c != NULL; c = c->next) {
        c->rq.keep = false;
        if (c->state != EXCHANGE_HANDLING && c->state != EXCHANGE_WRITING) {
            exchange_close(c);
        }
    }
    env_timer_start(&s->deadline, ms);
    finish_if_empty(s);
}

void http_server_free(struct http_server *s)
{
    struct http_exchange *c = NULL;
    struct http_exchange *next = NULL;
    env_timer_stop(&s->tick);
    env_timer_stop(&s->deadline);
    DL_FOREACH_SAFE(s->connections, c, next)
    {
        exchange_free(c);
    }
    mem_free(s);
}
