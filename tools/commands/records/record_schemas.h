/* The schemas of `consume --decode` and `produce --subject`: fetches them from
 * the registry, and converts keys and values with them. */
#ifndef TOOLS_COMMANDS_RECORDS_RECORD_SCHEMAS_H
#define TOOLS_COMMANDS_RECORDS_RECORD_SCHEMAS_H

#include "registry/decode/framing.h"
#include "tools/cli/cli.h"

struct record_schemas;

/* These return NULL if the options ask for no conversion, or after printing an
 * error and setting `*status`. Invalid options end the process. */
struct record_schemas *record_schemas_for_consume(const struct cli *cli,
                                                  int *status);
struct record_schemas *record_schemas_for_produce(const struct cli *cli,
                                                  int *status);
/* NULL is allowed. */
void record_schemas_close(struct record_schemas *schemas);

/* Valid until the next key or value. */
struct decoded_side {
    struct schema_id id;
    const char *type;  /* NULL: unknown */
    const char *error; /* NULL: `json` is set */
    struct json_in json;
    struct record_notes notes;
};
/* Returns false if the data names no schema. `header` is as for
 * framing_read. */
bool record_schemas_decode(struct record_schemas *schemas, const char *topic,
                           enum record_side side, struct wire_bytes data,
                           struct wire_bytes header, struct decoded_side *out);
/* Whether the last key or value with a schema was of this topic. */
bool record_schemas_expected(const struct record_schemas *schemas,
                             const char *topic, enum record_side side);
/* Prints why a side of a record was not decoded, for the first few records. */
void record_schemas_warn(struct record_schemas *schemas, const char *format,
                         ...) __attribute__((format(printf, 2, 3)));

/* Prints a warning if the topic's values have a subject. It waits only briefly,
 * and ignores errors. */
void record_schemas_warn_of_subject(const struct cli *cli, const char *topic);
/* Whether the side has a subject. `schemas` may be NULL. */
bool record_schemas_encodes(const struct record_schemas *schemas,
                            enum record_side side);
/* Replaces JSON text with its encoding. Returns NULL, or the reason for a
 * failure. Both are valid until the next record. */
const char *record_schemas_encode(struct record_schemas *schemas,
                                  enum record_side side, const void **data,
                                  size_t *size);

#endif
