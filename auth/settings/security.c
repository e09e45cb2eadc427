#include "auth/settings/security.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "auth/settings/jaas.h"
#include "auth/principal/kerberos_names.h"
#include "config/listener_keys.h"
#include "config/listeners.h"
#include "auth/settings/peer_listeners.h"
#include "auth/principal/principal.h"

/* ---- TLS of a listener --------------------------------------------------- */
/* As in Kafka, a SASL listener requests client certificates only if
 * ssl.client.auth is set with that listener's prefix. */
static const char *client_auth_of(const struct broker_config *c,
                                  const struct config_listener *l)
{
    static const char key[] = "ssl.client.auth";
    const char *alone = broker_config_of_listener_alone(c, l->name, key);
    return alone != NULL ? alone : l->sasl ? "none" : broker_config_get(c, key);
}

void config_tls_read(const struct broker_config *c,
                     const struct config_listener *listener,
                     struct config_tls *out)
{
#define OF(key) broker_config_of_listener(c, listener->name, key)
    *out = (struct config_tls){
        .keys = {.type = OF("ssl.keystore.type"),
                 .location = OF("ssl.keystore.location"),
                 .text = OF("ssl.keystore.certificate.chain"),
                 .key = OF("ssl.keystore.key"),
                 .password = OF("ssl.keystore.password")},
        .trust = {.type = OF("ssl.truststore.type"),
                  .location = OF("ssl.truststore.location"),
                  .text = OF("ssl.truststore.certificates"),
                  .password = OF("ssl.truststore.password")},
        .key_password = OF("ssl.key.password"),
        .client_auth = client_auth_of(c, listener),
        .protocols = OF("ssl.enabled.protocols"),
        .ciphers = OF("ssl.cipher.suites"),
        .principals = OF("ssl.principal.mapping.rules"),
    };
#undef OF
}

bool config_listener_authenticates(const struct broker_config *c,
                                   const struct config_listener *l)
{
    struct config_tls tls;
    config_tls_read(c, l, &tls);
    return l->sasl || (l->tls && strcmp(tls.client_auth, "required") == 0);
}

const struct config_listener *config_http_listener(
    const struct broker_config *c, const struct config_listeners *all)
{
    const char *name = broker_config_get(c, "http.security.listener");
    const struct config_listener *best = NULL;
    int best_rank = -1;
    for (const struct config_listener *l = all->listen;
         l < all->listen + all->n; l++) {
        int rank = 2 * config_listener_authenticates(c, l) + l->tls;
        if (rank > best_rank && (name == NULL || name[0] == '\0' ||
                                 strcasecmp(name, l->name) == 0)) {
            best = l;
            best_rank = rank;
        }
    }
    return best;
}

enum config_peer_tls config_peer_tls(const struct broker_config *c)
{
    struct peer_listener listener;
    if (config_peer_tls_listener(c, &listener)) {
        return PEER_TLS_REQUIRED;
    }
    const char *value = broker_config_get(c, "peer.tls");
    return strcmp(value, "required") == 0 ? PEER_TLS_REQUIRED
           : strcmp(value, "accept") == 0 ? PEER_TLS_ACCEPT
                                          : PEER_TLS_OFF;
}

static bool peers_have_own(const struct broker_config *c, const char *location,
                           const char *text)
{
    return broker_config_of_listener_alone(c, CONFIG_PEER_LISTENER, location) !=
               NULL ||
           broker_config_of_listener_alone(c, CONFIG_PEER_LISTENER, text) !=
               NULL;
}

/* Copies the TLS settings of the Kafka listener `name`, but keeps any keystore
 * or truststore that is configured for peers. */
static void adopt_listener(const struct broker_config *c, const char *name,
                           struct config_tls *out)
{
    struct config_tls own = *out;
    struct config_listener listener = {.tls = true};
    snprintf(listener.name, sizeof listener.name, "%s", name);
    config_tls_read(c, &listener, out);
    if (peers_have_own(c, "ssl.keystore.location", "ssl.keystore.key")) {
        out->keys = own.keys;
        out->key_password = own.key_password;
    }
    if (peers_have_own(c, "ssl.truststore.location",
                       "ssl.truststore.certificates")) {
        out->trust = own.trust;
    }
    out->server_certificates = true;
    out->any_host = config_peers_skip_host_check(c);
}

