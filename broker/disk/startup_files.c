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

void startup_files_check(struct startup_files *f, struct env *env,
                         const struct broker *b, log_index snapshot)
{
    *f = (struct startup_files){
        .lacks_identity = identity_is_missing(env, b->dir),
        .lacks_layout = layout_is_missing(env, b->dir),
        .lacks_list = data_dirs_list_is_missing(env, b->dirs),
        .lacks_snapshot = lacks_snapshot(env, b, snapshot),
        .checked_snapshot = snapshot};
}

bool startup_files_prepare(struct startup_files *f, const struct broker *b)
{
    if (!b->ready) {
        return false;
    }
    f->identity = *metadata_stored_identity(b->metadata);
    f->lacks_snapshot =
        f->lacks_snapshot &&
        f->checked_snapshot.v == metadata_snapshot_index(b->metadata).v &&
        metadata_copy_snapshot(b->metadata, &f->snapshot, &f->snapshot_ref);
    return f->lacks_identity || f->lacks_layout || f->lacks_list ||
           f->lacks_snapshot;
}

static void report(const struct broker *b, const char *what, enum err e)
{
    log_error("disk",
              "%s in %s was deleted while the broker was running, and %s%s. "
              "Never delete files in a data directory",
              what, b->dir,
              e == ERR_OK ? "has been restored" : "cannot be restored: ",
              e == ERR_OK ? "" : err_text(e));
}

static void write_missing(const struct startup_files *f, struct env *env,
                          const struct broker *b)
{
    struct layout layout = b->layout;
    if (f->lacks_identity) {
        (void)!env_dir_lock(env, b->dir); /* its file may be gone too */
        report(b, "meta.properties", identity_save(env, b->dir, &f->identity));
    }
    if (f->lacks_layout) {
        report(b, "the file `shards`", layout_record(env, b->dir, &layout));
    }
    if (f->lacks_list) {
        report(b, "the file `directories`", data_dirs_save_list(env, b->dirs));
    }
    if (f->lacks_snapshot) {
        report(b, "the metadata snapshot",
               metadata_rewrite_snapshot(env, b->dir, &f->snapshot,
                                         &f->snapshot_ref));
    }
}

void startup_files_restore(struct startup_files *f, struct env *env,
                           const struct broker *b)
{
    if (has_wal(env, b)) {
        write_missing(f, env, b);
    }
    buffer_free(&f->snapshot);
}

void startup_files_restore_now(const struct broker *b)
{
    struct startup_files f;
    if (!b->ready) {
        return;
    }
    startup_files_check(&f, b->env, b, metadata_snapshot_index(b->metadata));
    if (startup_files_prepare(&f, b)) {
        startup_files_restore(&f, b->env, b);
    }
}
