/* Responses, errors and streams of a call. */
#include <stdarg.h>
#include <stdio.h>
#include <strings.h>

#include "client/denial.h"
#include "http/call/call_impl.h"
#include "http/limits.h"

#define MESSAGE_MAX 1024
#define POLICY "Content-Security-Policy"

void rest_header(struct rest_call *call, const char *name, const char *value)
{
    struct call *c = call_of(call);
    if (c->exchange != NULL && !c->streaming) {
        c->has_policy |= strcasecmp(name, POLICY) == 0;
        http_header(c->exchange, name, value);
    }
}

/* Forbids browsers to run or embed the response, because records are
 * untrusted. */
static void add_safety_headers(struct rest_call *call)
{
    rest_header(call, "X-Content-Type-Options", "nosniff");
    rest_header(call, "Cross-Origin-Resource-Policy", "same-origin");
    if (!call_of(call)->has_policy) {
        rest_header(call, POLICY, "default-src 'none'; frame-ancestors 'none'");
    }
}

static void respond(struct rest_call *call, enum http_status status)
{
    struct call *c = call_of(call);
    if (c->exchange == NULL) {
        return;
    }
    if (call->out.depth > 0) {
        json_out_end_all(&call->out);
        buffer_append(&call->out.text, "\n", 1);
    }
    if (status == HTTP_UNAVAILABLE || status == HTTP_TOO_MANY_REQUESTS) {
        rest_header(call, "Retry-After", "1");
    }
    if (c->ignored_fields != NULL) {
        rest_header(
            call, "Warning",
            arena_printf(&call->arena,
                         "299 - \"Ignored unknown or repeated fields:%s\"",
                         c->ignored_fields));
    }
    for (int i = 0; status < HTTP_BAD_REQUEST && i < c->n_warnings; i++) {
        rest_header(call, "Warning", c->warnings[i]);
    }
    add_safety_headers(call);
    http_response(c->exchange, status, call->content_type, &call->out.text);
    call_end(c);
}

void rest_respond(struct rest_call *call, enum http_status status)
{
    const struct call *c = call_of(call);
    /* While the shard is congested, reject large GET responses, but not record
     * reads. A record read has already advanced its positions, and waited for
     * memory before doing so. */
    bool repeatable =
        http_text_is(call->request.method, "GET") && c->reading == NULL;
    if (repeatable && call->out.text.size > LIMIT_REST_INLINE &&
        rest_shard_is_congested(c->home)) {
        rest_fail(call, HTTP_UNAVAILABLE,
                  "The broker is busy with other large responses. Try again.");
    } else {
        respond(call, status);
    }
}

void rest_respond_ok(struct rest_call *call)
{
    rest_respond(call, HTTP_OK);
}

/* ---- streams ------------------------------------------------------------- */
void rest_stream_begin(struct rest_call *call, const char *content_type)
{
    struct call *c = call_of(call);
    if (c->exchange == NULL) {
        return;
    }
    add_safety_headers(call);
    /* Disables nginx's buffering. */
    rest_header(call, "X-Accel-Buffering", "no");
    http_stream_begin(c->exchange, content_type);
    c->streaming = true;
    c->events = strcmp(content_type, REST_EVENT_STREAM) == 0;
    if (call->request.head) {
        http_stream_end(c->exchange);
        call_end(c);
    }
}

bool call_check_identity(struct call *c)
{
    if (c->identity.is_valid == NULL || c->identity.is_valid(&c->pub)) {
        return true;
    }
    rest_fail(&c->pub, HTTP_UNAUTHORIZED,
              "The credentials have expired or changed. Authenticate again.");
    return false;
}

void rest_stream_send(struct rest_call *call, rest_step next)
{
    struct call *c = call_of(call);
    if (c->exchange == NULL || !call_check_identity(c)) {
        return;
    }
    if (call->out.text.size == 0) {
        rest_after(call, 0, next);
        return;
    }
    c->after_send = next;
    http_stream_write(c->exchange, call->out.text.data, call->out.text.size);
    buffer_free(&call->out.text);
}

static void put_line(struct buffer *b, const char *prefix, const void *text,
                     size_t size)
{
    buffer_append(b, prefix, strlen(prefix));
    buffer_append(b, text, size);
    buffer_append(b, "\n", 1);
}

