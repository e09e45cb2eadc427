/* Reads a FileDescriptorProto into the model. The caller checks that the result
 * can be written as text, so this file checks only what the model relies on. */
#include "base/assert.h"
#include "registry/protobuf/descriptor.h"
#include "registry/protobuf/lexer.h"
#include "registry/protobuf/schema.h"
#include "registry/protobuf/wire.h"

struct loader {
    struct pb_context *c;
    struct pb_file *file;
};

/* The oneofs of a message, each declared when a field first names it. That
 * leaves out the synthetic ones. */
struct oneof_slot {
    struct wire_str bytes;
    struct pb_oneof *oneof;
};
struct oneof_slots {
    struct oneof_slot **at;
    int32_t n, capacity;
};

/* ---- items --------------------------------------------------------------- */
static void invalid(struct loader *d, const char *why)
{
    pb_fail(d->c, 0,
            "The schema is base64, but not a valid FileDescriptorProto: %s.",
            why);
}

/* Finds the next item with this number. */
static bool next(struct loader *d, struct pb_reader *r, int32_t number,
                 struct pb_item *item)
{
    ASSERT(number > 0); /* 0 marks an absent item */
    while (pb_ok(d->c) && pb_read_item(r, item)) {
        ASSERT(r->p <= r->end);
        if (item->number == number) {
            return true;
        }
    }
    if (r->failed) {
        invalid(d, "its bytes are truncated or corrupt");
    }
    return false;
}

/* Runs a statement for each item of a repeated field. */
#define EACH(d, bytes, number, item)               \
    for (struct pb_reader r = pb_reader_of(bytes); \
         next(d, &r, number, &(item));)

/* A singular field. Its number is 0 if it is absent. */
static struct pb_item get(struct loader *d, struct wire_str bytes,
                          int32_t number)
{
    struct pb_item item, last = {0};
    EACH(d, bytes, number, item)
    {
        last = item;
    }
    return last;
}

static int32_t get_int(struct loader *d, struct wire_str bytes, int32_t number)
{
    return (int32_t)get(d, bytes, number).bits;
}

static const char *text_of(struct loader *d, struct pb_item item)
{
    const char *text = pb_strdup(d->c->arena, item.bytes);
    if (strlen(text) != (size_t)item.bytes.n) {
        invalid(d, "a name contains a NUL byte");
    }
    return text;
}

/* NULL if it is absent or empty. */
static const char *get_text(struct loader *d, struct wire_str bytes,
                            int32_t number)
{
    struct pb_item item = get(d, bytes, number);
    return item.bytes.n > 0 ? text_of(d, item) : NULL;
}

static void *declare(struct loader *d, enum pb_kind kind,
                     struct pb_decl *parent, struct wire_str bytes,
                     int32_t options)
{
    struct pb_decl *decl = pb_declare(d->c, d->file, kind, parent, 0);
    decl->name = text_of(d, get(d, bytes, PB_D_NAME));
    decl->options.encoded = get(d, bytes, options).bytes;
    return decl;
}

/* ---- fields -------------------------------------------------------------- */
static void read_type(struct loader *d, struct pb_field *field,
                      struct wire_str bytes)
{
    uint64_t type = get(d, bytes, PB_D_FIELD_TYPE).bits;
    field->type = type < PB_TYPE_COUNT ? (enum pb_type)type : PB_TYPE_NAMED;
    if (field->type == PB_TYPE_ENUM || pb_class_of(field) == PB_CLASS_MESSAGE) {
        field->type_name = get_text(d, bytes, PB_D_FIELD_TYPE_NAME);
        if (field->type_name == NULL) {
            invalid(d, "a field has no type");
        }
    }
}

static void read_default(struct loader *d, struct pb_field *field,
                         struct pb_item item)
{
    struct buffer text = {0};
    const char *quote = field->type == PB_TYPE_BYTES ? "\"" : "";
    if (field->type == PB_TYPE_STRING) {
        pb_put_quoted(&text, item.bytes);
        field->default_text = pb_take_buffer(d->c->arena, &text).p;
    } else {
        field->default_text =
            arena_printf(d->c->arena, "%s%s%s", quote, text_of(d, item), quote);
    }
}

static struct pb_oneof *find_oneof(struct loader *d, struct pb_decl *message,
                                   struct oneof_slots oneofs, uint64_t index)
{
    if (index >= (uint64_t)oneofs.n) {
        invalid(d, "a field is in a oneof that does not exist");
        return NULL;
    }
    struct oneof_slot *slot = oneofs.at[index];
    if (slot->oneof == NULL) {
        slot->oneof =
            declare(d, PB_ONEOF, message, slot->bytes, PB_D_ONEOF_OPTIONS);
    }
    return slot->oneof;
}

