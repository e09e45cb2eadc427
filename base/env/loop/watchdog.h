/* Notices that a shard's event loop is stuck, and disconnects its clients, so
 * that they go to another broker instead of waiting for their timeouts. A loop
 * is stuck if one iteration takes five seconds; a busy loop is not. */
#ifndef BASE_ENV_LOOP_WATCHDOG_H
#define BASE_ENV_LOOP_WATCHDOG_H

#include "base/env/env.h"

struct watchdog;

/* The watchdog runs in `env`, which is none of the `shards`. Call on its
 * thread, or before it runs. */
struct watchdog *watchdog_start(struct env *env, struct env *const *shards,
                                unsigned n_shards);
/* Only after all of these loops have ended. NULL is fine. */
void watchdog_free(struct watchdog *w);

/* Whether a watchdog finds this loop stuck. Callable from any thread. */
bool env_is_stuck(const struct env *env);

#endif
