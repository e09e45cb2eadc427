/* Builds the model of a .proto file, and looks up its members. */
#include "registry/protobuf/model.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/utf8.h"
#include "registry/format/json_tree.h"
#include "registry/protobuf/protobuf.h"

#define ERROR_SIZE 2048

const char *const pb_label_names[] = {"", "optional", "required", "repeated"};

const struct pb_type_info pb_types[PB_TYPE_COUNT] = {
    [PB_TYPE_NAMED] = {"", PB_CLASS_MESSAGE, PB_WIRE_BYTES, 0},
    [PB_TYPE_DOUBLE] = {"double", PB_CLASS_REAL, PB_WIRE_64, 64},
    [PB_TYPE_FLOAT] = {"float", PB_CLASS_REAL, PB_WIRE_32, 32},
    [PB_TYPE_INT64] = {"int64", PB_CLASS_SIGNED, PB_WIRE_VARINT, 64},
    [PB_TYPE_UINT64] = {"uint64", PB_CLASS_UNSIGNED, PB_WIRE_VARINT, 64},
    [PB_TYPE_INT32] = {"int32", PB_CLASS_SIGNED, PB_WIRE_VARINT, 32},
    [PB_TYPE_FIXED64] = {"fixed64", PB_CLASS_UNSIGNED, PB_WIRE_64, 64},
    [PB_TYPE_FIXED32] = {"fixed32", PB_CLASS_UNSIGNED, PB_WIRE_32, 32},
    [PB_TYPE_BOOL] = {"bool", PB_CLASS_BOOL, PB_WIRE_VARINT, 1},
    [PB_TYPE_STRING] = {"string", PB_CLASS_STRING, PB_WIRE_BYTES, 0},
    [PB_TYPE_GROUP] = {"group", PB_CLASS_MESSAGE, PB_WIRE_GROUP, 0},
    [PB_TYPE_MESSAGE] = {"message", PB_CLASS_MESSAGE, PB_WIRE_BYTES, 0},
    [PB_TYPE_BYTES] = {"bytes", PB_CLASS_BYTES, PB_WIRE_BYTES, 0},
    [PB_TYPE_UINT32] = {"uint32", PB_CLASS_UNSIGNED, PB_WIRE_VARINT, 32},
    [PB_TYPE_ENUM] = {"enum", PB_CLASS_ENUM, PB_WIRE_VARINT, 32},
    [PB_TYPE_SFIXED32] = {"sfixed32", PB_CLASS_SIGNED, PB_WIRE_32, 32},
    [PB_TYPE_SFIXED64] = {"sfixed64", PB_CLASS_SIGNED, PB_WIRE_64, 64},
    [PB_TYPE_SINT32] = {"sint32", PB_CLASS_SIGNED, PB_WIRE_VARINT, 32},
    [PB_TYPE_SINT64] = {"sint64", PB_CLASS_SIGNED, PB_WIRE_VARINT, 64},
};

void pb_set_type(struct pb_field *field, const char *name)
{
    field->type = PB_TYPE_NAMED;
    for (enum pb_type type = PB_TYPE_DOUBLE; type < PB_TYPE_COUNT; type++) {
        if (pb_types[type].class != PB_CLASS_MESSAGE && type != PB_TYPE_ENUM &&
            strcmp(name, pb_types[type].name) == 0) {
            field->type = type;
        }
    }
    field->type_name = field->type == PB_TYPE_NAMED ? name : NULL;
}

/* ---- lists and errors ---------------------------------------------------- */
/* The capacity is `n` rounded up to a power of two, and at least 2. */
void *pb_list_grow(struct arena *arena, void *items, int32_t n,
                   int32_t *capacity)
{
    ASSERT(n >= 0 && n <= *capacity);
    if (n < *capacity) {
        return items;
    }
    *capacity = n == 0 ? 2 : 2 * n;
    void *grown = arena_alloc(arena, (size_t)*capacity * sizeof(void *));
    return n == 0 ? grown : memcpy(grown, items, (size_t)n * sizeof(void *));
}

void *pb_sorted(struct arena *arena, const void *items, int32_t n,
                int (*compare)(const void *, const void *))
{
    void *copy = arena_copy(arena, items, (size_t)n * sizeof(void *));
    qsort(copy, (size_t)n, sizeof(void *), compare);
    return copy;
}

bool pb_fail(struct pb_context *c, int32_t line, const char *format, ...)
{
    if (!pb_ok(c)) {
        return false;
    }
    char text[ERROR_SIZE];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    /* The text can quote any bytes of the input. */
    for (size_t i = 0, size = strlen(text), n; i < size; i += n) {
        n = (uint8_t)text[i] < ' ' ? 0 : utf8_char_size(text + i, size - i);
        if (n == 0) {
            text[i] = '?';
            n = 1;
        }
    }
    c->error = line > 0 ? arena_printf(c->arena, "Line %d: %s", line, text)
                        : arena_strdup(c->arena, text);
    return false;
}

