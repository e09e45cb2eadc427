/* Decides a registration: the schema's id and version, or an import's. */
#include "registry/store/annotations.h"
#include "registry/store/decide/decide_impl.h"
#include "registry/store/proposal.h"
#include "registry/store/schema.h"

static bool respond(struct decider *d, const struct registry_version *v)
{
    d->out->id = v->id;
    d->out->version = v->version;
    json_out_object(&d->response, NULL);
    registry_version_write(&d->response, v, v->schema);
    return true;
}

static bool store(struct decider *d, const struct registry_version *v)
{
    /* This record replaces any hidden one with its key, and that one's id. */
    struct stored_version key = version_key(v->subject, v->version);
    if (tree_find(&d->state->indexes[INDEX_CLEARED], &key) != NULL) {
        batch_keep_highest_id(d);
    }
    batch_put_version(d, v, "");
    return respond(d, v);
}

static bool next_version(struct decider *d, int32_t *out)
{
    const struct registry_version *last =
        registry_find(d->state, d->write->subject, REGISTRY_LATEST, true);
    if (last != NULL && last->version == INT32_MAX) {
        return DECIDE_FAIL(d, REGISTRY_INVALID_VERSION,
                           "Subject '%.*s' has the highest possible version. "
                           "Use another subject.",
                           REGISTRY_STR(last->subject));
    }
    *out = last != NULL ? last->version + 1 : 1;
    return true;
}

/* Sets `*same` to a version in the subject's context with this schema, or NULL.
 * Fails if the GUID names another schema, because clients cache by it. */
static bool find_by_guid(struct decider *d,
                         const struct registry_schema *schema,
                         const struct registry_version **same)
{
    const struct registry_version *any =
        registry_next_of_guid(d->state, &schema->guid, NULL);
    if (any != NULL && !registry_schema_equal(any->schema, schema, d->arena)) {
        return DECIDE_FAIL(d, REGISTRY_INVALID_SCHEMA,
                           "A different schema has the same GUID, such as one "
                           "with equal text and another type. Change the text, "
                           "for example by adding a description.");
    }
    *same =
        state_first_of_guid(d->state, &schema->guid,
                            subject_context(d->write->subject), WIRE_STR(""));
    if (*same != NULL &&
        !registry_schema_equal((*same)->schema, schema, d->arena)) {
        *same = NULL;
    }
    return true;
}

static bool check_readable_by_all(struct decider *d,
                                  const struct registry_proposal *p)
{
    return p->parsed == NULL || !p->parsed->has_lax_names ||
           decide_check_upgraded(d,
                                 "A Protobuf name with a hyphen or a leading "
                                 "digit");
}

/* ---- imports ------------------------------------------------------------- */
/* An import keeps the text, and so the GUID, unless clients could not read it:
 * it is a Protobuf descriptor, or JSON with comments or a byte-order mark. */
static bool is_plain_text(const struct registry_schema *schema)
{
    struct wire_str text = schema->text;
    struct json_in json;
    if (wire_str_is(schema->type, "PROTOBUF")) {
        return json_in_bom_size(text.p, (size_t)text.n) == 0 &&
               strpbrk(text.p, ";{") != NULL;
    }
    return json_in_parse_with(text.p, (size_t)text.n, LIMIT_SCHEMA_JSON_DEPTH,
                              false, &json, NULL);
}

static bool check_imported_version(struct decider *d,
                                   const struct registry_version *v)
{
    const struct registry_version *old =
        registry_find(d->state, v->subject, v->version, true);
    if (old != NULL && old->id != v->id) {
        return DECIDE_FAIL(d, REGISTRY_ID_MISMATCH,
                           "Version %d of subject '%.*s' has id %d, and not "
                           "%d. To replace it, delete it permanently.",
                           (int)v->version, REGISTRY_STR(v->subject),
                           (int)old->id, (int)v->id);
    }
    if (old != NULL) {
        batch_delete_conflicts(d, old);
    }
    return true;
}

