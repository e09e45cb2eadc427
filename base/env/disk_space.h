/* How much may still be written to the disk of the data directory, and what is
 * kept of it.
 *
 * What a broker has taken must settle, or its log cannot be used again: nobody
 * could be elected then, and nothing trimmed or deleted to make room. So
 * records of clients are refused while there is room for all that and for what
 * is under way (DISK_LOW), and records of anybody when others have used up half
 * of it (DISK_FULL). Others may use up all: for that a file is kept that holds
 * some of the space, and goes when it is needed.
 *
 * Made and freed on the first shard; the rest is callable from any shard's
 * thread. NULL for a space is one that never ends. */
#ifndef BASE_ENV_DISK_SPACE_H
#define BASE_ENV_DISK_SPACE_H

#include "base/env/env.h"

struct disk_space;

enum disk_level { DISK_ROOM, DISK_LOW, DISK_FULL };

/* Looks for the first time before it returns; gives the kept file back if the
 * disk is full, for a start needs some blocks. */
struct disk_space *disk_space_new(struct env *env, const char *dir,
                                  unsigned n_shards);
/* Nobody else uses it any more. */
void disk_space_free(struct disk_space *space);

enum disk_level disk_space_level(const struct disk_space *space);
/* Clients are refused, or soon will be. */
bool disk_space_runs_low(const struct disk_space *space);
/* Will much of it be free even when all is settled that was taken? Who writes
 * ahead of need asks: what makes room on a full disk needs some. */
bool disk_space_is_ample(const struct disk_space *space);
/* A shard has taken so much into its log, to be written to other files later;
 * and so much of all that it ever took is not written yet. Both from its own
 * thread. */
void disk_space_take(struct disk_space *space, unsigned shard, uint64_t bytes);
void disk_space_owed(struct disk_space *space, unsigned shard, uint64_t bytes);
/* A write found no space, or would not: the kept file goes. Not earlier, or who
 * fills the disk would get that too. */
void disk_space_ran_out(struct disk_space *space);
/* How much may be written now where all is to be settled at last: the rest is
 * for what makes room (`frees`), which may have nearly all. */
uint64_t disk_space_spare(const struct disk_space *space, bool frees);
/* Is there room for so much more? On a full disk for little only, since that
 * may be what makes room; if the kept file has it, there will be soon. */
bool disk_space_fits(struct disk_space *space, uint64_t bytes);
/* May a shard's log that has `bytes` grow by so many more? All logs together
 * leave most of the disk to what they are settled into. */
bool disk_space_for_log(const struct disk_space *space, uint64_t bytes,
                        uint64_t more);
/* The size up to which that lets a shard's log grow. */
uint64_t disk_space_log_share(const struct disk_space *space);

#endif
