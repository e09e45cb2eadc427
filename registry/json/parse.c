/* Parses a JSON schema in two passes. The first builds the subschemas and
 * collects their identifiers. The second resolves each $ref, within the
 * document and its imports only. */
#include <stdarg.h>
#include <stdio.h>

#include "base/assert.h"
#include "registry/json/parse_impl.h"
#include "registry/json/uri.h"

struct reference {
    struct json_rule *rule;
    const struct json_resource *from;
};

/* ---- errors -------------------------------------------------------------- */
void json_parse_invalid(struct json_parser *p, const struct json_node *at,
                        const char *format, ...)
{
    char text[512];
    va_list arguments;
    if (!p->strict || p->error != NULL) {
        return;
    }
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    p->error = arena_printf(p->arena, "Invalid JSON schema at line %d: %s.",
                            (int)at->line, text);
}

void json_parse_expanded(struct json_parser *p, size_t used)
{
    ASSERT(used <= p->arena->used);
    p->expanded += p->arena->used - used;
    if (p->expanded > LIMIT_SCHEMA_JSON_EXPANSION && p->error == NULL) {
        p->error = arena_printf(p->arena,
                                "The schema's regular expressions, URIs and "
                                "constants need more than %d MiB.",
                                LIMIT_SCHEMA_JSON_EXPANSION >> 20);
    }
}

/* ---- identifiers --------------------------------------------------------- */
static struct wire_str resolve_uri(struct json_parser *p, struct wire_str base,
                                   struct wire_str reference)
{
    size_t used = p->arena->used;
    struct wire_str uri = json_uri_resolve(base, reference, p->arena);
    json_parse_expanded(p, used);
    return uri;
}

static enum json_draft draft_of(const struct json_node *source,
                                enum json_draft otherwise)
{
    static const struct {
        const char *name;
        enum json_draft draft;
    } drafts[] = {{"json-schema.org/draft-04/", JSON_DRAFT_4},
                  {"json-schema.org/draft-06/", JSON_DRAFT_6},
                  {"json-schema.org/draft-07/", JSON_DRAFT_7},
                  {"json-schema.org/draft/2019-09/", JSON_DRAFT_2019},
                  {"json-schema.org/draft/2020-12/", JSON_DRAFT_2020}};
    const struct json_node *uri = json_tree_get(source, "$schema");
    for (size_t i = 0; json_tree_type(uri) == JSON_IN_STRING &&
                       i < sizeof drafts / sizeof *drafts;
         i++) {
        if (strstr(uri->text.p, drafts[i].name) != NULL) {
            return drafts[i].draft;
        }
    }
    return otherwise;
}

static struct wire_str text_of(const struct json_node *source, const char *name)
{
    const struct json_node *value = json_tree_get(source, name);
    return json_tree_type(value) == JSON_IN_STRING ? value->text : WIRE_STR("");
}

/* Of two things with one name, the first keeps it. */
static void add_name(struct json_parser *p, struct name_table *table,
                     struct wire_str name, const void *value)
{
    if (!p->resolving) {
        name_table_add(table, name, (void *)(uintptr_t)value, p->arena);
    }
}

static void open_resource(struct json_parser *p, const struct json_node *source,
                          struct wire_str id, enum json_draft draft)
{
    struct wire_str base =
        p->resource != NULL ? p->resource->uri : WIRE_STR("");
    struct json_resource *resource = arena_alloc(p->arena, sizeof *resource);
    *resource = (struct json_resource){
        .document = p->resource != NULL ? p->resource->document : p->schema,
        .source = source,
        .uri = resolve_uri(p, base, id),
        .draft = draft};
    add_name(p, &p->schema->resources, resource->uri, resource);
    if (p->resource == NULL) {
        p->schema->resource = resource;
    }
    p->resource = resource;
}

/* Enters the subschema's resource if it starts one, and notes its anchors. */
static void identify(struct json_parser *p, const struct json_node *source)
{
    enum json_draft draft = draft_of(
        source, p->resource != NULL ? p->resource->draft : JSON_DRAFT_ANY);
    struct wire_str id,
        anchors[] = {
            {0}, text_of(source, "$anchor"), text_of(source, "$dynamicAnchor")};
    json_uri_split(text_of(source, draft == JSON_DRAFT_4 ? "id" : "$id"), &id,
                   &anchors[0]);
    bool ignored = draft <= JSON_DRAFT_7 && text_of(source, "$ref").n > 0;
    if (p->resource == NULL || (id.n > 0 && !ignored)) {
        open_resource(p, source, id, draft);
    }
    for (size_t i = 0; i < sizeof anchors / sizeof *anchors; i++) {
        if (anchors[i].n > 0) {
            add_name(p, &p->resource->anchors, anchors[i], source);
        }
    }
}

