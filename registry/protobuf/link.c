/* Turns a file as it is written into one that can be used: gives declarations
 * their full names, resolves types, and builds the indexes. It rejects only
 * what would break a reader, so that other registries' schemas load. */

#include "base/assert.h"
#include "registry/protobuf/schema.h"
#include "registry/protobuf/symbols.h"

struct linker {
    struct pb_context *c;
    struct pb_file *file;
    /* All own symbols, and the exports of direct and public imports. */
    struct name_table visible;
};

/* ---- symbols ------------------------------------------------------------- */
/* Declares "a", "a.b" and "a.b.c" for package a.b.c. */
static void declare_packages(struct linker *k)
{
    struct pb_decl *top = &k->file->decl;
    top->full_name = top->name;
    const char *part = top->name;
    for (int n = 1; *top->name != '\0' && pb_ok(k->c); n++) {
        struct wire_str name = {part, (int32_t)strcspn(part, ".")};
        if (n > LIMIT_PROTOBUF_PACKAGE_PARTS) {
            pb_fail(k->c, 0, "The package name has more than %d parts.",
                    LIMIT_PROTOBUF_PACKAGE_PARTS);
        }
        struct pb_decl *package = pb_declare(k->c, k->file, PB_PACKAGE, top, 0);
        package->name = pb_strdup(k->c->arena, name);
        part += name.n;
        package->full_name = pb_strdup(
            k->c->arena,
            (struct wire_str){top->name, (int32_t)(part - top->name)});
        if (*part++ == '\0') {
            return;
        }
    }
}

static bool check_name(struct linker *k, const char *name)
{
    if (pb_is_identifier(wire_str_of(name))) {
        return true;
    }
    const char *end = name;
    while (pb_is_lax_name_character((uint8_t)*end)) {
        end++;
    }
    k->c->has_lax_names = true;
    return !k->c->strict && end > name && *end == '\0';
}

static void set_full_name(struct linker *k, struct pb_decl *decl)
{
    if (decl->kind > PB_METHOD) {
        decl->full_name = decl->parent->full_name;
        return;
    }
    /* As in C++, an enum's values are siblings of the enum. */
    const struct pb_decl *scope =
        decl->kind == PB_ENUM_VALUE ? decl->parent->parent : decl->parent;
    if (decl->kind != PB_PACKAGE) {
        decl->full_name =
            arena_printf(k->c->arena, "%s%s%s", scope->full_name,
                         scope->full_name[0] != '\0' ? "." : "", decl->name);
    }
    if (strlen(decl->full_name) > LIMIT_PROTOBUF_NAME) {
        pb_fail(k->c, decl->line, "The name %.60s... is longer than %d bytes.",
                decl->full_name, LIMIT_PROTOBUF_NAME);
    } else if (!check_name(k, decl->name)) {
        pb_fail(k->c, decl->line, "\"%s\" is not a valid name.",
                decl->full_name);
    }
}

/* In Java, the values of two enums in one scope do not collide. */
static bool may_share_name(const struct pb_context *c, const struct pb_decl *a,
                           const struct pb_decl *b)
{
    if (c->strict || a->kind == PB_MESSAGE || b->kind == PB_MESSAGE) {
        return false;
    }
    return !c->is_new || a->parent != b->parent;
}

static void define(struct linker *k, struct pb_decl *decl)
{
    const struct pb_decl *old = pb_add_symbol(&k->visible, k->c->scratch, decl);
    if (old == NULL && pb_is_exported(decl)) {
        (void)pb_add_symbol(&k->file->symbols, k->c->arena, decl);
        PB_ADD(k->c->arena, k->file->exports, decl);
    } else if (old != NULL && !may_share_name(k->c, old, decl)) {
        pb_fail(k->c, decl->line, "%s is already defined.%s", decl->full_name,
                decl->kind == PB_ENUM_VALUE
                    ? " Enum values must be unique in the scope that contains "
                      "the enum."
                    : "");
    }
}

/* ---- types --------------------------------------------------------------- */
/* A type that is not defined is probably in an import without a reference. */
static void blame_import(struct linker *k, const char *type)
{
    for (int32_t i = 0; i < k->file->imports.n; i++) {
        const struct pb_import *import = k->file->imports.at[i];
        if (import->file == NULL) {
            pb_fail(k->c, import->decl.line,
                    "Import \"%s\" is unknown, and type %s is not defined. "
                    "Register that file, and add a reference with this name.",
                    import->decl.name, type);
        }
    }
}

