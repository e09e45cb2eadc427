/* The model of one .proto file. parse.c, descriptor_read.c and standard.c fill
 * in what is written, and link.c the members marked "linked". Pure.
 *
 * Invariant: nested messages keep protoc's order, including map entries and
 * groups, because a record names its message by a path of indexes. */
#ifndef REGISTRY_PROTOBUF_MODEL_H
#define REGISTRY_PROTOBUF_MODEL_H

#include "registry/format/format.h"
#include "registry/format/name_table.h"

/* The bytes of a full name. */
#define LIMIT_PROTOBUF_NAME 512
/* The nesting of message declarations, as in protoc. */
#define LIMIT_PROTOBUF_NESTING 31
/* The parts of a package name. */
#define LIMIT_PROTOBUF_PACKAGE_PARTS 32
/* The declarations of one file, and the symbols of all its imports. */
#define LIMIT_PROTOBUF_DECLARATIONS 50000
#define LIMIT_PROTOBUF_IMPORTED_SYMBOLS 200000
/* The values in all options of one file, and in one record. */
#define LIMIT_PROTOBUF_OPTION_VALUES 100000
#define LIMIT_PROTOBUF_RECORD_VALUES 2000000

#define PB_FIELD_NUMBER_MAX 536870911
/* How the names of the options in confluent/meta.proto begin. */
#define PB_CONFLUENT_PREFIX "confluent."

/* An array of pointers that grows in an arena. All zero is empty. */
#define PB_LIST(type)        \
    struct {                 \
        type **at;           \
        int32_t n, capacity; \
    }
#define PB_ADD(arena, list, item)                                            \
    ((list).at = pb_list_grow(arena, (list).at, (list).n, &(list).capacity), \
     (void)((list).at[(list).n++] = (item)))
void *pb_list_grow(struct arena *arena, void *items, int32_t n,
                   int32_t *capacity);
/* A sorted copy of `n` pointers. `compare` gets their addresses. */
void *pb_sorted(struct arena *arena, const void *items, int32_t n,
                int (*compare)(const void *, const void *));

enum pb_kind {
    PB_FILE,
    PB_PACKAGE,
    PB_MESSAGE,
    PB_ENUM,
    PB_SERVICE,
    PB_FIELD,
    PB_ONEOF,
    PB_ENUM_VALUE,
    PB_METHOD,
    /* These define no symbol. */
    PB_IMPORT,
    PB_EXTENSION_RANGE,
    PB_RESERVED_RANGE,
    PB_RESERVED_NAME,
};

/* Types and labels have the numbers that descriptors use. */
enum pb_type {
    PB_TYPE_NAMED, /* a message or an enum, until it is linked */
    PB_TYPE_DOUBLE,
    PB_TYPE_FLOAT,
    PB_TYPE_INT64,
    PB_TYPE_UINT64,
    PB_TYPE_INT32,
    PB_TYPE_FIXED64,
    PB_TYPE_FIXED32,
    PB_TYPE_BOOL,
    PB_TYPE_STRING,
    PB_TYPE_GROUP,
    PB_TYPE_MESSAGE,
    PB_TYPE_BYTES,
    PB_TYPE_UINT32,
    PB_TYPE_ENUM,
    PB_TYPE_SFIXED32,
    PB_TYPE_SFIXED64,
    PB_TYPE_SINT32,
    PB_TYPE_SINT64,
    PB_TYPE_COUNT,
};
enum pb_label { PB_NO_LABEL, PB_OPTIONAL, PB_REQUIRED, PB_REPEATED };
extern const char *const pb_label_names[];

enum pb_wire_type {
    PB_WIRE_VARINT,
    PB_WIRE_64,
    PB_WIRE_BYTES,
    PB_WIRE_GROUP,
    PB_WIRE_GROUP_END,
    PB_WIRE_32,
};
/* What a value of a type is, whatever its encoding. */
enum pb_class {
    PB_CLASS_MESSAGE,
    PB_CLASS_SIGNED,
    PB_CLASS_UNSIGNED,
    PB_CLASS_REAL,
    PB_CLASS_BOOL,
    PB_CLASS_ENUM,
    PB_CLASS_STRING,
    PB_CLASS_BYTES,
};
struct pb_type_info {
    const char *name;
    enum pb_class class;
    enum pb_wire_type wire;
    int bits; /* of a number, a bool or an enum; otherwise 0 */
};
extern const struct pb_type_info pb_types[PB_TYPE_COUNT];

