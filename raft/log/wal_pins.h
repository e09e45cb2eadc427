/* The Raft groups that have entries in the WAL, and their pins. A pin
 * records which entries of one group a WAL file or a chunk of the log buffer
 * holds; neither is reused while it has a pin on an entry that is not
 * flushed to segments. A deleted group stays allocated until no pin refers
 * to it. Runs on the shard's thread. */
#ifndef RAFT_LOG_WAL_PINS_H
#define RAFT_LOG_WAL_PINS_H

#include "base/hash.h"
#include "raft/group.h"

struct log_chunk;
struct wal;
struct wal_file;

struct wal_group {
    struct partition_id id;
    log_index settled;
    log_index bypassed;         /* no later entry has bypassed the WAL */
    uint64_t bypassed_position; /* in the WAL, of the newest one that has */
    /* Where its pin is in the newest chunk and file it wrote to. */
    uint64_t chunk_id, file_generation;
    uint32_t chunk_slot, file_slot;
    /* The same for the last tail chunk, and the highest index moved to one. */
    uint64_t tail_number;
    uint32_t tail_slot;
    log_index moved;
    /* While a chunk is looked through: its pin there and in the file. */
    uint64_t marked, marked_first, marked_upto;
    uint64_t file_marked, file_first, file_upto;
    bool forgotten;         /* only pins may still name it */
    struct wal_group *next; /* of these */
    UT_hash_handle hh;
};

static inline void wal_group_bypassed(struct wal_group *group, log_index index,
                                      uint64_t position)
{
    group->bypassed_position = position;
    if (index.v > group->bypassed.v) {
        group->bypassed = index;
    }
}

struct wal_pin {
    struct wal_group *group; /* NULL: holds nothing any more */
    log_index first, upto;
};
struct wal_pins {
    struct wal_pin *v;
    uint32_t n, capacity;
    uint32_t done; /* those before hold nothing any more */
};

/* The entry lies here. `*slot` is where the group's pin was last time; set to
 * where it is. `known`: *slot speaks of these pins. */
void wal_pins_note(struct wal_pins *pins, struct wal_group *group,
                   log_index index, bool known, uint32_t *slot);
/* Entries of the group from `first` on are gone. */
void wal_pins_truncate(struct wal_pins *pins, const struct wal_group *group,
                       log_index first);
/* Groups that were forgotten hold nothing. */
void wal_pins_drop_forgotten(struct wal_pins *pins);
/* Forgets all, keeps the memory of a small list. */
void wal_pins_clear(struct wal_pins *pins);

/* ---- groups -------------------------------------------------------------- */
struct wal_groups {
    struct wal_group *by_id;     /* uthash */
    struct wal_group *forgotten; /* deleted, but pins may still refer to them */
    uint32_t n_forgotten;
};

struct wal_group *wal_group_find(struct wal *wal,
                                 const struct partition_id *id);
struct wal_group *wal_group_get(struct wal *wal, const struct partition_id *id);
/* Everything of a group that recovery or a running log forgets. */
void wal_group_truncate(struct wal *wal, struct wal_group *group,
                        log_index first);
void wal_group_forget(struct wal *wal, struct wal_group *group);
/* Takes forgotten groups out of all pins: once for many of them. */
void wal_forgotten_drop(struct wal *wal);
/* An entry of `group` lies in this chunk and file; either may be NULL. */
void wal_pin(struct wal_group *group, struct log_chunk *chunk,
             struct wal_file *file, log_index index);
/* Calls wal_forgotten_drop once enough deleted groups have accumulated. */
void wal_groups_collect(struct wal *wal);
void wal_groups_free(struct wal *wal);

#endif
