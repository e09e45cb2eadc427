/* The format's table, and the names of types and places in messages. */
#include <stdio.h>
#include <stdlib.h>

#include "base/utf8.h"
#include "registry/avro/avro_impl.h"

#define BRANCHES_DESCRIBED 8

const char *const avro_kind_names[AVRO_KINDS] = {
    "null",   "boolean", "int", "long",  "float",  "double", "bytes",
    "string", "array",   "map", "union", "record", "enum",   "fixed",
};

const char *avro_type_name(const struct avro_type *type)
{
    return avro_is_named(type) ? type->full_name.p
                               : avro_kind_names[type->kind];
}

enum avro_kind avro_kind_of(struct wire_str name)
{
    enum avro_kind kind = AVRO_NULL;
    while (kind < AVRO_KINDS && !wire_str_is(name, avro_kind_names[kind])) {
        kind++;
    }
    return kind;
}

const char *avro_logical_type(const struct avro_type *type)
{
    const struct json_node *name = json_tree_get(type->json, "logicalType");
    bool valid = json_tree_type(name) == JSON_IN_STRING &&
                 name->text.n <= LIMIT_AVRO_NAME_BYTES;
    return valid ? name->text.p : NULL;
}

bool avro_quoted_number(const struct avro_type *type,
                        const struct json_node *value, double *out)
{
    if ((type->kind != AVRO_FLOAT && type->kind != AVRO_DOUBLE) ||
        value->type != JSON_IN_STRING) {
        return false;
    }
    struct wire_str text = value->text;
    char *end;
    *out = strtod(text.p, &end);
    return choice_index(text, "NaN|Infinity|-Infinity") >= 0 ||
           (text.n > 0 && end == text.p + text.n &&
            strspn(text.p, "0123456789+-.eE") == (size_t)text.n);
}

struct avro_path avro_root_path(const struct avro_type *root)
{
    return (struct avro_path){.name = avro_is_named(root)
                                          ? root->name.simple
                                          : wire_str_of(avro_type_name(root))};
}

/* Puts as much of the end of `text` as fits before `*start`. */
static void prepend(char *out, size_t *start, struct wire_str text)
{
    size_t n = (size_t)text.n < *start ? (size_t)text.n : *start;
    *start -= n;
    memcpy(out + *start, text.p + text.n - n, n);
}

void avro_path_print(const struct avro_path *path, char out[AVRO_PATH_SIZE])
{
    static const char ellipsis[] = "...";
    char tail[AVRO_PATH_SIZE - sizeof ellipsis];
    size_t start = sizeof tail;
    for (; path != NULL && start > 0; path = path->parent) {
        char index[16] = "[]";
        if (path->name.n >= 0) {
            prepend(tail, &start, path->name);
            prepend(tail, &start, wire_str_of(path->parent != NULL ? "." : ""));
            continue;
        }
        if (path->index >= 0) {
            snprintf(index, sizeof index, "[%d]", path->index);
        }
        prepend(tail, &start, wire_str_of(index));
    }
    bool shortened = start == 0;
    while (start < sizeof tail &&
           utf8_char_size(tail + start, sizeof tail - start) == 0) {
        start++;
    }
    snprintf(out, AVRO_PATH_SIZE, "%s%.*s", shortened ? ellipsis : "",
             (int)(sizeof tail - start), tail + start);
}

const char *avro_describe(const struct avro_type *type, struct arena *arena)
{
    if (avro_is_named(type)) {
        return arena_printf(arena, "%s %s", avro_kind_names[type->kind],
                            type->full_name.p);
    }
    if (type->kind != AVRO_UNION) {
        return avro_type_name(type);
    }
    const char *list = "";
    for (int32_t i = 0; i < type->n && i <= BRANCHES_DESCRIBED; i++) {
        list = arena_printf(
            arena, "%s%s%s", list, i > 0 ? ", " : "",
            i < BRANCHES_DESCRIBED ? avro_type_name(type->branches[i]) : "...");
    }
    return arena_printf(arena, "[%s]", list);
}

static const char *record_name(const struct parsed_schema *schema,
                               struct wire_bytes payload, struct arena *arena)
{
    (void)payload;
    const struct avro_type *root = avro_schema_of(schema)->root;
    return avro_is_named(root) ? arena_strdup(arena, root->full_name.p) : NULL;
}

static struct wire_str find_field(const struct parsed_schema *schema,
                                  const struct name_table *names)
{
    const struct avro_type *root = avro_schema_of(schema)->root;
    for (int32_t i = 0; root->kind == AVRO_RECORD && i < root->n; i++) {
        if (name_table_get(names, root->fields[i].name) != NULL) {
            return root->fields[i].name;
        }
    }
    return WIRE_NULL_STR;
}

const struct schema_format avro_format = {
    .name = "AVRO",
    .parse = avro_parse,
    .print = avro_print,
    .check = avro_check,
    .decode = avro_decode,
    .encode = avro_encode,
    .record_name = record_name,
    .find_field = find_field,
};
