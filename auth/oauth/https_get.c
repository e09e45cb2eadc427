/* Connects, completes the TLS handshake, sends the request and reads the
 * response. The callback runs once our side of the connection is closed. The
 * request fails if the server is unreachable, untrusted or too slow, if the
 * response is too large, or if the final status is not 200. */
#include "auth/oauth/https_get.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "auth/limits.h"
#include "base/assert.h"
#include "base/limits.h"
#include "base/mem.h"
#include "auth/oauth/http_response.h"

#define PIECE ((size_t)16 << 10)
#define REDIRECTS_MAX 5

bool https_url_is_plain(const char *url)
{
    return strncmp(url, "http://", 7) == 0;
}

/* The length of the URL's scheme prefix, or 0 if it is neither HTTP nor
 * HTTPS. */
static size_t scheme_size(const char *url)
{
    return https_url_is_plain(url)            ? 7
           : strncmp(url, "https://", 8) == 0 ? 8
                                              : 0;
}

bool https_url_read(const char *url, char *address, size_t address_size,
                    const char **path)
{
    size_t scheme = scheme_size(url);
    if (scheme == 0) {
        return false;
    }
    const char *host = url + scheme;
    size_t n = strcspn(host, "/?#");
    const char *bracket = memchr(host, ']', n);
    const char *colon =
        memchr(bracket == NULL ? host : bracket, ':',
               n - (bracket == NULL ? 0 : (size_t)(bracket - host)));
    *path = host + n;
    for (const char *c = host; *c != '\0'; c++) {
        if (*c <= ' ' || *c > '~' || (c < host + n && *c == '@')) {
            return false;
        }
    }
    return n > 0 && colon != host &&
           snprintf(address, address_size, "%.*s%s", (int)n, host,
                    colon != NULL             ? ""
                    : https_url_is_plain(url) ? ":80"
                                              : ":443") < (int)address_size;
}

/* ---- completion ---------------------------------------------------------- */
/* Ends the request, with the error `why` unless NULL. `cb` is called once the
 * stream has closed. */
static void end(struct https_get *g, const char *why)
{
    if (g->over) {
        return;
    }
    g->over = true;
    if (why != NULL) {
        snprintf(g->why, sizeof g->why, "%s", why);
    }
    env_timer_stop(&g->deadline);
    env_stream_close(g->stream);
}

static void send_request(struct https_get *g);

static void on_closed(struct env_stream *stream)
{
    struct https_get *g = env_stream_arg(stream);
    mem_free(g->url);
    g->url = g->next_url;
    g->next_url = NULL;
    if (g->url != NULL) {
        mem_free(g->request);
        send_request(g);
        return;
    }
    char *bytes = g->bytes, *request = g->request;
    void *data = NULL;
    size_t size = 0;
    if (g->data != NULL) {
        data = mem_alloc(g->data_size + 1);
        memcpy(data, g->data, g->data_size);
        size = g->data_size;
    }
    mem_free(bytes);
    mem_free(request);
    g->cb(g, data, size, g->why); /* may free `g` */
    mem_free(data);
}

static void on_deadline(struct env_timer *timer)
{
    end(timer->arg, "the request timed out");
}

void https_get_stop(struct https_get *g)
{
    mem_free(g->next_url);
    g->next_url = NULL;
    end(g, "the request was cancelled");
}

/* ---- the response -------------------------------------------------------- */
/* The absolute URL that a Location field names; the caller frees it. */
static char *resolve(const char *base, const struct http_response *answer)
{
    size_t n = answer->location_size, scheme = scheme_size(base);
    size_t origin = scheme + strcspn(base + scheme, "/?#");
    size_t path_end = origin + strcspn(base + origin, "?#");
    const char *slash = memrchr(base + origin, '/', path_end - origin);
    char *target = mem_zalloc(n + 1);
    memcpy(target, answer->location, n);
    if (target[strcspn(target, ":/?#")] == ':') { /* has a scheme */
        return target;
    }
    bool relative = target[0] != '/' && target[0] != '?';
    size_t kept = strncmp(target, "//", 2) == 0 ? scheme - 2
                  : target[0] == '?'            ? path_end
                  : relative && slash != NULL   ? (size_t)(slash - base)
                                                : origin;
    char *url = mem_alloc(kept + n + 2);
    snprintf(url, kept + n + 2, "%.*s%s%s", (int)kept, base,
             relative ? "/" : "", target);
    mem_free(target);
    return url;
}

