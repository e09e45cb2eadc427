/* The replicated delivery state of all share groups in one partition. Pure: it
 * depends only on the control entries that were applied, never on the log's
 * offsets, the configuration or the time. Requires LEVEL_QUEUES.
 *
 * Formats, big-endian; a blob is a u32 length and its bytes:
 *   ranges    u32 count, each: i64 first, i64 last, i64 until, u8 state,
 *             u8 delivery count
 *   entry     u8 kind, blob group, i64 epoch, i64 start offset, ranges
 *   snapshot  u32 count, each: blob group, i64 epoch, i64 generation,
 *             bool deleted, the first five u64 of share_totals, ranges
 *
 * Only at LEVEL_RECOVERY do entries have scheduled ranges or invalid times. The
 * snapshot of a state with either has, in place of its ranges: u32 0xffffffff,
 * u64 invalid times, u32 count, and packed ranges (share_map.h). */
#ifndef PARTITION_SHARE_SHARE_TABLE_H
#define PARTITION_SHARE_SHARE_TABLE_H

#include "base/buffer.h"
#include "base/codec/wire.h"
#include "base/err.h"
#include "partition/share/share_map.h"

/* The running totals that struct share_stats reports under the same names. */
struct share_totals {
    uint64_t accepted, redeliveries, dead_letters, discarded, expired;
    uint64_t invalid_times;
};

struct share_state {
    struct share_state *prev, *next;
    int64_t epoch;      /* from the newest INITIALIZE, RESET or DELETE */
    int64_t generation; /* the epoch at which this state was created */
    bool deleted;       /* kept only to fence older epochs */
    struct share_totals totals;
    struct share_map map;  /* empty while the start offset is unknown */
    struct wire_str group; /* refers to `name` */
    char name[];
};

/* A zeroed table is empty. */
struct share_table {
    struct share_state *states; /* oldest first */
    /* Counts removed states. Pointers to states stay valid while the count is
     * unchanged. */
    uint32_t n_removed;
    /* Set if earlier entries were lost. A group without state then starts at
     * offset 0, so that its records are delivered again rather than never. */
    bool recreates_groups;
};

enum share_entry_kind {
    SHARE_ENTRY_INITIALIZE = 1,
    SHARE_ENTRY_RESET = 2,
    SHARE_ENTRY_DELETE = 3,
    /* The following kinds are ignored unless the entry's epoch equals the
     * state's generation. */
    SHARE_ENTRY_START = 4, /* sets a start offset that was unknown */
    SHARE_ENTRY_UPDATE = 5,
    /* Adds to the count of invalid delivery times. The entry's `start_offset`
     * field holds the increment. */
    SHARE_ENTRY_INVALID_TIMES = 6,
};

struct share_entry {
    enum share_entry_kind kind;
    struct wire_str group;
    int64_t epoch;
    int64_t start_offset;        /* INITIALIZE, RESET, START; -1: unknown */
    struct share_ranges changes; /* UPDATE: the ranges' new states */
};

void share_entry_encode(const struct share_entry *entry, struct buffer *out);
/* Applies a control entry. Returns false, and changes nothing, if the entry is
 * malformed. */
MUST_USE bool share_table_apply(struct share_table *table, const uint8_t *data,
                                size_t size);

bool share_id_is_valid(struct wire_str group);
/* Returns the group's state, even if it is marked deleted, or NULL. */
struct share_state *share_table_find(const struct share_table *table,
                                     struct wire_str group);
/* Whether the group already has state, or the table has space for another
 * group. */
bool share_table_admits(const struct share_table *table, struct wire_str group);
uint64_t share_table_range_count(const struct share_table *table);
void share_table_clear(struct share_table *table);
/* Replaces the states of `to` with those of `from`, which becomes empty. */
void share_table_move(struct share_table *to, struct share_table *from);

void share_table_save(const struct share_table *table, struct buffer *out);
/* Loads a snapshot into an empty table, which stays empty after ERR_CORRUPT. */
MUST_USE enum err share_table_load(struct share_table *table,
                                   const uint8_t *data, size_t size);

#endif
