/* The recent lookups of one reader that have failed, so that it does not repeat
 * them for each record. Binary data can look like a different schema id in each
 * record, so after many failures no lookup is worth trying. Pure. */
#ifndef REGISTRY_DECODE_FAILURES_H
#define REGISTRY_DECODE_FAILURES_H

#include "registry/decode/framing.h"

/* Within this time, only this many lookups may fail. */
#define LIMIT_FAILED_LOOKUPS_MS 10000
#define LIMIT_FAILED_LOOKUPS 64

/* A zeroed struct is ready for use. */
struct lookup_failures {
    struct arena arena;
    struct lookup_failure *list;
    int n;
    const char *outage; /* why the registry is unavailable, or NULL */
    uint64_t since_ms;
};

/* Returns the reason not to look up this id for this subject now, or NULL. It
 * is valid until the next call. */
const char *lookup_failures_find(struct lookup_failures *failures,
                                 const struct schema_id *id,
                                 struct wire_str subject, uint64_t now_ms);
/* A NULL `id` means that the registry is unavailable. */
void lookup_failures_add(struct lookup_failures *failures,
                         const struct schema_id *id, struct wire_str subject,
                         const char *why, uint64_t now_ms);
void lookup_failures_free(struct lookup_failures *failures);

#endif
