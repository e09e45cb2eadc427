#include "raft/log/wal_zero_fill.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/env/disk_space.h"
#include "base/env/restore/file_restore.h"
#include "base/env/scheduler/io_scheduler.h"
#include "base/log/log.h"
#include "raft/limits.h"
#include "raft/log/wal_internal.h"

/* Zero-filling writes one piece and then pauses, which gives 25 MB/s. */
#define FILL_PIECE ((uint64_t)256 << 10)
#define FILL_PAUSE_MS 10
/* The piece size when the WAL is waiting for the file. */
#define FILL_PIECE_WANTED ((uint64_t)1 << 20)
/* If a piece takes longer, the disk has no bandwidth to spare for zeros. The
 * same goes for a while if WAL writes of that size keep taking longer. */
#define FILL_SLOW_MS 100
#define SATURATED_WRITES 4
#define SATURATED_MS 10000
/* A new WAL gets its second file after this time, or after this many bytes. */
#define FILL_AFTER_MS 1000
#define FILL_AFTER_BYTES ((uint64_t)256 << 10)
/* The retry delay when the device is full. Also, no file is extended for this
 * long after a zero-fill job. A file is unusable while it is extended, so
 * waiting writers get to use it first. */
#define FILL_COOLDOWN_MS 1000

/* The next file may be this many times as large as one that ran full within
 * this time. Larger files would only make recovery read more. */
#define GROWTH 4
#define GROWTH_MS 1500

/* A file that a worker creates or extends, piece by piece. */
struct wal_fill {
    struct env_work work;
    struct wal *wal;
    char path[512];
    char meta_path[512];
    char dir[512];
    uint64_t from, at, bytes; /* start, current position and final size */
    uint64_t logged; /* the WAL's total bytes written when the job began */
    struct wal_file *extends; /* the file to extend; NULL: a new file */
    struct env_file *file;
    /* The worker's current step: */
    bool running, is_urgent;
    bool allocates; /* the rest of the file, without writing it */
    bool was_slow;  /* the previous step */
    uint64_t step, step_begun_ms;
    uint8_t *meta; /* the new wal.meta; NULL until the last piece */
    size_t meta_size;
    enum err status;
};

/* ---- on a worker --------------------------------------------------------- */
static enum err fill_zeros(struct env_file *file, uint64_t from, uint64_t bytes)
{
    /* The array is never written, so it takes no memory. Allocated buffers
     * would stay in the heap of every worker thread. */
    static _Alignas(WAL_BLOCK) uint8_t zeros[LIMIT_WAL_FIRST_FILE_BYTES];
    _Static_assert(FILL_PIECE_WANTED <= sizeof zeros, "a piece fits");
    struct iovec iov = {zeros, bytes};
    ASSERT(bytes <= sizeof zeros);
    return env_file_pwritev(file, &iov, 1, from, false);
}

/* Creates the file, or truncates an existing file, whose old contents would be
 * read as part of the WAL once wal.meta lists it. */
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
        enum err e = env_file_unlink(env, path);
        if (e != ERR_OK && e != ERR_NOT_FOUND) {
            log_warn("wal",
                     "cannot delete the unused WAL file %s: %s; check the disk "
                     "and the directory's permissions",
                     path, err_text(e));
        }
    }
}

/* The name must be durable before wal.meta lists it. Until then, nothing
 * restores the file if somebody deletes it (wal_watch.h). */
static enum err sync_new_name(struct env *env, const struct wal_fill *fill)
{
    enum err e = env_dir_sync(env, fill->dir);
    if (e == ERR_OK &&
        env_file_place(fill->file, fill->path) != FILE_IN_PLACE) {
        return ERR_NOT_FOUND;
    }
    return e;
}