void pb_count_values(struct pb_context *c, int32_t n, int32_t line)
{
    c->values_left -= n;
    if (c->values_left < 0) {
        pb_fail(c, line,
                "There are too many values in the record or in the schema's "
                "options.");
    }
}

/* ---- declarations -------------------------------------------------------- */
struct pb_file *pb_file_new(struct pb_context *c)
{
    struct pb_file *file = arena_zalloc(c->arena, sizeof *file);
    file->base.format = &protobuf_format;
    file->decl = (struct pb_decl){.kind = PB_FILE, .name = "", .file = file};
    PB_ADD(c->arena, file->decls, &file->decl);
    return file;
}

static struct pb_scope *scope_of(struct pb_file *file, struct pb_decl *decl)
{
    ASSERT(decl->kind == PB_FILE || decl->kind == PB_MESSAGE);
    return decl->kind == PB_FILE ? &file->scope
                                 : &((struct pb_message *)decl)->scope;
}

static void add_message(struct pb_context *c, struct pb_scope *scope,
                        struct pb_message *message)
{
    int depth = 0;
    for (const struct pb_decl *d = &message->decl; d->kind == PB_MESSAGE;
         d = d->parent) {
        depth++;
    }
    if (depth > LIMIT_PROTOBUF_NESTING) {
        pb_fail(c, message->decl.line,
                "Messages are nested more than %d levels deep.",
                LIMIT_PROTOBUF_NESTING);
    }
    message->decl.number = scope->messages.n;
    PB_ADD(c->arena, scope->messages, message);
}

void *pb_declare(struct pb_context *c, struct pb_file *file, enum pb_kind kind,
                 struct pb_decl *parent, int32_t line)
{
    static const size_t sizes[PB_RESERVED_NAME + 1] = {
        [PB_MESSAGE] = sizeof(struct pb_message),
        [PB_ENUM] = sizeof(struct pb_enum),
        [PB_SERVICE] = sizeof(struct pb_service),
        [PB_FIELD] = sizeof(struct pb_field),
        [PB_ONEOF] = sizeof(struct pb_oneof),
        [PB_METHOD] = sizeof(struct pb_method),
        [PB_IMPORT] = sizeof(struct pb_import),
    };
    struct pb_decl *decl =
        arena_zalloc(c->arena, sizes[kind] != 0 ? sizes[kind] : sizeof *decl);
    *decl = (struct pb_decl){.kind = kind,
                             .position = file->decls.n,
                             .line = line,
                             .name = "",
                             .parent = parent,
                             .file = file};
    PB_ADD(c->arena, file->decls, decl);
    if (file->decls.n > LIMIT_PROTOBUF_DECLARATIONS) {
        pb_fail(c, line, "The schema has more than %d declarations.",
                LIMIT_PROTOBUF_DECLARATIONS);
    }
    if (kind == PB_MESSAGE) {
        add_message(c, scope_of(file, parent), (struct pb_message *)decl);
    } else if (kind == PB_ENUM) {
        struct pb_scope *scope = scope_of(file, parent);
        PB_ADD(c->arena, scope->enums, (struct pb_enum *)decl);
    }
    return decl;
}

void pb_add_field(struct pb_context *c, struct pb_file *file,
                  struct pb_field *field)
{
    if (field->extendee_name != NULL) {
        struct pb_scope *scope = scope_of(file, field->decl.parent);
        PB_ADD(c->arena, scope->extensions, field);
        return;
    }
    ASSERT(field->decl.parent->kind == PB_MESSAGE);
    struct pb_message *message = (struct pb_message *)field->decl.parent;
    struct pb_oneof *oneof = field->oneof;
    PB_ADD(c->arena, message->fields, field);
    if (oneof == NULL) {
        return;
    }
    if (oneof->fields.n == 0) {
        oneof->decl.number = message->oneofs.n;
        PB_ADD(c->arena, message->oneofs, oneof);
    }
    PB_ADD(c->arena, oneof->fields, field);
}

struct pb_message *pb_declare_map_entry(struct pb_context *c,
                                        struct pb_file *file,
                                        struct pb_field *field)
{
    int32_t line = field->decl.line;
    struct pb_message *entry =
        pb_declare(c, file, PB_MESSAGE, field->decl.parent, line);
    entry->decl.name = pb_map_entry_name(c->arena, field->decl.name);
    entry->map_entry = entry->implied = true;
    for (int32_t number = 1; number <= 2; number++) {
        struct pb_field *part =
            pb_declare(c, file, PB_FIELD, &entry->decl, line);
        part->decl.name = number == 1 ? "key" : "value";
        part->decl.number = number;
        part->label = file->proto3 ? PB_NO_LABEL : PB_OPTIONAL;
        pb_add_field(c, file, part);
    }
    field->label = PB_REPEATED;
    field->type = PB_TYPE_NAMED;
    field->type_name = entry->decl.name;
    return entry;
}

