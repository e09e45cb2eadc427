/* Builds the model of a schema from its JSON, and resolves the names of types.
 * A name may be used before its definition.
 *
 * Strict parsing accepts what Apache Avro's Java parser accepts, except a type
 * that is defined twice. Lenient parsing accepts any schema whose data has a
 * clear layout, and ignores invalid attributes. */
#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <strings.h>

#include "base/assert.h"
#include "registry/avro/avro_impl.h"

#define ERROR_SIZE (3 * LIMIT_AVRO_NAME_BYTES)

/* A use of a name that was not yet defined. */
struct forward_use {
    const struct json_node *name;
    struct wire_str space;
    const struct avro_type **slot;
    struct forward_use *next;
};

struct parser {
    struct avro_schema *schema;
    struct arena *arena;
    struct arena scratch; /* freed when parsing ends */
    bool strict;
    bool checks_names;
    struct name_table types; /* by full name, including the references' */
    int32_t n_types;
    struct forward_use *forward_uses;
    const char *error;
};

__attribute__((format(printf, 3, 4))) static bool fail(
    struct parser *p, const struct json_node *at, const char *format, ...)
{
    char why[ERROR_SIZE];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(why, sizeof why, format, arguments);
    va_end(arguments);
    ASSERT(p->error == NULL); /* the first error ends the parsing */
    p->error = arena_printf(p->arena, "Line %d: %s.", at->line, why);
    return false;
}

static bool is_string(const struct json_node *node)
{
    return json_tree_type(node) == JSON_IN_STRING;
}

/* The attribute that `object` must have. JSON_IN_ABSENT allows any type. */
static const struct json_node *require(struct parser *p,
                                       const struct json_node *object,
                                       const char *what, const char *name,
                                       enum json_in_type type)
{
    const struct json_node *member = json_tree_get(object, name);
    if (member == NULL) {
        fail(p, object, "the %s has no \"%s\"", what, name);
    } else if (type != JSON_IN_ABSENT && member->type != type) {
        fail(p, member, "the %s's \"%s\" must be %s", what, name,
             type == JSON_IN_ARRAY ? "an array" : "a string");
        return NULL;
    }
    return member;
}

/* ---- names --------------------------------------------------------------- */
/* Java allows the letters of all scripts. This allows every other character
 * too, except the blocks of punctuation, symbols and emoji. */
static bool is_identifier(struct wire_str name)
{
    for (int32_t i = 0; i < name.n; i++) {
        uint8_t c = (uint8_t)name.p[i];
        bool valid = c < 0x80 ? isalpha(c) || c == '_' || (i > 0 && isdigit(c))
                              : c != 0xc2 && c != 0xe2 && c < 0xf0;
        if (!valid) {
            return false;
        }
    }
    return name.n > 0;
}

/* Splits a name at its last dot. Without a dot, it is in `space`. */
static struct avro_name split_name(struct wire_str name, struct wire_str space)
{
    const char *dot = memrchr(name.p, '.', (size_t)name.n);
    if (dot == NULL) {
        return (struct avro_name){space, name};
    }
    int32_t n = (int32_t)(dot - name.p);
    return (struct avro_name){{name.p, n}, {dot + 1, name.n - n - 1}};
}

static bool is_namespace(struct wire_str space)
{
    for (;;) {
        struct avro_name parts = split_name(space, WIRE_NULL_STR);
        if (!is_identifier(parts.simple) || parts.space.n < 0) {
            return is_identifier(parts.simple);
        }
        space = parts.space;
    }
}

static bool fits(struct avro_name name)
{
    return name.space.n + 1 + name.simple.n <= LIMIT_AVRO_NAME_BYTES;
}

/* The name must fit. */
static struct wire_str join_name(struct avro_name name,
                                 char out[LIMIT_AVRO_NAME_BYTES + 1])
{
    int32_t n = 0;
    ASSERT(fits(name) && name.simple.n >= 0);
    if (name.space.n > 0) {
        memcpy(out, name.space.p, (size_t)name.space.n);
        n = name.space.n;
        out[n++] = '.';
    }
    memcpy(out + n, name.simple.p, (size_t)name.simple.n);
    n += name.simple.n;
    out[n] = '\0';
    return (struct wire_str){out, n};
}

