#include "auth/settings/peer_listeners.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/mem.h"
#include "auth/settings/jaas.h"
#include "auth/principal/principal.h"
#include "auth/settings/security.h"

/* ---- the listeners ------------------------------------------------------- */
static struct peer_listener listener_named(const struct broker_config *c,
                                           const char *name,
                                           const char *mechanism_key)
{
    bool both = config_listener_speaks(c, name, "SASL_SSL");
    struct peer_listener l = {
        .tls = both || config_listener_speaks(c, name, "SSL"),
        .sasl = both || config_listener_speaks(c, name, "SASL_PLAINTEXT"),
        .mechanism_key = mechanism_key};
    snprintf(l.name, sizeof l.name, "%s", name);
    return l;
}

static bool is_dedicated_controller(const struct broker_config *c)
{
    struct config_listeners l;
    char why[256];
    return config_listeners_read(c, &l, why, sizeof why) == ERR_OK && l.n == 0;
}

struct peer_listener config_inter_broker_listener(const struct broker_config *c)
{
    if (is_dedicated_controller(c)) {
        return (struct peer_listener){.name = "PLAINTEXT"};
    }
    const char *name = broker_config_get(c, "inter.broker.listener.name");
    const char *protocol =
        broker_config_get(c, "security.inter.broker.protocol");
    bool named = name != NULL && strcasecmp(protocol, "PLAINTEXT") == 0;
    struct peer_listener l = listener_named(
        c, named ? name : protocol, "sasl.mechanism.inter.broker.protocol");
    /* If only a protocol is configured, and no listener name, derive TLS and
     * SASL from that protocol and ignore listener.security.protocol.map. */
    if (!named) {
        bool both = strcasecmp(protocol, "SASL_SSL") == 0;
        l.tls = both || strcasecmp(protocol, "SSL") == 0;
        l.sasl = both || strcasecmp(protocol, "SASL_PLAINTEXT") == 0;
    }
    return l;
}

struct peer_listener config_controller_listener(const struct broker_config *c)
{
    char name[CONFIG_LISTENER_NAME_MAX];
    struct peer_listener l = {.tls = false};
    for (int i = 0; !l.tls && !l.sasl && config_controller_name(c, i, name);
         i++) {
        l = listener_named(c, name, "sasl.mechanism.controller.protocol");
    }
    return l;
}

bool config_peer_tls_listener(const struct broker_config *c,
                              struct peer_listener *out)
{
    *out = config_inter_broker_listener(c);
    if (!out->tls) {
        *out = config_controller_listener(c);
    }
    return out->tls && !broker_config_is_set(c, "peer.tls");
}

/* ---- certificates -------------------------------------------------------- */
static bool checks_hosts(const struct broker_config *c, struct peer_listener l)
{
    return l.tls &&
           broker_config_of_listener(
               c, l.name, "ssl.endpoint.identification.algorithm")[0] != '\0';
}

bool config_peers_skip_host_check(const struct broker_config *c)
{
    struct peer_listener l;
    return config_peer_tls_listener(c, &l) && !checks_hosts(c, l) &&
           !checks_hosts(c, config_controller_listener(c));
}

static bool identifies_by_certificate(const struct broker_config *c,
                                      struct peer_listener l)
{
    return l.tls && !l.sasl &&
           strcmp(broker_config_of_listener(c, l.name, "ssl.client.auth"),
                  "none") != 0;
}

bool config_peers_need_principal(const struct broker_config *c)
{
    struct peer_listener l;
    return config_peer_tls_listener(c, &l) &&
           broker_config_get(c, "authorizer.class.name")[0] != '\0' &&
           (identifies_by_certificate(c, l) ||
            identifies_by_certificate(c, config_controller_listener(c)));
}

static bool lists_user(const char *at, const char *user)
{
    static const char type[] = "User:";
    for (size_t n; *(at += strspn(at, "; \t")) != '\0'; at += n) {
        n = strcspn(at, ";");
        size_t size = n;
        while (at[size - 1] == ' ' || at[size - 1] == '\t') {
            size--;
        }
        if (size == strlen(type) + strlen(user) &&
            strncmp(at, type, strlen(type)) == 0 &&
            strncmp(at + strlen(type), user, strlen(user)) == 0) {
            return true;
        }
    }
    return false;
}

bool config_peer_is_super_user(const struct broker_config *c,
                               const char *subject)
{
    char why[400];
    struct config_tls tls;
    config_peer_tls_read(c, &tls);
    const char *users = broker_config_get(c, "super.users");
    struct principal_rules *rules =
        principal_rules_new(tls.principals, why, sizeof why);
    if (rules == NULL) {
        return false;
    }
    char *user = principal_rules_apply(rules, subject);
    bool is = user != NULL && users != NULL && lists_user(users, user);
    mem_free(user);
    principal_rules_free(rules);
    return is;
}

