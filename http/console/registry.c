/* Reads schemas from an external registry, so that the browser connects only to
 * the broker. The broker does not interpret them. The address comes from the
 * configuration; a request contributes only a version and one escaped segment.
 */
#include "auth/oauth/https_get.h"
#include "http/console/console_impl.h"
#include "http/decode/external.h"

#define SUBJECT_MAX 1024

static void check_schema(struct rest_call *call)
{
    struct json_in json;
    if (!json_in_parse(call->out.text.data, call->out.text.size, &json, NULL) ||
        json_in_type(json_in_get(json, "schema")) != JSON_IN_STRING) {
        rest_fail(call, HTTP_BAD_GATEWAY,
                  "The schema registry's response is not a schema. Check %s.",
                  EXTERNAL_REGISTRY_KEY);
    }
}

static void respond(struct rest_call *call)
{
    rest_header(call, "Cache-Control", "private, max-age=600");
    rest_respond(call, HTTP_OK);
}

static void on_response(struct rest_call *call)
{
    const struct external_response *r = external_registry_response(call);
    if (r->status != HTTP_OK) {
        rest_fail(call, r->status, "%s", r->why);
        return;
    }
    if (r->body.size > 0) {
        buffer_append(&call->out.text, r->body.data, r->body.size);
    }
    rest_work(call, r->body.size, check_schema, respond);
}

static void look_up(struct rest_call *call, const char *path)
{
    if (!external_registry_is_configured(call)) {
        rest_fail(call, HTTP_NOT_FOUND,
                  "No schema registry is configured. Set %s.",
                  EXTERNAL_REGISTRY_KEY);
    } else if (external_registry_is_busy(call)) {
        rest_fail(call, HTTP_UNAVAILABLE,
                  "Too many schema lookups are in flight. Try again.");
    } else {
        external_registry_get(call, path, on_response);
    }
}

/* Returns a path parameter as a positive number, or 0 after failing the
 * call. */
static int path_number(struct rest_call *call, const char *name)
{
    struct wire_str text = rest_path(call, name);
    int64_t n = 0;
    if (text.n <= 0 ||
        !decimal_read(text.p, (size_t)text.n, 1, INT32_MAX, &n)) {
        rest_fail(call, HTTP_BAD_REQUEST,
                  "The %s must be a positive 32-bit integer.", name);
        return 0;
    }
    return (int)n;
}

void console_get_schema(struct rest_call *call)
{
    int id = path_number(call, "id");
    if (id > 0) {
        look_up(call, arena_printf(&call->arena, "/schemas/ids/%d", id));
    }
}

void console_get_subject_version(struct rest_call *call)
{
    struct wire_str subject = rest_path(call, "subject");
    /* Reject "..", which a proxy in front of the registry may resolve after
     * unescaping. */
    if (subject.n <= 0 || subject.n > SUBJECT_MAX ||
        strstr(subject.p, "..") != NULL) {
        rest_fail(call, HTTP_BAD_REQUEST,
                  "A subject has 1 to %d bytes, and no \"..\".", SUBJECT_MAX);
        return;
    }
    if (wire_str_is(rest_path(call, "version"), "latest")) {
        look_up(call, arena_printf(&call->arena, "/subjects/%s/versions/latest",
                                   https_url_escape(&call->arena, subject)));
        return;
    }
    int version = path_number(call, "version");
    if (version > 0) {
        /* Include soft-deleted versions, which old records still refer to. */
        look_up(call, arena_printf(
                          &call->arena, "/subjects/%s/versions/%d?deleted=true",
                          https_url_escape(&call->arena, subject), version));
    }
}