static enum err fill_step(struct env *env, struct wal_fill *fill)
{
    enum err e =
        fill->file == NULL ? file_make(env, fill->path, &fill->file) : ERR_OK;
    if (e == ERR_OK && fill->allocates) {
        env_file_allocate(fill->file, fill->at, fill->step);
        e = env_file_truncate(fill->file, fill->at + fill->step);
    } else if (e == ERR_OK && fill->step > 0) {
        e = fill_zeros(fill->file, fill->at, fill->step);
    }
    if (e != ERR_OK || fill->meta == NULL) {
        return e;
    }
    e = env_file_sync(fill->file);
    if (e == ERR_OK && fill->extends == NULL) {
        e = sync_new_name(env, fill);
    }
    if (e == ERR_OK) {
        e = env_file_write_whole(env, fill->meta_path, fill->meta,
                                 fill->meta_size);
    }
    return e;
}

/* A directory that was deleted comes back (wal_watch.h). */
static bool may_retry(enum err e)
{
    return err_is_shortage(e) || e == ERR_NOT_FOUND;
}

/* Writes one piece. A new file is removed only after a resource shortage. After
 * any other failure, wal.meta may already list the file. */
static void fill_run(struct env_work *work)
{
    struct wal_fill *fill = work->arg;
    fill->status = fill_step(work->env, fill);
    if (may_retry(fill->status) && fill->extends == NULL) {
        file_remove(work->env, fill->path, fill->file);
        fill->file = NULL;
    }
}

/* ---- results ------------------------------------------------------------- */
static void fill_free(struct wal_fill *fill)
{
    mem_free(fill->meta);
    mem_free(fill);
}

static void fill_ok(struct wal *wal, struct wal_fill *fill)
{
    if (wal->zero_fill.no_space_logged) {
        wal->zero_fill.no_space_logged = false;
        log_info("wal", "created a new WAL file after earlier failures path=%s",
                 LOG_VALUE(fill->path));
    }
    if (fill->extends == NULL) {
        wal_file_add(wal, fill->file, fill->at);
    } else {
        wal_file_extended(wal, fill->extends, fill->at);
    }
}

static void fill_failed(struct wal *wal, struct wal_fill *fill)
{
    if (!may_retry(fill->status)) {
        env_fatal(wal->env, "cannot create WAL file %s: %s", fill->path,
                  err_text(fill->status));
    }
    /* The shortage ends when a file is recycled or disk space is freed. Keep
     * retrying, but log only once. */
    if (!wal->zero_fill.no_space_logged) {
        log_warn("wal",
                 "cannot create another WAL file: %s; existing files are "
                 "reused once they are flushed to segments, so writes may be "
                 "delayed path=%s bytes=%llu",
                 err_text(fill->status), LOG_VALUE(fill->path),
                 (unsigned long long)fill->bytes);
    }
    wal->zero_fill.no_space_logged = true;
    wal->zero_fill.pause = WAL_FILL_NO_SPACE;
    wal_relog_set_wanted(&wal->relog, wal_files_free(wal) == 0);
}

/* Ends a finished, failed or cancelled job. A partly written new file is left
 * unused, as after a crash. */
static void fill_end(struct wal *wal)
{
    struct wal_fill *fill = wal->zero_fill.job;
    if (fill->extends != NULL) {
        fill->extends->state = WAL_FILE_FREE;
    }
    wal->zero_fill.job = NULL;
    wal->zero_fill.requested_bytes = 0;
    fill_free(fill);
    if (wal->life != WAL_CLOSING) {
        if (wal->zero_fill.pause == WAL_FILL_NO_PAUSE) {
            wal->zero_fill.pause = WAL_FILL_COOLDOWN;
        }
        env_timer_start(&wal->zero_fill.timer, FILL_COOLDOWN_MS);
    }
}

void wal_fill_drop(struct wal *wal)
{
    struct wal_fill *fill = wal->zero_fill.job;
    if (fill == NULL || fill->running) {
        return;
    }
    if (fill->extends == NULL && fill->file != NULL) {
        env_file_close(fill->file);
    }
    fill_end(wal);
}