static bool check_length(struct parser *p, const struct json_node *at,
                         struct avro_name name)
{
    return fits(name) ||
           fail(p, at, "a name is longer than %d bytes", LIMIT_AVRO_NAME_BYTES);
}

static bool check_name(struct parser *p, const struct json_node *at,
                       const char *what, struct wire_str name)
{
    return check_length(p, at, (struct avro_name){.simple = name}) &&
           (!p->checks_names || is_identifier(name) ||
            fail(p, at,
                 "\"%.*s\" is not a valid %s. Use letters, digits and "
                 "underscores, and do not start with a digit",
                 name.n, name.p, what));
}

/* `owner` is the name of the type, or NULL for the aliases of a field. */
static bool parse_aliases(struct parser *p, const struct json_node *object,
                          const struct avro_name *owner,
                          const struct avro_name **out, int32_t *n)
{
    const struct json_node *list = json_tree_get(object, "aliases");
    if (json_tree_type(list) != JSON_IN_ARRAY) {
        return list == NULL || !p->strict ||
               fail(p, list, "\"aliases\" must be an array");
    }
    struct avro_name *aliases =
        arena_array(p->arena, (size_t)list->n, sizeof *aliases);
    struct name_table seen = {0};
    *out = aliases;
    for (int32_t i = 0; i < list->n; i++) {
        const struct json_node *item = &list->items[i];
        if (!is_string(item)) {
            return !p->strict || fail(p, item, "an alias must be a string");
        }
        struct avro_name alias = {.simple = item->text};
        struct wire_str key = item->text;
        if (owner != NULL) {
            alias = split_name(item->text, owner->space);
            key =
                wire_str_equal(alias.space, owner->space) ? alias.simple : key;
        }
        if (!check_length(p, item, alias) ||
            (owner != NULL && !check_name(p, item, "alias", alias.simple))) {
            return false;
        }
        if (name_table_add(&seen, key, aliases, &p->scratch) == NULL) {
            aliases[(*n)++] = alias;
        }
    }
    return true;
}

static bool parse_type_name(struct parser *p, struct avro_type *type,
                            struct wire_str space)
{
    char full[LIMIT_AVRO_NAME_BYTES + 1];
    const struct json_node *given = json_tree_get(type->json, "namespace");
    const struct json_node *name = require(
        p, type->json, avro_kind_names[type->kind], "name", JSON_IN_STRING);
    if (name == NULL) {
        return false;
    }
    type->name = split_name(name->text, is_string(given) ? given->text : space);
    space = type->name.space;
    if (!check_length(p, name, type->name) ||
        !check_name(p, name, "type name", type->name.simple)) {
        return false;
    }
    if (p->checks_names && space.n > 0 && !is_namespace(space)) {
        return fail(p, name,
                    "\"%.*s\" is not a valid namespace. Use names of letters, "
                    "digits and underscores, separated by dots",
                    space.n, space.p);
    }
    type->full_name = join_name(type->name, full);
    type->full_name.p =
        arena_copy(p->arena, full, (size_t)type->full_name.n + 1);
    if (avro_kind_of(type->full_name) <= AVRO_STRING) {
        return fail(p, name, "\"%s\" is the name of a primitive type", full);
    }
    return parse_aliases(p, type->json, &type->name, &type->aliases,
                         &type->n_aliases);
}

/* Looks in the enclosing namespace, and then outside all namespaces. There,
 * Java finds only a type whose definition ends before the use. */
static const struct avro_type *find_type(const struct parser *p,
                                         struct wire_str name,
                                         struct wire_str space, bool forward)
{
    char full[LIMIT_AVRO_NAME_BYTES + 1];
    struct avro_name parts = split_name(name, space);
    const struct avro_type *type =
        fits(parts) ? name_table_get(&p->types, join_name(parts, full)) : NULL;
    if (type != NULL) {
        return type;
    }
    type = name_table_get(&p->types, name);
    bool visible = type != NULL && (!p->strict || (type->complete && !forward));
    return visible ? type : NULL;
}

static void use_name(struct parser *p, const struct json_node *name,
                     struct wire_str space, const struct avro_type **slot)
{
    *slot = find_type(p, name->text, space, false);
    if (*slot == NULL) {
        struct forward_use *use = arena_alloc(&p->scratch, sizeof *use);
        *use = (struct forward_use){name, space, slot, p->forward_uses};
        p->forward_uses = use;
    }
}