static bool import(struct decider *d, struct registry_proposal *p)
{
    if (p->id == 0) {
        return DECIDE_FAIL(d, REGISTRY_NOT_PERMITTED,
                           "Subject '%.*s' is in IMPORT mode, which needs an "
                           "`id`. After the import, set the mode to READWRITE.",
                           REGISTRY_STR(p->subject));
    }
    struct registry_version v = {.subject = p->subject,
                                 .version = p->version,
                                 .id = p->id,
                                 .deleted = p->deleted};
    if (!proposal_parse(p, false) && !d->write->force) {
        return false;
    }
    *p->error = (struct registry_error){0};
    if (!check_readable_by_all(d, p) ||
        (v.version == 0 && !next_version(d, &v.version))) {
        return false;
    }
    struct registry_schema schema =
        p->parsed == NULL || (is_plain_text(&p->schema) && !d->write->normalize)
            ? p->schema
            : proposal_print(p);
    const struct registry_version *same,
        *owner = registry_next_of_id(d->state, subject_context(p->subject),
                                     p->id, NULL);
    if (owner != NULL &&
        !registry_schema_equal(owner->schema, &schema, d->arena) &&
        (p->parsed == NULL || !proposal_matches(p, owner))) {
        return DECIDE_FAIL(d, REGISTRY_NOT_PERMITTED,
                           "Id %d already names a different schema, in subject "
                           "'%.*s'. Import into another context.",
                           (int)p->id, REGISTRY_STR(owner->subject));
    }
    v.schema = owner != NULL ? owner->schema : &schema;
    return (owner != NULL || find_by_guid(d, &schema, &same)) &&
           check_imported_version(d, &v) && store(d, &v);
}

/* ---- new versions -------------------------------------------------------- */
static bool check_creator(struct decider *d)
{
    const char *user = d->write->creator;
    struct wire_str subject = d->write->subject, creator = WIRE_NULL_STR;
    if (user == NULL) {
        return true;
    }
    if (registry_find(d->state, subject, REGISTRY_LATEST, true) == NULL) {
        struct json_out value = {0};
        json_out_object(&value, NULL);
        json_out_text(&value, "user", user);
        batch_put(d, KEY_CREATOR, subject, &value);
        return true;
    }
    (void)json_in_string(
        json_in_get(state_setting(d->state, KEY_CREATOR, subject), "user"),
        d->arena, &creator);
    return wire_str_is(creator, user) ||
           DECIDE_FAIL(d, REGISTRY_DENIED,
                       "User %s did not create subject '%.*s', and needs Write "
                       "on the topic resource '%.*s' to add a version.",
                       user, REGISTRY_STR(subject),
                       REGISTRY_STR(subject_name(subject)));
}

static bool check_request(struct decider *d, const struct registry_proposal *p,
                          int32_t version)
{
    if (p->id != 0 || p->deleted) {
        return DECIDE_FAIL(d, REGISTRY_NOT_PERMITTED,
                           "Subject '%.*s' is not in IMPORT mode, so the "
                           "request may not have `id` or `deleted`.",
                           REGISTRY_STR(p->subject));
    }
    if (p->version != 0 && p->version != version) {
        return DECIDE_FAIL(d, REGISTRY_INVALID_SCHEMA,
                           "The request expects version %d, but the next "
                           "version of subject '%.*s' is %d.",
                           (int)p->version, REGISTRY_STR(p->subject),
                           (int)version);
    }
    return true;
}

struct subject_size {
    struct wire_str subject;
    int64_t bytes;
};

static bool add_size(void *arg, const void *item)
{
    struct subject_size *size = arg;
    const struct stored_version *v = item;
    bool same = wire_str_equal(v->pub.subject, size->subject);
    size->bytes += same ? stored_version_bytes(v) : 0;
    return same;
}

/* A producer that registers a schema for each record fills only its subject. */
static bool check_subject_size(struct decider *d)
{
    struct subject_size size = {.subject = d->write->subject};
    struct stored_version last = version_key(size.subject, INT32_MAX);
    tree_visit_down(&d->state->indexes[INDEX_ALL], &last, add_size, &size);
    return size.bytes < LIMIT_REGISTRY_SUBJECT_BYTES ||
           DECIDE_FAIL(d, REGISTRY_TOO_LARGE,
                       "Subject '%.*s' is full: its versions need %d MiB. "
                       "Permanently delete versions that no record uses.",
                       REGISTRY_STR(size.subject),
                       LIMIT_REGISTRY_SUBJECT_BYTES >> 20);
}

static bool check_compatibility(struct decider *d, struct registry_proposal *p)
{
    struct registry_verdict verdict;
    proposal_check(p, NULL, &verdict);
    d->out->warning = verdict.warning != NULL ? verdict.warning : p->warning;
    const char *reasons = "";
    for (int i = 0; i < verdict.n_messages; i++) {
        reasons = arena_printf(d->arena, "%s%s%s", reasons, i > 0 ? "; " : "",
                               verdict.messages[i]);
    }
    if (verdict.breaks_reserved) {
        return DECIDE_FAIL(
            d, REGISTRY_INCOMPATIBLE,
            "The schema is incompatible with the reserved fields "
            "of subject '%.*s', which has validateFields. %s",
            REGISTRY_STR(p->subject), reasons);
    }
    return verdict.compatible ||
           DECIDE_FAIL(d, REGISTRY_INCOMPATIBLE,
                       "The schema is incompatible with an earlier schema of "
                       "subject '%.*s', whose level is %.*s. %s",
                       REGISTRY_STR(p->subject), REGISTRY_STR(p->config.level),
                       reasons);
}

