#include "broker/disk/startup_files.h"

#include "base/env/restore/file_restore.h"
#include "base/log/log.h"
#include "broker/broker_impl.h"
#include "metadata/image/snapshot.h"
#include "metadata/member/stored_files.h"

/* A data directory that is gone as a whole is the WAL's concern, which either
 * recreates it or ends the process. */
static bool has_wal(struct env *env, const struct broker *b)
{
    char path[LAYOUT_PATH_MAX];
    layout_shard_dir(&b->layout, b->dir, 0, path);
    return !env_path_is_missing(env, path);
}

static bool lacks_snapshot(struct env *env, const struct broker *b,
                           log_index snapshot)
{
    char path[LIMIT_PATH];
    snapshot_path(b->dir, snapshot, path);
    return snapshot.v != 0 && env_path_is_missing(env, path);
}

bool startup_files_are_missing(struct env *env, const struct broker *b,
                               log_index snapshot)
{
    return (identity_is_missing(env, b->dir) ||
            layout_is_missing(env, b->dir) ||
            data_dirs_list_is_missing(env, b->dirs) ||
            lacks_snapshot(env, b, snapshot)) &&
           has_wal(env, b);
}

static void report(const struct broker *b, const char *what, enum err e)
{
    if (e == ERR_NOT_READY) {
        return;
    }
    log_error("disk",
              "%s in %s was deleted while the broker was running, and %s%s. "
              "Never delete files in a data directory",
              what, b->dir,
              e == ERR_OK ? "has been restored" : "cannot be restored: ",
              e == ERR_OK ? "" : err_text(e));
}

void startup_files_restore(struct broker *b)
{
    struct env *env = b->env;
    struct layout layout = b->layout;
    if (!b->ready || !has_wal(env, b)) {
        return;
    }
    if (identity_is_missing(env, b->dir)) {
        (void)!env_dir_lock(env, b->dir); /* its file may be gone too */
        report(b, "meta.properties", metadata_rewrite_identity(b->metadata));
    }
    if (layout_is_missing(env, b->dir)) {
        report(b, "the file `shards`", layout_record(env, b->dir, &layout));
    }
    if (data_dirs_list_is_missing(env, b->dirs)) {
        report(b, "the file `directories`", data_dirs_save_list(env, b->dirs));
    }
    if (lacks_snapshot(env, b, metadata_snapshot_index(b->metadata))) {
        report(b, "the metadata snapshot",
               metadata_rewrite_snapshot(b->metadata));
    }
}
