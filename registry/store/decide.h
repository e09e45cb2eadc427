/* Decides a write against constant state. Pure, but it parses and compares
 * schemas: never call it on an event loop.
 *
 * Invariant: the records of a decision are valid only as one batch, directly
 * after the last record that the state has applied. */
#ifndef REGISTRY_STORE_DECIDE_H
#define REGISTRY_STORE_DECIDE_H

#include "registry/store/error.h"
#include "registry/store/parsed.h"

enum registry_operation {
    REGISTRY_REGISTER,
    REGISTRY_DELETE_VERSION,
    REGISTRY_DELETE_SUBJECT,
    REGISTRY_SET_CONFIG,
    REGISTRY_DELETE_CONFIG,
    REGISTRY_SET_MODE,
    REGISTRY_DELETE_MODE,
    /* Allows writes again after unreadable records, and skips a range of ids.
     */
    REGISTRY_SKIP_UNREADABLE,
};

/* An id that a committed record has set aside for one schema. */
struct registry_reservation {
    int32_t id; /* 0: none */
    struct uuid guid;
};

struct registry_write {
    enum registry_operation operation;
    /* Qualified. Empty for the global configuration or mode. */
    struct wire_str subject;
    /* The body of the API's request, such as {"schema": "..."}. */
    struct json_in body;
    int32_t version; /* to delete; may be REGISTRY_LATEST */
    bool normalize, permanent;
    /* Enter IMPORT mode beside versions, or import what cannot be parsed. */
    bool force;
    bool skips_entries; /* see struct registry_proposal */
    /* If not NULL, the user who registers without an ACL for the subject. The
     * subject must be new, or this user must have created it. */
    const char *creator;
    bool deny_import; /* the user may not choose ids in IMPORT mode */
    struct registry_reservation reserved; /* by an earlier decision of it */
    /* The memory of all versions and settings beyond which none is added; 0 for
     * no limit. The service sets it. */
    int64_t bytes_max;
    /* The cluster's feature level admits brokers of release 0.5.0, or 0.6.0.
     * The service sets them. */
    bool may_have_0_5, may_have_0_6;
};

struct registry_record {
    struct wire_bytes key, value; /* a null value is a tombstone */
};

/* Everything in it is in the arena, and does not depend on the snapshot. */
struct registry_decision {
    struct registry_error error; /* if set, there are no records */
    /* The batch to append. Without records, the write changes nothing and has
     * succeeded. Their size is at most LIMIT_REGISTRY_BATCH. */
    const struct registry_record *records;
    int32_t n_records;
    /* The body of the API's response, valid once the batch is committed. */
    struct wire_str response;
    int32_t id, version; /* of a registered schema */
    /* If `records` use a new id that is not reserved: append this batch
     * instead, and repeat the write with the reservation. A forced recovery can
     * keep a batch that was never committed, so no other schema may get its id.
     */
    const struct registry_record *reserving_records;
    int32_t n_reserving_records;
    struct registry_reservation reservation;
    /* A permanent delete did not fit in one batch. Repeat the write. */
    bool partial;
    const char *warning; /* to log, or NULL */
    /* The response is a version that is only SCHEMA_SIMILAR. */
    bool ambiguous;
};

/* `lineage` names this copy of the topic. Choose a new random one whenever the
 * topic may have lost its newest records, as after a failover or a restore: the
 * next new id then skips a large range. It may be zero for a topic that began
 * empty. Every broker must pass the same. */
void registry_decide(const struct registry_state *state,
                     struct registry_cache *cache, const struct uuid *lineage,
                     const struct registry_write *write, struct arena *arena,
                     struct registry_decision *out);

/* The last id of a random range that follows `highest`. */
int32_t registry_skip_ids(int32_t highest, uint32_t random);

#endif
