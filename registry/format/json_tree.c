/* Builds, searches and prints trees of JSON. base/json/in.c validates the text
 * first, so the builder meets no errors. */
#include "registry/format/json_tree.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "registry/limits.h"

int json_name_compare(struct wire_str a, struct wire_str b)
{
    int32_t common = a.n < b.n ? a.n : b.n;
    int order = common > 0 ? memcmp(a.p, b.p, (size_t)common) : 0;
    return order != 0 ? order : (a.n > b.n) - (a.n < b.n);
}

/* The position after the string that opens at `p`, or `end`. */
static const char *after_string(const char *p, const char *end)
{
    for (p++; p < end && *p != '"'; p++) {
        p += *p == '\\' && p + 1 < end;
    }
    return p < end ? p + 1 : end;
}

/* ---- building ------------------------------------------------------------ */
struct builder {
    const char *p, *end;
    int32_t line;
    struct arena *arena;
    struct buffer pending; /* the items of all open arrays and objects */
};

static bool is_separator(char c)
{
    return c == ' ' || c == ',' || c == ':' || c == '\n' || c == '\r' ||
           c == '\t';
}

static void skip_separators(struct builder *b)
{
    for (; is_separator(*b->p); b->p++) {
        b->line += *b->p == '\n';
    }
}

static struct wire_str read_string(struct builder *b)
{
    struct wire_str text = {0};
    const char *first = b->p;
    b->p = after_string(first, b->end);
    bool valid = json_in_string((struct json_in){first, (size_t)(b->p - first)},
                                b->arena, &text);
    ASSERT(valid);
    return text;
}

static struct wire_str read_word(struct builder *b)
{
    const char *first = b->p;
    while (b->p < b->end && !is_separator(*b->p) && *b->p != ']' &&
           *b->p != '}') {
        b->p++;
    }
    size_t n = (size_t)(b->p - first);
    char *text = arena_alloc(b->arena, n + 1);
    memcpy(text, first, n);
    text[n] = '\0';
    return (struct wire_str){text, (int32_t)n};
}

static int compare_members(const void *left, const void *right)
{
    const struct json_node *a = *(const struct json_node *const *)left;
    const struct json_node *b = *(const struct json_node *const *)right;
    int order = json_name_compare(a->name, b->name);
    return order != 0 ? order : (a > b) - (a < b);
}

static void sort_by_name(struct json_node **sorted, struct json_node *members,
                         int32_t n)
{
    for (int32_t i = 0; i < n; i++) {
        sorted[i] = &members[i];
    }
    qsort((void *)sorted, (size_t)n, sizeof *sorted, compare_members);
}

/* Merges the members that have the same name, and returns how many remain. */
static int32_t merge_duplicates(struct json_node **sorted,
                                struct json_node *members, int32_t n)
{
    int32_t kept = 0;
    for (int32_t i = n - 1; i > 0; i--) {
        if (wire_str_equal(sorted[i - 1]->name, sorted[i]->name)) {
            *sorted[i - 1] = *sorted[i];
            sorted[i]->type = JSON_IN_ABSENT;
        }
    }
    for (int32_t i = 0; i < n; i++) {
        if (members[i].type != JSON_IN_ABSENT) {
            members[kept++] = members[i];
        }
    }
    return kept;
}

static void index_members(struct json_node *object, struct json_node *members,
                          struct arena *arena)
{
    int32_t written = object->n;
    struct json_node **sorted = (struct json_node **)arena_array(
        arena, (size_t)written, sizeof *sorted);
    sort_by_name(sorted, members, written);
    object->n = merge_duplicates(sorted, members, written);
    ASSERT(object->n > 0 && object->n <= written);
    if (object->n < written) {
        sort_by_name(sorted, members, object->n);
    }
    object->sorted = (const struct json_node *const *)sorted;
}

static void build(struct builder *b, struct json_node *node);

static void build_items(struct builder *b, struct json_node *parent)
{
    size_t first = b->pending.size;
    b->p++;
    for (skip_separators(b); *b->p != ']' && *b->p != '}'; skip_separators(b)) {
        struct json_node item = {0};
        if (parent->type == JSON_IN_OBJECT) {
            item.name = read_string(b);
        }
        build(b, &item);
        buffer_append(&b->pending, &item, sizeof item);
        parent->n++;
    }
    ASSERT(*b->p == (parent->type == JSON_IN_OBJECT ? '}' : ']'));
    b->p++;
    if (parent->n == 0) {
        return;
    }
    struct json_node *items =
        arena_copy(b->arena, b->pending.data + first, b->pending.size - first);
    b->pending.size = first;
    parent->items = items;
    if (parent->type == JSON_IN_OBJECT) {
        index_members(parent, items, b->arena);
    }
}

static void build(struct builder *b, struct json_node *node)
{
    skip_separators(b);
    ASSERT(b->p < b->end);
    node->line = b->line;
    node->type = json_in_type((struct json_in){b->p, 1});
    if (node->type == JSON_IN_ARRAY || node->type == JSON_IN_OBJECT) {
        build_items(b, node);
    } else {
        node->text =
            node->type == JSON_IN_STRING ? read_string(b) : read_word(b);
    }
}

const struct json_node *json_tree_of(struct json_in value, struct arena *arena)
{
    struct builder b = {value.p, value.p + value.n, 1, arena, {0}};
    struct json_node *root = arena_zalloc(arena, sizeof *root);
    build(&b, root);
    ASSERT(b.pending.size == 0 && b.p <= b.end);
    buffer_free(&b.pending);
    return root;
}

/* ---- files --------------------------------------------------------------- */
/* The position after the comment at `p`, or NULL if no whole comment starts
 * there. */
