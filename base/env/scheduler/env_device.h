/* Which paths share a device. */
#ifndef BASE_ENV_SCHEDULER_ENV_DEVICE_H
#define BASE_ENV_SCHEDULER_ENV_DEVICE_H

#include "base/env/env.h"

/* Whether two paths are known to be on one file system. Blocking. */
bool env_same_device(struct env *env, const char *a, const char *b);

#endif
