#include "broker/disk/data_dirs.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/env/scheduler/env_device.h"
#include "base/env/scheduler/io_scheduler.h"
#include "base/crc32c.h"
#include "base/env/restore/file_restore.h"
#include "base/hash.h"
#include "base/limits.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "metadata/placement/space.h"
#include "broker/disk/kafka_dir.h"
#include "partition/storage/relocate.h"
#include "partition/storage/removal/removal.h"

#define LIST_NAME "directories"
#define LIST_MAX ((size_t)LIMIT_DATA_DIRS * 4 * LIMIT_PATH)

/* The directories that hold a replica's files. -1 means none. */
struct replica_files {
    struct replica_key {
        struct uuid topic;
        replica_id replica;
    } key;
    int dir; /* the directory with the valid copy, or DATA_DIR_IN_DOUBT */
    /* Remains of a move (partition/storage/relocate.h): `copy` holds the
     * unfinished destination, and `left` holds the abandoned source. */
    int copy, left;
    int empty;  /* holds the replica's subdirectory without any files */
    char *name; /* that subdirectory, if `copy`, `left` or `empty` is set */
    UT_hash_handle hh;
};

/* An entry of the `directories` file in the first data directory. */
struct listed_dir {
    struct uuid id;
    char *path;
    bool seen; /* the directory was found at this startup */
};

struct data_dirs {
    int n;
    atomic_bool lacks_one, all_open;
    atomic_int n_offline;
    bool told;                      /* the offline replicas were logged */
    struct replica_files *replicas; /* uthash */
    struct data_dir all[LIMIT_DATA_DIRS];
    int n_listed;
    struct listed_dir listed[2 * LIMIT_DATA_DIRS];
};

/* ---- the list ------------------------------------------------------------ */
enum err data_dirs_save_list(struct env *env, const struct data_dirs *dirs)
{
    char path[LIMIT_PATH], id[UUID_TEXT_SIZE];
    struct buffer text = {0};
    snprintf(path, sizeof path, "%s/" LIST_NAME, dirs->all[0].path);
    for (int i = 0; i < dirs->n_listed; i++) {
        const struct listed_dir *one = &dirs->listed[i];
        uuid_format(&one->id, id);
        buffer_append(&text, id, strlen(id));
        buffer_append(&text, " ", 1);
        buffer_append(&text, one->path, strlen(one->path));
        buffer_append(&text, "\n", 1);
    }
    char crc[32];
    int n = snprintf(crc, sizeof crc, "crc32c=%08x\n",
                     crc32c(0, text.data, text.size));
    buffer_append(&text, crc, (size_t)n);
    enum err e = env_file_write_whole(env, path, text.data, text.size);
    buffer_free(&text);
    return e;
}

bool data_dirs_list_is_missing(struct env *env, const struct data_dirs *dirs)
{
    char path[LIMIT_PATH];
    snprintf(path, sizeof path, "%s/" LIST_NAME, dirs->all[0].path);
    return dirs->n_listed > 0 && env_path_is_missing(env, path);
}

/* Parses the `directories` file: one id and path per line, then a line with the
 * checksum of all earlier lines. */
static bool list_parse(struct data_dirs *dirs, char *text)
{
    char *at = text;
    unsigned crc;
    for (char *end; (end = strchr(at, '\n')) != NULL; at = end + 1) {
        struct listed_dir *one = &dirs->listed[dirs->n_listed];
        if (sscanf(at, "crc32c=%x", &crc) == 1) {
            return crc == crc32c(0, text, (size_t)(at - text));
        }
        *end = '\0';
        size_t n = strlen(at);
        bool fits = n > UUID_TEXT_SIZE && n < LIMIT_PATH &&
                    dirs->n_listed < 2 * LIMIT_DATA_DIRS;
        if (fits) {
            char id[UUID_TEXT_SIZE] = "";
            memcpy(id, at, sizeof id - 1);
            fits = at[UUID_TEXT_SIZE - 1] == ' ' && uuid_parse(id, &one->id);
            one->path = mem_strdup(at + UUID_TEXT_SIZE);
            one->seen = false;
            dirs->n_listed++;
        }
        *end = '\n';
        if (!fits) {
            return false;
        }
    }
    return false;
}

