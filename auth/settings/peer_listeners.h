/* Kafka's inter-broker and controller listeners. Their protocols, stores and
 * credentials protect the connections on peer.listener. */
#ifndef AUTH_SETTINGS_PEER_LISTENERS_H
#define AUTH_SETTINGS_PEER_LISTENERS_H

#include "config/listeners.h"

#define CONFIG_CREDENTIAL_MAX 1024

struct peer_listener {
    char name[CONFIG_LISTENER_NAME_MAX];
    bool tls, sasl;
    const char *mechanism_key; /* the config key for the SASL mechanism */
};

/* Returns the inter-broker listener. A dedicated controller has no such
 * listener, and gets a result without TLS or SASL. */
struct peer_listener config_inter_broker_listener(
    const struct broker_config *c);
/* The first of controller.listener.names that has TLS or SASL. */
struct peer_listener config_controller_listener(const struct broker_config *c);
/* Finds the inter-broker or controller listener whose keystore and truststore
 * peer connections use. Returns false if peer.tls is set, or neither listener
 * has TLS. */
bool config_peer_tls_listener(const struct broker_config *c,
                              struct peer_listener *out);

/* Writes "user\0password\0" from the JAAS line of the listener's mechanism.
 * Returns the size, or 0 if the mechanism is unsupported or has no
 * credentials. */
size_t config_peer_credentials(const struct broker_config *c,
                               const struct peer_listener *l,
                               char out[2 * CONFIG_CREDENTIAL_MAX]);
/* Whether host name verification is disabled for peer connections. */
bool config_peers_skip_host_check(const struct broker_config *c);
/* Whether Kafka would authorize brokers by their certificates' principals. */
bool config_peers_need_principal(const struct broker_config *c);
/* Whether the principal of a peer's certificate is in super.users. */
bool config_peer_is_super_user(const struct broker_config *c,
                               const char *subject);

/* Returns ERR_INVALID with a message if peer connections cannot have all the
 * protection that the inter-broker and controller listeners require. */
MUST_USE enum err config_peer_listeners_check(const struct broker_config *c,
                                              char *why, size_t why_size);

#endif