static const struct pb_decl *find_type(struct linker *k,
                                       const struct pb_decl *from,
                                       const char *name, bool may_be_enum)
{
    const struct pb_decl *type =
        pb_resolve(&k->visible, from, name, may_be_enum);
    const struct pb_decl *indirect =
        type == NULL ? pb_resolve(&k->file->symbols, from, name, true) : NULL;
    if (indirect != NULL && k->c->strict) {
        pb_fail(k->c, from->line,
                "Type %s of %s is defined in a file that is not imported "
                "directly. Add the import.",
                name, from->full_name);
    }
    type = type != NULL ? type : indirect;
    if (type == NULL) {
        blame_import(k, name);
        pb_fail(k->c, from->line,
                "Type %s of %s is not defined. Check its name, the imports and "
                "the references.",
                name, from->full_name);
    } else if (type->kind != PB_MESSAGE &&
               (type->kind != PB_ENUM || !may_be_enum)) {
        pb_fail(k->c, from->line, "%s, which %s uses, is not a %s.", name,
                from->full_name, may_be_enum ? "type" : "message");
    }
    return pb_ok(k->c) ? type : NULL;
}

static const struct pb_message *find_message(struct linker *k,
                                             const struct pb_decl *from,
                                             const char *name)
{
    return (const struct pb_message *)find_type(k, from, name, false);
}

static void link_extension(struct linker *k, struct pb_field *field)
{
    field->extendee = find_message(k, &field->decl, field->extendee_name);
    if (field->extendee == NULL) {
        return;
    }
    const struct pb_decl *old =
        pb_add_extension(&k->file->symbols, k->c->arena, field);
    (void)pb_add_extension(&k->visible, k->c->scratch, field);
    if (old != NULL && old->file == k->file && k->c->strict) {
        pb_fail(k->c, field->decl.line,
                "Extensions %s and %s both have the number %d.", old->full_name,
                field->decl.full_name, old->number);
    }
}

static void link_field(struct linker *k, struct pb_field *field)
{
    const struct pb_decl *decl = &field->decl;
    if (decl->number < 1 || decl->number > PB_FIELD_NUMBER_MAX) {
        pb_fail(k->c, decl->line, "The number of field %s must be 1 to %d.",
                decl->full_name, PB_FIELD_NUMBER_MAX);
    }
    const char *usual = pb_json_name(k->c->arena, decl->name);
    field->json_name = field->json_name != NULL ? field->json_name : usual;
    field->has_json_name = strcmp(field->json_name, usual) != 0;
    if (field->type_name != NULL) {
        bool group = field->type == PB_TYPE_GROUP;
        const struct pb_decl *type =
            find_type(k, decl, field->type_name, !group);
        if (type != NULL && type->kind == PB_ENUM) {
            field->type = PB_TYPE_ENUM;
            field->enumeration = (const struct pb_enum *)type;
        } else {
            field->type = group ? PB_TYPE_GROUP : PB_TYPE_MESSAGE;
            field->message = (const struct pb_message *)type;
        }
    }
    ASSERT(!pb_ok(k->c) || field->type != PB_TYPE_NAMED);
    field->packed = k->file->proto3 && pb_is_packable(field);
    if (field->extendee_name != NULL) {
        link_extension(k, field);
    }
}

/* ---- indexes ------------------------------------------------------------- */
static struct pb_decls sorted(struct linker *k, const void *items, int32_t n,
                              int (*compare)(const void *, const void *))
{
    return (struct pb_decls){.at = pb_sorted(k->c->arena, items, n, compare),
                             .n = n};
}

static void mark_shared_json_names(struct linker *k,
                                   const struct pb_message *message)
{
    for (int32_t i = 1; i < message->by_json_name.n; i++) {
        struct pb_field *a = (struct pb_field *)message->by_json_name.at[i - 1];
        struct pb_field *b = (struct pb_field *)message->by_json_name.at[i];
        ASSERT(a->decl.kind == PB_FIELD && a->decl.file == k->file);
        if (strcmp(a->json_name, b->json_name) == 0) {
            a->shares_json_name = b->shares_json_name = true;
        }
    }
}

static void index_message(struct linker *k, struct pb_message *message)
{
    struct pb_fields fields = message->fields;
    struct pb_decls ranges = message->extension_ranges;
    message->by_number = sorted(k, fields.at, fields.n, pb_by_number);
    message->by_name = sorted(k, fields.at, fields.n, pb_by_name);
    message->by_json_name = sorted(k, fields.at, fields.n, pb_by_json_name);
    message->sorted_extension_ranges =
        sorted(k, ranges.at, ranges.n, pb_by_number);
    for (int32_t i = 0; i < fields.n; i++) {
        struct pb_decl *const *at = &message->by_number.at[i];
        if (i > 0 && at[-1]->number == at[0]->number) {
            pb_fail(k->c, at[0]->line,
                    "Fields %s and %s both have the number %d.",
                    at[-1]->full_name, at[0]->name, at[0]->number);
        }
        if (((const struct pb_field *)*at)->label == PB_REQUIRED) {
            PB_ADD(k->c->arena, message->required, *at);
        }
    }
    mark_shared_json_names(k, message);
    message->well_known = pb_well_known_kind(message);
}

