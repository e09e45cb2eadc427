/* The rules of protoc that linking does not need. Confluent's registry does
 * not apply them, so a new schema that breaks one only gets a warning. */
#include <ctype.h>

#include "registry/protobuf/descriptor.h"
#include "registry/protobuf/schema.h"

/* Field numbers that Protobuf's implementation reserves. */
#define INTERNAL_FIRST 19000
#define INTERNAL_LAST 19999

static bool option_is_set(const struct pb_decl *decl, int32_t number)
{
    uint64_t value;
    return pb_find_option(decl, number, &value) && value != 0;
}

/* Adds `decl` under `key`, or returns the declaration that has this key. */
static const struct pb_decl *claim(struct pb_context *c,
                                   struct name_table *table, const char *key,
                                   struct pb_decl *decl)
{
    return name_table_add(table, wire_str_of(key), decl, c->scratch);
}

/* ---- reserved numbers and names ------------------------------------------ */
static const char *range_kind(const struct pb_decl *range)
{
    return range->kind == PB_EXTENSION_RANGE ? "extension" : "reserved";
}

static void check_range(struct pb_context *c, const struct pb_decl *range,
                        const struct pb_decl *previous)
{
    if (range->last < range->number ||
        (range->parent->kind == PB_MESSAGE && range->number < 1) ||
        (range->kind == PB_EXTENSION_RANGE &&
         range->last > PB_FIELD_NUMBER_MAX)) {
        pb_fail(c, range->line, "The %s range %d to %d of %s is invalid.",
                range_kind(range), range->number, range->last,
                range->full_name);
    } else if (previous != NULL && previous->last >= range->number) {
        pb_fail(c, range->line,
                "The ranges %d to %d and %d to %d of %s overlap.",
                previous->number, previous->last, range->number, range->last,
                range->full_name);
    }
}

/* `members` are the fields of a message or the values of an enum. */
static void check_reserved(struct pb_context *c, struct pb_decls members,
                           const struct pb_reserved *reserved,
                           struct pb_decls extension_ranges)
{
    struct pb_decls ranges = {0};
    struct name_table names = {0};
    for (int32_t i = 0; i < reserved->ranges.n; i++) {
        PB_ADD(c->scratch, ranges, reserved->ranges.at[i]);
    }
    for (int32_t i = 0; i < extension_ranges.n; i++) {
        PB_ADD(c->scratch, ranges, extension_ranges.at[i]);
    }
    ranges.at = pb_sorted(c->scratch, ranges.at, ranges.n, pb_by_number);
    for (int32_t i = 0; i < ranges.n; i++) {
        check_range(c, ranges.at[i], i > 0 ? ranges.at[i - 1] : NULL);
    }
    for (int32_t i = 0; i < reserved->names.n; i++) {
        struct pb_decl *name = reserved->names.at[i];
        if (claim(c, &names, name->name, name) != NULL) {
            pb_fail(c, name->line, "%s reserves the name %s twice.",
                    name->full_name, name->name);
        }
    }
    for (int32_t i = 0; i < members.n; i++) {
        const struct pb_decl *member = members.at[i];
        const struct pb_decl *range = pb_range_of(ranges, member->number);
        if (range != NULL) {
            pb_fail(c, member->line, "%s has the %s number %d.",
                    member->full_name, range_kind(range), member->number);
        } else if (name_table_get(&names, wire_str_of(member->name)) != NULL) {
            pb_fail(c, member->line, "%s has a reserved name.",
                    member->full_name);
        }
    }
}

/* ---- fields -------------------------------------------------------------- */
static bool is_options_message(const struct pb_message *message)
{
    const char *suffix = strstr(message->decl.name, "Options");
    return strcmp(message->decl.parent->full_name, "google.protobuf") == 0 &&
           suffix != NULL && strcmp(suffix, "Options") == 0;
}

/* These return what is wrong with the field, or NULL. */
static const char *proto3_fault(const struct pb_field *field)
{
    if (field->label == PB_REQUIRED) {
        return "is required, which proto3 does not allow";
    }
    if (field->type == PB_TYPE_GROUP) {
        return "is a group, which proto3 does not allow";
    }
    if (field->enumeration != NULL && pb_enum_is_closed(field->enumeration)) {
        return "has an enum of proto2, which proto3 does not allow";
    }
    return field->extendee != NULL && !is_options_message(field->extendee)
               ? "is an extension, which proto3 allows only for options"
               : NULL;
}

