#include "registry/store/annotations.h"

#include <stdlib.h>

#include "base/json/out.h"
#include "registry/format/json_tree.h"
#include "registry/format/name_table.h"
#include "registry/store/limits.h"

/* ---- checking ------------------------------------------------------------ */
static bool has_only(struct json_in object, const char *names)
{
    struct json_in name, value = {0};
    while (json_in_next(object, &name, &value)) {
        if (json_in_is_set(value) && json_in_choice(name, names) < 0) {
            return false;
        }
    }
    return true;
}

/* Whether `parent` is unset, or a `type` whose items are all an `item_type`. */
static bool holds(struct json_in parent, enum json_in_type type,
                  enum json_in_type item_type)
{
    for (struct json_in item = {0}; json_in_next(parent, NULL, &item);) {
        if (json_in_type(item) != item_type) {
            return false;
        }
    }
    return !json_in_is_set(parent) || json_in_type(parent) == type;
}

static bool metadata_is_valid(struct json_in metadata)
{
    struct json_in tags = json_in_get(metadata, "tags");
    for (struct json_in list = {0}; json_in_next(tags, NULL, &list);) {
        if (!holds(list, JSON_IN_ARRAY, JSON_IN_STRING)) {
            return false;
        }
    }
    return has_only(metadata, "tags|properties|sensitive") &&
           holds(tags, JSON_IN_OBJECT, JSON_IN_ARRAY) &&
           holds(json_in_get(metadata, "properties"), JSON_IN_OBJECT,
                 JSON_IN_STRING) &&
           holds(json_in_get(metadata, "sensitive"), JSON_IN_ARRAY,
                 JSON_IN_STRING);
}

static const char *const rule_lists[] = {"migrationRules", "domainRules",
                                         "encodingRules", NULL};

const char *annotations_check(const struct registry_schema *schema)
{
    if (schema->metadata.n > LIMIT_REGISTRY_ANNOTATIONS ||
        schema->rule_set.n > LIMIT_REGISTRY_ANNOTATIONS) {
        return "`metadata` and `ruleSet` may each have at most 64 KiB";
    }
    if (!metadata_is_valid(schema->metadata)) {
        return "`metadata` may have only `tags`, `properties` and `sensitive`, "
               "whose values are strings";
    }
    struct json_in place = json_in_get(schema->rule_set, "enableAt");
    bool valid =
        has_only(schema->rule_set,
                 "migrationRules|domainRules|encodingRules|enableAt") &&
        (!json_in_is_set(place) || json_in_type(place) == JSON_IN_STRING);
    for (const char *const *list = rule_lists; *list != NULL; list++) {
        valid &= holds(json_in_get(schema->rule_set, *list), JSON_IN_ARRAY,
                       JSON_IN_OBJECT);
    }
    return valid
               ? NULL
               : "`ruleSet` may have only the lists `migrationRules`, "
                 "`domainRules` and `encodingRules`, and the string `enableAt`";
}

/* ---- identity ------------------------------------------------------------ */
/* The strings of the annotations in Confluent's order. A GUID's input has no
 * separators, so it cannot tell all annotations apart. */
struct listing {
    struct buffer *out;
    struct arena *arena;
    bool separated;
};

static void list_text(struct listing *l, struct wire_str text)
{
    if (l->separated) {
        buffer_append(l->out, &text.n, sizeof text.n);
    }
    buffer_append(l->out, text.p, (size_t)text.n);
}

static int compare_texts(const void *a, const void *b)
{
    return json_name_compare(*(const struct wire_str *)a,
                             *(const struct wire_str *)b);
}

static void list_set(struct listing *l, const struct json_node *array)
{
    size_t n = (size_t)array->n;
    struct wire_str *texts = arena_array(l->arena, n, sizeof *texts);
    for (size_t i = 0; i < n; i++) {
        texts[i] = array->items[i].text;
    }
    qsort(texts, n, sizeof *texts, compare_texts);
    for (size_t i = 0; i < n; i++) {
        if (i == 0 || !wire_str_equal(texts[i], texts[i - 1])) {
            list_text(l, texts[i]);
        }
    }
}

static void list_value(struct listing *l, const struct json_node *node)
{
    enum json_in_type type = json_tree_type(node);
    if (type == JSON_IN_STRING) {
        list_text(l, node->text);
    } else if (type == JSON_IN_BOOL && wire_str_is(node->text, "true")) {
        list_text(l, WIRE_STR("\1"));
    } else if (type == JSON_IN_ARRAY) {
        list_set(l, node);
    } else if (type == JSON_IN_OBJECT) {
        for (int32_t i = 0; i < node->n; i++) {
            list_text(l, node->sorted[i]->name);
            list_value(l, node->sorted[i]);
        }
    }
    list_text(l, WIRE_STR(""));
}

static void list_members(struct listing *l, const struct json_node *object,
                         const char *const *names)
{
    for (; *names != NULL; names++) {
        list_value(l, json_tree_get(object, *names));
    }
}

static void list_rules(struct listing *l, const struct json_node *rule_set)
{
    static const char *const fields[] = {
        "name",   "doc",  "kind",      "mode",      "type",     "tags",
        "params", "expr", "onSuccess", "onFailure", "disabled", NULL};
    for (const char *const *list = rule_lists; *list != NULL; list++) {
        const struct json_node *rules = json_tree_get(rule_set, *list);
        for (int32_t i = 0; rules != NULL && i < rules->n; i++) {
            list_members(l, &rules->items[i], fields);
        }
        list_text(l, WIRE_STR(""));
    }
    list_value(l, json_tree_get(rule_set, "enableAt"));
}