void config_peer_tls_read(const struct broker_config *c, struct config_tls *out)
{
    struct config_listener peer = {.name = CONFIG_PEER_LISTENER, .tls = true};
    struct peer_listener kafka;
    config_tls_read(c, &peer, out);
    if (config_peer_tls_listener(c, &kafka)) {
        adopt_listener(c, kafka.name, out);
    }
    out->client_auth = "required"; /* every peer must present a certificate */
}

static enum err store_check(const struct config_store *s, const char *listener,
                            const char *key, char *why, size_t why_size)
{
    if (strcasecmp(s->type, "PEM") != 0 && strcasecmp(s->type, "PKCS12") != 0 &&
        strcasecmp(s->type, "JKS") != 0) {
        snprintf(why, why_size,
                 "Invalid value \"%.100s\" for %s.type of listener %s: it must "
                 "be JKS, PKCS12 or PEM.",
                 s->type, key, listener);
        return ERR_INVALID;
    }
    if (s->location != NULL && s->text != NULL) {
        snprintf(why, why_size,
                 "Listener %s has certificates both in %s.location and inline "
                 "in the configuration: set only one of them.",
                 listener, key);
        return ERR_INVALID;
    }
    return ERR_OK;
}

static enum err principals_check(const char *rules, const char *listener,
                                 char *why, size_t why_size)
{
    char problem[400];
    struct principal_rules *r =
        principal_rules_new(rules, problem, sizeof problem);
    if (r == NULL) {
        snprintf(why, why_size,
                 "ssl.principal.mapping.rules of listener %s: %s", listener,
                 problem);
        return ERR_INVALID;
    }
    principal_rules_free(r);
    return ERR_OK;
}

static enum err listener_check(const struct broker_config *c,
                               const struct config_listener *l, char *why,
                               size_t why_size)
{
    struct config_tls tls;
    const char *listener = l->name;
    config_tls_read(c, l, &tls);
    enum err e =
        store_check(&tls.keys, listener, "ssl.keystore", why, why_size);
    if (e == ERR_OK) {
        e = store_check(&tls.trust, listener, "ssl.truststore", why, why_size);
    }
    if (e == ERR_OK && tls.keys.location == NULL &&
        (tls.keys.text == NULL || tls.keys.key == NULL)) {
        snprintf(why, why_size,
                 "Listener %s uses SSL but has no certificate: set "
                 "ssl.keystore.location to a JKS, PKCS12 or PEM file, or set "
                 "both ssl.keystore.certificate.chain and ssl.keystore.key.",
                 listener);
        e = ERR_INVALID;
    }
    if (e == ERR_OK && strcmp(tls.client_auth, "none") != 0 &&
        tls.trust.location == NULL && tls.trust.text == NULL) {
        snprintf(
            why, why_size,
            "Listener %s enables client certificates (ssl.client.auth), but "
            "has no truststore to verify them: set ssl.truststore.location.",
            listener);
        e = ERR_INVALID;
    }
    return e != ERR_OK
               ? e
               : principals_check(tls.principals, listener, why, why_size);
}

/* ---- SASL of a listener -------------------------------------------------- */
static const char *sasl_value(const struct broker_config *c,
                              const char *listener, const char *key)
{
    char name[CONFIG_NAME_MAX + sizeof LISTENER_TOKENS];
    snprintf(name, sizeof name, "%s" LISTENER_TOKENS, listener);
    const char *value = broker_config_of_listener_alone(c, name, key);
    return value != NULL ? value : broker_config_of_listener(c, listener, key);
}

/* The value of a numeric key, which is already validated. */
static int64_t number_of(const struct broker_config *c, const char *listener,
                         const char *key)
{
    return strtoll(sasl_value(c, listener, key), NULL, 10);
}

void config_sasl_read(const struct broker_config *c, const char *listener,
                      struct config_sasl *out)
{
    *out = (struct config_sasl){
        .mechanisms =
            broker_config_of_listener(c, listener, "sasl.enabled.mechanisms"),
        .plain_jaas =
            broker_config_of_listener(c, listener, "plain.sasl.jaas.config"),
        .again_ms = number_of(c, listener, "connections.max.reauth.ms")};
}

