/* Which replicas are in sync, as Kafka means it; only a leader knows. One is
 * from the moment that it has reached the high watermark until it has not been
 * at the end of the log for replica.lag.time.max.ms, or its broker is gone. Of
 * a leader that is new each has to show it again: no other replica's word is
 * taken for it. One that cannot prove its log (proof.h) is not in sync whatever
 * it has: who sees all in sync may stop a broker, and then its vote is needed.
 */
#ifndef RAFT_GROUP_IN_SYNC_H
#define RAFT_GROUP_IN_SYNC_H

#include "raft/group/group_impl.h"

/* A replica answered this leader that it has everything up to `index`. */
void in_sync_acked(struct group *group, struct group_peer *peer,
                   uint64_t index);
/* It has to show it again. */
void in_sync_lost(struct group *group, struct group_peer *peer);
bool in_sync_is(const struct group *group, const struct group_peer *peer);
/* Time passed, or a broker is gone: who lags is noted for the host. */
void in_sync_look(struct group *group);
/* The broker is gone: its replicas have to catch up again. */
void in_sync_peer_down(struct group *group, node_id node);

#endif
