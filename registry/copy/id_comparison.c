#include "registry/copy/id_comparison.h"

#include "base/assert.h"
#include "base/mem.h"
#include "registry/format/name_table.h"
#include "registry/store/annotations.h"
#include "registry/store/proposal.h"
#include "registry/store/settings.h"

#define DEFAULT_CONTEXT WIRE_STR("")
/* The characters of a subject in a message. */
#define SUBJECT_SHOWN 60

struct compared_registry {
    const struct registry_state *state;
    struct registry_cache *cache;
    struct buffer contexts; /* of struct wire_str, without the default one */
};

struct compared_pair {
    const struct registry_schema *schemas[2]; /* the key */
    bool same;
};

struct id_comparison {
    struct compared_registry source, target;
    struct name_table pairs; /* of struct compared_pair */
    struct arena arena;
};

/* Steps through all versions. `after` is NULL at first. */
static const struct registry_version *next_version(
    const struct compared_registry *r, const struct registry_version *after)
{
    return after == NULL
               ? registry_next(r->state, WIRE_STR(""), 0, true)
               : registry_next(r->state, after->subject, after->version, true);
}

/* ---- life cycle ---------------------------------------------------------- */
static void registry_open(struct compared_registry *r,
                          const struct registry_state *state)
{
    struct wire_str last = DEFAULT_CONTEXT;
    r->state = state;
    r->cache = registry_cache_new(LIMIT_REGISTRY_CACHE);
    for (const struct registry_version *v = next_version(r, NULL); v != NULL;
         v = registry_next(state, v->subject, INT32_MAX, true)) {
        struct wire_str context = subject_context(v->subject);
        if (context.n > 0 && !wire_str_equal(context, last)) {
            buffer_append(&r->contexts, &context, sizeof context);
            last = context;
        }
    }
}

struct id_comparison *id_comparison_new(const struct registry_state *source,
                                        const struct registry_state *target)
{
    struct id_comparison *c = mem_zalloc(sizeof *c);
    registry_open(&c->source, source);
    registry_open(&c->target, target);
    return c;
}

void id_comparison_free(struct id_comparison *c)
{
    if (c != NULL) {
        registry_cache_free(c->source.cache);
        registry_cache_free(c->target.cache);
        buffer_free(&c->source.contexts);
        buffer_free(&c->target.contexts);
        arena_free(&c->arena);
        mem_free(c);
    }
}

/* ---- schemas ------------------------------------------------------------- */
static bool same_schema(struct id_comparison *c,
                        const struct registry_version *source,
                        const struct registry_version *target, int depth);

/* Null if the schema cannot be parsed. */
static struct wire_str identity_of(const struct compared_registry *r,
                                   const struct registry_version *v,
                                   struct arena *arena)
{
    const char *why;
    const struct parsed_schema *parsed =
        registry_cache_parse(r->cache, r->state, v, arena, &why);
    struct wire_str identity =
        parsed != NULL ? registry_print(parsed, SCHEMA_STYLE_IDENTITY, arena)
                       : WIRE_NULL_STR;
    registry_cache_unpin(r->cache);
    return identity;
}

static bool same_text(const struct id_comparison *c,
                      const struct registry_version *source,
                      const struct registry_version *target,
                      struct arena *arena)
{
    if (wire_str_equal(source->schema->text, target->schema->text)) {
        return true;
    }
    struct wire_str identity = identity_of(&c->source, source, arena);
    return identity.n > 0 &&
           wire_str_equal(identity, identity_of(&c->target, target, arena));
}

/* The version that `v` imports under this name, or NULL. */
static const struct registry_version *imported(
    const struct compared_registry *r, const struct registry_version *v,
    struct wire_str name, struct arena *arena)
{
    for (int32_t i = 0; i < v->schema->n_references; i++) {
        const struct registry_reference *reference = &v->schema->references[i];
        if (wire_str_equal(reference->name, name)) {
            return registry_referenced(r->state, subject_context(v->subject),
                                       reference, arena);
        }
    }
    return NULL;
}

/* References match by name and by what they lead to. Their subjects and version
 * numbers may differ. */
static bool same_references(struct id_comparison *c,
                            const struct registry_version *source,
                            const struct registry_version *target, int depth,
                            struct arena *arena)
{
    bool same = true;
    for (int32_t i = 0; same && i < source->schema->n_references; i++) {
        struct wire_str name = source->schema->references[i].name;
        const struct registry_version *from = imported(&c->source, source, name,
                                                       arena),
                                      *to = imported(&c->target, target, name,
                                                     arena);
        same = from == NULL || to == NULL ? from == to
                                          : same_schema(c, from, to, depth + 1);
    }
    return same;
}