static void redirect(struct https_get *g, const struct http_response *answer)
{
    char address[LIMIT_ADDRESS];
    const char *path;
    char *url = resolve(g->url, answer);
    bool plain = https_url_is_plain(url);
    const char *problem = ++g->n_redirects > REDIRECTS_MAX
                              ? "too many redirects"
                          : !https_url_read(url, address, sizeof address, &path)
                              ? "a redirect to an invalid URL"
                          : plain && !https_url_is_plain(g->url)
                              ? "a redirect from HTTPS to HTTP is not followed"
                          : !plain && g->context == NULL
                              ? "a redirect to HTTPS needs a truststore"
                              : NULL;
    if (problem == NULL) {
        g->next_url = url;
    } else {
        mem_free(url);
    }
    end(g, problem);
}

static void parse_response(struct https_get *g, bool ended)
{
    struct http_response answer;
    enum http_progress p =
        http_response_read(g->bytes, g->size, ended, &answer);
    if (p == HTTP_MORE) {
        return;
    }
    if (p == HTTP_WRONG) {
        end(g, "the response is incomplete or is not HTTP");
        return;
    }
    g->status = answer.status;
    if (g->form == NULL && answer.status / 100 == 3 &&
        answer.location_size > 0) {
        redirect(g, &answer);
    } else if (g->form == NULL && answer.status != 200) {
        char why[64];
        snprintf(why, sizeof why, "the server returned HTTP status %d",
                 answer.status);
        end(g, why);
    } else if (!g->over) {
        /* the decoded body overwrites the raw response, which is no shorter */
        ASSERT(answer.body.size <= g->size);
        memcpy(g->bytes, answer.body.size == 0 ? "" : (char *)answer.body.data,
               answer.body.size);
        g->data = g->bytes;
        g->data_size = answer.body.size;
        end(g, NULL);
    }
    buffer_free(&answer.body);
}

static struct iovec on_alloc(struct env_stream *stream)
{
    struct https_get *g = env_stream_arg(stream);
    if (g->over) {
        return (struct iovec){NULL, 0};
    }
    if (g->room - g->size < PIECE) {
        g->room = 2 * g->room + PIECE;
        g->bytes = mem_realloc(g->bytes, g->room);
    }
    return (struct iovec){g->bytes + g->size, PIECE};
}

static void on_read(struct env_stream *stream, size_t size, enum err status)
{
    struct https_get *g = env_stream_arg(stream);
    if (g->over) {
        return;
    }
    g->size += size;
    if (g->size > g->limit) {
        end(g, "the response is too large");
    } else if (status == ERR_OK || status == ERR_CLOSED) {
        parse_response(g, status == ERR_CLOSED);
    } else {
        end(g, "the connection was lost");
    }
}

/* ---- the request --------------------------------------------------------- */
static void on_written(struct env_write *write, enum err status)
{
    (void)write, (void)status; /* on_read reports a broken connection */
}

static void on_connected(struct env_stream *stream, enum err status)
{
    struct https_get *g = env_stream_arg(stream);
    if (status != ERR_OK) {
        char why[256] = "";
        if (!https_url_is_plain(g->url)) {
            env_tls_why(stream, why, sizeof why);
        }
        end(g, why[0] != '\0' ? why : err_text(status));
    } else if (!g->over) {
        const struct iovec iov = {g->request, strlen(g->request)};
        g->write.cb = on_written;
        env_stream_write(stream, &g->write, &iov, 1);
    }
}

static const struct env_stream_ops ops = {.connected = on_connected,
                                          .alloc = on_alloc,
                                          .read = on_read,
                                          .closed = on_closed};

