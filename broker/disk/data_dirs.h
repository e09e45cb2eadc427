/* The directories of `log.dirs`: which are present, and which holds each
 * replica.
 *
 * The first directory holds the shards' WALs and checkpoints, and the metadata.
 * Every directory has replicas under `partitions`, and a `meta.properties` that
 * identifies its broker. Each other directory also records the first
 * directory's id, because its data is unusable without that WAL. The file
 * `directories` in the first directory lists the others, so the broker notices
 * a missing or unmounted directory. The replicas of such a directory stay
 * offline, and are not recreated empty.
 *
 * Call data_dirs_open before the shards start, and data_dirs_free after they
 * stop. The other functions may be called on any shard. */
#ifndef BROKER_DISK_DATA_DIRS_H
#define BROKER_DISK_DATA_DIRS_H

#include <stdatomic.h>

#include "base/env/disk_space.h"
#include "config/log_dirs.h"
#include "metadata/member/identity.h"

struct data_dir {
    char *path, *partitions;
    struct uuid id; /* zero if the id could never be read */
    /* Directories on one file system share it. NULL: failed at startup. */
    struct disk_space *space;
    /* Directories on one device share it. NULL: failed at startup. */
    struct io_scheduler *io;
    bool owns_space, owns_io;
    /* The directory failed at startup or later; only a restart clears the
     * flag. */
    atomic_bool failed;
    atomic_int n_replicas; /* includes replicas that are moving here */
};

struct data_dirs;

/* Checks that the first directory of `log.dirs` has not changed. Call it before
 * writing there. Returns ERR_REFUSED with a message. */
MUST_USE enum err data_dirs_check_first(struct env *env,
                                        const struct broker_config *c,
                                        char *why, size_t why_size);
/* Checks that all directories after the first belong to this broker, as
 * data_dirs_open does, but writes nothing. Returns ERR_REFUSED with a
 * message. */
MUST_USE enum err data_dirs_check_others(struct env *env,
                                         const struct broker_config *c,
                                         const struct identity *first,
                                         char *why, size_t why_size);
/* Opens and locks all directories after the first. `first` is the first
 * directory's identity. An unusable directory is logged and marked as failed.
 * Returns ERR_REFUSED or ERR_BUSY with a message if a directory belongs to
 * another broker. */
MUST_USE enum err data_dirs_open(struct env *env, const struct broker_config *c,
                                 const struct identity *first,
                                 unsigned n_shards, struct data_dirs **out,
                                 char *why, size_t why_size);
void data_dirs_free(struct data_dirs *dirs); /* accepts NULL */

int data_dirs_count(const struct data_dirs *dirs);
struct data_dir *data_dir(struct data_dirs *dirs, int i);
/* The index of a directory, by its path as a client sends it, or -1. */
int data_dirs_find(const struct data_dirs *dirs, const char *path, size_t size);

/* Checks that the same disk is still mounted, so that no files are created in
 * the wrong place. Returns ERR_LOST if not. Runs on a worker. */
MUST_USE enum err data_dir_check_mounted(struct env *env,
                                         const struct data_dir *dir,
                                         node_id node);

/* The index of the directory in which startup found the replica, or -1. Returns
 * DATA_DIR_IN_DOUBT if the replica was moving between directories, and the
 * directory that would show the outcome is missing. */
#define DATA_DIR_IN_DOUBT (-2)
int data_dirs_of_replica(const struct data_dirs *dirs, const struct uuid *topic,
                         replica_id replica);
/* Whether a previously used directory is missing. If so, any replica that was
 * not found may be in that directory. */
bool data_dirs_lack_one(const struct data_dirs *dirs);
/* data_dirs_all_open reports that the shards have opened all their replicas.
 * data_dirs_offline adds `n`, which may be negative, to the offline count. */
void data_dirs_all_open(struct data_dirs *dirs);
void data_dirs_offline(struct data_dirs *dirs, int n);
/* Called periodically on a worker. Forgets the missing directories once all
 * replicas are open and none is offline. An empty directory in log.dirs is then
 * treated as new at the next start. */
void data_dirs_forget_missing(struct env *env, struct data_dirs *dirs);
/* The file `directories`. Not while data_dirs_forget_missing runs. */
bool data_dirs_list_is_missing(struct env *env, const struct data_dirs *dirs);
MUST_USE enum err data_dirs_save_list(struct env *env,
                                      const struct data_dirs *dirs);
/* Whether an earlier directory that has not failed has the same free space, so
 * that a sum must skip this one. */
bool data_dirs_repeats_space(const struct data_dirs *dirs, int i);
/* Whether any directory is full, so that its replicas reject writes. */
bool data_dirs_any_full(const struct data_dirs *dirs);
/* Chooses the directory with the fewest replicas for a new replica, and
 * increments its count. Skips failed directories and those in `cordoned`, which
 * may be NULL. Directories above `high_percent` come last, and full ones after
 * them. */
int data_dirs_choose(struct data_dirs *dirs, const char *cordoned,
                     int high_percent);

#endif
