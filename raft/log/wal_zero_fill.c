/* The log's files are filled with zeros once, so that writing them changes
 * nothing but their bytes.
 *
 * Happy path: one file is free ahead of need. It is filled piece by piece, with
 * pauses in which others write; the first one soon after the start, when nobody
 * writes yet. Failure modes: the log gets on fast, then there are no pauses; it
 * needs the file before that is done, then the file is used with the size that
 * it has, and gets the rest when it is free again. With no space what is there
 * must do, and it is tried again. */
#include <stdio.h>

#include "base/assert.h"
#include "base/env/disk_space.h"
#include "base/log/log.h"
#include "raft/limits.h"
#include "raft/log/wal_internal.h"

/* Written at once; with what is written each pause this makes 25 MB/s. */
#define FILL_PIECE ((uint64_t)256 << 10)
#define FILL_PAUSE_MS 10
/* The same when the log waits for it. */
#define FILL_PIECE_WANTED ((uint64_t)1 << 20)
/* A new log gets its second file so long after it was opened, or when it was
 * used to this point. */
#define FILL_AFTER_MS 1000
#define FILL_AFTER_BYTES ((uint64_t)256 << 10)
/* With no space on the device another file is tried again after this. Nor is
 * one made longer earlier: who waited for it uses it first, also who is only
 * told by others to try again. */
#define FILL_REST_MS 1000

/* ---- on a worker --------------------------------------------------------- */
static enum err fill_zeros(struct env_file *file, uint64_t from, uint64_t bytes)
{
    struct iovec iov = {mem_alloc_aligned(WAL_BLOCK, bytes), bytes};
    memset(iov.iov_base, 0, bytes);
    enum err e = env_file_pwritev(file, &iov, 1, from, false);
    mem_free_aligned(iov.iov_base);
    return e;
}

/* What a file of this name holds is none of the log's: it would count once the
 * file is named. */
static enum err file_make(struct env *env, const char *path,
                          struct env_file **out)
{
    uint64_t size = 0;
    enum err e = env_file_open(
        env, path,
        ENV_FILE_READ | ENV_FILE_WRITE | ENV_FILE_CREATE | ENV_FILE_DIRECT,
        out);
    if (e != ERR_OK) {
        *out = NULL;
        return e;
    }
    e = env_file_size(*out, &size);
    return e == ERR_OK && size > 0 ? env_file_truncate(*out, 0) : e;
}

static void file_remove(struct env *env, const char *path,
                        struct env_file *file)
{
    if (file != NULL) {
        env_file_close(file);
        if (env_file_unlink(env, path) != ERR_OK) {
            log_warn("wal", "cannot delete the unused WAL file %s", path);
        }
    }
}

static enum err fill_step(struct env *env, struct wal_fill *fill)
{
    enum err e =
        fill->file == NULL ? file_make(env, fill->path, &fill->file) : ERR_OK;
    if (e == ERR_OK && fill->step > 0) {
        e = fill_zeros(fill->file, fill->at, fill->step);
    }
    if (e != ERR_OK || fill->meta == NULL) {
        return e;
    }
    e = env_file_sync(fill->file);
    if (e == ERR_OK && fill->extends == NULL) {
        e = env_dir_sync(env, fill->dir); /* before wal.meta names it */
    }
    if (e == ERR_OK) {
        e = env_file_write_whole(env, fill->meta_path, fill->meta,
                                 fill->meta_size);
    }
    return e;
}

/* After a failure that is no shortage wal.meta may name the file already: it
 * stays for the next start. */
static void fill_run(struct env_work *work)
{
    struct wal_fill *fill = work->arg;
    fill->status = fill_step(work->env, fill);
    if (err_is_shortage(fill->status) && fill->extends == NULL) {
        file_remove(work->env, fill->path, fill->file);
        fill->file = NULL;
    }
}

/* ---- what it came to ----------------------------------------------------- */
static void fill_free(struct wal_fill *fill)
{
    mem_free(fill->meta);
    mem_free(fill);
}

static void fill_ok(struct wal *wal, struct wal_fill *fill)
{
    if (wal->fill_told) {
        wal->fill_told = false;
        log_info("wal", "created a new WAL file after earlier failures path=%s",
                 LOG_VALUE(fill->path));
    }
    if (fill->extends == NULL) {
        wal_file_add(wal, fill->file, fill->at);
    } else {
        wal->bytes_total += fill->at - fill->extends->bytes;
        fill->extends->bytes = fill->at;
        fill->extends->made = fill->at;
    }
}