static void send_request(struct https_get *g)
{
    char address[LIMIT_ADDRESS];
    const char *path, *host = g->url + scheme_size(g->url);
    bool read = https_url_read(g->url, address, sizeof address, &path);
    ASSERT(read);
    bool authorize = g->authorization != NULL && g->n_redirects == 0;
    const char *secret = authorize ? g->authorization : "";
    size_t target = strcspn(path, "#");
    const char *form = g->form != NULL ? g->form : "";
    char content[100] = "";
    if (g->form != NULL) {
        snprintf(content, sizeof content,
                 "Content-Type: application/x-www-form-urlencoded\r\n"
                 "Content-Length: %zu\r\n",
                 strlen(form));
    }
    size_t room = strlen(g->url) + strlen(secret) + strlen(form) + 300;
    uint64_t now = env_now_ms(g->env);
    g->over = false;
    g->size = 0;
    g->request = mem_alloc(room);
    snprintf(g->request, room,
             "%s %s%.*s HTTP/1.1\r\nHost: %.*s%s%s\r\n"
             "Accept: application/json, application/jwk-set+json, */*;q=0.1\r\n"
             "User-Agent: flotilla\r\nConnection: close\r\n%s\r\n%s",
             g->form != NULL ? "POST" : "GET", path[0] == '/' ? "" : "/",
             (int)target, path, (int)(path - host), host,
             authorize ? "\r\nAuthorization: " : "", secret, content, form);
    env_timer_start(&g->deadline, g->ends_ms > now ? g->ends_ms - now : 0);
    g->stream = https_url_is_plain(g->url)
                    ? env_stream_connect(g->env, address, &ops, g)
                    : env_tls_connect(g->tls, address, g->context, &ops, g);
}

void https_get_begin(struct https_get *g, struct env_tls *tls,
                     struct tls_context *context, const char *url, size_t limit)
{
    *g = (struct https_get){.cb = g->cb,
                            .arg = g->arg,
                            .authorization = g->authorization,
                            .form = g->form,
                            .env = g->env,
                            .tls = tls,
                            .context = context,
                            .url = mem_strdup(url),
                            .ends_ms = env_now_ms(g->env) + LIMIT_HTTPS_MS};
    g->limit = limit + PIECE; /* allows for headers and chunk framing */
    env_timer_init(g->env, &g->deadline, on_deadline, g);
    send_request(g);
}

static const char *const systems[] = {"/etc/ssl/certs/ca-certificates.crt",
                                      "/etc/pki/tls/certs/ca-bundle.crt",
                                      "/etc/ssl/cert.pem"};

enum err https_system_trust_read(struct env *env, void **data, size_t *size)
{
    enum err e = ERR_NOT_FOUND;
    for (size_t i = 0; e != ERR_OK && i < sizeof systems / sizeof *systems;
         i++) {
        e = env_file_read_whole(env, systems[i], LIMIT_TLS_STORE, data, size);
    }
    return e;
}

enum err https_trust_read(struct env *env, const struct https_trust *trust,
                          struct tls_context **out, char *why, size_t why_size)
{
    const char *path = trust->path;
    void *data = NULL;
    size_t size = 0;
    enum err e =
        path[0] == '\0'
            ? https_system_trust_read(env, &data, &size)
            : env_file_read_whole(env, path, LIMIT_TLS_STORE, &data, &size);
    if (e != ERR_OK) {
        snprintf(why, why_size,
                 "Cannot verify the certificate of %s: the "
                 "truststore %.300s cannot be read (%s). Set %s.",
                 trust->server, path[0] == '\0' ? systems[0] : path,
                 err_text(e), trust->setting);
        return ERR_INVALID;
    }
    struct tls_options o = {
        .trust = {.name = path[0] == '\0' ? systems[0] : path,
                  .password =
                      trust->password[0] == '\0' ? NULL : trust->password,
                  .data = data,
                  .size = size},
        .client_auth = TLS_CLIENT_MUST,
        .v1_2 = true,
        .v1_3 = true,
        .ciphers = ""};
    e = tls_context_new(&o, out, why, why_size);
    mem_free(data);
    return e;
}
