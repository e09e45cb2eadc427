/* The controller's decisions on deleting a topic with a grace period, and on
 * undeleting, renaming and purging it. Pure, like the rest of decide.h.
 *
 * Internal topics are never kept or renamed, and no other topic takes their
 * names. Nothing is kept or renamed below LEVEL_LINKS. */
#include <stdlib.h>

#include "metadata/controller/decide.h"
#include "metadata/image/record.h"
#include "metadata/limits.h"
#include "metadata/placement/drain.h"
#include "metadata/registry/registry_decide.h"

const char DELETE_GRACE_KEY[] = "topic.delete.grace.ms";

static int64_t grace_ms(const struct decide *d)
{
    const char *value = image_broker_config(d->image, -1, DELETE_GRACE_KEY);
    if (value == NULL && d->config != NULL) {
        value = broker_config_get(d->config, DELETE_GRACE_KEY);
    }
    return value == NULL ? 0 : strtoll(value, NULL, 10);
}

void decide_delete_topic(struct decide *d, const struct image_topic *topic)
{
    int64_t grace = grace_ms(d);
    if (grace <= 0 || topic->internal || image_level(d->image) < LEVEL_LINKS) {
        record_put_topic_deleted(decide_records(d), &topic->id);
        return;
    }
    const struct topic_history history =
        topic_history_next(topic, d->wall_ms, d->wall_ms + grace);
    record_put_topic_history(decide_records(d), &topic->id, topic->name,
                             &history);
}

bool decide_rename_topic(struct decide *d, const struct image_topic *topic,
                         const char *name, struct metadata_topic_result *result)
{
    if (image_level(d->image) < LEVEL_LINKS) {
        decide_refuse(result, KAFKA_UNSUPPORTED_VERSION,
                      "Topics cannot be renamed until the cluster upgrade is "
                      "finalized (flotilla cluster finalize).");
        return false;
    }
    if (decide_check_new_name(d, topic, name, result) != ERR_OK) {
        return false;
    }
    record_put_topic_renamed(decide_records(d), topic, name, d->wall_ms);
    return true;
}

/* Makes an undeleted mirror topic writable if its link is gone or closed, or if
 * the topic has a new name. */
static void release_if_unlinked(struct decide *d,
                                const struct image_topic *topic,
                                const char *name)
{
    struct image_mirror mirror = topic->mirror;
    const struct image_link *link = image_link_by_id(d->image, &mirror.link);
    if (mirror_follows_link(mirror.state) &&
        (link == NULL || link->phase == LINK_PHASE_CLOSED ||
         strcmp(name, topic->name) != 0)) {
        mirror.state = MIRROR_FAILED_OVER;
        record_put_mirror(decide_records(d), &topic->id, &mirror);
    }
}

/* Restores a deleted topic as `name`. A repeated request succeeds too. */
static void undelete(struct decide *d, const struct image_topic *topic,
                     const char *name, struct metadata_topic_result *result)
{
    if (topic == NULL) {
        decide_refuse(result, KAFKA_UNKNOWN_TOPIC_ID,
                      "The topic has been purged.");
    } else if (topic_is_deleted(topic)) {
        if (decide_rename_topic(d, topic, name, result)) {
            release_if_unlinked(d, topic, name);
        }
    } else if (strcmp(topic->name, name) != 0) {
        decide_refuse(result, KAFKA_INVALID_REQUEST,
                      "The topic is not deleted.");
    }
}

static void purge(struct decide *d, const struct image_topic *topic,
                  const char *name, struct metadata_topic_result *result)
{
    if (topic == NULL) {
        return;
    }
    if (name == NULL ? topic_is_deleted(topic)
                     : strcmp(topic->name, name) == 0) {
        if (!topic_is_deleted(topic) &&
            !decide_refuse_owned(d, topic, result)) {
            decide_unlink_topics(d, &topic, result, 1);
        }
        if (result->error == KAFKA_NONE) {
            record_put_topic_deleted(decide_records(d), &topic->id);
        }
    } else {
        decide_refuse(result, KAFKA_INVALID_REQUEST,
                      "The topic has been undeleted or renamed.");
    }
}

void decide_undelete_or_purge(struct decide *d, const struct change *change)
{
    const struct metadata_topic_ref *ref = change->u.delete;
    if (change->n != 1 ||
        (change->kind == CHANGE_UNDELETE && ref->name == NULL)) {
        d->answer.error = KAFKA_INVALID_REQUEST;
        return;
    }
    const struct image_topic *topic = image_stored_topic(d->image, &ref->id);
    if (change->kind == CHANGE_UNDELETE) {
        undelete(d, topic, ref->name, d->answer.results);
    } else {
        purge(d, topic, ref->name, d->answer.results);
    }
    if (change->validate_only) {
        buffer_clear(&d->records);
    }
}

/* ---- automatic purges ---------------------------------------------------- */
/* Whether the topic has a replica on `node` that a drain cannot move. */
static bool is_stuck_on(struct decide *d, const struct image_topic *topic,
                        node_id node)
{
    decide_load_brokers(d);
    int candidates = placement_candidates(d->brokers, d->n_brokers);
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        const struct image_partition *p = &topic->partitions[i];
        const struct partition_id id = {.topic = topic->id, .partition = i};
        const struct image_move *move = image_move(d->image, &id);
        int wanted = move != NULL ? move->n_target : p->n_replicas;
        int staying = 0;
        bool here = false;
        for (int k = 0; k < p->n_replicas; k++) {
            const struct image_broker *b =
                image_broker(d->image, p->replicas[k].node);
            here = here || p->replicas[k].node == node;
            staying +=
                b != NULL &&
                (b->live || image_drain(d->image, b->node) != DRAIN_REMOVE);
        }
        if (here && (wanted > candidates || 2 * staying <= p->n_replicas)) {
            return true;
        }
    }
    return false;
}

/* A stopped broker that is being removed, or -1. */
static node_id leaving_broker(const struct image *image)
{
    const struct image_broker *const *brokers;
    int n = image_brokers(image, &brokers);
    for (int i = 0; i < n; i++) {
        if (!brokers[i]->live &&
            image_drain(image, brokers[i]->node) == DRAIN_REMOVE) {
            return brokers[i]->node;
        }
    }
    return -1;
}

int decide_due_purges(struct decide *d)
{
    const struct image_topic *const *topics;
    int n = image_deleted_topics(d->image, &topics), purged = 0;
    node_id leaving = leaving_broker(d->image);
    int64_t kept = 0;
    for (int i = 0; i < n; i++) {
        kept += topics[i]->n_partitions;
    }
    for (int i = 0; i < n && purged < LIMIT_METADATA_PART; i++) {
        if (kept > LIMIT_DELETED_PARTITIONS ||
            expiry_reached(d->expiry, topics[i]->history->purge_ms) ||
            (leaving >= 0 && is_stuck_on(d, topics[i], leaving))) {
            record_put_topic_deleted(decide_records(d), &topics[i]->id);
            kept -= topics[i]->n_partitions;
            purged++;
        }
    }
    return purged;
}
