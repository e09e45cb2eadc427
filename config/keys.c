#include "config/keys.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "config/edit_distance.h"
#include "config/table.h"

int config_keys(enum config_scope scope, const struct config_key **out)
{
    switch (scope) {
        case CONFIG_TOPIC:
            *out = config_topic_table;
            return config_topic_table_size;
        case CONFIG_BROKER:
            *out = config_broker_table;
            return config_broker_table_size;
        case CONFIG_GROUP:
            *out = config_group_table;
            return config_group_table_size;
        case CONFIG_CLIENT:
            *out = config_client_table;
            return config_client_table_size;
        case CONFIG_USER:
            *out = config_user_table;
            return config_user_table_size;
    }
    UNREACHABLE("unknown configuration scope");
}

const char *config_scope_name(enum config_scope scope)
{
    switch (scope) {
        case CONFIG_TOPIC:
            return "topic";
        case CONFIG_BROKER:
            return "broker";
        case CONFIG_GROUP:
            return "group";
        case CONFIG_CLIENT:
            return "client";
        case CONFIG_USER:
            return "user";
    }
    UNREACHABLE("unknown configuration scope");
}

static int key_compare(const void *name, const void *key)
{
    return strcmp(name, ((const struct config_key *)key)->name);
}

const struct config_key *config_key_find(enum config_scope scope,
                                         const char *name)
{
    const struct config_key *keys;
    int n = config_keys(scope, &keys);
    return bsearch(name, keys, (size_t)n, sizeof *keys, key_compare);
}

bool config_key_is_gone(const struct config_key *key)
{
    static const char *const gone[] = {"message.downconversion.enable",
                                       "message.format.version",
                                       "message.timestamp.difference.max.ms"};
    for (size_t i = 0; i < sizeof gone / sizeof gone[0]; i++) {
        if (key->scope == CONFIG_TOPIC && strcmp(key->name, gone[i]) == 0) {
            return true;
        }
    }
    return false;
}

/* Topics and groups have other names than brokers for the same thing. NULL:
 * `name` is none of the other side. */
static const char *counterpart(enum config_scope scope, const char *name)
{
    const struct config_key *keys;
    if (scope == CONFIG_BROKER) {
        const struct config_key *key = config_key_find(CONFIG_TOPIC, name);
        return key == NULL ? NULL : key->synonym;
    }
    int n = config_keys(scope, &keys);
    for (int i = 0; i < n; i++) {
        if (keys[i].synonym != NULL && strcmp(keys[i].synonym, name) == 0) {
            return keys[i].name;
        }
    }
    return NULL;
}

/* The key that takes in milliseconds what `name` gives in hours or minutes. */
static const char *in_ms(enum config_scope scope, const char *name)
{
    char finer[CONFIG_NAME_MAX];
    const char *unit = strrchr(name, '.');
    if (unit == NULL || strlen(name) >= sizeof finer ||
        (strcmp(unit, ".hours") != 0 && strcmp(unit, ".minutes") != 0)) {
        return NULL;
    }
    memcpy(finer, name, (size_t)(unit - name));
    memcpy(finer + (unit - name), ".ms", sizeof ".ms");
    const struct config_key *key = config_key_find(scope, finer);
    return key != NULL ? key->name : counterpart(scope, finer);
}

const char *config_key_nearest(enum config_scope scope, const char *name)
{
    const struct config_key *keys;
    int n = config_keys(scope, &keys);
    const char *nearest = counterpart(scope, name);
    if (nearest == NULL && scope != CONFIG_BROKER) {
        nearest = in_ms(scope, name);
    }
    if (nearest != NULL) {
        return nearest;
    }
    /* A third of the letters wrong is another word, not a slip. */
    unsigned best = (unsigned)(strnlen(name, CONFIG_NAME_MAX) / 3) + 1;
    for (int i = 0; i < n; i++) {
        unsigned distance = edit_distance(name, keys[i].name);
        if (distance < best) {
            best = distance;
            nearest = keys[i].name;
        }
    }
    return nearest;
}

bool config_key_is_slip(const char *name)
{
    const char *near = config_key_nearest(CONFIG_BROKER, name);
    const struct config_key *key =
        near == NULL ? NULL : config_key_find(CONFIG_BROKER, near);
    return key != NULL && !key->no_op && strcmp(name, near) != 0 &&
           edit_distance(name, near) <= 2;
}

/* ---- environment --------------------------------------------------------- */

/* Variables of the image and of the command line, and those that container
 * platforms make for a service named kafka; none is a key. */
static const char *const not_keys[] = {
    "BOOTSTRAP_SERVER", "CLUSTER_ID", "DEBUG",   "GC_LOG_OPTS",
    "HEAP_OPTS",        "HOME",       "JMX_",    "JVM_",
    "LOG4J_",           "OPTS",       "PORT",    "SERVICE_",
    "TOOLS_",           "VERSION",    "PROFILE",
};

bool config_key_from_env(const char *rest, char *key, size_t key_size)
{
    for (size_t i = 0; i < sizeof not_keys / sizeof not_keys[0]; i++) {
        if (strncmp(rest, not_keys[i], strlen(not_keys[i])) == 0) {
            return false;
        }
    }
    size_t n = 0;
    while (*rest != '\0' && n + 1 < key_size) {
        size_t run = strspn(rest, "_");
        if (run == 0) {
            key[n++] = (char)tolower((unsigned char)*rest++);
            continue;
        }
        run = run > 3 ? 3 : run;
        key[n++] = "._-"[run - 1];
        rest += run;
    }
    key[n] = '\0';
    return n > 0 && *rest == '\0';
}
