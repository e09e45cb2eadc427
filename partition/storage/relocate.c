#include "partition/storage/relocate.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/env/restore/file_restore.h"
#include "base/limits.h"
#include "base/mem.h"
#include "partition/partition_impl.h"
#include "partition/storage/removal/removal.h"

/* This name sorts after all others, so the marker is deleted last when its
 * directory is removed. */
#define MOVED_AWAY "~moved-away"
#define INCOMPLETE "~incomplete"
#define PIECE ((size_t)1 << 20)

/* ---- the plan ------------------------------------------------------------ */
static struct stable_file file_of(const struct segment *s, const char *suffix,
                                  uint64_t bytes, kafka_offset end)
{
    struct stable_file f = {.bytes = bytes, .end = end};
    char path[LIMIT_PATH];
    segment_file(path, "", s, suffix);
    ASSERT(strlen(path + 1) < sizeof f.name);
    memcpy(f.name, path + 1, strlen(path + 1) + 1);
    return f;
}

static int by_name(const void *a, const void *b)
{
    const struct stable_file *x = a, *y = b;
    return strcmp(x->name, y->name);
}

static struct stable_file *done_find(const struct relocation *r,
                                     const char *name)
{
    struct stable_file key = {.bytes = 0};
    snprintf(key.name, sizeof key.name, "%.*s", (int)sizeof key.name - 1, name);
    return r->n_done == 0
               ? NULL
               : bsearch(&key, r->done, r->n_done, sizeof key, by_name);
}

static uint64_t done_bytes(const struct relocation *r, const char *name)
{
    const struct stable_file *done = done_find(r, name);
    return done == NULL ? 0 : done->bytes;
}

void relocation_hold(struct partition *p)
{
    files_set_held(p, JOB_MOVE, !partition_is_closed(p));
    recycle_give_up(p);
    recycle_maintain(p); /* now, so that no expired bytes are copied */
}

bool relocation_may_close(const struct partition *p)
{
    return !files_in_use(&p->files, FILES_MISSING);
}

void relocation_release(struct partition *p)
{
    files_set_held(p, JOB_MOVE, false);
}

void relocation_redo_rewritten(struct relocation *r, struct partition *p)
{
    struct rewritten_segments w = files_take_rewritten(p);
    for (size_t i = 0; i < r->n_done; i++) {
        struct segment s = {0};
        char suffix[SEGMENT_SUFFIX_MAX];
        if (segment_name_parse(r->done[i].name, &s.base.v, &s.generation,
                               suffix) &&
            s.base.v >= w.first && s.base.v < w.end) {
            r->done[i].bytes = 0;
        }
    }
}

uint64_t relocation_plan(struct relocation *r, const struct partition *p)
{
    size_t n = partition_segment_count(p);
    uint64_t left = 0;
    mem_free(r->files);
    r->files = mem_alloc((2 * n + 1) * sizeof *r->files);
    r->n_files = r->at = 0;
    for (size_t i = 0; i < n; i++) {
        struct segment s = partition_segment_at(p, i);
        bool closed = i < segments_closed_count(&p->segments);
        /* Omit the active segment's partial last block, which will change. */
        uint64_t bytes =
            closed ? s.bytes : s.bytes / ENV_BLOCK_SIZE * ENV_BLOCK_SIZE;
        if (closed) {
            r->files[r->n_files++] =
                file_of(&s, "side", side_offset(s.slots), s.base);
        }
        r->files[r->n_files++] =
            file_of(&s, "log", bytes, closed ? s.end : s.base);
    }
    for (size_t i = 0; i < r->n_files; i++) {
        const struct stable_file *f = &r->files[i];
        uint64_t done = done_bytes(r, f->name);
        left += f->bytes > done ? f->bytes - done : 0;
    }
    return left;
}

/* ---- copying ------------------------------------------------------------- */
struct copy {
    struct env_file *from, *to;
};

static void copy_close(struct copy *c)
{
    if (c->from != NULL) {
        env_file_close(c->from);
    }
    if (c->to != NULL) {
        env_file_close(c->to);
    }
}

static enum err copy_open(const struct relocation *r, const char *name,
                          struct copy *c)
{
    char path[LIMIT_PATH];
    *c = (struct copy){NULL, NULL};
    snprintf(path, sizeof path, "%s/%s", r->from, name);
    enum err e = env_file_open(r->env, path, ENV_FILE_READ, &c->from);
    if (e == ERR_OK) {
        snprintf(path, sizeof path, "%s/%s", r->to, name);
        e = env_file_open(r->env, path,
                          ENV_FILE_READ | ENV_FILE_WRITE | ENV_FILE_CREATE,
                          &c->to);
    }
    return e;
}

