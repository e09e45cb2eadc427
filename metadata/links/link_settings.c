#include "metadata/links/link_settings.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "config/listeners.h"

#define CHOICE(list) .kind = LINK_KEY_CHOICE, .choices = (list)
#define NUMBER(low, high) .kind = LINK_KEY_NUMBER, .min = (low), .max = (high)

static const struct link_key keys[] = {
    {"bootstrap.servers", "", .kind = LINK_KEY_ADDRESSES},
    {"security.protocol", "PLAINTEXT",
     CHOICE("PLAINTEXT, SSL, SASL_PLAINTEXT, SASL_SSL")},
    {"sasl.mechanism", "",
     CHOICE("PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER, GSSAPI")},
    {"sasl.username", "", .kind = LINK_KEY_TEXT},
    {"sasl.password", "", .kind = LINK_KEY_SECRET},
    {"ssl.truststore.certificates", "", .kind = LINK_KEY_PEM},
    {"ssl.keystore.certificate.chain", "", .kind = LINK_KEY_PEM},
    {"ssl.keystore.key", "", .kind = LINK_KEY_SECRET},
    {"ssl.key.password", "", .kind = LINK_KEY_SECRET},
    {"ssl.endpoint.identification.algorithm", "https", .kind = LINK_KEY_TEXT},
    /* For the following keys, client has the defaults, and the AlterLink
     * handler checks the values. */
    {"sasl.jaas.config", "", .kind = LINK_KEY_SECRET},
    {"sasl.oauthbearer.token.endpoint.url", "", .kind = LINK_KEY_TEXT},
    {"sasl.oauthbearer.client.id", "", .kind = LINK_KEY_TEXT},
    {"sasl.oauthbearer.client.secret", "", .kind = LINK_KEY_SECRET},
    {"sasl.oauthbearer.scope", "", .kind = LINK_KEY_TEXT},
    {"https.ca.pem", "", .kind = LINK_KEY_PEM},
    {"sasl.oauthbearer.extensions", "", .kind = LINK_KEY_TEXT},
    {"sasl.kerberos.principal", "", .kind = LINK_KEY_TEXT},
    {"sasl.kerberos.service.name", "", .kind = LINK_KEY_TEXT},
    {"sasl.kerberos.keytab.base64", "", .kind = LINK_KEY_SECRET},
    {"client.id", "", .kind = LINK_KEY_TEXT},
    {"ssl.enabled.protocols", "", .kind = LINK_KEY_TEXT},
    {"ssl.cipher.suites", "", .kind = LINK_KEY_TEXT},
    {"request.timeout.ms", "", .kind = LINK_KEY_TEXT},
    {"socket.connection.setup.timeout.ms", "", .kind = LINK_KEY_TEXT},
    {"reconnect.backoff.ms", "", .kind = LINK_KEY_TEXT},
    {"reconnect.backoff.max.ms", "", .kind = LINK_KEY_TEXT},
    {"fetch.max.bytes", "", .kind = LINK_KEY_TEXT},
    {"max.partition.fetch.bytes", "", .kind = LINK_KEY_TEXT},
    {"fetch.max.wait.ms", "", .kind = LINK_KEY_TEXT},
    /* Keys that select what the link syncs. */
    {"topics", ".*", .kind = LINK_KEY_PATTERN},
    {"topics.exclude", "", .kind = LINK_KEY_PATTERN},
    {LINK_DELETED_TOPICS, "", .kind = LINK_KEY_TEXT},
    {"groups", ".*", .kind = LINK_KEY_PATTERN},
    {"groups.exclude", "", .kind = LINK_KEY_PATTERN},
    {"configs.exclude", "", .kind = LINK_KEY_PATTERN},
    {LINK_UNCHECKED_TOPICS, "", .kind = LINK_KEY_PATTERN},
    {"sync.acls", "false", CHOICE("true, false")},
    {"sync.interval.ms", "5000", NUMBER(100, 3600000)},
    {"replication.factor", "-1", NUMBER(1, GROUP_REPLICAS_MAX)},
    {"remote.storage.enable", "false", CHOICE("true, false")},
    {"max.partitions", "50000", NUMBER(1, 1000000)},
    {"failback", "false", CHOICE("true, false")},
};

const struct link_key *link_key_find(const char *name)
{
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        if (strcmp(keys[i].name, name) == 0) {
            return &keys[i];
        }
    }
    return NULL;
}

bool link_key_is_secret(const char *name)
{
    const struct link_key *key = link_key_find(name);
    return key == NULL || key->kind == LINK_KEY_SECRET;
}

