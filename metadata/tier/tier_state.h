/* The cluster's replicated state for tiered storage: which folders of the
 * object store it owns, and which deleted topics still have objects. Pure.
 *
 * The body of a TIER record is a u8 kind, followed by:
 *   1 TOPIC      uuid topic, bool tiered, u64 version (0: the entry's index)
 *   2 OWNERSHIP  u64 clock, u32 count, each: uuid cluster, uuid id, u8 tenure,
 *                u64 since
 *   3 CLAIM      u64 token
 *   4 PURGE      uuid topic, sources (tier_sources.h), u64 since, bool parked
 *   5 PURGED     uuid topic
 *   6 RECOVERY   uuid topic, i32 partition, u64 term
 *   7 SOURCES    uuid topic, sources */
#ifndef METADATA_TIER_TIER_STATE_H
#define METADATA_TIER_TIER_STATE_H

#include "base/codec/fields.h"
#include "metadata/image/image.h"

#define TIER_GENERATIONS_MAX 32
/* Old tokens are remembered because the PUT of a claim may take effect late. */
#define TIER_CLAIMS_MAX 256
/* Beyond this, the oldest purge is forgotten and its objects stay. */
#define TIER_PURGES_MAX 20000

/* These values are stored on disk. */
enum tier_tenure {
    TIER_CURRENT, /* owned, and receives the uploads */
    TIER_ADOPTED, /* owned */
    TIER_SHARED, /* a copy of this cluster, or its lost future, claims it too */
    TIER_BORROWED /* belongs to the cluster from which this one was forked */
};

/* The folder cluster/id/ of the store. */
struct tier_generation {
    struct uuid cluster, id;
    enum tier_tenure tenure;
    uint64_t since_ms; /* the ownership clock at its creation or adoption */
};

struct tier_ownership {
    /* The ownership clock, on which all deletion delays are measured. It
     * advances by one check interval after each successful round of claims. */
    uint64_t clock_ms;
    int n;
    struct tier_generation generations[TIER_GENERATIONS_MAX]; /* oldest first */
};

/* A topic, and where a restore took it from. */
struct tier_lineage {
    struct uuid topic;
    struct tier_sources sources;
};

/* A deleted topic that may still have objects. */
struct tier_purge {
    struct tier_lineage lineage;
    uint64_t since_ms; /* the ownership clock at its deletion */
    bool parked;       /* nothing is left to delete until the next adoption */
};

/* The latest forced recovery of a partition of a tiered topic. */
struct tier_recovery {
    struct partition_id partition;
    raft_term_t term;
};

struct tier_state {
    struct tier_ownership ownership;
    uint64_t claims[TIER_CLAIMS_MAX]; /* tokens, newest first */
    struct tier_purge *purges;
    struct tier_recovery *recoveries;
    int n_claims, n_purges, n_recoveries;
};

const struct tier_state *image_tier(const struct image *image);
/* The generation that receives uploads, or NULL if there is none yet. Its
 * change is reported as IMAGE_BROKER_CONFIG. */
const struct tier_generation *image_tier_generation(const struct image *image);
/* Returns NULL if the generation is not known. */
const struct tier_generation *tier_generation_find(
    const struct tier_ownership *ownership, const struct uuid *id);
const char *tier_tenure_name(enum tier_tenure tenure);
struct tier_lineage tier_lineage_of(const struct image_topic *topic);
/* Returns term 0 if the partition had no forced recovery. */
raft_term_t tier_recovery_term(const struct tier_state *state,
                               const struct partition_id *partition);

static inline bool tier_is_owned(const struct tier_generation *generation)
{
    return generation != NULL && generation->tenure <= TIER_ADOPTED;
}

/* ---- records ------------------------------------------------------------- */
struct tier_record {
    enum tier_record_kind {
        TIER_RECORD_TOPIC = 1,
        TIER_RECORD_OWNERSHIP,
        TIER_RECORD_CLAIM,
        TIER_RECORD_PURGE,
        TIER_RECORD_PURGED,
        TIER_RECORD_RECOVERY,
        TIER_RECORD_SOURCES
    } kind;
    union {
        struct {
            struct uuid id;
            bool tiered;
            uint64_t version;
        } topic;
        struct tier_ownership ownership;
        uint64_t claim;
        struct tier_purge purge; /* PURGED has only the topic id */
        struct tier_recovery recovery;
        struct tier_lineage lineage; /* SOURCES */
    } u;
};

void tier_record_put(struct buffer *b, const struct tier_record *record);
/* The caller frees the result, also if the reader has failed. */
struct tier_record *tier_record_get(struct reader *r);

/* ---- for the image ------------------------------------------------------- */
/* Applies any record but TOPIC and SOURCES. Returns true if a tenure has
 * changed. */
bool tier_state_apply(struct tier_state *state,
                      const struct tier_record *record);
/* The cluster has a new id. Returns true if a tenure has changed. */
bool tier_state_forked(struct tier_state *state);
void tier_state_topic_purged(struct tier_state *state,
                             const struct image_topic *topic);
void tier_state_recovered(struct tier_state *state,
                          struct tier_recovery recovery);
/* Emits the state as records. The claims come last, so that a partly loaded
 * image confirms no ownership. */
void tier_state_dump(const struct tier_state *state,
                     void (*each)(void *arg, const struct tier_record *record),
                     void *arg);
void tier_state_clear(struct tier_state *state);

#endif
