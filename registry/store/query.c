#include "registry/store/query.h"

#include "registry/store/state_impl.h"

static const struct registry_version *version_in(const void *item)
{
    return item != NULL ? &((const struct stored_version *)item)->pub : NULL;
}

static const struct registry_version *if_in_subject(
    const struct registry_version *v, struct wire_str subject)
{
    return v != NULL && wire_str_equal(v->subject, subject) ? v : NULL;
}

static enum index index_with(bool deleted)
{
    return deleted ? INDEX_ALL : INDEX_LIVE;
}

/* ---- by subject ---------------------------------------------------------- */
const struct registry_version *registry_find(const struct registry_state *state,
                                             struct wire_str subject,
                                             int32_t version, bool deleted)
{
    const struct tree *index = &state->indexes[index_with(deleted)];
    struct stored_version key = version_key(subject, version);
    if (version != REGISTRY_LATEST) {
        return version_in(tree_find(index, &key));
    }
    key.pub.version = INT32_MAX;
    return if_in_subject(version_in(tree_at_or_before(index, &key)), subject);
}

const struct registry_version *registry_require(
    const struct registry_state *state, struct wire_str subject,
    int32_t version, bool deleted, struct arena *arena,
    struct registry_error *error)
{
    const struct registry_version *v =
        registry_find(state, subject, version, deleted);
    if (v != NULL) {
        return v;
    }
    if (registry_find(state, subject, REGISTRY_LATEST, deleted) == NULL) {
        registry_fail(error, arena, REGISTRY_NO_SUBJECT,
                      "Subject '%.*s' not found.", REGISTRY_STR(subject));
    } else {
        registry_fail(error, arena, REGISTRY_NO_VERSION,
                      "Version %d of subject '%.*s' not found.", (int)version,
                      REGISTRY_STR(subject));
    }
    return NULL;
}

const struct registry_version *registry_next(const struct registry_state *state,
                                             struct wire_str subject,
                                             int32_t version, bool deleted)
{
    struct stored_version key = version_key(subject, version);
    return version_in(tree_after(&state->indexes[index_with(deleted)], &key));
}

const struct registry_version *state_next_in(const struct registry_state *state,
                                             enum index index,
                                             struct wire_str subject,
                                             int32_t version)
{
    struct stored_version key = version_key(subject, version);
    return if_in_subject(version_in(tree_after(&state->indexes[index], &key)),
                         subject);
}

const struct registry_version *registry_next_in_subject(
    const struct registry_state *state, struct wire_str subject,
    int32_t version, bool deleted)
{
    return state_next_in(state, index_with(deleted), subject, version);
}

/* ---- by id and GUID ------------------------------------------------------ */
const struct registry_version *registry_next_of_id(
    const struct registry_state *state, struct wire_str context, int32_t id,
    const struct registry_version *after)
{
    struct stored_version first = {.pub = {.subject = WIRE_STR(""), .id = id},
                                   .context = context};
    const struct stored_version *v =
        tree_after(&state->indexes[INDEX_ID],
                   after != NULL ? stored_version_of(after) : &first);
    return v != NULL && v->pub.id == id && wire_str_equal(v->context, context)
               ? &v->pub
               : NULL;
}

static const struct stored_version *next_of_guid(
    const struct registry_state *state, const struct stored_version *key)
{
    const struct stored_version *v =
        tree_after(&state->indexes[INDEX_GUID], key);
    return v != NULL && uuid_equal(&v->guid, &key->guid) ? v : NULL;
}

const struct registry_version *registry_next_of_guid(
    const struct registry_state *state, const struct uuid *guid,
    const struct registry_version *after)
{
    struct stored_version first = version_key(WIRE_STR(""), 0);
    first.guid = *guid;
    return version_in(
        next_of_guid(state, after != NULL ? stored_version_of(after) : &first));
}

const struct registry_version *state_first_of_guid(
    const struct registry_state *state, const struct uuid *guid,
    struct wire_str context, struct wire_str subject)
{
    struct stored_version key = {
        .pub = {.subject = subject}, .guid = *guid, .context = context};
    const struct stored_version *v = next_of_guid(state, &key);
    return v != NULL && wire_str_equal(v->context, context) ? &v->pub : NULL;
}

static const struct registry_version *next_of_name(
    const struct registry_state *state, const struct stored_version *key)
{
    const struct registry_version *v =
        version_in(tree_after(&state->indexes[INDEX_NAME], key));
    return v != NULL && wire_str_equal(subject_name(v->subject),
                                       subject_name(key->pub.subject))
               ? v
               : NULL;
}

