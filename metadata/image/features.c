/* The table of features, and their current versions. */
#include "metadata/image/features.h"

#include <string.h>

#include "base/assert.h"

static const struct feature features[] = {
    {.name = FEATURE_LEVEL,
     .min = LEVEL_OLDEST,
     .max = LEVEL_NEWEST,
     .at = {LEVEL_NONE,    LEVEL_FEATURES,      LEVEL_LARGE,
            LEVEL_MEMBERS, LEVEL_SECURITY,      LEVEL_TRANSACTIONS,
            LEVEL_DISKS,   LEVEL_ACLS,          LEVEL_GROUPS,
            LEVEL_AUDIT,   LEVEL_DIRECTORIES,   LEVEL_APART,
            LEVEL_HISTORY, LEVEL_ROLES,         LEVEL_ROUTING,
            LEVEL_QUEUES,  LEVEL_LINKS,         LEVEL_RECOVERY,
            LEVEL_SCHEMAS, LEVEL_TXN_ADDITIONS, LEVEL_ROLL_ENTRIES},
     .rises_only = true},
    /* Version 1 enables consumer groups (KIP-848). */
    {.name = FEATURE_GROUPS,
     .max = 1,
     .at = {[LEVEL_GROUPS] = 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1}},
    /* The newest metadata version is 30 in Kafka 4.3, and 33 in 4.4. */
    {.name = FEATURE_METADATA,
     .min = 7,
     .max = 33,
     .at = {30, 30, 30, 30, 30, 30, 30, 30, 30, 30, 30,
            30, 30, 30, 30, 30, 30, 30, 33, 33, 33},
     .rises_only = true},
    /* Version 1 enables share groups (KIP-932). */
    {.name = FEATURE_SHARE,
     .max = 1,
     .at = {[LEVEL_QUEUES] = 1, 1, 1, 1, 1, 1}},
    /* Version 1 enables streams groups (KIP-1071). */
    {.name = FEATURE_STREAMS,
     .max = 1,
     .at = {[LEVEL_QUEUES] = 1, 1, 1, 1, 1, 1}},
    /* With version 2, producers get a new epoch after each transaction
     * (KIP-890). */
    {.name = "transaction.version",
     .max = 2,
     .at = {0, 0, 0, 0, 0, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2}},
};
#define N_FEATURES ((int)(sizeof features / sizeof *features))

int features_known(const struct feature **out)
{
    *out = features;
    return N_FEATURES;
}

const struct feature *feature_find(const struct feature *among, int n,
                                   const char *name)
{
    for (int i = 0; i < n; i++) {
        if (strcmp(among[i].name, name) == 0) {
            return &among[i];
        }
    }
    return NULL;
}

uint16_t feature_version(const struct image *image,
                         const struct feature *feature, uint64_t *epoch)
{
    const struct image_feature *set;
    int n = image_features(image, &set);
    unsigned level = image_level(image);
    ASSERT(level <= LEVEL_NEWEST); /* a newer level is never applied */
    for (int i = 0; i < n; i++) {
        if (strcmp(set[i].name, feature->name) == 0) {
            if (epoch != NULL) {
                *epoch = set[i].epoch;
            }
            return set[i].version;
        }
    }
    if (epoch != NULL) {
        *epoch = 0;
    }
    return feature->at[level];
}

bool features_have_groups(const struct image *image)
{
    const struct feature *f =
        feature_find(features, N_FEATURES, FEATURE_GROUPS);
    return feature_version(image, f, NULL) > 0;
}

bool feature_is_enabled(const struct image *image, const char *name)
{
    const struct feature *f = feature_find(features, N_FEATURES, name);
    return f->at[image_level(image)] > 0 && feature_version(image, f, NULL) > 0;
}

bool features_have_share_groups(const struct image *image)
{
    return feature_is_enabled(image, FEATURE_SHARE);
}