static const char *extension_fault(const struct pb_field *field)
{
    if (pb_range_of(field->extendee->sorted_extension_ranges,
                    field->decl.number) == NULL) {
        return "has a number outside the extension ranges of its message";
    }
    if (field->has_json_name) {
        return "is an extension, and so cannot have a JSON name";
    }
    return field->label == PB_REQUIRED
               ? "is an extension, and so cannot be required"
               : NULL;
}

static const char *map_fault(const struct pb_field *field)
{
    if (!field->is_map) {
        return "is not a valid map: the key must be an integer, a bool or a "
               "string, and no other field can use the entry type";
    }
    const struct pb_enum *values = field->message->fields.at[1]->enumeration;
    return values != NULL && values->values.n > 0 &&
                   values->values.at[0]->number != 0
               ? "is a map of an enum whose first value is not 0"
               : NULL;
}

static const char *option_fault(const struct pb_field *field)
{
    const struct pb_decl *decl = &field->decl;
    const struct pb_type_info *type = &pb_types[field->type];
    if (option_is_set(decl, PB_O_FIELD_PACKED) && !pb_is_packable(field)) {
        return "is packed, but is not a repeated number";
    }
    if ((option_is_set(decl, PB_O_FIELD_LAZY) ||
         option_is_set(decl, PB_O_FIELD_UNVERIFIED_LAZY)) &&
        field->type != PB_TYPE_MESSAGE) {
        return "is lazy, but is not a message";
    }
    return option_is_set(decl, PB_O_FIELD_JSTYPE) &&
                   (type->bits != 64 || type->class == PB_CLASS_REAL)
               ? "has a jstype, but is not a 64-bit integer"
               : NULL;
}

static void check_field(struct pb_context *c, const struct pb_field *field)
{
    const struct pb_decl *decl = &field->decl;
    const char *fault = option_fault(field);
    if (decl->number >= INTERNAL_FIRST && decl->number <= INTERNAL_LAST) {
        fault = "has a number from 19000 to 19999, which Protobuf reserves";
    }
    if (fault == NULL && decl->file->proto3) {
        fault = proto3_fault(field);
    }
    if (fault == NULL && field->extendee != NULL) {
        fault = extension_fault(field);
    }
    if (fault == NULL && field->message != NULL && field->message->map_entry) {
        fault = map_fault(field);
    }
    if (fault != NULL) {
        pb_fail(c, decl->line, "Field %s %s.", decl->full_name, fault);
    }
}

/* ---- messages ------------------------------------------------------------ */
/* In proto2, only two names that are both set explicitly conflict. */
static void check_json_names(struct pb_context *c,
                             const struct pb_message *message)
{
    struct name_table usual = {0}, actual = {0};
    bool proto3 = message->decl.file->proto3;
    for (int32_t i = 0; i < message->fields.n; i++) {
        struct pb_field *field = message->fields.at[i];
        const char *name = field->json_name;
        const struct pb_decl *old = NULL;
        if (name[0] == '[' && name[strlen(name) - 1] == ']') {
            pb_fail(c, field->decl.line,
                    "The JSON name of field %s cannot be in brackets.",
                    field->decl.full_name);
        }
        if (proto3 || field->has_json_name) {
            old = claim(c, &actual, name, &field->decl);
        }
        if (proto3 && old == NULL) {
            name = pb_json_name(c->scratch, field->decl.name);
            old = claim(c, &usual, name, &field->decl);
        }
        if (old != NULL) {
            pb_fail(c, field->decl.line,
                    "Fields %s and %s both have the JSON name %s.",
                    old->full_name, field->decl.name, name);
        }
    }
}

static void check_message(struct pb_context *c,
                          const struct pb_message *message)
{
    const struct pb_decl *decl = &message->decl;
    if (decl->file->proto3 && message->extension_ranges.n > 0) {
        pb_fail(c, decl->line,
                "Message %s has extension ranges, which proto3 does not allow.",
                decl->full_name);
    }
    if (option_is_set(decl, PB_O_MESSAGE_SET)) {
        pb_fail(c, decl->line,
                "Message %s has message_set_wire_format, which is not "
                "supported.",
                decl->full_name);
    }
    check_reserved(c, message->by_number, &message->reserved,
                   message->extension_ranges);
    if (!option_is_set(decl, PB_O_MESSAGE_LEGACY_JSON)) {
        check_json_names(c, message);
    }
}

