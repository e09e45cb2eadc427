#include "partition/storage/watch/segment_watch.h"

#include <stdio.h>
#include <string.h>
#include <utlist.h>

#include "base/assert.h"
#include "base/env/restore/file_restore.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "partition/partition_impl.h"

#define CHECK_MS 1000
#define PARTITIONS_PER_CHECK 256
/* One deleted file suggests more. */
#define HURRY_MS 10
#define HURRY_FOR_MS 1000

enum { LOG, INDEX, FILES };
_Static_assert(FILES == UNRESTORED_FILES, "one entry for each file");

struct active_files {
    struct partition *partition;
    kafka_offset base;
    struct file_use uses[FILES];
    bool misplaced;
};

struct segment_check {
    struct env_work work;
    struct segment_check *next;
    struct partition_shard *shard;
    struct raft_disk *disk;
    bool submitted;
    int n;
    struct active_files all[PARTITIONS_PER_CHECK];
};

/* ---- one replica --------------------------------------------------------- */
static bool take_if_open(struct active_files *a, enum file_kind kind, int file)
{
    struct partition *p = a->partition;
    struct file_key key = {p->number, a->base.v, kind, 0};
    return file_cache_take_open(p->shard->files, &key, &a->uses[file]);
}

/* Returns false if no file of the active segment is open. */
static bool files_take(struct partition *p, struct active_files *a)
{
    *a = (struct active_files){.partition = p,
                               .base = flush_state(&p->flush)->base};
    if (flush_state(&p->flush)->slots == 0 || flush_is_unusable(&p->flush)) {
        return false;
    }
    bool log = take_if_open(a, FILE_LOG_FLUSH, LOG) ||
               take_if_open(a, FILE_LOG_DIRECT, LOG);
    return take_if_open(a, FILE_SIDE_FLUSH, INDEX) || log;
}

static void files_give(struct active_files *a)
{
    for (int i = 0; i < FILES; i++) {
        file_cache_give(a->partition->shard->files, &a->uses[i]);
    }
}

/* Whether the file must be restored at `path`. If a whole data directory has
 * gone, only deleted files of the first one are: another disk goes offline, and
 * a directory that was moved or unmounted still has its files. */
static bool is_misplaced(const struct active_files *a, int file,
                         char path[LIMIT_PATH])
{
    const struct partition *p = a->partition;
    char replicas[LIMIT_PATH];
    if (a->uses[file].file == NULL) {
        return false;
    }
    segment_path(path, p->dir, a->base.v, file == LOG ? "log" : "side");
    enum file_place place = env_file_place(a->uses[file].file, path);
    if (place == FILE_IN_PLACE) {
        return false;
    }
    snprintf(replicas, sizeof replicas, "%.*s",
             (int)(strrchr(p->dir, '/') - p->dir), p->dir);
    return (place == FILE_DELETED && p->disk == NULL) ||
           !env_path_is_missing(p->env, replicas);
}

static void log_restore(const struct partition *p, const char *path, enum err e)
{
    if (e == ERR_OK) {
        log_error("partition",
                  "%s: %s was deleted or replaced while the broker was "
                  "running, and has been restored. Never delete files in a "
                  "data directory",
                  p->name, path);
    } else {
        log_error("partition",
                  "%s: %s was deleted or replaced while the broker was "
                  "running, and cannot be restored: %s. Do not stop the "
                  "broker, which still has the file open and keeps trying. If "
                  "the disk is full, enlarge it",
                  p->name, path, err_text(e));
    }
}

void segment_watch_release(struct partition *p)
{
    for (int i = 0; i < FILES; i++) {
        file_cache_give(p->shard->files, &p->unrestored.uses[i]);
    }
    p->unrestored.error = ERR_OK;
    files_set_held(p, JOB_UNRESTORED, false);
}

/* ---- restoring ----------------------------------------------------------- */
struct segment_restore {
    struct env_work work;
    struct segment_restore *next;
    struct raft_disk *disk;
    struct active_files files;
    enum err earlier; /* the error of the previous attempt */
    bool misplaced[FILES];
    enum err status[FILES];
};

