/* Reconstructs the URL by which a client reached the API, from reverse proxy
 * headers. The headers need not be trusted, because the URL appears only in
 * that client's response. */
#include <ctype.h>
#include <strings.h>

#include "http/confluent/proxy.h"

#define PART_MAX 262 /* fits a DNS name and a port */

/* The first item of a comma-separated header. Each proxy appends an item, so
 * the first describes the client's request. */
static struct http_text first_item(const struct http_request *request,
                                   const char *name)
{
    struct http_text list = http_request_field(request, name);
    return list.n > 0 ? http_text_trim(http_text_take(&list, ',')) : list;
}

/* Returns `parameter` from the Forwarded header (RFC 7239), or else the first
 * value of the legacy header `header`. */
static struct http_text forwarded(const struct http_request *request,
                                  const char *parameter, const char *header)
{
    for (struct http_text rest = first_item(request, "forwarded");
         rest.n > 0;) {
        struct http_text value = http_text_trim(http_text_take(&rest, ';'));
        if (http_text_is_word(http_text_take(&value, '='), parameter)) {
            bool quoted = value.n >= 2 && value.p[0] == '"';
            return quoted ? (struct http_text){value.p + 1, value.n - 2}
                          : value;
        }
    }
    return first_item(request, header);
}

static bool is_url_part(struct http_text text, const char *punctuation)
{
    bool valid = text.n > 0 && text.n <= PART_MAX;
    for (size_t i = 0; valid && i < text.n; i++) {
        valid = isalnum((uint8_t)text.p[i]) ||
                strchr(punctuation, text.p[i]) != NULL;
    }
    return valid;
}

/* The port suffix from X-Forwarded-Port, or "". Ports 80 and 443 are omitted
 * with either scheme, because a proxy behind a TLS terminator reports https
 * together with its own port 80. */
static const char *port_of(struct rest_call *call, struct http_text host)
{
    struct http_text text = first_item(&call->request, "x-forwarded-port");
    int64_t port;
    bool has_port =
        host.p[host.n - 1] != ']' && memchr(host.p, ':', host.n) != NULL;
    if (has_port || !decimal_read(text.p, text.n, 1, UINT16_MAX, &port) ||
        port == 80 || port == 443) {
        return "";
    }
    return arena_printf(&call->arena, ":%d", (int)port);
}

static const char *path_of(struct rest_call *call)
{
    struct http_text prefix = first_item(&call->request, "x-forwarded-prefix");
    while (prefix.n > 0 && prefix.p[prefix.n - 1] == '/') {
        prefix.n--;
    }
    if (!is_url_part(prefix, "/-._~%")) {
        return call->path_prefix;
    }
    return arena_printf(&call->arena, "%s%.*s%s", prefix.p[0] == '/' ? "" : "/",
                        (int)prefix.n, prefix.p, call->path_prefix);
}

/* The forwarded host, or else Host. Host also wins if it only adds a port,
 * because nginx's $host lacks the port. */
static struct http_text host_of(const struct http_request *r)
{
    struct http_text host = forwarded(r, "host", "x-forwarded-host");
    if (!is_url_part(host, "-._:[]")) {
        return r->host;
    }
    bool lost_port = r->host.n > host.n && r->host.p[host.n] == ':' &&
                     strncasecmp(r->host.p, host.p, host.n) == 0 &&
                     first_item(r, "x-forwarded-port").n == 0;
    return lost_port ? r->host : host;
}

const char *proxy_base_url(struct rest_call *call)
{
    const struct http_request *r = &call->request;
    struct http_text host = host_of(r);
    struct http_text scheme = forwarded(r, "proto", "x-forwarded-proto");
    bool tls = http_text_is_word(scheme, "https") ||
               (call->tls && !http_text_is_word(scheme, "http"));
    if (host.n == 0 || host.n > PART_MAX) {
        return path_of(call);
    }
    return arena_printf(&call->arena, "%s://%.*s%s%s", tls ? "https" : "http",
                        (int)host.n, host.p, port_of(call, host),
                        path_of(call));
}
