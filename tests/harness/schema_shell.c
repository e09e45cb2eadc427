/* Lets pytest call the schema formats without a broker. Reads one JSON request
 * per line, and writes one JSON response per line. schema_shell.py is the
 * client, and describes the requests. */
#include <stdio.h>
#include <stdlib.h>

#include "base/json/out.h"
#include "registry/format/format.h"
#include "registry/format/json_tree.h"

#define DECODED_MAX (4 << 20)

struct call {
    const struct json_node *request;
    const struct parsed_schema *schema;
    struct arena arena;
    struct buffer bytes;
    struct json_out response;
    const char *error;
};

static struct wire_str text_of(const struct json_node *object, const char *name)
{
    const struct json_node *member = json_tree_get(object, name);
    return json_tree_type(member) == JSON_IN_STRING ? member->text
                                                    : WIRE_NULL_STR;
}

static bool is_true(const struct json_node *object, const char *name)
{
    const struct json_node *member = json_tree_get(object, name);
    return member != NULL && wire_str_is(member->text, "true");
}

static const struct parsed_schema *parse(struct call *c,
                                         const struct json_node *schema)
{
    const struct json_node *references = json_tree_get(schema, "references");
    const struct schema_format *format =
        schema_format_find(text_of(schema, "type"));
    int32_t n = references == NULL ? 0 : references->n;
    struct schema_import *imports =
        arena_array(&c->arena, (size_t)n, sizeof *imports);
    for (int32_t i = 0; i < n; i++) {
        imports[i].name = references->items[i].name;
        imports[i].schema = parse(c, &references->items[i]);
        if (imports[i].schema == NULL) {
            return NULL;
        }
    }
    if (format == NULL) {
        c->error = "unknown schema type";
        return NULL;
    }
    struct schema_source source = {text_of(schema, "text"), imports, n,
                                   is_true(schema, "strict"), false};
    /* cppcheck-suppress returnDanglingLifetime ; it is in the arena */
    return format->parse(&source, &c->arena, &c->error);
}

static struct wire_bytes payload_of(struct call *c)
{
    struct wire_bytes payload = {0};
    const char *quoted =
        arena_printf(&c->arena, "\"%s\"", text_of(c->request, "payload").p);
    (void)json_in_base64((struct json_in){quoted, strlen(quoted)}, &c->arena,
                         &payload);
    return payload;
}

static void return_bytes(struct call *c)
{
    json_out_base64(&c->response, "result",
                    (struct wire_bytes){c->bytes.data, (int32_t)c->bytes.size});
}

static void print(struct call *c)
{
    /* In the order of enum schema_style. */
    int style = choice_index(
        text_of(c->request, "style"),
        "stored|normalized|resolved|serialized|no-extensions|identity");
    const struct schema_format *format = c->schema->format;
    if (is_true(c->request, "map_fields")) {
        format->paths->print(c->schema, (enum schema_style)style,
                             SCHEMA_ENTRIES_AS_FIELDS, &c->bytes);
    } else {
        format->print(c->schema, (enum schema_style)style, &c->bytes);
    }
    return_bytes(c);
}

static void check(struct call *c)
{
    struct json_out *o = &c->response;
    struct schema_findings findings = {
        .arena = &c->arena,
        .writer_is_new = is_true(c->request, "writer_is_new")};
    const struct parsed_schema *writer =
        parse(c, json_tree_get(c->request, "writer"));
    if (writer == NULL) {
        return;
    }
    c->schema->format->check(c->schema, writer, &findings);
    json_out_bool(o, "compatible", !findings.incompatible);
    json_out_array(o, "findings");
    for (int32_t i = 0; i < findings.n; i++) {
        json_out_object(o, NULL);
        json_out_text(o, "rule", findings.items[i].rule);
        json_out_text(o, "path", findings.items[i].path);
        json_out_text(o, "message", findings.items[i].message);
        json_out_text(o, "remedy", findings.items[i].remedy);
        json_out_bool(o, "warning", findings.items[i].warning);
        json_out_end(o);
    }
    json_out_end(o);
}

static void decode(struct call *c)
{
    if (c->schema->format->decode(c->schema, payload_of(c), DECODED_MAX,
                                  &c->bytes, &c->arena, &c->error)) {
        return_bytes(c);
    }
}

static void encode(struct call *c)
{
    struct wire_str text = text_of(c->request, "value");
    struct json_in value;
    if (!json_in_parse(text.p, (size_t)text.n, &value, NULL)) {
        c->error = "the value is not JSON";
    } else if (c->schema->format->encode(
                   c->schema, text_of(c->request, "message").p, value,
                   &c->bytes, &c->arena, &c->error)) {
        return_bytes(c);
    }
}

static void record_name(struct call *c)
{
    json_out_text(
        &c->response, "name",
        c->schema->format->record_name(c->schema, payload_of(c), &c->arena));
}

static void serve(struct call *c, struct wire_str line)
{
    static void (*const operations[])(struct call *) = {print, check, decode,
                                                        encode, record_name};
    c->request = json_tree_parse(line, &c->arena, &c->error);
    if (c->request != NULL) {
        c->schema = parse(c, json_tree_get(c->request, "schema"));
    }
    int operation = choice_index(text_of(c->request, "op"),
                                 "print|check|decode|encode|record_name");
    if (c->schema != NULL && operation >= 0) {
        operations[operation](c);
    }
}

int main(void)
{
    char *line = NULL;
    size_t capacity = 0;
    for (ssize_t n; (n = getline(&line, &capacity, stdin)) > 0;) {
        struct call c = {0};
        json_out_object(&c.response, NULL);
        serve(&c, (struct wire_str){line, (int32_t)n});
        json_out_text(&c.response, "error", c.error);
        json_out_end(&c.response);
        printf("%.*s\n", (int)c.response.text.size, c.response.text.data);
        fflush(stdout);
        json_out_reset(&c.response);
        buffer_free(&c.bytes);
        arena_free(&c.arena);
    }
    free(line);
    return 0;
}