static void restore_run(struct env_work *work)
{
    struct segment_restore *r = work->arg;
    char path[LIMIT_PATH];
    for (int i = 0; i < FILES; i++) {
        r->misplaced[i] = is_misplaced(&r->files, i, path);
        if (!r->misplaced[i]) {
            continue;
        }
        r->status[i] = env_file_restore(r->files.uses[i].file, path, 0, NULL);
        if (r->status[i] == ERR_OK || r->status[i] != r->earlier) {
            log_restore(r->files.partition, path, r->status[i]);
        }
    }
}

static struct segment_restore *restore_new(const struct active_files *files)
{
    struct segment_restore *r = mem_zalloc(sizeof *r);
    r->files = *files;
    r->disk = files->partition->disk;
    r->earlier = files->partition->unrestored.error;
    return r;
}

/* Returns true if the worker restored a file. */
static bool restore_end(struct segment_restore *r)
{
    struct active_files *a = &r->files;
    struct partition *p = a->partition;
    bool any = false;
    segment_watch_release(p);
    for (int i = 0; i < FILES; i++) {
        if (!r->misplaced[i]) {
            continue;
        }
        if (r->status[i] != ERR_OK) {
            p->unrestored.error = r->status[i];
            files_set_held(p, JOB_UNRESTORED, true);
            p->unrestored.uses[i] = a->uses[i];
            a->uses[i] = (struct file_use){0};
        } else {
            any = true;
            files_note_rewrite(p, &(struct segment){.base = a->base});
            file_cache_forget_kinds(
                p->shard->files, p->number, a->base.v,
                i == LOG ? 1U << FILE_LOG | 1U << FILE_LOG_DIRECT |
                               1U << FILE_LOG_FLUSH
                         : 1U << FILE_SIDE | 1U << FILE_SIDE_FLUSH);
        }
    }
    files_give(a);
    mem_free(r);
    return any;
}

static void last_restore_done(struct env_work *work)
{
    struct segment_restore *r = work->arg;
    struct partition *p = r->files.partition;
    (void)restore_end(r);
    partition_unref(p);
}

bool segment_watch_closed(struct partition *p)
{
    struct active_files a;
    ASSERT(p->refs == 0);
    /* Another disk may have been closed because it hangs. */
    if (p->disk != NULL || p->unrestored.checked_last || !files_take(p, &a)) {
        segment_watch_release(p);
        return true;
    }
    struct segment_restore *r = restore_new(&a);
    p->unrestored.checked_last = true;
    p->refs = 1;
    partition_work(p->env, &r->work, restore_run, last_restore_done, r);
    return false;
}

/* ---- the checks ---------------------------------------------------------- */
static void check_run(struct env_work *work)
{
    struct segment_check *c = work->arg;
    char path[LIMIT_PATH];
    for (int i = 0; i < c->n; i++) {
        struct active_files *a = &c->all[i];
        a->misplaced =
            is_misplaced(a, LOG, path) || is_misplaced(a, INDEX, path);
    }
}

static void hurry(struct partition *p)
{
    struct segment_watch *w = &p->shard->watch;
    w->hurry_until_ms = env_now_ms(p->env) + HURRY_FOR_MS;
    env_timer_start(&w->timer, HURRY_MS);
}

/* A transfer has taken the place of the files that could not be restored. It
 * may have extended an empty file, in the belief that the rest was there. */
static void verify_replaced(struct partition *p)
{
    partition_salvage(p, SALVAGE_EXACT);
}

