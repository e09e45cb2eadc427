/* The directories of `log.dirs`: which of them are there, and which has the
 * files of a replica.
 *
 * The first has the shards' logs and checkpoints, and the metadata; each has
 * replicas below `partitions`, and a `meta.properties` that says whose it is.
 * In those of the others is the id of the first one: nothing there can be used
 * without its log. The first has a list of the others (`directories`): one that
 * is not there, or is empty because its disk is not mounted, is known by it.
 * Its replicas stay offline then, and are not begun again with nothing.
 *
 * Opened before the shards begin and freed after they ended; all else is
 * callable from every shard. */
#ifndef BROKER_DISK_DATA_DIRS_H
#define BROKER_DISK_DATA_DIRS_H

#include <stdatomic.h>

#include "base/env/disk_space.h"
#include "config/log_dirs.h"
#include "metadata/member/identity.h"

struct data_dir {
    char *path, *partitions;
    struct uuid id; /* zero: not known, it never could be read */
    struct disk_space *space;
    atomic_bool failed;    /* or was not usable at the start: until the next */
    atomic_int n_replicas; /* counted are those on their way as well */
};

struct data_dirs;

/* Is the first directory of `log.dirs` the one that has been it so far? Before
 * anything is written there. ERR_REFUSED and a sentence. */
MUST_USE enum err data_dirs_check_first(struct env *env,
                                        const struct broker_config *c,
                                        char *why, size_t why_size);
/* Is one of the others somebody else's, as data_dirs_open would find? Writes
 * nothing. ERR_REFUSED and a sentence. */
MUST_USE enum err data_dirs_check_others(struct env *env,
                                         const struct broker_config *c,
                                         const struct identity *first,
                                         char *why, size_t why_size);
/* Opens and locks the others; `first` is the identity of the first. One that
 * cannot be used has failed, and is told of in the log. ERR_REFUSED, ERR_BUSY
 * and a sentence: one is somebody else's. */
MUST_USE enum err data_dirs_open(struct env *env, const struct broker_config *c,
                                 const struct identity *first,
                                 unsigned n_shards, struct data_dirs **out,
                                 char *why, size_t why_size);
void data_dirs_free(struct data_dirs *dirs); /* NULL is fine */

int data_dirs_count(const struct data_dirs *dirs);
struct data_dir *data_dir(struct data_dirs *dirs, int i);
/* By its path, as a client writes it; -1: there is none. */
int data_dirs_find(const struct data_dirs *dirs, const char *path, size_t size);

/* Is it still there? Another one, or none, may be mounted since, and files
 * would be made in the wrong place. For workers. ERR_LOST: it is not. */
MUST_USE enum err data_dir_look(struct env *env, const struct data_dir *dir,
                                node_id node);

/* Which directory had the files of this replica at the start; -1: none that is
 * there; DATA_DIR_IN_DOUBT: it was on its way, and what would say from where to
 * where is not there. */
#define DATA_DIR_IN_DOUBT (-2)
int data_dirs_of_replica(const struct data_dirs *dirs, const struct uuid *topic,
                         replica_id replica);
/* One that had replicas was not there: what is nowhere may be in it. */
bool data_dirs_lack_one(const struct data_dirs *dirs);
/* What the shards opened is all that there was; `n` more replicas are offline
 * from now on, or fewer. */
void data_dirs_all_open(struct data_dirs *dirs);
void data_dirs_offline(struct data_dirs *dirs, int n);
/* For a worker, now and then: once all are open and none is offline, nobody
 * needs those that were not there. They are forgotten, and an empty one that is
 * named is a new one at the next start. */
void data_dirs_forget_missing(struct env *env, struct data_dirs *dirs);
/* One is full, and what has replicas there takes no records. */
bool data_dirs_any_full(const struct data_dirs *dirs);
/* For a replica without files: of those that have not failed and are not
 * cordoned by this list (or NULL) the one with the fewest, and counts it there.
 */
int data_dirs_choose(struct data_dirs *dirs, const char *cordoned);

#endif