/* Copies the bytes from `at` to `end`, or to the end of the file. */
static enum err copy_bytes(struct relocation *r, const struct copy *c,
                           uint64_t at, uint64_t end)
{
    uint8_t *piece = mem_alloc(PIECE);
    enum err e = ERR_OK;
    while (at < end && e == ERR_OK) {
        size_t got = 0, want = end - at < PIECE ? (size_t)(end - at) : PIECE;
        e = env_file_pread(c->from, piece, want, at, &got);
        if (e == ERR_OK && got > 0) {
            struct iovec iov = {piece, got};
            e = env_file_pwritev(c->to, &iov, 1, at, false);
        }
        at += got;
        r->bytes += got;
        if (got < want) {
            break;
        }
    }
    mem_free(piece);
    return e;
}

/* Makes the copied bytes durable, and compares what the disk returns with the
 * original. ERR_CORRUPT: they differ. */
static enum err sync_and_compare(const struct copy *c, uint64_t at,
                                 uint64_t end)
{
    uint8_t *original = mem_alloc(2 * PIECE), *copy = original + PIECE;
    enum err e = env_file_sync(c->to);
    env_file_evict(c->to, 0, end + ENV_BLOCK_SIZE);
    for (; at < end && e == ERR_OK; at += PIECE) {
        size_t want = end - at < PIECE ? (size_t)(end - at) : PIECE;
        size_t expected = 0, got = 0;
        e = env_file_pread(c->from, original, want, at, &expected);
        e = e == ERR_OK ? env_file_pread(c->to, copy, want, at, &got) : e;
        if (e == ERR_OK &&
            (got < expected || memcmp(original, copy, expected) != 0)) {
            e = ERR_CORRUPT;
        }
    }
    mem_free(original);
    return e;
}

static void note_done(struct relocation *r, const struct stable_file *f,
                      uint64_t bytes)
{
    struct stable_file *done = done_find(r, f->name);
    if (done != NULL) {
        done->bytes = bytes;
        return;
    }
    r->done = mem_realloc(r->done, (r->n_done + 1) * sizeof *r->done);
    r->done[r->n_done] = *f;
    r->done[r->n_done++].bytes = bytes;
    qsort(r->done, r->n_done, sizeof *r->done, by_name);
}

enum err relocation_copy(struct relocation *r, uint64_t most)
{
    while (r->at < r->n_files && most > 0) {
        const struct stable_file *f = &r->files[r->at];
        uint64_t at = done_bytes(r, f->name);
        uint64_t end = f->bytes > at + most ? at + most : f->bytes;
        struct copy c;
        enum err e = at < end ? copy_open(r, f->name, &c) : ERR_OK;
        if (at < end) {
            if (e == ERR_OK && at == 0) { /* discard any earlier copy */
                e = removal_cut(c.to, 0);
            }
            if (e == ERR_OK) {
                e = copy_bytes(r, &c, at, end);
            }
            /* Fsync before closing: a descriptor that is opened later could
             * miss a write error. */
            if (e == ERR_OK) {
                e = sync_and_compare(&c, at, end);
            }
            copy_close(&c);
            if (e == ERR_OK) {
                note_done(r, f, end);
                most -= end - at;
            } else if (e == ERR_NOT_FOUND) {
                end = f->bytes; /* skipped, not done: it may be restored */
            } else {
                return e;
            }
        }
        if (end == f->bytes) {
            r->at++;
            r->reached = f->end.v;
        }
    }
    return ERR_OK;
}

/* ---- marker files -------------------------------------------------------- */
static enum err mark(struct env *env, const char *dir, const char *name)
{
    char path[LIMIT_PATH];
    snprintf(path, sizeof path, "%s/%s", dir, name);
    return env_file_write_whole(env, path, "", 0);
}

/* Removes a marker, which may exist even though its fsync failed. */
static void unmark(struct env *env, const char *dir, const char *name)
{
    char path[LIMIT_PATH];
    snprintf(path, sizeof path, "%s/%s", dir, name);
    removal_discard(env, path, REMOVAL_OBSOLETE);
    (void)!env_dir_sync(env, dir);
}