void config_tokens_read(const struct broker_config *c, const char *listener,
                        struct config_tokens *out)
{
    const char *const keys[] = {"sasl.oauthbearer.jwks.endpoint.url",
                                "sasl.oauthbearer.expected.audience",
                                "sasl.oauthbearer.expected.issuer",
                                "sasl.oauthbearer.sub.claim.name",
                                "sasl.oauthbearer.scope.claim.name",
                                "oauthbearer.sasl.jaas.config",
                                "sasl.oauthbearer.groups.claim.name"};
    const char *values[sizeof keys / sizeof *keys];
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        values[i] = sasl_value(c, listener, keys[i]);
    }
    *out = (struct config_tokens){
        .keys_url = values[0],
        .audiences = values[1],
        .issuer = values[2],
        .user_claim = values[3],
        .scope_claim = values[4],
        .groups_claim = values[6],
        .skew_ms =
            number_of(c, listener, "sasl.oauthbearer.clock.skew.seconds") *
            1000,
        .refresh_ms =
            number_of(c, listener, "sasl.oauthbearer.jwks.endpoint.refresh.ms"),
        .jaas = values[5]};
}

static void read_kerberos_option(void *arg, const char *option,
                                 const char *value)
{
    struct config_kerberos *out = arg;
    if (strcmp(option, "keyTab") == 0) {
        snprintf(out->keytab, sizeof out->keytab, "%s", value);
    } else if (strcmp(option, "principal") == 0 && strcmp(value, "*") != 0) {
        snprintf(out->principal, sizeof out->principal, "%s", value);
    } else if (strcmp(option, "serviceName") == 0) {
        snprintf(out->service, sizeof out->service, "%s", value);
    }
}

static bool kerberos_line_read(const char *jaas, struct config_kerberos *out)
{
    static const char module[] = ".security.auth.module.Krb5LoginModule";
    char name[256] = "";
    return jaas_read(jaas, name, sizeof name, read_kerberos_option, out) &&
           strncmp(name, "com.", 4) == 0 && /* Sun's or IBM's login module */
           strlen(name) >= sizeof module &&
           strcmp(name + strlen(name) - (sizeof module - 1), module) == 0;
}

bool config_kerberos_read(const struct broker_config *c, const char *listener,
                          struct config_kerberos *out)
{
    const char *service =
        broker_config_of_listener(c, listener, "sasl.kerberos.service.name");
    const char *jaas =
        broker_config_of_listener(c, listener, "gssapi.sasl.jaas.config");
    *out = (struct config_kerberos){
        .rules = broker_config_of_listener(
            c, listener, "sasl.kerberos.principal.to.local.rules")};
    bool good = jaas == NULL || kerberos_line_read(jaas, out);
    if (service != NULL && service[0] != '\0') {
        snprintf(out->service, sizeof out->service, "%s", service);
    } else if (out->service[0] == '\0') {
        snprintf(out->service, sizeof out->service, "kafka");
    }
    return good;
}

const char *config_url_file(const char *url)
{
    const char *path = strncmp(url, "file:", 5) == 0 ? url + 5 : NULL;
    if (path != NULL && strncmp(path, "//", 2) == 0) {
        path += 2; /* accept file:///path, but not file://host/path */
    }
    return path != NULL && path[0] == '/' ? path : NULL;
}

bool config_sasl_enables(const struct config_sasl *sasl, const char *mechanism)
{
    size_t n = strlen(mechanism);
    for (const char *at = sasl->mechanisms; *at != '\0';) {
        size_t size = strcspn(at, ",");
        if (size == n && strncasecmp(at, mechanism, n) == 0) {
            return true;
        }
        at += size + (at[size] == ',');
    }
    return false;
}

static void count_user(void *arg, const char *option, const char *password)
{
    /* Count the `password` option too, because the broker's own login may be
     * the only credential in the JAAS line. */
    *(int *)arg += ((strncmp(option, "user_", 5) == 0 && option[5] != '\0') ||
                    strcmp(option, "password") == 0) &&
                   password[0] != '\0';
}

#define PLAIN_MODULE "org.apache.kafka.common.security.plain.PlainLoginModule"

static bool plain_line_has_users(const char *jaas)
{
    char name[256] = "";
    int n_users = 0;
    return jaas_read(jaas, name, sizeof name, count_user, &n_users) &&
           strcmp(name, PLAIN_MODULE) == 0 && n_users > 0;
}

bool config_jaas_is_usable(const char *key, const char *line)
{
    struct config_kerberos unused = {0};
    if (strcmp(key, "gssapi.sasl.jaas.config") == 0) {
        return kerberos_line_read(line, &unused);
    }
    return strcmp(key, "plain.sasl.jaas.config") != 0 ||
           plain_line_has_users(line);
}

