/* Functions about the calling thread, which is an event loop or a worker. */
#ifndef BASE_ENV_ENV_THREAD_H
#define BASE_ENV_ENV_THREAD_H

#include <stdbool.h>

struct env;

/* Whether the caller may touch what belongs to `env`: it runs in that event
 * loop, or the loop is not running (before the start, after the stop, and
 * between the simulator's events). Callable from any thread. */
bool env_is_current(const struct env *env);

/* Call from an ENV_POOL_IO job that is about to wait for the network. A new
 * thread replaces the calling thread in the pool, so that disk jobs are not
 * delayed. The caller must limit the number of such jobs. */
void env_worker_leave_pool(void);

#endif
