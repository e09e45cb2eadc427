/* Configuration: overrides of topics, groups and clients, of one broker, of all
 * brokers. */
#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"
#include "metadata/image/ignored_keys.h"
#include "config/listeners.h"
#include "config/log_dirs.h"
#include "auth/settings/store_keys.h"
#include "metadata/limits.h"
#include "metadata/placement/balance.h"
#include "metadata/controller/decide.h"
#include "metadata/placement/drain.h"
#include "metadata/controller/group_timeouts.h"
#include "metadata/controller/share_settings.h"
#include "metadata/image/record.h"
#include "metadata/placement/replace_disk.h"
#include "metadata/controller/voters.h"
#include "metadata/placement/leader_racks.h"
#include "metadata/registry/registry_decide.h"
#include "metadata/registry/schema_rules.h"
#include "metadata/tier/tier_settings.h"

/* Listener names are free text, so the keys with them need a bound. */
#define STORE_SETTINGS_MAX 256

static enum err refuse_unknown(enum config_scope scope, const char *name,
                               struct metadata_topic_result *result)
{
    const char *near = config_key_nearest(scope, name);
    decide_refuse(result, KAFKA_INVALID_CONFIG,
                  near == NULL ? "Unknown %s config name: %.100s%s"
                               : "Unknown %s config name: %.100s; did you "
                                 "mean %s?",
                  config_scope_name(scope), name, near == NULL ? "" : near);
    return ERR_INVALID;
}

/* One override; a NULL value removes it. */
static enum err check_one(enum config_scope scope,
                          const struct image_config *config,
                          struct metadata_topic_result *result)
{
    char why[384] = "";
    const struct config_key *key = config_key_find(scope, config->name);
    if (config->value == NULL) {
        return ERR_OK; /* also of a name that nobody knows */
    }
    if (key == NULL) {
        return refuse_unknown(scope, config->name, result);
    }
    if (strlen(config->value) > CONFIG_VALUE_MAX) {
        decide_refuse(result, KAFKA_INVALID_CONFIG,
                      "The value of %s is longer than %d bytes.", key->name,
                      CONFIG_VALUE_MAX);
        return ERR_INVALID;
    }
    if (config_value_check(key, config->value, why, sizeof why) != ERR_OK) {
        /* key and value are said already */
        const char *must = strstr(why, "it must be");
        decide_refuse(result,
                      scope == CONFIG_TOPIC || scope == CONFIG_GROUP
                          ? KAFKA_INVALID_CONFIG
                          : KAFKA_INVALID_REQUEST,
                      "Invalid value %.40s for configuration %s: %s",
                      config->value, key->name, must != NULL ? must : why);
        return ERR_INVALID;
    }
    return ERR_OK;
}

/* ---- rules between keys -------------------------------------------------- */
/* What is set already, and what is set now. */
struct settings {
    const struct image *image;
    enum config_scope scope; /* of topics or brokers */
    const struct image_topic *topic;
    node_id node; /* -1: all brokers */
    const struct image_config *configs;
    int n_configs;
};

/* The value of a key from now on, as far as the cluster knows: a broker may
 * have others in its file. */
static const char *setting_after(const struct settings *s,
                                 const struct config_key *key)
{
    const char *value = s->topic != NULL
                            ? image_topic_config(s->topic, key->name)
                        : s->scope == CONFIG_BROKER
                            ? image_broker_config(s->image, s->node, key->name)
                            : NULL;
    for (int i = 0; i < s->n_configs; i++) {
        if (strcmp(s->configs[i].name, key->name) == 0) {
            value = s->configs[i].value;
        }
    }
    if (value == NULL) {
        value = image_broker_config(
            s->image, -1, s->scope == CONFIG_TOPIC ? key->synonym : key->name);
    }
    return value == NULL ? key->default_value : value;
}

static bool sets(const struct settings *s, const char *name)
{
    for (int i = 0; i < s->n_configs; i++) {
        if (strcmp(s->configs[i].name, name) == 0) {
            return true;
        }
    }
    return false;
}

/* Compaction cannot be both later and earlier. */
static enum err check_lags(const struct settings *s,
                           struct metadata_topic_result *result)
{
    bool topic = s->scope == CONFIG_TOPIC;
    const struct config_key *least =
        config_key_find(s->scope, topic ? "min.compaction.lag.ms"
                                        : "log.cleaner.min.compaction.lag.ms");
    const struct config_key *most =
        config_key_find(s->scope, topic ? "max.compaction.lag.ms"
                                        : "log.cleaner.max.compaction.lag.ms");
    ASSERT(least != NULL && most != NULL);
    if (!sets(s, least->name) && !sets(s, most->name)) {
        return ERR_OK;
    }
    long long min = strtoll(setting_after(s, least), NULL, 10);
    long long max = strtoll(setting_after(s, most), NULL, 10);
    if (min <= max) {
        return ERR_OK;
    }
    decide_refuse(result, topic ? KAFKA_INVALID_CONFIG : KAFKA_INVALID_REQUEST,
                  "%s (%lld) must not be greater than %s (%lld).", least->name,
                  min, most->name, max);
    return ERR_INVALID;
}

