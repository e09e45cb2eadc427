/* Opens a real object store: a directory or an S3 bucket. */
#ifndef BASE_ENV_STORE_STORE_OPEN_H
#define BASE_ENV_STORE_STORE_OPEN_H

#include "base/env/store/object_store.h"

struct store_settings {
    const char *url; /* s3://BUCKET[/PREFIX] or file:///DIRECTORY */
    /* Returns the value of tier.timeout.ms or of a tier.s3.* key, and NULL or
     * "" if it is not set. The function may be NULL. */
    const char *(*get)(const void *arg, const char *key);
    const void *arg;
};

/* Copies the settings, and does not contact the store. Returns NULL, with a
 * sentence in `why`, if they are invalid. Requests are rejected while the
 * bucket or the directory does not exist. */
struct object_store *object_store_open(const struct store_settings *settings,
                                       char *why, size_t why_size);

/* The value of `key`, else of the environment variable, else `fallback`. The
 * key and the variable may be NULL. */
const char *store_setting(const struct store_settings *settings,
                          const char *key, const char *variable,
                          const char *fallback);

#endif
