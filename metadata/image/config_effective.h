/* Resolves a configuration key's effective value from its sources. */
#ifndef METADATA_IMAGE_CONFIG_EFFECTIVE_H
#define METADATA_IMAGE_CONFIG_EFFECTIVE_H

#include "config/keys.h"
#include "metadata/image/image.h"

/* This cleanup.policy without `compact`: "delete" or "". */
const char *config_policy_without_compaction(const char *policy);
/* The effective value of a topic key. In order of precedence: topic override,
 * dynamic broker setting, static broker setting, default. *source gets the
 * config_source of DescribeConfigs (1 to 5). A tiered topic does not inherit
 * compaction. */
const char *config_topic_effective(const struct image *image,
                                   const struct image_topic *topic,
                                   const struct broker_config *broker,
                                   node_id node, const struct config_key *key,
                                   int *source);
/* The effective value of a dynamic broker key: per-broker dynamic, cluster-wide
 * dynamic, static, default. `image` may be NULL. Read the value again at each
 * use, or after each change to a broker's configuration. */
const char *config_broker_effective(const struct image *image,
                                    const struct broker_config *broker,
                                    node_id node, const char *name);
int64_t config_broker_effective_int(const struct image *image,
                                    const struct broker_config *broker,
                                    node_id node, const char *name);

#endif
