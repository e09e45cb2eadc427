#include "http/auth/cookies.h"

#include "auth/oauth/https_get.h"
#include "auth/oauth/oidc_settings.h"
#include "http/call/call_impl.h"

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

const char *rest_console_path(struct rest_call *call)
{
    const char *url = call_of(call)->home->settings.console_url;
    const char *host = strstr(url, "://");
    const char *path = host != NULL ? host + 3 + strcspn(host + 3, "/?#") : "";
    path = arena_printf(&call->arena, "%.*s", (int)strcspn(path, "?#;"), path);
    return arena_printf(&call->arena, "%.*s", oidc_url_base_size(path), path);
}

static void set_at(struct rest_call *call, const char *path, const char *value,
                   bool secure)
{
    rest_header(
        call, "Set-Cookie",
        arena_printf(&call->arena,
                     REST_COOKIE "=%s; Path=%s; HttpOnly; SameSite=Strict%s%s",
                     value, path, secure ? "; Secure" : "",
                     value[0] == '\0' ? "; Max-Age=0" : ""));
}

void rest_set_session_cookie(struct rest_call *call, const char *value,
                             bool at_console)
{
    const char *url = call_of(call)->home->settings.console_url;
    struct http_text field = http_request_field(&call->request, "origin");
    const char *origin = field.p == NULL ? ""
                                         : arena_printf(&call->arena, "%.*s",
                                                        (int)field.n, field.p);
    bool secure = call->tls || strncmp(origin, "https:", 6) == 0 ||
                  (at_console && !https_url_is_plain(url));
    /* A script that bypasses the proxy has no prefix in its URLs. */
    const char *path = at_console || oidc_is_same_origin(url, origin)
                           ? rest_console_path(call)
                           : "";
    set_at(call, path[0] != '\0' ? path : "/", value, secure);
    if (value[0] == '\0' && path[0] != '\0') {
        set_at(call, "/", value, secure); /* from before console.url was set */
    }
}
