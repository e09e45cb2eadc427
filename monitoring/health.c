/* /readyz and /healthz query shard 0 (broker/health.h). Concurrent requests
 * share the result. */
#include "monitoring/impl.h"

/* Respond before a health probe's one-second timeout expires. */
#define RESPONSE_TIMEOUT_MS 900

enum kind { READY, HEALTHY };

/* Whether check `id` affects the status of /readyz (READY) or /healthz
 * (HEALTHY). Readiness is a gate at startup, so another broker's failure never
 * makes this broker unready. Healthy means that the broker is serving. */
static bool decides(int kind, enum health_check_id id)
{
    return kind == READY ? health_decides_readiness(id)
                         : id == HEALTH_STARTED || id == HEALTH_REGISTERED ||
                               id == HEALTH_IN_SERVICE;
}

static void respond_with_health(struct waiter *w, bool in_time)
{
    const struct health *h = &w->admin->health.health;
    const char *name = w->kind == READY ? "readyz" : "healthz";
    struct buffer body = {0};
    bool ok = in_time;
    if (!in_time) {
        text_add(&body,
                 "[-]loop failed: the broker's event loop is not responding; "
                 "it may be recovering its write-ahead log\n");
    }
    for (int i = 0; in_time && i < HEALTH_CHECKS; i++) {
        const struct health_check *c = &h->checks[i];
        bool counts = decides(w->kind, (enum health_check_id)i);
        ok = ok && (c->ok || !counts);
        if (c->ok && i > HEALTH_IN_SYNC) {
            continue; /* these checks are listed only on failure */
        }
        if (c->ok) {
            text_add(&body, "[+]%s ok\n", c->name);
        } else {
            text_add(&body, "[%c]%s %s: %s\n", counts ? '-' : '!', c->name,
                     counts ? "failed" : "not yet", c->why);
        }
    }
    if (ok && !w->verbose) {
        buffer_clear(&body);
        text_add(&body, "ok\n");
    } else {
        text_add(&body, "%s check %s\n", name, ok ? "passed" : "failed");
    }
    http_response(w->exchange, ok ? HTTP_OK : HTTP_UNAVAILABLE, NULL, &body);
    waiter_end(w);
}

static void health_received(struct env_post *post)
{
    struct admin_port *a = post->arg;
    a->health.asking = false;
    waiters_respond(a, respond_with_health);
}

/* Runs on shard 0's thread. */
static void query_health(struct env_post *post)
{
    struct admin_port *a = post->arg;
    broker_health(a->options.broker, &a->health.health);
    a->health.post = (struct env_post){.cb = health_received, .arg = a};
    env_post(a->env, &a->health.post);
}

static void serve_probe(struct admin_port *a, struct http_exchange *exchange,
                        const struct http_request *request, enum kind kind)
{
    struct waiter *w =
        waiter_new(a, exchange, RESPONSE_TIMEOUT_MS, respond_with_health);
    w->kind = (int)kind;
    w->verbose = http_request_has_parameter(request, "verbose");
    if (!a->health.asking) {
        a->health.asking = true;
        a->health.post = (struct env_post){.cb = query_health, .arg = a};
        env_post(a->options.shards[0], &a->health.post);
    }
}

void serve_readyz(struct admin_port *a, struct http_exchange *exchange,
                  const struct http_request *request)
{
    serve_probe(a, exchange, request, READY);
}

void serve_healthz(struct admin_port *a, struct http_exchange *exchange,
                   const struct http_request *request)
{
    serve_probe(a, exchange, request, HEALTHY);
}
