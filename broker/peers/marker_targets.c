#include "broker/peers/marker_targets.h"

#include "base/env/env_clock.h"
#include "metadata/image/topic_history.h"

/* A time margin that covers clock skew between the coordinator and the
 * controller, and brokers that learn of a deletion late. */
#define MARGIN_MS 60000

/* Whether to skip the marker because the partition is deleted and has no
 * leader. Waiting for a leader would block the producer. */
static bool is_abandoned(const struct broker_shard *s,
                         const struct transaction_marker *marker,
                         const struct image_topic *topic)
{
    struct expiry_time now = env_expiry_time(s->env);
    node_id leader;
    int32_t epoch;
    shard_leader_of(s, topic, marker->partition, &leader, &epoch);
    return topic_is_deleted(topic) && leader < 0 &&
           expiry_age_ms(now, topic->history->changed_ms) > MARGIN_MS &&
           expiry_age_ms(now, marker->ended_ms) > MARGIN_MS;
}

static bool is_pending(const struct transaction_marker *marker,
                       const struct image_topic *topic)
{
    return topic != NULL && marker->partition >= 0 &&
           marker->partition < topic->n_partitions &&
           memcmp(&topic->id, &marker->last_marked, sizeof topic->id) > 0;
}

const struct image_topic *marker_next_target(
    const struct broker_shard *s, const struct transaction_marker *marker)
{
    const struct image_topic *next =
        image_topic(s->image, marker->topic, strlen(marker->topic));
    const struct former_holder *holders;
    int n = image_former_holders(s->image, marker->topic, &holders);
    next = is_pending(marker, next) ? next : NULL;
    for (int i = 0; i < n; i++) {
        const struct image_topic *t = holders[i].topic;
        if (is_pending(marker, t) &&
            holders[i].held->until_ms + MARGIN_MS >= marker->started_ms &&
            !mirror_is_read_only(t->mirror.state) &&
            !is_abandoned(s, marker, t) &&
            (next == NULL || memcmp(&t->id, &next->id, sizeof t->id) < 0)) {
            next = t;
        }
    }
    return next;
}
