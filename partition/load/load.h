/* Loads a replica's flushed state from its files, on a worker.
 *
 * The worker never sees the replica. It gets a copy: a `struct partition` that
 * has the replica's name and flushed state, but no shard and no Raft group, and
 * that nothing else uses. The shard's thread then adopts the result in one
 * step. replica_files.h decides when that happens. */
#ifndef PARTITION_LOAD_LOAD_H
#define PARTITION_LOAD_LOAD_H

#include "base/prng.h"
#include "partition/storage/segment.h"
#include "partition/tier/tier_list.h"

struct disk_space;
struct partition;

/* Only in a copy: what its worker cannot ask the shard, and what it found. */
struct load_facts {
    bool has_group; /* the WAL or the checkpoint knows the replica */
    bool log_is_intact, is_alone;
    bool may_lose; /* the feature level allows a rebuild that is not exact */
    struct disk_space *space;
    uint64_t now_ms;
    struct prng prng;
    uint64_t active_file_bytes;
    enum err status;
};

/* ---- on the shard's thread ----------------------------------------------- */
/* `p` must outlive the copy. */
struct partition *load_copy_new(const struct partition *p);
/* Gives the copy the state that a transfer is about to switch to. */
void load_copy_set_state(struct partition *copy, const struct log_state *state,
                         kafka_offset log_start, const struct tier_list *tier);
void load_copy_free(struct partition *copy); /* NULL is fine */
/* Takes over what was loaded, and returns the load's result. After an error,
 * the replica is unusable. */
enum err load_adopt(struct partition *p, struct partition *copy);

/* ---- on a worker, with a copy -------------------------------------------- */
/* Loads the files, and rebuilds corrupt ones as far as the salvage mode allows.
 * Removes the leftover files, but only if everything was loaded. */
void load_files(struct partition *copy);
/* Only loads: rebuilds nothing and removes nothing. */
MUST_USE enum err load_verified(struct partition *copy);
/* Applies the entry that the cursor has just read to the state in memory. */
MUST_USE enum err load_replay(struct partition *copy, struct segment_view *v,
                              const struct side_cursor *c,
                              const struct side_entry *e);

#endif
