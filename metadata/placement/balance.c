#include "metadata/placement/balance.h"

#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "metadata/controller/decide.h"
#include "metadata/limits.h"
#include "metadata/placement/drain.h"
#include "metadata/image/record.h"
#include "metadata/image/topic_history.h"
#include "metadata/placement/leader_racks.h"

const char BALANCE_KEY[] = "cluster.balance";

bool image_is_balancing(const struct image *image)
{
    const char *value = image_broker_config(image, -1, BALANCE_KEY);
    return value != NULL && strcmp(value, "once") == 0;
}

/* Counts the moves that can make progress. Stalled ones do not hold up
 * others. */
static int count_active_moves(const struct decide *d)
{
    const struct image_move *const *moves;
    int n = image_moves(d->image, &moves), count = 0;
    for (int i = 0; i < n; i++) {
        const struct image_topic *topic =
            image_stored_topic(d->image, &moves[i]->id.topic);
        ASSERT(topic != NULL); /* no move outlives its topic */
        count += decide_can_move(d, &topic->partitions[moves[i]->id.partition]);
    }
    return count;
}

/* Returns the number of moves started. */
static int balance_topic(struct decide *d, const struct image_topic *topic,
                         int room)
{
    struct image_partition *wanted = decide_wanted(d, topic);
    int n = 0;
    decide_rank_brokers(d, leader_racks_of(topic));
    placement_topic(d->brokers, d->n_brokers, wanted, topic->n_partitions);
    for (int32_t i = 0; i < topic->n_partitions && n < room; i++) {
        const struct partition_id id = {.topic = topic->id, .partition = i};
        bool better = false;
        if (image_move(d->image, &id) != NULL ||
            !decide_can_move(d, &topic->partitions[i])) {
            continue;
        }
        while (placement_improve(d->brokers, d->n_brokers, &wanted[i])) {
            better = true;
        }
        if (better) {
            decide_move_to(d, topic, i, &wanted[i]);
            n++;
        }
    }
    mem_free(wanted);
    return n;
}

void decide_balance(struct decide *d)
{
    const struct image_topic *const *topics;
    int n = image_topics(d->image, &topics), begun = 0;
    bool once = image_is_balancing(d->image);
    if ((!once && !d->evens) || d->paused ||
        image_level(d->image) < LEVEL_MEMBERS) {
        return;
    }
    decide_load_brokers(d);
    int busy = count_active_moves(d);
    for (int i = 0; i < n && busy + begun < LIMIT_DRAIN_MOVES; i++) {
        begun += balance_topic(d, topics[i], LIMIT_DRAIN_MOVES - busy - begun);
    }
    if (busy + begun == 0 && once) {
        record_put_broker_config(decide_records(d), -1, BALANCE_KEY, NULL);
    }
}
