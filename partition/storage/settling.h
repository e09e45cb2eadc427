/* Flushes applied entries from the WAL to segments ("settling"), and
 * restores the flushed state at startup. Only applied entries are flushed,
 * and the flushed state advances only when the shard's checkpoint names it.
 * The shard's thread plans a flush; a worker
 * writes it (segment.h). */
#ifndef PARTITION_STORAGE_SETTLING_H
#define PARTITION_STORAGE_SETTLING_H

#include "partition/epoch.h"
#include "partition/partition.h"
#include "partition/storage/segment.h"
#include "partition/tier/tier_list.h"

struct log_entry;

struct segment_flush {
    /* The state after the last flush, which describes the active segment. */
    struct log_state state;
    kafka_offset log_start; /* as of the last flush */
    struct tier_list tier;  /* as of the last flush */
    log_index bad_snapshot; /* a corrupt producer snapshot, to be replaced */
    bool dir_made;
    bool snapshot_wanted; /* the next flush writes a snapshot */
    bool
        unusable; /* the files could not be loaded (raft/recovery/unusable.h) */
    bool awaits_load; /* and a load is running, or lacked descriptors */
    /* The salvage mode for the first load, or the mode of the last failed
     * load. */
    enum salvage_mode salvage;
};

static inline void flush_init(struct segment_flush *f, enum salvage_mode mode)
{
    f->salvage = mode;
}

static inline bool flush_is_unusable(const struct segment_flush *f)
{
    return f->unusable;
}

static inline bool flush_awaits_load(const struct segment_flush *f)
{
    return f->unusable && f->awaits_load;
}

static inline enum salvage_mode flush_salvage_tried(
    const struct segment_flush *f)
{
    return f->salvage;
}

static inline const struct log_state *flush_state(const struct segment_flush *f)
{
    return &f->state;
}

static inline kafka_offset flush_log_start(const struct segment_flush *f)
{
    return f->log_start;
}

static inline const struct tier_list *flush_tier(const struct segment_flush *f)
{
    return &f->tier;
}

/* A restart needs no segment below this offset. */
static inline kafka_offset flush_local_start(const struct segment_flush *f)
{
    return tier_list_local_start(&f->tier, f->log_start);
}

static inline void flush_free(struct segment_flush *f)
{
    tier_list_free(&f->tier);
}

/* These implement group_ops.restore, settle_begin and settled. */
enum err settled_restore(void *sm, log_index settled, raft_term_t term,
                         const uint8_t *blob, uint32_t size);
bool settle_begin(void *sm, struct settle_job *job);
void settle_end(void *sm, struct settle_job *job);
/* Whether this entry would start a new segment if it came at `position` of the
 * active segment. */
bool settle_would_roll(struct partition *p, const struct log_entry *e,
                       uint64_t position);
/* The producer snapshot at `bad` is corrupt. Peers have no identical copy, so
 * this triggers a flush that writes a new one from memory. */
void flush_renew_snapshot(struct partition *p, log_index bad);

/* Triggers a snapshot after a segment index was rebuilt, because replaying the
 * new index may not reproduce the state in memory. */
void flush_index_rebuilt(struct partition *p, uint64_t aborted_slot);
/* Empties the state of the producers and the share groups. */
void flush_forget_state(struct partition *p);

/* Encodes a state for a checkpoint, and returns its size. */
uint32_t settled_encode(const struct log_state *state, kafka_offset log_start,
                        const struct epochs *epochs,
                        const struct tier_list *tier,
                        uint8_t blob[SETTLE_BLOB_MAX]);
/* Decodes the state of a log that ends at state->index and `term`. After
 * ERR_CORRUPT the outputs may be partly filled. */
MUST_USE enum err settled_decode(const uint8_t *blob, uint32_t size,
                                 raft_term_t term, struct log_state *state,
                                 kafka_offset *log_start, struct epochs *epochs,
                                 struct tier_list *tier);
/* The next flush writes the state snapshot again. */
void flush_request_snapshot(struct partition *p);
/* Call periodically. Requests an early flush if a job depends on it. */
void flush_maintain(struct partition *p);
void flush_check(const struct partition *p);

#endif
