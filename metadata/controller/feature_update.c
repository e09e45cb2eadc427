#include "metadata/controller/feature_update.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "metadata/controller/decide.h"
#include "metadata/image/record.h"

/* ---- the feature level --------------------------------------------------- */
/* Whether `broker` prevents raising the cluster to `level`. If so, `why` gets
 * the reason. */
static bool blocks_level(const struct image_broker *broker, unsigned level,
                         levels_told_fn told, void *arg, char *why, size_t size)
{
    struct levels levels = {0};
    switch (told(arg, broker, &levels)) {
        case LEVELS_DOWN:
            snprintf(why, size, "broker %d is down", broker->node);
            return true;
        case LEVELS_NOT_TOLD:
            snprintf(why, size, "broker %d runs an older release",
                     broker->node);
            return true;
        case LEVELS_TOLD:
            break;
    }
    snprintf(why, size, "broker %d supports levels %u to %u", broker->node,
             levels.oldest, levels.newest);
    return !levels_include(levels, level);
}

/* An ACL that an earlier release stored without a meaning must not become a
 * membership, which would make the ACLs of its role match. */
static bool has_stored_membership(const struct image *image, unsigned level,
                                  char *why, size_t size)
{
    const struct memberships *all = &image_acls(image)->memberships;
    if (all->n == 0 || level < LEVEL_ACL_ROLES ||
        image_level(image) >= LEVEL_ACL_ROLES) {
        return false;
    }
    snprintf(why, size,
             "%d ACL(s) would become role memberships; first delete the ACL of "
             "%.40s on the user Role:%.30s",
             all->n, all->list[0].member, all->list[0].role);
    return true;
}

bool features_level_is_supported(const struct image *image, unsigned level,
                                 levels_told_fn told, void *arg, char *why,
                                 size_t why_size)
{
    ASSERT(why_size > 0);
    const struct image_broker *const *brokers;
    int n = image_brokers(image, &brokers);
    size_t used = 0;
    why[0] = '\0';
    for (int i = 0; i < n; i++) {
        char one[80];
        if (blocks_level(brokers[i], level, told, arg, one, sizeof one) &&
            used < why_size) {
            used += (size_t)snprintf(why + used, why_size - used, "%s%s",
                                     used > 0 ? ", " : "", one);
        }
    }
    return used == 0 && !has_stored_membership(image, level, why, why_size);
}

/* ---- deciding ------------------------------------------------------------ */
/* The cluster's feature level after the whole request. */
static unsigned level_wanted(const struct decide *d,
                             const struct change *change)
{
    unsigned level = image_level(d->image);
    for (int i = 0; i < change->n; i++) {
        const struct metadata_feature_change *c = &change->u.features[i];
        if (strcmp(c->name, FEATURE_LEVEL) == 0 && c->version > level) {
            level = c->version;
        }
        if (strcmp(c->name, FEATURE_METADATA) == 0 &&
            c->how == FEATURE_UPGRADE && level < LEVEL_NEWEST) {
            level = LEVEL_NEWEST;
        }
    }
    return level;
}

/* Scripts for earlier releases finalize with a version that is lower than
 * today's. That raises the level, and leaves the version to follow it. */
static bool only_finalizes(const struct feature *f,
                           const struct metadata_feature_change *c)
{
    return strcmp(c->name, FEATURE_METADATA) == 0 &&
           c->how == FEATURE_UPGRADE && c->version == f->at[LEVEL_NONE];
}

/* Returns false if the update is rejected. Uses Kafka's messages where they
 * exist, because tools print them. */
