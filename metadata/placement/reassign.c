/* Decides reassignments of existing partitions. Only the desired replicas are
 * chosen here: the partition's leader takes the steps
 * (raft/membership/next_step.h) and reports when they are done. Error codes and
 * messages follow Kafka's controller. */
#include <stdio.h>

#include "base/assert.h"
#include "base/mem.h"
#include "metadata/controller/decide.h"
#include "metadata/image/pending_reassignments.h"
#include "metadata/image/record.h"
#include "metadata/placement/force_recover.h"
#include "metadata/placement/replace_disk.h"

static bool names(const struct metadata_move *move, int n, node_id node)
{
    for (int i = 0; i < n; i++) {
        if (move->nodes[i] == node) {
            return true;
        }
    }
    return false;
}

/* Validates the target brokers. On false, `result` has the reason. */
static bool nodes_are_valid(const struct decide *d,
                            const struct image_partition *p,
                            const struct image_move *now,
                            const struct metadata_move *move,
                            struct metadata_topic_result *result)
{
    int n_new = 0;
    if (move->n_nodes == 0) {
        decide_refuse(result, KAFKA_INVALID_REPLICA_ASSIGNMENT,
                      "The manual partition assignment includes an empty "
                      "replica list.");
        return false;
    }
    for (int i = 0; i < move->n_nodes; i++) {
        if (names(move, i, move->nodes[i])) {
            decide_refuse(result, KAFKA_INVALID_REPLICA_ASSIGNMENT,
                          "The manual partition assignment includes the broker "
                          "%d more than once.",
                          move->nodes[i]);
            return false;
        }
        if (image_broker(d->image, move->nodes[i]) == NULL) {
            decide_refuse(result, KAFKA_INVALID_REPLICA_ASSIGNMENT,
                          "The manual partition assignment includes broker %d, "
                          "but no such broker is registered.",
                          move->nodes[i]);
            return false;
        }
        bool is_new = true;
        for (int k = 0; k < p->n_replicas; k++) {
            is_new = is_new && p->replicas[k].node != move->nodes[i];
        }
        if (is_new && decide_refuse_cordoned(d, move->nodes[i], result)) {
            return false;
        }
        n_new += is_new;
    }
    int most = move->n_nodes > p->n_replicas ? move->n_nodes : p->n_replicas;
    if (most + (n_new > 0) > GROUP_REPLICAS_MAX) {
        decide_refuse(result, KAFKA_INVALID_REPLICA_ASSIGNMENT,
                      "A partition can have at most %d replicas, plus one "
                      "during a reassignment.",
                      GROUP_REPLICAS_MAX - 1);
        return false;
    }
    int factor = now != NULL ? now->n_target : p->n_replicas;
    if (move->same_factor && move->n_nodes != factor) {
        decide_refuse(result, KAFKA_INVALID_REPLICATION_FACTOR,
                      "The replication factor would change from %d to %d, but "
                      "the request does not allow that.",
                      factor, move->n_nodes);
        return false;
    }
    return true;
}

/* The id of the broker's replica, or 0 if it has none or its disk is lost. */
static replica_id kept_on(const struct decide *d,
                          const struct group_replica *replicas, int n,
                          node_id node)
{
    for (int i = 0; i < n; i++) {
        if (replicas[i].node == node &&
            !image_is_lost(d->image, &replicas[i])) {
            return replicas[i].id;
        }
    }
    return 0;
}

static replica_id id_on(const struct group_replica *replicas, int n,
                        node_id node)
{
    for (int i = 0; i < n; i++) {
        if (replicas[i].node == node) {
            return replicas[i].id;
        }
    }
    return 0;
}

replica_id decide_replica_on(struct decide *d, const struct image_partition *p,
                             const struct image_move *now, node_id node)
{
    replica_id id = kept_on(d, p->replicas, p->n_replicas, node);
    if (id == 0 && now != NULL) {
        id = kept_on(d, now->target, now->n_target, node);
    }
    if (id == 0 && now != NULL) {
        id = kept_on(d, now->given, now->n_given, node);
    }
    return id != 0 ? id : d->next_replica++;
}

void move_keep_former_targets(struct image_move *next,
                              const struct image_move *now)
{
    struct group_replica all[2 * GROUP_REPLICAS_MAX];
    int n = 0;
    for (int i = 0; now != NULL && i < now->n_given + now->n_target; i++) {
        const struct group_replica *r =
            i < now->n_given ? &now->given[i] : &now->target[i - now->n_given];
        if (id_on(next->target, next->n_target, r->node) == 0) {
            ASSERT(n < 2 * GROUP_REPLICAS_MAX);
            all[n++] = *r;
        }
    }
    int first = n > GROUP_REPLICAS_MAX ? n - GROUP_REPLICAS_MAX : 0;
    next->n_given = n - first;
    memcpy(next->given, all + first, (size_t)next->n_given * sizeof *all);
}

static bool same_nodes(const struct group_replica *a, int n,
                       const struct group_replica *b, int m)
{
    for (int i = 0; i < n && n == m; i++) {
        if (a[i].node != b[i].node) {
            return false;
        }
    }
    return n == m;
}

/* Cancels a move. An original broker whose replica was already removed gets a
 * new replica, because its old data is invalid. */
