#include "metadata/placement/move_space.h"

#include "base/assert.h"
#include "metadata/controller/decide.h"
#include "metadata/disks/disk_report.h"
#include "metadata/image/topic_history.h"
#include "metadata/placement/replace_disk.h"

#define LEAST_COST (LIMIT_MOVE_BYTES / LIMIT_SMALL_MOVES)

static int64_t size_on(const struct decide *d, const struct partition_id *id,
                       node_id node)
{
    const struct broker_disks *b = cluster_disks_find(d->disks, node);
    return b != NULL ? disk_report_size(&b->report, id) : 0;
}

static const struct image_partition *partition_of(const struct decide *d,
                                                  const struct partition_id *id)
{
    const struct image_topic *topic = image_stored_topic(d->image, &id->topic);
    ASSERT(topic != NULL && id->partition < topic->n_partitions);
    return &topic->partitions[id->partition];
}

static int64_t largest_size(const struct decide *d,
                            const struct partition_id *id)
{
    const struct image_partition *p = partition_of(d, id);
    int64_t largest = 0;
    for (int k = 0; k < p->n_replicas; k++) {
        int64_t bytes = size_on(d, id, p->replicas[k].node);
        largest = bytes > largest ? bytes : largest;
    }
    return largest;
}

int64_t decide_replica_size(struct decide *d, const struct image_topic *topic,
                            int32_t partition)
{
    d->needs_sizes = d->sizes_stale;
    return largest_size(d, &(struct partition_id){topic->id, partition});
}

/* What a move of the partition counts against LIMIT_MOVE_BYTES. A partition of
 * unknown size counts as a large one. */
static int64_t move_cost(const struct decide *d, const struct partition_id *id)
{
    const int64_t most = LIMIT_MOVE_BYTES / LIMIT_LARGE_MOVES;
    const struct image_partition *p = partition_of(d, id);
    int64_t cost = largest_size(d, id);
    int n_reports = 0;
    for (int k = 0; k < p->n_replicas; k++) {
        const struct broker_disks *b =
            cluster_disks_find(d->disks, p->replicas[k].node);
        if (b != NULL && b->has_sizes &&
            !image_is_lost(d->image, &p->replicas[k])) {
            n_reports++;
            if (size_on(d, id, b->node) == 0 && b->unlisted_bytes > cost) {
                cost = b->unlisted_bytes;
            }
        }
    }
    /* Only a majority is sure to include a replica that is not behind. */
    if (n_reports <= p->n_replicas / 2 || cost > most) {
        return most;
    }
    return cost > LEAST_COST ? cost : LEAST_COST;
}

bool decide_move_is_small(const struct decide *d, const struct partition_id *id)
{
    return move_cost(d, id) == LEAST_COST;
}

void decide_start_move(struct decide *d, const struct image_topic *topic,
                       int32_t partition, const struct image_partition *to,
                       int64_t *room)
{
    ASSERT(*room > 0);
    d->needs_sizes = d->sizes_stale;
    *room -= move_cost(d, &(struct partition_id){topic->id, partition});
    decide_move_to(d, topic, partition, to);
}

static bool lists(const struct group_replica *replicas, int n, node_id node)
{
    for (int k = 0; k < n; k++) {
        if (replicas[k].node == node) {
            return true;
        }
    }
    return false;
}

int64_t decide_move_room(const struct decide *d, enum move_urgency urgency,
                         bool (*counts)(const struct decide *d,
                                        const struct image_partition *p))
{
    const struct image_move *const *moves;
    int n = image_moves(d->image, &moves);
    int64_t room = LIMIT_MOVE_BYTES;
    int64_t slots = urgency == MOVE_OPTIONAL && d->has_producers
                        ? LIMIT_OPTIONAL_MOVES
                        : LIMIT_SMALL_MOVES;
    for (int i = 0; i < n && room > 0; i++) {
        const struct image_partition *p = partition_of(d, &moves[i]->id);
        if ((counts == NULL || counts(d, p)) && decide_can_move(d, p) &&
            !decide_move_lacks_space(d, moves[i])) {
            room -= move_cost(d, &moves[i]->id);
            slots--;
        }
    }
    return room < slots * LEAST_COST ? room : slots * LEAST_COST;
}

/* A broker claims a replica's space when it starts to copy, so only the copies
 * that have not started are missing from its report. */
static void count_move(struct decide *d, const struct image_move *move)
{
    const struct image_partition *p = partition_of(d, &move->id);
    int64_t bytes = largest_size(d, &move->id);
    for (int i = 0; i < d->n_brokers && bytes > 0; i++) {
        struct placement_broker *b = &d->brokers[i];
        if (lists(move->target, move->n_target, b->node)) {
            space_take(&b->disk,
                       size_on(d, &move->id, b->node) > 0 ? 0 : bytes);
        } else if (placement_holds(p, b->node)) {
            space_release(&b->disk, size_on(d, &move->id, b->node));
        }
    }
}

void decide_load_disks(struct decide *d)
{
    const struct image_move *const *moves;
    int n = image_moves(d->image, &moves);
    for (int i = 0; i < d->n_brokers; i++) {
        const struct broker_disks *b =
            cluster_disks_find(d->disks, d->brokers[i].node);
        if (b != NULL) {
            d->brokers[i].disk = b->report.disk;
            d->brokers[i].filling = b->filling;
        }
    }
    for (int i = 0; i < n; i++) {
        count_move(d, moves[i]);
    }
}

/* The destination's disks, if the rest of its new replica does not fit. */
static struct broker_disks *short_of_space(const struct decide *d,
                                           const struct image_move *move,
                                           node_id node)
{
    struct broker_disks *b = cluster_disks_find(d->disks, node);
    if (b == NULL || b->report.disk.total == 0 ||
        lists(move->origin, move->n_origin, node)) {
        return NULL;
    }
    int64_t left = largest_size(d, &move->id) - size_on(d, &move->id, node);
    return left >= b->report.disk.writable ? b : NULL;
}

bool decide_move_lacks_space(const struct decide *d,
                             const struct image_move *move)
{
    for (int k = 0; k < move->n_target; k++) {
        if (short_of_space(d, move, move->target[k].node) != NULL) {
            return true;
        }
    }
    return false;
}

void decide_watch_space(struct decide *d)
{
    const struct image_move *const *moves;
    int n = image_moves(d->image, &moves);
    bool waits[LIMIT_BROKERS] = {false};
    int64_t copied[LIMIT_BROKERS] = {0};
    for (int i = 0; i < n && !d->paused; i++) {
        for (int k = 0; k < moves[i]->n_target; k++) {
            const struct broker_disks *b =
                short_of_space(d, moves[i], moves[i]->target[k].node);
            if (b != NULL) {
                waits[b - d->disks->brokers] = true;
                copied[b - d->disks->brokers] +=
                    size_on(d, &moves[i]->id, b->node);
            }
        }
    }
    for (int i = 0; i < d->disks->n; i++) {
        struct broker_disks *b = &d->disks->brokers[i];
        if (!waits[i] || b->stalled_ms == 0 || copied[i] > b->stalled_bytes) {
            b->stalled_ms = waits[i] ? d->now_ms : 0;
        }
        b->stalled_bytes = copied[i];
    }
}

bool decide_waited_for_space(const struct decide *d,
                             const struct image_move *move, node_id node)
{
    const struct broker_disks *b = short_of_space(d, move, node);
    return b != NULL && b->stalled_ms != 0 &&
           d->now_ms - b->stalled_ms >= LIMIT_SPACE_WAIT_MS;
}