static void index_enum(struct linker *k, struct pb_enum *enumeration)
{
    struct pb_decls values = enumeration->values;
    enumeration->by_number = sorted(k, values.at, values.n, pb_by_number);
    enumeration->by_name = sorted(k, values.at, values.n, pb_by_name);
}

/* ---- maps and groups ----------------------------------------------------- */
static bool is_entry_part(const struct pb_field *field, const char *name)
{
    return field != NULL && strcmp(field->decl.name, name) == 0 &&
           field->label <= PB_OPTIONAL && field->oneof == NULL &&
           field->type != PB_TYPE_GROUP;
}

/* Confluent's Java serializer writes a map as a repeated field and an entry
 * message with `option map_entry = true`. */
static bool is_map(struct linker *k, const struct pb_field *field)
{
    const struct pb_message *entry = field->message;
    const struct pb_field *key = pb_field_by_number(entry, 1);
    if (!entry->map_entry || field->label != PB_REPEATED ||
        field->extendee != NULL || entry->fields.n != 2 ||
        key != entry->fields.at[0] || !is_entry_part(key, "key") ||
        !is_entry_part(pb_field_by_number(entry, 2), "value")) {
        return false;
    }
    enum pb_class class = pb_class_of(key);
    return (class == PB_CLASS_SIGNED || class == PB_CLASS_UNSIGNED ||
            class == PB_CLASS_BOOL || class == PB_CLASS_STRING) &&
           strcmp(entry->decl.name,
                  pb_map_entry_name(k->c->scratch, field->decl.name)) == 0;
}

static void link_owner(struct linker *k, struct pb_field *field)
{
    if (field->message == NULL ||
        field->message->decl.parent != field->decl.parent) {
        return;
    }
    struct pb_message *type =
        (struct pb_message *)k->file->decls.at[field->message->decl.position];
    ASSERT(type == field->message);
    field->is_map = field->type == PB_TYPE_MESSAGE && is_map(k, field);
    if (type->owner == NULL &&
        (field->is_map || field->type == PB_TYPE_GROUP)) {
        type->owner = field;
        type->implied |= !field->is_map;
    }
    for (int32_t i = 0; field->is_map && i < type->fields.n; i++) {
        type->fields.at[i]->label = k->file->proto3 ? PB_NO_LABEL : PB_OPTIONAL;
    }
}

/* ---- the passes ---------------------------------------------------------- */
static void name_pass(struct linker *k, struct pb_decl *decl)
{
    if (decl->kind != PB_FILE) {
        set_full_name(k, decl);
    }
    if (decl->kind != PB_FILE && decl->kind <= PB_METHOD && pb_ok(k->c)) {
        define(k, decl);
    }
}

static void type_pass(struct linker *k, struct pb_decl *decl)
{
    if (decl->kind == PB_FIELD) {
        link_field(k, (struct pb_field *)decl);
    }
    for (int i = 0; decl->kind == PB_METHOD && i < 2; i++) {
        struct pb_method_type *type = &((struct pb_method *)decl)->types[i];
        type->message = find_message(k, decl, type->name);
    }
}

static void index_pass(struct linker *k, struct pb_decl *decl)
{
    if (decl->kind == PB_MESSAGE) {
        index_message(k, (struct pb_message *)decl);
    } else if (decl->kind == PB_ENUM) {
        index_enum(k, (struct pb_enum *)decl);
    }
}

static void owner_pass(struct linker *k, struct pb_decl *decl)
{
    if (decl->kind == PB_FIELD) {
        link_owner(k, (struct pb_field *)decl);
    }
}

static void run(struct linker *k,
                void (*pass)(struct linker *, struct pb_decl *))
{
    for (int32_t i = 0; i < k->file->decls.n && pb_ok(k->c); i++) {
        struct pb_decl *decl = k->file->decls.at[i];
        ASSERT(decl->position == i && decl->file == k->file);
        ASSERT(decl->kind == PB_FILE || decl->parent->position < i);
        pass(k, decl);
    }
}

void pb_link(struct pb_context *c, struct pb_file *file,
             const struct schema_source *source)
{
    struct linker k = {.c = c, .file = file};
    if (strlen(file->decl.name) > LIMIT_PROTOBUF_NAME) {
        pb_fail(c, 0, "The package name is longer than %d bytes.",
                LIMIT_PROTOBUF_NAME);
    }
    declare_packages(&k);
    run(&k, name_pass);
    pb_link_imports(c, file, source, &k.visible);
    run(&k, type_pass);
    run(&k, index_pass);
    struct pb_interpreter *options = pb_read_options(c, file, &k.visible);
    run(&k, owner_pass);
    pb_store_options(options, file);
    file->base.has_lax_names = c->has_lax_names;
    for (int32_t i = 0; i < source->n_imports; i++) {
        ASSERT(source->imports[i].schema->format == file->base.format);
        file->base.has_lax_names |= source->imports[i].schema->has_lax_names;
    }
}