/* An option in the syntax of a .proto file. */
struct pb_option {
    const char *name, *value;
    bool unresolved; /* linked: invalid, but tolerated in a stored schema */
};
struct pb_option_list {
    struct pb_option **at;
    int32_t n, capacity;
};
struct pb_options {
    struct pb_option_list written;
    /* Linked: merged, sorted by number, and followed by the unresolved ones. */
    struct pb_option_list canonical;
    /* The options message of the descriptor. Linking makes it canonical. */
    struct wire_str encoded;
};

/* The first member of every declaration. */
struct pb_decl {
    enum pb_kind kind;
    int32_t position; /* its index in file->decls */
    int32_t line;     /* 0 in a descriptor */
    int32_t number;   /* of a field or an enum value; the start of a range */
    int32_t last;     /* the inclusive end of a range */
    const char *name;
    const char *full_name; /* linked */
    const char *comment;   /* lines that each end in a line feed, or NULL */
    struct pb_decl *parent;
    const struct pb_file *file;
    struct pb_options options;
};
struct pb_decls {
    struct pb_decl **at;
    int32_t n, capacity;
};

struct pb_field {
    struct pb_decl decl;
    enum pb_label label; /* as written; a map is repeated */
    enum pb_type type;
    const char *type_name;     /* as written, or NULL for a scalar */
    const char *extendee_name; /* as written, or NULL unless an extension */
    const char *json_name;     /* linking fills in the default */
    const char *default_text;  /* in the syntax of a .proto file, or NULL */
    struct pb_oneof *oneof;    /* never the synthetic one of `optional` */
    /* linked */
    const struct pb_message *message;
    const struct pb_enum *enumeration;
    const struct pb_message *extendee;
    struct wire_str default_value; /* as in a descriptor; p is NULL if none */
    bool has_json_name;            /* it is not the default one */
    bool shares_json_name;         /* so JSON has its name as it is declared */
    bool is_map;
    bool packed;
    bool source_only; /* an option that descriptors leave out */
};
struct pb_fields {
    struct pb_field **at;
    int32_t n, capacity;
};

struct pb_oneof {
    struct pb_decl decl; /* its number is its index */
    struct pb_fields fields;
};

struct pb_reserved {
    struct pb_decls ranges, names;
};

struct pb_enum {
    struct pb_decl decl;
    struct pb_decls values;
    struct pb_reserved reserved;
    struct pb_decls by_number, by_name; /* linked */
};

/* What both a file and a message can declare. */
struct pb_scope {
    PB_LIST(struct pb_message) messages;
    PB_LIST(struct pb_enum) enums;
    struct pb_fields extensions;
};

/* The messages that have a JSON form of their own. */
enum pb_well_known {
    PB_ORDINARY,
    PB_ANY,
    PB_TIMESTAMP,
    PB_DURATION,
    PB_FIELD_MASK,
    PB_VALUE,
    PB_WRAPPER, /* written as its only field; includes Struct and ListValue */
};

struct pb_message {
    struct pb_decl decl; /* its number is its index in its scope */
    struct pb_scope scope;
    struct pb_fields fields;
    PB_LIST(struct pb_oneof) oneofs;
    struct pb_decls extension_ranges;
    struct pb_reserved reserved;
    bool map_entry;
    /* A map or group field declares it, and no `message` statement. */
    bool implied;
    /* linked */
    struct pb_decls by_number, by_name, by_json_name;
    struct pb_decls sorted_extension_ranges;
    /* The map or group field whose declaration also declares this message. */
    const struct pb_field *owner;
    struct pb_decls required; /* sorted by number */
    enum pb_well_known well_known;
};

struct pb_method {
    struct pb_decl decl;
    /* The request and the response. */
    struct pb_method_type {
        const char *name;
        const struct pb_message *message; /* linked */
        bool stream;
    } types[2];
};

struct pb_service {
    struct pb_decl decl;
    PB_LIST(struct pb_method) methods;
};

enum pb_import_kind { PB_IMPORT_PLAIN, PB_IMPORT_PUBLIC, PB_IMPORT_WEAK };
struct pb_import {
    struct pb_decl decl; /* its name is the path */
    enum pb_import_kind kind;
    /* Linked. NULL if the schema has no such reference. */
    const struct pb_file *file;
};

