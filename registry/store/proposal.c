/* Reads, parses and prints a proposal. */
#include "registry/store/proposal.h"

#include <stdlib.h>

#include "registry/format/json_tree.h"
#include "registry/store/annotations.h"
#include "registry/store/schema.h"

static bool invalid(struct registry_proposal *p, const char *phrase)
{
    return registry_fail(p->error, p->arena, REGISTRY_INVALID_SCHEMA,
                         "Invalid schema: %s.", phrase);
}

/* Clients send -1 or 0 for an id or a version that they do not name. */
static bool read_number(struct json_in value, int32_t *out)
{
    int64_t number = 0;
    bool valid = value.p == NULL || json_in_int(value, -1, INT32_MAX, &number);
    *out = number > 0 ? (int32_t)number : 0;
    return valid;
}

static bool read_numbers(struct registry_proposal *p,
                         const struct version_fields *fields)
{
    if (!read_number(fields->id, &p->id)) {
        return invalid(p, "`id` must be between 1 and 2147483647");
    }
    if (!read_number(fields->version, &p->version)) {
        return registry_fail(p->error, p->arena, REGISTRY_INVALID_VERSION,
                             "The version must be between 1 and 2147483647.");
    }
    p->version_property =
        p->version == 0 ? metadata_version(fields->metadata) : 0;
    return true;
}

/* A stored reference names a fixed version. */
static void resolve_latest(struct registry_proposal *p)
{
    struct registry_schema *schema = &p->schema;
    struct registry_reference *references =
        arena_copy(p->arena, schema->references,
                   (size_t)schema->n_references * sizeof *references);
    bool changed = false;
    for (int32_t i = 0; i < schema->n_references; i++) {
        const struct registry_version *target = registry_referenced(
            p->state, subject_context(p->subject), &references[i], p->arena);
        if (target != NULL && references[i].version == REGISTRY_LATEST) {
            references[i].version = target->version;
            changed = true;
        }
    }
    if (changed) {
        schema->references = references;
        schema->guid = registry_guid(schema, p->arena);
    }
}

/* Returns the name of a member that asks for something we lack, or NULL. */
static const char *unsupported_member(struct json_in body, struct arena *arena)
{
    static const char known[] =
        "schema|schemaType|references|metadata|ruleSet|subject|id|version|guid|"
        "ts|offset|deleted";
    struct json_in name, value = {0};
    struct wire_str text;
    while (json_in_next(body, &name, &value)) {
        bool flag = true;
        (void)json_in_bool(value, &flag);
        bool empty =
            !json_in_is_set(value) || !flag ||
            (json_in_type(value) == JSON_IN_ARRAY && json_in_count(value) == 0);
        if (!empty && json_in_choice(name, known) < 0 &&
            json_in_string(name, arena, &text)) {
            return text.p;
        }
    }
    return NULL;
}

/* Merges the configured metadata and rules into the schema's. */
static void annotate(const struct registry_proposal *p,
                     struct registry_schema *schema)
{
    struct arena *arena = p->arena;
    const struct registry_config *c = &p->config;
    schema->metadata = annotations_merge(
        annotations_merge(c->default_metadata, schema->metadata, arena),
        c->override_metadata, arena);
    schema->rule_set = annotations_merge(
        annotations_merge(c->default_rules, schema->rule_set, arena),
        c->override_rules, arena);
}

bool proposal_read(struct registry_proposal *p, struct json_in body)
{
    struct version_fields fields;
    version_fields_read(body, &fields, NULL);
    const char *why = unsupported_member(body, p->arena);
    if (why != NULL) {
        return invalid(
            p,
            arena_printf(p->arena, "the field `%.100s` is not supported", why));
    }
    if (json_in_count(fields.references) > LIMIT_SCHEMA_REFERENCES) {
        return invalid(p, "it has too many references");
    }
    why = annotations_check(&(struct registry_schema){
        .metadata = fields.metadata, .rule_set = fields.rule_set});
    if (why != NULL ||
        (why = registry_schema_read(&fields, p->arena, &p->schema)) != NULL) {
        return invalid(p, why);
    }
    if (p->schema.text.n > LIMIT_SCHEMA_BYTES) {
        return registry_fail(p->error, p->arena, REGISTRY_TOO_LARGE,
                             "The schema has %d bytes, but the limit is %d. "
                             "Split it, and use references.",
                             (int)p->schema.text.n, LIMIT_SCHEMA_BYTES);
    }
    for (int32_t i = 0; i < p->schema.n_references; i++) {
        if (!subject_is_referable(p->schema.references[i].subject)) {
            return invalid(p, "a reference has an invalid subject");
        }
    }
    resolve_latest(p);
    (void)json_in_bool(fields.deleted, &p->deleted);
    p->config = registry_config_of(p->state, p->subject, p->arena);
    p->normalize |= p->config.normalize;
    p->annotated = p->schema;
    annotate(p, &p->annotated);
    return read_numbers(p, &fields);
}