/* ---- sizes --------------------------------------------------------------- */
static uint64_t larger(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

/* A file size of at least `bytes`, unless that exceeds wal.file.bytes. */
static uint64_t file_size_for(const struct wal *wal, uint64_t bytes)
{
    bytes = larger(bytes, disk_space_idle_log_file(wal->options.space));
    bytes = larger(bytes, LIMIT_WAL_SMALL_FILE_BYTES);
    return wal_align(wal_min(bytes, wal->options.file_bytes), WAL_BLOCK);
}

/* The size to which files are filled now. */
static uint64_t full_size(const struct wal *wal)
{
    const struct wal_zero_fill *z = &wal->zero_fill;
    uint64_t bytes = file_size_for(wal, z->load_bytes);
    if (z->load_bytes == 0 || !disk_space_for_log(wal->options.space, bytes)) {
        bytes = 0;
    }
    return file_size_for(wal, larger(bytes, z->requested_bytes));
}

/* The disk counts a file from the start of its fill. */
static void report_size(const struct wal *wal)
{
    const struct wal_fill *fill = wal->zero_fill.job;
    disk_space_set_log(
        wal->options.space, wal->options.shard,
        wal_file_bytes(wal) + (fill != NULL ? fill->bytes - fill->from : 0));
}

/* ---- pacing -------------------------------------------------------------- */
void wal_fill_note_write(struct wal *wal, uint64_t ns, uint64_t bytes)
{
    struct wal_zero_fill *z = &wal->zero_fill;
    if (bytes < FILL_PIECE) {
        return;
    }
    z->slow_writes = ns / 1000000 > FILL_SLOW_MS ? z->slow_writes + 1 : 0;
    if (z->slow_writes >= SATURATED_WRITES) {
        z->saturated_until_ms = env_now_ms(wal->env) + SATURATED_MS;
    }
}

static bool is_saturated(const struct wal *wal)
{
    return env_now_ms(wal->env) < wal->zero_fill.saturated_until_ms;
}

static uint64_t allocated_size(const struct wal *wal)
{
    return file_size_for(wal, GROWTH * file_size_for(wal, 0));
}

/* A saturated disk takes seconds to add a file, so the WAL begins one early. */
static bool lacks_spare_space(const struct wal *wal)
{
    uint64_t limit = wal_file_current(wal)->bytes;
    uint64_t spare = limit - wal_min(limit, wal_files_offset(&wal->files));
    for (uint32_t k = 0; k < wal_files_count(&wal->files); k++) {
        const struct wal_file *file = wal_files_at(&wal->files, k);
        spare += file->state == WAL_FILE_FREE ? file->bytes : 0;
    }
    return is_saturated(wal) && spare < allocated_size(wal) / 4 * 3;
}

/* Whether the WAL is about to need the file. */
static bool is_wanted(const struct wal *wal)
{
    const struct wal_file *current = wal_file_current(wal);
    return wal->zero_fill.requested_bytes > 0 ||
           (wal_files_free(wal) == 0 &&
            wal_files_offset(&wal->files) >
                current->bytes - current->bytes / 4);
}

/* Whether zero-filling is too slow for the WAL's current write rate. */
static bool is_behind(const struct wal *wal)
{
    const struct wal_fill *fill = wal->zero_fill.job;
    return fill->at - fill->from <
           2 * (wal_writer_bytes_written(&wal->writer) - fill->logged);
}

/* Whether records have taken the space for the rest of an optional file.
 * Filling it would use up the space that their flush needs. */
static bool rest_does_not_fit(const struct wal *wal, uint64_t rest)
{
    return wal_files_count(&wal->files) >= 2 &&
           !disk_space_has_twice(wal->options.space, rest / 2);
}

/* Whether to allocate the rest of the file at once. The first write to each of
 * its blocks is then slower, but the WAL does not stop to wait for zeros. If
 * so, it makes the file larger, because its fsyncs take seconds too. */
static bool choose_allocation(struct wal *wal)
{
    struct wal_fill *fill = wal->zero_fill.job;
    bool is_late = fill->was_slow && (is_wanted(wal) || is_behind(wal));
    if (!(is_late || is_saturated(wal)) ||
        !disk_space_has_twice(wal->options.space, fill->bytes - fill->at)) {
        return false;
    }
    uint64_t bytes = allocated_size(wal);
    if (bytes > fill->bytes &&
        wal_file_bytes(wal) + bytes - fill->from <= wal->options.bytes_max &&
        disk_space_for_log(wal->options.space, bytes - fill->bytes)) {
        fill->bytes = bytes;
        report_size(wal);
    }
    return true;
}

static void fill_done(struct env_work *work);

static void fill_continue(struct wal *wal)
{
    struct wal_fill *fill = wal->zero_fill.job;
    ASSERT(!fill->running);
    if (wal_watch_is_busy(wal)) {
        env_timer_start(&wal->zero_fill.timer, FILL_PAUSE_MS);
        return;
    }
    if (fill->extends != NULL) { /* the check may have replaced it */
        fill->file = fill->extends->file;
    }
    fill->allocates = choose_allocation(wal);
    bool wanted = is_wanted(wal) || fill->allocates;
    uint64_t rest = fill->bytes - fill->at;
    uint64_t piece = wanted ? FILL_PIECE_WANTED : FILL_PIECE;
    fill->step = rest < piece || fill->allocates ? rest : piece;
    uint64_t size = fill->at + fill->step;
    bool ends_early =
        (wanted && size - fill->from >= wal->options.file_bytes / 4) ||
        (size >= LIMIT_WAL_FIRST_FILE_BYTES && rest_does_not_fit(wal, rest));
    if (size == fill->bytes ||
        (ends_early && size >= wal->zero_fill.requested_bytes)) {
        uint32_t number = fill->extends != NULL
                              ? fill->extends->number
                              : wal_files_count(&wal->files) + 1;
        fill->meta = wal_meta_make(wal, number, size, &fill->meta_size);
    }
    fill->running = true;
    fill->is_urgent = wanted && !fill->allocates;
    fill->step_begun_ms = env_now_ms(wal->env);
    fill->work = (struct env_work){
        .run = fill_run, .done = fill_done, .arg = fill, .env = wal->env};
    io_submit(wanted ? NULL : wal->options.io, IO_FLUSH, wal->env, &fill->work);
}

static void fill_done(struct env_work *work)
{
    struct wal_fill *fill = work->arg;
    struct wal *wal = fill->wal;
    ASSERT(wal->zero_fill.job == fill);
    bool over = fill->status != ERR_OK || fill->meta != NULL;
    fill->running = false;
    fill->was_slow = env_now_ms(wal->env) - fill->step_begun_ms > FILL_SLOW_MS;
    fill->at += fill->step;
    wal->zero_fill.urgent_bytes += fill->is_urgent ? fill->step : 0;
    if (wal_watch_is_busy(wal) && wal->life != WAL_CLOSING) {
        wal_turn_defer(wal); /* the check has waited for this step */
    }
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
        fill_continue(wal);
    } else {
        env_timer_start(&wal->zero_fill.timer, FILL_PAUSE_MS);
    }
}