/* `oneofs` is NULL for an extension. */
static void read_field(struct loader *d, struct pb_decl *parent,
                       struct wire_str bytes, const struct oneof_slots *oneofs)
{
    struct pb_field *field =
        declare(d, PB_FIELD, parent, bytes, PB_D_FIELD_OPTIONS);
    struct pb_item oneof = get(d, bytes, PB_D_FIELD_ONEOF);
    struct pb_item json_name = get(d, bytes, PB_D_FIELD_JSON_NAME);
    struct pb_item initial = get(d, bytes, PB_D_FIELD_DEFAULT);
    int32_t label = get_int(d, bytes, PB_D_FIELD_LABEL);
    bool optional = get_int(d, bytes, PB_D_FIELD_PROTO3_OPTIONAL) != 0;
    field->decl.number = get_int(d, bytes, PB_D_FIELD_NUMBER);
    field->json_name = json_name.number != 0 ? text_of(d, json_name) : NULL;
    read_type(d, field, bytes);
    if (initial.number != 0) {
        read_default(d, field, initial);
    }
    if (oneofs == NULL) {
        field->extendee_name = text_of(d, get(d, bytes, PB_D_FIELD_EXTENDEE));
    } else if (oneof.number != 0 && !optional) {
        field->oneof = find_oneof(d, parent, *oneofs, oneof.bits);
    }
    if (label == PB_REQUIRED || label == PB_REPEATED) {
        field->label = (enum pb_label)label;
    } else if (field->oneof == NULL && (optional || !d->file->proto3)) {
        field->label = PB_OPTIONAL;
    }
    if (field->oneof != NULL && field->label != PB_NO_LABEL) {
        invalid(d, "a field in a oneof is repeated or required");
    }
    pb_add_field(d->c, d->file, field);
}

/* ---- types --------------------------------------------------------------- */
static void read_ranges(struct loader *d, enum pb_kind kind,
                        struct pb_decl *owner, struct wire_str bytes,
                        int32_t number, struct pb_decls *ranges)
{
    struct pb_item item;
    EACH(d, bytes, number, item)
    {
        struct pb_decl *range = pb_declare(d->c, d->file, kind, owner, 0);
        int32_t end = get_int(d, item.bytes, PB_D_RANGE_END);
        range->number = get_int(d, item.bytes, PB_D_RANGE_START);
        range->last = end - (owner->kind == PB_MESSAGE && end > 0);
        if (kind == PB_EXTENSION_RANGE) {
            range->options.encoded =
                get(d, item.bytes, PB_D_RANGE_OPTIONS).bytes;
        }
        PB_ADD(d->c->arena, *ranges, range);
    }
}

/* In both kinds of descriptor, the names' number follows the ranges'. */
static void read_reserved(struct loader *d, struct pb_decl *owner,
                          struct wire_str bytes, int32_t number,
                          struct pb_reserved *reserved)
{
    struct pb_item item;
    read_ranges(d, PB_RESERVED_RANGE, owner, bytes, number, &reserved->ranges);
    EACH(d, bytes, number + 1, item)
    {
        struct pb_decl *name =
            pb_declare(d->c, d->file, PB_RESERVED_NAME, owner, 0);
        name->name = text_of(d, item);
        PB_ADD(d->c->arena, reserved->names, name);
    }
}

static void read_enum(struct loader *d, struct pb_decl *parent,
                      struct wire_str bytes)
{
    struct pb_enum *enumeration =
        declare(d, PB_ENUM, parent, bytes, PB_D_ENUM_OPTIONS);
    struct pb_item item;
    EACH(d, bytes, PB_D_ENUM_VALUE, item)
    {
        struct pb_decl *value = declare(d, PB_ENUM_VALUE, &enumeration->decl,
                                        item.bytes, PB_D_VALUE_OPTIONS);
        value->number = get_int(d, item.bytes, PB_D_VALUE_NUMBER);
        PB_ADD(d->c->arena, enumeration->values, value);
    }
    read_reserved(d, &enumeration->decl, bytes, PB_D_ENUM_RESERVED_RANGE,
                  &enumeration->reserved);
}

static void read_fields(struct loader *d, struct pb_decl *message,
                        struct wire_str bytes)
{
    struct oneof_slots oneofs = {0};
    struct pb_item item;
    EACH(d, bytes, PB_D_MESSAGE_ONEOF, item)
    {
        struct oneof_slot *slot = arena_zalloc(d->c->scratch, sizeof *slot);
        slot->bytes = item.bytes;
        PB_ADD(d->c->scratch, oneofs, slot);
    }
    EACH(d, bytes, PB_D_MESSAGE_FIELD, item)
    {
        read_field(d, message, item.bytes, &oneofs);
    }
    EACH(d, bytes, PB_D_MESSAGE_EXTENSION, item)
    {
        read_field(d, message, item.bytes, NULL);
    }
}

