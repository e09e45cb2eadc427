/* The real environment's env_same_device and env_same_space. */
#ifndef BASE_ENV_SCHEDULER_VOLUME_H
#define BASE_ENV_SCHEDULER_VOLUME_H

#include <stdbool.h>

bool volume_same_device(const char *a, const char *b);
bool volume_same_space(const char *a, const char *b);

#endif