static void fill_failed(struct wal *wal, struct wal_fill *fill)
{
    if (!err_is_shortage(fill->status)) {
        env_fatal(wal->env, "cannot create WAL file %s: %s", fill->path,
                  err_text(fill->status));
    }
    /* Room comes by recycling, or when space does; tried again and again, told
     * once. */
    if (!wal->fill_told) {
        log_warn("wal",
                 "cannot create another WAL file: %s; existing files are "
                 "reused once they are flushed to segments, so writes may be "
                 "delayed path=%s bytes=%llu",
                 err_text(fill->status), LOG_VALUE(fill->path),
                 (unsigned long long)fill->bytes);
    }
    wal->fill_told = true;
    wal->fill_pause = WAL_FILL_WAITS;
    wal->relog_wanted = wal_files_free(wal) == 0;
}

/* Done, failed, or not to be gone on with: what is there of a new file is
 * nobody's, as after a crash. */
static void fill_end(struct wal *wal)
{
    struct wal_fill *fill = wal->fill;
    if (fill->extends != NULL) {
        fill->extends->state = WAL_FILE_FREE;
    }
    wal->fill = NULL;
    wal->fill_asked = 0;
    fill_free(fill);
    if (wal->life != WAL_CLOSING) {
        if (wal->fill_pause == WAL_FILL_GOES) {
            wal->fill_pause = WAL_FILL_RESTS;
        }
        env_timer_start(&wal->fill_timer, FILL_REST_MS);
    }
}

void wal_fill_drop(struct wal *wal)
{
    struct wal_fill *fill = wal->fill;
    if (fill == NULL || fill->running) {
        return;
    }
    if (fill->extends == NULL && fill->file != NULL) {
        env_file_close(fill->file);
    }
    fill_end(wal);
}

/* ---- how fast ------------------------------------------------------------ */
/* The log is about to need it. */
static bool is_wanted(const struct wal *wal)
{
    const struct wal_file *current = wal_file_current(wal);
    return wal->fill_asked > 0 ||
           (wal_files_free(wal) == 0 &&
            wal->file_at > current->bytes - current->bytes / 4);
}

/* It would not be done in time if the log goes on like that. */
static bool is_behind(const struct wal *wal)
{
    const struct wal_fill *fill = wal->fill;
    return fill->at - fill->from < 2 * (wal->bytes_written - fill->logged);
}

static void fill_done(struct env_work *work);

static void fill_go_on(struct wal *wal)
{
    struct wal_fill *fill = wal->fill;
    ASSERT(!fill->running);
    bool wanted = is_wanted(wal);
    uint64_t rest = fill->bytes - fill->at;
    uint64_t piece = wanted ? FILL_PIECE_WANTED : FILL_PIECE;
    fill->step = rest < piece ? rest : piece;
    uint64_t size = fill->at + fill->step;
    if (size == fill->bytes ||
        (wanted && size - fill->from >= wal->options.file_bytes / 4 &&
         size >= wal->fill_asked)) {
        uint32_t number =
            fill->extends != NULL ? fill->extends->number : wal->n_files + 1;
        fill->meta = wal_meta_make(wal, number, size, &fill->meta_size);
    }
    fill->running = true;
    fill->work = (struct env_work){
        .run = fill_run, .done = fill_done, .arg = fill, .env = wal->env};
    env_work_submit(wal->env, ENV_POOL_IO, &fill->work);
}

static void fill_done(struct env_work *work)
{
    struct wal_fill *fill = work->arg;
    struct wal *wal = fill->wal;
    ASSERT(wal->fill == fill);
    bool over = fill->status != ERR_OK || fill->meta != NULL;
    fill->running = false;
    fill->at += fill->step;
    if (fill->status != ERR_OK) {
        fill_failed(wal, fill);
    } else if (over) {
        fill_ok(wal, fill);
    }
    if (over) {
        fill_end(wal);
    }
    if (wal->life == WAL_CLOSING) {
        wal_fill_drop(wal);
        wal_close_step(wal);
    } else if (over) {
        wal_room_changed(wal);
        wal_turn_defer(wal);
    } else if (is_wanted(wal) || is_behind(wal)) {
        fill_go_on(wal);
    } else {
        env_timer_start(&wal->fill_timer, FILL_PAUSE_MS);
    }
}

/* ---- when ---------------------------------------------------------------- */
/* A log cannot do without a second file; more, if that leaves enough for what
 * they are settled into. */
static bool fill_fits(const struct wal *wal, uint64_t more)
{
    return wal->n_files < 2 ||
           disk_space_for_log(wal->options.space, wal->bytes_total, more);
}

bool wal_fill_possible(const struct wal *wal)
{
    return wal->fill != NULL ||
           (wal->fill_pause != WAL_FILL_WAITS && wal->n_files < WAL_FILES_MAX &&
            wal->bytes_total + wal->options.file_bytes <=
                wal->options.bytes_max &&
            fill_fits(wal, wal->options.file_bytes));
}