static bool check_one(const struct decide *d,
                      const struct metadata_feature_change *c, unsigned level,
                      struct metadata_topic_result *result)
{
    const enum kafka_error wrong = KAFKA_INVALID_UPDATE_VERSION;
    const struct feature *f = feature_find(d->features, d->n_features, c->name);
    if (f == NULL) {
        decide_refuse(result, wrong,
                      "Invalid update version %u for feature %.100s. The "
                      "cluster does not support this feature.",
                      c->version, c->name);
        return false;
    }
    if (only_finalizes(f, c)) {
        return true;
    }
    uint16_t now = feature_version(d->image, f, NULL);
    if (c->version < f->min || c->version > f->max) {
        decide_refuse(result, wrong,
                      "Invalid update version %u for feature %s. The cluster "
                      "only supports versions %u-%u",
                      c->version, f->name, f->min, f->max);
    } else if (c->version < now && c->how == FEATURE_UPGRADE) {
        decide_refuse(result, wrong,
                      "Invalid update version %u for feature %s. Can't "
                      "downgrade the version of this feature without setting "
                      "the upgrade type to either safe or unsafe downgrade.",
                      c->version, f->name);
    } else if (c->version < now && f->rises_only) {
        decide_refuse(result, wrong,
                      "Unsupported %s downgrade from %u to %u. Data written "
                      "since the upgrade would be unreadable.",
                      f->name, now, c->version);
    } else if (c->version > now && c->how != FEATURE_UPGRADE) {
        decide_refuse(result, wrong,
                      "Invalid update version %u for feature %s. Can't "
                      "downgrade to a newer version.",
                      c->version, f->name);
    } else if (c->version != now && level < LEVEL_FEATURES) {
        decide_refuse(result, wrong,
                      "%s cannot be changed until the cluster is at feature "
                      "level %d: run `flotilla cluster finalize`.",
                      f->name, LEVEL_FEATURES);
    }
    return result->error == KAFKA_NONE;
}

static bool check_level(struct decide *d, unsigned level)
{
    ASSERT(level >= image_level(d->image));
    char why[160];
    if (level == image_level(d->image) ||
        features_level_is_supported(d->image, level, d->levels, d->usable_arg,
                                    why, sizeof why)) {
        return true;
    }
    for (int i = 0; i < d->answer.n_results; i++) {
        decide_refuse(
            &d->answer.results[i], KAFKA_INVALID_UPDATE_VERSION,
            "The cluster cannot be upgraded to feature level %u yet: %s.",
            level, why);
    }
    return false;
}

/* For a validate-only request: says when the level will be raised. */
static void describe_upgrade(struct decide *d, unsigned level)
{
    char when[64] = "";
    long long minutes = (d->rises_ms + 59999) / 60000;
    if (level == image_level(d->image)) {
        return;
    }
    if (d->rises_ms >= 0) {
        snprintf(when, sizeof when, "automatically in %lld h %lld min, or ",
                 minutes / 60, minutes % 60);
    }
    snprintf(d->answer.sentence, sizeof d->answer.sentence,
             "The cluster can be upgraded to feature level %u %swith `flotilla "
             "cluster finalize`.",
             level, when);
}

void decide_features(struct decide *d, const struct change *change)
{
    unsigned level = level_wanted(d, change);
    bool fine = true;
    for (int i = 0; i < change->n; i++) {
        fine = check_one(d, &change->u.features[i], level,
                         &d->answer.results[i]) &&
               fine;
    }
    if (!fine || !check_level(d, level)) {
        return;
    }
    if (change->validate_only) {
        describe_upgrade(d, level);
        return;
    }
    if (level > image_level(d->image)) {
        record_put_feature(decide_records(d), FEATURE_LEVEL, (uint16_t)level,
                           0);
    }
    for (int i = 0; i < change->n; i++) {
        const struct metadata_feature_change *c = &change->u.features[i];
        const struct feature *f =
            feature_find(d->features, d->n_features, c->name);
        ASSERT(f != NULL); /* check_one rejects unknown features */
        if (strcmp(c->name, FEATURE_LEVEL) != 0 && !only_finalizes(f, c) &&
            c->version != feature_version(d->image, f, NULL)) {
            record_put_feature(decide_records(d), c->name, c->version, 0);
        }
    }
}
