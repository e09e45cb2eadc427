/* Decides how much background I/O a device takes, and whose turn it is.
 *
 * Commits never wait here. Everything else runs in steps, and a step reads and
 * writes one slice at a time (io_slice.h). The policy controls the *depth*: how
 * many slices may be at the device, ahead of the next commit. Below a depth of
 * one, the device rests between steps.
 *
 * The depth follows the device, so no capacity is configured:
 * - It rises while commits take little longer than they do without background
 *   I/O, and falls when they take longer. Short pauses renew that baseline.
 * - It rises in any case until background I/O has its minimum share.
 * - Without commits, it rises until a slice waits for the device.
 *
 * If the commits saturate the device, each slice waits for a long queue. A
 * flush then begins at any depth and has large slices. It would otherwise fall
 * behind until the WAL has no space, which stops all commits.
 *
 * Waiting classes share the device's time by weight, so none starves, and one
 * class alone gets all of it.
 *
 * Pure: the caller supplies the times, and keeps the queues. */
#ifndef BASE_ENV_SCHEDULER_IO_POLICY_H
#define BASE_ENV_SCHEDULER_IO_POLICY_H

#include "base/env/scheduler/io_class.h"

#include <stdbool.h>

#define IO_SLICE_MIN ((uint64_t)128 << 10)
/* A depth of one. */
#define IO_DEPTH_ONE 64

/* Permission for one step. */
struct io_grant {
    enum io_class io_class;
    uint64_t start_ns; /* the step must not begin earlier */
    uint64_t slice_bytes;
    uint64_t epoch;
};

/* What happened since the depth was last adjusted. */
struct io_interval {
    uint64_t start_ns;
    uint64_t commits, commit_ns, commit_bytes;
    uint64_t steps, slice_ns, step_bytes;
    bool waited; /* a step waited for its turn */
    bool sliced; /* a step was larger than its slice */
};

struct io_policy {
    uint32_t depth; /* in units of IO_DEPTH_ONE */
    uint32_t running;
    uint32_t waiting[IO_CLASSES];
    /* Each class's use of the device, divided by its weight; and that of the
     * class that was served last. */
    uint64_t used[IO_CLASSES], served;
    uint64_t resume_ns;              /* the end of the current pause */
    uint64_t progress_ns;            /* when a step last began or ended */
    uint64_t ended_ns, last_step_ns; /* the last step's end and duration */
    /* Steps of earlier epochs are taken to hang, and no longer count. */
    uint64_t epoch;
    uint32_t released; /* waiting consumers that may begin at any depth */
    uint64_t committed_ns, last_commit_ns; /* its end (0: none), its duration */
    uint64_t baseline_ns, baseline_at_ns;
    uint64_t saturated_until_ns;
    int64_t owed;  /* bytes that background I/O lacks of its minimum share */
    bool draining; /* for a pause that renews the baseline */
    struct io_interval interval;
};

void io_policy_init(struct io_policy *p);
/* One more step of a background class waits. */
void io_policy_add(struct io_policy *p, enum io_class io_class,
                   uint64_t now_ns);
/* Whether a waiting step may run. The grant is for the oldest of its class. */
bool io_policy_next(struct io_policy *p, uint64_t now_ns, struct io_grant *out);
/* A granted step has ended, after `ns` and `bytes` read and written. */
void io_policy_done(struct io_policy *p, const struct io_grant *grant,
                    uint64_t now_ns, uint64_t ns, uint64_t bytes);
/* A commit's write has ended. */
void io_policy_commit(struct io_policy *p, uint64_t now_ns, uint64_t ns,
                      uint64_t bytes);

#endif
