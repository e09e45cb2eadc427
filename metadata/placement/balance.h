/* Relieves disks that fill up, and then balances replicas and preferred leaders
 * across brokers. The cluster-wide key `cluster.balance` requests one run, and
 * stays set until that is done. `cluster.upkeep` can make it continuous
 * (replica_policy.h). */
#ifndef METADATA_PLACEMENT_BALANCE_H
#define METADATA_PLACEMENT_BALANCE_H

#include "metadata/image/image.h"

extern const char BALANCE_KEY[];
bool image_is_balancing(const struct image *image);

struct decide;
/* Called on the controller after any change. Starts moves, within
 * LIMIT_MOVE_BYTES, and deletes the key when none remain. Does not
 * run while brokers are being drained. Pure. */
void decide_balance(struct decide *d);
/* The part of balancing that cluster.upkeep=repair does: starts only the moves
 * that partitions need to survive the loss of a rack. */
void decide_rack_repair(struct decide *d);

#endif
