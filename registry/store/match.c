/* Finds a proposal among a subject's versions, however a client or another
 * registry has printed either of them.
 *
 * A stored schema is parsed once for this. It then keeps a fingerprint, so a
 * search costs one comparison of integers for each version. */
#include "base/md5.h"
#include "registry/store/annotations.h"
#include "registry/store/proposal.h"
#include "registry/store/schema.h"
#include "registry/store/state_impl.h"

/* The fingerprint of a schema that can never be parsed. Others are odd. */
#define UNPARSABLE 2

struct search {
    struct registry_proposal *p;
    bool deleted;
    struct wire_str identity; /* the proposal's */
    uint64_t fingerprint;
    const struct registry_version *found;
};

/* ---- identity ------------------------------------------------------------ */
/* Where a format can inline references, a schema equals its inlined form. */
static const struct parsed_schema *inlined(const struct parsed_schema *schema,
                                           struct arena *arena)
{
    struct schema_source source = {
        .text = registry_print(schema, SCHEMA_STYLE_RESOLVED, arena)};
    if (wire_str_equal(source.text,
                       registry_print(schema, SCHEMA_STYLE_STORED, arena))) {
        return schema;
    }
    const char *why;
    const struct parsed_schema *whole =
        schema->format->parse(&source, arena, &why);
    return whole != NULL ? whole : schema;
}

static struct wire_str identity_of(const struct parsed_schema *parsed,
                                   const struct registry_schema *schema,
                                   bool normalize, struct arena *arena)
{
    return registry_print_with(
        schema->n_references > 0 ? inlined(parsed, arena) : parsed,
        normalize ? SCHEMA_STYLE_NORMALIZED : SCHEMA_STYLE_IDENTITY,
        SCHEMA_ENTRIES_IGNORED, arena);
}

static uint64_t fingerprint_of(struct wire_str identity)
{
    uint8_t md5[MD5_SIZE];
    uint64_t fingerprint;
    md5_hash(identity.p, (size_t)identity.n, md5);
    memcpy(&fingerprint, md5, sizeof fingerprint);
    return fingerprint | 1;
}

static bool may_match(const struct search *s, const struct registry_version *v)
{
    uint64_t known = atomic_load_explicit(
        &stored_schema_of(v)->fingerprints[s->p->normalize],
        memory_order_relaxed);
    return known == 0 || known == s->fingerprint;
}

static enum schema_match compare_identity(const struct search *s,
                                          const struct registry_version *v)
{
    struct registry_proposal *p = s->p;
    _Atomic uint64_t *slot = &stored_schema_of(v)->fingerprints[p->normalize];
    struct arena scratch = {0};
    size_t mark = registry_cache_mark(p->cache);
    const char *why;
    const struct parsed_schema *parsed =
        registry_cache_parse(p->cache, p->state, v, &scratch, &why);
    enum schema_match match = SCHEMA_DIFFERENT;
    if (parsed != NULL) {
        struct wire_str identity =
            identity_of(parsed, v->schema, p->normalize, &scratch);
        atomic_store(slot, fingerprint_of(identity));
        const struct schema_paths *paths = parsed->format->paths;
        if (wire_str_equal(identity, s->identity)) {
            match = paths != NULL
                        ? paths->compare(p->parsed, p->skips_entries, parsed)
                        : SCHEMA_SAME;
        }
    } else if (v->schema->n_references == 0) {
        atomic_store(slot, UNPARSABLE);
    }
    registry_cache_unpin_to(p->cache, mark);
    arena_free(&scratch);
    return match;
}

/* ---- the other parts ----------------------------------------------------- */
/* Whether `all` has each reference of `some`. */
static bool has_references(const struct registry_proposal *p,
                           const struct registry_schema *all,
                           const struct registry_schema *some)
{
    struct wire_str context = subject_context(p->subject);
    struct arena scratch = {0};
    bool found = true;
    for (int32_t i = 0; found && i < some->n_references; i++) {
        const struct registry_reference *a = &some->references[i];
        found = false;
        for (int32_t j = 0; !found && j < all->n_references; j++) {
            const struct registry_reference *b = &all->references[j];
            found =
                a->version == b->version && wire_str_equal(a->name, b->name) &&
                wire_str_equal(subject_qualify(context, a->subject, &scratch),
                               subject_qualify(context, b->subject, &scratch));
        }
        arena_free(&scratch);
    }
    return found;
}

/* Whether the proposal, with a METADATA_VERSION, can be this version. A number
 * that is out of date matches the latest version, so that a repeated
 * registration adds nothing. The next version's number asks for a new one. */
static bool fits_version(const struct registry_proposal *p,
                         const struct registry_version *v)
{
    int32_t named = p->version_property;
    if (!metadata_has_version(v->schema->metadata)) {
        return named == v->version;
    }
    if (named == 0 || named == metadata_version(v->schema->metadata)) {
        return true;
    }
    return v == registry_find(p->state, v->subject, REGISTRY_LATEST, false) &&
           named - 1 !=
               registry_find(p->state, v->subject, REGISTRY_LATEST, true)
                   ->version;
}

