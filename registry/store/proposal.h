/* A schema that a client sends: to look it up in a subject, to check it against
 * the subject's versions, or to register it. Pure, but it parses schemas: never
 * use it on an event loop.
 *
 * A function that fails sets `error`. The caller unpins the cache at the end.
 */
#ifndef REGISTRY_STORE_PROPOSAL_H
#define REGISTRY_STORE_PROPOSAL_H

#include "registry/store/parsed.h"
#include "registry/store/settings.h"

struct registry_proposal {
    /* Set by the caller: */
    const struct registry_state *state;
    struct registry_cache *cache;
    struct arena *arena;
    struct registry_error *error;
    struct wire_str subject;
    bool normalize; /* proposal_read also sets it if the subject does */
    /* The client leaves map entries out of Protobuf message paths. */
    bool skips_entries;

    /* Set by proposal_read: */
    struct registry_schema schema; /* as sent, with `latest` resolved */
    struct registry_config config;
    /* `schema` with the configured metadata and rules. */
    struct registry_schema annotated;
    int32_t id, version; /* 0 unless the client has named them */
    /* Unless the request has a `version`: its METADATA_VERSION, or 0. In a
     * schema that was fetched and edited, that is the original's version. */
    int32_t version_property;
    bool deleted; /* to be imported as a soft-deleted version */
    /* Set by proposal_parse: */
    const struct parsed_schema *parsed;
    const char *warning; /* see schema_parse_new */
    /* Set by proposal_find, if it finds no live version: the newest live one
     * that is SCHEMA_SIMILAR, or NULL. */
    const struct registry_version *similar;
};

/* Reads a request's body, without parsing the schema. */
bool proposal_read(struct registry_proposal *p, struct json_in body);
/* `is_new` is for a schema that is about to be registered. */
bool proposal_parse(struct registry_proposal *p, bool is_new);
/* Parses the proposal as the subject's next version, which keeps the latest
 * version's metadata and rules unless it has its own, and gets the
 * configured ones. */
bool proposal_prepare(struct registry_proposal *p);
/* Returns the schema as it would be stored. Call proposal_parse first. */
struct registry_schema proposal_print(const struct registry_proposal *p);

/* match.c */
/* Sets `*found` to the subject's version with this schema, or to NULL. It
 * prefers a live version, and parses the proposal unless the text is equal. */
bool proposal_find(struct registry_proposal *p, bool deleted,
                   const struct registry_version **found);
/* Whether the version has this schema. Call proposal_parse first. */
bool proposal_matches(struct registry_proposal *p,
                      const struct registry_version *version);

/* compatibility.c */
#define REGISTRY_MESSAGES_MAX (2 * SCHEMA_FINDINGS_MAX)
struct registry_verdict {
    bool compatible;
    /* Why not: each names the field, the remedy, the rule and the version. */
    const char *messages[REGISTRY_MESSAGES_MAX];
    int n_messages;
    bool breaks_reserved; /* the messages are about reserved fields */
    const char *warning;  /* a suspicious but compatible change, or NULL */
};
/* Compares with `version`, or if that is NULL, with the versions that the
 * subject's level names. Call proposal_prepare first. */
void proposal_check(struct registry_proposal *p,
                    const struct registry_version *version,
                    struct registry_verdict *out);

/* Prints a parsed schema into the arena. */
struct wire_str registry_print(const struct parsed_schema *schema,
                               enum schema_style style, struct arena *arena);
/* Likewise. Only Protobuf has entries. */
struct wire_str registry_print_with(const struct parsed_schema *schema,
                                    enum schema_style style,
                                    enum schema_entries entries,
                                    struct arena *arena);

#endif
