/* Receives the body of a call, within its limits. Once LIMIT_REST_INLINE bytes
 * have arrived, the call reserves memory for the whole body, and is not read
 * until it has that. A body that its route takes in pieces reserves nothing. */
#include <strings.h>
#include <utlist.h>

#include "http/call/call_impl.h"
#include "http/limits.h"

static void fail_busy(struct rest_call *call)
{
    rest_fail(call, HTTP_UNAVAILABLE,
              "The broker is busy with other large requests. Try again.");
}

static bool is_streamed(const struct call *c)
{
    return (c->route->flags & REST_STREAMED_BODY) != 0;
}

static size_t body_limit(const struct call *c)
{
    return (c->route->flags & REST_PUBLIC) != 0 ? LIMIT_REST_HEAD
           : (c->route->flags & (REST_LARGE_BODY | REST_STREAMED_BODY)) != 0
               ? c->home->settings.body_max
               : LIMIT_REST_BODY;
}

static void count_body(struct call *c, size_t size)
{
    c->home->body_bytes = c->home->body_bytes - c->body_bytes + size;
    c->body_bytes = size;
}

static bool check_memory(struct call *c, uint64_t size)
{
    if (size > LIMIT_REST_INLINE && c->home->body_bytes - c->body_bytes + size >
                                        c->home->settings.bodies_max) {
        fail_busy(&c->pub);
        return false;
    }
    return true;
}

/* Checks that the call may buffer a body of this size. Otherwise fails the call
 * and returns false. */
static bool admit(struct call *c, uint64_t size)
{
    bool large =
        (c->route->flags & (REST_LARGE_BODY | REST_STREAMED_BODY)) != 0;
    size_t most = body_limit(c);
    if (size > most && c->pub.request.chunked && is_streamed(c)) {
        /* Count only `most` bytes, because the route is about to drop the
         * excess. */
        return check_memory(c, most);
    }
    if (size > most) {
        rest_fail(
            &c->pub, HTTP_CONTENT_TOO_LARGE,
            "The request body is larger than %zu bytes. Send less at a time%s.",
            most, large ? ", or raise http.request.max.bytes" : "");
        return false;
    }
    return !is_streamed(c) || check_memory(c, size);
}

size_t rest_body_max(struct rest_call *call)
{
    return call_of(call)->home->settings.body_max;
}

bool rest_admit_records(struct rest_call *call, int32_t n)
{
    struct call *c = call_of(call);
    size_t cost = (size_t)n * LIMIT_REST_RECORD_COST;
    size_t most = c->home->settings.bodies_max;
    if (n <= LIMIT_REST_RECORDS || cost <= c->body_bytes) {
        return true;
    }
    if (cost > most) {
        rest_fail(call, HTTP_CONTENT_TOO_LARGE,
                  "The request's %d records need %zu bytes of memory, and the "
                  "limit is %zu. Send fewer at a time.",
                  n, cost, most);
        return false;
    }
    if (!check_memory(c, cost)) {
        return false;
    }
    count_body(c, cost);
    return true;
}

void call_body_take(struct call *c)
{
    struct rest_call *call = &c->pub;
    size_t before = call->body.size;
    enum http_body_state state = http_body_take(c->exchange, &call->body);
    call->body_ended = state == HTTP_BODY_ENDED;
    if (is_streamed(c) || (c->body_reserved && call->body_ended)) {
        count_body(c, call->body.size);
        call_body_memory_freed(c->home);
    }
    if (state == HTTP_BODY_MALFORMED) {
        rest_fail(call, HTTP_BAD_REQUEST,
                  "The request body is incomplete, or its chunked encoding is "
                  "malformed. Check Content-Length or the chunk sizes, and "
                  "send it again.");
    } else if ((call->body_ended || call->body.size > before) &&
               admit(c, call->body.size) &&
               (!c->streaming || call_check_identity(c)) &&
               c->after_body != NULL) {
        c->after_body(call);
    }
}

void rest_body_more(struct rest_call *call, rest_step next)
{
    struct call *c = call_of(call);
    if (c->exchange != NULL) {
        c->after_body = next;
        call_body_take(c);
    }
}

size_t rest_body_poll(struct rest_call *call)
{
    struct call *c = call_of(call);
    size_t before = call->body.size;
    if (before + LIMIT_REST_HEAD <= c->home->settings.body_max &&
        c->home->body_bytes < c->home->settings.bodies_max / 2) {
        rest_body_more(call, NULL);
    }
    return call->body.size - before;
}

