#include "broker/shard/shard_salvage.h"

#include "broker/broker_impl.h"
#include "broker/peers/peer_status.h"
#include "broker/shard/shard_loads.h"
#include "metadata/placement/force_recover.h"
#include "metadata/registry/registry_topic.h"
#include "raft/recovery/divergence.h"
#include "raft/recovery/unusable.h"

static bool reaches_all_replicas(const struct broker_shard *s,
                                 const struct partition_id *id)
{
    struct group_replica left[SURVIVORS_MAX];
    for (int i = image_survivors(s->image, id, left); i-- > 0;) {
        if (!peer_status_is_reached(s->peer_status, left[i].node)) {
            return false;
        }
    }
    return true;
}

int64_t shard_stranded_end(struct broker_shard *s,
                           const struct partition_id *id)
{
    const struct group *g = raft_host_find(s->host, id);
    return g != NULL && !group_log_is_intact(g) ? -1 : 0;
}

bool shard_is_salvaging(struct broker_shard *s, const struct partition_id *id)
{
    const struct partition *p = shard_find_partition(s, id);
    return p != NULL ? partition_is_rebuilding(p) : shard_is_loading(s, id);
}

enum kafka_error shard_salvage(struct broker_shard *s,
                               const struct partition_id *id,
                               enum salvage_mode mode, const char **why)
{
    const struct image_topic *topic = image_topic_by_id(s->image, &id->topic);
    if (topic == NULL || id->partition >= topic->n_partitions || s->closing ||
        shard_is_salvaging(s, id)) {
        return KAFKA_REQUEST_TIMED_OUT;
    }
    if (mode == SALVAGE_DROP && image_level(s->image) < LEVEL_RECOVERY) {
        *why =
            "Dropping corrupt data requires feature level 17. Finalize the "
            "upgrade first.";
        return KAFKA_UNSUPPORTED_VERSION;
    }
    if (mode == SALVAGE_DROP && image_registry_owns(s->image, topic)) {
        *why =
            "The schema registry could reuse the ids of dropped schemas. Run "
            "`flotilla schema release` first, and `flotilla schema adopt` "
            "afterwards.";
        return KAFKA_POLICY_VIOLATION;
    }
    if (!reaches_all_replicas(s, id)) {
        if (mode == SALVAGE_DROP) {
            *why =
                "A broker that is down may have an intact copy. Start it, or "
                "declare its disk lost with `flotilla node replace-disk`.";
            return KAFKA_BROKER_NOT_AVAILABLE;
        }
        mode = SALVAGE_EXACT;
    }
    struct partition *p = shard_find_partition(s, id);
    struct group *g = raft_host_find(s->host, id);
    if (p != NULL) {
        partition_salvage(p, mode);
    } else if (g != NULL && shard_is_corrupt(s, id) && mode > SALVAGE_EXACT) {
        if ((mode == SALVAGE_DROP &&
             (!group_accept_loss(g) || raft_host_awaits_checkpoint(s->host))) ||
            shard_partition_reopen(s, topic, id->partition, mode) != ERR_OK) {
            return KAFKA_REQUEST_TIMED_OUT;
        }
    }
    return KAFKA_NONE;
}