/* What the proposal leaves out matches anything: serializers send no metadata
 * or rules, and may inline references. */
static bool same_annotations(const struct registry_proposal *p,
                             struct registry_schema sent,
                             const struct registry_version *v)
{
    static const char any[] =
        "{\"properties\":{\"" METADATA_VERSION "\":\"0\"}}";
    struct json_in any_version = {any, sizeof any - 1};
    struct registry_schema stored = *v->schema;
    struct arena scratch = {0};
    bool has_version = metadata_has_version(sent.metadata);
    if (p->schema.metadata.p == NULL) {
        sent.metadata = stored.metadata;
    } else if (has_version && !fits_version(p, v)) {
        return false;
    } else if (has_version || metadata_has_version(stored.metadata)) {
        sent.metadata = annotations_merge(sent.metadata, any_version, &scratch);
        stored.metadata =
            annotations_merge(stored.metadata, any_version, &scratch);
    }
    sent.rule_set =
        p->schema.rule_set.p == NULL ? stored.rule_set : sent.rule_set;
    bool same = annotations_equal(&sent, &stored, &scratch);
    arena_free(&scratch);
    return same;
}

/* The version may be older than the configured metadata and rules. */
static bool same_other_parts(const struct registry_proposal *p,
                             const struct registry_version *v)
{
    const struct registry_schema *sent = &p->schema;
    bool is_annotated = p->annotated.metadata.p != sent->metadata.p ||
                        p->annotated.rule_set.p != sent->rule_set.p;
    return (same_annotations(p, *sent, v) ||
            (is_annotated && same_annotations(p, p->annotated, v))) &&
           (sent->n_references == 0 || (has_references(p, v->schema, sent) &&
                                        has_references(p, sent, v->schema)));
}

static enum schema_match compare(const struct search *s,
                                 const struct registry_version *v)
{
    return wire_str_equal(v->schema->type, s->p->schema.type) &&
                   may_match(s, v) && same_other_parts(s->p, v)
               ? compare_identity(s, v)
               : SCHEMA_DIFFERENT;
}

/* ---- searching ----------------------------------------------------------- */
static void prepare(struct search *s)
{
    struct registry_proposal *p = s->p;
    s->identity = identity_of(p->parsed, &p->schema, p->normalize, p->arena);
    s->fingerprint = fingerprint_of(s->identity);
}

static bool is_wanted(const struct search *s, const struct registry_version *v)
{
    return (!v->deleted || (s->deleted && s->found == NULL)) &&
           (s->p->version == 0 || s->p->version == v->version);
}

static bool is_done(const struct search *s)
{
    return s->found != NULL && !s->found->deleted;
}

/* Needs no parser, so it also finds text that we cannot parse. */
static void find_equal(struct search *s, const struct registry_schema *schema)
{
    const struct registry_proposal *p = s->p;
    for (const struct registry_version *v = state_first_of_guid(
             p->state, &schema->guid, subject_context(p->subject), p->subject);
         v != NULL && wire_str_equal(v->subject, p->subject);
         v = registry_next_of_guid(p->state, &schema->guid, v)) {
        if (is_wanted(s, v) &&
            registry_schema_equal(v->schema, schema, p->arena)) {
            s->found = v;
        }
    }
}

static bool visit(void *arg, const void *item)
{
    struct search *s = arg;
    const struct registry_version *v =
        &((const struct stored_version *)item)->pub;
    if (!wire_str_equal(v->subject, s->p->subject)) {
        return false;
    }
    enum schema_match match =
        is_wanted(s, v) ? compare(s, v) : SCHEMA_DIFFERENT;
    if (match == SCHEMA_SAME) {
        s->found = v;
    } else if (match == SCHEMA_SIMILAR && !v->deleted &&
               s->p->similar == NULL) {
        s->p->similar = v;
    }
    return !is_done(s);
}

bool proposal_find(struct registry_proposal *p, bool deleted,
                   const struct registry_version **found)
{
    struct search s = {.p = p, .deleted = deleted};
    /* Equal text may have entries that this client does not count. */
    bool parsed = p->skips_entries && wire_str_is(p->schema.type, "PROTOBUF") &&
                  proposal_parse(p, false);
    p->similar = NULL;
    if (!parsed) {
        find_equal(&s, &p->schema);
    }
    if (!is_done(&s) && (parsed || proposal_parse(p, false))) {
        struct registry_schema printed = proposal_print(p);
        find_equal(&s, &printed);
        if (!is_done(&s)) {
            struct stored_version last = version_key(p->subject, INT32_MAX);
            prepare(&s);
            tree_visit_down(&p->state->indexes[INDEX_ALL], &last, visit, &s);
        }
    }
    *found = s.found;
    p->similar = is_done(&s) ? NULL : p->similar;
    if (s.found != NULL) {
        *p->error = (struct registry_error){0};
    }
    return p->error->code == REGISTRY_OK;
}

bool proposal_matches(struct registry_proposal *p,
                      const struct registry_version *version)
{
    struct search s = {.p = p};
    prepare(&s);
    return compare(&s, version) == SCHEMA_SAME;
}
