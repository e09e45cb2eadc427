/* Builds a standard file from its rows, and recognizes the well-known types. */
#include "registry/protobuf/standard/standard.h"

#include <stdlib.h>

#include "base/assert.h"
#include "registry/protobuf/schema.h"

struct builder {
    struct pb_context *c;
    struct pb_file *file;
    const char *rest;           /* of the row */
    struct name_table messages; /* by the names in their rows */
    int32_t next_number;
    struct pb_oneof *oneof;
};

/* Takes the text before the first of `stops`. */
static const char *take(struct builder *b, const char *stops)
{
    struct wire_str word = {b->rest, (int32_t)strcspn(b->rest, stops)};
    b->rest += word.n;
    return pb_strdup(b->c->arena, word);
}

static bool eat(struct builder *b, const char *prefix)
{
    bool found = strncmp(b->rest, prefix, strlen(prefix)) == 0;
    b->rest += found ? strlen(prefix) : 0;
    return found;
}

static int32_t take_number(struct builder *b)
{
    char *end;
    int32_t number = (int32_t)strtol(b->rest, &end, 10);
    b->rest = end;
    return number;
}

static void *declare_numbered(struct builder *b, enum pb_kind kind,
                              struct pb_decl *parent)
{
    struct pb_decl *decl = pb_declare(b->c, b->file, kind, parent, 0);
    decl->name = take(b, "=: ");
    decl->number = eat(b, "=") ? take_number(b) : b->next_number;
    b->next_number = decl->number + (decl->number < INT32_MAX);
    return decl;
}

static void add_field(struct builder *b, struct pb_decl *parent,
                      const char *extendee)
{
    struct pb_field *field = declare_numbered(b, PB_FIELD, parent);
    field->extendee_name = extendee;
    field->oneof = eat(b, ":|") ? b->oneof : NULL;
    field->label = eat(b, ":*")                              ? PB_REPEATED
                   : eat(b, ":!")                            ? PB_REQUIRED
                   : b->file->proto3 || field->oneof != NULL ? PB_NO_LABEL
                                                             : PB_OPTIONAL;
    pb_add_field(b->c, b->file, field);
    if (eat(b, ":%")) {
        struct pb_message *entry = pb_declare_map_entry(b->c, b->file, field);
        entry->fields.at[0]->type = PB_TYPE_STRING;
        field = entry->fields.at[1];
    }
    (void)eat(b, ":");
    pb_set_type(field, take(b, " "));
}

static void *declare_type(struct builder *b, enum pb_kind kind)
{
    const char *path = take(b, " "), *dot = strrchr(path, '.');
    struct pb_decl *parent =
        dot == NULL
            ? &b->file->decl
            : name_table_get(&b->messages,
                             (struct wire_str){path, (int32_t)(dot - path)});
    ASSERT(parent != NULL);
    struct pb_decl *decl = pb_declare(b->c, b->file, kind, parent, 0);
    decl->name = dot == NULL ? path : dot + 1;
    (void)name_table_add(&b->messages, wire_str_of(path), decl, b->c->scratch);
    return decl;
}

static void add_message(struct builder *b)
{
    struct pb_message *message = declare_type(b, PB_MESSAGE);
    struct pb_decl *decl = &message->decl;
    for (b->next_number = 1; eat(b, " ");) {
        if (eat(b, "(")) {
            b->oneof = pb_declare(b->c, b->file, PB_ONEOF, decl, 0);
            b->oneof->decl.name = take(b, ")");
            (void)eat(b, ")");
        } else if (eat(b, "[")) {
            struct pb_decl *range =
                pb_declare(b->c, b->file, PB_EXTENSION_RANGE, decl, 0);
            range->number = take_number(b);
            range->last =
                eat(b, "-max") ? PB_FIELD_NUMBER_MAX : -take_number(b);
            PB_ADD(b->c->arena, message->extension_ranges, range);
            (void)eat(b, "]");
        } else {
            add_field(b, decl, NULL);
        }
    }
}

static void add_enum(struct builder *b)
{
    struct pb_enum *enumeration = declare_type(b, PB_ENUM);
    for (b->next_number = 0; eat(b, " ");) {
        struct pb_decl *value =
            declare_numbered(b, PB_ENUM_VALUE, &enumeration->decl);
        PB_ADD(b->c->arena, enumeration->values, value);
    }
}

static void add_row(struct builder *b)
{
    if (eat(b, "message ")) {
        add_message(b);
    } else if (eat(b, "enum ")) {
        add_enum(b);
    } else if (eat(b, "extend ")) {
        for (const char *extendee = take(b, " "); eat(b, " ");) {
            add_field(b, &b->file->decl, extendee);
        }
    }
    ASSERT(*b->rest == '\0');
}