/* ---- scheduling ---------------------------------------------------------- */
/* Whether an append waits for a larger file than any that can become free. */
static bool lacks_requested_size(const struct wal *wal)
{
    for (uint32_t k = 0; k < wal_files_count(&wal->files); k++) {
        const struct wal_file *file = wal_files_at(&wal->files, k);
        if (file != wal_file_current(wal) &&
            file->bytes >= wal->zero_fill.requested_bytes) {
            return false;
        }
    }
    return true;
}

/* A WAL always needs two files that fit its entries. More is allowed if enough
 * space remains for segments. */
static bool fill_fits(const struct wal *wal, uint64_t more)
{
    return wal_files_count(&wal->files) < 2 ||
           disk_space_for_log(wal->options.space, more) ||
           (lacks_requested_size(wal) &&
            disk_space_has_twice(wal->options.space, more));
}

bool wal_fill_possible(const struct wal *wal)
{
    return wal->zero_fill.job != NULL ||
           (wal->zero_fill.pause != WAL_FILL_NO_SPACE &&
            wal_files_count(&wal->files) < WAL_FILES_MAX &&
            wal_file_bytes(wal) + full_size(wal) <= wal->options.bytes_max &&
            fill_fits(wal, full_size(wal)));
}

static bool fill_needed(const struct wal *wal)
{
    const struct wal_file *current = wal_file_current(wal);
    if (wal_files_count(&wal->files) > 1 &&
        wal->zero_fill.requested_bytes == 0 &&
        wal_files_offset(&wal->files) < current->bytes / 4 &&
        current->bytes >= full_size(wal)) {
        /* No new file is needed yet: the previous file may be free soon. */
        return false;
    }
    if (wal_files_count(&wal->files) == 1 &&
        wal->zero_fill.requested_bytes == 0 && !wal->zero_fill.due &&
        wal_files_offset(&wal->files) < FILL_AFTER_BYTES &&
        wal_files_offset(&wal->files) <
            wal_files_at(&wal->files, 0)->bytes / 4) {
        return false;
    }
    for (uint32_t k = 0; k < wal_files_count(&wal->files); k++) {
        if (wal_files_at(&wal->files, k)->state != WAL_FILE_USED) {
            return false;
        }
    }
    return true;
}