/* Keys that wait for a feature level. The broker that received the request has
 * checked for a registry, which a dedicated controller does not run. */
static enum err check_new_keys(const struct image *image,
                               const struct image_config *configs, int n,
                               struct metadata_topic_result *result)
{
    const char *obstacle = schema_rules_obstacle(image, true, configs, n);
    if (obstacle != NULL) {
        decide_refuse(result, KAFKA_INVALID_CONFIG, "%s", obstacle);
        return ERR_INVALID;
    }
    for (int i = 0; i < n && image_level(image) < LEVEL_CONDITIONS; i++) {
        if (configs[i].value != NULL &&
            strcmp(configs[i].name, "append.conditions") == 0) {
            decide_refuse(result, KAFKA_INVALID_CONFIG,
                          "Cannot set append.conditions until the cluster "
                          "upgrade is finalized (flotilla cluster finalize).");
            return ERR_INVALID;
        }
    }
    return leader_racks_check(image, configs, n, result);
}

enum err decide_check_topic_configs(const struct decide *d,
                                    const struct image_config *configs, int n,
                                    struct metadata_topic_result *result)
{
    struct settings all = {.image = d->image,
                           .scope = CONFIG_TOPIC,
                           .node = -1,
                           .configs = configs,
                           .n_configs = n};
    if (n > LIMIT_TOPIC_CONFIGS) {
        decide_refuse(result, KAFKA_INVALID_CONFIG,
                      "Too many configs: at most %d can be set in one request "
                      "for a resource.",
                      LIMIT_TOPIC_CONFIGS);
        return ERR_INVALID;
    }
    for (int i = 0; i < n; i++) {
        if (configs[i].value == NULL) {
            decide_refuse(result, KAFKA_INVALID_CONFIG,
                          "Null value not supported for topic configs: %.100s",
                          configs[i].name);
            return ERR_INVALID;
        }
        if (check_one(CONFIG_TOPIC, &configs[i], result) != ERR_OK) {
            return ERR_INVALID;
        }
    }
    return check_new_keys(d->image, configs, n, result) == ERR_OK
               ? check_lags(&all, result)
               : ERR_INVALID;
}

static enum config_scope scope_of(const struct metadata_config_change *c)
{
    return c->topic != NULL      ? CONFIG_TOPIC
           : c->resource != NULL ? c->scope
                                 : CONFIG_BROKER;
}

/* How many groups, clients and users something is set for. */
static int resources_known(const struct image *image)
{
    const struct image_resource *all;
    return image_resources(image, CONFIG_GROUP, &all) +
           image_resources(image, CONFIG_CLIENT, &all) +
           image_resources(image, CONFIG_USER, &all);
}

/* What was set for a broker outlives it, and can be taken back. */
static bool only_takes_back(const struct image *image,
                            const struct metadata_config_change *c)
{
    const struct image_config *set;
    bool only = image_broker_configs(image, c->node, &set) > 0;
    for (int i = 0; i < c->n_configs; i++) {
        only = only && c->configs[i].value == NULL;
    }
    return only;
}

/* One that was unregistered may come back with an empty disk all the same. */
static bool only_replaces(const struct image *image,
                          const struct metadata_config_change *c)
{
    return c->n_configs == 1 && strcmp(c->configs->name, REPLACE_KEY) == 0 &&
           image_has_replica_on(image, c->node);
}

/* Keys that say something of one broker, never of all. */
static bool is_of_one_broker(const char *name)
{
    return strcmp(name, DRAIN_KEY) == 0 || strcmp(name, CORDON_KEY) == 0 ||
           strcmp(name, DRAIN_UNTIL_KEY) == 0 || strcmp(name, VOTER_KEY) == 0;
}

/* What all salts of unknown users hang on: the first one stays. */
static bool is_secret(const struct metadata_config_change *c)
{
    return c->topic == NULL && c->resource != NULL && c->scope == CONFIG_USER &&
           c->resource[0] == '\0' && c->n_configs == 1 &&
           strcmp(c->configs->name, CONFIG_SECRET) == 0 &&
           c->configs->value != NULL;
}