static void list_forget(struct data_dirs *dirs)
{
    while (dirs->n_listed > 0) {
        mem_free(dirs->listed[--dirs->n_listed].path);
    }
}

static void list_load(struct env *env, struct data_dirs *dirs)
{
    char path[LIMIT_PATH];
    void *data = NULL;
    size_t size = 0;
    snprintf(path, sizeof path, "%s/" LIST_NAME, dirs->all[0].path);
    enum err e = env_file_read_whole(env, path, LIST_MAX, &data, &size);
    if (e == ERR_NOT_FOUND) {
        return; /* the broker has never had a second directory */
    }
    char *text = mem_zalloc(size + 1);
    if (e == ERR_OK) {
        memcpy(text, data, size);
    }
    if (e != ERR_OK || !list_parse(dirs, text)) {
        log_warn("disk",
                 "cannot read the list of data directories %s: %s; replicas "
                 "whose files are not found stay offline",
                 path, e != ERR_OK ? err_text(e) : "the file is corrupt");
        list_forget(dirs);
        dirs->lacks_one = true;
    }
    mem_free(text);
    mem_free(data);
}

static struct listed_dir *listed_find(struct data_dirs *dirs,
                                      const struct uuid *id)
{
    for (int i = 0; i < dirs->n_listed; i++) {
        if (uuid_equal(&dirs->listed[i].id, id)) {
            return &dirs->listed[i];
        }
    }
    return NULL;
}

/* Returns a free entry. If the list is full, reuses the oldest missing
 * directory, preferring one that log.dirs does not name. */
static struct listed_dir *listed_allocate(struct data_dirs *dirs)
{
    struct listed_dir *gone = NULL;
    if (dirs->n_listed < 2 * LIMIT_DATA_DIRS) {
        return &dirs->listed[dirs->n_listed++];
    }
    for (int i = dirs->n_listed - 1; i >= 0; i--) {
        struct listed_dir *one = &dirs->listed[i];
        bool named = data_dirs_find(dirs, one->path, strlen(one->path)) >= 0;
        if (!one->seen && (gone == NULL || !named)) {
            gone = one;
        }
    }
    /* The list has twice as many entries as there can be directories, so a full
     * list always has a missing directory. */
    ASSERT(gone != NULL);
    mem_free(gone->path);
    return gone;
}

/* Records the directory under its current path. False if nothing changed. */
static bool listed_put(struct data_dirs *dirs, const struct data_dir *dir)
{
    struct listed_dir *one = listed_find(dirs, &dir->id);
    if (one == NULL) {
        one = listed_allocate(dirs);
        *one = (struct listed_dir){.id = dir->id};
    }
    one->seen = true;
    if (one->path != NULL && strcmp(one->path, dir->path) == 0) {
        return false;
    }
    mem_free(one->path);
    one->path = mem_strdup(dir->path);
    return true;
}

/* ---- ownership ----------------------------------------------------------- */
enum err data_dirs_check_first(struct env *env, const struct broker_config *c,
                               char *why, size_t why_size)
{
    char path[LIMIT_PATH], other[LIMIT_PATH], ignored[1024];
    node_id node = (node_id)broker_config_int(c, "node.id");
    struct identity first, id;
    if (kafka_dir_check(env, c, why, why_size) != ERR_OK) {
        return ERR_REFUSED;
    }
    kafka_dir_warn(env, c);
    (void)config_log_dir(c, 0, path);
    enum err e =
        identity_look(env, path, node, &first, ignored, sizeof ignored);
    if (e != ERR_NOT_FOUND && (e != ERR_OK || uuid_is_zero(&first.first))) {
        /* Either `path` is marked as the first directory, or its identity is
         * unreadable, which is reported when the directory is opened. */
        return ERR_OK;
    }
    bool any = false;
    for (int i = 1; config_log_dir(c, i, other); i++) {
        if (identity_look(env, other, node, &id, ignored, sizeof ignored) !=
            ERR_OK) {
            continue;
        }
        if (uuid_is_zero(&id.first)) {
            snprintf(why, why_size,
                     "log.dirs lists %.300s first, but the write-ahead log and "
                     "the metadata are in %.300s: list that directory first; "
                     "nothing was changed",
                     path, other);
            return ERR_REFUSED;
        }
        any = true;
    }
    if (e == ERR_OK) {
        snprintf(
            why, why_size,
            "log.dirs lists %.300s first, but it holds only replicas: their "
            "write-ahead log and metadata are in a directory that is missing "
            "from log.dirs, or whose disk is not mounted; nothing was changed",
            path);
        return ERR_REFUSED;
    }
    if (any) {
        snprintf(why, why_size,
                 "%.300s, the first directory in log.dirs, is empty, but the "
                 "others hold replicas whose write-ahead log was stored there: "
                 "is its disk mounted? If the disk is lost permanently, empty "
                 "the other directories too, because they are unusable without "
                 "it; nothing was changed",
                 path);
        return ERR_REFUSED;
    }
    return ERR_OK;
}

