#include "tools/client/registry/registry_client.h"

#include <stdarg.h>
#include <sys/param.h>

#include "auth/oauth/https_get.h"
#include "base/digest.h"
#include "base/env/http/http_client.h"
#include "base/mem.h"
#include "base/tls/tls_export.h"
#include "tools/cli/interrupt.h"
#include "tools/client/bearer.h"
#include "tools/client/command_config_stores.h"
#include "tools/client/loop.h"
#include "tools/client/properties.h"
#include "tools/client/registry/endpoints.h"
#include "tools/client/request.h"

#define URL_KEY "schema.registry.url"
#define USER_INFO_KEY "basic.auth.user.info"
#define SOURCE_KEY "basic.auth.credentials.source"
#define TRUSTSTORE_KEY "schema.registry.ssl.truststore.location"

#define RESPONSE_MAX ((size_t)256 << 20)
#define PAUSE_MS 200
/* After this time, the command prints what it is waiting for. */
#define SILENCE_MS 2000

struct registry_client {
    const struct cli *cli;
    struct arena arena;
    struct registry_endpoints endpoints;
    int current; /* the endpoint that responded last */
    int wait_ms; /* 0: --wait */
    bool built_in;
    /* Whether requests without other credentials carry the SASL login. Only the
     * built-in registry over TLS gets it before it asks for a login. */
    bool sends_login;
    struct http_client *http;
    struct tls_context *identity, *trust; /* created for the first https URL */
};

/* ---- opening ------------------------------------------------------------- */
static struct registry_client *client_of(const struct cli *cli)
{
    struct registry_client *r = mem_zalloc(sizeof *r);
    r->cli = cli;
    return r;
}

static const char *named_urls(const struct cli *cli)
{
    return cli_value(cli, "registry", client_property(cli, URL_KEY, NULL));
}

bool registry_is_named(const struct cli *cli)
{
    return named_urls(cli) != NULL;
}

struct registry_client *registry_open_at(const struct cli *settings,
                                         const char *urls)
{
    struct registry_client *r = client_of(settings);
    r->endpoints = endpoints_parse(settings, urls, &r->arena);
    return r;
}

struct registry_client *registry_discover(const struct cli *cli,
                                          struct registry_absence *absence)
{
    return registry_is_named(cli) ? registry_open_at(cli, named_urls(cli))
                                  : registry_discover_built_in(cli, absence);
}

struct registry_client *registry_discover_built_in(
    const struct cli *cli, struct registry_absence *absence)
{
    struct registry_client *r = client_of(cli);
    r->built_in = true;
    r->sends_login = client_uses_tls(cli);
    r->endpoints = endpoints_discover(cli, &r->arena, absence);
    if (r->endpoints.n == 0) {
        registry_close(r);
        return NULL;
    }
    return r;
}

struct registry_client *registry_open(const struct cli *cli, int *status)
{
    struct registry_absence absence;
    if (!registry_is_named(cli) && !client_meet(cli, status)) {
        return NULL;
    }
    struct registry_client *r = registry_discover(cli, &absence);
    *status =
        r != NULL ? EXIT_DONE : cli_fail(cli, EXIT_FAILED, "%s", absence.why);
    return r;
}

const char *registry_client_topic(const struct registry_client *r)
{
    return r->endpoints.topic;
}

void registry_limit_wait(struct registry_client *r, int ms)
{
    r->wait_ms = MIN(ms, client_patience_ms(r->cli));
}

void registry_close(struct registry_client *r)
{
    if (r == NULL) {
        return;
    }
    if (r->http != NULL) {
        http_client_free(r->http);
    }
    tls_context_free(r->identity);
    tls_context_free(r->trust);
    arena_free(&r->arena);
    mem_free(r);
}

/* ---- credentials --------------------------------------------------------- */
static const char *basic_header(struct arena *arena, const char *user_info)
{
    char *code = arena_alloc(arena, BASE64_SIZE(strlen(user_info)));
    base64_write(user_info, strlen(user_info), code);
    return arena_printf(arena, "Authorization: Basic %s", code);
}

static const char *bearer_header(struct arena *arena, const char *token)
{
    return arena_printf(arena, "Authorization: Bearer %.*s",
                        (int)strcspn(token, "\r\n"), token);
}

/* The header for the credentials that are meant for the registry, or NULL. */
static const char *own_credentials(const struct cli *cli,
                                   const struct registry_endpoint *to,
                                   struct arena *arena)
{
    const char *token = client_property(cli, "bearer.auth.token", "");
    const char *user_info =
        client_property(cli, "schema.registry." USER_INFO_KEY,
                        client_property(cli, USER_INFO_KEY, ""));
    return to->user_info != NULL  ? basic_header(arena, to->user_info)
           : user_info[0] != '\0' ? basic_header(arena, user_info)
           : token[0] != '\0'     ? bearer_header(arena, token)
                                  : NULL;
}

