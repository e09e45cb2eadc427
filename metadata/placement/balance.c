#include "metadata/placement/balance.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "metadata/controller/decide.h"
#include "metadata/disks/disk_report.h"
#include "metadata/limits.h"
#include "metadata/placement/drain.h"
#include "metadata/image/record.h"
#include "metadata/image/topic_history.h"
#include "metadata/placement/leader_racks.h"
#include "metadata/placement/move_space.h"

const char BALANCE_KEY[] = "cluster.balance";

bool image_is_balancing(const struct image *image)
{
    const char *value = image_broker_config(image, -1, BALANCE_KEY);
    return value != NULL && strcmp(value, "once") == 0;
}

/* ---- moves in progress --------------------------------------------------- */
/* Moves of partitions without a majority are not counted. */
static bool any_moves(const struct decide *d)
{
    const struct image_move *const *moves;
    int n = image_moves(d->image, &moves);
    for (int i = 0; i < n; i++) {
        const struct image_topic *topic =
            image_stored_topic(d->image, &moves[i]->id.topic);
        ASSERT(topic != NULL); /* no move outlives its topic */
        if (decide_can_move(d, &topic->partitions[moves[i]->id.partition])) {
            return true;
        }
    }
    return false;
}

/* Drains choose other destinations themselves. */
static bool is_drained(const struct decide *d, const struct image_partition *p)
{
    for (int i = 0; i < d->n_brokers; i++) {
        if (d->brokers[i].leaves && placement_holds(p, d->brokers[i].node)) {
            return true;
        }
    }
    return false;
}

static bool needs_rack_repair(const struct decide *d,
                              const struct image_partition *p)
{
    return placement_needs_one_rack(d->brokers, d->n_brokers, p) &&
           placement_racks_suffice(d->brokers, d->n_brokers, p->n_replicas);
}

/* Cancels the moves that have waited too long for disk space. A later round
 * plans them again, with other destinations. Returns whether there were any. */
static bool cancel_stalled_moves(struct decide *d, bool only_rack_repairs)
{
    const struct image_move *const *moves;
    int n = image_moves(d->image, &moves), cancelled = 0;
    for (int i = 0; i < n && cancelled < LIMIT_SMALL_MOVES; i++) {
        const struct image_move *move = moves[i];
        const struct image_topic *topic =
            image_stored_topic(d->image, &move->id.topic);
        struct image_partition origin = {.n_replicas = move->n_origin};
        bool waited = false;
        memcpy(origin.replicas, move->origin, sizeof origin.replicas);
        for (int k = 0; k < move->n_target; k++) {
            waited |= decide_waited_for_space(d, move, move->target[k].node);
        }
        if (waited && move->n_target == move->n_origin &&
            !is_drained(d, &origin) &&
            (!only_rack_repairs || needs_rack_repair(d, &origin))) {
            const struct metadata_move back = {.topic = topic->name,
                                               .partition = move->id.partition,
                                               .n_nodes = -1};
            struct metadata_topic_result result = {.error = KAFKA_NONE};
            decide_move(d, topic, &back, &result);
            cancelled += result.error == KAFKA_NONE;
        }
    }
    return cancelled > 0;
}

static bool may_start_move(const struct decide *d,
                           const struct image_topic *topic, int32_t partition)
{
    const struct partition_id id = {.topic = topic->id, .partition = partition};
    return image_move(d->image, &id) == NULL &&
           decide_can_move(d, &topic->partitions[partition]);
}

/* ---- disks that fill up -------------------------------------------------- */
/* Starts moves of the broker's largest replicas. `moved` lists the partitions
 * that this round has moved already. */
static void relieve_broker(struct decide *d, const struct placement_broker *b,
                           int64_t *room, struct partition_id *moved,
                           int *n_moved)
{
    const struct disk_report *report =
        &cluster_disks_find(d->disks, b->node)->report;
    size_t n = (size_t)report->n_replicas;
    struct replica_size *sizes = mem_alloc((n + 1) * sizeof *sizes);
    memcpy(sizes, report->replicas, n * sizeof *sizes);
    qsort(sizes, n, sizeof *sizes, replica_size_compare);
    for (size_t i = 0; i < n && b->filling && !d->postponed; i++) {
        const struct partition_id *id = &sizes[i].id;
        const struct image_topic *topic =
            image_topic_by_id(d->image, &id->topic);
        bool skip = topic == NULL || id->partition < 0 ||
                    id->partition >= topic->n_partitions ||
                    !may_start_move(d, topic, id->partition);
        for (int k = 0; k < *n_moved; k++) {
            skip = skip || partition_id_equal(&moved[k], id);
        }
        if (skip) {
            continue;
        }
        struct image_partition to = topic->partitions[id->partition];
        decide_rank_brokers(d, leader_racks_of(topic));
        if (!placement_relieve(d->brokers, d->n_brokers, &to,
                               decide_replica_size(d, topic, id->partition))) {
            continue;
        }
        if (d->moves_recent || *room <= 0) {
            d->postponed = true;
        } else {
            decide_start_move(d, topic, id->partition, &to, room);
            ASSERT(*n_moved < LIMIT_SMALL_MOVES);
            moved[(*n_moved)++] = *id;
        }
    }
    mem_free(sizes);
}

