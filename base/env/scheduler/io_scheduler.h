/* One device's scheduler, which all shards share. It queues the steps of
 * background work, and runs each on a worker when io_policy.h allows it. The
 * callers bound the number of their steps.
 *
 * Create it before the shards start, and free it after they have stopped. The
 * other functions may be called on any shard. A NULL scheduler runs every step
 * at once. */
#ifndef BASE_ENV_SCHEDULER_IO_SCHEDULER_H
#define BASE_ENV_SCHEDULER_IO_SCHEDULER_H

#include "base/env/env.h"
#include "base/env/scheduler/io_class.h"

struct io_scheduler;
struct io_step;
struct rate_limit;

struct io_scheduler *io_scheduler_new(uint64_t scrub_bytes_per_s);
void io_scheduler_free(struct io_scheduler *s); /* accepts NULL */
/* From now on no step waits, so that the process can stop promptly. `env` is
 * the caller's. */
void io_scheduler_stop(struct io_scheduler *s, struct env *env);

/* Like env_work_submit with ENV_POOL_IO. */
void io_submit(struct io_scheduler *s, enum io_class io_class, struct env *env,
               struct env_work *work);
/* Like env_disk_read_submit, as IO_CONSUME. The result is valid until the
 * work's `done`, and may be NULL. */
const struct io_step *io_submit_read(struct io_scheduler *s, const char *disk,
                                     struct env *env, struct env_work *work);
/* Whether the step still waits for its turn. Call it on the step's shard. */
bool io_step_is_waiting(const struct io_step *step);

/* Reports a commit's write, which took `ns`. Never blocks. */
void io_note_commit(struct io_scheduler *s, uint64_t now_ns, uint64_t ns,
                    uint64_t bytes);
/* The cap on the device's scrub, which the scrub applies before it submits. */
struct rate_limit *io_scrub_limit(struct io_scheduler *s);

struct io_stats {
    struct io_class_stats classes[IO_CLASSES];
    uint64_t window_bytes; /* of background I/O at the device, at most */
};
void io_scheduler_stats(struct io_scheduler *s, struct io_stats *out);

#endif