const struct registry_version *registry_find_id(
    const struct registry_state *state, struct wire_str subject, int32_t id)
{
    struct stored_version key = version_key(subject, 0);
    key.pub.id = id;
    const struct registry_version *v = if_in_subject(
        registry_next_of_id(state, key.context, id, &key.pub), subject);
    if (v == NULL && key.context.n == 0) {
        v = next_of_name(state, &key);
    }
    return v != NULL && v->id == id ? v : NULL;
}

const struct registry_version *registry_next_namesake(
    const struct registry_state *state, struct wire_str name,
    const struct registry_version *after)
{
    struct stored_version first = version_key(name, 0);
    return next_of_name(state,
                        after != NULL ? stored_version_of(after) : &first);
}

bool registry_scope_has_versions(const struct registry_state *state,
                                 struct wire_str scope, bool deleted)
{
    if (subject_name(scope).n > 0) {
        return registry_find(state, scope, REGISTRY_LATEST, deleted) != NULL;
    }
    if (wire_str_equal(scope, GLOBAL_CONTEXT)) {
        return registry_next(state, WIRE_STR(""), 0, deleted) != NULL;
    }
    const struct registry_version *v = registry_next(state, scope, 0, deleted);
    if (scope.n == 0 && v != NULL && subject_context(v->subject).n > 0) {
        v = registry_next(state, WIRE_STR(":/"), 0, deleted); /* after ":." */
    }
    return v != NULL &&
           wire_str_equal(subject_context(v->subject), subject_context(scope));
}

bool registry_uses_contexts(const struct registry_state *state)
{
    struct stored_version first = version_key(WIRE_STR(""), 0);
    return tree_after(&state->indexes[INDEX_NAME], &first) != NULL;
}

bool registry_subject_has_id(const struct registry_state *state,
                             struct wire_str subject, int32_t id)
{
    struct stored_version key = version_key(subject, 0);
    const struct registry_version *v = &key.pub;
    key.pub.id = id;
    do {
        v = if_in_subject(registry_next_of_id(state, key.context, id, v),
                          subject);
    } while (v != NULL && v->deleted);
    return v != NULL;
}

bool registry_subject_has_guid(const struct registry_state *state,
                               struct wire_str subject, const struct uuid *guid)
{
    const struct registry_version *v = if_in_subject(
        state_first_of_guid(state, guid, subject_context(subject), subject),
        subject);
    while (v != NULL && v->deleted) {
        v = if_in_subject(registry_next_of_guid(state, guid, v), subject);
    }
    return v != NULL;
}

/* ---- references ---------------------------------------------------------- */
const struct registry_version *registry_next_referrer(
    const struct registry_state *state, const struct registry_version *target,
    const struct registry_version *after)
{
    struct stored_reference key = {
        .target = target->subject,
        .target_version = target->version,
        .source = after != NULL ? after->subject : WIRE_STR(""),
        .source_version = after != NULL ? after->version : 0};
    const struct stored_reference *r =
        tree_after(&state->indexes[INDEX_REFERENCES], &key);
    if (r == NULL || r->target_version != target->version ||
        !wire_str_equal(r->target, target->subject)) {
        return NULL;
    }
    return registry_find(state, r->source, r->source_version, true);
}

const struct registry_version *registry_referenced(
    const struct registry_state *state, struct wire_str context,
    const struct registry_reference *reference, struct arena *arena)
{
    return registry_find(
        state, subject_qualify(context, reference->subject, arena),
        reference->version, reference->version != REGISTRY_LATEST);
}

/* ---- contexts and settings ----------------------------------------------- */
int32_t registry_highest_id(const struct registry_state *state,
                            struct wire_str context)
{
    const struct stored_context *c =
        tree_find(&state->indexes[INDEX_CONTEXTS],
                  &(struct stored_context){.name = context});
    return c != NULL ? c->highest_id : 0;
}

struct json_in state_setting(const struct registry_state *state,
                             enum key_type type, struct wire_str subject)
{
    struct stored_text key = {.key = {.type = type, .subject = subject}};
    const struct stored_text *t =
        tree_find(&state->indexes[INDEX_SETTINGS], &key);
    return t != NULL ? (struct json_in){t->text.p, (size_t)t->text.n}
                     : (struct json_in){0};
}
