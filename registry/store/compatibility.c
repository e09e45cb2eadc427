/* Checks a proposal against the versions that its subject's level names, and
 * against its reserved field names. The formats do the comparing. */
#include <ctype.h>

#include "registry/format/level.h"
#include "registry/format/name_table.h"
#include "registry/store/annotations.h"
#include "registry/store/proposal.h"
#include "registry/store/state_impl.h"

struct check {
    struct registry_proposal *p;
    struct wire_str group; /* the proposal's value of the group's property */
    struct registry_verdict *verdict;
    int64_t work; /* see LIMIT_REGISTRY_CHECK_WORK */
};

static const struct schema_finding too_much_work = {
    .rule = "TOO_MANY_VERSIONS",
    .message = "Comparing the schema with all versions takes too long.",
    .remedy = "Delete old versions, or use a level that is not transitive."};

/* ---- versions ------------------------------------------------------------ */
static void report(struct check *c, const struct registry_version *old,
                   const struct schema_finding *f)
{
    struct registry_verdict *verdict = c->verdict;
    if (f->warning && verdict->warning != NULL) {
        return;
    }
    const char *text = schema_finding_text(f, old->version, c->p->arena);
    if (f->warning) {
        verdict->warning = text;
        return;
    }
    verdict->compatible = false;
    if (verdict->n_messages < REGISTRY_MESSAGES_MAX) {
        verdict->messages[verdict->n_messages++] = text;
    }
}

static void compare(struct check *c, const struct registry_version *old,
                    const struct parsed_schema *parsed, bool writer_is_new,
                    struct arena *scratch)
{
    const struct parsed_schema *proposed = c->p->parsed;
    struct schema_findings findings = {.arena = scratch,
                                       .writer_is_new = writer_is_new};
    parsed->format->check(writer_is_new ? parsed : proposed,
                          writer_is_new ? proposed : parsed, &findings);
    c->work += findings.steps;
    for (int32_t i = 0; i < findings.n; i++) {
        report(c, old, &findings.items[i]);
    }
}

static void check_version(struct check *c, const struct registry_version *old)
{
    struct registry_proposal *p = c->p;
    if (!wire_str_equal(old->schema->type, p->schema.type)) {
        report(c, old, &schema_type_changed);
        return;
    }
    struct arena scratch = {0};
    size_t mark = registry_cache_mark(p->cache);
    const char *why;
    const struct parsed_schema *parsed =
        registry_cache_parse(p->cache, p->state, old, &scratch, &why);
    if (parsed == NULL) {
        report(c, old,
               &(struct schema_finding){.rule = "STORED_SCHEMA_INVALID",
                                        .message = why,
                                        .remedy = schema_type_changed.remedy});
    }
    if (parsed != NULL && p->config.backward) {
        compare(c, old, parsed, false, &scratch);
    }
    if (parsed != NULL && p->config.forward) {
        compare(c, old, parsed, true, &scratch);
    }
    registry_cache_unpin_to(p->cache, mark);
    arena_free(&scratch);
}

static bool is_in_group(const struct check *c, const struct registry_version *v)
{
    struct arena scratch = {0};
    bool same = c->group.n < 0 ||
                wire_str_equal(c->group,
                               metadata_property(v->schema->metadata,
                                                 c->p->config.group, &scratch));
    arena_free(&scratch);
    return same;
}

static bool visit(void *arg, const void *item)
{
    struct check *c = arg;
    const struct registry_version *v =
        &((const struct stored_version *)item)->pub;
    if (!wire_str_equal(v->subject, c->p->subject)) {
        return false;
    }
    if (!is_in_group(c, v)) {
        return true;
    }
    if (c->work > LIMIT_REGISTRY_CHECK_WORK) {
        report(c, v, &too_much_work);
        return false;
    }
    int64_t parsed = registry_cache_text_parsed(c->p->cache);
    check_version(c, v);
    c->work += registry_cache_text_parsed(c->p->cache) - parsed;
    return c->p->config.transitive && c->verdict->compatible;
}

