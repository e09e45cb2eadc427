/* A schema with its references, metadata and rules as JSON, which is the same
 * in requests, responses and records. Pure. */
#ifndef REGISTRY_STORE_SCHEMA_H
#define REGISTRY_STORE_SCHEMA_H

#include "base/json/out.h"
#include "registry/store/query.h"

/* The members of a version's JSON object. Each may be absent. */
struct version_fields {
    struct json_in subject, version, id, guid, md5, type, references, metadata,
        rule_set, schema, deleted;
};
/* Appends the other members to `unknown` if it is not NULL, each after a comma.
 */
void version_fields_read(struct json_in object, struct version_fields *fields,
                         struct buffer *unknown);

/* Sets the references of `out`. Returns false if the list is invalid. */
bool registry_references_read(struct json_in list, struct arena *arena,
                              struct registry_schema *out);
/* Returns NULL, or a phrase that says what is invalid. `out` points into the
 * fields and the arena. Its GUID is the one in the fields, or else computed. */
const char *registry_schema_read(const struct version_fields *fields,
                                 struct arena *arena,
                                 struct registry_schema *out);
/* Writes the members schemaType, references, metadata, ruleSet and schema,
 * except those that are empty. */
void registry_schema_write(struct json_out *out,
                           const struct registry_schema *schema);
/* Likewise for a record of the topic, which has no schemaType for Avro. */
void registry_schema_write_stored(struct json_out *out,
                                  const struct registry_schema *schema);
/* Writes a version's members as the API returns them. `schema` is the version's
 * schema, perhaps with its text in another format. */
void registry_version_write(struct json_out *out,
                            const struct registry_version *version,
                            const struct registry_schema *schema);
/* Whether the two are equal byte for byte, apart from their GUIDs and the
 * formatting of their metadata and rules. */
bool registry_schema_equal(const struct registry_schema *a,
                           const struct registry_schema *b,
                           struct arena *arena);

/* Confluent's GUID: the MD5 of the text, references, metadata and rules. */
struct uuid registry_guid(const struct registry_schema *schema,
                          struct arena *arena);
/* A GUID is written with dashes, unlike Kafka's ids. */
bool registry_guid_read(struct wire_str text, struct uuid *out);
#define REGISTRY_GUID_SIZE 37
void registry_guid_format(const struct uuid *guid,
                          char out[REGISTRY_GUID_SIZE]);
void registry_guid_write(struct json_out *out, const struct uuid *guid);

#endif
