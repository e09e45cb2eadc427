/* What guards a broker, as its configuration has it. */
#ifndef AUTH_SETTINGS_SECURITY_H
#define AUTH_SETTINGS_SECURITY_H

#include "config/keys.h"
#include "config/listener_keys.h"

/* A store of certificates as it is configured: a file, or its text. */
struct config_store {
    const char *type;     /* "PEM", "PKCS12", "JKS" */
    const char *location; /* NULL: none; then */
    const char *text;     /* PEM, or NULL: none at all, */
    const char *key;      /* and the private key with it, or NULL */
    const char *password; /* NULL: none */
};
struct config_listener;
/* TLS of one listener; it lives as long as the configuration. */
struct config_tls {
    struct config_store keys, trust;
    const char *key_password;
    const char *client_auth; /* "none", "requested", "required" */
    const char *protocols;   /* "TLSv1.2,TLSv1.3" */
    const char *ciphers;
    const char *principals;             /* rules (auth/principal/principal.h) */
    bool server_certificates, any_host; /* of peers, as in base/tls/tls.h */
};
void config_tls_read(const struct broker_config *c,
                     const struct config_listener *listener,
                     struct config_tls *out);

/* TLS between brokers. */
enum config_peer_tls { PEER_TLS_OFF, PEER_TLS_ACCEPT, PEER_TLS_REQUIRED };
enum config_peer_tls config_peer_tls(const struct broker_config *c);
void config_peer_tls_read(const struct broker_config *c,
                          struct config_tls *out);

/* SASL of one listener. */
struct config_sasl {
    const char *mechanisms; /* "PLAIN,SCRAM-SHA-256" */
    const char *plain_jaas; /* NULL: none */
    int64_t again_ms;       /* who logged in must do so again; 0: need not */
};
/* What its tokens must have (sasl.oauthbearer...); NULL: anything is fine. */
struct config_tokens {
    const char *keys_url;
    const char *audiences, *issuer;
    const char *user_claim, *scope_claim;
    int64_t skew_ms, refresh_ms;
    const char *jaas; /* with ssl.truststore.location, as Kafka has it; NULL */
};
void config_tokens_read(const struct broker_config *c, const char *listener,
                        struct config_tokens *out);
/* The file that a "file:" URL names; NULL: it is another URL. */
const char *config_url_file(const char *url);
/* What Kerberos is told of it. */
struct config_kerberos {
    char keytab[1024];    /* "": the system's */
    char principal[1024]; /* "": any of */
    char service[256];    /* "kafka" */
    const char *rules;    /* auth/principal/kerberos_names.h */
};
/* False: its line of JAAS is none of Kerberos. */
bool config_kerberos_read(const struct broker_config *c, const char *listener,
                          struct config_kerberos *out);
/* Whether the start-up checks accept `line` as the value of `key`, which is one
 * of the MECHANISM.sasl.jaas.config keys. */
bool config_jaas_is_usable(const char *key, const char *line);
void config_sasl_read(const struct broker_config *c, const char *listener,
                      struct config_sasl *out);
bool config_sasl_enables(const struct config_sasl *sasl, const char *mechanism);

/* Nobody shall believe in a lock that is not there. ERR_INVALID with a
 * sentence: a key asks for what there is not, or a listener lacks what it
 * needs. */
MUST_USE enum err config_security_check(const struct broker_config *c,
                                        char *why, size_t why_size);

#endif
