/* Tracks the free space on a data directory's disk, and keeps a reserve.
 *
 * WAL space can be reused only after its records are flushed to segments. If
 * the disk had no space for that flush, no leader could be elected, and nothing
 * could be trimmed or deleted. So clients' records are rejected while a margin
 * remains for all unflushed and in-flight data (DISK_LOW). All records are
 * rejected once half of the margin is gone (DISK_FULL). Other programs can
 * still fill the disk, so a reserve file holds space that can be released.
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

#endif
