/* The rules for the settings of tiered topics. A stored remote.storage.enable
 * tiers nothing, because earlier releases accepted and ignored the key. Only a
 * request that sets the key does. Pure. */
#ifndef METADATA_TIER_TIER_SETTINGS_H
#define METADATA_TIER_TIER_SETTINGS_H

#include "metadata/controller/decide.h"

#define TIER_ENABLE_KEY "remote.storage.enable"

/* A request for one topic. A NULL value removes the topic's override. */
struct tier_settings {
    const struct image_topic *topic; /* for a new topic, one without configs */
    const struct image_config *configs;
    int n_configs;
};

/* Whether the topic is tiered after the request. */
bool tier_settings_enabled(const struct tier_settings *s);
/* Why the cluster can tier no new topic, as a sentence; NULL if it can. */
const char *tier_cluster_obstacle(const struct image *image,
                                  const struct broker_config *config);
/* The same for one topic, with its settings after the request. */
const char *tier_settings_obstacle(const struct image *image,
                                   const struct broker_config *config,
                                   const struct tier_settings *s);
/* The values must be valid for their keys. ERR_INVALID: see `result`. */
MUST_USE enum err tier_settings_check(const struct decide *d,
                                      const struct tier_settings *s,
                                      struct metadata_topic_result *result);
/* Adds the record that switches tiering on or off, if the request does that. */
void tier_settings_commit(struct decide *d, const struct tier_settings *s,
                          const struct uuid *topic);
/* Rejects a broker default that would compact a tiered topic. */
MUST_USE enum err tier_settings_check_default(
    const struct image *image, const struct image_config *config,
    struct metadata_topic_result *result);

#endif
