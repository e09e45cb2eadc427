/* The topic key leader.racks: racks in the order in which they should lead.
 *
 * A partition's Raft group prefers its replicas in the order of their list, so
 * the controller pins leaders by keeping that list sorted by rack, with a
 * replica in the best rack that can take a replica. Pure. */
#ifndef METADATA_PLACEMENT_LEADER_RACKS_H
#define METADATA_PLACEMENT_LEADER_RACKS_H

#include "metadata/metadata.h"

extern const char LEADER_RACKS_KEY[];

struct decide;

/* These return the value of leader.racks, or NULL if leaders are not pinned. */
const char *leader_racks_of(const struct image_topic *topic);
const char *leader_racks_among(const struct image_config *configs, int n);
/* Ranks d->brokers for the next topic that is placed; `racks` may be NULL. */
void decide_rank_brokers(struct decide *d, const char *racks);
/* Validates leader.racks, if `configs` has that key. After ERR_INVALID,
 * `result` has the reason. */
MUST_USE enum err leader_racks_check(const struct image *image,
                                     const struct image_config *configs, int n,
                                     struct metadata_topic_result *result);
/* Starts the next reassignments that pinned topics need. */
void decide_leader_racks(struct decide *d);

#endif
