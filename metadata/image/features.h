/* Features: what Kafka calls the versions of parts of a cluster that its
 * clients and tools ask for, and the cluster's level, which is one of them.
 * Pure queries; metadata/controller/feature_update.h changes them. */
#ifndef METADATA_IMAGE_FEATURES_H
#define METADATA_IMAGE_FEATURES_H

#include "metadata/image/image.h"

#define FEATURE_LEVEL "flotilla.level"
/* Who raises this one has upgraded the cluster, and raises the level too. */
#define FEATURE_METADATA "metadata.version"
/* Whether groups may have the newer protocol. */
#define FEATURE_GROUPS "group.version"
#define FEATURE_SHARE "share.version"
#define FEATURE_STREAMS "streams.version"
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
/* For FEATURE_SHARE and FEATURE_STREAMS: the version is above 0, and the
 * cluster's level allows their records. */
bool feature_is_enabled(const struct image *image, const char *name);
bool features_have_share_groups(const struct image *image);

#endif
