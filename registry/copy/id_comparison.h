/* Decides whether a record keeps its meaning if it is copied from a cluster
 * with one registry to a cluster with another: whether its schema id names the
 * same schema in both.
 *
 * Two schemas are the same if they differ only in formatting, have the same
 * metadata and rules, and refer to the same schemas.
 *
 * Pure, but slow: never call it on an event loop. */
#ifndef REGISTRY_COPY_ID_COMPARISON_H
#define REGISTRY_COPY_ID_COMPARISON_H

#include "registry/decode/framing.h"

/* In the order of severity. */
enum id_verdict {
    ID_SAME,
    /* Only the target has the id. The bytes may be no id at all, or the id of a
     * third registry. */
    ID_UNKNOWN,
    /* The target lacks the id, and may later give it to another schema. */
    ID_MISSING,
    /* The target has the schema in the same context, but a lookup by the
     * topic's subject does not lead to that context. */
    ID_OTHER_CONTEXT,
    ID_DIFFERENT,
};

struct id_finding {
    enum id_verdict verdict;
    struct schema_id id;
    /* The versions that have the id. Either may be NULL. */
    const struct registry_version *source, *target;
};

/* A topic's name in each cluster. */
struct copied_topic {
    struct wire_str from, to;
};

struct id_comparison;

/* Neither state may change until the comparison is freed. */
struct id_comparison *id_comparison_new(const struct registry_state *source,
                                        const struct registry_state *target);
/* NULL is allowed. */
void id_comparison_free(struct id_comparison *c);

/* Compares the id of a source's version within that version's context. */
struct id_finding id_compare_version(struct id_comparison *c,
                                     const struct registry_version *source);
/* Compares an id or a GUID in a key or a value of the topic. */
struct id_finding id_compare_in_topic(struct id_comparison *c,
                                      struct copied_topic topic,
                                      enum record_side side,
                                      const struct schema_id *id);
/* Whether no id in any topic can have a verdict above ID_UNKNOWN. The records
 * then need not be read. */
bool id_comparison_covers_source(struct id_comparison *c);
/* Whether the target has an id that the source lacks. */
bool id_comparison_has_unknown(const struct id_comparison *c);

/* A phrase that begins with "schema id", for any verdict but ID_SAME. */
const char *id_finding_text(const struct id_finding *f, struct arena *arena);

#endif
