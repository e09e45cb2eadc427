/* Tracks the free space on a data directory's file system, and keeps a reserve.
 *
 * WAL space can be reused only after its records are flushed to segments. If
 * the disk had no space for that flush, no leader could be elected, and nothing
 * could be trimmed or deleted. So clients' records are rejected while a margin
 * remains for all unflushed and in-flight data (DISK_LOW). All records are
 * rejected once half of the margin is gone (DISK_FULL). Other programs can
 * still fill the disk, so a reserve file holds space that can be released.
 *
 * The broker's own copies (struct disk_copy) only borrow free space. The levels
 * are computed as if their files did not exist, and a copy gives way before
 * clients need its space.
 *
 * Create and free the tracker on shard 0. The other functions may be called on
 * any shard. A NULL `space` stands for an unlimited disk. */
#ifndef BASE_ENV_DISK_SPACE_H
#define BASE_ENV_DISK_SPACE_H

#include "base/env/env.h"

struct disk_space;

enum disk_level { DISK_ROOM, DISK_LOW, DISK_FULL };

/* Creates the tracker, and measures the free space before returning. Releases
 * the reserve file if the disk is full, because startup needs a few blocks. */
struct disk_space *disk_space_new(struct env *env, const char *dir,
                                  unsigned n_shards);
/* Adds a directory that shares the free space, before the shards start. The
 * disk needs only one reserve file, so this directory's is deleted. */
void disk_space_share(struct disk_space *space, const char *dir);
/* Call only after the other shards have stopped using `space`. */
void disk_space_free(struct disk_space *space);

/* The free space that clients' records may not use, on a disk of this size. */
uint64_t disk_space_margin(uint64_t total);
/* The disk's size and free space at the last check, about a second ago. False:
 * no check has succeeded. */
bool disk_space_measured(const struct disk_space *space, uint64_t *total,
                         uint64_t *available);
/* The free space that will remain once the WAL is flushed and the replica
 * transfers in progress have ended, and how much of it records may use. */
uint64_t disk_space_unclaimed(const struct disk_space *space);
uint64_t disk_space_writable(const struct disk_space *space);
enum disk_level disk_space_level(const struct disk_space *space);
/* Whether client writes are being rejected, or soon will be. */
bool disk_space_runs_low(const struct disk_space *space);
/* Whether that is so even without the disposable files, so that only deleting
 * clients' data can help. */
bool disk_space_needs_purge(const struct disk_space *space);
/* Whether copies of data that is stored elsewhere should be removed. This is
 * true well before the disk runs low. */
bool disk_space_is_tight(const struct disk_space *space);
/* Whether a cache may grow without making the disk tight. */
bool disk_space_allows_cache(const struct disk_space *space);
/* Whether plenty of space will remain after the WAL is flushed. Check this
 * before preallocating, because freeing space on a full disk also needs
 * space. */
bool disk_space_is_ample(const struct disk_space *space);
/* Whether, beyond that, an eighth of the disk is free, so that files may be
 * kept only for speed. */
bool disk_space_has_surplus(const struct disk_space *space);
/* disk_space_take counts bytes that a shard has appended to its WAL and will
 * flush to segments later. disk_space_owed sets how many of all those bytes are
 * still unflushed. Call both on that shard's thread. */
void disk_space_take(struct disk_space *space, unsigned shard, uint64_t bytes);
void disk_space_owed(struct disk_space *space, unsigned shard, uint64_t bytes);
/* Reports that a write failed, or would fail, for lack of space. The reserve
 * file is released only then, because a program that is filling the disk would
 * consume space that was released earlier. */
void disk_space_ran_out(struct disk_space *space);
/* The same for a step that cannot be cancelled, and will free `bytes`. It may
 * also get the blocks that are kept for startup, if it returns more. */
void disk_space_ran_out_freeing(struct disk_space *space, uint64_t bytes);
/* How many bytes may be written to segments now. Set `frees` for a write that
 * will free space: such a write may use nearly all the space that is held back
 * from other writes. */
