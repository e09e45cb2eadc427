/* The metadata and the rules of a schema. The registry stores them, and they
 * are part of the schema's identity, but only clients act on them. Pure. */
#ifndef REGISTRY_STORE_ANNOTATIONS_H
#define REGISTRY_STORE_ANNOTATIONS_H

#include "base/buffer.h"
#include "registry/store/query.h"

/* Returns NULL, or a phrase that says why a request's annotations are invalid.
 */
const char *annotations_check(const struct registry_schema *schema);
/* Appends the annotations' part of the input of a GUID. */
void annotations_hash_input(const struct registry_schema *schema,
                            struct arena *arena, struct buffer *out);
bool annotations_equal(const struct registry_schema *a,
                       const struct registry_schema *b, struct arena *arena);
/* Merges two metadata objects or two rule sets, which may be absent. Of a
 * property, a path's tags or a rule that both have, `over` wins. */
struct json_in annotations_merge(struct json_in under, struct json_in over,
                                 struct arena *arena);

/* The property in which a schema names its own version. */
#define METADATA_VERSION "confluent:version"
/* Returns a property of the metadata, or null. */
struct wire_str metadata_property(struct json_in metadata, struct wire_str name,
                                  struct arena *arena);
bool metadata_has_version(struct json_in metadata);
/* Returns METADATA_VERSION, or 0 unless it is a positive number. */
int32_t metadata_version(struct json_in metadata);
/* Returns the metadata with METADATA_VERSION set to `version`, if it has that
 * property. */
struct json_in metadata_with_version(struct json_in metadata, int32_t version,
                                     struct arena *arena);

#endif