static enum err check_resource(struct decide *d,
                               const struct metadata_config_change *c,
                               const struct image_topic *topic,
                               struct metadata_topic_result *result)
{
    if (c->topic != NULL && topic == NULL) {
        decide_refuse(result, KAFKA_UNKNOWN_TOPIC_OR_PARTITION,
                      "The topic '%.200s' does not exist.", c->topic);
        return ERR_INVALID;
    }
    if (c->resource != NULL && c->topic == NULL) {
        if (c->scope < CONFIG_GROUP ||
            (c->resource[0] == '\0' && !is_secret(c))) {
            decide_refuse(result, KAFKA_INVALID_REQUEST,
                          "The config resource name must not be empty.");
            return ERR_INVALID;
        }
        if (c->scope == CONFIG_USER && image_level(d->image) < LEVEL_SECURITY) {
            decide_refuse(
                result, KAFKA_UNSUPPORTED_VERSION,
                "SCRAM credentials are not available until the cluster upgrade "
                "is finalized (flotilla cluster finalize).");
            return ERR_INVALID;
        }
        if (image_resource(d->image, c->scope, c->resource) == NULL &&
            d->n_new_resources++ + resources_known(d->image) >=
                LIMIT_CONFIG_RESOURCES) {
            decide_refuse(
                result, KAFKA_POLICY_VIOLATION,
                "The cluster has reached its limit of %d groups, clients and "
                "users with configs, quotas or credentials. Delete unused "
                "ones.",
                LIMIT_CONFIG_RESOURCES);
            return ERR_INVALID;
        }
    } else if (c->topic == NULL && c->node != -1 &&
               image_broker(d->image, c->node) == NULL &&
               !only_takes_back(d->image, c) && !only_replaces(d->image, c)) {
        decide_refuse(result, KAFKA_INVALID_REQUEST,
                      "No broker with id %d is registered.", c->node);
        return ERR_INVALID;
    }
    if (c->n_configs > LIMIT_TOPIC_CONFIGS) {
        decide_refuse(result, KAFKA_INVALID_CONFIG,
                      "Too many configs: at most %d can be set in one request "
                      "for a resource.",
                      LIMIT_TOPIC_CONFIGS);
        return ERR_INVALID;
    }
    return ERR_OK;
}

/* Replicas could not leave yet, and whoever waited for it would not know why.
 */
static enum err check_level(const struct decide *d,
                            const struct image_config *config,
                            struct metadata_topic_result *result)
{
    bool moves = strcmp(config->name, VOTER_KEY) == 0 ||
                 (strcmp(config->name, DRAIN_KEY) == 0 &&
                  drain_read(config->value) >= DRAIN_REPLICAS) ||
                 (strcmp(config->name, BALANCE_KEY) == 0 &&
                  strcmp(config->value, "once") == 0);
    bool replaces = strcmp(config->name, REPLACE_KEY) == 0 &&
                    strcmp(config->value, "ask") != 0;
    if (replaces && image_level(d->image) < LEVEL_DISKS) {
        decide_refuse(result, KAFKA_UNSUPPORTED_VERSION,
                      "Disks cannot be replaced until all brokers are upgraded "
                      "and the upgrade is finalized: see `flotilla cluster "
                      "status`, then run `flotilla cluster finalize`.");
        return ERR_INVALID;
    }
    if (!moves || image_level(d->image) >= LEVEL_MEMBERS) {
        return ERR_OK;
    }
    decide_refuse(result, KAFKA_UNSUPPORTED_VERSION,
                  "Replicas cannot be moved until all brokers are upgraded and "
                  "the upgrade is finalized: see `flotilla cluster status`, "
                  "then run `flotilla cluster finalize`.");
    return ERR_INVALID;
}

/* Names of hosts are looked up at a start alone. */
static enum err check_addresses(const struct image_config *config,
                                struct metadata_topic_result *result)
{
    struct config_override o;
    const char *list = config->value;
    if (strcmp(config->name, "max.connections.per.ip.overrides") != 0) {
        return ERR_OK;
    }
    while (config_override_next(&list, &o)) {
        if (!config_is_address(o.host)) {
            decide_refuse(result, KAFKA_INVALID_REQUEST,
                          "%.100s in %s is a host name; use an IP address.",
                          o.host, config->name);
            return ERR_INVALID;
        }
    }
    return ERR_OK;
}

