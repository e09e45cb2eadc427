#include "http/auth/cookies.h"

struct http_text rest_cookie(const struct rest_call *call, const char *name)
{
    struct http_text all = http_request_field(&call->request, "cookie");
    while (all.n > 0) {
        struct http_text item = http_text_trim(http_text_take(&all, ';'));
        if (http_text_is(http_text_take(&item, '='), name)) {
            return item;
        }
    }
    return (struct http_text){0};
}

void rest_set_session_cookie(struct rest_call *call, const char *value,
                             bool secure)
{
    struct http_text origin = http_request_field(&call->request, "origin");
    secure |= call->tls || http_text_is(http_text_take(&origin, ':'), "https");
    rest_header(
        call, "Set-Cookie",
        arena_printf(&call->arena,
                     REST_COOKIE "=%s; Path=/; HttpOnly; SameSite=Strict%s%s",
                     value, secure ? "; Secure" : "",
                     value[0] == '\0' ? "; Max-Age=0" : ""));
}
