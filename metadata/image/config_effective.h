/* Which of the places where a topic's key can be set decides. */
#ifndef METADATA_IMAGE_CONFIG_EFFECTIVE_H
#define METADATA_IMAGE_CONFIG_EFFECTIVE_H

#include "config/keys.h"
#include "metadata/image/image.h"

/* Effective value of a topic key: topic override, dynamic broker, static
 * broker, default; `source` is DescribeConfigs' number (1, 2, 3, 4, 5). */
const char *config_topic_effective(const struct image *image,
                                   const struct image_topic *topic,
                                   const struct broker_config *broker,
                                   node_id node, const struct config_key *key,
                                   int *source);
/* Of a broker key that can be changed while the broker runs: dynamic of this
 * broker, of all, static, default. `image` may be NULL. To be asked for when it
 * is needed, or at each change of a broker's configuration. */
const char *config_broker_effective(const struct image *image,
                                    const struct broker_config *broker,
                                    node_id node, const char *name);
int64_t config_broker_effective_int(const struct image *image,
                                    const struct broker_config *broker,
                                    node_id node, const char *name);

#endif