/* The directory of a broker that has only one, that broker alone knows. */
static enum err check_cordon(const struct decide *d, node_id node,
                             const struct image_config *config,
                             struct metadata_topic_result *result)
{
    char why[384];
    if (strcmp(config->name, CORDON_KEY) != 0) {
        return ERR_OK;
    }
    const struct image_broker *b = image_broker(d->image, node);
    if (b == NULL || b->dirs == NULL ||
        config_cordon_check(config->value, b->dirs, why, sizeof why) ==
            ERR_OK) {
        return ERR_OK;
    }
    decide_refuse(result, KAFKA_INVALID_REQUEST, "%s", why);
    return ERR_INVALID;
}

/* A listener's keystore or truststore; the broker itself has opened it. */
static enum err check_store(const struct decide *d, node_id node,
                            const struct image_config *config,
                            struct metadata_topic_result *result)
{
    const struct image_config *set;
    if (config->value == NULL) {
        return ERR_OK;
    }
    if (image_level(d->image) < LEVEL_ROLES) {
        decide_refuse(result, KAFKA_UNSUPPORTED_VERSION,
                      "Cannot update %.200s until the cluster upgrade is "
                      "finalized (flotilla cluster finalize).",
                      config->name);
    } else if (node == -1) {
        decide_refuse(
            result, KAFKA_INVALID_REQUEST,
            "Cannot update %.200s for all brokers: it is a per-broker config. "
            "Set it for each broker (`flotilla config set --node ID`).",
            config->name);
    } else if (strlen(config->value) >= CONFIG_VALUE_MAX) {
        decide_refuse(
            result, KAFKA_INVALID_REQUEST,
            "Cannot update %.200s: its value is longer than %d bytes.",
            config->name, CONFIG_VALUE_MAX - 1);
    } else if (image_broker_configs(d->image, node, &set) >=
               STORE_SETTINGS_MAX) {
        decide_refuse(result, KAFKA_INVALID_REQUEST,
                      "Cannot update %.200s: broker %d has reached its limit "
                      "of %d dynamic configs. Delete unused ones.",
                      config->name, (int)node, STORE_SETTINGS_MAX);
    } else {
        return ERR_OK;
    }
    return ERR_INVALID;
}

static bool is_ignored(const struct image *image,
                       const struct metadata_config_change *c,
                       const struct image_config *config)
{
    return scope_of(c) == CONFIG_BROKER &&
           image_level(image) >= LEVEL_IGNORED_KEYS &&
           config_ignored_key(config->name) != NULL &&
           (config->value == NULL || config->value[0] == '\0');
}

/* Unknown keys must leave space for those that have an effect. */
static enum err check_ignored(const struct decide *d,
                              const struct metadata_config_change *c,
                              struct metadata_topic_result *result)
{
    const struct image_config *set;
    int n_set = image_broker_configs(d->image, c->node, &set);
    int before = 0, added = 0;
    for (int i = 0; i < n_set; i++) {
        before += config_ignored_key(set[i].name) != NULL;
    }
    for (int i = 0; i < c->n_configs; i++) {
        const struct image_config *config = &c->configs[i];
        if (is_ignored(d->image, c, config)) {
            added +=
                (config->value != NULL) -
                (image_broker_config(d->image, c->node, config->name) != NULL);
        }
    }
    if (added <= 0 || before + added <= CONFIG_IGNORED_KEYS_MAX) {
        return ERR_OK;
    }
    decide_refuse(result, KAFKA_INVALID_CONFIG,
                  "Too many unknown broker configs: at most %d can be set for "
                  "a resource. They have no effect; delete unused ones.",
                  CONFIG_IGNORED_KEYS_MAX);
    return ERR_INVALID;
}