uint64_t disk_space_spare(const struct disk_space *space, bool frees);
/* Whether `bytes` more may be written. A full disk still allows small writes,
 * because they may free space. If the reserve file can cover the write, it is
 * released, so that a retry succeeds. */
bool disk_space_fits(struct disk_space *space, uint64_t bytes);
/* Sets the size of a shard's WAL. Call on that shard's thread. */
void disk_space_set_log(struct disk_space *space, unsigned shard,
                        uint64_t bytes);
/* Whether a WAL may grow by `more`. All WALs together must leave most of the
 * disk to segments. */
bool disk_space_for_log(const struct disk_space *space, uint64_t more);
/* Whether `more` bytes of WAL would leave as much space for records. */
bool disk_space_has_twice(const struct disk_space *space, uint64_t more);
/* A shard's equal part of what all WALs may still grow by. */
uint64_t disk_space_log_headroom(const struct disk_space *space);
/* The largest WAL file that a shard without load should have. */
uint64_t disk_space_idle_log_file(const struct disk_space *space);

/* ---- copies -------------------------------------------------------------- */
/* The structs below start zeroed, and one thread at a time may use each. */

/* A required copy (a repair, a directory move) may take the space that optional
 * copies (erasure, compaction) have reserved. */
enum disk_rank { DISK_OPTIONAL, DISK_REQUIRED, N_DISK_RANKS };

/* The space for the files that one job writes. */
struct disk_copy {
    struct disk_space *space;
    enum disk_rank rank;
    uint64_t reserved, written; /* `reserved` includes `written` */
};

/* Files that are about to be deleted, or that their owner deletes when the disk
 * is tight. */
struct disk_disposable {
    struct disk_space *space;
    uint64_t bytes;
    uint64_t borrowed; /* the part of `bytes` that a copy had reserved */
};

/* A job that waits for space. */
struct disk_wait {
    struct disk_space *space;
    uint64_t bytes; /* 0: it does not wait */
};

/* Whether a new copy of this size could be reserved now. All copies together
 * leave twice the margin free, or a quarter of the free space if that is less:
 * they must also run on a full disk, because they may free space. */
bool disk_copy_fits(struct disk_space *space, enum disk_rank rank,
                    uint64_t bytes);
/* Raises the reservation to `bytes` in total. False: they do not fit, and the
 * reservation is unchanged. */
MUST_USE bool disk_copy_reserve(struct disk_copy *copy,
                                struct disk_space *space, enum disk_rank rank,
                                uint64_t bytes);
/* Sets the size of the copy's files, and raises the reservation to it. */
void disk_copy_wrote(struct disk_copy *copy, uint64_t bytes);
/* Whether clients or a required copy need the reserved space. Check this before
 * each step, and if so, stop and delete the files. */
bool disk_copy_must_yield(const struct disk_copy *copy);
/* Whether writes would still be accepted if all required copies stayed, as a
 * moved replica does. */
bool disk_copy_may_stay(const struct disk_copy *copy);
/* Ends the reservation, and adds `bytes` to `files`: the size of the files that
 * the copy has replaced, or of its own if it was abandoned. */
void disk_copy_end(struct disk_copy *copy, struct disk_disposable *files,
                   uint64_t bytes);
/* Whether files were deleted, or are about to be, whose space the last check
 * did not show as free. A copy that does not fit may then fit in a moment. */
bool disk_space_is_returning(struct disk_space *space);

/* Sets the size of files that are not a copy's, such as a cache. */
void disk_disposable_set(struct disk_disposable *files,
                         struct disk_space *space, uint64_t bytes);
/* Call once the files are deleted. They still count until a check shows their
 * space as free, for at most ten seconds. */
void disk_disposable_deleted(struct disk_disposable *files);

/* Sets the bytes that the job waits for; 0 ends the wait. Returns whether the
 * wait has just begun. */
bool disk_wait_set(struct disk_wait *wait, struct disk_space *space,
                   uint64_t bytes);

struct disk_copy_stats {
    uint64_t reserved_bytes, waiting_jobs, waiting_bytes;
};
/* Adds this disk's figures to `sum`. */
void disk_space_add_stats(struct disk_space *space,
                          struct disk_copy_stats *sum);

#endif
