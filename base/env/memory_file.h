/* A file that exists only in memory, for a library that reads a secret from a
 * path (/proc/self/fd/N). Any thread. */
#ifndef BASE_ENV_MEMORY_FILE_H
#define BASE_ENV_MEMORY_FILE_H

#include <stddef.h>

/* Returns the file's descriptor, or -1 on failure. */
int memory_file_open(const void *data, size_t size);
void memory_file_close(int fd); /* accepts -1 */

#endif
