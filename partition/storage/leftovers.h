/* Files in a replica's directory that its checkpoint does not name.
 *
 * If the replica's log is intact, they remain from an interrupted flush,
 * compaction, transfer or removal, and are deleted: at startup, or once the
 * replica has flushed again. Otherwise they may be the last good copy. They are
 * renamed to NAME.aside, and deleted when the replica has recovered its log
 * from a leader. If the recovery lost data, the files become NAME.saved, which
 * only the operator deletes. */
#ifndef PARTITION_STORAGE_LEFTOVERS_H
#define PARTITION_STORAGE_LEFTOVERS_H

#include "partition/partition.h"

struct segment;
struct removal_cause;

struct leftovers {
    bool aside; /* there are .aside files */
    bool keep;  /* the .aside files must still be renamed to .saved */
    /* A job has left files behind, which are deleted once this index is
     * flushed. 0: none has. */
    log_index sweep_at;
    /* Only in a worker's copy: the segments that have a .corrupt file. */
    struct segment *corrupt;
    size_t n_corrupt;
};

static inline bool leftovers_are_aside(const struct leftovers *l)
{
    return l->aside;
}

/* ---- on a worker, with a copy of the replica (load.h) -------------------- */
/* Deletes or renames the leftover files. Call after loading the files that the
 * checkpoint names. */
MUST_USE enum err leftovers_sweep(struct partition *p);
/* Whether leftovers_sweep would rename them to .aside. */
bool leftovers_go_aside(const struct partition *p);
/* Renames the replica's files to .aside, including those that the checkpoint
 * names. */
MUST_USE enum err leftovers_set_all_aside(struct partition *p);
/* Turns .aside files into .saved files. */
void leftovers_keep(struct partition *p);
/* Renames the files of a segment that has left the log to .saved. If that
 * fails, the next start does it. Needs no copy. */
void leftovers_save_segment(const struct partition *p,
                            const struct segment *segment,
                            const struct removal_cause *cause);

/* ---- on the shard's thread ----------------------------------------------- */
/* Takes over what a worker has found and changed. */
void leftovers_adopt(struct partition *p, struct partition *copy);
/* Call when a flush or a transfer has ended without a checkpoint that names its
 * files. They may hold records that are deleted later. */
void leftovers_expect(struct partition *p);
/* Call when a file that no checkpoint names could not be deleted. The same on a
 * worker's copy. */
void leftovers_retry(struct partition *p);
/* Deletes those files and the .aside files on a worker, once the replica has
 * recovered its log. */
void leftovers_maintain(struct partition *p);

#endif