/* Finds a free, undersized file to extend: one that is not needed soon, or is
 * too small for a waiting append. */
static struct wal_file *fill_extends(const struct wal *wal)
{
    uint64_t full = full_size(wal), asked = wal->zero_fill.requested_bytes;
    bool soon =
        wal_files_free(wal) == 1 &&
        wal_files_offset(&wal->files) > wal_file_current(wal)->bytes / 2;
    if (asked == 0 && (soon || is_saturated(wal) ||
                       wal->zero_fill.pause == WAL_FILL_COOLDOWN)) {
        return NULL;
    }
    for (uint32_t k = 0; k < wal_files_count(&wal->files); k++) {
        struct wal_file *file = wal_files_at(&wal->files, k);
        if (file->state == WAL_FILE_FREE && file->bytes < full &&
            (asked == 0 || file->bytes < asked) &&
            wal_file_bytes(wal) - file->bytes + full <=
                wal->options.bytes_max &&
            fill_fits(wal, full - file->bytes)) {
            return file;
        }
    }
    return NULL;
}

/* The size of the next WAL file. A WAL needs two files, so the second is made
 * smaller if the disk is small. */
static uint64_t fill_size(const struct wal *wal)
{
    uint64_t bytes = full_size(wal);
    while (wal_files_count(&wal->files) < 2 &&
           bytes / 2 >= LIMIT_WAL_FIRST_FILE_BYTES &&
           !disk_space_fits(wal->options.space, bytes + bytes / 4)) {
        bytes = wal_align(bytes / 2, WAL_BLOCK);
    }
    return bytes;
}

static void fill_begin(struct wal *wal, struct wal_file *extends)
{
    ASSERT(wal->zero_fill.job == NULL && wal->life != WAL_CLOSING);
    struct wal_fill *fill = mem_zalloc(sizeof *fill);
    fill->wal = wal;
    fill->bytes = extends != NULL ? full_size(wal) : fill_size(wal);
    fill->logged = wal_writer_bytes_written(&wal->writer);
    if (extends != NULL) {
        extends->state = WAL_FILE_FILLING;
        fill->extends = extends;
        fill->from = fill->at = extends->bytes;
    }
    wal_file_path(
        wal->dir,
        extends != NULL ? extends->number : wal_files_count(&wal->files) + 1,
        fill->path);
    wal_meta_path(wal->dir, fill->meta_path);
    memcpy(fill->dir, wal->dir, sizeof fill->dir);
    wal->zero_fill.job = fill;
    report_size(wal);
    fill_continue(wal);
}

