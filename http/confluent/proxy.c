#include "http/confluent/proxy.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>

#define MESSAGE_MAX 1024

static void write_error(struct rest_call *call, int code, const char *message)
{
    json_out_reset(&call->out);
    json_out_object(&call->out, NULL);
    json_out_int(&call->out, "error_code", code);
    json_out_text(&call->out, "message", message);
}

void proxy_fail(struct rest_call *call, enum proxy_error code,
                const char *format, ...)
{
    char message[MESSAGE_MAX];
    va_list args;
    va_start(args, format);
    vsnprintf(message, sizeof message, format, args);
    va_end(args);
    write_error(call, (int)code, message);
    rest_respond(call, code == PROXY_RETRIABLE
                           ? HTTP_UNAVAILABLE
                           : (enum http_status)(code / 100));
}

void proxy_respond_no_content(struct rest_call *call)
{
    rest_respond(call, HTTP_NO_CONTENT);
}

enum proxy_error proxy_code_of(int16_t kafka_error)
{
    enum http_status status = rest_status_of(kafka_error);
    return status == HTTP_FORBIDDEN     ? PROXY_UNAUTHORIZED
           : status == HTTP_UNAVAILABLE ? PROXY_RETRIABLE
                                        : PROXY_KAFKA_ERROR;
}

static int code_of(const struct rest_error *e, enum proxy_error no_topic)
{
    if (e->kafka == KAFKA_UNKNOWN_TOPIC_OR_PARTITION ||
        e->kafka == KAFKA_UNKNOWN_TOPIC_ID) {
        return (int)no_topic;
    }
    if (e->status == HTTP_BAD_REQUEST && e->kafka != KAFKA_NONE) {
        return PROXY_REJECTED;
    }
    return e->status == HTTP_UNAUTHORIZED  ? PROXY_UNAUTHENTICATED
           : e->status == HTTP_FORBIDDEN   ? PROXY_UNAUTHORIZED
           : e->status == HTTP_UNAVAILABLE ? PROXY_RETRIABLE
           : e->status == HTTP_CONFLICT    ? PROXY_ILLEGAL_STATE
                                           : (int)e->status;
}

void proxy_write_v2_error(struct rest_call *call, struct rest_error *error)
{
    if (error->status == HTTP_BAD_REQUEST && error->kafka == KAFKA_NONE &&
        call->json.p != NULL) {
        error->status = HTTP_UNPROCESSABLE; /* valid JSON with invalid fields */
    }
    write_error(call, code_of(error, PROXY_NO_TOPIC), error->message);
}

void proxy_write_v3_error(struct rest_call *call, struct rest_error *error)
{
    if (error->kafka == KAFKA_TOPIC_ALREADY_EXISTS) {
        error->status = HTTP_BAD_REQUEST;
    }
    write_error(call, code_of(error, PROXY_V3_NO_TOPIC), error->message);
}

const char *proxy_escape(struct rest_call *call, struct wire_str text)
{
    char *escaped = REST_NEW(call, char, 3 * (size_t)text.n + 1);
    char *at = escaped;
    for (int32_t i = 0; i < text.n; i++) {
        uint8_t c = (uint8_t)text.p[i];
        bool plain = isalnum(c) || c == '-' || c == '.' || c == '_';
        at += snprintf(at, 4, plain ? "%c" : "%%%02X", c);
    }
    return escaped;
}

int32_t proxy_path_number(struct rest_call *call, const char *name)
{
    struct wire_str text = rest_path(call, name);
    int64_t number = 0;
    return text.n > 0 &&
                   decimal_read(text.p, (size_t)text.n, 0, INT32_MAX, &number)
               ? (int32_t)number
               : -1;
}

bool proxy_field_list(struct rest_call *call, const char *name,
                      enum rest_need need, int32_t limit, struct json_in *out)
{
    *out = (struct json_in){0};
    if (!rest_field(call, call->json, name, need, JSON_IN_ARRAY, out)) {
        return false;
    }
    if (json_in_count(*out) > limit) {
        rest_fail(call, HTTP_BAD_REQUEST,
                  "The field `%s` may have at most %d items.", name, limit);
        return false;
    }
    return true;
}
