/* Writes a linked file as the FileDescriptorProto that protoc would write.
 *
 * A schema's identity is the same descriptor in the order that Confluent's
 * registry prints: oneofs follow the other fields. Imports are sorted too. It
 * also marks the messages whose index in the text is not protoc's. */
#include "registry/format/json_tree.h"
#include "registry/protobuf/descriptor.h"
#include "registry/protobuf/schema.h"
#include "registry/protobuf/wire.h"

/* A schema has no file name. Clients replace this one, which is Confluent's. */
#define FILE_NAME "default"

struct writer {
    struct buffer *out;
    struct arena *scratch;
    bool identity, ignore_entries;
};

static void put_text(struct writer *w, int32_t number, const char *text)
{
    pb_put_bytes(w->out, number, wire_str_of(text));
}

static void put_type_name(struct writer *w, int32_t number,
                          const struct pb_decl *type)
{
    size_t start = pb_put_open(w->out, number);
    json_put(w->out, ".");
    json_put(w->out, type->full_name);
    pb_put_close(w->out, start);
}

static size_t open_named(struct writer *w, int32_t number,
                         const struct pb_decl *decl)
{
    size_t start = pb_put_open(w->out, number);
    put_text(w, PB_D_NAME, decl->name);
    return start;
}

static void put_options(struct writer *w, int32_t number,
                        const struct pb_decl *decl)
{
    const struct pb_options *options = &decl->options;
    size_t before = w->out->size, start = pb_put_open(w->out, number);
    buffer_append(w->out, options->encoded.p, (size_t)options->encoded.n);
    if (decl->kind == PB_MESSAGE &&
        ((const struct pb_message *)decl)->map_entry) {
        pb_put_int(w->out, PB_O_MESSAGE_MAP_ENTRY, true);
    }
    for (int32_t i = 0; w->identity && i < options->canonical.n; i++) {
        if (options->canonical.at[i]->unresolved) {
            put_text(w, PB_FIELD_NUMBER_MAX, options->canonical.at[i]->name);
            put_text(w, PB_FIELD_NUMBER_MAX, options->canonical.at[i]->value);
        }
    }
    if (w->out->size > start) {
        pb_put_close(w->out, start);
    } else {
        w->out->size = before;
    }
}

/* ---- fields -------------------------------------------------------------- */
static bool is_proto3_optional(const struct pb_field *field)
{
    return field->decl.file->proto3 && field->label == PB_OPTIONAL;
}

/* `oneof` is an index, or -1. */
static void put_field(struct writer *w, int32_t number,
                      const struct pb_field *field, int32_t oneof)
{
    size_t start = open_named(w, number, &field->decl);
    if (field->extendee != NULL) {
        put_type_name(w, PB_D_FIELD_EXTENDEE, &field->extendee->decl);
    }
    pb_put_int(w->out, PB_D_FIELD_NUMBER, field->decl.number);
    pb_put_int(w->out, PB_D_FIELD_LABEL,
               field->label == PB_NO_LABEL ? PB_OPTIONAL : field->label);
    pb_put_int(w->out, PB_D_FIELD_TYPE, field->type);
    if (field->type_name != NULL) {
        put_type_name(w, PB_D_FIELD_TYPE_NAME, pb_named_type(field));
    }
    if (field->default_value.p != NULL) {
        pb_put_bytes(w->out, PB_D_FIELD_DEFAULT, field->default_value);
    }
    put_options(w, PB_D_FIELD_OPTIONS, &field->decl);
    if (oneof >= 0) {
        pb_put_int(w->out, PB_D_FIELD_ONEOF, oneof);
    }
    put_text(w, PB_D_FIELD_JSON_NAME, field->json_name);
    if (is_proto3_optional(field)) {
        pb_put_int(w->out, PB_D_FIELD_PROTO3_OPTIONAL, true);
    }
    pb_put_close(w->out, start);
}

static void put_field_list(struct writer *w, int32_t number,
                           struct pb_fields fields, int32_t oneof)
{
    for (int32_t i = 0; i < fields.n; i++) {
        put_field(w, number, fields.at[i], oneof);
    }
}

static void put_fields(struct writer *w, const struct pb_message *message)
{
    int32_t synthetic = message->oneofs.n;
    for (int32_t i = 0; i < message->fields.n; i++) {
        const struct pb_field *field = message->fields.at[i];
        if (field->oneof == NULL) {
            put_field(w, PB_D_MESSAGE_FIELD, field,
                      is_proto3_optional(field) ? synthetic++ : -1);
        } else if (!w->identity) {
            put_field(w, PB_D_MESSAGE_FIELD, field, field->oneof->decl.number);
        }
    }
    for (int32_t i = 0; w->identity && i < message->oneofs.n; i++) {
        put_field_list(w, PB_D_MESSAGE_FIELD, message->oneofs.at[i]->fields, i);
    }
}