static enum err plain_check(const struct config_sasl *sasl,
                            const char *listener, char *why, size_t why_size)
{
    /* PLAIN is valid without a JAAS line: its users then come only from
     * `flotilla user create`. */
    if (sasl->plain_jaas == NULL || plain_line_has_users(sasl->plain_jaas)) {
        return ERR_OK;
    }
    snprintf(why, why_size,
             "Listener %s enables PLAIN, but plain.sasl.jaas.config defines no "
             "users. Expected: %s required user_NAME=\"PASSWORD\";",
             listener, PLAIN_MODULE);
    return ERR_INVALID;
}

static enum err validator_check(const struct broker_config *c,
                                const char *listener, char *why,
                                size_t why_size)
{
    static const char key[] = "sasl.oauthbearer.jwt.validator.class";
    static const char kafka[] = "org.apache.kafka.common.security.oauthbearer.";
    const char *class = sasl_value(c, listener, key);
    size_t n = sizeof kafka - 1;
    if (class == NULL || class[0] == '\0' ||
        (strncmp(class, kafka, n) == 0 &&
         (strcmp(class + n, "DefaultJwtValidator") == 0 ||
          strcmp(class + n, "BrokerJwtValidator") == 0))) {
        return ERR_OK;
    }
    snprintf(why, why_size,
             "The class %.200s in %s of listener %s is not supported: Java "
             "classes cannot be loaded. Remove the setting, or use Kafka's "
             "DefaultJwtValidator.",
             class, key, listener);
    return ERR_INVALID;
}

static enum err tokens_check(const struct broker_config *c,
                             const char *listener, char *why, size_t why_size)
{
    static const char handler[] =
        "oauthbearer.sasl.server.callback.handler.class";
    static const char known[] = ".OAuthBearerValidatorCallbackHandler";
    struct config_tokens tokens;
    const char *class = broker_config_of_listener(c, listener, handler);
    size_t n = class == NULL ? 0 : strlen(class), end = sizeof known - 1;
    config_tokens_read(c, listener, &tokens);
    if (class != NULL && (strncmp(class, "org.apache.kafka.", 17) != 0 ||
                          n < end || strcmp(class + n - end, known) != 0)) {
        snprintf(why, why_size,
                 "The class %.200s in %s of listener %s is not supported: Java "
                 "classes cannot be loaded. Remove the setting, or use Kafka's "
                 "OAuthBearerValidatorCallbackHandler.",
                 class, handler, listener);
        return ERR_INVALID;
    }
    if (tokens.keys_url != NULL &&
        (config_url_file(tokens.keys_url) != NULL ||
         strncmp(tokens.keys_url, "https://", 8) == 0 ||
         strncmp(tokens.keys_url, "http://", 7) == 0)) {
        return validator_check(c, listener, why, why_size);
    }
    snprintf(
        why, why_size,
        "Listener %s enables OAUTHBEARER, but has no keys to verify tokens: "
        "set sasl.oauthbearer.jwks.endpoint.url to the provider's JWKS URL "
        "(https://...), or to a JWKS file (file:///etc/flotilla/keys.json).",
        listener);
    return ERR_INVALID;
}

static enum err kerberos_check(const struct broker_config *c,
                               const char *listener, char *why, size_t why_size)
{
    struct config_kerberos kerberos;
    char problem[400];
    if (!config_kerberos_read(c, listener, &kerberos)) {
        snprintf(
            why, why_size,
            "Listener %s enables GSSAPI, but gssapi.sasl.jaas.config is "
            "invalid. Expected: com.sun.security.auth.module.Krb5LoginModule "
            "required keyTab=\"FILE\" principal=\"kafka/HOST@REALM\";",
            listener);
        return ERR_INVALID;
    }
    struct kerberos_names *names =
        kerberos_names_new(kerberos.rules, problem, sizeof problem);
    if (names == NULL) {
        snprintf(why, why_size,
                 "sasl.kerberos.principal.to.local.rules of listener %s: %s",
                 listener, problem);
        return ERR_INVALID;
    }
    kerberos_names_free(names);
    return ERR_OK;
}

