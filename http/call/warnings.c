#include "http/call/warnings.h"

#include <sys/param.h>

#include "http/call/call_impl.h"
#include "net/preview/from_request.h"
#include "net/preview/preview.h"
#include "schema/apis.h"

#define TIMEOUT_MS 2000
#define BODY_MAX ((size_t)1 << 20)
/* This leaves space for the number of the others, and for a gap. */
#define WARNINGS_MAX (LIMIT_REST_WARNINGS - 2)
#define WARNING_BYTES 400
#define TOO_LARGE "The request is too large to be checked for warnings."

void rest_warn(struct rest_call *call, struct wire_str message)
{
    char text[WARNING_BYTES + 1] = "";
    for (int32_t i = 0; i < MIN(message.n, WARNING_BYTES); i++) {
        char c = message.p[i];
        text[i] =
            (char)(c >= ' ' && c <= '~' && c != '"' && c != '\\' ? c : '?');
    }
    struct call *c = call_of(call);
    if (c->n_warnings < LIMIT_REST_WARNINGS) {
        c->warnings[c->n_warnings++] =
            arena_printf(&call->arena, "299 - \"%s\"", text);
    }
}

static void on_preview(struct route_call *preview,
                       struct route_response *response)
{
    struct rest_call *call = preview->arg;
    const struct preview_changes_response *r = response->body;
    int n = 0;
    if (r == NULL) {
        return;
    }
    if (r->error_code != KAFKA_NONE) {
        rest_warn(call, WIRE_STR(TOO_LARGE));
    }
    for (int i = 0; i < r->n_results; i++) {
        for (int k = 0; k < r->results[i].n_risks; k++) {
            if (++n <= WARNINGS_MAX) {
                rest_warn(call, r->results[i].risks[k].message);
            }
        }
    }
    if (n > WARNINGS_MAX) {
        rest_warn(call, wire_str_of(arena_printf(
                            &call->arena,
                            "The change has %d more warnings. See POST "
                            "/v1/admin/preview_changes.",
                            n - WARNINGS_MAX)));
    }
    for (int i = 0; i < r->n_gaps; i++) {
        rest_warn(call, r->gaps[i]);
    }
}

void rest_submit_preview(struct rest_call *call, struct route_session *session,
                         struct route_call *preview, int16_t api_key,
                         const void *request)
{
    struct preview_changes_request in = {.timeout_ms = TIMEOUT_MS};
    struct arena arena = {0};
    if (!preview_covers_api(api_key)) {
        return;
    }
    /* A larger request would take too long to translate. */
    if (call->body.size > BODY_MAX) {
        rest_warn(call, WIRE_STR(TOO_LARGE));
        return;
    }
    (void)preview_from_request(api_key, request, &arena, &in);
    *preview = (struct route_call){
        .api_key = API_PREVIEW_CHANGES, .done = on_preview, .arg = call};
    route_submit(session, preview, &in);
    arena_free(&arena);
}
