/* Connections of the HTTP server.
 *
 * Happy path: the head of a request is read into the connection's own memory,
 * its handler answers, the answer is written in one piece, and what was read
 * behind the head is the beginning of the next one. Failure modes: a client
 * that does not go on (halves of a head, an answer that is not taken) or has
 * nothing to ask for long is closed by the tick; when all connections are in
 * use, a new one takes the place of the one that has had nothing to ask for
 * longest. */
#include "admin/http_server.h"

#include <stdio.h>
#include <string.h>
#include <utlist.h>

#include "admin/limits.h"
#include "base/assert.h"
#include "base/mem.h"
#include "net/limits.h"

#define TICK_MS 1000
#define LEAVING_MS 1000
#define LISTENERS_MAX 2

enum state {
    READING, /* the head of a request; nothing of it: idle */
    ASKED,   /* with its handler */
    WRITING, /* the answer */
    LEAVING, /* refused: what it still sends is thrown away for a moment, since
              * closing on unread bytes would take the answer away from it */
};

struct http_exchange {
    struct http_server *server;
    struct http_exchange *prev, *next;
    struct env_stream *stream;
    enum state state;
    uint64_t since_ms; /* it is in this state, or idle */
    bool head, keep;   /* of the request */
    bool refused, options;
    size_t unsent; /* of the answer, when it last got on */
    bool closed;   /* the stream is being closed */
    bool stream_gone;
    size_t n_in; /* bytes read and not yet used */
    char in[LIMIT_HTTP_HEAD];
    char fields[512];
    struct buffer body;
    struct env_write write;
};

struct http_server {
    struct env *env;
    http_handler handler;
    void *arg;
    struct env_listener *listeners[LISTENERS_MAX];
    int n_listeners;
    struct http_exchange *connections;
    int n;
    struct env_timer tick;
};

/* ---- its end ------------------------------------------------------------- */
static void maybe_free(struct http_exchange *c)
{
    struct http_server *s = c->server;
    if (!c->stream_gone || c->state == ASKED) {
        return;
    }
    DL_DELETE(s->connections, c);
    s->n--;
    buffer_free(&c->body);
    mem_free(c);
}

static void end(struct http_exchange *c)
{
    if (!c->closed) {
        c->closed = true;
        env_stream_close(c->stream);
    }
}

static void on_closed(struct env_stream *stream)
{
    struct http_exchange *c = env_stream_arg(stream);
    c->stream_gone = true;
    maybe_free(c);
}

/* ---- reading ------------------------------------------------------------- */
static void enter(struct http_exchange *c, enum state state)
{
    c->state = state;
    c->since_ms = env_now_ms(c->server->env);
}

static void refuse(struct http_exchange *c, enum http_status status)
{
    c->refused = true;
    static const char hint[] =
        "This port supports only GET, HEAD and OPTIONS requests.\n";
    struct buffer body = {0};
    buffer_append(&body, hint, sizeof hint - 1);
    http_response(c, status, NULL, &body);
}

static void begin_request(struct http_exchange *c)
{
    struct http_request rq;
    size_t n = http_request_read(c->in, c->n_in, &rq);
    if (n == 0 && c->n_in < sizeof c->in) {
        return;
    }
    if (n == 0) {
        rq = (struct http_request){.status = HTTP_HEAD_TOO_LARGE};
    }
    enter(c, ASKED);
    c->head = rq.head;
    c->keep = rq.keep;
    c->options = rq.options;
    if (rq.status == HTTP_OK) {
        /* the head stays where it is while the handler reads it */
        c->server->handler(c->server->arg, c, &rq);
    } else {
        refuse(c, rq.status);
    }
    c->n_in -= n;
    memmove(c->in, c->in + n, c->n_in);
}

/* While a request is worked on, what is sent behind it fills the rest of the
 * memory, and then waits. */
static struct iovec on_alloc(struct env_stream *stream)
{
    struct http_exchange *c = env_stream_arg(stream);
    c->n_in = c->state == LEAVING ? 0 : c->n_in;
    return (struct iovec){c->in + c->n_in, sizeof c->in - c->n_in};
}

static void on_read(struct env_stream *stream, size_t size, enum err status)
{
    struct http_exchange *c = env_stream_arg(stream);
    if (status == ERR_CLOSED && (c->state == ASKED || c->state == WRITING)) {
        c->keep = false; /* it asks no more, but may wait for its answer */
        return;
    }
    if (status != ERR_OK) {
        end(c);
        return;
    }
    if (c->n_in == 0 && c->state == READING) {
        c->since_ms = env_now_ms(c->server->env);
    }
    c->n_in += size;
    if (c->state == READING) {
        begin_request(c);
    }
}

static const struct env_stream_ops stream_ops = {
    .alloc = on_alloc,
    .read = on_read,
    .closed = on_closed,
};

/* ---- answering ----------------------------------------------------------- */
static void on_written(struct env_write *write, enum err status)
{
    struct http_exchange *c = write->arg;
    buffer_free(&c->body);
    if (status == ERR_OK && c->refused && !c->closed) {
        enter(c, LEAVING);
        env_stream_resume(c->stream);
        return;
    }
    if (status != ERR_OK || !c->keep) {
        end(c);
    }
    if (c->closed) {
        return; /* freed when the stream is */
    }
    enter(c, READING);
    begin_request(c);
    env_stream_resume(c->stream);
}