static enum err check_belongs(const char *path, const struct identity *own,
                              const struct identity *first, char *why,
                              size_t why_size)
{
    if (!uuid_equal(&own->first, &first->directory)) {
        snprintf(why, why_size,
                 "%.400s in log.dirs belongs to another broker, or to a "
                 "previous first directory of this broker; remove it from "
                 "log.dirs, or empty it if its data is not needed",
                 path);
        return ERR_REFUSED;
    }
    return ERR_OK;
}

enum err data_dirs_check_others(struct env *env, const struct broker_config *c,
                                const struct identity *first, char *why,
                                size_t why_size)
{
    char path[LIMIT_PATH];
    for (int i = 1; config_log_dir(c, i, path); i++) {
        struct identity own;
        enum err e = identity_look(env, path, first->node, &own, why, why_size);
        e = e == ERR_OK ? check_belongs(path, &own, first, why, why_size) : e;
        if (e == ERR_REFUSED) {
            return e;
        }
    }
    return ERR_OK;
}

/* Initializes an empty directory, unless the `directories` file shows that the
 * path was used before. */
static enum err open_empty(struct env *env, struct data_dirs *dirs,
                           struct data_dir *dir, const struct identity *first)
{
    for (int i = 0; i < dirs->n_listed; i++) {
        if (strcmp(dirs->listed[i].path, dir->path) == 0) {
            log_error("disk",
                      "the data directory %s held replicas of this broker but "
                      "is now empty: is its disk mounted? Its replicas stay "
                      "offline, and other brokers lead their partitions. If "
                      "the disk was replaced, move them off this broker and "
                      "back with `flotilla partition move`, then restart it",
                      dir->path);
            return ERR_LOST;
        }
    }
    struct identity own = {.node = first->node,
                           .cluster = first->cluster,
                           .first = first->directory};
    while (uuid_is_zero(&own.directory)) {
        uint64_t r[2] = {env_random(env), env_random(env)};
        memcpy(own.directory.b, r, sizeof own.directory.b);
    }
    dir->id = own.directory;
    enum err e = env_dir_make(env, dir->path);
    return e == ERR_OK ? identity_save(env, dir->path, &own) : e;
}

static enum err open_used(struct env *env, struct data_dir *dir,
                          struct identity *own, const struct identity *first,
                          char *why, size_t why_size)
{
    dir->id = own->directory;
    if (check_belongs(dir->path, own, first, why, why_size) != ERR_OK) {
        return ERR_REFUSED;
    }
    if (uuid_equal(&own->cluster, &first->cluster)) {
        return ERR_OK;
    }
    /* Store the cluster id, which did not exist yet when this identity was
     * saved. */
    own->cluster = first->cluster;
    return identity_save(env, dir->path, own);
}

/* Opens and locks one directory. ERR_REFUSED and ERR_BUSY come with a message
 * and abort startup. Other errors are only logged. */