/* ---- enums --------------------------------------------------------------- */
/* What follows the enum's name in a value's name, ignoring case and
 * underscores, or else all of it. */
static const char *without_prefix(const char *value, const char *prefix)
{
    const char *rest = value;
    for (;; rest++, prefix++) {
        rest += strspn(rest, "_");
        prefix += strspn(prefix, "_");
        if (*prefix == '\0') {
            return *rest != '\0' ? rest : value;
        }
        if (tolower((uint8_t)*rest) != tolower((uint8_t)*prefix)) {
            return value;
        }
    }
}

/* Some generators turn COLOR_DARK_RED of enum Color into DarkRed. */
static const char *generated_name(struct pb_context *c,
                                  const struct pb_decl *value)
{
    const char *name = arena_printf(
        c->scratch, "_%s", without_prefix(value->name, value->parent->name));
    return pb_json_name(c->scratch, pb_lower_case(c->scratch, name));
}

static void check_generated_names(struct pb_context *c,
                                  const struct pb_enum *enumeration)
{
    struct name_table names = {0};
    for (int32_t i = 0; i < enumeration->values.n; i++) {
        struct pb_decl *value = enumeration->values.at[i];
        const struct pb_decl *old =
            claim(c, &names, generated_name(c, value), value);
        if (old != NULL && old->number != value->number) {
            pb_fail(c, value->line,
                    "Values %s and %s of enum %s differ only in case or in the "
                    "enum's name as a prefix.",
                    old->name, value->name, enumeration->decl.full_name);
        }
    }
}

static void check_aliases(struct pb_context *c,
                          const struct pb_enum *enumeration)
{
    const struct pb_decl *decl = &enumeration->decl;
    uint64_t allowed = 0;
    bool has_option = pb_find_option(decl, PB_O_ENUM_ALLOW_ALIAS, &allowed);
    bool has_alias = false;
    for (int32_t i = 1; i < enumeration->by_number.n; i++) {
        struct pb_decl *const *at = &enumeration->by_number.at[i];
        has_alias |= at[-1]->number == at[0]->number;
        if (has_alias && allowed == 0) {
            pb_fail(c, at[0]->line,
                    "Values %s and %s of enum %s have the same number. Change "
                    "one, or add option allow_alias = true.",
                    at[-1]->name, at[0]->name, decl->full_name);
        }
    }
    if (has_option && !has_alias) {
        pb_fail(c, decl->line,
                "Enum %s has no aliases. Remove the option allow_alias.",
                decl->full_name);
    }
}

static void check_enum(struct pb_context *c, const struct pb_enum *enumeration)
{
    const struct pb_decl *decl = &enumeration->decl;
    if (enumeration->values.n == 0) {
        pb_fail(c, decl->line, "Enum %s has no values.", decl->full_name);
    } else if (decl->file->proto3 && enumeration->values.at[0]->number != 0) {
        pb_fail(c, decl->line,
                "The first value of enum %s must be 0 in proto3.",
                decl->full_name);
    }
    check_aliases(c, enumeration);
    check_reserved(c, enumeration->values, &enumeration->reserved,
                   (struct pb_decls){0});
    if (decl->file->proto3 || !option_is_set(decl, PB_O_ENUM_LEGACY_JSON)) {
        check_generated_names(c, enumeration);
    }
}

void pb_validate(struct pb_context *c, const struct pb_file *file)
{
    for (int32_t i = 0; i < file->decls.n && pb_ok(c); i++) {
        const struct pb_decl *decl = file->decls.at[i];
        if (decl->kind == PB_FIELD) {
            check_field(c, (const struct pb_field *)decl);
        } else if (decl->kind == PB_MESSAGE) {
            check_message(c, (const struct pb_message *)decl);
        } else if (decl->kind == PB_ENUM) {
            check_enum(c, (const struct pb_enum *)decl);
        }
    }
}

void pb_validate_maps(struct pb_context *c, const struct pb_file *file)
{
    for (int32_t i = 0; i < file->decls.n; i++) {
        const struct pb_decl *decl = file->decls.at[i];
        const struct pb_field *field =
            decl->kind == PB_FIELD ? (const struct pb_field *)decl : NULL;
        if (field != NULL && field->message != NULL &&
            field->message->map_entry && field->message->implied &&
            !field->is_map) {
            pb_fail(c, decl->line, "Field %s %s.", decl->full_name,
                    map_fault(field));
        }
    }
}
