#include "partition/files/space_wait.h"

#include "base/log/log.h"
#include "partition/partition_impl.h"
#include "partition/stats.h"

static const char *const job_names[N_SPACE_JOBS] = {
    [SPACE_JOB_FRAMES] = "the rewrite of old lz4 frames",
    [SPACE_JOB_ERASURE] = "the erasure of deleted records",
    [SPACE_JOB_COMPACTION] = "compaction",
    [SPACE_JOB_REFETCH] = "the repair of a corrupt segment",
    [SPACE_JOB_INDEX] = "the rebuild of a segment index"};

void space_wait_set(struct partition *p, enum space_job job, uint64_t bytes)
{
    struct disk_space *space = partition_disk_space(p);
    if (disk_wait_set(&p->space_waits.jobs[job], space, bytes)) {
        log_warn("partition",
                 "%s: %s waits for disk space to write a copy; trim or delete "
                 "topics, or enlarge the disk bytes_needed=%llu "
                 "bytes_available=%llu",
                 p->name, job_names[job], (unsigned long long)bytes,
                 (unsigned long long)disk_space_unclaimed(space));
    }
}

void space_waits_maintain(struct partition *p)
{
    if (!partition_awaits_repair(p) && !repair_is_running(&p->repair) &&
        !refetch_is_running(&p->refetch)) {
        disk_wait_set(&p->space_waits.jobs[SPACE_JOB_REFETCH], NULL, 0);
        disk_wait_set(&p->space_waits.jobs[SPACE_JOB_INDEX], NULL, 0);
    }
}

void space_waits_end(struct partition *p)
{
    for (enum space_job job = 0; job < N_SPACE_JOBS; job++) {
        disk_wait_set(&p->space_waits.jobs[job], NULL, 0);
    }
}