static bool fill_needed(const struct wal *wal)
{
    const struct wal_file *current = wal_file_current(wal);
    if (wal->n_files > 1 && wal->fill_asked == 0 &&
        wal->file_at < current->bytes / 4 &&
        current->bytes >= wal->options.file_bytes) {
        return false; /* the one before it may be free soon */
    }
    if (wal->n_files == 1 && wal->fill_asked == 0 && !wal->fill_due &&
        wal->file_at < FILL_AFTER_BYTES &&
        wal->file_at < wal->files[0]->bytes / 4) {
        return false;
    }
    for (uint32_t k = 0; k < wal->n_files; k++) {
        if (wal->files[k]->state != WAL_FILE_USED) {
            return false;
        }
    }
    return true;
}

/* One that did not get its size, when it is free and not needed soon, or too
 * small for what waits. */
static struct wal_file *fill_extends(const struct wal *wal)
{
    uint64_t full = wal->options.file_bytes, asked = wal->fill_asked;
    bool soon = wal_files_free(wal) == 1 &&
                wal->file_at > wal_file_current(wal)->bytes / 2;
    if (asked == 0 && (soon || wal->fill_pause == WAL_FILL_RESTS)) {
        return NULL;
    }
    for (uint32_t k = 0; k < wal->n_files; k++) {
        struct wal_file *file = wal->files[k];
        if (file->state == WAL_FILE_FREE && file->bytes < full &&
            (asked == 0 || file->bytes < asked) &&
            wal->bytes_total - file->bytes + full <= wal->options.bytes_max &&
            fill_fits(wal, full - file->bytes)) {
            return file;
        }
    }
    return NULL;
}

/* A small disk has no room for a second file of full size, which is needed. */
static uint64_t fill_size(const struct wal *wal)
{
    uint64_t bytes = wal->options.file_bytes;
    while (wal->n_files < 2 && bytes / 2 >= LIMIT_WAL_FIRST_FILE_BYTES &&
           !disk_space_fits(wal->options.space, bytes + bytes / 4)) {
        bytes = wal_align(bytes / 2, WAL_BLOCK);
    }
    return bytes;
}

static void fill_begin(struct wal *wal, struct wal_file *extends)
{
    ASSERT(wal->fill == NULL && wal->life != WAL_CLOSING);
    struct wal_fill *fill = mem_zalloc(sizeof *fill);
    fill->wal = wal;
    fill->bytes = extends != NULL ? wal->options.file_bytes : fill_size(wal);
    fill->logged = wal->bytes_written;
    if (extends != NULL) {
        extends->state = WAL_FILE_FILLING;
        fill->extends = extends;
        fill->file = extends->file;
        fill->from = fill->at = extends->bytes;
    }
    wal_file_path(wal->dir,
                  extends != NULL ? extends->number : wal->n_files + 1,
                  fill->path);
    wal_meta_path(wal->dir, fill->meta_path);
    memcpy(fill->dir, wal->dir, sizeof fill->dir);
    wal->fill = fill;
    fill_go_on(wal);
}

void wal_fill_maybe(struct wal *wal)
{
    if (wal->fill != NULL) {
        if (!wal->fill->running && (is_wanted(wal) || is_behind(wal))) {
            env_timer_stop(&wal->fill_timer);
            fill_go_on(wal);
        }
        return;
    }
    if (wal->fill_pause == WAL_FILL_WAITS) {
        return;
    }
    struct wal_file *extends = fill_extends(wal);
    if (extends != NULL || (wal_fill_possible(wal) && fill_needed(wal))) {
        fill_begin(wal, extends);
    }
}

void wal_fill_start(struct wal *wal)
{
    env_timer_start(&wal->fill_timer, FILL_AFTER_MS);
}

void wal_fill_timer(struct env_timer *timer)
{
    struct wal *wal = timer->arg;
    wal->fill_pause = WAL_FILL_GOES;
    wal->fill_due = true;
    if (wal->fill != NULL && !wal->fill->running) {
        fill_go_on(wal);
    } else {
        wal_turn_defer(wal);
    }
}

/* ---- the first one ------------------------------------------------------- */
/* Blocking, before anything is served; so it is small. */
enum err wal_file_make_first(struct wal *wal)
{
    uint64_t half = wal_align(wal->options.file_bytes / 2, WAL_BLOCK);
    struct wal_fill fill = {.step = half < LIMIT_WAL_FIRST_FILE_BYTES
                                        ? half
                                        : LIMIT_WAL_FIRST_FILE_BYTES};
    wal_file_path(wal->dir, 1, fill.path);
    enum err e = fill_step(wal->env, &fill);
    if (e == ERR_OK) {
        e = env_file_sync(fill.file);
    }
    if (e == ERR_OK) {
        e = env_dir_sync(wal->env, wal->dir);
    }
    if (e != ERR_OK) {
        file_remove(wal->env, fill.path, fill.file);
        return e;
    }
    wal_file_add(wal, fill.file, fill.step);
    return wal_meta_write(wal);
}
