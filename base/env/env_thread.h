/* Which event loop is running, for asserts on state that one shard owns. */
#ifndef BASE_ENV_ENV_THREAD_H
#define BASE_ENV_ENV_THREAD_H

#include <stdbool.h>

struct env;

/* Whether the caller may touch what belongs to `env`: it runs in that event
 * loop, or the loop is not running (before the start, after the stop, and
 * between the simulator's events). Callable from any thread. */
bool env_is_current(const struct env *env);

#endif
