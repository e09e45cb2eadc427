#include "raft/log/watch/wal_watch.h"

#include "base/assert.h"
#include "base/env/restore/file_restore.h"
#include "base/log/log.h"
#include "raft/log/checkpoint/checkpoint.h"
#include "raft/log/wal_internal.h"

#define CHECK_MS 1000

struct wal_check {
    struct env_work work;
    struct wal *wal;
    uint64_t checkpoint;
    uint8_t *meta; /* the contents of wal.meta */
    size_t meta_size;
    /* results */
    enum err status;
    bool moved, restored, truncated, lacks_checkpoint;
    uint32_t n_files;
    struct wal_file *files[];
};

/* ---- on the WAL's thread ------------------------------------------------- */
static enum err restore(struct wal_check *c, struct env_file **file,
                        const char *path)
{
    enum file_place place = env_file_place(*file, path);
    struct env_file *old = *file;
    if (place == FILE_IN_PLACE) {
        return ERR_OK;
    }
    if (place == FILE_ELSEWHERE &&
        env_path_is_missing(c->work.env, c->wal->dir)) {
        c->moved = true;
        return ERR_LOST;
    }
    enum err e = env_file_restore(
        old, path, ENV_FILE_READ | ENV_FILE_WRITE | ENV_FILE_DIRECT, file);
    if (e == ERR_OK) {
        env_file_close(old);
        c->restored = true;
        log_error("wal",
                  "%s was deleted or replaced while the broker was running, "
                  "and has been restored. Never delete files in a data "
                  "directory",
                  path);
    }
    return e;
}

static enum err check_file(struct wal_check *c, struct wal_file *file)
{
    char path[512];
    uint64_t size = 0;
    wal_file_path(c->wal->dir, file->number, path);
    enum err e = restore(c, &file->file, path);
    if (e != ERR_OK || env_file_size(file->file, &size) != ERR_OK ||
        size >= file->made) {
        return e;
    }
    c->truncated = true;
    log_error("wal",
              "%s was truncated while the broker was running; its records are "
              "being flushed from memory. Exclude the data directory from log "
              "rotation",
              path);
    e = env_file_truncate(file->file, file->made);
    return e == ERR_OK ? env_file_sync(file->file) : e;
}

static void check_run(struct env_work *work)
{
    struct wal_check *c = work->arg;
    struct wal *wal = c->wal;
    char path[LIMIT_PATH];
    enum err e = ERR_OK;
    for (uint32_t k = 0; k < c->n_files && e == ERR_OK; k++) {
        e = check_file(c, c->files[k]);
    }
    wal_receipts_path(wal, path);
    e = e == ERR_OK ? restore(c, wal_receipts_file(&wal->receipts), path) : e;
    wal_meta_path(wal->dir, path);
    if (e == ERR_OK && env_path_is_missing(work->env, path)) {
        e = env_file_write_whole(work->env, path, c->meta, c->meta_size);
        c->restored = c->restored || e == ERR_OK;
    }
    c->lacks_checkpoint =
        e == ERR_OK && c->checkpoint > 0 &&
        checkpoint_is_missing(work->env, wal->dir, c->checkpoint);
    c->status = e;
    wal->watch.blocks = e != ERR_OK;
}

/* ---- on the shard's thread ----------------------------------------------- */
static void report(struct wal *wal, const struct wal_check *c)
{
    if (c->moved) {
        env_fatal(wal->env,
                  "%s was moved or unmounted while the broker was running. No "
                  "data is lost: put it back, and start the broker again",
                  wal->dir);
    }
    if (c->status != ERR_OK && !wal->watch.failing) {
        log_error("wal",
                  "WAL files in %s were deleted or changed, and cannot be "
                  "restored: %s. Writes are blocked until they are. Do not "
                  "stop the broker: it may hold the last copy of records",
                  wal->dir, err_text(c->status));
    }
    if (c->lacks_checkpoint && c->checkpoint != wal->watch.missing_checkpoint &&
        c->checkpoint == wal_files_newest_checkpoint(&wal->files)) {
        log_error("wal",
                  "the checkpoint in %s was deleted while the broker was "
                  "running; writing a new one",
                  wal->dir);
    }
}

