#include "metadata/placement/drain.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "config/log_dirs.h"
#include "metadata/controller/dedicated_controllers.h"
#include "metadata/controller/decide.h"
#include "metadata/image/record.h"
#include "metadata/limits.h"
#include "metadata/image/topic_history.h"
#include "metadata/placement/leader_racks.h"
#include "metadata/placement/move_space.h"

const char DRAIN_KEY[] = "broker.drain";
const char DRAIN_UNTIL_KEY[] = "broker.drain.until.ms";
const char CORDON_KEY[] = "cordoned.log.dirs";

/* ---- settings ------------------------------------------------------------ */
static const char *const names[] = {"none", "leaders", "replicas", "remove"};

enum drain drain_read(const char *value)
{
    for (int i = DRAIN_REMOVE; value != NULL && i > DRAIN_NONE; i--) {
        if (strcmp(value, names[i]) == 0) {
            return (enum drain)i;
        }
    }
    return DRAIN_NONE;
}

const char *drain_name(enum drain drain)
{
    ASSERT(drain >= DRAIN_NONE && drain <= DRAIN_REMOVE);
    return names[drain];
}

enum drain image_drain(const struct image *image, node_id node)
{
    return drain_read(image_broker_config(image, node, DRAIN_KEY));
}

bool image_dir_is_cordoned(const struct image *image, node_id node,
                           const char *path)
{
    const char *dirs = image_broker_config(image, node, CORDON_KEY);
    return (dirs != NULL && config_lists_dir(dirs, path)) ||
           image_drain(image, node) >= DRAIN_REPLICAS;
}

bool image_is_cordoned(const struct image *image, node_id node)
{
    const char *dirs = image_broker_config(image, node, CORDON_KEY);
    const struct image_broker *b = image_broker(image, node);
    bool has_others = b != NULL && b->dirs != NULL &&
                      !config_lists_dirs(dirs == NULL ? "" : dirs, b->dirs);
    return is_dedicated_controller(b) ||
           (dirs != NULL && dirs[0] != '\0' && !has_others) ||
           image_drain(image, node) >= DRAIN_REPLICAS;
}

bool image_is_removed(const struct image *image, node_id node)
{
    return image_broker(image, node) == NULL &&
           image_drain(image, node) == DRAIN_REMOVE;
}

/* ---- the next moves ------------------------------------------------------ */
static bool leaves(const struct decide *d, node_id node)
{
    const struct image_broker *b = image_broker(d->image, node);
    return b != NULL && (image_drain(d->image, node) >= DRAIN_REPLICAS ||
                         decide_is_dead(d, b));
}

static bool any_leaves(const struct decide *d)
{
    const struct image_broker *const *brokers;
    int n = image_brokers(d->image, &brokers);
    for (int i = 0; i < n; i++) {
        if (leaves(d, brokers[i]->node)) {
            return true;
        }
    }
    return false;
}

/* The partitions of a broker that is down have one replica too few. */
static enum move_urgency drain_urgency(const struct decide *d)
{
    for (int i = 0; i < d->n_brokers; i++) {
        const struct placement_broker *b = &d->brokers[i];
        if (b->replicas > 0 && leaves(d, b->node) &&
            !image_broker(d->image, b->node)->live) {
            return MOVE_URGENT;
        }
    }
    return MOVE_OPTIONAL;
}

static bool any_of_them_leaves(const struct decide *d,
                               const struct group_replica *replicas, int n)
{
    for (int i = 0; i < n; i++) {
        if (leaves(d, replicas[i].node)) {
            return true;
        }
    }
    return false;
}

static const struct image_partition *partition_of(const struct decide *d,
                                                  const struct image_move *move)
{
    const struct image_topic *topic =
        image_stored_topic(d->image, &move->id.topic);
    ASSERT(topic != NULL && move->id.partition < topic->n_partitions);
    return &topic->partitions[move->id.partition];
}

static bool has_leaving_replica(const struct decide *d,
                                const struct image_partition *p)
{
    return any_of_them_leaves(d, p->replicas, p->n_replicas);
}

/* Whether the topic has a current or target replica on a broker being
 * emptied. */
static bool is_affected(const struct decide *d, const struct image_topic *topic)
{
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        const struct partition_id id = {.topic = topic->id, .partition = i};
        const struct image_partition *p = &topic->partitions[i];
        const struct image_move *move = image_move(d->image, &id);
        if (any_of_them_leaves(d, p->replicas, p->n_replicas) ||
            (move != NULL &&
             any_of_them_leaves(d, move->target, move->n_target))) {
            return true;
        }
    }
    return false;
}

static bool had(const struct image_move *move, node_id node)
{
    for (int k = 0; k < move->n_origin; k++) {
        if (move->origin[k].node == node) {
            return true;
        }
    }
    return false;
}

static bool stays_away(const struct decide *d, const struct image_broker *b)
{
    return !b->live && (d->awaited == NULL || !d->awaited(d->usable_arg, b));
}

/* Returns a bit for each replica of `wanted` that is not worth waiting for: its
 * broker is unregistered, or is a move's new destination and stays down or
 * full. An original replica that is only down gets no bit, because it may
 * return. */
