/* Converts payloads to and from JSON, for the command line and the REST API.
 * The schemas come from a state of the built-in registry, or from fetched.h.
 * Pure, but slow: never call it on an event loop.
 *
 * Threads: a decoder has one user at a time. */
#ifndef REGISTRY_DECODE_DECODER_H
#define REGISTRY_DECODE_DECODER_H

#include "base/buffer.h"
#include "registry/format/format.h"
#include "registry/store/query.h"

/* The result of looking for a schema: a version, or else a reason. */
struct found_schema {
    const struct registry_state *state; /* a snapshot that has the version */
    const struct registry_version *version;
    const char *error;
};

/* The name of the schema's format, or NULL if it is unknown. */
const char *found_schema_type(const struct found_schema *schema);

struct record_decoder;

struct record_decoder *record_decoder_new(void);
/* NULL is allowed. */
void record_decoder_free(struct record_decoder *decoder);

/* Appends JSON of at most `max_size` bytes, on one line. Returns NULL, or the
 * reason for a failure, which is valid until the decoder's next use. After a
 * failure, `out` may have partial JSON. */
const char *record_decode(struct record_decoder *decoder,
                          const struct found_schema *schema,
                          struct wire_bytes payload, size_t max_size,
                          struct buffer *out);
/* Describes a payload that record_decode has accepted. The texts are valid
 * until the decoder's next use. */
struct record_notes record_notes_of(struct record_decoder *decoder,
                                    const struct found_schema *schema,
                                    struct wire_bytes payload);
/* The inverse of record_decode. `message` names a Protobuf message, or is NULL
 * for the first. */
const char *record_encode(struct record_decoder *decoder,
                          const struct found_schema *schema,
                          const char *message, struct json_in value,
                          struct buffer *out);

/* The decoder holds the last few schemas that it has used, even if they
 * exceed its cache. When it is full, a long run of records should yield to
 * other work. */
bool record_decoder_is_full(const struct record_decoder *decoder);
/* Lets go of them, which leaves only the cache of LIMIT_REGISTRY_CACHE. */
void record_decoder_release(struct record_decoder *decoder);

#endif