/* ---- credentials --------------------------------------------------------- */
/* Returns the JAAS config key for the listener's SASL mechanism, or NULL if
 * peer connections do not support the mechanism. */
static const char *jaas_key_of(const struct broker_config *c,
                               const struct peer_listener *l)
{
    static const struct {
        const char *mechanism, *key;
    } keys[] = {{"PLAIN", "plain.sasl.jaas.config"},
                {"SCRAM-SHA-256", "scram-sha-256.sasl.jaas.config"},
                {"SCRAM-SHA-512", "scram-sha-512.sasl.jaas.config"}};
    const char *mechanism =
        broker_config_of_listener(c, l->name, l->mechanism_key);
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        if (strcasecmp(mechanism, keys[i].mechanism) == 0) {
            return keys[i].key;
        }
    }
    return NULL;
}

struct credentials {
    char user[CONFIG_CREDENTIAL_MAX], password[CONFIG_CREDENTIAL_MAX];
};

static void take_option(void *arg, const char *name, const char *value)
{
    struct credentials *found = arg;
    if (strcmp(name, "username") == 0) {
        snprintf(found->user, sizeof found->user, "%s", value);
    } else if (strcmp(name, "password") == 0) {
        snprintf(found->password, sizeof found->password, "%s", value);
    }
}

size_t config_peer_credentials(const struct broker_config *c,
                               const struct peer_listener *l,
                               char out[2 * CONFIG_CREDENTIAL_MAX])
{
    char module[256];
    struct credentials found = {0};
    const char *key = l->sasl ? jaas_key_of(c, l) : NULL;
    const char *jaas =
        key == NULL ? NULL : broker_config_of_listener(c, l->name, key);
    if (jaas == NULL ||
        !jaas_read(jaas, module, sizeof module, take_option, &found) ||
        found.user[0] == '\0' || found.password[0] == '\0') {
        return 0;
    }
    size_t n_user = strlen(found.user) + 1,
           n_password = strlen(found.password) + 1;
    memcpy(out, found.user, n_user);
    memcpy(out + n_user, found.password, n_password);
    return n_user + n_password;
}

/* ---- rules --------------------------------------------------------------- */
static enum err listener_check(const struct broker_config *c,
                               const struct peer_listener *l, char *why,
                               size_t why_size)
{
    char credentials[2 * CONFIG_CREDENTIAL_MAX];
    if (l->tls && config_peer_tls(c) != PEER_TLS_REQUIRED) {
        snprintf(why, why_size,
                 "Listener %s requires TLS between brokers, but peer.tls=%s "
                 "allows plaintext. Remove peer.tls, or set peer.tls=required. "
                 "While a running cluster migrates with peer.tls=accept, keep "
                 "that listener PLAINTEXT.",
                 l->name, broker_config_get(c, "peer.tls"));
    } else if (l->sasl && jaas_key_of(c, l) == NULL) {
        snprintf(why, why_size,
                 "Listener %s requires SASL between brokers, but %s=%.100s is "
                 "not supported there. Set it to PLAIN, SCRAM-SHA-256 or "
                 "SCRAM-SHA-512, or use an SSL listener between brokers.",
                 l->name, l->mechanism_key,
                 broker_config_of_listener(c, l->name, l->mechanism_key));
    } else if (l->sasl && config_peer_credentials(c, l, credentials) == 0) {
        snprintf(
            why, why_size,
            "Listener %s requires SASL between brokers, but has no "
            "credentials. Set username and password in listener.name.%s.%s, or "
            "in the KafkaServer section of the JAAS file.",
            l->name, l->name, jaas_key_of(c, l));
    } else {
        return ERR_OK;
    }
    return ERR_INVALID;
}

enum err config_peer_listeners_check(const struct broker_config *c, char *why,
                                     size_t why_size)
{
    struct peer_listener brokers = config_inter_broker_listener(c);
    struct peer_listener used = config_controller_listener(c);
    char name[CONFIG_LISTENER_NAME_MAX];
    if (!brokers.tls && !brokers.sasl &&
        !config_listener_speaks(c, brokers.name, "PLAINTEXT") &&
        strcasecmp(brokers.name, "PLAINTEXT") != 0) {
        snprintf(why, why_size,
                 "Listener %s is used between brokers, but has no protocol in "
                 "listener.security.protocol.map.",
                 brokers.name);
        return ERR_INVALID;
    }
    for (int i = 0; config_controller_name(c, i, name); i++) {
        struct peer_listener other =
            listener_named(c, name, used.mechanism_key);
        if ((other.sasl && !used.sasl) || (other.tls && !used.tls)) {
            snprintf(why, why_size,
                     "Controller listeners %s and %s require different "
                     "security protocols, but brokers use one port between "
                     "them: keep only one of these listeners.",
                     used.name, other.name);
            return ERR_INVALID;
        }
    }
    enum err e = listener_check(c, &brokers, why, why_size);
    return e != ERR_OK ? e : listener_check(c, &used, why, why_size);
}