static const char *after_comment(const char *p, const char *end)
{
    if (end - p < 2 || p[0] != '/') {
        return NULL;
    }
    if (p[1] == '/') {
        while (p < end && *p != '\n' && *p != '\r') {
            p++;
        }
        return p;
    }
    const char *close =
        p[1] == '*' ? memmem(p + 2, (size_t)(end - p - 2), "*/", 2) : NULL;
    return close == NULL ? NULL : close + 2;
}

/* Replaces comments with spaces, and keeps their line breaks. Stops at any
 * other slash, which the JSON parser will reject. */
static void blank_comments(char *text, size_t size)
{
    const char *end = text + size;
    for (char *p = text; p < end;) {
        if (*p != '/') {
            p += *p == '"' ? after_string(p, end) - p : 1;
            continue;
        }
        const char *after = after_comment(p, end);
        if (after == NULL) {
            return;
        }
        for (; p < after; p++) {
            *p = *p == '\n' ? '\n' : ' ';
        }
    }
}

static const char *describe_error(const char *text, struct json_in_error error,
                                  struct arena *arena)
{
    size_t line = 1, column = 1;
    for (size_t i = 0; i < error.at; i++) {
        line += text[i] == '\n';
        column = text[i] == '\n' ? 1 : column + 1;
    }
    if (error.too_deep) {
        return arena_printf(
            arena, "The JSON at line %zu is nested more than %d levels deep.",
            line, LIMIT_SCHEMA_JSON_DEPTH);
    }
    return arena_printf(arena, "Invalid JSON at line %zu, column %zu: %s.",
                        line, column, error.why);
}

const struct json_node *json_tree_parse(struct wire_str text,
                                        struct arena *arena, const char **error)
{
    size_t size = text.n > 0 ? (size_t)text.n : 0;
    size_t mark = json_in_bom_size(text.p, size);
    const struct json_node *root = NULL;
    struct buffer plain = {0};
    struct json_in value;
    struct json_in_error why;

    char *copy = (char *)buffer_reserve(&plain, size + 1);
    size -= mark;
    if (size > 0) {
        memcpy(copy, text.p + mark, size);
    }
    blank_comments(copy, size);
    if (json_in_parse_with(copy, size, LIMIT_SCHEMA_JSON_DEPTH, false, &value,
                           &why)) {
        /* Start before the leading blank lines, so that they are counted. */
        root = json_tree_of((struct json_in){copy, size}, arena);
    } else {
        *error = describe_error(copy, why, arena);
    }
    buffer_free(&plain);
    return root;
}

/* ---- reading ------------------------------------------------------------- */
enum json_in_type json_tree_type(const struct json_node *node)
{
    return node == NULL ? JSON_IN_ABSENT : node->type;
}

const struct json_node *json_tree_find(const struct json_node *object,
                                       struct wire_str name)
{
    int32_t low = 0;
    int32_t high = json_tree_type(object) == JSON_IN_OBJECT ? object->n : 0;
    while (low < high) {
        int32_t middle = low + (high - low) / 2;
        int order = json_name_compare(name, object->sorted[middle]->name);
        if (order == 0) {
            return object->sorted[middle];
        }
        if (order < 0) {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    return NULL;
}

const struct json_node *json_tree_get(const struct json_node *object,
                                      const char *name)
{
    return json_tree_find(object, wire_str_of(name));
}

bool json_tree_is(const struct json_node *node, const char *text)
{
    return json_tree_type(node) == JSON_IN_STRING &&
           wire_str_is(node->text, text);
}

bool json_tree_int(const struct json_node *node, int64_t min, int64_t max,
                   int64_t *out)
{
    return json_tree_type(node) == JSON_IN_NUMBER &&
           decimal_read(node->text.p, (size_t)node->text.n, min, max, out);
}

/* ---- printing ------------------------------------------------------------ */
void json_put(struct buffer *out, const char *text)
{
    buffer_append(out, text, strlen(text));
}

static void put_escape(struct buffer *out, uint8_t c)
{
    static const char meanings[] = "\"\\\b\f\n\r\t", letters[] = "\"\\bfnrt";
    const char *known = memchr(meanings, c, sizeof meanings - 1);
    char text[8];
    if (known != NULL) {
        snprintf(text, sizeof text, "\\%c", letters[known - meanings]);
    } else {
        snprintf(text, sizeof text, "\\u%04X", c);
    }
    json_put(out, text);
}

void json_put_string(struct buffer *out, struct wire_str text)
{
    int32_t plain = 0;
    json_put(out, "\"");
    for (int32_t i = 0; i < text.n; i++) {
        uint8_t c = (uint8_t)text.p[i];
        if (c < ' ' || c == '"' || c == '\\') {
            buffer_append(out, text.p + plain, (size_t)(i - plain));
            put_escape(out, c);
            plain = i + 1;
        }
    }
    if (plain < text.n) {
        buffer_append(out, text.p + plain, (size_t)(text.n - plain));
    }
    json_put(out, "\"");
}

void json_tree_print(const struct json_node *node, bool sort_members,
                     struct buffer *out)
{
    bool object = node->type == JSON_IN_OBJECT;
    if (node->type == JSON_IN_STRING) {
        json_put_string(out, node->text);
        return;
    }
    if (!object && node->type != JSON_IN_ARRAY) {
        json_put(out, node->text.p);
        return;
    }
    json_put(out, object ? "{" : "[");
    for (int32_t i = 0; i < node->n; i++) {
        const struct json_node *item =
            object && sort_members ? node->sorted[i] : &node->items[i];
        json_put(out, i > 0 ? "," : "");
        if (object) {
            json_put_string(out, item->name);
            json_put(out, ":");
        }
        json_tree_print(item, sort_members, out);
    }
    json_put(out, object ? "}" : "]");
}
