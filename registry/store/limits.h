/* The limits of the registry's state. Adopted records may exceed them. */
#ifndef REGISTRY_STORE_LIMITS_H
#define REGISTRY_STORE_LIMITS_H

#include "registry/limits.h"

/* The bytes of a subject's name, including its context. */
#define LIMIT_REGISTRY_SUBJECT 1024
/* The records of one write. A batch of the default size holds them. */
#define LIMIT_REGISTRY_BATCH 1000000
/* The largest default of schema.registry.max.bytes. */
#define LIMIT_REGISTRY_BYTES ((int64_t)1 << 30)
/* The memory that one subject may use, unless it is imported. */
#define LIMIT_REGISTRY_SUBJECT_BYTES (32 << 20)
/* The metadata or the rules of one schema, as JSON. */
#define LIMIT_REGISTRY_ANNOTATIONS ((size_t)64 * 1024)
/* The text of all schemas that one schema refers to. */
#define LIMIT_REGISTRY_REFERENCED_BYTES ((size_t)16 << 20)
/* Their memory once they are parsed. */
#define LIMIT_REGISTRY_REFERENCED_MEMORY ((size_t)64 << 20)
/* The work of one check against all of a subject's versions: the steps of its
 * comparisons, plus the bytes that it parses. It takes a few seconds. */
#define LIMIT_REGISTRY_CHECK_WORK 100000000
/* The parsed schemas in one cache, besides those in use. */
#define LIMIT_REGISTRY_CACHE ((size_t)4 << 20)

#endif
