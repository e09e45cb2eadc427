/* A group's table of committed offsets, and what the offset_*.c files share.
 * Only replayed records change the table. Runs on the group's shard. */
#ifndef COORDINATOR_OFFSETS_H
#define COORDINATOR_OFFSETS_H

#include "coordinator/impl.h"
#include "coordinator/limits.h"

/* The first OffsetCommit version with member epochs. */
#define FIRST_COMMIT_WITH_EPOCHS 9

/* Returns the committed offset, or NULL. `g` may be NULL. */
struct committed_offset *offset_find(const struct classic_group *g,
                                     struct wire_str topic, int32_t partition);
/* The first of all groups' offsets under this topic name, or NULL. The others
 * follow through next_of_topic. */
const struct committed_offset *offsets_of_topic(
    const struct group_partition *gp, struct wire_str topic);
/* Whether an open transaction has a new value for this offset. */
bool offset_is_unstable(const struct group_partition *gp, struct wire_str group,
                        struct wire_str topic, int32_t partition);
/* False for an admin client, even one that leaves the epoch at zero. */
bool offset_fetch_is_from_member(const struct coordinator_fetch *req);
/* The next functions append tombstones to the write `w`. */
void offset_put_tombstone(struct replicated_write *w,
                          const struct classic_group *g,
                          const struct committed_offset *o, int64_t now);
void offsets_put_group_tombstone(struct replicated_write *w,
                                 const struct classic_group *g, int64_t now);
/* Sets out[i] if some member subscribes to topics[i], or might. */
void offsets_find_subscribed(const struct classic_group *g,
                             const struct wire_str *topics, int n, bool *out);

/* Whether the record keys for this many offsets of the group exceed
 * LIMIT_OFFSET_KEYS. */
static inline bool offsets_exceed_key_limit(struct wire_str group_id,
                                            int n_offsets)
{
    return (int64_t)n_offsets * group_id.n > LIMIT_OFFSET_KEYS;
}

#endif