const char *link_property(const void *arg, const char *name)
{
    const struct image_link *link = arg;
    for (int i = 0; i < link->n_configs; i++) {
        if (strcmp(link->configs[i].name, name) == 0) {
            return link->configs[i].value;
        }
    }
    return NULL;
}

const char *link_setting(const struct image_link *link, const char *name)
{
    const char *value = link_property(link, name);
    const struct link_key *key = link_key_find(name);
    ASSERT(key != NULL);
    return value != NULL ? value : key->default_value;
}

bool link_setting_bool(const struct image_link *link, const char *name)
{
    return strcmp(link_setting(link, name), "true") == 0;
}

int64_t link_setting_int(const struct image_link *link, const char *name)
{
    return strtoll(link_setting(link, name), NULL, 10);
}

/* ---- validation ---------------------------------------------------------- */
static bool is_choice(const char *choices, const char *value)
{
    for (const char *at = choices; *at != '\0'; at += strspn(at, ", ")) {
        size_t n = strcspn(at, ",");
        if (strlen(value) == n && memcmp(at, value, n) == 0) {
            return true;
        }
        at += n;
    }
    return false;
}

bool link_topic_was_deleted(const struct image_link *link, const char *topic)
{
    return is_choice(link_setting(link, LINK_DELETED_TOPICS), topic);
}

static bool is_number(const struct link_key *key, const char *value)
{
    char *end;
    long long number = strtoll(value, &end, 10);
    return end != value && *end == '\0' && number >= key->min &&
           number <= key->max;
}

static bool are_addresses(const char *list)
{
    for (const char *at = list;; at++) {
        char address[LIMIT_ADDRESS], host[LIMIT_ADDRESS];
        int32_t port;
        size_t n = strcspn(at, ",");
        snprintf(address, sizeof address, "%.*s", (int)n, at);
        if (n >= sizeof address || strpbrk(address, " /@") != NULL ||
            !config_address_split(address, host, sizeof host, &port) ||
            host[0] == '\0' || port == 0) {
            return false;
        }
        at += n;
        if (*at == '\0') {
            return true;
        }
    }
}

static bool check_one(const struct image_config *c, char *why, size_t why_size)
{
    const struct link_key *key = link_key_find(c->name);
    if (key == NULL) {
        snprintf(why, why_size, "Unknown link setting '%.100s'.", c->name);
        return false;
    }
    if (strcmp(c->value, key->default_value) == 0) {
        return true;
    }
    if (key->kind == LINK_KEY_CHOICE && !is_choice(key->choices, c->value)) {
        snprintf(why, why_size, "%s must be one of %s.", c->name, key->choices);
    } else if (key->kind == LINK_KEY_NUMBER && !is_number(key, c->value)) {
        snprintf(why, why_size, "%s must be a number from %lld to %lld.",
                 c->name, (long long)key->min, (long long)key->max);
    } else if (key->kind == LINK_KEY_ADDRESSES && !are_addresses(c->value)) {
        snprintf(why, why_size, "%s must be HOST:PORT[,HOST:PORT...].",
                 c->name);
    } else if (key->kind == LINK_KEY_PEM &&
               strstr(c->value, "PRIVATE KEY") != NULL) {
        snprintf(why, why_size,
                 "%s contains a private key. Move it to ssl.keystore.key.",
                 c->name);
    } else {
        return true;
    }
    return false;
}

static bool has(const struct image_link *link, const char *name)
{
    return link_setting(link, name)[0] != '\0';
}

static const char *missing_setting(const struct image_link *link)
{
    bool sasl =
        strncmp(link_setting(link, "security.protocol"), "SASL", 4) == 0;
    if (!has(link, "bootstrap.servers")) {
        return "A link needs bootstrap.servers, the address of its source.";
    }
    bool login = has(link, "sasl.oauthbearer.client.secret") ||
                 has(link, "sasl.kerberos.keytab.base64") ||
                 has(link, "sasl.jaas.config") ||
                 (has(link, "sasl.username") && has(link, "sasl.password"));
    if (sasl && !(has(link, "sasl.mechanism") && login)) {
        return "A link that uses SASL needs sasl.mechanism, sasl.username and "
               "sasl.password.";
    }
    if (has(link, "ssl.keystore.key") !=
        has(link, "ssl.keystore.certificate.chain")) {
        return "A client certificate needs both ssl.keystore.key and "
               "ssl.keystore.certificate.chain.";
    }
    return NULL;
}

bool link_settings_check(const struct image_link *link, char *why,
                         size_t why_size)
{
    for (int i = 0; i < link->n_configs; i++) {
        if (!check_one(&link->configs[i], why, why_size)) {
            return false;
        }
    }
    const char *missing = missing_setting(link);
    if (missing != NULL) {
        snprintf(why, why_size, "%s", missing);
    }
    return missing == NULL;
}