static bool resolve_forward_uses(struct parser *p)
{
    const struct json_node *first_unknown = NULL;
    for (struct forward_use *u = p->forward_uses; u != NULL; u = u->next) {
        ASSERT(*u->slot == NULL);
        *u->slot = find_type(p, u->name->text, u->space, true);
        first_unknown = *u->slot == NULL ? u->name : first_unknown;
    }
    return first_unknown == NULL ||
           fail(p, first_unknown,
                "the type \"%.*s\" is not defined. Define it, or add a "
                "reference to a schema that defines it",
                LIMIT_AVRO_NAME_BYTES, first_unknown->text.p);
}

/* ---- types --------------------------------------------------------------- */
static bool parse_type(struct parser *p, const struct json_node *json,
                       struct wire_str space, const struct avro_type **slot);

static bool parse_order(struct parser *p, struct avro_field *field)
{
    static const char *const orders[] = {"ascending", "descending", "ignore"};
    const struct json_node *order = json_tree_get(field->json, "order");
    for (size_t i = 0; is_string(order) && i < 3; i++) {
        if (strcasecmp(order->text.p, orders[i]) == 0) {
            field->order = i > 0 ? orders[i] : NULL;
            return true;
        }
    }
    return order == NULL || !p->strict ||
           fail(p, order, "\"order\" must be ascending, descending or ignore");
}

static bool parse_field(struct parser *p, struct avro_type *record,
                        struct avro_field *field)
{
    const struct json_node *json = field->json;
    const struct json_node *name =
        require(p, json, "field", "name", JSON_IN_STRING);
    if (name == NULL || !check_name(p, name, "field name", name->text)) {
        return false;
    }
    field->name = name->text;
    field->default_value = json_tree_get(json, "default");
    if (name_table_add(&record->members, field->name, field, p->arena) !=
            NULL &&
        p->strict) {
        return fail(p, name, "the record %s has two fields called %s",
                    record->full_name.p, field->name.p);
    }
    const struct json_node *type =
        require(p, json, "field", "type", JSON_IN_ABSENT);
    return type != NULL &&
           parse_type(p, type, record->name.space, &field->type) &&
           parse_order(p, field) &&
           parse_aliases(p, json, NULL, &field->aliases, &field->n_aliases);
}

static bool parse_record(struct parser *p, struct avro_type *type)
{
    const struct json_node *list =
        require(p, type->json, "record", "fields", JSON_IN_ARRAY);
    if (list == NULL) {
        return false;
    }
    type->n = list->n;
    type->fields = arena_array(p->arena, (size_t)list->n, sizeof *type->fields);
    for (int32_t i = 0; i < list->n; i++) {
        type->fields[i].json = &list->items[i];
        if (!parse_field(p, type, &type->fields[i])) {
            return false;
        }
    }
    return true;
}

static bool parse_symbol(struct parser *p, struct avro_type *type,
                         const struct json_node *json)
{
    if (!is_string(json)) {
        return fail(p, json, "a symbol must be a string");
    }
    ASSERT(type->kind == AVRO_ENUM);
    struct wire_str *symbol = &type->symbols[type->n++];
    *symbol = json->text;
    return check_name(p, json, "symbol", *symbol) &&
           (name_table_add(&type->members, *symbol, symbol, p->arena) == NULL ||
            !p->strict ||
            fail(p, json, "the enum %s has the symbol %s twice",
                 type->full_name.p, symbol->p));
}

static bool parse_enum(struct parser *p, struct avro_type *type)
{
    const struct json_node *fallback = json_tree_get(type->json, "default");
    const struct json_node *list =
        require(p, type->json, "enum", "symbols", JSON_IN_ARRAY);
    if (list == NULL) {
        return false;
    }
    type->symbols =
        arena_array(p->arena, (size_t)list->n, sizeof *type->symbols);
    for (int32_t i = 0; i < list->n; i++) {
        if (!parse_symbol(p, type, &list->items[i])) {
            return false;
        }
    }
    if (!is_string(fallback)) {
        return true;
    }
    type->default_symbol = name_table_get(&type->members, fallback->text);
    return type->default_symbol != NULL || !p->strict ||
           fail(p, fallback,
                "the default of the enum %s is not one of its symbols",
                type->full_name.p);
}

