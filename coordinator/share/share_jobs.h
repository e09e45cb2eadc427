/* Initializes, resets and deletes a share group's state at partition leaders.
 *
 * A job commits its intent, calls the leaders, and commits what succeeded. The
 * intent's log offset is the calls' state epoch, which therefore rises across
 * failovers and deletions of the group, and fences delayed calls. The affected
 * partitions are not assigned between the two commits. A group runs one job at
 * a time. Runs on the group's shard.
 *
 * Offsets go back if __consumer_offsets is deleted or loses records. A job is
 * then fenced, and the group's later jobs add the epoch that fenced it to their
 * offset. That does not help a deposed coordinator, which commits no intent. */
#ifndef COORDINATOR_SHARE_SHARE_JOBS_H
#define COORDINATOR_SHARE_SHARE_JOBS_H

#include "coordinator/roster/roster.h"

/* Prepares the subscribed partitions in the background, unless the group has a
 * job or has just had a failure. */
void share_jobs_initialize(const struct roster *r);
void share_jobs_delete_group(struct coordinator *c,
                             struct coordinator_delete *req);
/* The partition's state is about to be freed: its jobs fail. */
void share_jobs_abandon(struct group_partition *gp);

#endif