static enum err open_one(struct env *env, struct data_dirs *dirs,
                         struct data_dir *dir, const struct identity *first,
                         char *why, size_t why_size)
{
    struct identity own;
    char reason[1024] = "";
    enum err e =
        identity_look(env, dir->path, first->node, &own, reason, sizeof reason);
    if (e == ERR_REFUSED) {
        snprintf(why, why_size, "%s", reason);
        return e;
    }
    e = e == ERR_OK          ? open_used(env, dir, &own, first, why, why_size)
        : e == ERR_NOT_FOUND ? open_empty(env, dirs, dir, first)
                             : e;
    if (e == ERR_OK) {
        e = env_dir_lock(env, dir->path);
    }
    if (e == ERR_OK) {
        /* Loading the identity also repairs meta.properties or its backup
         * copy. */
        e = identity_load(env, dir->path, first->node, NULL, &own, reason,
                          sizeof reason);
        e = err_is_shortage(e) ? ERR_OK : e;
    }
    if (e == ERR_OK) {
        e = env_dir_make(env, dir->partitions);
    }
    if (e == ERR_BUSY) {
        snprintf(why, why_size,
                 "the data directory %.400s is in use by another running "
                 "broker; stop that broker or change log.dirs",
                 dir->path);
    } else if (e != ERR_OK && e != ERR_REFUSED && e != ERR_LOST) {
        log_error("disk",
                  "the data directory %s cannot be used: %s; its replicas stay "
                  "offline, and other brokers lead their partitions",
                  dir->path, reason[0] != '\0' ? reason : err_text(e));
    }
    return e;
}

enum err data_dir_check_mounted(struct env *env, const struct data_dir *dir,
                                node_id node)
{
    struct identity own;
    char ignored[1024];
    enum err e =
        identity_look(env, dir->path, node, &own, ignored, sizeof ignored);
    if (e == ERR_OK && uuid_equal(&own.directory, &dir->id)) {
        return ERR_OK;
    }
    return e == ERR_IO || err_is_shortage(e) ? e : ERR_LOST;
}

/* ---- replicas ------------------------------------------------------------ */
struct listing {
    struct env *env;
    struct data_dirs *dirs;
    int dir;
};

static struct replica_files *replica_of(struct data_dirs *dirs,
                                        const struct replica_key *key)
{
    struct replica_files *one = NULL;
    HASH_FIND(hh, dirs->replicas, key, sizeof *key, one);
    if (one == NULL) {
        one = mem_zalloc(sizeof *one);
        one->key = *key;
        one->dir = one->copy = one->left = one->empty = -1;
        HASH_ADD(hh, dirs->replicas, key, sizeof one->key, one);
    }
    return one;
}

/* The directory's position in the `directories` file, or -1 for the first data
 * directory, which is not listed. */
static int rank_of(struct data_dirs *dirs, int dir)
{
    const struct listed_dir *one = listed_find(dirs, &dirs->all[dir].id);
    return one == NULL ? -1 : (int)(one - dirs->listed);
}

/* Moves the missing directories to the end of the list. False if nothing
 * moved. */
static bool rank_missing_last(struct data_dirs *dirs)
{
    struct listed_dir missing[2 * LIMIT_DATA_DIRS];
    int n_missing = 0, n_there = 0;
    bool changed = false;
    for (int i = 0; i < dirs->n_listed; i++) {
        const struct listed_dir one = dirs->listed[i];
        int dir = data_dirs_find(dirs, one.path, strlen(one.path));
        if (one.seen && dir >= 0 && !atomic_load(&dirs->all[dir].failed)) {
            dirs->listed[n_there++] = one;
            changed = changed || n_missing > 0;
        } else {
            missing[n_missing++] = one;
        }
    }
    memcpy(dirs->listed + n_there, missing,
           (size_t)n_missing * sizeof *missing);
    return changed;
}

/* Deletes a copy of a replica if another copy is known to be complete
 * (`replaced`). Otherwise only sets the copy aside. */