static void check_done(struct env_work *work)
{
    struct wal_check *c = work->arg;
    struct wal *wal = c->wal;
    struct wal_watch *w = &wal->watch;
    ASSERT(w->check == c);
    report(wal, c);
    w->check = NULL;
    w->failing = c->status != ERR_OK;
    w->missing_checkpoint = c->lacks_checkpoint ? c->checkpoint : 0;
    w->n_repairs += c->restored || c->truncated;
    w->next_ms = env_now_ms(wal->env) + CHECK_MS;
    if (c->truncated) {
        w->abandoned = wal_file_current(wal)->generation;
    }
    mem_free(c->meta);
    mem_free(c);
    if (wal->life == WAL_CLOSING) {
        wal_close_step(wal);
        return;
    }
    wal_turn_defer(wal);
    /* The owner may be waiting for the check. */
    wal->ops.durable(wal->arg, wal_durable_position(wal));
}

static void check_begin(struct wal *wal)
{
    ASSERT(wal->watch.check == NULL);
    uint32_t n = wal_files_count(&wal->files);
    struct wal_check *c = mem_zalloc(sizeof *c + n * sizeof(struct wal_file *));
    c->wal = wal;
    c->checkpoint = wal_files_newest_checkpoint(&wal->files);
    c->meta = wal_meta_make(wal, 0, 0, &c->meta_size);
    c->n_files = n;
    for (uint32_t k = 0; k < n; k++) {
        c->files[k] = wal_files_at(&wal->files, k);
    }
    c->work = (struct env_work){.run = check_run, .done = check_done, .arg = c};
    wal->watch.check = c;
    wal->watch.wanted = false;
    env_work_submit(wal->env, ENV_POOL_LOG, &c->work);
}

/* Moves on to a new file, and has the older ones flushed until they retire. */
static void leave_abandoned_files(struct wal *wal)
{
    struct wal_watch *w = &wal->watch;
    if (wal_files_used_at(&wal->files, 0)->generation > w->abandoned) {
        w->abandoned = 0;
        return;
    }
    wal_files_need_oldest(&wal->files);
    if (wal_file_current(wal)->generation > w->abandoned ||
        wal->life != WAL_OPEN) {
        return;
    }
    wal_open_end(wal);
    if (!wal_file_switch(wal, WAL_BLOCK)) {
        wal_fill_request(wal, WAL_BLOCK);
    }
}

void wal_watch_turn(struct wal *wal)
{
    struct wal_watch *w = &wal->watch;
    if (w->wanted && w->check == NULL && !wal_fill_is_writing(wal)) {
        check_begin(wal);
    }
    if (w->abandoned != 0) {
        leave_abandoned_files(wal);
    }
}

void wal_watch_tick(struct wal *wal, bool now)
{
    struct wal_watch *w = &wal->watch;
    if (now || (w->check == NULL && env_now_ms(wal->env) >= w->next_ms)) {
        w->wanted = true;
        wal_turn_defer(wal);
    }
}

bool wal_watch_is_busy(const struct wal *wal)
{
    return wal->watch.wanted || wal->watch.check != NULL;
}

bool wal_watch_is_failing(const struct wal *wal)
{
    return wal->watch.failing;
}

bool wal_watch_lacks_checkpoint(const struct wal *wal)
{
    return wal->watch.missing_checkpoint != 0 &&
           wal->watch.missing_checkpoint ==
               wal_files_newest_checkpoint(&wal->files);
}

uint64_t wal_watch_repairs(const struct wal *wal)
{
    return wal->watch.n_repairs;
}
