/* The http.* configuration keys, checked and resolved. Pure.
 *
 * Invariant: unless http.security.listener says otherwise, HTTP requires
 * authentication if any Kafka listener of the broker does. */
#ifndef HTTP_CALL_SETTINGS_H
#define HTTP_CALL_SETTINGS_H

#include "config/listeners.h"

/* The REST API's settings. The strings live as long as the configuration. */
struct rest_settings {
    const char *address;
    char host[LIMIT_ADDRESS];
    int32_t port;
    bool required; /* startup fails if the port cannot be opened */
    struct config_listeners listeners;
    /* The Kafka listener whose TLS and SASL settings apply. */
    struct config_listener security;
    bool authenticates;
    const char *allowed_hosts, *allowed_origins;
    size_t body_max;
    size_t bodies_max, responses_max; /* per shard; see LIMIT_REST_MEMORY */
    int connections_max;
};

/* Returns false if the HTTP listener is disabled (`why` is empty) or
 * misconfigured (`why` has the reason). */
bool rest_settings_read(const struct broker_config *c,
                        struct rest_settings *out, char *why, size_t why_size);
/* Writes a warning to `why` if the HTTP listener is misconfigured or
 * exposed. */
bool rest_settings_warning(const struct broker_config *c, char *why,
                           size_t why_size);

#endif
