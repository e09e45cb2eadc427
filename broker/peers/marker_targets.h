/* The topics that get a transaction's marker.
 *
 * A transaction records its partitions by topic name. If that topic was since
 * renamed, or deleted with a grace period, it still needs the marker, and so
 * may a new topic of that name. So every topic that had the name during the
 * transaction gets one, in the order of their ids. A marker without an open
 * transaction has no effect. Runs on the coordinator's shard. */
#ifndef BROKER_PEERS_MARKER_TARGETS_H
#define BROKER_PEERS_MARKER_TARGETS_H

#include "broker/shard/shard.h"

/* The next topic after marker->last_marked; NULL if there is none. */
const struct image_topic *marker_next_target(
    const struct broker_shard *s, const struct transaction_marker *marker);

#endif