/* ---- subschemas ---------------------------------------------------------- */
bool json_is_schema(const struct json_node *node)
{
    return json_tree_type(node) == JSON_IN_OBJECT ||
           json_tree_type(node) == JSON_IN_BOOL;
}

static struct wire_str address_of(const struct json_node *const *source)
{
    return (struct wire_str){(const char *)source, sizeof *source};
}

static void forbid_everything(struct json_parser *p,
                              struct json_subschema *schema)
{
    static const struct json_node keyword = {.name = {"false", 5}};
    ASSERT(schema->n_rules == 0);
    schema->rules = arena_alloc(p->arena, sizeof *schema->rules);
    schema->rules[schema->n_rules++] =
        (struct json_rule){.kind = JSON_RULE_TYPE,
                           .applies = JSON_TYPE_ANY,
                           .source = &keyword,
                           .owner = schema};
}

static void collect_references(struct json_parser *p,
                               struct json_subschema *schema)
{
    for (int32_t i = 0; i < schema->n_rules; i++) {
        const struct reference reference = {&schema->rules[i], p->resource};
        const struct json_node *source = reference.rule->source;
        if (wire_str_is(source->name, "$ref") &&
            source->type == JSON_IN_STRING) {
            buffer_append(&p->references, &reference, sizeof reference);
        }
    }
}

const struct json_subschema *json_parse_subschema(
    struct json_parser *p, const struct json_node *source)
{
    const struct json_subschema *known =
        name_table_get(&p->schema->subschemas, address_of(&source));
    if (known != NULL || p->error != NULL) {
        return known != NULL ? known : &json_anything;
    }
    struct json_resource *outer = p->resource;
    struct json_subschema *schema = arena_alloc(p->arena, sizeof *schema);
    *schema = (struct json_subschema){
        .source = source, .visit = p->strict ? JSON_UNVISITED : JSON_VISITED};
    name_table_add(&p->schema->subschemas, address_of(&schema->source), schema,
                   p->arena);
    buffer_append(&p->subschemas, (const void *)&schema, sizeof schema);
    identify(p, source);
    ASSERT(p->resource != NULL && p->schema->resource != NULL);
    if (source->type == JSON_IN_OBJECT) {
        json_parse_keywords(p, schema);
        collect_references(p, schema);
    } else if (wire_str_is(source->text, "false")) {
        forbid_everything(p, schema);
    }
    p->resource = outer;
    return schema;
}

/* ---- references ---------------------------------------------------------- */
/* A $ref can name an import by the name of its reference, or by its $id. */
static void add_imports(struct json_parser *p, const struct schema_source *from)
{
    struct json_schema *schema = p->schema;
    size_t n = (size_t)from->n_imports;
    schema->imports = (const struct json_schema **)arena_array(
        p->arena, n, sizeof *schema->imports);
    schema->import_names = arena_array(p->arena, n, sizeof(struct wire_str));
    for (size_t i = 0; i < n && p->error == NULL; i++) {
        const struct json_schema *import =
            (const struct json_schema *)from->imports[i].schema;
        struct wire_str name = from->imports[i].name, fragment;
        name.n = name.n > 0 ? name.n : 0;
        name.p = name.n > 0 ? arena_copy(p->arena, name.p, (size_t)name.n) : "";
        schema->imports[schema->n_imports] = import;
        schema->import_names[schema->n_imports++] = name;
        json_uri_split(name, &name, &fragment);
        add_name(p, &schema->resources, name, import->resource);
        add_name(p, &schema->resources,
                 resolve_uri(p, schema->resource->uri, name), import->resource);
    }
    for (int32_t i = 0; i < schema->n_imports; i++) {
        const struct json_resource *resource = schema->imports[i]->resource;
        add_name(p, &schema->resources, resource->uri, resource);
    }
}

static const struct json_resource *find_resource(
    struct json_parser *p, const struct json_resource *from,
    struct wire_str name)
{
    if (name.n == 0) {
        return from;
    }
    const struct name_table *resources = &from->document->resources;
    const struct json_resource *found =
        name_table_get(resources, resolve_uri(p, from->uri, name));
    return found != NULL ? found : name_table_get(resources, name);
}

