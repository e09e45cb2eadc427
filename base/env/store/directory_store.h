/* An object store in a directory, which several processes may share. A key is
 * the path of a file. The directory itself is never created, so that a missing
 * network mount is an error and not an empty store. */
#ifndef BASE_ENV_STORE_DIRECTORY_STORE_H
#define BASE_ENV_STORE_DIRECTORY_STORE_H

#include "base/env/store/store_threads.h"

struct store_backend *directory_store_new(const char *path);

#endif
