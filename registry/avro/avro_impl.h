/* The model of an Avro schema, shared by the files of this folder.
 *
 * Invariants: a union does not contain a union, so every cycle passes through a
 * record. A walk that enters each named type once nests at most
 * LIMIT_SCHEMA_DEPTH records, arrays and maps. */
#ifndef REGISTRY_AVRO_AVRO_IMPL_H
#define REGISTRY_AVRO_AVRO_IMPL_H

#include "registry/avro/avro.h"
#include "registry/format/json_tree.h"
#include "registry/format/name_table.h"
#include "registry/limits.h"

/* A full name, or a field's name. */
#define LIMIT_AVRO_NAME_BYTES 512
/* The named types of a schema and all its references. */
#define LIMIT_AVRO_NAMED_TYPES 100000
/* Larger decimals are shown as bytes. */
#define LIMIT_AVRO_DECIMAL_BYTES 128
#define LIMIT_AVRO_DECIMAL_SCALE 300

/* The order matters: numbers are promoted towards AVRO_DOUBLE, and the
 * functions below test ranges. */
enum avro_kind {
    AVRO_NULL,
    AVRO_BOOLEAN,
    AVRO_INT,
    AVRO_LONG,
    AVRO_FLOAT,
    AVRO_DOUBLE,
    AVRO_BYTES,
    AVRO_STRING,
    AVRO_ARRAY,
    AVRO_MAP,
    AVRO_UNION,
    AVRO_RECORD,
    AVRO_ENUM,
    AVRO_FIXED,
    AVRO_KINDS,
};
extern const char *const avro_kind_names[AVRO_KINDS];

struct avro_name {
    struct wire_str space; /* empty: none */
    struct wire_str simple;
};

struct avro_field {
    struct wire_str name;
    const struct avro_type *type;
    const struct json_node *json;
    const struct json_node *default_value; /* or NULL */
    const char *order;                     /* NULL: ascending */
    /* Without duplicates, and without namespaces. */
    int32_t n_aliases;
    const struct avro_name *aliases;
};

struct avro_type {
    enum avro_kind kind;
    /* The definition. An object has the documentation and the properties. */
    const struct json_node *json;
    /* Named types. A NUL follows `full_name`. */
    const struct avro_schema *owner;
    struct wire_str full_name;
    struct avro_name name;
    bool complete; /* the parser has passed the end of the definition */
    int32_t n_aliases;
    const struct avro_name *aliases;
    /* The number of fields, symbols or branches, or the size of a fixed. */
    int32_t n;
    union {
        const struct avro_type *item; /* of an array or a map */
        const struct avro_type **branches;
        struct avro_field *fields;
        struct wire_str *symbols;
    };
    /* Maps a name to its element of `fields` or `symbols`. */
    struct name_table members;
    /* An enum's default symbol, or NULL. */
    const struct wire_str *default_symbol;
    /* The next named type of `owner`. */
    struct avro_type *next;
};

struct avro_schema {
    struct parsed_schema base;
    const struct avro_type *root;
    /* The named types that the text defines. */
    struct avro_type *named;
    int32_t n_imports;
    const struct avro_schema **imports;
    /* These describe all types that `root` leads to. */
    bool recursive;
    bool has_field_aliases;
};

static inline bool avro_is_primitive(const struct avro_type *type)
{
    return type->kind <= AVRO_STRING;
}

static inline bool avro_is_named(const struct avro_type *type)
{
    return type->kind >= AVRO_RECORD;
}

static inline const struct avro_schema *avro_schema_of(
    const struct parsed_schema *schema)
{
    return (const struct avro_schema *)schema;
}

/* ---- avro.c -------------------------------------------------------------- */
/* The full name of a named type, or else the name of its kind. */
const char *avro_type_name(const struct avro_type *type);
/* Returns AVRO_KINDS if no kind has this name. */
enum avro_kind avro_kind_of(struct wire_str name);
/* The valid `logicalType` property, or NULL. */
const char *avro_logical_type(const struct avro_type *type);
/* Reads a float or a double that is written as a string, such as "NaN" or
 * "1.5". Returns false for any other type or value. */
bool avro_quoted_number(const struct avro_type *type,
                        const struct json_node *value, double *out);

/* A place in a schema or a value, as a list on the call stack. */
struct avro_path {
    const struct avro_path *parent;
    struct wire_str name; /* a field, or a map's key; null for an item */
    int32_t index;        /* of an item; -1: any item */
};
/* Prints a path such as Order.lines[2].price, and shortens a long one. */
#define AVRO_PATH_SIZE 256
void avro_path_print(const struct avro_path *path, char out[AVRO_PATH_SIZE]);
struct avro_path avro_root_path(const struct avro_type *root);
/* Prints a type for messages, such as "record Order" or "[null, string]". */
const char *avro_describe(const struct avro_type *type, struct arena *arena);

/* ---- decimal.c ----------------------------------------------------------- */
struct avro_decimal {
    int32_t precision; /* 0: not given */
    int32_t scale;
};
/* Returns false unless the type is a decimal. */
bool avro_decimal_of(const struct avro_type *type, struct avro_decimal *out);
/* `bytes` is in big-endian two's complement, within
 * LIMIT_AVRO_DECIMAL_BYTES. */
void avro_decimal_print(struct wire_bytes bytes, int32_t scale,
                        struct buffer *out);
/* Converts a JSON number to all of `out`, and sets `*size` to the number of
 * final bytes that suffice. Returns NULL, or the problem as a phrase. */
const char *avro_decimal_parse(struct wire_str number, struct avro_decimal type,
                               uint8_t out[LIMIT_AVRO_DECIMAL_BYTES],
                               int32_t *size);

/* ---- time.c -------------------------------------------------------------- */
/* Converts text such as 2026-01-31 or 2026-01-31T12:00:00.5Z, which a NUL
 * follows. Returns false unless it is exact in the type's logical type. */
bool avro_time_parse(const struct avro_type *type, struct wire_str text,
                     int64_t *out);

/* ---- validate.c ---------------------------------------------------------- */
/* Checks the nesting, and sets the schema's flags. For a strict source, also
 * checks unions and defaults. Returns NULL, or an error in `arena`. */
const char *avro_validate(struct avro_schema *schema,
                          const struct schema_source *source,
                          struct arena *arena);

/* ---- print.c ------------------------------------------------------------- */
/* Whether two definitions of a name describe the same data. The named types
 * inside them are compared only by name. */
bool avro_same_definition(const struct avro_type *a, const struct avro_type *b);

/* ---- the members of avro_format ------------------------------------------ */
const struct parsed_schema *avro_parse(const struct schema_source *source,
                                       struct arena *arena, const char **error);
void avro_print(const struct parsed_schema *schema, enum schema_style style,
                struct buffer *out);
void avro_check(const struct parsed_schema *reader,
                const struct parsed_schema *writer,
                struct schema_findings *findings);
bool avro_decode(const struct parsed_schema *schema, struct wire_bytes payload,
                 size_t max_size, struct buffer *out, struct arena *arena,
                 const char **error);
bool avro_encode(const struct parsed_schema *schema, const char *message,
                 struct json_in value, struct buffer *out, struct arena *arena,
                 const char **error);

#endif