static enum err sasl_check(const struct broker_config *c, const char *listener,
                           char *why, size_t why_size)
{
    static const char *const known[] = {
        "PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER", "GSSAPI"};
    static const char *const handlers[] = {
        "sasl.server.callback.handler.class",
        "plain.sasl.server.callback.handler.class",
        "gssapi.sasl.server.callback.handler.class"};
    struct config_sasl sasl;
    size_t n = 0;
    config_sasl_read(c, listener, &sasl);
    for (const char *at = sasl.mechanisms; *at != '\0'; n++) {
        at += strcspn(at, ",");
        at += *at == ',';
    }
    for (size_t i = 0; i < sizeof known / sizeof *known; i++) {
        n -= config_sasl_enables(&sasl, known[i]);
    }
    if (n > 0 || sasl.mechanisms[0] == '\0') {
        snprintf(why, why_size,
                 "sasl.enabled.mechanisms=%.200s of listener %s is empty or "
                 "has an unsupported mechanism. Supported: PLAIN, "
                 "SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER, GSSAPI.",
                 sasl.mechanisms, listener);
        return ERR_INVALID;
    }
    for (size_t i = 0; i < sizeof handlers / sizeof *handlers; i++) {
        const char *class = broker_config_of_listener(c, listener, handlers[i]);
        if (class != NULL) {
            snprintf(why, why_size,
                     "The class %.200s in %s of listener %s is not supported: "
                     "Java classes cannot be loaded. Remove the setting.",
                     class, handlers[i], listener);
            return ERR_INVALID;
        }
    }
    enum err e = config_sasl_enables(&sasl, "OAUTHBEARER")
                     ? tokens_check(c, listener, why, why_size)
                     : ERR_OK;
    if (e == ERR_OK && config_sasl_enables(&sasl, "GSSAPI")) {
        e = kerberos_check(c, listener, why, why_size);
    }
    return e == ERR_OK && config_sasl_enables(&sasl, "PLAIN")
               ? plain_check(&sasl, listener, why, why_size)
               : e;
}

/* ---- unsupported settings ------------------------------------------------ */
/* Keys that name a Java class, each with the one Kafka class that is
 * accepted. */
static const struct {
    const char *key, *known;
} classes[] = {
    {"authorizer.class.name",
     "org.apache.kafka.metadata.authorizer.StandardAuthorizer"},
    {"principal.builder.class",
     "org.apache.kafka.common.security.authenticator."
     "DefaultKafkaPrincipalBuilder"},
    {"ssl.engine.factory.class",
     "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory"},
};

/* A NULL `listener` checks the broker-wide settings. */
static enum err classes_check(const struct broker_config *c,
                              const char *listener, char *why, size_t why_size)
{
    for (size_t i = 0; i < sizeof classes / sizeof *classes; i++) {
        const char *key = classes[i].key;
        const char *value = listener == NULL ? broker_config_get(c, key)
                                             : broker_config_of_listener_alone(
                                                   c, listener, key);
        if (value != NULL && value[0] != '\0' &&
            strcmp(value, classes[i].known) != 0) {
            snprintf(why, why_size,
                     "The class %.200s in %s%s%s is not supported: Java "
                     "classes cannot be loaded. Remove the setting, or use %s.",
                     value, key, listener == NULL ? "" : " of listener ",
                     listener == NULL ? "" : listener, classes[i].known);
            return ERR_INVALID;
        }
    }
    return ERR_OK;
}

/* Accepts only Java's built-in trust manager algorithms, which trust exactly
 * the truststore's contents. Other algorithms come from security providers with
 * their own rules. */
static enum err trust_check(const struct broker_config *c, const char *listener,
                            char *why, size_t why_size)
{
    static const char key[] = "ssl.trustmanager.algorithm";
    static const char *const known[] = {"",        "PKIX",    "SunPKIX",
                                        "SunX509", "IbmPKIX", "IbmX509",
                                        "X509",    "X.509"};
    const char *value = broker_config_of_listener(c, listener, key);
    for (size_t i = 0; i < sizeof known / sizeof *known; i++) {
        if (strcasecmp(value, known[i]) == 0) {
            return ERR_OK;
        }
    }
    snprintf(why, why_size,
             "The algorithm %.200s in %s of listener %s is not supported. "
             "Remove the setting, or use PKIX.",
             value, key, listener);
    return ERR_INVALID;
}

/* ---- between brokers ----------------------------------------------------- */
static bool has_store(const struct config_store *s)
{
    return s->location != NULL || s->text != NULL;
}