static void cancel_move(struct decide *d, const struct image_partition *p,
                        const struct image_move *now,
                        struct metadata_topic_result *result)
{
    if (now == NULL) {
        decide_refuse(result, KAFKA_NO_REASSIGNMENT_IN_PROGRESS,
                      "No partition reassignment is in progress.");
        return;
    }
    for (int i = 0; i < now->n_origin; i++) {
        if (image_broker(d->image, now->origin[i].node) == NULL) {
            decide_refuse(result, KAFKA_INVALID_REPLICA_ASSIGNMENT,
                          "Cannot cancel the reassignment: an original replica "
                          "was on broker %d, which is no longer registered.",
                          now->origin[i].node);
            return;
        }
    }
    struct image_move back = *now;
    if (same_nodes(now->target, now->n_target, now->origin, now->n_origin)) {
        return; /* the reassignment is already cancelled */
    }
    back.n_target = now->n_origin;
    for (int i = 0; i < now->n_origin; i++) {
        back.target[i].node = now->origin[i].node;
        back.target[i].id = decide_replica_on(d, p, now, now->origin[i].node);
    }
    move_keep_former_targets(&back, now);
    record_put_move(decide_records(d), &back);
}

void decide_move(struct decide *d, const struct image_topic *topic,
                 const struct metadata_move *move,
                 struct metadata_topic_result *result)
{
    ASSERT(move->partition >= 0 && move->partition < topic->n_partitions);
    const struct image_partition *p = &topic->partitions[move->partition];
    const struct partition_id id = {.topic = topic->id,
                                    .partition = move->partition};
    const struct image_move *now = image_move(d->image, &id);
    struct image_move next = {.id = id, .n_target = move->n_nodes};
    if (move->n_nodes == METADATA_RECOVER) {
        decide_recover(d, topic, move, result);
        return;
    }
    if (move->n_nodes < 0) {
        cancel_move(d, p, now, result);
        return;
    }
    if (!nodes_are_valid(d, p, now, move, result)) {
        return;
    }
    for (int i = 0; i < move->n_nodes; i++) {
        next.target[i].node = move->nodes[i];
        next.target[i].id = decide_replica_on(d, p, now, move->nodes[i]);
    }
    bool same = now != NULL ? replica_lists_equal(now->target, now->n_target,
                                                  next.target, next.n_target)
                            : replica_lists_equal(p->replicas, p->n_replicas,
                                                  next.target, next.n_target);
    if (same) {
        return;
    }
    if (image_level(d->image) < LEVEL_MEMBERS) {
        decide_refuse(result, KAFKA_UNSUPPORTED_VERSION,
                      "Replicas cannot be moved until all brokers are upgraded "
                      "and the upgrade is finalized: see `flotilla cluster "
                      "status`, then run `flotilla cluster finalize`.");
        return;
    }
    next.n_origin = now != NULL ? now->n_origin : p->n_replicas;
    ASSERT(next.n_origin > 0 && next.n_target > 0);
    memcpy(next.origin, now != NULL ? now->origin : p->replicas,
           sizeof next.origin);
    next.alone = now != NULL ? now->alone : 0;
    next.alone_term = now != NULL ? now->alone_term : 0;
    move_keep_former_targets(&next, now);
    record_put_move(decide_records(d), &next);
}

/* ---- automatic moves ----------------------------------------------------- */
int decide_usable_replicas(const struct decide *d,
                           const struct image_partition *p)
{
    int n = 0;
    for (int k = 0; k < p->n_replicas; k++) {
        const struct image_broker *b =
            image_broker(d->image, p->replicas[k].node);
        n += b != NULL && !image_is_lost(d->image, &p->replicas[k]) &&
             (d->usable == NULL ? b->live : d->usable(d->usable_arg, b));
    }
    return n;
}

bool decide_can_move(const struct decide *d, const struct image_partition *p)
{
    return decide_usable_replicas(d, p) > p->n_replicas / 2;
}

struct image_partition *decide_wanted(const struct decide *d,
                                      const struct image_topic *topic)
{
    size_t n = (size_t)topic->n_partitions;
    struct image_partition *all = mem_alloc(n * sizeof *all);
    memcpy(all, topic->partitions, n * sizeof *all);
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        const struct partition_id id = {.topic = topic->id, .partition = i};
        const struct image_move *move = image_move(d->image, &id);
        if (move != NULL) {
            all[i].n_replicas = move->n_target;
            memcpy(all[i].replicas, move->target, sizeof all[i].replicas);
        }
    }
    return all;
}

void decide_move_to(struct decide *d, const struct image_topic *topic,
                    int32_t at, const struct image_partition *to)
{
    ASSERT(to->n_replicas > 0 && to->n_replicas <= GROUP_REPLICAS_MAX);
    struct metadata_topic_result result = {.error = KAFKA_NONE};
    node_id nodes[GROUP_REPLICAS_MAX];
    for (int k = 0; k < to->n_replicas; k++) {
        nodes[k] = to->replicas[k].node;
    }
    const struct metadata_move move = {.topic = topic->name,
                                       .partition = at,
                                       .n_nodes = to->n_replicas,
                                       .nodes = nodes};
    decide_move(d, topic, &move, &result);
}

/* ---- requested moves ----------------------------------------------------- */
void decide_moves(struct decide *d, const struct change *change)
{
    for (int i = 0; i < change->n; i++) {
        const struct metadata_move *move = &change->u.moves[i];
        const struct image_topic *topic =
            image_topic(d->image, move->topic, strlen(move->topic));
        if (topic == NULL) {
            decide_refuse(&d->answer.results[i],
                          KAFKA_UNKNOWN_TOPIC_OR_PARTITION,
                          "Unable to find a topic named %s.", move->topic);
        } else if (move->partition < 0 ||
                   move->partition >= topic->n_partitions) {
            decide_refuse(&d->answer.results[i],
                          KAFKA_UNKNOWN_TOPIC_OR_PARTITION,
                          "Unable to find partition %s:%d.", move->topic,
                          move->partition);
        } else {
            decide_move(d, topic, move, &d->answer.results[i]);
        }
    }
}