/* pb_declare bounds the recursion. */
static void read_message(struct loader *d, struct pb_decl *parent,
                         struct wire_str bytes)
{
    struct pb_message *message =
        declare(d, PB_MESSAGE, parent, bytes, PB_D_MESSAGE_OPTIONS);
    struct pb_decl *decl = &message->decl;
    struct pb_item item;
    read_fields(d, decl, bytes);
    EACH(d, bytes, PB_D_MESSAGE_MESSAGE, item)
    {
        read_message(d, decl, item.bytes);
    }
    EACH(d, bytes, PB_D_MESSAGE_ENUM, item)
    {
        read_enum(d, decl, item.bytes);
    }
    read_ranges(d, PB_EXTENSION_RANGE, decl, bytes,
                PB_D_MESSAGE_EXTENSION_RANGE, &message->extension_ranges);
    read_reserved(d, decl, bytes, PB_D_MESSAGE_RESERVED_RANGE,
                  &message->reserved);
}

static void read_service(struct loader *d, struct wire_str bytes)
{
    struct pb_service *service =
        declare(d, PB_SERVICE, &d->file->decl, bytes, PB_D_SERVICE_OPTIONS);
    struct pb_item item;
    PB_ADD(d->c->arena, d->file->services, service);
    EACH(d, bytes, PB_D_SERVICE_METHOD, item)
    {
        struct pb_method *method = declare(d, PB_METHOD, &service->decl,
                                           item.bytes, PB_D_METHOD_OPTIONS);
        for (int32_t i = 0; i < 2; i++) {
            method->types[i] = (struct pb_method_type){
                .name = text_of(d, get(d, item.bytes, PB_D_METHOD_TYPES + i)),
                .stream = get_int(d, item.bytes, PB_D_METHOD_STREAMS + i) != 0,
            };
        }
        PB_ADD(d->c->arena, service->methods, method);
    }
}

/* ---- the file ------------------------------------------------------------ */
static void mark_import(struct loader *d, uint64_t index,
                        enum pb_import_kind kind)
{
    if (index < (uint64_t)d->file->imports.n) {
        d->file->imports.at[index]->kind = kind;
    } else {
        invalid(d, "a public or weak import does not exist");
    }
}

static void mark_imports(struct loader *d, struct wire_str bytes,
                         int32_t number, enum pb_import_kind kind)
{
    struct pb_item item;
    EACH(d, bytes, number, item)
    {
        struct pb_reader packed = pb_reader_of(item.bytes);
        if (item.wire == PB_WIRE_VARINT) {
            mark_import(d, item.bits, kind);
        }
        while (packed.p < packed.end && !packed.failed) {
            mark_import(d, pb_read_number(&packed, PB_WIRE_VARINT), kind);
        }
    }
}

static void read_header(struct loader *d, struct wire_str bytes)
{
    struct pb_file *file = d->file;
    struct wire_str syntax = get(d, bytes, PB_D_FILE_SYNTAX).bytes;
    struct pb_item item;
    file->proto3 = wire_str_is(syntax, "proto3");
    if (wire_str_is(syntax, "editions")) {
        pb_fail(d->c, 0, PB_NO_EDITIONS);
    } else if (syntax.n > 0 && !file->proto3 &&
               !wire_str_is(syntax, "proto2")) {
        invalid(d, "its syntax is neither proto2 nor proto3");
    }
    file->decl.name = text_of(d, get(d, bytes, PB_D_FILE_PACKAGE));
    file->decl.options.encoded = get(d, bytes, PB_D_FILE_OPTIONS).bytes;
    EACH(d, bytes, PB_D_FILE_IMPORT, item)
    {
        struct pb_import *import =
            pb_declare(d->c, file, PB_IMPORT, &file->decl, 0);
        import->decl.name = text_of(d, item);
        PB_ADD(d->c->arena, file->imports, import);
    }
    mark_imports(d, bytes, PB_D_FILE_WEAK_IMPORT, PB_IMPORT_WEAK);
    mark_imports(d, bytes, PB_D_FILE_PUBLIC_IMPORT, PB_IMPORT_PUBLIC);
}

struct pb_file *pb_read_descriptor(struct pb_context *c, struct wire_str bytes)
{
    struct loader *d = &(struct loader){c, pb_file_new(c)};
    struct pb_decl *top = &d->file->decl;
    struct pb_item item;
    read_header(d, bytes);
    EACH(d, bytes, PB_D_FILE_MESSAGE, item)
    {
        read_message(d, top, item.bytes);
    }
    EACH(d, bytes, PB_D_FILE_ENUM, item)
    {
        read_enum(d, top, item.bytes);
    }
    EACH(d, bytes, PB_D_FILE_SERVICE, item)
    {
        read_service(d, item.bytes);
    }
    EACH(d, bytes, PB_D_FILE_EXTENSION, item)
    {
        read_field(d, top, item.bytes, NULL);
    }
    return d->file;
}