/* Erasure changes files without any load. That must not make the WAL grow. */
static bool is_quiet(const struct wal *wal)
{
    uint64_t bytes =
        wal_min(FILL_AFTER_BYTES, wal_file_current(wal)->bytes / 4);
    return wal_file_current(wal)->generation > 1 && !wal->zero_fill.ran_full &&
           wal->zero_fill.requested_bytes == 0 &&
           wal_files_offset(&wal->files) <
               wal_files_begin_bytes(&wal->files) + bytes;
}

void wal_fill_maybe(struct wal *wal)
{
    report_size(wal);
    if (wal->zero_fill.job != NULL) {
        if (!wal->zero_fill.job->running &&
            (is_wanted(wal) || is_behind(wal))) {
            env_timer_stop(&wal->zero_fill.timer);
            fill_continue(wal);
        }
        return;
    }
    if (wal->zero_fill.pause == WAL_FILL_NO_SPACE || is_quiet(wal)) {
        return;
    }
    struct wal_file *extends = fill_extends(wal);
    if (extends != NULL || (wal_fill_possible(wal) &&
                            (fill_needed(wal) || lacks_spare_space(wal)))) {
        fill_begin(wal, extends);
    }
}

void wal_fill_start(struct wal *wal)
{
    report_size(wal);
    wal->zero_fill.file_begun_ms = env_now_ms(wal->env);
    env_timer_start(&wal->zero_fill.timer, FILL_AFTER_MS);
}

static void fill_timer_due(struct env_timer *timer)
{
    struct wal *wal = timer->arg;
    wal->zero_fill.pause = WAL_FILL_NO_PAUSE;
    wal->zero_fill.due = true;
    if (wal->zero_fill.job != NULL && !wal->zero_fill.job->running) {
        fill_continue(wal);
    } else {
        wal_turn_defer(wal);
    }
}

void wal_fill_init(struct wal *wal)
{
    env_timer_init(wal->env, &wal->zero_fill.timer, fill_timer_due, wal);
}

void wal_fill_stop(struct wal *wal)
{
    env_timer_stop(&wal->zero_fill.timer);
}

void wal_fill_request(struct wal *wal, uint64_t bytes)
{
    wal->zero_fill.requested_bytes = bytes > wal->zero_fill.requested_bytes
                                         ? bytes
                                         : wal->zero_fill.requested_bytes;
}

void wal_fill_clear_request(struct wal *wal)
{
    wal->zero_fill.requested_bytes = 0;
}

void wal_fill_file_left(struct wal *wal, bool was_full)
{
    struct wal_zero_fill *z = &wal->zero_fill;
    uint64_t now_ms = env_now_ms(wal->env);
    if (!was_full) {
        z->load_bytes = 0;
    } else if (now_ms - z->file_begun_ms < GROWTH_MS) {
        z->load_bytes =
            larger(z->load_bytes, GROWTH * wal_file_current(wal)->bytes);
    }
    z->ran_full = was_full;
    z->file_begun_ms = now_ms;
}

bool wal_fill_in_progress(const struct wal *wal)
{
    return wal->zero_fill.job != NULL;
}

bool wal_fill_is_writing(const struct wal *wal)
{
    return wal->zero_fill.job != NULL && wal->zero_fill.job->running;
}

bool wal_fill_is_extending(const struct wal *wal, const struct wal_file *file)
{
    return wal->zero_fill.job != NULL && wal->zero_fill.job->extends == file;
}

/* ---- the first file ------------------------------------------------------ */
/* Creates the first WAL file, which is small because startup waits for it. */
enum err wal_file_make_first(struct wal *wal)
{
    uint64_t half = wal_align(wal->options.file_bytes / 2, WAL_BLOCK);
    struct wal_fill fill = {.step =
                                wal_min(wal_min(half, file_size_for(wal, 0)),
                                        LIMIT_WAL_FIRST_FILE_BYTES)};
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
