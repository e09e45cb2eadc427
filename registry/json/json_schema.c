/* Prints JSON schemas, and converts records, whose payload is JSON already. */
#include "registry/json/json_schema.h"

#include "registry/json/compare.h"
#include "registry/json/validate.h"

/* Validating a record may take this many more steps for each of its bytes. */
#define STEPS_PER_BYTE 16

static const struct json_schema *schema_of(const struct parsed_schema *schema)
{
    return (const struct json_schema *)schema;
}

static const struct parsed_schema *parse(const struct schema_source *source,
                                         struct arena *arena,
                                         const char **error)
{
    struct json_schema *schema = json_schema_parse(source, arena, error);
    if (schema == NULL) {
        return NULL;
    }
    schema->base.format = &json_schema_format;
    return &schema->base;
}

static void print(const struct parsed_schema *schema, enum schema_style style,
                  struct buffer *out)
{
    const struct json_node *root = schema_of(schema)->root->source;
    if (style == SCHEMA_STYLE_IDENTITY) {
        json_value_canonical(root, out);
    } else {
        json_tree_print(root, style == SCHEMA_STYLE_NORMALIZED, out);
    }
}

static void check(const struct parsed_schema *reader,
                  const struct parsed_schema *writer,
                  struct schema_findings *findings)
{
    json_schema_compare(schema_of(reader), schema_of(writer), findings);
}

/* A record is shown even if it violates its schema, as most serializers do not
 * validate what they write. */
static bool decode(const struct parsed_schema *schema,
                   struct wire_bytes payload, size_t max_size,
                   struct buffer *out, struct arena *arena, const char **error)
{
    (void)schema;
    size_t size = payload.n > 0 ? (size_t)payload.n : 0;
    struct json_in value;
    struct json_in_error why;
    if (!json_in_parse(size > 0 ? (const char *)payload.p : "", size, &value,
                       &why)) {
        *error = arena_printf(arena, "The payload is not JSON: %s at byte %zu.",
                              why.why, why.at);
        return false;
    }
    value = json_in_compact(value, arena);
    if (value.n > max_size) {
        *error = arena_printf(
            arena, "The record is larger than %zu bytes as JSON.", max_size);
        return false;
    }
    buffer_append(out, value.p, value.n);
    return true;
}

/* Rejects a value only if it certainly violates the schema. */
static bool encode(const struct parsed_schema *schema, const char *message,
                   struct json_in value, struct buffer *out,
                   struct arena *arena, const char **error)
{
    (void)message;
    const struct json_node *tree = json_tree_of(value, arena);
    struct json_budget budget = {.steps = LIMIT_SCHEMA_CHECK_STEPS +
                                          STEPS_PER_BYTE * (int64_t)value.n};
    const char *violation =
        json_violation(schema_of(schema)->root, tree, &budget, arena);
    if (violation != NULL) {
        *error = violation;
        return false;
    }
    json_tree_print(tree, false, out);
    return true;
}

static const char *record_name(const struct parsed_schema *schema,
                               struct wire_bytes payload, struct arena *arena)
{
    (void)payload, (void)arena;
    const struct json_node *title =
        json_tree_get(schema_of(schema)->root->source, "title");
    return json_tree_type(title) == JSON_IN_STRING ? title->text.p : NULL;
}

static struct wire_str find_field(const struct parsed_schema *schema,
                                  const struct name_table *names)
{
    const struct json_node *properties =
        json_tree_get(schema_of(schema)->root->source, "properties");
    bool is_object = json_tree_type(properties) == JSON_IN_OBJECT;
    for (int32_t i = 0; is_object && i < properties->n; i++) {
        if (name_table_get(names, properties->items[i].name) != NULL) {
            return properties->items[i].name;
        }
    }
    return WIRE_NULL_STR;
}

const struct schema_format json_schema_format = {.name = "JSON",
                                                 .parse = parse,
                                                 .print = print,
                                                 .check = check,
                                                 .decode = decode,
                                                 .encode = encode,
                                                 .record_name = record_name,
                                                 .find_field = find_field};
