/* A bounded copy of the schemas that were fetched through a registry's API, as
 * a state like the built-in registry's. Pure: it names the next request, and
 * the caller sends it. Never call it on an event loop.
 *
 * Threads: it has one user at a time, but their lookups may interleave. */
#ifndef REGISTRY_DECODE_FETCHED_H
#define REGISTRY_DECODE_FETCHED_H

#include "registry/decode/decoder.h"
#include "registry/decode/framing.h"

/* The copy starts again beyond this size, and after this time: an id can name
 * another schema once a registry has been reset. */
#define LIMIT_FETCHED_BYTES ((int64_t)32 << 20)
#define LIMIT_FETCHED_MS (10 * 60 * 1000)

/* The search for one schema and its references. The caller sets `id` and
 * perhaps `reader`, or `subject` and `version`, and zeroes the rest. */
struct schema_lookup {
    struct schema_id id;
    struct wire_str reader; /* the subject that selects the id's context */
    struct wire_str subject;
    int32_t version;
    struct arena *arena; /* for `path` and errors */

    /* The result. Its state is valid until the copy's next use. */
    struct found_schema found;
    /* Or else the request to send, such as /schemas/ids/7. */
    const char *path;

    /* private */
    struct wire_str wanted_subject;
    int32_t wanted_version, n_requests;
};

struct fetched_schemas;

struct fetched_schemas *fetched_schemas_new(void);
/* NULL is allowed. */
void fetched_schemas_free(struct fetched_schemas *fetched);

/* Returns true if the lookup has its result. Otherwise, send GET `path`. */
bool fetched_schemas_find(struct fetched_schemas *fetched,
                          struct schema_lookup *lookup, uint64_t now_ms);
/* Takes the body of a successful response to `path`, and continues like
 * fetched_schemas_find. */
bool fetched_schemas_add(struct fetched_schemas *fetched,
                         struct schema_lookup *lookup, struct json_in response);

#endif
