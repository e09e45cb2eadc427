#include "monitoring/admin_port.h"

#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "base/limits.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "broker/broker.h"
#include "monitoring/impl.h"
#include "monitoring/limits.h"

static const struct route {
    const char *path;
    void (*serve)(struct admin_port *a, struct http_exchange *exchange,
                  const struct http_request *request);
} routes[] = {
    {"/metrics", serve_metrics},
    {"/metrics/kafka_exporter", serve_exporter},
    {"/livez", serve_livez},
    {"/readyz", serve_readyz},
    {"/healthz", serve_healthz},
    {"/v1/status/ready", serve_readyz}, /* for Redpanda's probes */
};
#define N_ROUTES (sizeof routes / sizeof routes[0])

static void serve_not_found(struct http_exchange *exchange)
{
    struct buffer body = {0};
    text_add(&body, "Not found. Available paths:\n");
    for (size_t i = 0; i < N_ROUTES; i++) {
        text_add(&body, "  %s\n", routes[i].path);
    }
    http_response(exchange, HTTP_NOT_FOUND, NULL, &body);
}

static void handle(void *arg, struct http_exchange *exchange,
                   const struct http_request *request)
{
    /* HAProxy's default health check is "OPTIONS /". Treat that request as
     * /readyz, so that the check fails until the broker is ready. */
    if (request->options && (http_text_is(request->path, "/") ||
                             http_text_is(request->path, "*"))) {
        serve_readyz(arg, exchange, request);
        return;
    }
    for (size_t i = 0; i < N_ROUTES; i++) {
        if (http_text_is(request->path, routes[i].path)) {
            routes[i].serve(arg, exchange, request);
            return;
        }
    }
    serve_not_found(exchange);
}

static void reject(void *arg, struct http_exchange *exchange,
                   const struct http_request *request)
{
    struct buffer body = {0};
    (void)arg;
    text_add(&body,
             "This port supports only GET, HEAD and OPTIONS requests.\n");
    http_response(exchange, request->status, NULL, &body);
}

struct http_server *admin_port_server_new(struct env *env, http_handler handler,
                                          void *arg)
{
    struct http_server_options options = {
        .dialect = HTTP_PROBES,
        .head_max = LIMIT_HTTP_HEAD,
        .connections_max = LIMIT_HTTP_CONNECTIONS,
        .handle = handler,
        .reject = reject,
        .arg = arg};
    return http_server_new(env, &options);
}

static void listen_at(struct admin_port *a, const char *address,
                      const char *what, const char *key)
{
    enum err e = http_server_listen(a->http, address);
    if (e == ERR_OK) {
        log_info("admin", "listening address=%s",
                 LOG_VALUE(http_server_address(a->http)));
    } else {
        log_warn("admin", "%s will not be available: cannot listen on %s: %s%s",
                 what, address, broker_listen_why(e), key);
    }
}

struct admin_port *admin_port_new(const struct admin_port_options *options)
{
    struct admin_port *a = mem_zalloc(sizeof *a);
    char local[LIMIT_PATH + 8];
    a->options = *options;
    a->env = options->env;
    a->http = admin_port_server_new(a->env, handle, a);
    a->started_ms = env_wall_ms(a->env);
    a->loops = loops_new(a);
    a->gathering = gathering_new(a, false);
    a->cluster_gathering = gathering_new(a, true);
    snprintf(local, sizeof local, "unix:%s", options->socket);
    listen_at(a, local, "`flotilla cluster health --local`", "");
    if (options->address[0] != '\0') {
        listen_at(a, options->address, "HTTP metrics and health checks",
                  "; to use another address, change `admin.listener`");
    }
    /* Do not keep these strings, which the caller owns. */
    a->options.address = a->options.socket = NULL;
    return a;
}

void admin_port_serving(struct admin_port *a)
{
    atomic_store(&a->serving, true);
}

void admin_port_free(struct admin_port *a)
{
    if (a != NULL) {
        waiters_free(a);
        loops_free(a->loops);
        gathering_free(a->gathering);
        gathering_free(a->cluster_gathering);
        http_server_free(a->http);
        mem_free(a);
    }
}