static void remove_copy(struct env *env, const struct data_dirs *dirs, int dir,
                        const char *name, bool replaced)
{
    char path[LIMIT_PATH];
    if (dir < 0) {
        return;
    }
    snprintf(path, sizeof path, "%s/%s", dirs->all[dir].partitions, name);
    struct removal_cause cause = {.reason = REMOVAL_COPY,
                                  .facts = replaced ? 0 : REMOVAL_LAST_COPY};
    enum err e = removal_apply(env, path, cause);
    const char *result = e == ERR_OK ? "done" : err_text(e);
    if (replaced) {
        log_info("disk",
                 "removing %s, left over from a replica's move between data "
                 "directories: %s",
                 path, result);
    } else {
        log_warn("disk",
                 "renaming %s to *" REMOVAL_SAVED_SUFFIX
                 ", because it is an older or incomplete copy of a replica "
                 "(see `flotilla log kept`): %s",
                 path, result);
    }
}

/* A killed broker can leave name changes that are not durable. If startup
 * chose a directory by them, a power failure could reverse that choice. */
static void make_names_durable(struct env *env, const struct data_dirs *dirs,
                               struct replica_files *one, int dir)
{
    char path[LIMIT_PATH];
    if (dir < 0) {
        return;
    }
    snprintf(path, sizeof path, "%s/%s", dirs->all[dir].partitions, one->name);
    enum err e = env_dir_sync(env, path);
    if (e != ERR_OK) {
        log_error("disk",
                  "cannot fsync %s: %s; the replica stays offline until the "
                  "broker restarts",
                  path, err_text(e));
        one->dir = DATA_DIR_IN_DOUBT;
    }
}

static void remove_empty(struct env *env, const struct data_dirs *dirs,
                         struct replica_files *one)
{
    make_names_durable(env, dirs, one, one->empty);
    if (one->dir != DATA_DIR_IN_DOUBT) {
        remove_copy(env, dirs, one->empty, one->name, true);
    }
}

static void note_replica(void *arg, const char *name)
{
    struct listing *l = arg;
    struct replica_key key;
    char path[LIMIT_PATH];
    memset(&key, 0, sizeof key);
    if (!partition_dir_read(name, &key.topic, &key.replica)) {
        return;
    }
    snprintf(path, sizeof path, "%s/%s", l->dirs->all[l->dir].partitions, name);
    enum relocation_state state = relocation_read_state(l->env, path);
    struct replica_files *one = replica_of(l->dirs, &key);
    if (state == RELOCATION_UNREADABLE || one->dir == DATA_DIR_IN_DOUBT) {
        log_error("disk",
                  "cannot list the files of the replica %s; it stays offline "
                  "until the broker restarts",
                  name);
        one->dir = DATA_DIR_IN_DOUBT;
        return;
    }
    if (state == RELOCATION_NONE && one->dir >= 0) {
        /* Two directories hold the replica: it had flushed nothing, and was
         * recreated while its first directory was missing. Keep the newer
         * copy. */
        bool newer = rank_of(l->dirs, l->dir) < rank_of(l->dirs, one->dir);
        remove_copy(l->env, l->dirs, newer ? one->dir : l->dir, name, false);
        one->dir = newer ? l->dir : one->dir;
        return;
    }
    if (state == RELOCATION_NONE) {
        one->dir = l->dir;
        return;
    }
    if (one->name == NULL) {
        one->name = mem_strdup(name);
    }
    if (state == RELOCATION_EMPTY) {
        remove_empty(l->env, l->dirs, one); /* an earlier one, if any */
        one->empty = l->dir;
    } else {
        *(state == RELOCATION_INCOMPLETE ? &one->copy : &one->left) = l->dir;
    }
}

/* Resolves a move between directories that a crash or a stop interrupted. */
static void resolve_interrupted_move(struct env *env, struct data_dirs *dirs,
                                     struct replica_files *one)
{
    char path[LIMIT_PATH];
    make_names_durable(env, dirs, one, one->dir);
    make_names_durable(env, dirs, one, one->left);
    if (one->dir < 0 && one->dir != DATA_DIR_IN_DOUBT && one->copy >= 0 &&
        one->left >= 0) {
        snprintf(path, sizeof path, "%s/%s", dirs->all[one->copy].partitions,
                 one->name);
        one->dir = relocation_complete(env, path) == ERR_OK ? one->copy
                                                            : DATA_DIR_IN_DOUBT;
        one->copy = -1;
    }
    if (one->dir < 0 && dirs->lacks_one) {
        one->dir = DATA_DIR_IN_DOUBT;
    }
    if (one->dir != DATA_DIR_IN_DOUBT) {
        remove_copy(env, dirs, one->copy, one->name, one->dir >= 0);
        remove_copy(env, dirs, one->left, one->name, one->dir >= 0);
    }
}