static void list_all(struct listing l, const struct registry_schema *schema)
{
    static const char *const fields[] = {"tags", "properties", "sensitive",
                                         NULL};
    if (schema->metadata.p != NULL) {
        list_text(&l, WIRE_STR("\1"));
        list_members(&l, json_tree_of(schema->metadata, l.arena), fields);
    }
    list_text(&l, WIRE_STR(""));
    if (schema->rule_set.p != NULL) {
        list_text(&l, WIRE_STR("\1"));
        list_rules(&l, json_tree_of(schema->rule_set, l.arena));
    }
}

void annotations_hash_input(const struct registry_schema *schema,
                            struct arena *arena, struct buffer *out)
{
    list_all((struct listing){out, arena, false}, schema);
}

bool annotations_equal(const struct registry_schema *a,
                       const struct registry_schema *b, struct arena *arena)
{
    struct buffer x = {0}, y = {0};
    list_all((struct listing){&x, arena, true}, a);
    list_all((struct listing){&y, arena, true}, b);
    bool equal = x.size == y.size && memcmp(x.data, y.data, x.size) == 0;
    buffer_free(&x);
    buffer_free(&y);
    return equal;
}

/* ---- merging ------------------------------------------------------------- */
/* What identifies an item: a member's name, a rule's name, or a string. */
static struct wire_str key_of(struct json_in name, struct json_in item,
                              struct arena *arena)
{
    struct wire_str key = WIRE_STR("");
    (void)json_in_string(name.p != NULL ? name
                         : json_in_type(item) == JSON_IN_OBJECT
                             ? json_in_get(item, "name")
                             : item,
                         arena, &key);
    return key;
}

static void copy_items(struct json_out *out, struct json_in parent,
                       const struct name_table *except, struct arena *arena)
{
    struct json_in name = {0}, item = {0};
    bool is_object = json_in_type(parent) == JSON_IN_OBJECT;
    while (json_in_next(parent, is_object ? &name : NULL, &item)) {
        struct wire_str key = key_of(name, item, arena);
        if (name_table_get(except, key) != NULL) {
            continue;
        }
        if (is_object) {
            json_out_name(out, key);
        }
        json_out_value(out, NULL, item);
    }
}

/* Writes the items of `under` that `over` lacks, and then those of `over`. */
static void merge_member(struct json_out *out, const char *member,
                         struct json_in under, struct json_in over,
                         struct arena *arena)
{
    enum json_in_type type = json_in_type(over);
    if (type != json_in_type(under) ||
        (type != JSON_IN_OBJECT && type != JSON_IN_ARRAY)) {
        struct json_in only = json_in_is_set(over) ? over : under;
        if (json_in_is_set(only)) {
            json_out_value(out, member, only);
        }
        return;
    }
    struct name_table replaced = {0};
    struct json_in name = {0}, item = {0};
    while (json_in_next(over, type == JSON_IN_OBJECT ? &name : NULL, &item)) {
        (void)name_table_add(&replaced, key_of(name, item, arena), out, arena);
    }
    (type == JSON_IN_OBJECT ? json_out_object : json_out_array)(out, member);
    copy_items(out, under, &replaced, arena);
    copy_items(out, over, &(struct name_table){0}, arena);
    json_out_end(out);
}

struct json_in annotations_merge(struct json_in under, struct json_in over,
                                 struct arena *arena)
{
    static const char *const members[] = {
        "tags",        "properties",    "sensitive", "migrationRules",
        "domainRules", "encodingRules", "enableAt"};
    if (json_in_type(under) != JSON_IN_OBJECT) {
        return json_in_type(over) == JSON_IN_OBJECT ? over
                                                    : (struct json_in){0};
    }
    if (json_in_type(over) != JSON_IN_OBJECT) {
        return under;
    }
    struct json_out out = {0};
    json_out_object(&out, NULL);
    for (size_t i = 0; i < sizeof members / sizeof *members; i++) {
        merge_member(&out, members[i], json_in_get(under, members[i]),
                     json_in_get(over, members[i]), arena);
    }
    json_out_end(&out);
    struct json_in merged = {arena_copy(arena, out.text.data, out.text.size),
                             out.text.size};
    json_out_reset(&out);
    return merged;
}

/* ---- properties ---------------------------------------------------------- */
struct wire_str metadata_property(struct json_in metadata, struct wire_str name,
                                  struct arena *arena)
{
    struct json_in properties = json_in_get(metadata, "properties");
    struct json_in key, value = {0};
    struct wire_str text, found = WIRE_NULL_STR;
    while (json_in_next(properties, &key, &value)) {
        if (json_in_string(key, arena, &text) && wire_str_equal(text, name)) {
            (void)json_in_string(value, arena, &found);
        }
    }
    return found;
}

static struct json_in version_property(struct json_in metadata)
{
    return json_in_get(json_in_get(metadata, "properties"), METADATA_VERSION);
}

bool metadata_has_version(struct json_in metadata)
{
    return version_property(metadata).p != NULL;
}

int32_t metadata_version(struct json_in metadata)
{
    int64_t version = 0;
    return json_in_int(version_property(metadata), 1, INT32_MAX, &version)
               ? (int32_t)version
               : 0;
}

struct json_in metadata_with_version(struct json_in metadata, int32_t version,
                                     struct arena *arena)
{
    struct json_in old = version_property(metadata);
    if (old.p == NULL) {
        return metadata;
    }
    const char *rest = old.p + old.n;
    const char *text = arena_printf(
        arena, "%.*s\"%d\"%.*s", (int)(old.p - metadata.p), metadata.p,
        (int)version, (int)(metadata.p + metadata.n - rest), rest);
    return (struct json_in){text, strlen(text)};
}
