/* Reads and validates a broker's security settings. */
#ifndef AUTH_SETTINGS_SECURITY_H
#define AUTH_SETTINGS_SECURITY_H

#include "config/keys.h"
#include "config/listener_keys.h"

/* A configured keystore or truststore: a file, or inline text. */
struct config_store {
    const char *type;     /* "PEM", "PKCS12", "JKS" */
    const char *location; /* the file; NULL: use `text` */
    const char *text;     /* inline PEM, or NULL */
    const char *key;      /* the private key for `text`, or NULL */
    const char *password; /* NULL: none */
};
struct config_listener;
/* One listener's TLS settings. The strings live as long as the
 * configuration. */
struct config_tls {
    struct config_store keys, trust;
    const char *key_password;
    const char *client_auth; /* "none", "requested", "required" */
    const char *protocols;   /* "TLSv1.2,TLSv1.3" */
    const char *ciphers;
    /* Rules that map certificates to users (auth/principal/principal.h). */
    const char *principals;
    /* For peer connections; see struct tls_options in base/tls/tls.h. */
    bool server_certificates, any_host;
};
void config_tls_read(const struct broker_config *c,
                     const struct config_listener *listener,
                     struct config_tls *out);

/* Whether the listener requires SASL or a client certificate. */
bool config_listener_authenticates(const struct broker_config *c,
                                   const struct config_listener *l);
/* The listener whose security settings apply to HTTP: the one that
 * http.security.listener names, or else the first with the strictest security.
 * NULL if there is none. */
struct config_listeners;
const struct config_listener *config_http_listener(
    const struct broker_config *c, const struct config_listeners *all);

/* TLS between brokers. */
enum config_peer_tls { PEER_TLS_OFF, PEER_TLS_ACCEPT, PEER_TLS_REQUIRED };
enum config_peer_tls config_peer_tls(const struct broker_config *c);
void config_peer_tls_read(const struct broker_config *c,
                          struct config_tls *out);

/* One listener's SASL settings. */
struct config_sasl {
    const char *mechanisms; /* "PLAIN,SCRAM-SHA-256" */
    const char *plain_jaas; /* NULL: none */
    int64_t again_ms;       /* connections.max.reauth.ms; 0: no limit */
};
/* A listener's sasl.oauthbearer.* settings. A string is NULL if it is not
 * set. */
struct config_tokens {
    const char *keys_url;
    const char *audiences, *issuer;
    const char *user_claim, *scope_claim, *groups_claim;
    int64_t skew_ms, refresh_ms;
    const char *jaas; /* may set ssl.truststore.location, as in Kafka */
};
void config_tokens_read(const struct broker_config *c, const char *listener,
                        struct config_tokens *out);
/* The path of a "file:" URL, or NULL for any other URL. */
const char *config_url_file(const char *url);
/* A listener's Kerberos settings. */
struct config_kerberos {
    char keytab[1024];    /* "": the system's keytab */
    char principal[1024]; /* "": any principal of `service` */
    char service[256];    /* the service name, such as "kafka" */
    /* Rules that map principals to users (auth/principal/kerberos_names.h). */
    const char *rules;
};
/* Returns false if the listener's JAAS line is not a valid Kerberos login
 * configuration. */
bool config_kerberos_read(const struct broker_config *c, const char *listener,
                          struct config_kerberos *out);
/* Whether the start-up checks accept `line` as the value of `key`, which is one
 * of the MECHANISM.sasl.jaas.config keys. */
bool config_jaas_is_usable(const char *key, const char *line);
void config_sasl_read(const struct broker_config *c, const char *listener,
                      struct config_sasl *out);
bool config_sasl_enables(const struct config_sasl *sasl, const char *mechanism);

/* Ensures that no security setting is silently ignored. Returns ERR_INVALID
 * with a message if a key requests an unsupported feature, or a listener lacks
 * a setting that it needs. */
MUST_USE enum err config_security_check(const struct broker_config *c,
                                        char *why, size_t why_size);

#endif