/* A replica whose segments have all expired or been tiered stays where it is,
 * unless a missing directory may have its files. */
static void resolve_empty(struct env *env, const struct data_dirs *dirs,
                          struct replica_files *one)
{
    if (one->dir == -1 && !dirs->lacks_one) {
        one->dir = one->empty;
    } else {
        remove_empty(env, dirs, one);
    }
}

static void list_replicas(struct env *env, struct data_dirs *dirs)
{
    struct replica_files *one, *next;
    for (int i = 0; i < dirs->n; i++) {
        struct listing l = {.env = env, .dirs = dirs, .dir = i};
        if (atomic_load(&dirs->all[i].failed)) {
            continue;
        }
        enum err e =
            env_dir_list(env, dirs->all[i].partitions, note_replica, &l);
        if (e != ERR_OK && e != ERR_NOT_FOUND) {
            log_error("disk", "cannot list the replicas in %s: %s",
                      dirs->all[i].partitions, err_text(e));
            atomic_store(&dirs->all[i].failed, i > 0);
            dirs->lacks_one = true;
        }
    }
    HASH_ITER(hh, dirs->replicas, one, next)
    {
        if (one->copy >= 0 || one->left >= 0) {
            resolve_interrupted_move(env, dirs, one);
        }
        resolve_empty(env, dirs, one);
        if (one->dir >= 0) {
            atomic_fetch_add(&dirs->all[one->dir].n_replicas, 1);
        }
    }
    /* Deleted copies must not return (relocation_clean), even if a kill has
     * interrupted their deletion. An error only risks such a leftover. */
    for (int i = 0; i < dirs->n; i++) {
        if (!atomic_load(&dirs->all[i].failed)) {
            (void)!env_dir_sync(env, dirs->all[i].partitions);
        }
    }
}

static void note_only_copy(void *arg, const char *name)
{
    struct data_dirs *dirs = arg;
    struct replica_key key;
    memset(&key, 0, sizeof key);
    if (partition_dir_read(name, &key.topic, &key.replica)) {
        replica_of(dirs, &key)->dir = 0;
        atomic_fetch_add(&dirs->all[0].n_replicas, 1);
    }
}

/* A single directory has no moves to resolve, so the names suffice. They are
 * needed, because a replica that is not listed is opened as one without files.
 */
static enum err list_only_directory(struct env *env, struct data_dirs *dirs)
{
    enum err e =
        env_dir_list(env, dirs->all[0].partitions, note_only_copy, dirs);
    return e == ERR_NOT_FOUND ? ERR_OK : e;
}

int data_dirs_of_replica(const struct data_dirs *dirs, const struct uuid *topic,
                         replica_id replica)
{
    struct replica_key key;
    struct replica_files *known = NULL;
    memset(&key, 0, sizeof key);
    key.topic = *topic;
    key.replica = replica;
    HASH_FIND(hh, dirs->replicas, &key, sizeof key, known);
    return known == NULL ? -1 : known->dir;
}

bool data_dirs_lack_one(const struct data_dirs *dirs)
{
    return dirs->lacks_one;
}

void data_dirs_all_open(struct data_dirs *dirs)
{
    atomic_store(&dirs->all_open, true);
}

void data_dirs_offline(struct data_dirs *dirs, int n)
{
    atomic_fetch_add(&dirs->n_offline, n);
}