static void add_header(struct builder *b)
{
    struct pb_file *file = b->file = pb_file_new(b->c);
    file->decl.name = eat(b, "-") ? "" : take(b, " ");
    file->proto3 = !eat(b, " proto2") && eat(b, " proto3");
    while (eat(b, " ")) {
        struct pb_import *import =
            pb_declare(b->c, file, PB_IMPORT, &file->decl, 0);
        import->kind = eat(b, "+") ? PB_IMPORT_PUBLIC : PB_IMPORT_PLAIN;
        import->decl.name = take(b, " ");
        PB_ADD(b->c->arena, file->imports, import);
    }
}

const struct pb_file *pb_standard_file(struct pb_context *c, const char *path)
{
    struct pb_context own = {.arena = c->arena, .scratch = c->scratch};
    struct builder b = {.c = &own};
    for (const char *const *row = pb_standard_rows; *row != NULL; row++) {
        b.rest = *row;
        bool starts_file = eat(&b, "file ");
        if (starts_file && b.file != NULL) {
            break;
        }
        if (b.file != NULL) {
            add_row(&b);
        } else if (starts_file && strchr(path, ' ') == NULL && eat(&b, path) &&
                   eat(&b, " ")) {
            add_header(&b);
        }
    }
    if (b.file != NULL) {
        pb_link(&own, b.file, &(struct schema_source){.strict = false});
        ASSERT(pb_ok(&own));
    }
    return b.file;
}

/* ---- well-known types ---------------------------------------------------- */
#define WELL_KNOWN_FIELDS_MAX 6

static const struct well_known {
    const char *name;
    enum pb_well_known kind;
    bool repeated;
    enum pb_type types[WELL_KNOWN_FIELDS_MAX + 1]; /* of fields 1, 2, ... */
} well_known[] = {
    {"Any", PB_ANY, false, {PB_TYPE_STRING, PB_TYPE_BYTES}},
    {"Timestamp", PB_TIMESTAMP, false, {PB_TYPE_INT64, PB_TYPE_INT32}},
    {"Duration", PB_DURATION, false, {PB_TYPE_INT64, PB_TYPE_INT32}},
    {"FieldMask", PB_FIELD_MASK, true, {PB_TYPE_STRING}},
    {"Value",
     PB_VALUE,
     false,
     {PB_TYPE_ENUM, PB_TYPE_DOUBLE, PB_TYPE_STRING, PB_TYPE_BOOL,
      PB_TYPE_MESSAGE, PB_TYPE_MESSAGE}},
    {"Struct", PB_WRAPPER, true, {PB_TYPE_MESSAGE}},
    {"ListValue", PB_WRAPPER, true, {PB_TYPE_MESSAGE}},
    {"DoubleValue", PB_WRAPPER, false, {PB_TYPE_DOUBLE}},
    {"FloatValue", PB_WRAPPER, false, {PB_TYPE_FLOAT}},
    {"Int64Value", PB_WRAPPER, false, {PB_TYPE_INT64}},
    {"UInt64Value", PB_WRAPPER, false, {PB_TYPE_UINT64}},
    {"Int32Value", PB_WRAPPER, false, {PB_TYPE_INT32}},
    {"UInt32Value", PB_WRAPPER, false, {PB_TYPE_UINT32}},
    {"BoolValue", PB_WRAPPER, false, {PB_TYPE_BOOL}},
    {"StringValue", PB_WRAPPER, false, {PB_TYPE_STRING}},
    {"BytesValue", PB_WRAPPER, false, {PB_TYPE_BYTES}},
};

static bool has_fields(const struct pb_message *message,
                       const struct well_known *known)
{
    int32_t n = 0;
    for (; known->types[n] != PB_TYPE_NAMED; n++) {
        const struct pb_field *field = pb_field_by_number(message, n + 1);
        if (field == NULL || field->type != known->types[n] ||
            (field->label == PB_REPEATED) != known->repeated) {
            return false;
        }
    }
    return n == message->fields.n && message->extension_ranges.n == 0;
}

enum pb_well_known pb_well_known_kind(const struct pb_message *message)
{
    if (strcmp(message->decl.parent->full_name, "google.protobuf") != 0) {
        return PB_ORDINARY;
    }
    for (size_t i = 0; i < sizeof well_known / sizeof *well_known; i++) {
        if (strcmp(message->decl.name, well_known[i].name) == 0 &&
            has_fields(message, &well_known[i])) {
            return well_known[i].kind;
        }
    }
    return PB_ORDINARY;
}