static bool same_schema(struct id_comparison *c,
                        const struct registry_version *source,
                        const struct registry_version *target, int depth)
{
    /* A pair counts as the same while it is compared, which ends a cycle. */
    const struct compared_pair key = {{source->schema, target->schema}, true};
    struct wire_str name = {(const char *)key.schemas, sizeof key.schemas};
    struct compared_pair *pair = name_table_get(&c->pairs, name);
    if (pair != NULL) {
        return pair->same;
    }
    pair = arena_copy(&c->arena, &key, sizeof key);
    name.p = (const char *)pair->schemas;
    (void)name_table_add(&c->pairs, name, pair, &c->arena);
    struct arena scratch = {0};
    pair->same = depth <= LIMIT_SCHEMA_DEPTH &&
                 wire_str_equal(source->schema->type, target->schema->type) &&
                 annotations_equal(source->schema, target->schema, &scratch) &&
                 same_references(c, source, target, depth, &scratch) &&
                 same_text(c, source, target, &scratch);
    arena_free(&scratch);
    return pair->same;
}

/* ---- ids ----------------------------------------------------------------- */
static struct id_finding judge(struct id_comparison *c, struct schema_id id,
                               const struct registry_version *source,
                               const struct registry_version *target)
{
    struct id_finding f = {ID_SAME, id, source, target};
    if (source == NULL) {
        f.verdict = target != NULL ? ID_UNKNOWN : ID_SAME;
    } else if (target == NULL) {
        f.verdict = ID_MISSING;
    } else if (!same_schema(c, source, target, 0)) {
        f.verdict = ID_DIFFERENT;
    }
    return f;
}

static const struct registry_version *in_context(
    const struct compared_registry *r, struct wire_str context, int32_t id)
{
    return registry_next_of_id(r->state, context, id, NULL);
}

struct id_finding id_compare_version(struct id_comparison *c,
                                     const struct registry_version *source)
{
    return judge(
        c, (struct schema_id){.number = source->id}, source,
        in_context(&c->target, subject_context(source->subject), source->id));
}

static struct id_finding compare_guid(struct id_comparison *c, struct uuid guid)
{
    return judge(c, (struct schema_id){.guid = guid},
                 registry_next_of_guid(c->source.state, &guid, NULL),
                 registry_next_of_guid(c->target.state, &guid, NULL));
}

/* ---- contexts ------------------------------------------------------------ */
static size_t count_contexts(const struct compared_registry *r)
{
    return 1 + r->contexts.size / sizeof(struct wire_str);
}

/* The default context is the first. */
static struct wire_str context_at(const struct compared_registry *r, size_t i)
{
    const struct wire_str *others = (const void *)r->contexts.data;
    return i == 0 ? DEFAULT_CONTEXT : others[i - 1];
}

/* A version with this id whose subject belongs to the topic, or to no topic if
 * that is null. */
static const struct registry_version *of_topic(
    const struct compared_registry *r, struct wire_str context, int32_t id,
    struct wire_str topic)
{
    const struct registry_version *v = NULL;
    while ((v = registry_next_of_id(r->state, context, id, v)) != NULL) {
        struct wire_str owner = subject_topic(v->subject);
        if (topic.n < 0 ? owner.n < 0 : wire_str_equal(owner, topic)) {
            break;
        }
    }
    return v;
}

static bool has_subject_of(const struct compared_registry *r, int32_t id,
                           struct wire_str topic)
{
    const struct registry_version *v = NULL;
    for (size_t i = 0; v == NULL && i < count_contexts(r); i++) {
        v = of_topic(r, context_at(r, i), id, topic);
    }
    return v != NULL;
}

/* The version that a consumer of the topic gets if it names no context. */
static const struct registry_version *look_up(const struct compared_registry *r,
                                              int32_t id, struct wire_str topic,
                                              enum record_side side)
{
    struct arena scratch = {0};
    struct wire_str subject = registry_resolve_alias(
        r->state,
        wire_str_of(arena_printf(&scratch, "%.*s-%s", REGISTRY_STR(topic),
                                 record_side_names[side])),
        &scratch);
    const struct registry_version *v = registry_find_id(r->state, subject, id);
    if (v == NULL) {
        v = in_context(r, subject_context(subject), id);
    }
    arena_free(&scratch);
    return v;
}

