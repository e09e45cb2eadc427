/* How to reach and log in to a cluster, parsed from Kafka's client
 * properties. Certificates and keys are PEM text: a link never names a file
 * on a broker. No message from here contains a secret. Settings do not
 * change after parsing, so workers may read them. */
#ifndef CLIENT_SETTINGS_H
#define CLIENT_SETTINGS_H

#include "auth/oauth/token_request.h"
#include "base/arena.h"
#include "base/tls/tls.h"

struct env;

enum kafka_mechanism {
    KAFKA_NO_SASL,
    KAFKA_PLAIN,
    KAFKA_SCRAM_SHA_256,
    KAFKA_SCRAM_SHA_512,
    KAFKA_OAUTHBEARER,
    KAFKA_GSSAPI,
};

struct kafka_settings {
    const char **bootstrap; /* "host:port" */
    int n_bootstrap;
    const char *client_id;
    const char *fetch_client_id; /* replaces it in Fetch requests, if set */
    uint32_t request_timeout_ms, connect_timeout_ms;
    uint32_t backoff_ms, backoff_max_ms;
    uint32_t fetch_wait_ms, fetch_bytes, fetch_partition_bytes;
    bool uses_tls;
    /* If trust.data is NULL, the system's CAs are trusted. */
    struct tls_options tls;
    enum kafka_mechanism mechanism;
    const char *user, *password;
    /* `user` and `password` are a delegation token's id and HMAC. */
    bool by_token;
    struct token_endpoint oauth;
    struct tls_options token_tls;
    const char *extensions; /* OAUTHBEARER extensions, each "KEY=VALUE," */
    const char *principal, *service; /* Kerberos */
    void *keytab;
    size_t keytab_size;
    /* Set by the command-line tool, never by a property. The tool may use its
     * user's files and Kerberos tickets, and sees the brokers behind a
     * gateway. */
    bool for_command;
    struct {
        struct tls_context *tls; /* the client takes this reference */
        const char *token;       /* renewed between requests */
        const char *keytab_path;
    } command;
    /* private */
    struct arena arena;
    const char **values; /* the property values, indexed by key */
};

/* The value of a property, or NULL if it is not set. */
typedef const char *(*kafka_property_fn)(const void *arg, const char *key);

/* Returns NULL if a property is invalid; `why` then names the property. */
struct kafka_settings *kafka_settings_new(kafka_property_fn get,
                                          const void *arg, char *why,
                                          size_t why_size);
void kafka_settings_free(struct kafka_settings *settings); /* accepts NULL */
/* Whether these properties would give the same settings. */
bool kafka_settings_match(const struct kafka_settings *settings,
                          kafka_property_fn get, const void *arg);

/* Returns KAFKA_NO_SASL for an unknown name. */
enum kafka_mechanism kafka_mechanism_find(const char *name);
const char *kafka_mechanism_name(enum kafka_mechanism mechanism);
/* Whether the address is HOST:PORT or [IPv6]:PORT, in characters that are safe
 * to log. */
bool kafka_address_is_valid(const char *address);

/* Parses the certificates and the key. Blocks: call it on a worker. */
MUST_USE enum err kafka_settings_load_tls(struct tls_options options,
                                          struct env *env,
                                          struct tls_context **out, char *why,
                                          size_t why_size);

#endif
