/* Which paths share a device, and what a device delivers. */
#ifndef BASE_ENV_SCHEDULER_ENV_DEVICE_H
#define BASE_ENV_SCHEDULER_ENV_DEVICE_H

#include "base/env/env.h"

/* Whether two directories are known to be on one device. Blocking. */
bool env_same_device(struct env *env, const char *a, const char *b);
/* Whether they are also known to share their free space. Blocking. */
bool env_same_space(struct env *env, const char *a, const char *b);

/* Call at the end of a work's `run`. Sets *ns to the env_now_ns at which the
 * work's I/O ended, however late the event loop calls `done`. */
void env_note_io_end(struct env *env, _Atomic uint64_t *ns);

/* From now on, counts the writes and fsyncs that `env` completes below `dir`,
 * for at most LIMIT_DATA_DIRS directories. Call it on the event loop. */
void env_count_writes_in(struct env *env, const char *dir);
uint64_t env_writes_counted(const struct env *env);
/* The bytes of those writes. */
uint64_t env_bytes_counted(const struct env *env);

#endif