static bool parse_fixed(struct parser *p, struct avro_type *type)
{
    int64_t size;
    if (!json_tree_int(json_tree_get(type->json, "size"), 0, INT32_MAX - 8,
                       &size)) {
        return fail(p, type->json,
                    "the fixed %s needs a \"size\", as a number of bytes",
                    type->full_name.p);
    }
    type->n = (int32_t)size;
    return true;
}

/* The first definition of a name holds. check_redefinitions compares the
 * others with it. */
static bool parse_named(struct parser *p, struct avro_type *type,
                        struct wire_str space, const struct avro_type **slot)
{
    ASSERT(avro_is_named(type) && type->owner == NULL);
    if (!parse_type_name(p, type, space)) {
        return false;
    }
    const struct avro_type *first =
        name_table_add(&p->types, type->full_name, type, &p->scratch);
    *slot = first != NULL ? first : type;
    if (p->strict && first != NULL && first->owner == p->schema) {
        return fail(p, type->json,
                    "the type %s is already defined in line %d. Refer to it by "
                    "its name",
                    type->full_name.p, first->json->line);
    }
    type->owner = p->schema;
    type->next = p->schema->named;
    p->schema->named = type;
    type->complete = type->kind == AVRO_RECORD ? parse_record(p, type)
                     : type->kind == AVRO_ENUM ? parse_enum(p, type)
                                               : parse_fixed(p, type);
    return type->complete;
}

static bool parse_union(struct parser *p, struct avro_type *type,
                        struct wire_str space)
{
    ASSERT(type->kind == AVRO_UNION && type->json->type == JSON_IN_ARRAY);
    type->n = type->json->n;
    type->branches = (const struct avro_type **)arena_array(
        p->arena, (size_t)type->n, sizeof *type->branches);
    for (int32_t i = 0; i < type->n; i++) {
        const struct json_node *branch = &type->json->items[i];
        if (!parse_type(p, branch, space, &type->branches[i])) {
            return false;
        }
        if (type->branches[i] != NULL &&
            type->branches[i]->kind == AVRO_UNION) {
            return fail(p, branch, "a union cannot contain a union");
        }
    }
    return true;
}

static struct avro_type *new_type(struct parser *p, enum avro_kind kind,
                                  const struct json_node *json)
{
    struct avro_type *type = arena_zalloc(p->arena, sizeof *type);
    type->kind = kind;
    type->json = json;
    return type;
}

static bool parse_object(struct parser *p, const struct json_node *json,
                         struct wire_str space, const struct avro_type **slot)
{
    const struct json_node *name =
        require(p, json, "schema", "type", JSON_IN_ABSENT);
    if (name == NULL) {
        return false;
    }
    enum avro_kind kind = json_tree_is(name, "error") ? AVRO_RECORD
                          : is_string(name)           ? avro_kind_of(name->text)
                                                      : AVRO_KINDS;
    if (kind == AVRO_KINDS || kind == AVRO_UNION) {
        /* Confluent's registry allows a type's name in place of the kind, and
         * some libraries allow any schema. */
        return p->strict && (kind == AVRO_UNION || !is_string(name))
                   ? fail(p, name,
                          "\"type\" must be a primitive type, record, enum, "
                          "array, map, fixed or the name of a type. Write a "
                          "union without the enclosing object")
                   : parse_type(p, name, space, slot);
    }
    struct avro_type *type = new_type(p, kind, json);
    *slot = type;
    if (avro_is_named(type)) {
        return parse_named(p, type, space, slot);
    }
    if (avro_is_primitive(type)) {
        return true;
    }
    const struct json_node *item =
        require(p, json, avro_kind_names[kind],
                kind == AVRO_ARRAY ? "items" : "values", JSON_IN_ABSENT);
    return item != NULL && parse_type(p, item, space, &type->item);
}

/* Leaves `*slot` NULL for a name that is not yet defined. */
static bool parse_type(struct parser *p, const struct json_node *json,
                       struct wire_str space, const struct avro_type **slot)
{
    if (json->type == JSON_IN_OBJECT) {
        return parse_object(p, json, space, slot);
    }
    if (json->type == JSON_IN_ARRAY) {
        struct avro_type *type = new_type(p, AVRO_UNION, json);
        *slot = type;
        return parse_union(p, type, space);
    }
    if (json->type != JSON_IN_STRING) {
        return fail(p, json,
                    "a type must be a name in quotes, an object or an array");
    }
    enum avro_kind kind = avro_kind_of(json->text);
    if (kind <= AVRO_STRING) {
        *slot = new_type(p, kind, json);
    } else {
        use_name(p, json, space, slot);
    }
    return true;
}