bool rest_check_client_waits(struct rest_call *call)
{
    const struct call *c = call_of(call);
    if (c->exchange != NULL && http_input_has_ended(c->exchange)) {
        rest_fail(call, HTTP_REQUEST_TIMEOUT,
                  "The request was cancelled because the client closed its "
                  "side of the connection. Keep it open until the response.");
    }
    return c->exchange != NULL;
}

static void parse(struct rest_call *call)
{
    struct json_in_error error;
    size_t bom = json_in_bom_size(call->body.data, call->body.size);
    if (call->body.size == bom ||
        json_in_parse(call->body.data + bom, call->body.size - bom, &call->json,
                      &error)) {
        return;
    }
    if (error.too_deep) {
        rest_fail(call, HTTP_BAD_REQUEST,
                  "The request body is nested too deeply at byte %zu. The "
                  "limit is %d levels; send deeper data as a string.",
                  bom + error.at + 1, LIMIT_JSON_DEPTH);
    } else {
        rest_fail(call, HTTP_BAD_REQUEST,
                  "The request body is not valid JSON: %s at byte %zu.",
                  error.why, bom + error.at + 1);
    }
}

static void receive(struct rest_call *call);

static bool reserve(struct call *c)
{
    const struct http_request *request = &c->pub.request;
    size_t size = request->chunked ? body_limit(c) : request->content_length;
    if (c->home->body_bytes + size > c->home->settings.bodies_max) {
        return false;
    }
    count_body(c, size);
    c->body_reserved = true;
    return true;
}

static void stop_waiting(struct call *c)
{
    DL_DELETE2(c->home->awaiting_memory, c, memory_prev, memory_next);
    c->memory_prev = NULL;
}

void call_body_memory_freed(struct rest_shard *home)
{
    while (home->awaiting_memory != NULL && reserve(home->awaiting_memory)) {
        struct call *c = home->awaiting_memory;
        stop_waiting(c);
        env_timer_stop(&c->timer);
        rest_after(&c->pub, 0, receive);
    }
}

void call_body_cancel(struct call *c)
{
    if (c->memory_prev != NULL) {
        stop_waiting(c);
    }
}

static void receive(struct rest_call *call)
{
    struct call *c = call_of(call);
    if (call->body_ended) {
        rest_work(call, call->body.size, parse, c->route->handle);
    } else if (c->body_reserved || call->body.size <= LIMIT_REST_INLINE ||
               (c->home->awaiting_memory == NULL && reserve(c))) {
        rest_body_more(call, receive);
    } else {
        c->after_body = NULL;
        DL_APPEND2(c->home->awaiting_memory, c, memory_prev, memory_next);
        rest_after(call, LIMIT_REST_TIMEOUT_MS, fail_busy);
    }
}

/* Whether the Content-Type is JSON, which an HTML form on another site cannot
 * send. */
static bool is_json(const struct http_request *request)
{
    struct http_text field = http_request_field(request, "content-type");
    struct http_text subtype = http_text_trim(http_text_take(&field, ';'));
    return http_text_is_word(http_text_take(&subtype, '/'), "application") &&
           (http_text_is_word(subtype, "json") ||
            (subtype.n > 5 &&
             strncasecmp(subtype.p + subtype.n - 5, "+json", 5) == 0));
}

/* A page of another site can send such a body, but its browser then adds an
 * Origin header. */
static bool is_untyped_without_browser(const struct http_request *request)
{
    struct http_text type = http_request_field(request, "content-type");
    return (type.n == 0 ||
            http_text_is_word(type, "application/octet-stream")) &&
           http_request_field(request, "origin").p == NULL &&
           http_request_field(request, "sec-fetch-site").p == NULL;
}

void call_body_then_route(struct rest_call *call)
{
    struct call *c = call_of(call);
    const struct http_request *request = &call->request;
    struct http_text coding = http_request_field(request, "content-encoding");
    bool has_body = request->chunked || request->content_length > 0;
    if (has_body && !is_json(request) &&
        !(c->api->accepts_untyped_body &&
          is_untyped_without_browser(request))) {
        rest_fail(
            call, HTTP_UNSUPPORTED_MEDIA_TYPE,
            "The request body must be JSON. Send the header "
            "Content-Type: %s.",
            c->api->request_type != NULL ? c->api->request_type : REST_JSON);
    } else if (has_body && coding.n > 0 &&
               !http_text_is_word(coding, "identity")) {
        rest_fail(
            call, HTTP_UNSUPPORTED_MEDIA_TYPE,
            "Content-Encoding is not supported. Send the body uncompressed.");
    } else if (is_streamed(c)) {
        c->route->handle(call);
    } else if (admit(c, request->content_length)) {
        receive(call);
    }
}
