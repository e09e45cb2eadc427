/* What the handlers of backup and restore requests share with each other and
 * with the command. A broker keeps no state for a backup except a hold of
 * commits, and none for a restore except its topics' mirror state. Runs on the
 * request's shard. */
#ifndef NET_API_BACKUP_BACKUP_API_H
#define NET_API_BACKUP_BACKUP_API_H

#include "metadata/tier/tier_state.h"
#include "net/api/access.h"

/* The most topics or resources in a restore request, so that it takes only one
 * event loop iteration. */
#define LIMIT_RESTORE_ITEMS 100
/* How long one request may delay compaction. */
#define LIMIT_BACKUP_COMPACTION_DELAY_MS 60000

enum restore_action { RESTORE_VALIDATE, RESTORE_CREATE, RESTORE_FINISH };

_Static_assert(CONFIG_TOPIC == 0 && CONFIG_GROUP == 2 && CONFIG_CLIENT == 3 &&
                   CONFIG_USER == 4,
               "requests and manifests use these scopes as section numbers");

/* Checks the permission on the cluster, then the feature level. */
static inline enum kafka_error backup_api_admit(const struct request *rq,
                                                enum access op)
{
    enum kafka_error error = access_cluster(rq, op);
    if (error == KAFKA_NONE && image_level(rq->shard->image) < LEVEL_LINKS) {
        return KAFKA_UNSUPPORTED_VERSION;
    }
    return error;
}

/* An object's key does not show which topic names its records have had, so only
 * a client that may read all topics can attach objects. */
static inline enum kafka_error restore_admit_attach(const struct request *rq)
{
    return access_every_topic(rq, ACCESS_READ);
}

/* The cluster deletes its own objects when their original topic no longer needs
 * them, so it must not attach them to another topic. */
static inline bool restore_can_attach(const struct request *rq,
                                      const struct uuid *generation)
{
    const struct tier_state *tier = image_tier(rq->shard->image);
    return !tier_is_owned(tier_generation_find(&tier->ownership, generation));
}

static inline bool topic_is_from_snapshot(const struct image_topic *topic,
                                          const struct uuid *snapshot)
{
    return (topic->mirror.state == MIRROR_RESTORING ||
            topic->mirror.state == MIRROR_RESTORED) &&
           uuid_equal(&topic->mirror.link, snapshot);
}

#endif