/* The header for the SASL login, or NULL. A login that brokers get over TLS is
 * never sent without TLS. */
static const char *sasl_credentials(const struct cli *cli,
                                    const struct registry_endpoint *to,
                                    struct arena *arena)
{
    const char *user = client_property(cli, "sasl.username", NULL);
    const char *password = client_property(cli, "sasl.password", NULL);
    if (!client_uses_sasl(cli) ||
        (client_uses_tls(cli) && https_url_is_plain(to->url))) {
        return NULL;
    }
    if (bearer_is_configured(cli)) {
        return bearer_header(arena, bearer_take(cli)->token);
    }
    return user != NULL && password != NULL
               ? basic_header(arena,
                              arena_printf(arena, "%s:%s", user, password))
               : NULL;
}

/* Returns NULL if the registry has no truststore of its own. */
static struct tls_context *read_truststore(const struct cli *cli)
{
    const struct tls_store store = {
        .name = client_property(cli, TRUSTSTORE_KEY, NULL),
        .password = client_property(
            cli, "schema.registry.ssl.truststore.password", NULL),
        .truststore = true};
    if (store.name == NULL) {
        return NULL;
    }
    const char *pem = command_config_store_as_pem(cli, store);
    return client_https_tls(cli, pem != NULL ? pem : store.name,
                            TRUSTSTORE_KEY);
}

static void set_tls(struct registry_client *r, struct http_exchange *x)
{
    if (r->identity == NULL) {
        r->identity = client_broker_tls(r->cli);
        r->trust = read_truststore(r->cli);
    }
    x->identity = tls_context_identity(r->identity);
    x->trust = tls_context_trust(r->trust != NULL ? r->trust : r->identity);
    x->any_host = r->trust == NULL && !client_checks_hosts(r->cli);
    x->any_certificate =
        r->trust == NULL && !client_checks_certificates(r->cli);
}

/* ---- one attempt --------------------------------------------------------- */
struct call {
    const char *method, *path, *body;
    struct arena *arena;
    struct registry_response *response;
    int64_t deadline_ms;
    bool untrusted; /* the last attempt failed on the server's certificate */
};

static const char *without_period(struct arena *arena, struct wire_str text)
{
    while (text.n > 0 && strchr(". \r\n", text.p[text.n - 1]) != NULL) {
        text.n--;
    }
    return client_text(arena, text);
}

static void read_response(const struct http_exchange *x, const char *url,
                          struct call *c)
{
    struct registry_response *out = c->response;
    const char *text = arena_copy(c->arena, x->body.data, x->body.size + 1);
    struct wire_str message = {0};
    int64_t code = 0;
    out->status = (int)x->status;
    if (!json_in_parse(text, x->body.size, &out->body, NULL)) {
        out->body = (struct json_in){0};
    } else if (out->status / 100 == 2) {
        return;
    }
    json_in_int(json_in_get(out->body, "error_code"), 1, INT32_MAX, &code);
    json_in_string(json_in_get(out->body, "message"), c->arena, &message);
    out->error = (int)code;
    out->why = message.n > 0
                   ? without_period(c->arena, message)
                   : arena_printf(c->arena,
                                  "%s returned HTTP status %d, and not a "
                                  "response of a schema registry",
                                  url, out->status);
}

static bool is_wanted(void *arg)
{
    (void)arg;
    return !interrupt_came();
}

static void exchange(struct registry_client *r, struct call *c,
                     const char *authorization)
{
    const char *url = r->endpoints.items[r->current].url;
    const char *const headers[] = {
        "Accept: application/vnd.schemaregistry.v1+json, application/json",
        "Content-Type: application/vnd.schemaregistry.v1+json", authorization,
        NULL};
    int64_t left_ms = MAX(c->deadline_ms - cli_now_ms(), 1);
    struct http_exchange x = {
        .method = c->method,
        .url = arena_printf(c->arena, "%s%s", url, c->path),
        .headers = headers,
        .form = c->body,
        .no_proxy = r->built_in,
        .timeout_ms = r->endpoints.n > 1
                          ? MIN(left_ms, client_attempt_ms(r->cli))
                          : left_ms,
        .limit = RESPONSE_MAX,
        .is_wanted = is_wanted};
    if (!https_url_is_plain(url)) {
        set_tls(r, &x);
    }
    *c->response = (struct registry_response){.resent = c->response->resent};
    if (http_client_send(r->http, &x)) {
        read_response(&x, url, c);
    } else {
        c->response->why = arena_printf(
            c->arena, "the schema registry at %s %s (%s)%s", url,
            x.untrusted ? "is not trusted" : "does not respond", x.error,
            x.untrusted   ? ". Set ssl.ca.location or " TRUSTSTORE_KEY
            : r->built_in ? ". If its address or use of TLS differs from the "
                            "broker's, set --registry"
                          : "");
    }
    c->untrusted = x.untrusted;
    buffer_free(&x.body);
}