/* Since the reservation, the schema may have inherited other metadata, or an
 * import may have taken the id. */
static bool has_reserved_id(const struct decider *d,
                            const struct registry_schema *schema)
{
    const struct registry_reservation *reserved = &d->write->reserved;
    return reserved->id != 0 && uuid_equal(&reserved->guid, &schema->guid) &&
           registry_next_of_id(d->state, subject_context(d->write->subject),
                               reserved->id, NULL) == NULL;
}

static bool new_id(struct decider *d, const struct registry_schema *schema,
                   int32_t *out)
{
    if (has_reserved_id(d, schema)) {
        *out = d->write->reserved.id;
        return true;
    }
    int32_t floor = uuid_equal(d->lineage, &d->state->lineage)
                        ? d->state->id_floor
                        : batch_skip_ids(d);
    int32_t highest =
        registry_highest_id(d->state, subject_context(d->write->subject));
    highest = highest > floor ? highest : floor;
    if (highest == INT32_MAX) {
        return DECIDE_FAIL(d, REGISTRY_NOT_PERMITTED,
                           "The highest possible schema id is taken. Use "
                           "another context, or import with unused ids.");
    }
    *out = highest + 1;
    batch_reserve_id(d, *out, schema);
    return true;
}

/* `deleted` is the subject's soft-deleted version with this schema, or NULL. */
static bool add_version(struct decider *d, struct registry_proposal *p,
                        const struct registry_version *deleted)
{
    struct registry_version v = {.subject = p->subject};
    if (!check_creator(d) || !next_version(d, &v.version) ||
        !check_request(d, p, v.version) || !check_subject_size(d) ||
        !proposal_prepare(p) || !check_readable_by_all(d, p)) {
        return false;
    }
    p->schema.metadata =
        metadata_with_version(p->schema.metadata, v.version, p->arena);
    struct registry_schema schema = proposal_print(p);
    if (deleted != NULL &&
        !annotations_equal(deleted->schema, &schema, d->arena)) {
        deleted = NULL;
    }
    const struct registry_version *same = deleted;
    if (!check_compatibility(d, p) ||
        (same == NULL && !find_by_guid(d, &schema, &same))) {
        return false;
    }
    v.schema = same != NULL ? same->schema : &schema;
    v.id = same != NULL ? same->id : 0;
    if ((same == NULL && !new_id(d, &schema, &v.id)) || !store(d, &v)) {
        return false;
    }
    if (deleted != NULL &&
        registry_next_referrer(d->state, deleted, NULL) == NULL) {
        batch_delete_version(d, deleted);
    }
    return true;
}

/* The subject has the schema, in a text whose messages some clients number
 * differently. A new version corrects that. But the client keeps the old id if
 * no version can be added, if an older schema would become the latest, or if
 * the schemas that import this one would get new versions too. */
static bool correct_version(struct decider *d, struct registry_proposal *p,
                            const struct registry_version *deleted)
{
    const struct registry_version *old = p->similar;
    if (old == registry_find(d->state, p->subject, REGISTRY_LATEST, false) &&
        registry_next_referrer(d->state, old, NULL) == NULL &&
        registry_mode_of(d->state, p->subject) == REGISTRY_READWRITE &&
        add_version(d, p, deleted)) {
        return true;
    }
    *p->error = (struct registry_error){0};
    d->out->ambiguous = true;
    return respond(d, old);
}

bool decide_registration(struct decider *d)
{
    struct registry_proposal p = {.state = d->state,
                                  .cache = d->cache,
                                  .arena = d->arena,
                                  .error = &d->out->error,
                                  .subject = d->write->subject,
                                  .normalize = d->write->normalize,
                                  .skips_entries = d->write->skips_entries};
    const struct registry_version *found;
    if (!subject_check(p.subject, false, d->arena, p.error) ||
        !proposal_read(&p, d->write->body)) {
        return false;
    }
    bool importing = registry_mode_of(d->state, p.subject) == REGISTRY_IMPORT;
    if (importing && p.version == 0) {
        p.version = p.version_property;
    }
    if (!proposal_find(&p, true, &found) && !(importing && d->write->force)) {
        return false;
    }
    if (found != NULL && found->deleted == p.deleted &&
        (p.id == 0 || p.id == found->id)) {
        return respond(d, found);
    }
    if (p.similar != NULL && p.id == 0 && !p.deleted) {
        return correct_version(d, &p, found);
    }
    if (!decide_check_mode(d)) {
        return false;
    }
    if (importing && d->write->deny_import) {
        return DECIDE_FAIL(d, REGISTRY_DENIED,
                           "An import needs Alter on the cluster.");
    }
    return importing ? import(d, &p) : add_version(d, &p, found);
}
