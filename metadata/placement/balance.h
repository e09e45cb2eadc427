/* Replicas and preferred leaders are made even over the brokers, once, when
 * that is asked for: `cluster.balance`, a key of all brokers, says so until it
 * is done; or again and again, as `cluster.upkeep` has it (replica_policy.h).
 */
#ifndef METADATA_PLACEMENT_BALANCE_H
#define METADATA_PLACEMENT_BALANCE_H

#include "metadata/image/image.h"

extern const char BALANCE_KEY[];
bool image_is_balancing(const struct image *image);

struct decide;
/* Of the metadata leader, whenever something may have changed: the moves that
 * begin now, LIMIT_DRAIN_MOVES of them under way at most; when none is left,
 * the key is taken back. Not while brokers are drained. Pure. */
void decide_balance(struct decide *d);

#endif
