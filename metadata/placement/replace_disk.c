#include "metadata/placement/replace_disk.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "config/limits.h"
#include "metadata/controller/decide.h"
#include "metadata/limits.h"
#include "metadata/placement/drain.h"
#include "metadata/placement/move_space.h"
#include "metadata/placement/obstacle.h"
#include "metadata/image/record.h"
#include "metadata/image/topic_history.h"

const char REPLACE_KEY[] = "broker.disk.replace";

bool image_is_lost(const struct image *image,
                   const struct group_replica *replica)
{
    const struct image_joined *joined = image_joined(image, replica->node);
    return joined != NULL && joined->replaced && replica->id < joined->replica;
}

bool image_has_lost(const struct image *image, const struct partition_id *id,
                    node_id node)
{
    const struct image_joined *joined = image_joined(image, node);
    const struct image_topic *topic =
        joined != NULL && joined->replaced
            ? image_stored_topic(image, &id->topic)
            : NULL;
    if (topic == NULL || id->partition >= topic->n_partitions) {
        return false;
    }
    const struct image_partition *p = &topic->partitions[id->partition];
    for (int k = 0; k < p->n_replicas; k++) {
        if (p->replicas[k].node == node) {
            return image_is_lost(image, &p->replicas[k]);
        }
    }
    return false;
}

static bool is_among(const struct group_replica *replicas, int n, node_id node)
{
    for (int i = 0; i < n; i++) {
        if (replicas[i].node == node) {
            return true;
        }
    }
    return false;
}

static bool has_replica(const struct image_partition *p, node_id node)
{
    return is_among(p->replicas, p->n_replicas, node);
}

bool image_has_replica_on(const struct image *image, node_id node)
{
    const struct image_topic *const *topics;
    const struct image_move *const *moves;
    int n = image_stored_topics(image, &topics),
        n_moves = image_moves(image, &moves);
    for (int t = 0; t < n; t++) {
        for (int32_t i = 0; i < topics[t]->n_partitions; i++) {
            if (has_replica(&topics[t]->partitions[i], node)) {
                return true;
            }
        }
    }
    for (int i = 0; i < n_moves; i++) {
        if (is_among(moves[i]->target, moves[i]->n_target, node) ||
            is_among(moves[i]->given, moves[i]->n_given, node)) {
            return true;
        }
    }
    return false;
}

bool image_is_restoring(const struct image *image,
                        const struct image_move *move)
{
    bool lost = false;
    for (int k = 0; k < move->n_origin; k++) {
        if (move->n_origin != move->n_target ||
            move->origin[k].node != move->target[k].node) {
            return false;
        }
        lost = lost || image_is_lost(image, &move->origin[k]);
    }
    return lost;
}

const char *const disk_loss_texts[DISK_LOSSES] = {
    NULL, "its only replica was on this broker",
    "a majority of its replicas are down"};

enum disk_loss disk_loss_of(int replicas, int others)
{
    return !stop_loses_majority(replicas, others) ? DISK_LOSS_NONE
           : replicas == 1                        ? DISK_LOSS_ONLY_REPLICA
                                                  : DISK_LOSS_MAJORITY;
}

