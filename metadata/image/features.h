/* Kafka's versioned features, which clients and tools query. The cluster's
 * feature level is one of them. Pure queries;
 * metadata/controller/feature_update.h changes them. */
#ifndef METADATA_IMAGE_FEATURES_H
#define METADATA_IMAGE_FEATURES_H

#include "metadata/image/image.h"

#define FEATURE_LEVEL "flotilla.level"
/* Raising this feature finalizes an upgrade, so it also raises the feature
 * level. */
#define FEATURE_METADATA "metadata.version"
/* Enables consumer groups (KIP-848). */
#define FEATURE_GROUPS "group.version"
#define FEATURE_SHARE "share.version"
#define FEATURE_STREAMS "streams.version"
/* The prefix of Kafka's error message. The reason follows it. */
#define FEATURES_REFUSED                                                     \
    "The update failed for all features since the following feature had an " \
    "error: "

struct feature {
    const char *name;
    uint16_t min, max;      /* the versions that this release supports */
    uint16_t at[LEVEL_END]; /* the default version, indexed by feature level */
    bool rises_only;
};
/* Sets *out to this release's features, and returns their number. */
int features_known(const struct feature **out);
/* Returns NULL for an unknown name. */
const struct feature *feature_find(const struct feature *features, int n,
                                   const char *name);
/* The feature's current version. *epoch, unless NULL, gets the index of the
 * metadata entry that set it, or 0 if it is the feature level's default. */
uint16_t feature_version(const struct image *image,
                         const struct feature *feature, uint64_t *epoch);

bool features_have_groups(const struct image *image);
/* Whether FEATURE_SHARE or FEATURE_STREAMS is usable: its version is above 0,
 * and the cluster's feature level allows its records. */
bool feature_is_enabled(const struct image *image, const char *name);
bool features_have_share_groups(const struct image *image);

#endif