/* ---- reserved fields ----------------------------------------------------- */
/* The property with the reserved names, separated by commas. */
#define METADATA_RESERVED "confluent:reserved"

static struct wire_str reserved_in(const struct registry_schema *schema,
                                   struct arena *arena)
{
    return metadata_property(schema->metadata, WIRE_STR(METADATA_RESERVED),
                             arena);
}

/* Takes the next name from `*list`. Returns false at its end. */
static bool take_name(struct wire_str *list, struct wire_str *name)
{
    while (list->n > 0 && (*list->p == ',' || isspace((uint8_t)*list->p))) {
        *list = (struct wire_str){list->p + 1, list->n - 1};
    }
    *name = (struct wire_str){list->p, 0};
    while (list->n > 0 && *list->p != ',') {
        if (!isspace((uint8_t)*list->p)) {
            name->n = (int32_t)(list->p - name->p) + 1;
        }
        *list = (struct wire_str){list->p + 1, list->n - 1};
    }
    return name->n > 0;
}

static void reject(struct registry_verdict *verdict, const char *message)
{
    verdict->compatible = false;
    verdict->breaks_reserved = true;
    verdict->messages[verdict->n_messages++] = message;
}

/* A schema has no top-level field with a name that its metadata reserves, and a
 * name stays reserved. `previous` may be NULL. */
static void check_reserved(const struct registry_proposal *p,
                           const struct registry_version *previous,
                           struct registry_verdict *verdict)
{
    struct name_table reserved = {0};
    struct wire_str name, list = reserved_in(&p->schema, p->arena);
    while (take_name(&list, &name)) {
        (void)name_table_add(&reserved, name, verdict, p->arena);
    }
    name = p->parsed->format->find_field(p->parsed, &reserved);
    if (name.n >= 0) {
        reject(verdict,
               arena_printf(p->arena,
                            "%.*s: The name is listed in `" METADATA_RESERVED
                            "`. Rename the field. "
                            "(FIELD_CONFLICTS_WITH_RESERVED_FIELD)",
                            REGISTRY_STR(name)));
    }
    if (previous == NULL) {
        return;
    }
    list = reserved_in(previous->schema, p->arena);
    while (verdict->n_messages < REGISTRY_MESSAGES_MAX &&
           take_name(&list, &name)) {
        if (name_table_get(&reserved, name) == NULL) {
            struct schema_finding removed = {
                .rule = "RESERVED_FIELD_REMOVED",
                .path = arena_printf(p->arena, "%.*s", REGISTRY_STR(name)),
                .message = "The name is no longer reserved.",
                .remedy = "Keep it in `" METADATA_RESERVED "`."};
            reject(verdict,
                   schema_finding_text(&removed, previous->version, p->arena));
        }
    }
}

/* ---- the verdict --------------------------------------------------------- */
void proposal_check(struct registry_proposal *p,
                    const struct registry_version *version,
                    struct registry_verdict *out)
{
    struct check c = {.p = p, .group = WIRE_NULL_STR, .verdict = out};
    *out = (struct registry_verdict){.compatible = true};
    if (p->config.validates_fields) {
        check_reserved(p,
                       version != NULL ? version
                                       : registry_find(p->state, p->subject,
                                                       REGISTRY_LATEST, false),
                       out);
    }
    if (!out->compatible || (!p->config.backward && !p->config.forward)) {
        return;
    }
    if (p->config.group.n > 0) {
        c.group =
            metadata_property(p->schema.metadata, p->config.group, p->arena);
    }
    if (version == NULL) {
        struct stored_version last = version_key(p->subject, INT32_MAX);
        tree_visit_down(&p->state->indexes[INDEX_LIVE], &last, visit, &c);
    } else if (is_in_group(&c, version)) {
        check_version(&c, version);
    }
}