/* Parses the target if it is not under a keyword, as in #/components/Order. */
static const struct json_subschema *find_target(struct json_parser *p,
                                                const struct json_resource *in,
                                                struct wire_str fragment)
{
    const struct json_node *source =
        fragment.n == 0 || fragment.p[0] == '/'
            ? json_uri_follow(in->source, fragment)
            : name_table_get(&in->anchors, fragment);
    if (!json_is_schema(source)) {
        return NULL;
    }
    const struct json_subschema *known =
        name_table_get(&in->document->subschemas, address_of(&source));
    if (known != NULL) {
        return known;
    }
    p->resource = arena_copy(p->arena, in, sizeof *in);
    return json_parse_subschema(p, source);
}

static void resolve(struct json_parser *p, struct reference reference)
{
    struct json_rule *rule = reference.rule;
    struct wire_str name, fragment;
    ASSERT(p->resolving && rule->source->type == JSON_IN_STRING);
    json_uri_split(rule->source->text, &name, &fragment);
    const struct json_resource *in = find_resource(p, reference.from, name);
    const struct json_subschema *target =
        in != NULL ? find_target(p, in, fragment) : NULL;
    if (target == NULL && name.n == 0) {
        /* Generators give each subschema an $id, and still mean the root. */
        target = find_target(p, reference.from->document->resource, fragment);
    }
    if (target != NULL) {
        rule->kind = JSON_RULE_ALL_OF;
        rule->parts[0] = (struct json_part){.schema = target};
    } else if (in != NULL) {
        json_parse_invalid(p, rule->source, "the $ref %s names no schema",
                           json_value_brief(rule->source, p->arena));
    } else if (strstr(rule->source->text.p, "://json-schema.org/") == NULL) {
        json_parse_invalid(
            p, rule->source,
            "the $ref %s names another document, which is never downloaded. "
            "Register that document, and add a reference with its name",
            json_value_brief(rule->source, p->arena));
    }
}

static void resolve_all(struct json_parser *p)
{
    p->resolving = true;
    for (size_t at = 0; at < p->references.size && p->error == NULL;
         at += sizeof(struct reference)) {
        struct reference reference;
        memcpy(&reference, p->references.data + at, sizeof reference);
        resolve(p, reference);
    }
}

/* ---- cycles -------------------------------------------------------------- */
/* Rejects a subschema that applies itself to the same value, because no
 * validator would finish. The subschemas of imports are all visited. */
static void visit(struct json_parser *p, const struct json_subschema *visited,
                  int depth)
{
    if (visited->visit == JSON_VISITED || p->error != NULL) {
        return;
    }
    if (visited->visit == JSON_VISITING || depth > LIMIT_SCHEMA_DEPTH) {
        json_parse_invalid(p, visited->source,
                           "the subschema %s, without a property or an item "
                           "in between",
                           visited->visit == JSON_VISITING
                               ? "refers to itself"
                               : "ends too long a chain of subschemas");
        return;
    }
    struct json_subschema *schema = (struct json_subschema *)(uintptr_t)visited;
    ASSERT(p->strict && schema->visit == JSON_UNVISITED);
    schema->visit = JSON_VISITING;
    for (int32_t i = 0; i < schema->n_rules; i++) {
        const struct json_rule *rule = &schema->rules[i];
        for (int32_t k = 0; json_rule_is_in_place(rule) && k < rule->n_parts;
             k++) {
            visit(p, rule->parts[k].schema, depth + 1);
        }
    }
    schema->visit = JSON_VISITED;
}

static void reject_cycles(struct json_parser *p)
{
    const struct json_subschema *const *all = (const void *)p->subschemas.data;
    for (size_t i = 0; i < p->subschemas.size / sizeof *all; i++) {
        visit(p, all[i], 0);
    }
}

struct json_schema *json_schema_parse(const struct schema_source *source,
                                      struct arena *arena, const char **error)
{
    if (source->text.n > LIMIT_SCHEMA_BYTES) {
        *error = arena_printf(arena, "The schema is larger than %d bytes.",
                              LIMIT_SCHEMA_BYTES);
        return NULL;
    }
    const struct json_node *root = json_tree_parse(source->text, arena, error);
    if (root == NULL) {
        return NULL;
    }
    if (!json_is_schema(root)) {
        *error = "A JSON schema must be an object, true or false.";
        return NULL;
    }
    struct json_parser p = {.schema = arena_zalloc(arena, sizeof *p.schema),
                            .arena = arena,
                            .strict = source->strict && !source->lax};
    p.schema->root = json_parse_subschema(&p, root);
    ASSERT(p.resource == NULL); /* each subschema has left its resource */
    add_imports(&p, source);
    resolve_all(&p);
    reject_cycles(&p);
    buffer_free(&p.references);
    buffer_free(&p.subschemas);
    buffer_free(&p.rules);
    if (p.error != NULL) {
        *error = p.error;
        return NULL;
    }
    return p.schema;
}
