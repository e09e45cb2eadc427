/* The process's working directory. */
#ifndef BASE_ENV_PROCESS_WORKING_DIR_H
#define BASE_ENV_PROCESS_WORKING_DIR_H

#include <stdbool.h>
#include <stddef.h>

/* False if the directory was removed, or its path does not fit. Does no I/O. */
bool env_working_dir(char *out, size_t size);

#endif