void data_dirs_forget_missing(struct env *env, struct data_dirs *dirs)
{
    int kept = 0, n = atomic_load(&dirs->n_offline);
    if (!atomic_load(&dirs->all_open)) {
        return;
    }
    if (n > 0) {
        if (!dirs->told) {
            log_warn("disk",
                     "replicas are offline, because their data directories are "
                     "missing or have failed, or their files are corrupt "
                     "replicas=%d",
                     n);
        }
        dirs->told = true;
        return;
    }
    for (int i = 0; i < dirs->n_listed; i++) {
        const struct listed_dir one = dirs->listed[i];
        if (one.seen) {
            dirs->listed[kept++] = one;
            continue;
        }
        log_info("disk",
                 "the former data directory %s is no longer tracked: all its "
                 "replicas were found elsewhere or deleted",
                 one.path);
        mem_free(one.path);
    }
    if (kept < dirs->n_listed) {
        dirs->n_listed = kept;
        enum err saved = data_dirs_save_list(env, dirs);
        if (saved != ERR_OK) {
            log_warn("disk",
                     "cannot update the list of data directories in %s: %s",
                     dirs->all[0].path, err_text(saved));
        }
    }
}

bool data_dirs_repeats_space(const struct data_dirs *dirs, int i)
{
    for (int k = 0; k < i; k++) {
        if (dirs->all[k].space == dirs->all[i].space &&
            !atomic_load(&dirs->all[k].failed)) {
            return true;
        }
    }
    return false;
}

bool data_dirs_any_full(const struct data_dirs *dirs)
{
    for (int i = 0; i < dirs->n; i++) {
        if (!atomic_load(&dirs->all[i].failed) &&
            disk_space_level(dirs->all[i].space) != DISK_ROOM) {
            return true;
        }
    }
    return false;
}

static enum space space_in(const struct data_dir *dir, int high_percent)
{
    uint64_t total, available;
    if (!disk_space_measured(dir->space, &total, &available)) {
        return SPACE_ENOUGH;
    }
    return space_for(
        &(struct placement_disk){
            .total = (int64_t)total,
            .free = (int64_t)disk_space_unclaimed(dir->space),
            .writable = (int64_t)disk_space_writable(dir->space),
            .high_percent = high_percent},
        0);
}

int data_dirs_choose(struct data_dirs *dirs, const char *cordoned,
                     int high_percent)
{
    for (;;) {
        int best = 0, least = INT32_MAX;
        enum space best_space = SPACE_NONE;
        for (int i = 0; i < dirs->n; i++) {
            const struct data_dir *dir = &dirs->all[i];
            int n = atomic_load(&dir->n_replicas);
            if (atomic_load(&dir->failed) ||
                (cordoned != NULL && config_lists_dir(cordoned, dir->path))) {
                continue;
            }
            enum space space = space_in(dir, high_percent);
            if (space < best_space || (space == best_space && n < least)) {
                best = i;
                best_space = space;
                least = n;
            }
        }
        if (least == INT32_MAX) {
            /* No directory is eligible, so use the first. */
            least = atomic_load(&dirs->all[0].n_replicas);
        }
        if (atomic_compare_exchange_strong(&dirs->all[best].n_replicas, &least,
                                           least + 1)) {
            return best;
        }
    }
}

/* ---- lifecycle and accessors --------------------------------------------- */
int data_dirs_count(const struct data_dirs *dirs)
{
    return dirs->n;
}

struct data_dir *data_dir(struct data_dirs *dirs, int i)
{
    ASSERT(i >= 0 && i < dirs->n);
    return &dirs->all[i];
}

int data_dirs_find(const struct data_dirs *dirs, const char *path, size_t size)
{
    while (size > 1 && path[size - 1] == '/') {
        size--;
    }
    for (int i = 0; i < dirs->n; i++) {
        if (strlen(dirs->all[i].path) == size &&
            memcmp(dirs->all[i].path, path, size) == 0) {
            return i;
        }
    }
    return -1;
}

static void add_dir(struct data_dirs *dirs, const char *path)
{
    struct data_dir *dir = &dirs->all[dirs->n++];
    char partitions[LIMIT_PATH + 16];
    snprintf(partitions, sizeof partitions, "%s/partitions", path);
    dir->path = mem_strdup(path);
    dir->partitions = mem_strdup(partitions);
    atomic_init(&dir->failed, false);
    atomic_init(&dir->n_replicas, 0);
}