static void note_file(void *arg, const char *name)
{
    enum relocation_state *state = arg;
    /* The directory listing ends with MOVED_AWAY, so that marker overrides the
     * other states. */
    if (strcmp(name, MOVED_AWAY) == 0) {
        *state = RELOCATION_MOVED_AWAY;
    } else if (strcmp(name, INCOMPLETE) == 0) {
        *state = RELOCATION_INCOMPLETE;
    } else if (name[0] != '~' && *state == RELOCATION_EMPTY) {
        *state = RELOCATION_NONE;
    }
}

enum relocation_state relocation_read_state(struct env *env, const char *dir)
{
    enum relocation_state state = RELOCATION_EMPTY;
    enum err e = env_dir_list(env, dir, note_file, &state);
    return e == ERR_OK ? state : RELOCATION_UNREADABLE;
}

enum err relocation_complete(struct env *env, const char *dir)
{
    char path[LIMIT_PATH];
    snprintf(path, sizeof path, "%s/" INCOMPLETE, dir);
    enum err e = removal_discard(env, path, REMOVAL_OBSOLETE);
    return e == ERR_OK || e == ERR_NOT_FOUND ? env_dir_sync(env, dir) : e;
}

/* ---- the steps of a move ------------------------------------------------- */
enum err relocation_begin(struct relocation *r)
{
    enum err e = removal_discard(r->env, r->to, REMOVAL_COPY);
    if (e == ERR_OK) {
        e = env_subdir_make(r->env, r->to);
    }
    return e == ERR_OK ? mark(r->env, r->to, INCOMPLETE) : e;
}

struct finishing {
    struct relocation *r;
    enum err status;
};

/* Copies the rest of a file. The file may have been truncated since its first
 * part was copied. */
static void finish_one(void *arg, const char *name)
{
    struct finishing *f = arg;
    struct copy c;
    uint64_t size = 0;
    int64_t ms = 0;
    if (f->status != ERR_OK || name[0] == '~' ||
        strstr(name, "." SEGMENT_SPARE) != NULL) {
        return;
    }
    uint64_t done = done_bytes(f->r, name);
    enum err e = copy_open(f->r, name, &c);
    if (e == ERR_OK) {
        e = env_file_size(c.from, &size);
    }
    if (e == ERR_OK && (done == 0 || done > size)) {
        done = 0;
        e = removal_cut(c.to, 0);
    }
    if (e == ERR_OK) {
        e = copy_bytes(f->r, &c, done, size);
    }
    /* Copy the modification time too, because retention may use it. */
    if (e == ERR_OK) {
        e = env_file_time(c.from, &ms);
    }
    if (e == ERR_OK) {
        e = env_file_set_time(c.to, ms);
    }
    if (e == ERR_OK) {
        e = sync_and_compare(&c, done, size);
    }
    copy_close(&c);
    f->status = e;
}

enum err relocation_finish(struct relocation *r)
{
    struct finishing f = {.r = r};
    enum err e = env_dir_list(r->env, r->from, finish_one, &f);
    bool empty = e == ERR_NOT_FOUND; /* nothing was ever flushed */
    e = e == ERR_OK || empty ? f.status : e;
    if (e == ERR_OK) {
        e = env_dir_sync(r->env, r->to);
    }
    if (e == ERR_OK && !empty) {
        e = mark(r->env, r->from, MOVED_AWAY);
        if (e != ERR_OK) {
            /* A leftover marker would make the next startup remove the old
             * directory. */
            unmark(r->env, r->from, MOVED_AWAY);
        }
    }
    if (e != ERR_OK) {
        return e;
    }
    r->counts = true;
    e = relocation_complete(r->env, r->to);
    r->is_told = e == ERR_OK;
    return e;
}

enum err relocation_clean(struct relocation *r)
{
    enum err e = ERR_OK;
    if (r->counts && !r->is_told) {
        /* Mark the copy as complete first. So far, only the marker in the old
         * directory shows that the copy is valid. */
        e = relocation_complete(r->env, r->to);
    }
    const char *dir = r->counts ? r->from : r->to;
    e = e == ERR_OK ? removal_discard(r->env, dir, REMOVAL_COPY) : e;
    /* If a power loss brought this copy back after the replica's deletion, it
     * would be kept as the last one. */
    char parent[LIMIT_PATH];
    snprintf(parent, sizeof parent, "%.*s", (int)(strrchr(dir, '/') - dir),
             dir);
    return e == ERR_OK ? env_dir_sync(r->env, parent) : e;
}

void relocation_free(struct relocation *r)
{
    mem_free(r->from);
    mem_free(r->to);
    mem_free(r->files);
    mem_free(r->done);
    mem_free(r);
}
