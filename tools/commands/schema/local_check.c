#include "tools/commands/schema/local_check.h"

#include "registry/format/level.h"
#include "registry/limits.h"

/* ---- parsing ------------------------------------------------------------- */
struct parser {
    struct schema_session *s;
    struct name_table versions; /* the parsed ones, by "VERSION SUBJECT" */
    int depth;
    int status;
    bool quiet; /* about an invalid draft */
};

static const struct parsed_schema *parse_draft(struct parser *p,
                                               struct schema_draft *d);
static const struct parsed_schema *parse_registered(struct parser *p,
                                                    const char *subject,
                                                    int32_t version);

static const struct parsed_schema *parse_new(struct parser *p,
                                             const char *subject,
                                             const struct schema_format *format,
                                             struct schema_source source,
                                             const char **why)
{
    struct schema_session *s = p->s;
    const struct parsed_schema *parsed =
        schema_parse_new(format, source, true, &s->arena, why);
    bool validates = true;
    if (parsed == NULL && session_send(s, "GET", "/config", subject,
                                       "?defaultToGlobal=true", NULL)) {
        (void)json_in_bool(json_in_get(s->response.body, "validateNewSchemas"),
                           &validates);
    }
    return validates ? parsed
                     : schema_parse_new(format, source, false, &s->arena, why);
}

/* `label` names a new schema in errors, and is NULL for a registered one. */
static const struct parsed_schema *parse(struct parser *p,
                                         const struct schema_version *v,
                                         const char *label)
{
    struct arena *arena = &p->s->arena;
    const struct schema_format *format =
        schema_format_find(wire_str_of(v->type));
    struct schema_import *imports =
        arena_array(arena, (size_t)v->n_references, sizeof *imports);
    const char *why = format == NULL ? "The schema's type is unknown."
                      : p->depth == LIMIT_SCHEMA_REFERENCES
                          ? "The references form a cycle."
                          : NULL;
    p->depth++;
    for (int i = 0;
         i < v->n_references && why == NULL && p->status == EXIT_DONE; i++) {
        const struct schema_reference *r = &v->references[i];
        imports[i].name = wire_str_of(r->name);
        imports[i].schema =
            r->draft != NULL
                ? parse_draft(p, r->draft)
                : parse_registered(
                      p, schema_subject_in(arena, v->subject, r->subject),
                      r->version);
        if (imports[i].schema != NULL && imports[i].schema->format != format) {
            why = arena_printf(arena, "The reference %s has another type.",
                               r->name);
        }
    }
    p->depth--;
    if (p->status != EXIT_DONE) {
        return NULL;
    }
    const struct schema_source source = {.text = wire_str_of(v->text),
                                         .imports = imports,
                                         .n_imports = v->n_references};
    const struct parsed_schema *parsed =
        why != NULL     ? NULL
        : label != NULL ? parse_new(p, v->subject, format, source, &why)
                        : format->parse(&source, arena, &why);
    if (parsed == NULL && label != NULL && p->quiet) {
        p->status = EXIT_USAGE;
    } else if (parsed == NULL) {
        p->status = label != NULL
                        ? cli_fail(p->s->cli, EXIT_USAGE, "%s: %s", label, why)
                        : cli_fail(p->s->cli, EXIT_FAILED,
                                   "Cannot parse version %d of subject %s: %s",
                                   (int)v->version, v->subject, why);
    }
    return parsed;
}

static const struct parsed_schema *parse_registered(struct parser *p,
                                                    const char *subject,
                                                    int32_t version)
{
    struct arena *arena = &p->s->arena;
    const struct wire_str key =
        wire_str_of(arena_printf(arena, "%d %s", (int)version, subject));
    const struct parsed_schema *parsed = name_table_get(&p->versions, key);
    struct schema_version v;
    if (parsed != NULL) {
        return parsed;
    }
    if (!session_version(p->s, subject, version, true, &v)) {
        p->status = session_fail(p->s, "read", subject);
        return NULL;
    }
    parsed = parse(p, &v, NULL);
    if (parsed != NULL) {
        name_table_add(&p->versions, key, (void *)(uintptr_t)parsed, arena);
    }
    return parsed;
}

static const struct parsed_schema *parse_draft(struct parser *p,
                                               struct schema_draft *d)
{
    if (d->parsed == NULL && d->version > 0) {
        d->parsed = parse_registered(p, d->subject, d->version);
    } else if (d->parsed == NULL) {
        /* The text as written has the lines that errors name, but it may be
         * over the limit with its comments and indentation. */
        const struct schema_version v = {
            .subject = d->subject,
            .type = d->type,
            .text =
                strlen(d->text) <= LIMIT_SCHEMA_BYTES ? d->text : d->plain_text,
            .references = d->references,
            .n_references = d->n_references};
        d->parsed = parse(p, &v, d->file != NULL ? d->file : d->subject);
    }
    return d->parsed;
}

int local_parse(struct schema_session *s, struct schema_draft *d)
{
    struct parser p = {.s = s};
    parse_draft(&p, d);
    return p.status;
}

bool local_is_valid(struct schema_session *s, struct schema_draft *d)
{
    return parse_draft(&(struct parser){.s = s, .quiet = true}, d) != NULL;
}

/* ---- comparing ----------------------------------------------------------- */
static void compare(struct arena *arena, struct schema_draft *d,
                    const struct parsed_schema *old, int32_t version,
                    bool writer_is_new)
{
    struct schema_findings findings = {.arena = arena,
                                       .writer_is_new = writer_is_new};
    if (old->format != d->parsed->format) {
        schema_findings_add(&findings, schema_type_changed);
    } else {
        old->format->check(writer_is_new ? old : d->parsed,
                           writer_is_new ? d->parsed : old, &findings);
    }
    for (int32_t i = 0; i < findings.n; i++) {
        if (!findings.items[i].warning) {
            draft_add_problem(
                arena, d,
                schema_finding_text(&findings.items[i], version, arena));
        }
    }
}

static void compare_versions(struct parser *p, struct schema_draft *d,
                             const int32_t *versions, struct schema_level level)
{
    size_t n = 0;
    while (versions[n] != 0 && (level.backward || level.forward)) {
        n++;
    }
    for (; n > 0 && d->n_problems == 0; n = level.transitive ? n - 1 : 0) {
        const struct parsed_schema *old =
            parse_registered(p, d->subject, versions[n - 1]);
        if (old == NULL) {
            return;
        }
        if (level.backward) {
            compare(&p->s->arena, d, old, versions[n - 1], false);
        }
        if (level.forward && d->n_problems == 0) {
            compare(&p->s->arena, d, old, versions[n - 1], true);
        }
    }
}

int local_check(struct schema_session *s, struct schema_draft *d)
{
    struct parser p = {.s = s};
    const char *level = d->new_level;
    int32_t *versions;
    bool own;
    if (parse_draft(&p, d) == NULL) {
        return p.status;
    }
    if (!session_versions(s, d->subject, false, &versions) ||
        (level == NULL && !session_level(s, d->subject, &level, &own))) {
        return session_fail(s, "read", d->subject);
    }
    compare_versions(&p, d, versions, schema_level_of(level));
    d->state = d->n_problems > 0 ? DRAFT_INCOMPATIBLE : DRAFT_COMPATIBLE;
    return p.status;
}
