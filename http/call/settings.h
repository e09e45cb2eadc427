/* The http.* configuration keys, checked and resolved. Pure.
 *
 * Invariant: unless http.security.listener says otherwise, HTTP requires
 * authentication if any Kafka listener of the broker does. */
#ifndef HTTP_CALL_SETTINGS_H
#define HTTP_CALL_SETTINGS_H

#include "config/listeners.h"

enum rest_endpoint_id { REST_API, REST_REGISTRY, REST_ENDPOINTS };

/* An address on which the broker serves HTTP. */
struct rest_endpoint {
    const char *key;     /* its configuration key */
    const char *name;    /* such as "REST API" */
    const char *address; /* empty if it is off */
    char host[LIMIT_ADDRESS];
    int32_t port;
};

/* The settings that the endpoints share. The strings live as long as the
 * configuration. */
struct rest_settings {
    struct rest_endpoint endpoints[REST_ENDPOINTS];
    bool required; /* startup fails if a port cannot be opened */
    struct config_listeners listeners;
    /* The Kafka listener whose TLS and SASL settings apply. */
    struct config_listener security;
    bool authenticates;
    const char *allowed_hosts, *allowed_origins;
    const char *console_url, *session_secret; /* "": not set */
    size_t body_max;
    size_t bodies_max, responses_max; /* per shard; see LIMIT_REST_MEMORY */
    int connections_max;
};

static inline bool rest_settings_has_registry(const struct rest_settings *s)
{
    return s->endpoints[REST_REGISTRY].address[0] != '\0';
}

/* Returns false if no endpoint is on. `why` is empty unless an endpoint is off
 * because it is misconfigured. */
bool rest_settings_read(const struct broker_config *c,
                        struct rest_settings *out, char *why, size_t why_size);
/* Writes a warning to `why` if an endpoint is misconfigured or exposed. */
bool rest_settings_warning(const struct broker_config *c, char *why,
                           size_t why_size);

#endif
