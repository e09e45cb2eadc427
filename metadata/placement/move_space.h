/* Connects the controller's decisions to the brokers' disk reports: the sizes
 * of replicas, how many may move at a time, the space that moves in progress
 * will use, and the moves that wait for space. */
#ifndef METADATA_PLACEMENT_MOVE_SPACE_H
#define METADATA_PLACEMENT_MOVE_SPACE_H

#include "metadata/image/image.h"

struct decide;

/* Sets the disks of d->brokers, as they will be when all moves have ended. */
void decide_load_disks(struct decide *d);
/* The size of the partition's largest replica, for planning a move. Sets
 * d->needs_sizes if the reports are stale. */
int64_t decide_replica_size(struct decide *d, const struct image_topic *topic,
                            int32_t partition);
enum move_urgency {
    MOVE_OPTIONAL, /* see LIMIT_OPTIONAL_MOVES */
    MOVE_URGENT    /* restores redundancy, or relieves a disk */
};
/* What the moves in progress leave of LIMIT_MOVE_BYTES. Moves that lack a
 * majority or disk space are not counted, nor those of partitions that `counts`
 * rejects, if it is not NULL. */
int64_t decide_move_room(const struct decide *d, enum move_urgency urgency,
                         bool (*counts)(const struct decide *d,
                                        const struct image_partition *p));
/* Whether the partition is known to take the smallest share of that room. */
bool decide_move_is_small(const struct decide *d,
                          const struct partition_id *id);
/* Starts an automatic move, and takes its share from `room`, which must be
 * positive. Sets d->needs_sizes if the reports are stale. */
void decide_start_move(struct decide *d, const struct image_topic *topic,
                       int32_t partition, const struct image_partition *to,
                       int64_t *room);
/* Whether a new replica of the move does not fit on its broker. */
bool decide_move_lacks_space(const struct decide *d,
                             const struct image_move *move);
/* Notes since when moves have waited for space. Call it in every round. */
void decide_watch_space(struct decide *d);
/* Whether the move's new replica on `node` has waited for LIMIT_SPACE_WAIT_MS.
 */
bool decide_waited_for_space(const struct decide *d,
                             const struct image_move *move, node_id node);

#endif