/* ---- admitting a new disk ------------------------------------------------ */
static void reject_retriably(struct decide *d, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
static void reject_retriably(struct decide *d, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    vsnprintf(d->answer.sentence, sizeof d->answer.sentence, format, args);
    va_end(args);
    /* This error code makes the joining broker retry later. */
    d->answer.error = KAFKA_DUPLICATE_RESOURCE;
}

/* Counts the partitions that have no majority without the broker, which is
 * down. */
static int count_dependent_partitions(const struct decide *d, node_id node)
{
    const struct image_topic *const *topics;
    int n = image_topics(d->image, &topics), count = 0;
    for (int t = 0; t < n; t++) {
        for (int32_t i = 0; i < topics[t]->n_partitions; i++) {
            const struct image_partition *p = &topics[t]->partitions[i];
            count += has_replica(p, node) &&
                     disk_loss_of(p->n_replicas, decide_usable_replicas(
                                                     d, p)) != DISK_LOSS_NONE;
        }
    }
    return count;
}

static const char *replacing(const struct decide *d, node_id node)
{
    const char *set = image_broker_config(d->image, node, REPLACE_KEY);
    set = set != NULL ? set : image_broker_config(d->image, -1, REPLACE_KEY);
    return set != NULL ? set : d->replaces_disks ? "auto" : "ask";
}

/* Whether the broker has recently contacted this controller. A live session is
 * not enough, because each new controller grants dead brokers a new session. */
static bool has_recent_contact(const struct decide *d,
                               const struct image_broker *b)
{
    struct levels levels;
    if (d->silent != NULL && d->silent(d->usable_arg, b)) {
        return false;
    }
    return d->levels == NULL ||
           d->levels(d->usable_arg, b, &levels) == LEVELS_TOLD;
}

static bool may_replace(struct decide *d, const struct image_broker *known)
{
    char directory[UUID_TEXT_SIZE];
    uuid_format(&known->directory, directory);
    const char *set = replacing(d, known->node);
    if (known->live && !has_recent_contact(d, known)) {
        reject_retriably(
            d,
            "broker %d was running with another data directory (%s) a "
            "moment ago",
            known->node, directory);
        return false;
    }
    if (known->live) {
        reject_retriably(
            d,
            "broker %d is running with another data directory (%s): each "
            "broker needs a unique node.id",
            known->node, directory);
        d->answer.error = KAFKA_DUPLICATE_BROKER_REGISTRATION;
        return false;
    }
    if (strcmp(set, "once") == 0) {
        return true;
    }
    int needing = count_dependent_partitions(d, known->node);
    if (strcmp(set, "auto") == 0 && needing == 0) {
        return true;
    }
    char lost[80] = "";
    if (needing > 0) {
        snprintf(lost, sizeof lost, ", and %d partitions depend on it",
                 needing);
    }
    reject_retriably(
        d,
        "broker %d is registered with another data directory (%s)%s: "
        "start it with that directory or, if its disk is lost, run "
        "`flotilla node replace-disk %d`",
        known->node, directory, lost, known->node);
    return false;
}

/* Whether an unregistered broker may rejoin with an empty disk. If partitions
 * still depend on the old disk, the operator must allow the replacement. */
static bool may_return(struct decide *d, node_id node)
{
    int needing = strcmp(replacing(d, node), "once") == 0
                      ? 0
                      : count_dependent_partitions(d, node);
    if (needing > 0) {
        reject_retriably(
            d,
            "broker %d was unregistered, and %d partitions depend on its "
            "replicas: start it with its data directory or, if its disk "
            "is lost, run `flotilla node replace-disk %d`",
            node, needing, node);
    }
    return needing == 0;
}

void decide_replace(struct decide *d, const struct image_broker *new)
{
    const struct image_broker *known = image_broker(d->image, new->node);
    if (known != NULL ? !may_replace(d, known) : !may_return(d, new->node)) {
        return;
    }
    const struct image_joined joined = {.node = new->node,
                                        .directory = new->directory,
                                        .replica = d->next_replica > LIMIT_SEEDS
                                                       ? d->next_replica
                                                       : LIMIT_SEEDS + 1,
                                        .address = new->peer_address};
    d->next_replica = joined.replica + 1;
    d->answer.first_id = (int64_t)joined.replica;
    record_put_replaced(decide_records(d), &joined);
    if (known != NULL) {
        struct image_broker broker = *known;
        broker.directory = new->directory;
        broker.peer_address = new->peer_address;
        broker.live = false;
        /* Epoch 0 is replaced by the log entry's index when the record is
         * applied. */
        broker.epoch = 0;
        record_put_broker(decide_records(d), &broker);
        if (broker.listeners != NULL) {
            record_put_broker_listeners(decide_records(d), &broker);
        }
        if (broker.dirs != NULL) {
            record_put_broker_dirs(decide_records(d), &broker);
        }
    }
    replace_is_over(d->image, new->node, decide_records(d));
}

void replace_is_over(const struct image *image, node_id node,
                     struct buffer *records)
{
    const char *set = image_broker_config(image, node, REPLACE_KEY);
    if (set != NULL && strcmp(set, "once") == 0) {
        record_put_broker_config(records, node, REPLACE_KEY, NULL);
    }
}

/* ---- new replicas -------------------------------------------------------- */
/* Whether a lost replica's broker is up again, and its replicas are not
 * drained. */
static bool needs_restore(const struct decide *d,
                          const struct image_partition *wanted)
{
    for (int k = 0; k < wanted->n_replicas; k++) {
        const struct group_replica *r = &wanted->replicas[k];
        const struct image_broker *b = image_broker(d->image, r->node);
        if (image_is_lost(d->image, r) && b != NULL && b->live &&
            image_drain(d->image, r->node) < DRAIN_REPLICAS) {
            return true;
        }
    }
    return false;
}

/* Consumers depend on __consumer_offsets. Small partitions all take seconds,
 * and would otherwise wait for hours behind large ones. */
enum restore_pass { PASS_INTERNAL, PASS_SMALL, PASS_LARGE, PASSES };

static enum restore_pass pass_of(const struct decide *d,
                                 const struct image_topic *topic,
                                 const struct partition_id *id)
{
    return topic->internal               ? PASS_INTERNAL
           : decide_move_is_small(d, id) ? PASS_SMALL
                                         : PASS_LARGE;
}

static void restore_topic(struct decide *d, const struct image_topic *topic,
                          enum restore_pass pass, int64_t *room)
{
    struct image_partition *wanted = decide_wanted(d, topic);
    for (int32_t i = 0; *room > 0 && i < topic->n_partitions; i++) {
        const struct partition_id id = {.topic = topic->id, .partition = i};
        /* Skip the majority check during a move: not all listed replicas vote
         * then, so the check could fail wrongly. */
        if (needs_restore(d, &wanted[i]) && pass_of(d, topic, &id) == pass &&
            (image_move(d->image, &id) != NULL ||
             decide_can_move(d, &topic->partitions[i]))) {
            decide_start_move(d, topic, i, &wanted[i], room);
        }
    }
    mem_free(wanted);
}

static bool any_replaced(const struct image *image)
{
    const struct image_joined *joined;
    int n = image_all_joined(image, &joined);
    for (int i = 0; i < n; i++) {
        if (joined[i].replaced) {
            return true;
        }
    }
    return false;
}

void decide_restore(struct decide *d)
{
    const struct image_topic *const *topics;
    int n = image_stored_topics(d->image, &topics);
    if (image_level(d->image) < LEVEL_DISKS || d->paused ||
        !any_replaced(d->image)) {
        return;
    }
    int64_t room = decide_move_room(d, MOVE_URGENT, NULL);
    for (enum restore_pass pass = PASS_INTERNAL; pass < PASSES; pass++) {
        for (int i = 0; i < n && room > 0; i++) {
            if (topics[i]->internal == (pass == PASS_INTERNAL)) {
                restore_topic(d, topics[i], pass, &room);
            }
        }
    }
}