/* ---- names --------------------------------------------------------------- */
char *pb_strdup(struct arena *arena, struct wire_str text)
{
    char *copy = arena_zalloc(arena, (size_t)text.n + 1);
    return text.n > 0 ? memcpy(copy, text.p, (size_t)text.n) : copy;
}

bool pb_is_identifier(struct wire_str text)
{
    for (int32_t i = 0; i < text.n; i++) {
        if (!isalnum((uint8_t)text.p[i]) && text.p[i] != '_') {
            return false;
        }
    }
    return text.n > 0 && !isdigit((uint8_t)text.p[0]);
}

int pb_is_lax_name_character(int c)
{
    return isalnum(c) || c == '_' || c == '-';
}

char *pb_lower_case(struct arena *arena, const char *name)
{
    char *lower = arena_strdup(arena, name);
    for (char *at = lower; *at != '\0'; at++) {
        *at = (char)tolower((uint8_t)*at);
    }
    return lower;
}

char *pb_json_name(struct arena *arena, const char *name)
{
    char *camel = arena_strdup(arena, name), *to = camel;
    for (bool upper = false; *name != '\0'; name++) {
        if (*name != '_') {
            *to++ = upper ? (char)toupper((uint8_t)*name) : *name;
        }
        upper = *name == '_';
    }
    *to = '\0';
    return camel;
}

char *pb_map_entry_name(struct arena *arena, const char *name)
{
    char *entry = arena_printf(arena, "%sEntry", pb_json_name(arena, name));
    entry[0] = (char)toupper((uint8_t)entry[0]);
    return entry;
}

/* ---- lookups ------------------------------------------------------------- */
static const struct pb_decl *decl_at(const void *address)
{
    return *(const struct pb_decl *const *)address;
}

static const char *json_name_at(const void *address)
{
    return ((const struct pb_field *)decl_at(address))->json_name;
}

static int compare_ints(int32_t a, int32_t b)
{
    return (a > b) - (a < b);
}

static int by_position(const void *a, const void *b)
{
    return compare_ints(decl_at(a)->position, decl_at(b)->position);
}

int pb_by_number(const void *a, const void *b)
{
    int order = compare_ints(decl_at(a)->number, decl_at(b)->number);
    return order != 0 ? order : by_position(a, b);
}

int pb_by_name(const void *a, const void *b)
{
    int order = strcmp(decl_at(a)->name, decl_at(b)->name);
    return order != 0 ? order : by_position(a, b);
}

int pb_by_json_name(const void *a, const void *b)
{
    int order = strcmp(json_name_at(a), json_name_at(b));
    return order != 0 ? order : by_position(a, b);
}

/* How many of the sorted declarations have a number below `number`. */
static int32_t count_below(struct pb_decls sorted, int64_t number)
{
    int32_t low = 0, high = sorted.n;
    while (low < high) {
        int32_t middle = low + (high - low) / 2;
        if (sorted.at[middle]->number < number) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static const struct pb_decl *find_number(struct pb_decls sorted, int32_t number)
{
    int32_t i = count_below(sorted, number);
    return i < sorted.n && sorted.at[i]->number == number ? sorted.at[i] : NULL;
}

static int match_name(const void *name, const void *address)
{
    return json_name_compare(*(const struct wire_str *)name,
                             wire_str_of(decl_at(address)->name));
}

static int match_json_name(const void *name, const void *address)
{
    return json_name_compare(*(const struct wire_str *)name,
                             wire_str_of(json_name_at(address)));
}

static const void *find_name(struct pb_decls sorted, struct wire_str name,
                             int (*match)(const void *, const void *))
{
    const void *found =
        bsearch(&name, sorted.at, (size_t)sorted.n, sizeof(void *), match);
    return found != NULL ? decl_at(found) : NULL;
}

const struct pb_field *pb_field_by_number(const struct pb_message *message,
                                          int32_t number)
{
    return (const struct pb_field *)find_number(message->by_number, number);
}

const struct pb_field *pb_field_by_name(const struct pb_message *message,
                                        struct wire_str name)
{
    return find_name(message->by_name, name, match_name);
}

const struct pb_field *pb_field_by_json_name(const struct pb_message *message,
                                             struct wire_str name)
{
    return find_name(message->by_json_name, name, match_json_name);
}

const struct pb_decl *pb_enum_by_number(const struct pb_enum *enumeration,
                                        int32_t number)
{
    return find_number(enumeration->by_number, number);
}

const struct pb_decl *pb_enum_by_name(const struct pb_enum *enumeration,
                                      struct wire_str name)
{
    return find_name(enumeration->by_name, name, match_name);
}

const struct pb_decl *pb_range_of(struct pb_decls ranges, int32_t number)
{
    int32_t i = count_below(ranges, (int64_t)number + 1) - 1;
    return i >= 0 && number <= ranges.at[i]->last ? ranges.at[i] : NULL;
}