/* Formats `out` as a server-sent event. The id comes last, because some clients
 * store the id before the event is complete. */
static void frame_event(struct json_out *out, const char *event, const char *id)
{
    struct buffer framed = {0};
    json_out_end_all(out);
    put_line(&framed, "event: ", event, strlen(event));
    put_line(&framed, "data: ", out->text.data, out->text.size);
    if (id != NULL) {
        put_line(&framed, "id: ", id, strlen(id));
    }
    buffer_append(&framed, "\n", 1);
    json_out_reset(out);
    out->text = framed;
}

void rest_stream_event(struct rest_call *call, const char *event,
                       const char *id, rest_step next)
{
    frame_event(&call->out, event, id);
    rest_stream_send(call, next);
}

void rest_stream_end(struct rest_call *call)
{
    struct call *c = call_of(call);
    if (c->exchange != NULL) {
        http_stream_write(c->exchange, call->out.text.data,
                          call->out.text.size);
        http_stream_end(c->exchange);
        call_end(c);
    }
}

/* ---- errors -------------------------------------------------------------- */
static const char *status_name(enum http_status status)
{
    switch (status) {
#define X(name, code, reason) \
    case HTTP_##name:         \
        return #name;
        HTTP_STATUS_MAP(X)
#undef X
    }
    return "UNKNOWN";
}

static void write_error(struct call *c, struct rest_error *error)
{
    struct json_out *o = &c->pub.out;
    bool has_type = c->api != NULL && c->api->content_type != NULL;
    c->pub.content_type = has_type ? c->api->content_type : REST_JSON;
    json_out_reset(o);
    if (c->api != NULL && c->api->write_error != NULL) {
        c->api->write_error(&c->pub, error);
        return;
    }
    json_out_object(o, NULL);
    json_out_text(o, "error",
                  error->kafka != KAFKA_NONE
                      ? kafka_error_name((int16_t)error->kafka)
                      : status_name(error->status));
    json_out_text(o, "message", error->message);
}

static void end_with_error_line(struct call *c, struct rest_error *error)
{
    struct json_out *o = &c->pub.out;
    http_stream_write(c->exchange, o->text.data, o->text.size);
    write_error(c, error);
    json_out_end_all(o);
    buffer_append(&o->text, "\r\n", 2);
    rest_stream_end(&c->pub);
}

void call_fail(struct call *c, struct rest_error error)
{
    if (c->work.queue != NULL) {
        /* On a worker thread, so only save the error. */
        c->work.error = c->work.error.message == NULL ? error : c->work.error;
        return;
    }
    if (c->exchange == NULL) {
        return;
    }
    if (!c->streaming) {
        write_error(c, &error);
        respond(&c->pub, error.status);
    } else if (c->events) {
        write_error(c, &error);
        frame_event(&c->pub.out, "error", NULL);
        rest_stream_end(&c->pub);
    } else {
        end_with_error_line(c, &error);
    }
}

void rest_fail(struct rest_call *call, enum http_status status,
               const char *format, ...)
{
    char text[MESSAGE_MAX];
    va_list args;
    int n = call->item.list == NULL
                ? 0
                : snprintf(text, sizeof text, "%s[%d]: ", call->item.list,
                           call->item.index);
    va_start(args, format);
    vsnprintf(text + n, sizeof text - (size_t)n, format, args);
    va_end(args);
    call_fail(call_of(call),
              (struct rest_error){status, KAFKA_NONE,
                                  arena_strdup(&call->arena, text)});
}

bool rest_failed(struct rest_call *call, int16_t code, struct wire_str detail,
                 const char *action, ...)
{
    char text[MESSAGE_MAX];
    va_list args;
    if (code == KAFKA_NONE) {
        return false;
    }
    va_start(args, action);
    vsnprintf(text, sizeof text, action, args);
    va_end(args);
    detail = detail.n > 0 ? detail : wire_str_of(rest_reason_of(code));
    const char *message =
        arena_printf(&call->arena, "Cannot %s: %.*s", text, detail.n, detail.p);
    if (error_is_denial(code) && call_of(call)->denied_api >= 0) {
        message = arena_printf(&call->arena, "%s This needs %s.", message,
                               denial_text(call_of(call)->denied_api, code));
    }
    call_fail(call_of(call),
              (struct rest_error){rest_status_of(code), (enum kafka_error)code,
                                  message});
    return true;
}
