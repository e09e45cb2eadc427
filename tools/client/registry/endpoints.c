#include "tools/client/registry/endpoints.h"

#include <sys/param.h>

#include "auth/oauth/https_get.h"
#include "config/listeners.h"
#include "http/server/request.h"
#include "schema/describe_configs.h"
#include "tools/client/address.h"
#include "tools/client/metadata.h"
#include "tools/client/properties.h"

#define LISTENER_KEY "schema.registry.listener"
#define TOPIC_KEY "schema.registry.topic"
#define BROKER_RESOURCE 4
/* How long a hung broker may delay a command that another broker can serve. */
#define FIRST_ROUND_MS 2000

/* ---- the user's list ----------------------------------------------------- */
/* Moves the credentials of "scheme://USER:PASSWORD@host" to `user_info`. */
static bool split_user_info(char *url, struct arena *arena,
                            const char **user_info)
{
    char *scheme_end = strstr(url, "://");
    char *host = scheme_end != NULL ? scheme_end + 3 : url;
    const char *at = memrchr(host, '@', strcspn(host, "/"));
    if (at == NULL) {
        return true;
    }
    struct http_text text = {host, (size_t)(at - host)};
    char *decoded = arena_alloc(arena, text.n + 1);
    bool valid = http_text_decode(text, false, decoded);
    memmove(host, at + 1, strlen(at));
    *user_info = decoded;
    return valid;
}

static bool parse_url(char *url, struct arena *arena,
                      struct registry_endpoint *out)
{
    char address[LIMIT_ADDRESS];
    const char *path;
    if (!split_user_info(url, arena, &out->user_info)) {
        return false;
    }
    for (size_t n = strlen(url); n > 0 && url[n - 1] == '/'; n--) {
        url[n - 1] = '\0';
    }
    out->url = url;
    return https_url_read(url, address, sizeof address, &path) &&
           strpbrk(path, "?#@") == NULL;
}

struct registry_endpoints endpoints_parse(const struct cli *cli,
                                          const char *list, struct arena *arena)
{
    struct registry_endpoints out = {
        .items = arena_array(arena, strlen(list) / 2 + 1, sizeof *out.items)};
    bool valid = true;
    for (char *rest = arena_strdup(arena, list); valid && rest != NULL;) {
        char *url = strsep(&rest, ", \t");
        valid = url[0] == '\0' || parse_url(url, arena, &out.items[out.n++]);
    }
    if (!valid || out.n == 0) {
        /* The URL is not quoted, because it may contain a password. */
        cli_usage(cli,
                  "Invalid schema registry URL: expected "
                  "http[s]://[USER:PASSWORD@]HOST[:PORT][/PATH], with special "
                  "characters in the password percent-encoded.");
    }
    return out;
}

/* ---- the brokers --------------------------------------------------------- */
/* One broker's DescribeConfigs request. */
struct inquiry {
    char address[ADDRESS_TEXT_SIZE], id[16];
    struct wire_str keys[2];
    struct describe_configs_request_resource resource;
    struct describe_configs_request request;
    struct client_pending *pending;
};

struct discovery {
    const struct cli *cli;
    struct arena *arena;
    struct registry_endpoints found;
    bool disabled; /* a broker has no listener */
    bool denied;
};

static void inquire(const struct cli *cli,
                    const struct metadata_response_broker *broker,
                    int timeout_ms, struct inquiry *q)
{
    address_write_wire(broker->host, broker->port, q->address);
    snprintf(q->id, sizeof q->id, "%d", (int)broker->node_id);
    q->keys[0] = WIRE_STR(LISTENER_KEY);
    q->keys[1] = WIRE_STR(TOPIC_KEY);
    q->resource = (struct describe_configs_request_resource){
        BROKER_RESOURCE, wire_str_of(q->id), q->keys, 2};
    q->request = (struct describe_configs_request){.resources = &q->resource,
                                                   .n_resources = 1};
    const struct client_request call = {.cli = cli,
                                        .address = q->address,
                                        .timeout_ms = timeout_ms,
                                        .api = API_DESCRIBE_CONFIGS,
                                        .version = 1};
    q->pending = client_request_begin(&call, &q->request);
}

static const char *value_of(
    struct discovery *d, const struct describe_configs_response_result *result,
    const char *key)
{
    for (int i = 0; i < result->n_configs; i++) {
        if (wire_str_is(result->configs[i].name, key)) {
            return client_text(d->arena, result->configs[i].value);
        }
    }
    return "";
}

/* The listener's own host is often a wildcard, so the URL has the host that the
 * broker advertises. */
static void take_listener(struct discovery *d, struct wire_str advertised,
                          const struct describe_configs_response_result *result)
{
    char host[LIMIT_ADDRESS], address[ADDRESS_TEXT_SIZE];
    int32_t port;
    if (result->error_code != KAFKA_NONE) {
        d->denied |= result->error_code == KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    } else if (!config_address_split(value_of(d, result, LISTENER_KEY), host,
                                     sizeof host, &port)) {
        d->disabled = true;
    } else {
        d->found.topic = value_of(d, result, TOPIC_KEY);
        address_write_wire(advertised, port, address);
        d->found.items[d->found.n++].url =
            arena_printf(d->arena, "%s://%s",
                         client_uses_tls(d->cli) ? "https" : "http", address);
    }
}

static void ask_brokers(struct discovery *d,
                        const struct metadata_response *cluster, int timeout_ms)
{
    size_t n = (size_t)cluster->n_brokers;
    struct inquiry *inquiries = arena_array(d->arena, n, sizeof *inquiries);
    d->found.items = arena_array(d->arena, n, sizeof *d->found.items);
    for (size_t i = 0; i < n; i++) {
        inquire(d->cli, &cluster->brokers[i], timeout_ms, &inquiries[i]);
    }
    for (size_t i = 0; i < n; i++) {
        struct describe_configs_response response;
        if (client_request_end(inquiries[i].pending, d->arena, &response) &&
            response.n_results == 1) {
            take_listener(d, cluster->brokers[i].host, response.results);
        }
    }
}

static void explain(const struct discovery *d, struct registry_absence *absence)
{
    absence->disabled = d->disabled;
    snprintf(absence->why, sizeof absence->why,
             "%s Name a registry with --registry URL or schema.registry.url.",
             d->disabled ? "The brokers serve no schema registry, because "
                           "they have no " LISTENER_KEY "."
             : d->denied ? "Finding the cluster's schema registry requires "
                           "`describe-configs` on the cluster."
                         : "No broker reported the address of its schema "
                           "registry in time.");
}

struct registry_endpoints endpoints_discover(const struct cli *cli,
                                             struct arena *arena,
                                             struct registry_absence *absence)
{
    const int patience_ms = client_patience_ms(cli);
    const int rounds_ms[] = {MIN(FIRST_ROUND_MS, patience_ms), patience_ms};
    const struct client_request any = {
        .cli = cli, .timeout_ms = patience_ms, .patient = true};
    struct discovery d = {.cli = cli, .arena = arena};
    struct metadata_response cluster;
    bool done = client_brokers(any, false, arena, &cluster) == NULL;
    for (int i = 0; i < 2 && !done; i++) {
        ask_brokers(&d, &cluster, rounds_ms[i]);
        done = d.found.n > 0 || d.disabled || d.denied;
    }
    if (d.found.n == 0) {
        explain(&d, absence);
    }
    return d.found;
}