static enum err peer_tls_check(const struct broker_config *c, char *why,
                               size_t why_size)
{
    struct config_tls tls;
    if (config_peer_tls(c) == PEER_TLS_OFF) {
        return ERR_OK;
    }
    config_peer_tls_read(c, &tls);
    enum err e = store_check(&tls.keys, CONFIG_PEER_LISTENER, "ssl.keystore",
                             why, why_size);
    if (e == ERR_OK) {
        e = store_check(&tls.trust, CONFIG_PEER_LISTENER, "ssl.truststore", why,
                        why_size);
    }
    if (e == ERR_OK) {
        e = classes_check(c, CONFIG_PEER_LISTENER, why, why_size);
    }
    if (e == ERR_OK) {
        e = trust_check(c, CONFIG_PEER_LISTENER, why, why_size);
    }
    if (e != ERR_OK) {
        return e;
    }
    bool keys = tls.keys.location != NULL ||
                (tls.keys.text != NULL && tls.keys.key != NULL);
    if (keys && has_store(&tls.trust)) {
        return ERR_OK;
    }
    struct peer_listener kafka;
    if (config_peer_tls_listener(c, &kafka)) {
        snprintf(why, why_size,
                 "Listener %s requires TLS between brokers, which needs a "
                 "keystore and a truststore: set ssl.%s.location.",
                 kafka.name, keys ? "truststore" : "keystore");
        return ERR_INVALID;
    }
    snprintf(why, why_size,
             "peer.tls=%s requires %s: set listener.name.peer.ssl.%s.location "
             "to a JKS, PKCS12 or PEM file.",
             broker_config_get(c, "peer.tls"),
             keys ? "a truststore to verify the certificates of other brokers"
                  : "a keystore with this broker's certificate",
             keys ? "truststore" : "keystore");
    return ERR_INVALID;
}

/* Rejects a configuration in which the truststore of one of Kafka's
 * inter-broker listeners would be ignored. Peers would then be verified with
 * another store, which may trust all clients. */
static enum err peer_trust_check(const struct broker_config *c,
                                 const char *listener, char *why,
                                 size_t why_size)
{
    static const char *const keys[] = {"ssl.truststore.location",
                                       "ssl.truststore.certificates"};
    const char *lost = NULL;
    struct peer_listener kafka;
    bool adopted = config_peer_tls_listener(c, &kafka);
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        const char *own = broker_config_of_listener_alone(c, listener, keys[i]);
        const char *of_all = broker_config_get(c, keys[i]);
        if (adopted) {
            own = broker_config_of_listener(c, listener, keys[i]);
            of_all = broker_config_of_listener(c, kafka.name, keys[i]);
        }
        if (broker_config_of_listener_alone(c, CONFIG_PEER_LISTENER, keys[i])) {
            return ERR_OK;
        }
        if (own != NULL && (of_all == NULL || strcmp(own, of_all) != 0)) {
            lost = keys[i];
        }
    }
    if (lost == NULL || !(config_listener_speaks(c, listener, "SSL") ||
                          config_listener_speaks(c, listener, "SASL_SSL"))) {
        return ERR_OK;
    }
    snprintf(why, why_size,
             "%s of listener %.100s is not used to verify other brokers: set "
             "listener.name.peer.%s to the same value.",
             lost, listener, lost);
    return ERR_INVALID;
}

/* Checks the settings of a Kafka inter-broker or controller listener, even if
 * this broker opens no port for that listener. */
static enum err kafka_listener_check(const struct broker_config *c,
                                     const char *name, char *why,
                                     size_t why_size)
{
    struct peer_listener kafka;
    enum err e = peer_trust_check(c, name, why, why_size);
    if (e != ERR_OK || !config_peer_tls_listener(c, &kafka)) {
        return e;
    }
    e = classes_check(c, name, why, why_size);
    return e != ERR_OK ? e : trust_check(c, name, why, why_size);
}

static enum err peers_check(const struct broker_config *c, char *why,
                            size_t why_size)
{
    char name[CONFIG_LISTENER_NAME_MAX];
    struct peer_listener brokers = config_inter_broker_listener(c);
    enum err e = config_peer_listeners_check(c, why, why_size);
    if (e == ERR_OK && brokers.tls) {
        e = kafka_listener_check(c, brokers.name, why, why_size);
    }
    for (int i = 0; e == ERR_OK && config_controller_name(c, i, name); i++) {
        e = kafka_listener_check(c, name, why, why_size);
    }
    return e != ERR_OK ? e : peer_tls_check(c, why, why_size);
}