/* Logs the listed directories that were not found. */
static void log_missing(struct data_dirs *dirs)
{
    for (int i = 0; i < dirs->n_listed; i++) {
        const struct listed_dir *one = &dirs->listed[i];
        bool named = data_dirs_find(dirs, one->path, strlen(one->path)) >= 0;
        dirs->lacks_one = dirs->lacks_one || !one->seen;
        if (!one->seen && !named) {
            log_warn("disk",
                     "log.dirs no longer lists %s, which may hold replicas of "
                     "this broker: they stay offline, and other brokers lead "
                     "their partitions",
                     one->path);
        }
    }
}

static void attach_space(struct env *env, unsigned n_shards,
                         struct data_dirs *dirs, struct data_dir *dir)
{
    for (struct data_dir *other = dirs->all; other != dir; other++) {
        if (other->owns_space && env_same_space(env, other->path, dir->path)) {
            dir->space = other->space;
            disk_space_share(dir->space, dir->path);
            return;
        }
    }
    dir->owns_space = true;
    dir->space = disk_space_new(env, dir->path, n_shards);
}

static void attach_scheduler(struct env *env, const struct broker_config *c,
                             struct data_dirs *dirs, struct data_dir *dir)
{
    for (struct data_dir *other = dirs->all; other != dir; other++) {
        if (other->owns_io && env_same_device(env, other->path, dir->path)) {
            dir->io = other->io;
            return;
        }
    }
    dir->owns_io = true;
    dir->io = io_scheduler_new(
        (uint64_t)broker_config_int(c, "log.scrub.max.bytes.per.second"));
}

enum err data_dirs_open(struct env *env, const struct broker_config *c,
                        const struct identity *first, unsigned n_shards,
                        struct data_dirs **out, char *why, size_t why_size)
{
    struct data_dirs *dirs = mem_zalloc(sizeof *dirs);
    char path[LIMIT_PATH];
    bool news = false;
    enum err e = ERR_OK;
    *out = dirs;
    for (int i = 0; config_log_dir(c, i, path); i++) {
        add_dir(dirs, path);
    }
    dirs->all[0].id = first->directory;
    list_load(env, dirs);
    for (int i = 1; i < dirs->n; i++) {
        e = open_one(env, dirs, &dirs->all[i], first, why, why_size);
        if (e == ERR_REFUSED || e == ERR_BUSY) {
            return e;
        }
        atomic_store(&dirs->all[i].failed, e != ERR_OK);
        news = (e == ERR_OK && listed_put(dirs, &dirs->all[i])) || news;
    }
    log_missing(dirs);
    if (dirs->n > 1 || dirs->lacks_one) {
        list_replicas(env, dirs);
    } else if ((e = list_only_directory(env, dirs)) != ERR_OK) {
        snprintf(why, why_size, "cannot list the replicas in %.400s: %s",
                 dirs->all[0].partitions, err_text(e));
        return e;
    }
    news = rank_missing_last(dirs) || news;
    if (news && (e = data_dirs_save_list(env, dirs)) != ERR_OK) {
        snprintf(why, why_size,
                 "the data directory %.400s cannot be written: %s",
                 dirs->all[0].path, err_text(e));
        return e;
    }
    for (int i = 0; i < dirs->n; i++) {
        struct data_dir *dir = &dirs->all[i];
        if (!atomic_load(&dir->failed)) {
            /* A kill may have interrupted the creation of a replica's folder.
             */
            (void)!env_dir_sync(env, dir->partitions);
            attach_space(env, n_shards, dirs, dir);
            attach_scheduler(env, c, dirs, dir);
        }
    }
    return ERR_OK;
}

void data_dirs_free(struct data_dirs *dirs)
{
    struct replica_files *one, *next;
    if (dirs == NULL) {
        return;
    }
    HASH_ITER(hh, dirs->replicas, one, next)
    {
        HASH_DEL(dirs->replicas, one);
        mem_free(one->name);
        mem_free(one);
    }
    for (int i = 0; i < dirs->n; i++) {
        disk_space_free(dirs->all[i].owns_space ? dirs->all[i].space : NULL);
        io_scheduler_free(dirs->all[i].owns_io ? dirs->all[i].io : NULL);
        mem_free(dirs->all[i].path);
        mem_free(dirs->all[i].partitions);
    }
    list_forget(dirs);
    mem_free(dirs);
}
