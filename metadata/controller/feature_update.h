/* Decides UpdateFeatures requests (decide_features in decide.h), and whether
 * the feature level can be raised. As in Kafka, a request changes all the
 * features that it names or none. Pure; runs on the controller's thread. */
#ifndef METADATA_CONTROLLER_FEATURE_UPDATE_H
#define METADATA_CONTROLLER_FEATURE_UPDATE_H

#include "metadata/image/features.h"

/* Whether a registered broker has reported its supported feature levels. */
enum levels_told {
    LEVELS_TOLD,
    LEVELS_NOT_TOLD, /* no report yet, or a release without feature levels */
    LEVELS_DOWN      /* the broker is down, and may return with any release */
};
typedef enum levels_told (*levels_told_fn)(void *arg,
                                           const struct image_broker *broker,
                                           struct levels *out);
/* Whether every registered broker supports this level. If not, `why` gets a
 * phrase that names the brokers without support. */
bool features_level_is_supported(const struct image *image, unsigned level,
                                 levels_told_fn told, void *arg, char *why,
                                 size_t why_size);

#endif
