/* The checks of a schema that need its names resolved: nesting, the branches of
 * unions, and defaults. */
#include "base/assert.h"
#include "registry/avro/avro_impl.h"

struct walk {
    struct avro_schema *schema;
    bool strict, checks_defaults;
    struct arena *arena;
    struct arena scratch;
    /* Maps a type's name to a bool: whether the walk is inside it. Like the
     * printer, the walk enters only the first type of each name. */
    struct name_table named;
    int32_t steps;
    const char *error;
};

/* ---- defaults ------------------------------------------------------------ */
static bool is_valid_default(struct walk *w, const struct avro_type *type,
                             const struct json_node *value, int depth);

static bool is_valid_record(struct walk *w, const struct avro_type *type,
                            const struct json_node *value, int depth)
{
    for (int32_t i = 0; i < type->n; i++) {
        const struct avro_field *field = &type->fields[i];
        const struct json_node *member = json_tree_find(value, field->name);
        if (!is_valid_default(w, field->type,
                              member != NULL ? member : field->default_value,
                              depth + 1)) {
            return false;
        }
    }
    return true;
}

static bool are_valid_items(struct walk *w, const struct avro_type *type,
                            const struct json_node *value, int depth)
{
    for (int32_t i = 0; i < value->n; i++) {
        if (!is_valid_default(w, type->item, &value->items[i], depth + 1)) {
            return false;
        }
    }
    return true;
}

/* Like Java, this accepts any string for an enum or a fixed, and a value of any
 * branch for a union. */
static bool is_valid_default(struct walk *w, const struct avro_type *type,
                             const struct json_node *value, int depth)
{
    int64_t number;
    if (value == NULL || depth > LIMIT_SCHEMA_DEPTH ||
        w->steps >= LIMIT_SCHEMA_CHECK_STEPS) {
        return false;
    }
    w->steps++;
    switch (type->kind) {
        case AVRO_NULL:
            return value->type == JSON_IN_NULL;
        case AVRO_BOOLEAN:
            return value->type == JSON_IN_BOOL;
        case AVRO_INT:
            return json_tree_int(value, INT32_MIN, INT32_MAX, &number);
        case AVRO_LONG:
            return json_tree_int(value, INT64_MIN, INT64_MAX, &number);
        case AVRO_FLOAT:
        case AVRO_DOUBLE:
            return value->type == JSON_IN_NUMBER;
        case AVRO_BYTES:
        case AVRO_STRING:
        case AVRO_ENUM:
        case AVRO_FIXED:
            return value->type == JSON_IN_STRING;
        case AVRO_ARRAY:
            return value->type == JSON_IN_ARRAY &&
                   are_valid_items(w, type, value, depth);
        case AVRO_MAP:
            return value->type == JSON_IN_OBJECT &&
                   are_valid_items(w, type, value, depth);
        case AVRO_RECORD:
            return value->type == JSON_IN_OBJECT &&
                   is_valid_record(w, type, value, depth);
        case AVRO_UNION:
        case AVRO_KINDS:
            break;
    }
    for (int32_t i = 0; i < type->n && w->steps < LIMIT_SCHEMA_CHECK_STEPS;
         i++) {
        if (is_valid_default(w, type->branches[i], value, depth)) {
            return true;
        }
    }
    return false;
}

static bool check_default(struct walk *w, const struct avro_type *record,
                          const struct avro_field *field)
{
    const struct json_node *value = field->default_value;
    double number;
    if (value == NULL || avro_quoted_number(field->type, value, &number) ||
        is_valid_default(w, field->type, value, 0)) {
        return true;
    }
    const char *why = w->steps >= LIMIT_SCHEMA_CHECK_STEPS
                          ? "too complex to check"
                          : arena_printf(w->arena, "not a valid %s",
                                         avro_describe(field->type, w->arena));
    w->error =
        arena_printf(w->arena, "Line %d: the default of the field %s.%s is %s.",
                     value->line, record->full_name.p, field->name.p, why);
    return false;
}