/* Each optional field of proto3 gets a oneof, named "_" and the field's name,
 * after as many X as make it unique. */
static void put_oneofs(struct writer *w, const struct pb_message *message)
{
    struct name_table taken = {0};
    for (int32_t i = 0; i < message->oneofs.n; i++) {
        struct pb_decl *decl = &message->oneofs.at[i]->decl;
        size_t start = open_named(w, PB_D_MESSAGE_ONEOF, decl);
        put_options(w, PB_D_ONEOF_OPTIONS, decl);
        pb_put_close(w->out, start);
        (void)name_table_add(&taken, wire_str_of(decl->name), decl, w->scratch);
    }
    for (int32_t i = 0; !w->identity && i < message->fields.n; i++) {
        struct pb_field *field = message->fields.at[i];
        if (!is_proto3_optional(field)) {
            continue;
        }
        const char *name = field->decl.name;
        name = name[0] == '_' ? name : arena_printf(w->scratch, "_%s", name);
        while (pb_field_by_name(message, wire_str_of(name)) != NULL ||
               name_table_add(&taken, wire_str_of(name), field, w->scratch) !=
                   NULL) {
            name = arena_printf(w->scratch, "X%s", name);
        }
        pb_put_close(w->out, open_named(w, PB_D_MESSAGE_ONEOF,
                                        &(struct pb_decl){.name = name}));
    }
}

/* ---- types --------------------------------------------------------------- */
static void put_ranges(struct writer *w, int32_t number, struct pb_decls ranges)
{
    for (int32_t i = 0; i < ranges.n; i++) {
        const struct pb_decl *range = ranges.at[i];
        size_t start = pb_put_open(w->out, number);
        pb_put_int(w->out, PB_D_RANGE_START, range->number);
        pb_put_int(w->out, PB_D_RANGE_END,
                   (int64_t)range->last + (range->parent->kind == PB_MESSAGE));
        put_options(w, PB_D_RANGE_OPTIONS, range);
        pb_put_close(w->out, start);
    }
}

static void put_names(struct writer *w, int32_t number, struct pb_decls names)
{
    for (int32_t i = 0; i < names.n; i++) {
        put_text(w, number, names.at[i]->name);
    }
}

static void put_enum(struct writer *w, int32_t number,
                     const struct pb_enum *enumeration)
{
    size_t start = open_named(w, number, &enumeration->decl);
    for (int32_t i = 0; i < enumeration->values.n; i++) {
        const struct pb_decl *value = enumeration->values.at[i];
        size_t value_start = open_named(w, PB_D_ENUM_VALUE, value);
        pb_put_int(w->out, PB_D_VALUE_NUMBER, value->number);
        put_options(w, PB_D_VALUE_OPTIONS, value);
        pb_put_close(w->out, value_start);
    }
    put_options(w, PB_D_ENUM_OPTIONS, &enumeration->decl);
    put_ranges(w, PB_D_ENUM_RESERVED_RANGE, enumeration->reserved.ranges);
    put_names(w, PB_D_ENUM_RESERVED_NAME, enumeration->reserved.names);
    pb_put_close(w->out, start);
}

static void put_message(struct writer *w, int32_t number,
                        const struct pb_message *message);

static void put_nested(struct writer *w, const struct pb_scope *scope)
{
    struct pb_decls entries = {0};
    int32_t implied = 0;
    for (int32_t i = 0; i < scope->messages.n; i++) {
        struct pb_message *message = scope->messages.at[i];
        if (message->map_entry && w->ignore_entries) {
            PB_ADD(w->scratch, entries, &message->decl);
            continue;
        }
        if (w->identity && implied > 0 && !message->implied &&
            !message->map_entry) {
            pb_put_int(w->out, PB_FIELD_NUMBER_MAX, implied);
        }
        implied += message->implied;
        put_message(w, PB_D_MESSAGE_MESSAGE, message);
    }
    if (entries.n > 1) {
        entries.at = pb_sorted(w->scratch, entries.at, entries.n, pb_by_name);
    }
    for (int32_t i = 0; i < entries.n; i++) {
        put_message(w, PB_D_MESSAGE_MESSAGE,
                    (const struct pb_message *)entries.at[i]);
    }
}

