#include "http/auth/origin.h"

#include <strings.h>

#include "http/auth/oidc_session.h"
#include "http/call/call_impl.h"

static const char *copy(struct rest_call *call, struct http_text text)
{
    return arena_printf(&call->arena, "%.*s", (int)text.n, text.p);
}

static bool is_listed(const char *list, const char *item)
{
    return http_list_has((struct http_text){list, strlen(list)}, item);
}

static struct http_text without_port(struct http_text host)
{
    if (host.p[0] != '[') {
        return http_text_take(&host, ':');
    }
    (void)http_text_take(&host, '[');
    return http_text_take(&host, ']');
}

static bool is_own_host(const struct rest_settings *s, const char *host)
{
    for (int i = 0; i < s->listeners.n; i++) {
        if (strcasecmp(host, s->listeners.advertised[i].host) == 0) {
            return true;
        }
    }
    for (int i = 0; i < REST_ENDPOINTS; i++) {
        const struct rest_endpoint *e = &s->endpoints[i];
        if (e->address[0] != '\0' && strcasecmp(host, e->host) == 0) {
            return true;
        }
    }
    return config_is_address(host) || strcasecmp(host, "localhost") == 0 ||
           is_listed(s->allowed_hosts, host) ||
           is_listed(s->allowed_hosts, "*");
}

static bool check_host(struct rest_call *call, const struct rest_settings *s)
{
    if (call->request.host.p == NULL) {
        return true; /* Allow the request: browsers always send Host. */
    }
    const char *host = copy(call, without_port(call->request.host));
    /* The name of the registry in most Compose files. It is not in the DNS. */
    bool usual = call_of(call)->on_registry_listener &&
                 strcasecmp(host, "schema-registry") == 0;
    const struct oidc_settings *oidc = rest_oidc_settings(call);
    if (!usual && !is_own_host(s, host) &&
        (oidc == NULL || !oidc_is_console_host(oidc, host))) {
        rest_fail(call, HTTP_MISDIRECTED,
                  "This broker does not serve the host name `%.255s`. Add it "
                  "to http.allowed.hosts.",
                  host);
        return false;
    }
    return true;
}

/* Whether `origin` matches console.url or the Host header. https:// also
 * matches a plaintext listener, because a proxy may have terminated TLS. */
static bool is_same_origin(const struct rest_call *call, const char *origin)
{
    const struct oidc_settings *oidc = rest_oidc_settings(call);
    if (oidc != NULL && oidc_is_same_origin(oidc->console_url, origin)) {
        return true;
    }
    size_t scheme = strncmp(origin, "https://", 8) == 0                ? 8
                    : strncmp(origin, "http://", 7) == 0 && !call->tls ? 7
                                                                       : 0;
    return scheme > 0 && http_text_is_word(call->request.host, origin + scheme);
}

/* Rejects requests from other sites by Sec-Fetch-Site, because an image or a
 * link sends a GET without an Origin header. */
static bool check_site(struct rest_call *call)
{
    const struct rest_route *route = call_of(call)->route;
    struct http_text site =
        http_request_field(&call->request, "sec-fetch-site");
    if (route != NULL && (route->flags & REST_PUBLIC) == 0 &&
        (http_text_is(site, "cross-site") || http_text_is(site, "same-site"))) {
        rest_fail(call, HTTP_FORBIDDEN,
                  "Other sites may not link to the REST API. Enter the address "
                  "directly.");
        return false;
    }
    return true;
}

static void respond_to_preflight(struct rest_call *call)
{
    rest_header(call, "Access-Control-Allow-Methods",
                "GET, POST, PUT, PATCH, DELETE");
    rest_header(call, "Access-Control-Allow-Headers",
                "Authorization, Content-Type, Last-Event-ID");
    rest_header(call, "Access-Control-Max-Age", "600");
    rest_respond(call, HTTP_NO_CONTENT);
}

bool rest_check_origin(struct rest_call *call)
{
    const struct rest_settings *s = &call_of(call)->home->settings;
    struct http_text field = http_request_field(&call->request, "origin");
    if (!check_host(call, s)) {
        return false;
    }
    if (field.p == NULL) {
        return check_site(call);
    }
    const char *origin = copy(call, field);
    if (is_same_origin(call, origin)) {
        return true;
    }
    if (!is_listed(s->allowed_origins, origin)) {
        rest_fail(call, HTTP_FORBIDDEN,
                  "Requests from pages of `%.255s` are not allowed. Add this "
                  "origin to http.allowed.origins.",
                  origin);
        return false;
    }
    rest_header(call, "Access-Control-Allow-Origin", origin);
    rest_header(call, "Vary", "Origin");
    if (call->request.options) {
        respond_to_preflight(call);
    }
    return !call->request.options;
}
