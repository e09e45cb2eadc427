/* Committed offsets follow their topic when it is deleted with a grace period,
 * undeleted or renamed.
 *
 * An offset's key has the topic's name, and from LEVEL_LINKS on its value has
 * the topic's id. An offset whose topic has lost that name is *parked*: moved
 * to a key that is made of the id, and that clients cannot name. A parked
 * offset whose topic has a name moves to that name.
 *
 * Moves are derived from the offsets and the image, not from events, so a new
 * leader of the partition continues them. An offset of an unknown topic stays,
 * because this broker's image may be behind. An offset that an open transaction
 * may replace waits for its end, because a newer record would override the
 * transaction's. Runs on the group's shard. */
#ifndef COORDINATOR_OFFSET_MOVES_H
#define COORDINATOR_OFFSET_MOVES_H

#include "coordinator/coordinator.h"

struct group_partition;
struct committed_offset;

struct offset_moves {
    bool due; /* some offset may be stored under an outdated topic name */
    struct move_step *step; /* the write in flight, or NULL */
    struct env_timer timer;
    /* Waiting fetches. The limit on requests in flight bounds this list. */
    struct waiting_fetch *waiting;
};

#define PARKED_PREFIX '#'
struct parked_name {
    char text[1 + UUID_TEXT_SIZE];
};
struct parked_name offset_parked_name(const struct uuid *topic);
static inline bool offset_is_parked(struct wire_str topic)
{
    return topic.n > 0 && topic.p[0] == PARKED_PREFIX;
}

/* The topic id to store with a new offset; zero if no id is available. */
struct uuid offset_topic_id(const struct coordinator *c, struct wire_str topic);
/* Whether the offset's topic may still be undeleted, so that the offset must
 * not expire. */
bool offset_is_kept(const struct coordinator *c,
                    const struct committed_offset *o);
/* Whether the topic with `id` no longer has the name `topic`. Clients must not
 * see such an offset. */
bool offset_is_outdated(const struct coordinator *c, struct wire_str topic,
                        const struct uuid *id);
/* Whether this offset is still stored under a former name of its topic, because
 * an open transaction delays moving it. */
bool offset_is_held_back(const struct group_partition *gp,
                         struct wire_str group, struct wire_str topic,
                         int32_t partition);

void offset_moves_init(struct group_partition *gp);
void offset_moves_free(struct group_partition *gp);
/* Schedules a search of the loaded partition for offsets that are stored under
 * an outdated topic name. */
void offset_moves_schedule(struct group_partition *gp);
/* Schedules a move if the replayed offset is stored under an outdated topic
 * name. A transaction can commit such an offset after its topic was renamed or
 * deleted. */
void offset_moves_replayed(struct group_partition *gp,
                           const struct committed_offset *o);
/* Starts any pending moves now. Call before a write that could overwrite the
 * offsets to be moved. */
void offset_moves_start(struct group_partition *gp);
/* Returns true if offsets are moving; coordinator_fetch is then called again
 * afterwards. Without the delay, a consumer could find no offset and reset its
 * position. */
bool offset_moves_delay_fetch(struct group_partition *gp,
                              struct coordinator_fetch *req);

#endif
