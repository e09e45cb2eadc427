#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/assert.h"
#include "http/server/server_impl.h"

static void flush(struct http_exchange *c);

static void on_written(struct env_write *write, enum err status)
{
    struct http_exchange *c = write->arg;
    c->server->unsent -= c->sending[0].size + c->sending[1].size;
    buffer_free(&c->sending[0]);
    buffer_free(&c->sending[1]);
    if (status != ERR_OK || c->closed) {
        exchange_close(c);
    } else if (c->queued[0].size > 0) {
        flush(c);
    } else if (c->state == EXCHANGE_WRITING) {
        exchange_finish(c);
    } else if (c->state == EXCHANGE_STREAMING && c->rq.events != NULL) {
        c->rq.events->drained(c->rq.arg);
    }
}

static void flush(struct http_exchange *c)
{
    struct iovec iov[2];
    if (c->closed || exchange_is_sending(c) || c->queued[0].size == 0) {
        return;
    }
    for (int i = 0; i < 2; i++) {
        c->sending[i] = c->queued[i];
        c->queued[i] = (struct buffer){0};
        iov[i] = (struct iovec){c->sending[i].data, c->sending[i].size};
        c->server->unsent += iov[i].iov_len;
    }
    c->write = (struct env_write){.cb = on_written, .arg = c};
    env_stream_write(c->stream, &c->write, iov, iov[1].iov_len > 0 ? 2 : 1);
    c->unsent = env_stream_unsent(c->stream);
    c->sent_ms = env_now_ms(c->server->env);
}

static void put(struct buffer *b, const char *text)
{
    buffer_append(b, text, strlen(text));
}

static void put_field(struct buffer *b, const char *name, const char *value)
{
    ASSERT(strpbrk(value, "\r\n") == NULL);
    put(b, name);
    put(b, ": ");
    put(b, value);
    put(b, "\r\n");
}

void http_header(struct http_exchange *c, const char *name, const char *value)
{
    ASSERT(c->state == EXCHANGE_HANDLING);
    c->rq.has_cache_control |= strcasecmp(name, "cache-control") == 0;
    put_field(&c->fields, name, value);
}

void exchange_send_continue(struct http_exchange *c)
{
    if (c->rq.owes_continue && c->rq.body.state != HTTP_BODY_ENDED) {
        c->rq.owes_continue = false;
        put(&c->queued[0], "HTTP/1.1 100 Continue\r\n\r\n");
        flush(c);
    }
}

static void begin_head(struct http_exchange *c, enum http_status status)
{
    char line[64];
    ASSERT(c->state == EXCHANGE_HANDLING);
    c->server->stats.responses[status]++;
    histogram_add(&c->server->stats.seconds[c->rq.method],
                  env_now_ns(c->server->env) - c->rq.begun_ns);
    snprintf(line, sizeof line, "HTTP/1.1 %d %s\r\n", (int)status,
             http_reason(status));
    put(&c->queued[0], line);
}

static void end_head(struct http_exchange *c, enum http_status status)
{
    struct buffer *b = &c->queued[0];
    bool probes = c->server->options.dialect == HTTP_PROBES;
    if (!c->rq.has_cache_control) {
        put_field(b, "Cache-Control", "no-store");
    }
    if (probes && (status == HTTP_METHOD_NOT_ALLOWED || c->rq.options)) {
        put_field(b, "Allow", "GET, HEAD, OPTIONS");
    }
    buffer_append(b, c->fields.data, c->fields.size);
    buffer_free(&c->fields);
    if (!c->rq.keep) {
        put_field(b, "Connection", "close");
    } else if (c->rq.v1_0 && !probes) {
        put_field(b, "Connection", "keep-alive");
    }
    put(b, "\r\n");
}

/* Discards the unread request body. The connection is reused only if the whole
 * body has already arrived. */
static void discard_body(struct http_exchange *c)
{
    c->at += http_body_read(&c->rq.body, c->in + c->at, c->n_in - c->at, NULL);
    if (c->rq.body.state != HTTP_BODY_ENDED) {
        c->rq.keep = false;
        c->rq.lingers = true;
    }
}

void http_response(struct http_exchange *c, enum http_status status,
                   const char *type, struct buffer *body)
{
    bool has_body = status != HTTP_NO_CONTENT && status != HTTP_NOT_MODIFIED;
    discard_body(c);
    begin_head(c, status);
    if (has_body) {
        char length[24];
        snprintf(length, sizeof length, "%zu", body->size);
        put_field(&c->queued[0], "Content-Type",
                  type != NULL ? type : "text/plain; charset=utf-8");
        put_field(&c->queued[0], "Content-Length", length);
    }
    end_head(c, status);
    if (!has_body || c->rq.head) {
        buffer_free(body);
    }
    c->queued[1] = *body;
    *body = (struct buffer){0};
    flush(c);
    exchange_release(c);
}

/* Whether a streamed response is chunked. If not, closing the connection ends
 * the response. */
static bool is_chunked(const struct http_exchange *c)
{
    return !c->rq.v1_0 && !c->rq.head;
}

void http_stream_begin(struct http_exchange *c, const char *type)
{
    exchange_send_continue(c);
    begin_head(c, HTTP_OK);
    put_field(&c->queued[0], "Content-Type", type);
    if (is_chunked(c)) {
        put_field(&c->queued[0], "Transfer-Encoding", "chunked");
    } else {
        c->rq.keep = false;
    }
    end_head(c, HTTP_OK);
    c->state = EXCHANGE_STREAMING;
    flush(c);
}

void http_stream_write(struct http_exchange *c, const void *data, size_t size)
{
    char line[24];
    ASSERT(c->state == EXCHANGE_STREAMING);
    if (size == 0) {
        return;
    }
    snprintf(line, sizeof line, "%zx\r\n", size);
    put(&c->queued[0], is_chunked(c) ? line : "");
    buffer_append(&c->queued[0], data, size);
    put(&c->queued[0], is_chunked(c) ? "\r\n" : "");
    flush(c);
}

void http_stream_end(struct http_exchange *c)
{
    ASSERT(c->state == EXCHANGE_STREAMING);
    discard_body(c);
    if (is_chunked(c)) {
        put(&c->queued[0], "0\r\n\r\n");
        flush(c);
    } else if (!exchange_is_sending(c)) {
        exchange_close(c);
    }
    exchange_release(c);
}

void http_abort(struct http_exchange *c)
{
    exchange_close(c);
    exchange_release(c);
}