static unsigned lost_of(const struct decide *d, const struct image_move *move,
                        const struct image_partition *wanted)
{
    unsigned lost = 0;
    for (int i = 0; i < wanted->n_replicas; i++) {
        node_id node = wanted->replicas[i].node;
        const struct image_broker *b = image_broker(d->image, node);
        bool is_lost =
            b == NULL ||
            (move != NULL && !had(move, node) &&
             (stays_away(d, b) || decide_waited_for_space(d, move, node)));
        lost |= (unsigned)is_lost << i;
    }
    return lost;
}

/* The limits left in this round: new moves may start while there is `room`
 * (move_space.h), and `changes` moves may be started or altered in total. */
struct drain_bounds {
    int64_t room;
    int changes;
};

static void drain_topic(struct decide *d, const struct image_topic *topic,
                        struct drain_bounds *bounds)
{
    struct image_partition *wanted = decide_wanted(d, topic);
    decide_rank_brokers(d, leader_racks_of(topic));
    placement_topic(d->brokers, d->n_brokers, wanted, topic->n_partitions);
    for (int32_t i = 0; i < topic->n_partitions && bounds->changes > 0; i++) {
        const struct partition_id id = {.topic = topic->id, .partition = i};
        const struct image_partition *now = &topic->partitions[i];
        const struct image_move *move = image_move(d->image, &id);
        struct image_partition *to = &wanted[i];
        bool away = any_of_them_leaves(d, now->replicas, now->n_replicas);
        unsigned lost = away ? lost_of(d, move, to) : 0;
        if ((lost == 0 &&
             !any_of_them_leaves(d, to->replicas, to->n_replicas)) ||
            !decide_can_move(d, now) || (move == NULL && bounds->room <= 0)) {
            continue;
        }
        if (placement_replace(d->brokers, d->n_brokers, to, lost,
                              decide_replica_size(d, topic, i)) > 0) {
            if (move == NULL) {
                decide_start_move(d, topic, i, to, &bounds->room);
            } else {
                decide_move_to(d, topic, i, to);
            }
            bounds->changes--;
        }
    }
    mem_free(wanted);
}

/* Drains internal topics first, because consumers depend on
 * __consumer_offsets. */
static void drain_topics(struct decide *d, struct drain_bounds bounds)
{
    const struct image_topic *const *topics;
    int n = image_stored_topics(d->image, &topics);
    for (int pass = 0; pass < 2; pass++) {
        for (int i = 0; i < n && bounds.changes > 0; i++) {
            if (topics[i]->internal == (pass == 0) &&
                is_affected(d, topics[i])) {
                drain_topic(d, topics[i], &bounds);
            }
        }
    }
}

/* ---- finished drains ----------------------------------------------------- */
static bool has_replicas(const struct decide *d, node_id node)
{
    const struct image_move *const *moves;
    int n = image_moves(d->image, &moves);
    for (int i = 0; i < d->n_brokers; i++) {
        if (d->brokers[i].node == node && d->brokers[i].replicas > 0) {
            return true; /* the broker has replicas, or is about to get some */
        }
    }
    for (int i = 0; i < n; i++) {
        const struct image_partition *p = partition_of(d, moves[i]);
        for (int k = 0; k < p->n_replicas; k++) {
            if (p->replicas[k].node == node) {
                return true;
            }
        }
    }
    return false;
}

static void forget_brokers(struct decide *d)
{
    const struct image_broker *const *brokers;
    int n = image_brokers(d->image, &brokers);
    for (int i = 0; i < n; i++) {
        node_id node = brokers[i]->node;
        if (!brokers[i]->live && image_drain(d->image, node) == DRAIN_REMOVE &&
            !has_replicas(d, node)) {
            record_put_broker_gone(decide_records(d), node, brokers[i]->epoch);
        }
    }
}

/* Ends the drains whose time has expired. Returns whether there were any. */
static bool end_expired_drains(struct decide *d)
{
    const struct image_broker *const *brokers;
    int n = image_brokers(d->image, &brokers);
    bool any = false;
    for (int i = 0; i < n; i++) {
        node_id node = brokers[i]->node;
        const char *set = image_broker_config(d->image, node, DRAIN_UNTIL_KEY);
        int64_t until = set == NULL ? 0 : strtoll(set, NULL, 10);
        enum drain drain = image_drain(d->image, node);
        if (until > 0 && expiry_reached(d->expiry, until) &&
            (drain == DRAIN_LEADERS || drain == DRAIN_REPLICAS)) {
            record_put_broker_config(decide_records(d), node, DRAIN_KEY, NULL);
            record_put_broker_config(decide_records(d), node, DRAIN_UNTIL_KEY,
                                     NULL);
            any = true;
        }
    }
    return any;
}

void decide_drains(struct decide *d)
{
    if (end_expired_drains(d) || !any_leaves(d)) {
        return;
    }
    decide_load_brokers(d);
    decide_count_deleted(d);
    forget_brokers(d);
    if (image_level(d->image) >= LEVEL_MEMBERS && !d->paused) {
        int64_t room =
            decide_move_room(d, drain_urgency(d), has_leaving_replica);
        drain_topics(d, (struct drain_bounds){room, LIMIT_SMALL_MOVES});
    }
}