bool proposal_parse(struct registry_proposal *p, bool is_new)
{
    const struct schema_format *format = schema_format_find(p->schema.type);
    if (format == NULL) {
        return invalid(p, "its `schemaType` is not one of /schemas/types");
    }
    struct schema_source source;
    const char *why;
    p->parsed = NULL;
    if (registry_cache_source(p->cache, p->state, subject_context(p->subject),
                              &p->schema, p->arena, &source, &why)) {
        p->parsed = is_new
                        ? schema_parse_new(format, source, p->config.validates,
                                           p->arena, &why)
                        : format->parse(&source, p->arena, &why);
    }
    p->warning = is_new && p->parsed != NULL ? why : NULL;
    return p->parsed != NULL ||
           registry_fail(p->error, p->arena, REGISTRY_INVALID_SCHEMA,
                         "Invalid schema. %s", why);
}

static bool config_has_annotations(const struct registry_config *c)
{
    return c->default_metadata.p != NULL || c->override_metadata.p != NULL ||
           c->default_rules.p != NULL || c->override_rules.p != NULL;
}

bool proposal_prepare(struct registry_proposal *p)
{
    const struct registry_version *latest =
        registry_find(p->state, p->subject, REGISTRY_LATEST, false);
    if (latest != NULL && p->schema.metadata.p == NULL) {
        p->schema.metadata = latest->schema->metadata;
    }
    if (latest != NULL && p->schema.rule_set.p == NULL) {
        p->schema.rule_set = latest->schema->rule_set;
    }
    annotate(p, &p->schema);
    const char *why = config_has_annotations(&p->config)
                          ? annotations_check(&p->schema)
                          : NULL;
    return why != NULL ? invalid(p, why) : proposal_parse(p, true);
}

struct wire_str registry_print(const struct parsed_schema *schema,
                               enum schema_style style, struct arena *arena)
{
    return registry_print_with(schema, style, SCHEMA_ENTRIES_AS_SENT, arena);
}

struct wire_str registry_print_with(const struct parsed_schema *schema,
                                    enum schema_style style,
                                    enum schema_entries entries,
                                    struct arena *arena)
{
    struct buffer out = {0};
    if (schema->format->paths != NULL) {
        schema->format->paths->print(schema, style, entries, &out);
    } else {
        schema->format->print(schema, style, &out);
    }
    struct wire_str text = {arena_copy(arena, out.data, out.size),
                            (int32_t)out.size};
    buffer_free(&out);
    return text;
}

static int compare_references(const void *x, const void *y)
{
    const struct registry_reference *a = x, *b = y;
    int order = json_name_compare(a->name, b->name);
    order = order != 0 ? order : json_name_compare(a->subject, b->subject);
    return order != 0 ? order
                      : (a->version > b->version) - (a->version < b->version);
}

static void normalize_references(struct registry_schema *schema,
                                 struct arena *arena)
{
    size_t n = (size_t)schema->n_references;
    struct registry_reference *sorted =
        arena_copy(arena, schema->references, n * sizeof *sorted);
    qsort(sorted, n, sizeof *sorted, compare_references);
    schema->references = sorted;
    schema->n_references = 1;
    for (size_t i = 1; i < n; i++) {
        if (compare_references(&sorted[i], &sorted[i - 1]) != 0) {
            sorted[schema->n_references++] = sorted[i];
        }
    }
}

struct registry_schema proposal_print(const struct registry_proposal *p)
{
    struct registry_schema schema = p->schema;
    schema.text = registry_print_with(
        p->parsed, p->normalize ? SCHEMA_STYLE_NORMALIZED : SCHEMA_STYLE_STORED,
        p->skips_entries ? SCHEMA_ENTRIES_AS_FIELDS : SCHEMA_ENTRIES_AS_SENT,
        p->arena);
    if (p->normalize && schema.n_references > 1) {
        normalize_references(&schema, p->arena);
    }
    schema.guid = registry_guid(&schema, p->arena);
    return schema;
}
