/* Initializes, resets and deletes a share group's state at partition
 * leaders.
 *
 * A job commits a record of its intent, calls the leaders, and commits what
 * succeeded. The calls carry the intent record's log offset as their state
 * epoch. That epoch rises across failovers and deletions of the group, so
 * leaders can fence delayed calls. The affected partitions are not assigned
 * between the two commits. A group runs one job at a time. Runs on the group's
 * shard.
 *
 * Log offsets go backwards if __consumer_offsets is deleted or loses records,
 * and a leader then fences the next job. The group remembers that leader's
 * epoch (epoch_base), and later jobs add it to their log offset. A deposed
 * coordinator stays fenced, because it cannot commit an intent. */
#ifndef COORDINATOR_SHARE_SHARE_JOBS_H
#define COORDINATOR_SHARE_SHARE_JOBS_H

#include "coordinator/roster/roster.h"

/* Starts a background job that initializes the subscribed partitions, unless
 * the group already has a job, or a job has just failed. */
void share_jobs_initialize(const struct roster *r);
void share_jobs_delete_group(struct coordinator *c,
                             struct coordinator_delete *req);
/* Fails the jobs of all groups in `gp`. Call before `gp` is freed. */
void share_jobs_abandon(struct group_partition *gp);

#endif
