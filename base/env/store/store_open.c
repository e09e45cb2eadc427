#include "base/env/store/store_open.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/env/store/directory_store.h"
#include "base/env/store/s3_store.h"

const char *store_setting(const struct store_settings *settings,
                          const char *key, const char *variable,
                          const char *fallback)
{
    const char *value = key != NULL && settings->get != NULL
                            ? settings->get(settings->arg, key)
                            : NULL;
    if ((value == NULL || value[0] == '\0') && variable != NULL) {
        value = getenv(variable);
    }
    return value == NULL || value[0] == '\0' ? fallback : value;
}

struct object_store *object_store_open(const struct store_settings *settings,
                                       char *why, size_t why_size)
{
    const char *url = settings->url;
    char *end;
    long timeout_ms = strtol(
        store_setting(settings, "tier.timeout.ms", NULL, "30000"), &end, 10);
    struct store_backend *backend = NULL;
    if (timeout_ms <= 0 || timeout_ms > INT32_MAX || *end != '\0') {
        snprintf(why, why_size, "tier.timeout.ms must be a positive number.");
    } else if (strlen(url) >= STORE_URL_MAX) {
        snprintf(why, why_size, "The URL of the object store is too long.");
    } else if (strncmp(url, "file:///", 8) == 0) {
        backend = directory_store_new(url + 7);
    } else if (strncmp(url, "s3://", 5) == 0) {
        backend = s3_store_new(settings, why, why_size);
    } else {
        snprintf(why, why_size,
                 "The URL of an object store must be s3://BUCKET/PREFIX or "
                 "file:///DIRECTORY.");
    }
    return backend == NULL
               ? NULL
               : store_threads_new(backend, url, (uint64_t)timeout_ms);
}
