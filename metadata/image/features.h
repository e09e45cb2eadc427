/* Features: what Kafka calls the versions of parts of a cluster that its
 * clients and tools ask for, and the cluster's level, which is one of them.
 * Pure: what they are now, and what may be made of them. */
#ifndef METADATA_IMAGE_FEATURES_H
#define METADATA_IMAGE_FEATURES_H

#include "metadata/image/image.h"

#define FEATURE_LEVEL "flotilla.level"
/* Who raises this one has upgraded the cluster, and raises the level too. */
#define FEATURE_METADATA "metadata.version"
/* Whether groups may have the newer protocol. */
#define FEATURE_GROUPS "group.version"
/* How Kafka's controllers begin when they refuse; the reason follows. */
#define FEATURES_REFUSED                                                     \
    "The update failed for all features since the following feature had an " \
    "error: "

struct feature {
    const char *name;
    uint16_t min, max;      /* that this release supports */
    uint16_t at[LEVEL_END]; /* what it is at each level, where it was not set */
    bool rises_only;
};
/* Those that this release knows; how many. */
int features_known(const struct feature **out);
/* NULL: none is called so. */
const struct feature *feature_find(const struct feature *features, int n,
                                   const char *name);
/* The version that the cluster has now; *epoch (may be NULL): since which entry
 * of the metadata's log, 0 where the level gives it. */
uint16_t feature_version(const struct image *image,
                         const struct feature *feature, uint64_t *epoch);

bool features_have_groups(const struct image *image);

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
bool features_level_is_free(const struct image *image, unsigned level,
                            levels_told_fn told, void *arg, char *why,
                            size_t why_size);

#endif