void http_response(struct http_exchange *c, enum http_status status,
                   const char *type, struct buffer *body)
{
    ASSERT(c->state == ASKED);
    enter(c, WRITING);
    buffer_free(&c->body);
    c->body = *body;
    *body = (struct buffer){0};
    if (c->closed) {
        maybe_free(c); /* nobody waits for it */
        return;
    }
    int n = snprintf(c->fields, sizeof c->fields,
                     "HTTP/1.1 %d %s\r\n"
                     "Content-Type: %s\r\n"
                     "Content-Length: %zu\r\n"
                     "Cache-Control: no-store\r\n"
                     "%s%s\r\n",
                     (int)status, http_reason(status),
                     type != NULL ? type : "text/plain; charset=utf-8",
                     c->body.size,
                     status == HTTP_METHOD_NOT_ALLOWED || c->options
                         ? "Allow: GET, HEAD, OPTIONS\r\n"
                         : "",
                     c->keep ? "" : "Connection: close\r\n");
    ASSERT(n > 0 && (size_t)n < sizeof c->fields);
    struct iovec iov[] = {{c->fields, (size_t)n}, {c->body.data, c->body.size}};
    c->write = (struct env_write){.cb = on_written, .arg = c};
    env_stream_write(c->stream, &c->write, iov,
                     c->head || c->body.size == 0 ? 1 : 2);
    c->unsent = env_stream_unsent(c->stream);
}

/* ---- all of them --------------------------------------------------------- */
static bool is_idle(const struct http_exchange *c)
{
    return (c->state == LEAVING || (c->state == READING && c->n_in == 0)) &&
           !c->closed;
}

static bool is_over(struct http_exchange *c, uint64_t now)
{
    uint64_t most = c->state == LEAVING ? LEAVING_MS
                    : is_idle(c)        ? LIMIT_HTTP_IDLE_MS
                                        : LIMIT_HTTP_SLOW_MS;
    if (c->state == WRITING && !c->closed) {
        size_t unsent = env_stream_unsent(c->stream);
        if (unsent + LIMIT_FRAME_PROGRESS <= c->unsent) {
            c->unsent = unsent;
            c->since_ms = now;
        }
    }
    return c->state != ASKED && now - c->since_ms >= most;
}

static void on_tick(struct env_timer *timer)
{
    struct http_server *s = timer->arg;
    struct http_exchange *c = NULL;
    uint64_t now = env_now_ms(s->env);
    DL_FOREACH(s->connections, c)
    {
        if (is_over(c, now)) {
            end(c);
        }
    }
    if (s->connections != NULL) {
        env_timer_start(timer, TICK_MS);
    }
}

/* Whoever has had nothing to ask for longest gives its place. */
static bool make_room(struct http_server *s)
{
    struct http_exchange *c = NULL;
    struct http_exchange *longest = NULL;
    int open = 0;
    DL_FOREACH(s->connections, c)
    {
        open += !c->closed;
        if (is_idle(c) &&
            (longest == NULL || c->since_ms < longest->since_ms)) {
            longest = c;
        }
    }
    if (open < LIMIT_HTTP_CONNECTIONS) {
        /* those of which only a handler is left count too */
        return s->n < 2 * LIMIT_HTTP_CONNECTIONS;
    }
    if (longest != NULL) {
        end(longest);
    }
    return longest != NULL && s->n < 2 * LIMIT_HTTP_CONNECTIONS;
}

static void on_accept(void *arg, struct env_stream *stream)
{
    struct http_server *s = arg;
    if (!make_room(s)) {
        env_stream_close(stream);
        return;
    }
    struct http_exchange *c = mem_zalloc(sizeof *c);
    c->server = s;
    c->stream = stream;
    enter(c, READING);
    DL_APPEND(s->connections, c);
    s->n++;
    if (!env_timer_running(&s->tick)) {
        env_timer_start(&s->tick, TICK_MS);
    }
    env_stream_start(stream, &stream_ops, c);
}

struct http_server *http_server_new(struct env *env, http_handler handler,
                                    void *arg)
{
    struct http_server *s = mem_zalloc(sizeof *s);
    s->env = env;
    s->handler = handler;
    s->arg = arg;
    env_timer_init(env, &s->tick, on_tick, s);
    return s;
}

enum err http_server_listen(struct http_server *s, const char *address)
{
    ASSERT(s->n_listeners < LISTENERS_MAX);
    enum err e = env_listen(s->env, address, on_accept, s,
                            &s->listeners[s->n_listeners]);
    s->n_listeners += e == ERR_OK;
    return e;
}

const char *http_server_address(const struct http_server *s)
{
    ASSERT(s->n_listeners > 0);
    return env_listener_address(s->listeners[s->n_listeners - 1]);
}

void http_server_free(struct http_server *s)
{
    struct http_exchange *c = NULL;
    struct http_exchange *next = NULL;
    env_timer_stop(&s->tick);
    DL_FOREACH_SAFE(s->connections, c, next)
    {
        buffer_free(&c->body);
        mem_free(c);
    }
    mem_free(s);
}
