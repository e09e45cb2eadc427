#include "metadata/tier/tier_settings.h"

#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "metadata/image/config_effective.h"
#include "metadata/image/record.h"

#define FREEZE_KEY "remote.log.copy.disable"
#define DELETE_KEY "remote.log.delete.on.disable"
#define POLICY_KEY "cleanup.policy"
/* The value of local.retention.* that means "the same as retention.*". */
#define LOCAL_RETENTION_AS_TOTAL (-2)

/* The request's last entry for a key, or NULL. */
static const struct image_config *requested(const struct tier_settings *s,
                                            const char *name)
{
    for (int i = s->n_configs - 1; i >= 0; i--) {
        if (strcmp(s->configs[i].name, name) == 0) {
            return &s->configs[i];
        }
    }
    return NULL;
}

/* The effective value after the request. */
static const char *value_after(const struct image *image,
                               const struct broker_config *config,
                               const struct tier_settings *s, const char *name)
{
    const struct image_config *change = requested(s, name);
    if (change != NULL && change->value != NULL) {
        return change->value;
    }
    return config_topic_effective(
        image, change == NULL ? s->topic : NULL, config, -1,
        config_key_find(CONFIG_TOPIC, name), &(int){0});
}

/* For the boolean keys, none of which has a broker default. */
static bool is_true_after(const struct tier_settings *s, const char *name)
{
    char *value =
        config_spell(CONFIG_TOPIC, name, value_after(NULL, NULL, s, name));
    bool is_true = strcmp(value, "true") == 0;
    mem_free(value);
    return is_true;
}

bool tier_settings_enabled(const struct tier_settings *s)
{
    return requested(s, TIER_ENABLE_KEY) != NULL
               ? is_true_after(s, TIER_ENABLE_KEY)
               : s->topic->tiered;
}

const char *tier_cluster_obstacle(const struct image *image,
                                  const struct broker_config *config)
{
    if (config == NULL || !broker_config_is_set(config, "tier.url")) {
        return "Tiered storage needs an object store: set tier.url on all "
               "brokers and controllers.";
    }
    if (image_level(image) < LEVEL_RECOVERY) {
        return "Tiered storage is not available until the cluster upgrade is "
               "finalized (flotilla cluster finalize).";
    }
    return NULL;
}

const char *tier_settings_obstacle(const struct image *image,
                                   const struct broker_config *config,
                                   const struct tier_settings *s)
{
    if (s->topic->internal) {
        return "An internal topic cannot be tiered.";
    }
    if ((!s->topic->tiered || requested(s, POLICY_KEY) != NULL) &&
        strstr(value_after(image, config, s, POLICY_KEY), "compact") != NULL) {
        return "A topic cannot be both compacted and tiered: " TIER_ENABLE_KEY
               "=true needs " POLICY_KEY "=delete.";
    }
    return s->topic->tiered ? NULL : tier_cluster_obstacle(image, config);
}

static enum err check_retention(const struct decide *d,
                                const struct tier_settings *s,
                                const char *local_key,
                                struct metadata_topic_result *result)
{
    const char *total_key = local_key + strlen("local.");
    long long local =
        strtoll(value_after(d->image, d->config, s, local_key), NULL, 10);
    long long total =
        strtoll(value_after(d->image, d->config, s, total_key), NULL, 10);
    bool affected = !s->topic->tiered || requested(s, local_key) != NULL ||
                    requested(s, total_key) != NULL ||
                    requested(s, FREEZE_KEY) != NULL;
    if (!affected || local == LOCAL_RETENTION_AS_TOTAL || local == total) {
        return ERR_OK;
    }
    if (total >= 0 && (local < 0 || local > total)) {
        decide_refuse(result, KAFKA_INVALID_CONFIG,
                      "%s (%lld%s) must not exceed %s (%lld), which covers "
                      "both tiers.",
                      local_key, local, local < 0 ? ", no limit" : "",
                      total_key, total);
        return ERR_INVALID;
    }
    if (is_true_after(s, FREEZE_KEY)) {
        decide_refuse(result, KAFKA_INVALID_CONFIG,
                      "With " FREEZE_KEY
                      "=true, new records stay on the local "
                      "disks, so %s (%lld) must be -2 or equal to %s (%lld).",
                      local_key, local, total_key, total);
        return ERR_INVALID;
    }
    return ERR_OK;
}

enum err tier_settings_check(const struct decide *d,
                             const struct tier_settings *s,
                             struct metadata_topic_result *result)
{
    if (!tier_settings_enabled(s)) {
        if (!s->topic->tiered || is_true_after(s, DELETE_KEY)) {
            return ERR_OK;
        }
        decide_refuse(result, KAFKA_INVALID_CONFIG,
                      "Disabling tiered storage deletes the remote records. "
                      "To confirm, also set " DELETE_KEY
                      "=true. To keep them "
                      "and only stop uploads, set " FREEZE_KEY
                      "=true instead.");
        return ERR_INVALID;
    }
    const char *obstacle = tier_settings_obstacle(d->image, d->config, s);
    if (obstacle != NULL) {
        decide_refuse(result, KAFKA_INVALID_CONFIG, "%s", obstacle);
        return ERR_INVALID;
    }
    /* A link or a restore copies retention.* from its source, and must not
     * fail because of local settings. The lower limit then applies. */
    if (mirror_is_read_only(s->topic->mirror.state)) {
        return ERR_OK;
    }
    return check_retention(d, s, "local.retention.ms", result) == ERR_OK
               ? check_retention(d, s, "local.retention.bytes", result)
               : ERR_INVALID;
}

void tier_settings_commit(struct decide *d, const struct tier_settings *s,
                          const struct uuid *topic)
{
    if (tier_settings_enabled(s) != s->topic->tiered) {
        record_put_topic_tiered(decide_records(d), topic, !s->topic->tiered);
    }
}

enum err tier_settings_check_default(const struct image *image,
                                     const struct image_config *config,
                                     struct metadata_topic_result *result)
{
    const struct image_topic *const *topics = NULL;
    if (strcmp(config->name, "log." POLICY_KEY) != 0 ||
        strstr(config->value, "compact") == NULL) {
        return ERR_OK;
    }
    for (int i = 0, n = image_topics(image, &topics); i < n; i++) {
        if (topics[i]->tiered &&
            image_topic_config(topics[i], POLICY_KEY) == NULL) {
            decide_refuse(result, KAFKA_INVALID_CONFIG,
                          "This default would compact the tiered topic %.100s. "
                          "Set " POLICY_KEY "=delete on the topic first.",
                          topics[i]->name);
            return ERR_INVALID;
        }
    }
    return ERR_OK;
}