static void put_message(struct writer *w, int32_t number,
                        const struct pb_message *message)
{
    const struct pb_scope *scope = &message->scope;
    size_t start = open_named(w, number, &message->decl);
    put_fields(w, message);
    put_nested(w, scope);
    for (int32_t i = 0; i < scope->enums.n; i++) {
        put_enum(w, PB_D_MESSAGE_ENUM, scope->enums.at[i]);
    }
    put_ranges(w, PB_D_MESSAGE_EXTENSION_RANGE, message->extension_ranges);
    put_field_list(w, PB_D_MESSAGE_EXTENSION, scope->extensions, -1);
    put_options(w, PB_D_MESSAGE_OPTIONS, &message->decl);
    put_oneofs(w, message);
    put_ranges(w, PB_D_MESSAGE_RESERVED_RANGE, message->reserved.ranges);
    put_names(w, PB_D_MESSAGE_RESERVED_NAME, message->reserved.names);
    pb_put_close(w->out, start);
}

static void put_method(struct writer *w, const struct pb_method *method)
{
    size_t start = open_named(w, PB_D_SERVICE_METHOD, &method->decl);
    for (int32_t i = 0; i < 2; i++) {
        put_type_name(w, PB_D_METHOD_TYPES + i,
                      &method->types[i].message->decl);
    }
    put_options(w, PB_D_METHOD_OPTIONS, &method->decl);
    for (int32_t i = 0; i < 2; i++) {
        if (method->types[i].stream) {
            pb_put_int(w->out, PB_D_METHOD_STREAMS + i, true);
        }
    }
    pb_put_close(w->out, start);
}

static void put_service(struct writer *w, const struct pb_service *service)
{
    size_t start = open_named(w, PB_D_FILE_SERVICE, &service->decl);
    for (int32_t i = 0; i < service->methods.n; i++) {
        put_method(w, service->methods.at[i]);
    }
    put_options(w, PB_D_SERVICE_OPTIONS, &service->decl);
    pb_put_close(w->out, start);
}

/* ---- the file ------------------------------------------------------------ */
/* A client cannot load a descriptor with an import that has no reference. */
static struct pb_decls imports_of(struct writer *w, const struct pb_file *file)
{
    struct pb_decls imports = {0};
    for (int32_t i = 0; i < file->imports.n; i++) {
        if (w->identity || file->imports.at[i]->file != NULL) {
            PB_ADD(w->scratch, imports, &file->imports.at[i]->decl);
        }
    }
    if (w->identity && imports.n > 1) {
        imports.at = pb_sorted(w->scratch, imports.at, imports.n, pb_by_name);
    }
    return imports;
}

static void put_file(struct writer *w, const struct pb_file *file)
{
    const struct pb_scope *scope = &file->scope;
    struct pb_decls imports = imports_of(w, file);
    put_text(w, PB_D_NAME, FILE_NAME);
    if (file->decl.name[0] != '\0') {
        put_text(w, PB_D_FILE_PACKAGE, file->decl.name);
    }
    put_names(w, PB_D_FILE_IMPORT, imports);
    for (int32_t i = 0; i < scope->messages.n; i++) {
        put_message(w, PB_D_FILE_MESSAGE, scope->messages.at[i]);
    }
    for (int32_t i = 0; i < scope->enums.n; i++) {
        put_enum(w, PB_D_FILE_ENUM, scope->enums.at[i]);
    }
    for (int32_t i = 0; i < file->services.n; i++) {
        put_service(w, file->services.at[i]);
    }
    put_field_list(w, PB_D_FILE_EXTENSION, scope->extensions, -1);
    put_options(w, PB_D_FILE_OPTIONS, &file->decl);
    for (int32_t i = 0; i < imports.n; i++) {
        const struct pb_import *import = (struct pb_import *)imports.at[i];
        if (import->kind != PB_IMPORT_PLAIN) {
            pb_put_int(w->out,
                       import->kind == PB_IMPORT_PUBLIC
                           ? PB_D_FILE_PUBLIC_IMPORT
                           : PB_D_FILE_WEAK_IMPORT,
                       i);
        }
    }
    if (file->proto3) {
        put_text(w, PB_D_FILE_SYNTAX, "proto3");
    }
}

void pb_write_descriptor(const struct pb_file *file, struct buffer *out)
{
    struct arena scratch = {0};
    put_file(&(struct writer){.out = out, .scratch = &scratch}, file);
    arena_free(&scratch);
}

void pb_write_identity(const struct pb_file *file, bool ignore_entries,
                       struct buffer *out)
{
    struct arena scratch = {0};
    put_file(&(struct writer){out, &scratch, true, ignore_entries}, file);
    arena_free(&scratch);
}