/* A registry at a URL may belong to someone who must not learn the login. */
static bool may_get_login(const struct registry_client *r)
{
    return r->built_in ||
           strcmp(client_property(r->cli, SOURCE_KEY, ""), "SASL_INHERIT") == 0;
}

static void attempt(struct registry_client *r, struct call *c)
{
    const struct registry_endpoint *to = &r->endpoints.items[r->current];
    const char *header = own_credentials(r->cli, to, c->arena);
    if (header == NULL && r->sends_login) {
        header = sasl_credentials(r->cli, to, c->arena);
    }
    exchange(r, c, header);
    if (c->response->status == 401 && header == NULL && may_get_login(r) &&
        (header = sasl_credentials(r->cli, to, c->arena)) != NULL) {
        r->sends_login = true;
        exchange(r, c, header);
    }
}

/* ---- retries ------------------------------------------------------------- */
static bool is_temporary(const struct registry_response *response)
{
    return response->status == 0 || response->status == 408 ||
           response->status == 429 || response->status >= 500;
}

/* Tries each endpoint once. Returns whether another round may succeed. */
static bool try_endpoints(struct registry_client *r, struct call *c)
{
    bool retry = false;
    for (int i = 0; i < r->endpoints.n; i++) {
        attempt(r, c);
        if (!is_temporary(c->response)) {
            return false;
        }
        c->response->resent = true;
        retry |= !c->untrusted;
        r->current = (r->current + 1) % r->endpoints.n;
        if (interrupt_came() || cli_now_ms() >= c->deadline_ms) {
            return false;
        }
    }
    return retry && cli_now_ms() + 2 * PAUSE_MS < c->deadline_ms;
}

bool registry_request(struct registry_client *r, const char *method,
                      const char *path, const char *body, struct arena *arena,
                      struct registry_response *response)
{
    const int64_t start_ms = cli_now_ms();
    struct call c = {
        .method = method,
        .path = path,
        .body = body,
        .arena = arena,
        .response = response,
        .deadline_ms =
            start_ms +
            (r->wait_ms > 0 ? r->wait_ms : client_patience_ms(r->cli))};
    *response = (struct registry_response){0};
    if (r->http == NULL && (r->http = http_client_new(NULL)) == NULL) {
        response->why = "libcurl is not installed";
        return false;
    }
    for (bool reported = false; try_endpoints(r, &c);) {
        if (!reported && cli_now_ms() - start_ms >= SILENCE_MS) {
            reported = true;
            cli_fail(r->cli, EXIT_DONE, "Retrying for %d s more (--wait): %s.",
                     (int)((c.deadline_ms - cli_now_ms() + 500) / 1000),
                     response->why);
        }
        loop_sleep(PAUSE_MS);
    }
    return response->why == NULL;
}

int registry_report(const struct cli *cli,
                    const struct registry_response *response,
                    const char *failed, ...)
{
    char what[1024], code[32] = "";
    va_list arguments;
    va_start(arguments, failed);
    vsnprintf(what, sizeof what, failed, arguments);
    va_end(arguments);
    if (response->error != 0) {
        snprintf(code, sizeof code, " (error %d)", response->error);
    }
    int status = response->error / 100 == 404 ? EXIT_NOT_FOUND
                 : response->error == 50002   ? EXIT_TIMED_OUT
                                              : EXIT_FAILED;
    return cli_fail(
        cli, status, "%s: %s%s.%s", what, response->why, code,
        response->status == 401
            ? " Set " USER_INFO_KEY "=USER:PASSWORD, or " SOURCE_KEY
              "=SASL_INHERIT for your SASL login (-X or --command-config)."
            : "");
}

const char *registry_subject_path(struct arena *arena, struct wire_str subject)
{
    /* A URL's "." and ".." are not names. */
    const char *name = wire_str_is(subject, ".") ? "%2E"
                       : wire_str_is(subject, "..")
                           ? "%2E%2E"
                           : https_url_escape(arena, subject);
    return arena_printf(arena, "/subjects/%s", name);
}