/* ---- references ---------------------------------------------------------- */
static bool import_types(struct parser *p, const struct avro_schema *from)
{
    for (struct avro_type *type = from->named; type != NULL;
         type = type->next) {
        ASSERT(type->owner == from && type->complete);
        if (++p->n_types > LIMIT_AVRO_NAMED_TYPES) {
            p->error = arena_printf(p->arena,
                                    "The references define more than %d types.",
                                    LIMIT_AVRO_NAMED_TYPES);
            return false;
        }
        const struct avro_type *other =
            name_table_add(&p->types, type->full_name, type, &p->scratch);
        if (p->strict && other != NULL && !avro_same_definition(other, type)) {
            p->error = arena_printf(
                p->arena,
                "Two references define the type %s differently. Make all "
                "references use the same version of it.",
                type->full_name.p);
            return false;
        }
    }
    return true;
}

/* A schema that is referenced directly or indirectly. */
struct reference {
    const struct avro_schema *schema;
    struct reference *next;
};

/* Makes the types of all references known, visiting each schema once. */
static bool import_references(struct parser *p)
{
    struct name_table seen = {0};
    struct reference first = {p->schema, NULL}, *last = &first;
    for (const struct reference *r = &first; r != NULL; r = r->next) {
        if (!import_types(p, r->schema)) {
            return false;
        }
        for (int32_t i = 0; i < r->schema->n_imports; i++) {
            const struct avro_schema *const *import = &r->schema->imports[i];
            struct wire_str key = {(const char *)import, sizeof *import};
            if (name_table_add(&seen, key, p, &p->scratch) == NULL) {
                last = last->next = arena_zalloc(&p->scratch, sizeof *last);
                last->schema = *import;
            }
        }
    }
    return true;
}

static bool check_redefinitions(struct parser *p)
{
    for (const struct avro_type *type = p->schema->named; type != NULL;
         type = type->next) {
        const struct avro_type *first =
            name_table_get(&p->types, type->full_name);
        ASSERT(first != NULL);
        if (first != type && !avro_same_definition(first, type)) {
            return fail(p, type->json,
                        "a reference defines the type %s differently. Rename "
                        "the type, or refer to it by its name",
                        type->full_name.p);
        }
    }
    return true;
}

static struct avro_schema *new_schema(const struct schema_source *source,
                                      struct arena *arena)
{
    struct avro_schema *schema = arena_zalloc(arena, sizeof *schema);
    schema->base.format = &avro_format;
    schema->n_imports = source->n_imports;
    schema->imports = (const struct avro_schema **)arena_array(
        arena, (size_t)source->n_imports, sizeof *schema->imports);
    for (int32_t i = 0; i < source->n_imports; i++) {
        ASSERT(source->imports[i].schema->format == &avro_format);
        schema->imports[i] = avro_schema_of(source->imports[i].schema);
    }
    return schema;
}

const struct parsed_schema *avro_parse(const struct schema_source *source,
                                       struct arena *arena, const char **error)
{
    if (source->text.n > LIMIT_SCHEMA_BYTES) {
        *error = arena_printf(arena, "The schema is larger than %d bytes.",
                              LIMIT_SCHEMA_BYTES);
        return NULL;
    }
    struct parser p = {.schema = new_schema(source, arena),
                       .arena = arena,
                       .strict = source->strict,
                       .checks_names = source->strict && !source->lax};
    const struct json_node *json =
        json_tree_parse(source->text, arena, &p.error);
    if (json != NULL && import_references(&p) &&
        parse_type(&p, json, WIRE_STR(""), &p.schema->root) &&
        resolve_forward_uses(&p) && (!p.strict || check_redefinitions(&p))) {
        p.error = avro_validate(p.schema, source, arena);
    }
    arena_free(&p.scratch);
    if (p.error != NULL) {
        *error = p.error;
        return NULL;
    }
    ASSERT(p.schema->root != NULL);
    return &p.schema->base;
}