static enum err check_all(const struct decide *d,
                          const struct metadata_config_change *c,
                          const struct image_topic *topic,
                          struct metadata_topic_result *result)
{
    enum config_scope scope = scope_of(c);
    struct settings all = {d->image, scope,      topic,
                           c->node,  c->configs, c->n_configs};
    for (int i = 0; i < c->n_configs; i++) {
        const struct image_config *config = &c->configs[i];
        if (is_ignored(d->image, c, config)) {
            continue;
        }
        if (scope == CONFIG_BROKER && config_store_key(config->name) != NULL) {
            if (check_store(d, c->node, config, result) != ERR_OK) {
                return ERR_INVALID;
            }
            continue;
        }
        if (check_one(scope, config, result) != ERR_OK) {
            return ERR_INVALID;
        }
        if (scope == CONFIG_BROKER && config->value != NULL &&
            config_key_find(scope, config->name)->read_only) {
            decide_refuse(result, KAFKA_INVALID_REQUEST,
                          "Cannot update these configs dynamically: %s; set "
                          "it in server.properties and restart the broker.",
                          config->name);
            return ERR_INVALID;
        }
        if (scope == CONFIG_BROKER && config->value != NULL && c->node == -1 &&
            (is_of_one_broker(config->name) ||
             (strcmp(config->name, REPLACE_KEY) == 0 &&
              strcmp(config->value, "once") == 0))) {
            decide_refuse(
                result, KAFKA_INVALID_REQUEST,
                "Cannot update %s for all brokers: it is a per-broker config. "
                "Set it for each broker (`flotilla config set --node ID`).",
                config->name);
            return ERR_INVALID;
        }
        if (scope == CONFIG_BROKER && config->value != NULL && c->node != -1 &&
            (strcmp(config->name, BALANCE_KEY) == 0 ||
             strcmp(config->name, DELETE_GRACE_KEY) == 0)) {
            decide_refuse(result, KAFKA_INVALID_REQUEST,
                          "Cannot update %s for one broker: it is a "
                          "cluster-wide config. Set it without a broker id "
                          "(`flotilla config set` without --node).",
                          config->name);
            return ERR_INVALID;
        }
        if (scope == CONFIG_BROKER && config->value != NULL &&
            (check_level(d, config, result) != ERR_OK ||
             check_addresses(config, result) != ERR_OK ||
             tier_settings_check_default(d->image, config, result) != ERR_OK ||
             check_cordon(d, c->node, config, result) != ERR_OK)) {
            return ERR_INVALID;
        }
    }
    if (check_new_keys(d->image, c->configs, c->n_configs, result) != ERR_OK ||
        (scope == CONFIG_BROKER && check_ignored(d, c, result) != ERR_OK)) {
        return ERR_INVALID;
    }
    const struct tier_settings tier = {topic, c->configs, c->n_configs};
    if (topic != NULL &&
        (decide_check_registry_configs(d, topic, c, result) != ERR_OK ||
         tier_settings_check(d, &tier, result) != ERR_OK)) {
        return ERR_INVALID;
    }
    if (scope == CONFIG_GROUP) {
        return share_settings_check(d, c, result) == ERR_OK
                   ? group_timeouts_check(d, c, result)
                   : ERR_INVALID;
    }
    return scope == CONFIG_TOPIC || scope == CONFIG_BROKER
               ? check_lags(&all, result)
               : ERR_OK;
}

static bool is_known(const struct metadata_config_change *c,
                     const struct image_config *config)
{
    return config_key_find(scope_of(c), config->name) != NULL ||
           (scope_of(c) == CONFIG_BROKER &&
            config_store_key(config->name) != NULL);
}

static bool names(const struct metadata_config_change *c, const char *key)
{
    for (int k = 0; k < c->n_configs; k++) {
        if (strcmp(c->configs[k].name, key) == 0) {
            return true;
        }
    }
    return false;
}

/* The end of one drain is not that of the next. */
static void forget_drain_end(struct decide *d,
                             const struct metadata_config_change *c)
{
    if (scope_of(c) == CONFIG_BROKER && names(c, DRAIN_KEY) &&
        !names(c, DRAIN_UNTIL_KEY) &&
        image_broker_config(d->image, c->node, DRAIN_UNTIL_KEY) != NULL) {
        record_put_broker_config(decide_records(d), c->node, DRAIN_UNTIL_KEY,
                                 NULL);
    }
}

void decide_alter_configs(struct decide *d, const struct change *change)
{
    for (int i = 0; i < change->n; i++) {
        const struct metadata_config_change *c = &change->u.configs[i];
        struct metadata_topic_result *result = &d->answer.results[i];
        const struct image_topic *topic =
            c->topic == NULL
                ? NULL
                : image_topic(d->image, c->topic, strlen(c->topic));
        if (check_resource(d, c, topic, result) != ERR_OK ||
            check_all(d, c, topic, result) != ERR_OK || change->validate_only ||
            (is_secret(c) &&
             image_resource(d->image, CONFIG_USER, "") != NULL)) {
            continue;
        }
        forget_drain_end(d, c);
        for (int k = 0; k < c->n_configs; k++) {
            const struct image_config *config = &c->configs[k];
            if (!is_known(c, config) && !is_ignored(d->image, c, config)) {
                continue;
            }
            if (topic != NULL) {
                record_put_topic_config(decide_records(d), &topic->id,
                                        config->name, config->value);
            } else if (c->resource != NULL) {
                record_put_config(decide_records(d), c->scope, c->resource,
                                  config->name, config->value);
            } else {
                record_put_broker_config(decide_records(d), c->node,
                                         config->name, config->value);
            }
        }
        if (topic != NULL) {
            const struct tier_settings tier = {topic, c->configs, c->n_configs};
            tier_settings_commit(d, &tier, &topic->id);
        }
    }
}
