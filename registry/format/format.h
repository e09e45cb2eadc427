/* What the registry needs from a schema format: parsing, printing, comparing,
 * and converting records to and from JSON. Each format implements this in its
 * own folder. Pure.
 *
 * Invariant: a parsed schema never changes, so threads may share it. Every
 * function is bounded by registry/limits.h, whatever its input is. */
#ifndef REGISTRY_FORMAT_FORMAT_H
#define REGISTRY_FORMAT_FORMAT_H

#include "base/arena.h"
#include "base/buffer.h"
#include "base/codec/wire.h"
#include "base/json/in.h"

struct name_table;
struct schema_format;

/* The first member of each format's own model of a schema. */
struct parsed_schema {
    const struct schema_format *format;
    /* The schema or an import has Protobuf names that release 0.5.0 cannot
     * parse. */
    bool has_lax_names;
};

/* A resolved reference. `name` is an Avro full name, an import path or a $ref.
 * `schema` has the same format, and must outlive the schema that uses it. */
struct schema_import {
    struct wire_str name;
    const struct parsed_schema *schema;
};

struct schema_source {
    /* Must outlive the parsed schema. For Protobuf, this may also be a
     * FileDescriptorProto in base64. */
    struct wire_str text;
    /* The direct references. A name may appear more than once. */
    const struct schema_import *imports;
    int32_t n_imports;
    /* Set for a new schema. A stored schema may have invalid names or defaults
     * that another registry accepted, and must still load. */
    bool strict;
    /* With `strict`: checks only what Confluent's registry checks with
     * validateNewSchemas=false, and that the schema can be stored. */
    bool lax;
};

enum schema_style {
    /* The text to store: a byte-order mark and formatting are gone, and
     * documentation, defaults, properties and their order are kept. */
    SCHEMA_STYLE_STORED,
    /* The text to store with normalize=true. */
    SCHEMA_STYLE_NORMALIZED,
    /* The response to format=resolved: an Avro schema with its references
     * inlined. Other formats print the stored style. */
    SCHEMA_STYLE_RESOLVED,
    /* The response to format=serialized: a FileDescriptorProto in base64. Other
     * formats print the stored style. */
    SCHEMA_STYLE_SERIALIZED,
    /* The response to format=ignore_extensions: a .proto file without
     * extensions and custom options. Other formats print the stored style. */
    SCHEMA_STYLE_NO_EXTENSIONS,
    /* Not a schema, but bytes that are equal for two texts that must share an
     * id, however a client or another registry has printed them. */
    SCHEMA_STYLE_IDENTITY,
};

/* One reason why a reader's schema cannot read a writer's data. */
struct schema_finding {
    const char *rule;    /* such as READER_FIELD_MISSING_DEFAULT_VALUE */
    const char *path;    /* the field, such as Order.customer.name */
    const char *message; /* what is wrong, as a sentence */
    const char *remedy;  /* what to change, as a sentence */
    bool warning;        /* suspicious, but compatible */
};

#define SCHEMA_FINDINGS_MAX 32
/* A zeroed struct with `arena` set is ready for use. */
struct schema_findings {
    struct arena *arena; /* holds the texts */
    /* Whether the writer's schema is the new one, as in a FORWARD check. It
     * changes only the wording. */
    bool writer_is_new;
    bool incompatible;
    int64_t steps; /* that the comparisons have taken */
    int32_t n;
    struct schema_finding items[SCHEMA_FINDINGS_MAX];
};

/* Adds a finding, or drops it if the list is full. The first error replaces a
 * warning in a full list. */
void schema_findings_add(struct schema_findings *findings,
                         struct schema_finding finding);

/* How a Protobuf schema's text shows the entry messages of its maps. */
enum schema_entries {
    /* As in the source, wherever that affects a message's path. */
    SCHEMA_ENTRIES_AS_SENT,
    /* As map fields, in the places of their entries. */
    SCHEMA_ENTRIES_AS_FIELDS,
    /* Only for comparisons: without their form or place. */
    SCHEMA_ENTRIES_IGNORED,
};

enum schema_match {
    SCHEMA_DIFFERENT,
    /* The descriptors are equal, but Confluent's Java client would count the
     * messages of the two texts differently. */
    SCHEMA_SIMILAR,
    SCHEMA_SAME,
};

/* What a decoded record's JSON does not show. Each may be NULL. */
struct record_notes {
    const char *message; /* its Protobuf message, unless that is the first */
    const char *warning; /* why the JSON may be wrong, as sentences */
};

/* The functions of a format whose records name their type by its position. */
struct schema_paths {
    void (*print)(const struct parsed_schema *schema, enum schema_style style,
                  enum schema_entries entries, struct buffer *out);
    /* Compares schemas that are equal with SCHEMA_ENTRIES_IGNORED.
     * `skips_entries`: the sender does not count map entries. */
    enum schema_match (*compare)(const struct parsed_schema *sent,
                                 bool skips_entries,
                                 const struct parsed_schema *stored);
    struct record_notes (*notes)(const struct parsed_schema *schema,
                                 struct wire_bytes payload,
                                 struct arena *arena);
};

/* A function that fails sets `*error` to a sentence in the arena, which names
 * the line or the field. It may have appended to `out`. */
struct schema_format {
    const char *name; /* AVRO, PROTOBUF or JSON */
    /* Returns NULL if the schema is invalid or exceeds a limit. */
    const struct parsed_schema *(*parse)(const struct schema_source *source,
                                         struct arena *arena,
                                         const char **error);
    void (*print)(const struct parsed_schema *schema, enum schema_style style,
                  struct buffer *out);
    /* Checks that `reader` can read all data of `writer`. A comparison that
     * exceeds a limit is incompatible. */
    void (*check)(const struct parsed_schema *reader,
                  const struct parsed_schema *writer,
                  struct schema_findings *findings);
    /* Appends one JSON value of at most `max_size` bytes. `payload` is what
     * follows the schema id, including Protobuf's message path. */
    bool (*decode)(const struct parsed_schema *schema,
                   struct wire_bytes payload, size_t max_size,
                   struct buffer *out, struct arena *arena, const char **error);
    /* The inverse of `decode`. `message` is the name of a Protobuf message, or
     * NULL for the first. */
    bool (*encode)(const struct parsed_schema *schema, const char *message,
                   struct json_in value, struct buffer *out,
                   struct arena *arena, const char **error);
    /* The full name of the record or message that `payload` holds, for the
     * record name strategies. An empty payload means the first message. Returns
     * NULL if the schema has no such name. */
    const char *(*record_name)(const struct parsed_schema *schema,
                               struct wire_bytes payload, struct arena *arena);
    /* The first top-level field whose name is in `names`, or null. */
    struct wire_str (*find_field)(const struct parsed_schema *schema,
                                  const struct name_table *names);
    const struct schema_paths *paths; /* NULL: a schema has only one type */
    /* Confluent's registry never applies the format's strict rules. */
    bool always_lax;
};

/* The supported formats, ended by NULL. */
extern const struct schema_format *const schema_formats[];
/* Returns NULL if no format has this name. A null or empty name means Avro. */
const struct schema_format *schema_format_find(struct wire_str name);
/* Parses a schema that is about to be registered. `validates` is the setting
 * validateNewSchemas. On success, `*why` is NULL, or a warning that the schema
 * breaks a strict rule. */
const struct parsed_schema *schema_parse_new(const struct schema_format *format,
                                             struct schema_source source,
                                             bool validates,
                                             struct arena *arena,
                                             const char **why);

#endif