/* A record does not say in which context its id is. The id must therefore keep
 * its schema in each context in which the topic's clients may have got it. */
static struct id_finding compare_in_contexts(struct id_comparison *c,
                                             struct copied_topic topic,
                                             enum record_side side,
                                             struct schema_id id)
{
    const struct compared_registry *from = &c->source;
    bool has_subject = has_subject_of(from, id.number, topic.from);
    const struct registry_version *seen =
        look_up(from, id.number, topic.from, side);
    struct id_finding worst = {.verdict = ID_SAME, .id = id};
    for (size_t i = 0; i < count_contexts(from); i++) {
        struct wire_str context = context_at(from, i);
        const struct registry_version *v =
            has_subject ? of_topic(from, context, id.number, topic.from)
            : i == 0 || seen == NULL
                ? in_context(from, context, id.number)
                : of_topic(from, context, id.number, WIRE_NULL_STR);
        if (v != NULL) {
            struct id_finding f = id_compare_version(c, v);
            worst = f.verdict >= worst.verdict ? f : worst;
        }
    }
    if (worst.verdict != ID_SAME || (worst.source != NULL && seen == NULL)) {
        return worst;
    }
    struct id_finding f =
        judge(c, id, seen, look_up(&c->target, id.number, topic.to, side));
    if (f.verdict >= ID_MISSING) {
        f.verdict = ID_OTHER_CONTEXT;
    }
    return f;
}

static bool has_contexts(const struct id_comparison *c)
{
    return c->source.contexts.size > 0 || c->target.contexts.size > 0;
}

struct id_finding id_compare_in_topic(struct id_comparison *c,
                                      struct copied_topic topic,
                                      enum record_side side,
                                      const struct schema_id *id)
{
    if (id->number == 0) {
        return compare_guid(c, id->guid);
    }
    if (has_contexts(c)) {
        return compare_in_contexts(c, topic, side, *id);
    }
    return judge(c, *id, in_context(&c->source, DEFAULT_CONTEXT, id->number),
                 in_context(&c->target, DEFAULT_CONTEXT, id->number));
}

/* ---- whole registries ---------------------------------------------------- */
bool id_comparison_covers_source(struct id_comparison *c)
{
    const struct registry_version *v = NULL;
    while ((v = next_version(&c->source, v)) != NULL) {
        if (has_contexts(c) || id_compare_version(c, v).verdict != ID_SAME ||
            compare_guid(c, v->schema->guid).verdict != ID_SAME) {
            return false;
        }
    }
    return true;
}

bool id_comparison_has_unknown(const struct id_comparison *c)
{
    const struct registry_version *v = NULL;
    while ((v = next_version(&c->target, v)) != NULL) {
        if (in_context(&c->source, subject_context(v->subject), v->id) ==
            NULL) {
            return true;
        }
    }
    return false;
}

/* ---- messages ------------------------------------------------------------ */
static const char *subject_of(const struct registry_version *v,
                              struct arena *arena)
{
    int n = v->subject.n < SUBJECT_SHOWN ? v->subject.n : SUBJECT_SHOWN;
    while (n < v->subject.n && n > 0 && (v->subject.p[n] & 0xc0) == 0x80) {
        n--; /* not within a character */
    }
    return arena_printf(arena, "%.*s%s", n, v->subject.p,
                        n < v->subject.n ? "..." : "");
}

const char *id_finding_text(const struct id_finding *f, struct arena *arena)
{
    char id[SCHEMA_ID_TEXT_SIZE];
    schema_id_format(&f->id, id);
    switch (f->verdict) {
        case ID_UNKNOWN:
            return arena_printf(arena,
                                "schema id %s names a schema of %s in this "
                                "cluster, and its original schema is unknown",
                                id, subject_of(f->target, arena));
        case ID_MISSING:
            return arena_printf(arena,
                                "schema id %s of %s is missing in this cluster",
                                id, subject_of(f->source, arena));
        case ID_OTHER_CONTEXT:
            return arena_printf(arena,
                                "schema id %s of %s would be looked up in "
                                "another context",
                                id, subject_of(f->source, arena));
        case ID_DIFFERENT:
            return arena_printf(arena,
                                "schema id %s of %s names another schema in "
                                "this cluster (%s)",
                                id, subject_of(f->source, arena),
                                subject_of(f->target, arena));
        case ID_SAME:
            break;
    }
    UNREACHABLE("a finding without a difference");
}
