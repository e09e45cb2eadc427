#include "http/call/settings.h"

#include <stdio.h>
#include <string.h>

#include "auth/settings/security.h"
#include "broker/memory.h"
#include "http/limits.h"
#include "net/api/rest/instance_copies.h"
#include "partition/limits.h"

_Static_assert(LIMIT_REST_MEMORY + LIMIT_BATCH_PLAIN +
                       (size_t)100 * LIMIT_REST_SEQUENCES +
                       LIMIT_INSTANCE_BYTES <=
                   MEMORY_HTTP + MEMORY_HTTP_SHARD + MEMORY_HTTP_INSTANCES,
               "the broker's memory bound must cover the HTTP limits");

static const char *text_of(const struct broker_config *c, const char *key)
{
    const char *value = broker_config_get(c, key);
    return value != NULL ? value : "";
}

/* Returns whether the endpoint is on. */
static bool read_endpoint(const struct broker_config *c,
                          struct rest_endpoint *e, char *why, size_t why_size)
{
    e->address = text_of(c, e->key);
    if (e->address[0] != '\0' &&
        !config_address_split(e->address, e->host, sizeof e->host, &e->port)) {
        snprintf(
            why, why_size,
            "The %s is disabled, because %s=%.120s cannot be parsed: expected "
            "HOST:PORT.",
            e->name, e->key, e->address);
        e->address = "";
    }
    return e->address[0] != '\0';
}

bool rest_settings_read(const struct broker_config *c,
                        struct rest_settings *out, char *why, size_t why_size)
{
    const char *name = text_of(c, "http.security.listener");
    *out = (struct rest_settings){
        .endpoints = {[REST_API] = {.key = "http.listener", .name = "REST API"},
                      [REST_REGISTRY] = {.key = "schema.registry.listener",
                                         .name = "schema registry"}},
        .required = broker_config_bool(c, "http.listener.required"),
        .allowed_hosts = text_of(c, "http.allowed.hosts"),
        .allowed_origins = text_of(c, "http.allowed.origins"),
        .console_url = text_of(c, "console.url"),
        .session_secret = text_of(c, "http.session.secret"),
        .body_max = (size_t)broker_config_int(c, "http.request.max.bytes"),
        .bodies_max = memory_http_bodies_max(c),
        .responses_max = memory_http_max(c),
        .connections_max = (int)broker_config_int(c, "http.max.connections")};
    why[0] = '\0';
    bool on = false;
    for (int i = 0; i < REST_ENDPOINTS; i++) {
        on |= read_endpoint(c, &out->endpoints[i], why, why_size);
    }
    if (!on ||
        config_listeners_read(c, &out->listeners, why, why_size) != ERR_OK ||
        out->listeners.n == 0) {
        /* A dedicated controller has no client listeners, and so no REST
         * API. */
        return false;
    }
    const struct config_listener *l = config_http_listener(c, &out->listeners);
    if (l == NULL) {
        snprintf(
            why, why_size,
            "The REST API is disabled, because http.security.listener=%.120s "
            "is not the name of a client listener in `listeners`.",
            name);
        return false;
    }
    out->security = *l;
    out->authenticates = config_listener_authenticates(c, l);
    return true;
}

bool rest_settings_warning(const struct broker_config *c, char *why,
                           size_t why_size)
{
    struct rest_settings s;
    if (!rest_settings_read(c, &s, why, why_size) || why[0] != '\0' ||
        (s.authenticates && s.security.tls)) {
        return why[0] != '\0';
    }
    for (int i = 0; i < REST_ENDPOINTS; i++) {
        const struct rest_endpoint *e = &s.endpoints[i];
        if (e->address[0] != '\0' && !config_is_loopback(e->host)) {
            snprintf(why, why_size,
                     "%s accepts %s on port %d without %s, like listener "
                     "%s: keep it in a closed network, or name a SASL_SSL "
                     "listener in "
                     "http.security.listener.",
                     e->key,
                     s.authenticates ? "passwords and tokens" : "any client",
                     (int)e->port, s.authenticates ? "TLS" : "authentication",
                     s.security.name);
            return true;
        }
    }
    return false;
}