/* Returns false if no replica is left to move off a filling disk. */
static bool relieve_disks(struct decide *d, int64_t room)
{
    struct partition_id moved[LIMIT_SMALL_MOVES];
    int n_moved = 0;
    bool any = placement_mark_filling(d->brokers, d->n_brokers);
    if (any && d->sizes_stale) {
        d->needs_sizes = true;
        return true;
    }
    for (int i = 0; i < d->n_brokers; i++) {
        struct broker_disks *b =
            cluster_disks_find(d->disks, d->brokers[i].node);
        if (b != NULL) {
            b->filling = d->brokers[i].filling;
        }
    }
    for (int i = 0; i < d->n_brokers; i++) {
        if (d->brokers[i].filling) {
            relieve_broker(d, &d->brokers[i], &room, moved, &n_moved);
        }
    }
    bool busy = n_moved > 0 || d->postponed;
    for (int i = 0; any && !busy && i < d->disks->n; i++) {
        d->disks->brokers[i].filling = false;
    }
    return busy;
}

/* ---- racks, replicas and leaders ----------------------------------------- */
enum goal {
    GOAL_RACKS,
    GOAL_EVEN,
    GOAL_SUCCESSORS /* as GOAL_EVEN, and followers are reordered */
};

static bool improve(struct decide *d, const struct image_topic *topic,
                    int32_t partition, struct image_partition *p,
                    enum goal goal)
{
    struct placement_broker *b = d->brokers;
    int n = d->n_brokers;
    bool better = false;
    if (goal == GOAL_RACKS && !needs_rack_repair(d, p)) {
        return false;
    }
    int64_t bytes = decide_replica_size(d, topic, partition);
    while (!d->needs_sizes &&
           (goal == GOAL_RACKS ? placement_spread_racks(b, n, p, bytes)
                               : placement_improve(b, n, p, bytes))) {
        better = true;
    }
    return better ||
           (goal == GOAL_SUCCESSORS && placement_spread_successors(b, n, p));
}

/* Returns the number of moves started. */
static int balance_topic(struct decide *d, const struct image_topic *topic,
                         int64_t *room, enum goal goal)
{
    struct image_partition *wanted = decide_wanted(d, topic);
    int n = 0;
    decide_rank_brokers(d, leader_racks_of(topic));
    placement_topic(d->brokers, d->n_brokers, wanted, topic->n_partitions);
    for (int32_t i = 0; *room > 0 && i < topic->n_partitions && !d->needs_sizes;
         i++) {
        if (may_start_move(d, topic, i) &&
            improve(d, topic, i, &wanted[i], goal)) {
            decide_start_move(d, topic, i, &wanted[i], room);
            n++;
        }
    }
    mem_free(wanted);
    return n;
}

static int balance_topics(struct decide *d, int64_t room, enum goal goal)
{
    const struct image_topic *const *topics;
    int n = image_topics(d->image, &topics), begun = 0;
    for (int i = 0; i < n && room > 0 && !d->needs_sizes; i++) {
        begun += balance_topic(d, topics[i], &room, goal);
    }
    return begun;
}

void decide_balance(struct decide *d)
{
    bool once = image_is_balancing(d->image);
    if ((!once && !d->evens && !d->relieves) || d->paused ||
        image_level(d->image) < LEVEL_MEMBERS) {
        return;
    }
    decide_load_brokers(d);
    int64_t room = decide_move_room(d, MOVE_OPTIONAL, NULL);
    if (cancel_stalled_moves(d, false) ||
        relieve_disks(d, decide_move_room(d, MOVE_URGENT, NULL)) ||
        (!once && !d->evens)) {
        return;
    }
    int begun = balance_topics(d, room, once ? GOAL_SUCCESSORS : GOAL_EVEN);
    d->postponed = room <= 0; /* the balance has not been checked */
    if (once && begun == 0 && !any_moves(d)) {
        record_put_broker_config(decide_records(d), -1, BALANCE_KEY, NULL);
    }
}

static bool has_racks(const struct image *image)
{
    const struct image_broker *const *brokers;
    for (int i = image_brokers(image, &brokers) - 1; i >= 0; i--) {
        if (brokers[i]->rack != NULL) {
            return true;
        }
    }
    return false;
}

void decide_rack_repair(struct decide *d)
{
    if (d->paused || image_level(d->image) < LEVEL_MEMBERS ||
        !has_racks(d->image)) {
        return;
    }
    decide_load_brokers(d);
    if (!cancel_stalled_moves(d, true)) {
        (void)balance_topics(d, decide_move_room(d, MOVE_URGENT, NULL),
                             GOAL_RACKS);
    }
}