/* Whether [p, p + n) is a plausible principal, such as "User:admin". Kafka
 * rejects an entry without a colon. A wrong case in "User:" would match no
 * user, and a comma-separated list would be read as one name. */
static bool is_principal(const char *p, size_t n)
{
    static const char type[] = "User:";
    size_t size = sizeof type - 1;
    return memchr(p, ':', n) != NULL &&
           (strncasecmp(p, type, size) != 0 || strncmp(p, type, size) == 0) &&
           memmem(p, n, ",User:", size + 1) == NULL &&
           memmem(p, n, ", User:", size + 2) == NULL &&
           memmem(p, n, ",Role:", size + 1) == NULL &&
           memmem(p, n, ", Role:", size + 2) == NULL;
}

/* Catches mistakes in super.users that would lock the operator out. */
static enum err super_users_check(const struct broker_config *c, char *why,
                                  size_t why_size)
{
    const char *at = broker_config_get(c, "super.users");
    if (at == NULL ||
        broker_config_get(c, "authorizer.class.name")[0] == '\0') {
        return ERR_OK;
    }
    for (size_t n; *(at += strspn(at, "; \t")) != '\0'; at += n) {
        n = strcspn(at, ";");
        if (!is_principal(at, n)) {
            snprintf(
                why, why_size,
                "super.users: \"%.*s\" is not a valid principal: expected "
                "User:NAME or Role:NAME, with semicolons between principals.",
                (int)(n < 200 ? n : 200), at);
            return ERR_INVALID;
        }
    }
    return ERR_OK;
}

/* Requires authenticated peer connections if a secured listener is a gateway,
 * because a broker trusts the principal in requests that its peers forward. */
static enum err gateway_check(const struct broker_config *c,
                              const struct config_listeners *all,
                              const struct config_listener *l, char *why,
                              size_t why_size)
{
    char host[LIMIT_ADDRESS];
    int32_t port;
    if (!(l->sasl || l->tls) || config_peer_tls(c) == PEER_TLS_REQUIRED ||
        config_inter_broker_listener(c).sasl ||
        config_controller_listener(c).sasl ||
        (config_address_split(all->peer_listen, host, sizeof host, &port) &&
         config_is_loopback(host))) {
        return ERR_OK;
    }
    snprintf(why, why_size,
             "The gateway listener %s uses TLS or SASL, but its requests would "
             "be forwarded between brokers that do not authenticate each "
             "other: set peer.tls=required.",
             l->name);
    return ERR_INVALID;
}

enum err config_security_check(const struct broker_config *c, char *why,
                               size_t why_size)
{
    struct config_listeners l;
    enum err e = classes_check(c, NULL, why, why_size);
    if (e == ERR_OK) {
        e = super_users_check(c, why, why_size);
    }
    if (e == ERR_OK) {
        e = peers_check(c, why, why_size);
    }
    char unused[512]; /* another check reports any error */
    if (e != ERR_OK ||
        config_listeners_read(c, &l, unused, sizeof unused) != ERR_OK) {
        return e;
    }
    for (int i = 0; e == ERR_OK && i < l.n; i++) {
        if (config_peer_tls(c) != PEER_TLS_OFF &&
            strcasecmp(l.listen[i].name, CONFIG_PEER_LISTENER) == 0) {
            snprintf(why, why_size,
                     "The listener name %s is reserved for the settings of "
                     "peer.tls: rename the listener.",
                     l.listen[i].name);
            return ERR_INVALID;
        }
        e = classes_check(c, l.listen[i].name, why, why_size);
        if (e == ERR_OK && l.listen[i].tls) {
            e = trust_check(c, l.listen[i].name, why, why_size);
        }
        if (e == ERR_OK && l.listen[i].tls) {
            e = listener_check(c, &l.listen[i], why, why_size);
        }
        if (e == ERR_OK && l.listen[i].sasl) {
            e = sasl_check(c, l.listen[i].name, why, why_size);
        }
        if (e == ERR_OK && l.listen[i].gateway) {
            e = gateway_check(c, &l, &l.listen[i], why, why_size);
        }
    }
    return e;
}
