#include "metadata/placement/leader_racks.h"

#include "base/mem.h"
#include "metadata/controller/decide.h"
#include "metadata/limits.h"
#include "metadata/placement/move_space.h"

const char LEADER_RACKS_KEY[] = "leader.racks";

/* Partitions whose replica lists are reordered at a time. The limit is high
 * because reordering copies no data. */
#define REORDERS_MAX 256

const char *leader_racks_among(const struct image_config *configs, int n)
{
    while (n-- > 0) { /* search backwards: the last duplicate wins */
        if (strcmp(configs[n].name, LEADER_RACKS_KEY) == 0) {
            const char *value = configs[n].value;
            return value != NULL && value[0] != '\0' ? value : NULL;
        }
    }
    return NULL;
}

const char *leader_racks_of(const struct image_topic *topic)
{
    return leader_racks_among(topic->configs, topic->n_configs);
}

/* The rack's position in the list; INT32_MAX if it is not listed. */
static int32_t rank_of(const char *racks, const char *rack)
{
    for (int32_t rank = 0; racks != NULL && rack != NULL; rank++) {
        const char *at = racks + strspn(racks, ", \t");
        size_t n = strcspn(at, ",");
        racks = at[n] == ',' ? at + n : NULL;
        while (n > 0 && (at[n - 1] == ' ' || at[n - 1] == '\t')) {
            n--;
        }
        if (n == strlen(rack) && memcmp(at, rack, n) == 0) {
            return rank;
        }
    }
    return INT32_MAX;
}

void decide_rank_brokers(struct decide *d, const char *racks)
{
    decide_load_brokers(d);
    for (int i = 0; i < d->n_brokers; i++) {
        d->brokers[i].rank = rank_of(racks, d->brokers[i].rack);
    }
}

/* Unknown racks are accepted, because a restored topic may name another
 * cluster's racks. */
enum err leader_racks_check(const struct image *image,
                            const struct image_config *configs, int n,
                            struct metadata_topic_result *result)
{
    if (leader_racks_among(configs, n) == NULL ||
        image_level(image) >= LEVEL_LINKS) {
        return ERR_OK;
    }
    decide_refuse(result, KAFKA_INVALID_CONFIG,
                  "Cannot set leader.racks until the cluster upgrade is "
                  "finalized (flotilla cluster finalize).");
    return ERR_INVALID;
}

/* Starts the reassignments that the topic's leader.racks requires. *moving
 * counts the reassignments in progress, and those that copy data need `room`.
 */
static void pin_topic(struct decide *d, const struct image_topic *topic,
                      int *moving, int64_t *room)
{
    struct image_partition *wanted = decide_wanted(d, topic);
    decide_rank_brokers(d, leader_racks_of(topic));
    placement_topic(d->brokers, d->n_brokers, wanted, topic->n_partitions);
    for (int32_t i = 0; i < topic->n_partitions && *moving < REORDERS_MAX;
         i++) {
        const struct partition_id id = {.topic = topic->id, .partition = i};
        if (image_move(d->image, &id) != NULL ||
            !decide_can_move(d, &wanted[i])) {
            continue;
        }
        bool copies =
            *room > 0 &&
            placement_lacks_best_rack(d->brokers, d->n_brokers, &wanted[i]) &&
            placement_reach_best_rack(d->brokers, d->n_brokers, &wanted[i],
                                      decide_replica_size(d, topic, i));
        bool reorders = placement_sort(d->brokers, d->n_brokers, &wanted[i]);
        if (copies) {
            decide_start_move(d, topic, i, &wanted[i], room);
        } else if (reorders) {
            decide_move_to(d, topic, i, &wanted[i]);
        }
        *moving += copies || reorders;
    }
    mem_free(wanted);
}

void decide_leader_racks(struct decide *d)
{
    const struct image_topic *const *topics;
    const struct image_move *const *moves;
    int n = image_topics(d->image, &topics);
    int moving = image_moves(d->image, &moves);
    int64_t room = decide_move_room(d, MOVE_OPTIONAL, NULL);
    for (int i = 0; i < n && moving < REORDERS_MAX && !d->paused; i++) {
        if (leader_racks_of(topics[i]) != NULL) {
            pin_topic(d, topics[i], &moving, &room);
        }
    }
}