/* ---- the walk ------------------------------------------------------------ */
/* `strict` is false inside the types of a reference, which are stored. */
static bool visit(struct walk *w, const struct avro_type *type, int depth,
                  bool strict);

static bool visit_record(struct walk *w, const struct avro_type *type,
                         int depth, bool *inside)
{
    bool strict = w->strict && type->owner == w->schema;
    *inside = true;
    for (int32_t i = 0; i < type->n; i++) {
        const struct avro_field *field = &type->fields[i];
        w->schema->has_field_aliases |= field->n_aliases > 0;
        if (!visit(w, field->type, depth + 1, strict) ||
            (strict && w->checks_defaults && !check_default(w, type, field))) {
            return false;
        }
    }
    *inside = false;
    return true;
}

static bool visit_union(struct walk *w, const struct avro_type *type, int depth,
                        bool strict)
{
    struct name_table seen = {0};
    for (int32_t i = 0; i < type->n; i++) {
        ASSERT(type->branches[i]->kind != AVRO_UNION);
        const char *name = avro_type_name(type->branches[i]);
        if (strict &&
            name_table_add(&seen, wire_str_of(name), w, &w->scratch) != NULL) {
            w->error = arena_printf(
                w->arena, "Line %d: the union has two branches of type %s.",
                type->json->items[i].line, name);
            return false;
        }
        if (!visit(w, type->branches[i], depth, strict)) {
            return false;
        }
    }
    return true;
}

static bool visit(struct walk *w, const struct avro_type *type, int depth,
                  bool strict)
{
    ASSERT(type != NULL && depth <= LIMIT_SCHEMA_DEPTH);
    if (type->kind == AVRO_UNION) {
        return visit_union(w, type, depth, strict);
    }
    bool *inside = NULL;
    if (avro_is_named(type)) {
        const bool *known = name_table_get(&w->named, type->full_name);
        if (known != NULL) {
            w->schema->recursive |= *known;
            return true;
        }
        inside = arena_zalloc(&w->scratch, sizeof *inside);
        (void)name_table_add(&w->named, type->full_name, inside, &w->scratch);
    }
    if (type->kind != AVRO_RECORD && type->kind != AVRO_ARRAY &&
        type->kind != AVRO_MAP) {
        return true;
    }
    if (depth == LIMIT_SCHEMA_DEPTH) {
        w->error = arena_printf(
            w->arena, "The types are nested more than %d levels deep.",
            LIMIT_SCHEMA_DEPTH);
        return false;
    }
    return inside != NULL ? visit_record(w, type, depth, inside)
                          : visit(w, type->item, depth + 1, strict);
}

/* The printed text is what gets stored and parsed again. It can be longer and
 * deeper than the original, because it defines each type at its first use. */
static const char *check_printed(const struct avro_schema *schema,
                                 struct arena *arena)
{
    struct buffer text = {0};
    struct json_in value;
    avro_print(&schema->base, SCHEMA_STYLE_STORED, &text);
    bool fits =
        text.size <= LIMIT_SCHEMA_BYTES &&
        json_in_parse_with(text.data, text.size, LIMIT_SCHEMA_JSON_DEPTH, false,
                           &value, NULL);
    buffer_free(&text);
    return fits ? NULL
                : arena_printf(arena,
                               "The stored form of the schema exceeds %d bytes "
                               "or %d levels of JSON.",
                               LIMIT_SCHEMA_BYTES, LIMIT_SCHEMA_JSON_DEPTH);
}

const char *avro_validate(struct avro_schema *schema,
                          const struct schema_source *source,
                          struct arena *arena)
{
    bool strict = source->strict;
    struct walk w = {.schema = schema,
                     .strict = strict,
                     .checks_defaults = !source->lax,
                     .arena = arena};
    if (visit(&w, schema->root, 0, strict) && strict) {
        w.error = check_printed(schema, arena);
    }
    arena_free(&w.scratch);
    return w.error;
}