static void restore_done(struct env_work *work)
{
    struct segment_restore *r = work->arg;
    struct partition *p = r->files.partition;
    bool was_missing = r->earlier != ERR_OK;
    LL_DELETE(p->shard->watch.restores, r);
    bool restored = restore_end(r);
    files_release(p, JOB_RESTORE);
    if (restored && p->life == PARTITION_OPEN) {
        bypass_invalidate(p); /* runs may have gone to another file */
        flush_request_snapshot(p);
        repair_verify_all(p, SALVAGE_EXACT);
        hurry(p);
    } else if (was_missing && p->unrestored.error == ERR_OK) {
        verify_replaced(p);
    }
    partition_unref(p);
}

/* Starts at once if it can, before the next flush begins. A disk restores one
 * replica at a time, and leaves the others to the next check. */
static void try_restore(struct partition *p)
{
    struct segment_watch *w = &p->shard->watch;
    struct segment_restore *r;
    struct active_files a;
    LL_SEARCH_SCALAR(w->restores, r, disk, p->disk);
    if (r != NULL || p->life != PARTITION_OPEN || raft_disk_is_dead(p->disk)) {
        files_cancel(p, JOB_RESTORE);
        return;
    }
    if (!files_request(p, JOB_RESTORE, try_restore)) {
        return;
    }
    (void)files_take(p, &a);
    r = restore_new(&a);
    LL_PREPEND(w->restores, r);
    files_acquire(p, JOB_RESTORE);
    partition_ref(p);
    partition_work(p->env, &r->work, restore_run, restore_done, r);
}

static void check_done(struct env_work *work)
{
    struct segment_check *c = work->arg;
    LL_DELETE(c->shard->watch.checks, c);
    for (int i = 0; i < c->n; i++) {
        struct partition *p = c->all[i].partition;
        files_give(&c->all[i]);
        if (c->all[i].misplaced || p->unrestored.error != ERR_OK) {
            try_restore(p);
        }
        partition_unref(p);
    }
    mem_free(c);
}

static void check_add(struct partition *p)
{
    struct segment_watch *w = &p->shard->watch;
    struct segment_check *c;
    struct active_files a;
    LL_SEARCH_SCALAR(w->checks, c, disk, p->disk);
    if ((c != NULL && c->submitted) || p->life != PARTITION_OPEN ||
        raft_disk_is_dead(p->disk)) {
        return;
    }
    if (!files_take(p, &a)) {
        if (p->unrestored.error != ERR_OK) {
            segment_watch_release(p);
            verify_replaced(p);
        }
        return;
    }
    if (c == NULL) {
        c = mem_zalloc(sizeof *c);
        c->shard = p->shard;
        c->disk = p->disk;
        LL_PREPEND(w->checks, c);
    }
    ASSERT(c->n < PARTITIONS_PER_CHECK);
    c->all[c->n++] = a;
    partition_ref(p);
}

static void watch_due(struct env_timer *timer)
{
    struct partition_shard *shard = timer->arg;
    struct segment_watch *w = &shard->watch;
    struct env *env = shard->options.env;
    struct partition_link *l = shard->partitions.next;
    for (int n = 0; l != &shard->partitions && n < PARTITIONS_PER_CHECK;
         l = l->next) {
        struct partition *p = LINK_OF(struct partition, link, l);
        if (p->number >= w->next_number) {
            w->next_number = p->number + 1;
            check_add(p);
            n++;
        }
    }
    if (l == &shard->partitions) {
        w->next_number = 0;
    }
    for (struct segment_check *c = w->checks; c != NULL; c = c->next) {
        if (!c->submitted) {
            c->submitted = true;
            partition_work(env, &c->work, check_run, check_done, c);
        }
    }
    env_timer_start(timer,
                    env_now_ms(env) < w->hurry_until_ms ? HURRY_MS : CHECK_MS);
}

void segment_watch_start(struct partition_shard *shard)
{
    env_timer_init(shard->options.env, &shard->watch.timer, watch_due, shard);
    env_timer_start(&shard->watch.timer, CHECK_MS);
}

void segment_watch_stop(struct partition_shard *shard)
{
    ASSERT(shard->watch.checks == NULL && shard->watch.restores == NULL);
    env_timer_stop(&shard->watch.timer);
}