struct pb_file {
    struct parsed_schema base;
    struct pb_decl decl; /* its name is the package, which may be empty */
    bool proto3;
    PB_LIST(struct pb_import) imports;
    struct pb_scope scope;
    PB_LIST(struct pb_service) services;
    struct pb_decls decls; /* all of them, each after its parent */
    /* Linked: what other files can refer to or collide with. */
    struct pb_decls exports;
    /* Linked: the exports of this file and of all direct and indirect
     * imports. */
    struct name_table symbols;
};

/* The state of one operation. After the first error, loops end early and
 * further errors are dropped. */
struct pb_context {
    struct arena *arena;   /* for results */
    struct arena *scratch; /* freed when the operation ends */
    bool strict;
    int32_t values_left;
    const char *error; /* in `arena` */
    /* Not strict, but new: it also rejects what no client can use. */
    bool is_new;
    bool has_lax_names; /* one that only Confluent's parser accepts was read */
};
static inline bool pb_ok(const struct pb_context *c)
{
    return c->error == NULL;
}
/* Sets the error, after "Line N: " unless `line` is 0. Returns false. */
bool pb_fail(struct pb_context *c, int32_t line, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Takes from `values_left`, and fails if too few are left. */
void pb_count_values(struct pb_context *c, int32_t n, int32_t line);

struct pb_file *pb_file_new(struct pb_context *c);
/* Allocates a zeroed declaration of this kind, and adds it to file->decls. A
 * message or an enum is also added to the scope of `parent`. */
void *pb_declare(struct pb_context *c, struct pb_file *file, enum pb_kind kind,
                 struct pb_decl *parent, int32_t line);
/* Adds a field to the message, file or oneof that it was declared in. */
void pb_add_field(struct pb_context *c, struct pb_file *file,
                  struct pb_field *field);
/* `name` is a scalar type, or a name that linking resolves. */
void pb_set_type(struct pb_field *field, const char *name);
/* Declares the entry message of a map field, and makes it the field's type.
 * The caller sets the types of the entry's two fields. */
struct pb_message *pb_declare_map_entry(struct pb_context *c,
                                        struct pb_file *file,
                                        struct pb_field *field);

char *pb_strdup(struct arena *arena, struct wire_str text);
bool pb_is_identifier(struct wire_str text);
/* Confluent's parser also allows hyphens and a leading digit in a name. */
int pb_is_lax_name_character(int c);
char *pb_lower_case(struct arena *arena, const char *name);
/* "order_id" becomes "orderId". */
char *pb_json_name(struct arena *arena, const char *name);
/* "order_id" becomes "OrderIdEntry". */
char *pb_map_entry_name(struct arena *arena, const char *name);

/* Orders for pb_sorted. Equal declarations keep their order. */
int pb_by_number(const void *a, const void *b);
int pb_by_name(const void *a, const void *b);
int pb_by_json_name(const void *a, const void *b);

/* Lookups in a linked model. They return NULL if there is no match. */
const struct pb_field *pb_field_by_number(const struct pb_message *message,
                                          int32_t number);
const struct pb_field *pb_field_by_name(const struct pb_message *message,
                                        struct wire_str name);
const struct pb_field *pb_field_by_json_name(const struct pb_message *message,
                                             struct wire_str name);
/* Of several aliases, the first. */
const struct pb_decl *pb_enum_by_number(const struct pb_enum *enumeration,
                                        int32_t number);
const struct pb_decl *pb_enum_by_name(const struct pb_enum *enumeration,
                                      struct wire_str name);
/* The range that contains `number`, among sorted ranges without overlaps. */
const struct pb_decl *pb_range_of(struct pb_decls ranges, int32_t number);

static inline enum pb_class pb_class_of(const struct pb_field *field)
{
    return pb_types[field->type].class;
}
/* The message or enum of a field that has a type name. */
static inline const struct pb_decl *pb_named_type(const struct pb_field *field)
{
    return field->message != NULL ? &field->message->decl
                                  : &field->enumeration->decl;
}
static inline bool pb_is_packable(const struct pb_field *field)
{
    return field->label == PB_REPEATED && pb_types[field->type].bits > 0;
}
/* Whether unknown numbers are invalid, as in proto2. */
static inline bool pb_enum_is_closed(const struct pb_enum *enumeration)
{
    return !enumeration->decl.file->proto3;
}

#endif
