/* Decides UpdateFeatures requests (decide_features in decide.h), and whether
 * the feature level can be raised. As in Kafka, a request changes all the
 * features that it names or none. Pure; runs on the controller's thread. */
#ifndef METADATA_CONTROLLER_FEATURE_UPDATE_H
#define METADATA_CONTROLLER_FEATURE_UPDATE_H

#include "metadata/image/features.h"

/* What a registered broker told of the levels that it supports. */
enum levels_told {
    LEVELS_TOLD,
    LEVELS_NOT_TOLD, /* yet, or it is of a release that knows none */
    LEVELS_DOWN      /* it is not there: nobody knows what it comes back as */
};
typedef enum levels_told (*levels_told_fn)(void *arg,
                                           const struct image_broker *broker,
                                           struct levels *out);
/* Whether every registered broker supports this level; else `why` says who does
 * not, as a part of a sentence. */
bool features_level_is_supported(const struct image *image, unsigned level,
                                 levels_told_fn told, void *arg, char *why,
                                 size_t why_size);

#endif
