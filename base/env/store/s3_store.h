/* An object store in a bucket of Amazon S3 or of a compatible server. */
#ifndef BASE_ENV_STORE_S3_STORE_H
#define BASE_ENV_STORE_S3_STORE_H

#include "base/env/store/store_open.h"
#include "base/env/store/store_threads.h"

/* Returns NULL, with a sentence in `why`, if the settings are invalid. */
struct store_backend *s3_store_new(const struct store_settings *settings,
                                   char *why, size_t why_size);

#endif
