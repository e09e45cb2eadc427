/* The items and indexes of the registry's state.
 *
 * Invariants:
 * - An item never changes once it is in a tree, except for its fingerprints.
 * - All versions with one id in one context share one stored_schema. */
#ifndef REGISTRY_STORE_STATE_IMPL_H
#define REGISTRY_STORE_STATE_IMPL_H

#include "registry/store/key.h"
#include "registry/store/query.h"
#include "registry/store/tree.h"

struct stored_schema {
    struct tree_item item;
    struct registry_schema pub;
    /* Hashes of the schema's identity, plain and normalized, which match.c
     * computes on first use. 0: not yet. */
    _Atomic uint64_t fingerprints[2];
};

struct stored_version {
    struct tree_item item; /* holds the schema */
    struct registry_version pub;
    struct uuid guid;        /* the schema's, which saves its index a load */
    struct wire_str context; /* of the subject */
    /* The record's members that we do not know, each after a comma. */
    const char *unknown;
    int32_t record_size;
};

/* The value of a KEY_CONFIG, KEY_MODE or KEY_CREATOR record; or a spelling of
 * any key. */
struct stored_text {
    struct tree_item item;
    struct record_key key;
    struct wire_str text;
};

struct stored_context {
    struct tree_item item;
    struct wire_str name;
    int32_t highest_id;
};

struct stored_reference {
    struct tree_item item;
    struct wire_str target, source; /* subjects */
    int32_t target_version, source_version;
};

enum index {
    /* Of stored_version: */
    INDEX_ALL,  /* by subject and version */
    INDEX_LIVE, /* likewise, without soft-deleted versions */
    INDEX_ID,   /* by context, id, subject and version */
    INDEX_GUID, /* by GUID, context, subject and version */
    /* Without the default context; by name, id, context and version. */
    INDEX_NAME,
    /* Records that are in the topic but not in the state, by subject and
     * version. Compaction could bring them back, so a write that removes what
     * hides them also deletes them. */
    INDEX_CONFLICTS, /* their id names another schema */
    INDEX_CLEARED,   /* dropped by KEY_CLEAR_SUBJECT */
    /* Of stored_text: */
    INDEX_SETTINGS,  /* by key */
    INDEX_SPELLINGS, /* by key and text; not those of record_key_write */
    /* Of their own types: */
    INDEX_CONTEXTS,   /* by name */
    INDEX_REFERENCES, /* by target and source */
    N_INDEXES,
};

struct registry_state {
    atomic_uint owners;
    struct tree indexes[N_INDEXES];
    struct registry_stats stats;
    int32_t highest_id; /* of all contexts */
    int32_t id_floor;   /* see KEY_ID_FLOOR */
    struct uuid lineage;
};

static inline const struct stored_version *stored_version_of(
    const struct registry_version *version)
{
    return (const void *)((const char *)version -
                          offsetof(struct stored_version, pub));
}

static inline struct stored_schema *stored_schema_of(
    const struct registry_version *version)
{
    return shared_object(stored_version_of(version)->item.holds);
}

/* items.c. The caller releases a new item. */
void indexes_init(struct tree indexes[N_INDEXES]);
/* A key for the indexes of stored_version. Its id and schema are not set. */
struct stored_version version_key(struct wire_str subject, int32_t version);
const struct stored_schema *stored_schema_new(
    const struct registry_schema *from);
/* Copies `from` and its strings, but shares the schema that it holds. */
const struct stored_version *stored_version_new(
    const struct stored_version *from);
/* An upper estimate of the memory that the version needs in all indexes. */
int64_t stored_version_bytes(const struct stored_version *v);
const struct stored_text *stored_text_new(const struct record_key *key,
                                          struct wire_str text);
const struct stored_context *stored_context_new(struct wire_str name,
                                                int32_t highest_id);
const struct stored_reference *stored_reference_new(
    const struct stored_reference *from);

/* query.c */
/* The value of a KEY_CONFIG, KEY_MODE or KEY_CREATOR record, or absent. */
struct json_in state_setting(const struct registry_state *state,
                             enum key_type type, struct wire_str subject);
/* Like registry_next_in_subject, for any index by subject and version. */
const struct registry_version *state_next_in(const struct registry_state *state,
                                             enum index index,
                                             struct wire_str subject,
                                             int32_t version);
/* The context's first version with this GUID, from `subject` on. */
const struct registry_version *state_first_of_guid(
    const struct registry_state *state, const struct uuid *guid,
    struct wire_str context, struct wire_str subject);

#endif
