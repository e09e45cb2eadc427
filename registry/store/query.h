/* Reads the registry's state. Pure. A lookup or a step takes logarithmic time
 * and allocates nothing. Results live as long as the snapshot. Subjects are
 * qualified, as subject.h describes. */
#ifndef REGISTRY_STORE_QUERY_H
#define REGISTRY_STORE_QUERY_H

#include "base/json/in.h"
#include "base/types.h"
#include "registry/store/state.h"
#include "registry/store/subject.h"

struct registry_reference {
    struct wire_str name;
    struct wire_str subject; /* as written; see registry_referenced */
    int32_t version;
};

/* What an id names. */
struct registry_schema {
    struct wire_str type; /* AVRO, PROTOBUF or JSON, unless it was adopted */
    struct wire_str text;
    const struct registry_reference *references;
    int32_t n_references;
    struct json_in metadata, rule_set; /* objects, or absent */
    struct uuid guid;
};

struct registry_version {
    struct wire_str subject;
    int32_t version, id;
    bool deleted; /* soft-deleted */
    const struct registry_schema *schema;
};

#define REGISTRY_LATEST (-1)

/* Returns NULL if there is no such version. REGISTRY_LATEST is the highest.
 * `deleted` includes soft-deleted versions. */
const struct registry_version *registry_find(const struct registry_state *state,
                                             struct wire_str subject,
                                             int32_t version, bool deleted);
/* Like registry_find, but sets the API's error if it returns NULL. */
const struct registry_version *registry_require(
    const struct registry_state *state, struct wire_str subject,
    int32_t version, bool deleted, struct arena *arena,
    struct registry_error *error);
/* The first version after this one, in the order of subjects and then numbers.
 * It may belong to a later subject. Pass 0 for a subject's first version, and
 * INT32_MAX for the next subject. */
const struct registry_version *registry_next(const struct registry_state *state,
                                             struct wire_str subject,
                                             int32_t version, bool deleted);
/* Like registry_next, but stays within the subject. */
const struct registry_version *registry_next_in_subject(
    const struct registry_state *state, struct wire_str subject,
    int32_t version, bool deleted);
/* Steps through the versions that use an id, including soft-deleted ones.
 * `after` is NULL at first. */
const struct registry_version *registry_next_of_id(
    const struct registry_state *state, struct wire_str context, int32_t id,
    const struct registry_version *after);
/* Like registry_next_of_id, for a GUID in all contexts. */
const struct registry_version *registry_next_of_guid(
    const struct registry_state *state, const struct uuid *guid,
    const struct registry_version *after);
/* The version, perhaps soft-deleted, that gives an id its meaning for a reader
 * of `subject`, or NULL. If the subject is in the default context and lacks the
 * id, subjects of its name in the other contexts count too. */
const struct registry_version *registry_find_id(
    const struct registry_state *state, struct wire_str subject, int32_t id);
/* Steps through the versions, including soft-deleted ones, of the subjects that
 * have this name outside the default context. `after` is NULL at first. */
const struct registry_version *registry_next_namesake(
    const struct registry_state *state, struct wire_str name,
    const struct registry_version *after);
/* Whether a subject has a version; or a context ":.name:", of which "" is the
 * default one; or, for GLOBAL_CONTEXT, the registry. */
bool registry_scope_has_versions(const struct registry_state *state,
                                 struct wire_str scope, bool deleted);
/* Whether any context but the default one has a version. */
bool registry_uses_contexts(const struct registry_state *state);
/* Whether a version of the subject that is not deleted has this id, or GUID. */
bool registry_subject_has_id(const struct registry_state *state,
                             struct wire_str subject, int32_t id);
bool registry_subject_has_guid(const struct registry_state *state,
                               struct wire_str subject,
                               const struct uuid *guid);
/* Like registry_next_of_id, for the versions that refer to `target`. */
const struct registry_version *registry_next_referrer(
    const struct registry_state *state, const struct registry_version *target,
    const struct registry_version *after);
/* The version, perhaps soft-deleted, that a schema in `context` refers to, or
 * NULL. It uses the arena for the subject's name. */
const struct registry_version *registry_referenced(
    const struct registry_state *state, struct wire_str context,
    const struct registry_reference *reference, struct arena *arena);

/* The highest id that the context has ever used, or 0. */
int32_t registry_highest_id(const struct registry_state *state,
                            struct wire_str context);

#endif
