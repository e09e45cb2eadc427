#include "partition/storage/removal/removal.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/env/restore/file_restore.h"
#include "base/limits.h"
#include "base/log/log.h"
#include "partition/storage/segment.h"

/* The most .aside copies of one file name. A further copy replaces the last
 * one. */
#define ASIDE_COPIES_MAX 4

/* ---- the decision -------------------------------------------------------- */
/* The first row applies whose reason matches and whose fact holds. Each reason
 * ends with a row that needs no fact. */
/* clang-format off */
static const struct rule {
    enum removal_reason reason;
    unsigned fact;
    enum removal_action action;
} rules[] = {
    {REMOVAL_UNFINISHED, 0,                    REMOVAL_DELETE},
    {REMOVAL_OBSOLETE,   0,                    REMOVAL_DELETE},

    {REMOVAL_EXPIRED,    REMOVAL_DISK_FAILED,  REMOVAL_LEAVE},
    {REMOVAL_EXPIRED,    REMOVAL_LAST_COPY,    REMOVAL_SAVE},
    {REMOVAL_EXPIRED,    REMOVAL_RECYCLABLE,   REMOVAL_RECYCLE},
    {REMOVAL_EXPIRED,    0,                    REMOVAL_DELETE},

    {REMOVAL_UNLISTED,   REMOVAL_DISK_FAILED,  REMOVAL_LEAVE},
    {REMOVAL_UNLISTED,   REMOVAL_LAST_COPY,    REMOVAL_SAVE},
    {REMOVAL_UNLISTED,   0,                    REMOVAL_DELETE},

    {REMOVAL_LEFTOVER,   REMOVAL_LAST_COPY,    REMOVAL_SAVE},
    {REMOVAL_LEFTOVER,   REMOVAL_RECORDS_LOST, REMOVAL_SAVE},
    {REMOVAL_LEFTOVER,   REMOVAL_LOG_IN_DOUBT, REMOVAL_SET_ASIDE},
    {REMOVAL_LEFTOVER,   0,                    REMOVAL_DELETE},

    {REMOVAL_UNUSABLE,   0,                    REMOVAL_SET_ASIDE},

    {REMOVAL_WAS_ASIDE,  REMOVAL_RECORDS_LOST, REMOVAL_SAVE},
    {REMOVAL_WAS_ASIDE,  REMOVAL_LOG_IN_DOUBT, REMOVAL_LEAVE},
    {REMOVAL_WAS_ASIDE,  0,                    REMOVAL_DELETE},

    {REMOVAL_FOREIGN,    0,                    REMOVAL_SAVE},

    {REMOVAL_DIRECTORY,  0,                    REMOVAL_DELETE_UNSAVED},

    {REMOVAL_COPY,       REMOVAL_LAST_COPY,    REMOVAL_SAVE},
    {REMOVAL_COPY,       0,                    REMOVAL_DELETE},
};
/* clang-format on */

enum removal_action removal_decide(struct removal_cause cause)
{
    const struct rule *r = rules;
    ASSERT(cause.reason < REMOVAL_REASONS && cause.facts <= REMOVAL_ALL_FACTS);
    while (r->reason != cause.reason || (r->fact & ~cause.facts) != 0) {
        r++;
        ASSERT(r < rules + sizeof rules / sizeof rules[0]);
    }
    return r->action;
}

/* ---- files --------------------------------------------------------------- */
bool removal_has_suffix(const char *name, const char *suffix)
{
    size_t n = strlen(name), k = strlen(suffix);
    return n >= k && strcmp(name + n - k, suffix) == 0;
}

static int length_without(const char *path, const char *suffix)
{
    return (int)(strlen(path) -
                 (removal_has_suffix(path, suffix) ? strlen(suffix) : 0));
}

/* Adds a number if the name is taken, because the earlier file may be the
 * better copy. */
static enum err set_file_aside(struct env *env, const char *path)
{
    char to[LIMIT_PATH + 32];
    int stem = length_without(path, REMOVAL_ASIDE_SUFFIX);
    enum err e = ERR_OK;
    for (int i = 0; i < ASIDE_COPIES_MAX && e == ERR_OK; i++) {
        struct env_file *file;
        snprintf(to, sizeof to, "%.*s%s%.0d%s", stem, path, i > 0 ? "." : "", i,
                 REMOVAL_ASIDE_SUFFIX);
        e = env_file_open(env, to, ENV_FILE_READ, &file);
        if (e == ERR_OK) {
            env_file_close(file);
        }
    }
    return e == ERR_OK || e == ERR_NOT_FOUND ? env_file_rename(env, path, to)
                                             : e;
}

static enum err save_file(struct env *env, const char *path, const char *suffix)
{
    char stem[LIMIT_PATH], to[LIMIT_PATH];
    snprintf(stem, sizeof stem, "%.*s",
             length_without(path, REMOVAL_ASIDE_SUFFIX), path);
    enum err e = env_path_unused(env, stem, suffix, to);
    return e == ERR_OK ? env_file_rename(env, path, to) : e;
}

static enum err save_foreign_file(struct env *env, const char *path,
                                  uint32_t owner)
{
    char suffix[32];
    snprintf(suffix, sizeof suffix, ".%08x" REMOVAL_SAVED_SUFFIX, owner);
    return save_file(env, path, suffix);
}

static enum err recycle_file(struct env *env, const char *path)
{
    char spare[LIMIT_PATH + 32];
    struct env_file *file;
    ASSERT(removal_has_suffix(path, ".log"));
    snprintf(spare, sizeof spare, "%.*s." SEGMENT_SPARE,
             length_without(path, ".log"), path);
    enum err e = env_file_open(env, path, ENV_FILE_READ, &file);
    if (e == ERR_OK) {
        /* Overwriting the file would destroy a copy made with a hard link. */
        e = env_file_has_links(file) ? ERR_BUSY : ERR_OK;
        env_file_close(file);
    }
    e = e == ERR_OK ? env_file_rename(env, path, spare) : e;
    if (e != ERR_OK) {
        (void)!env_file_unlink(env, path);
    }
    return e;
}

/* ---- directories --------------------------------------------------------- */
struct move {
    struct env *env;
    const char *from, *prefix, *to;
    unsigned moved;
    enum err status;
};

static void move_file(void *arg, const char *name)
{
    struct move *m = arg;
    char from[LIMIT_PATH], to[2 * LIMIT_PATH];
    if (name[0] == '~' || m->status != ERR_OK ||
        strncmp(name, m->prefix, strlen(m->prefix)) != 0) {
        return;
    }
    snprintf(from, sizeof from, "%s/%s", m->from, name);
    snprintf(to, sizeof to, "%s/%s", m->to, name);
    m->status = m->moved++ == 0 ? env_dir_make(m->env, m->to) : ERR_OK;
    if (m->status == ERR_OK && !env_path_is_missing(m->env, to)) {
        /* An earlier file of that name was moved there. */
        char earlier[LIMIT_PATH];
        m->status = env_path_unused(m->env, to, REMOVAL_SAVED_SUFFIX, earlier);
        if (m->status == ERR_OK) {
            m->status = env_file_rename(m->env, to, earlier);
        }
    }
    if (m->status == ERR_OK) {
        m->status = env_file_rename(m->env, from, to);
    }
}

enum err removal_move_files(struct env *env, const char *from,
                            const char *prefix, const char *to)
{
    struct move m = {.env = env, .from = from, .prefix = prefix, .to = to};
    enum err e = env_dir_list(env, from, move_file, &m);
    e = e == ERR_OK ? m.status : e;
    if (e == ERR_OK && !env_path_is_missing(env, to)) {
        e = env_dir_sync(env, to); /* also for an earlier attempt */
        e = e == ERR_OK ? env_dir_sync(env, from) : e;
    }
    return e;
}

static enum err delete_directory(struct env *env, const char *dir)
{
    enum err e = env_dir_remove(env, dir);
    return e == ERR_NOT_FOUND ? ERR_OK : e;
}

struct clearing {
    struct env *env;
    const char *dir;
    unsigned n_saved;
    enum err status;
};

static void count_saved(void *arg, const char *name)
{
    struct clearing *c = arg;
    c->n_saved += removal_has_suffix(name, REMOVAL_SAVED_SUFFIX);
}

static void delete_unless_saved(void *arg, const char *name)
{
    struct clearing *c = arg;
    char path[LIMIT_PATH];
    if (c->status != ERR_OK || removal_has_suffix(name, REMOVAL_SAVED_SUFFIX)) {
        return;
    }
    snprintf(path, sizeof path, "%s/%s", c->dir, name);
    enum err e = env_file_unlink(c->env, path);
    /* The name may be that of a subdirectory. */
    c->status =
        e == ERR_OK || env_dir_remove(c->env, path) == ERR_OK ? ERR_OK : e;
}

/* Creates nothing, so that it frees space on a full disk too. The deletions are
 * durable before the rename, because nothing cleans up a .kept directory. */
static enum err delete_unsaved(struct env *env, const char *dir)
{
    struct clearing c = {.env = env, .dir = dir};
    char to[LIMIT_PATH];
    enum err e = env_dir_list(env, dir, count_saved, &c);
    if (e != ERR_OK) {
        return e == ERR_NOT_FOUND ? ERR_OK : e;
    }
    if (c.n_saved == 0) {
        return delete_directory(env, dir);
    }
    e = env_dir_list(env, dir, delete_unless_saved, &c);
    e = e == ERR_OK ? c.status : e;
    e = e == ERR_OK ? env_dir_sync(env, dir) : e;
    e = e == ERR_OK ? env_path_unused(env, dir, REMOVAL_KEPT_SUFFIX, to) : e;
    e = e == ERR_OK ? env_file_rename(env, dir, to) : e;
    if (e == ERR_OK) {
        log_warn("disk",
                 "the kept files of a removed directory are now in %s; "
                 "`flotilla log kept` shows what to do with them files=%u",
                 to, c.n_saved);
    }
    return e;
}

static enum err save_directory(struct env *env, const char *dir)
{
    char to[LIMIT_PATH];
    snprintf(to, sizeof to, "%s" REMOVAL_SAVED_SUFFIX, dir);
    enum err e = removal_move_files(env, dir, "", to);
    if (e == ERR_OK && !env_path_is_missing(env, to)) {
        log_warn("disk",
                 "moved an unused copy of a replica to %s; delete it when the "
                 "partition is healthy",
                 to);
    }
    return e == ERR_OK ? delete_directory(env, dir) : e;
}

/* ---- applying the decision ----------------------------------------------- */
enum err removal_apply(struct env *env, const char *path,
                       struct removal_cause cause)
{
    bool is_directory = cause.reason == REMOVAL_COPY;
    switch (removal_decide(cause)) {
        case REMOVAL_LEAVE:
            break;
        case REMOVAL_DELETE:
            return is_directory ? delete_directory(env, path)
                                : env_file_unlink(env, path);
        case REMOVAL_DELETE_UNSAVED:
            return delete_unsaved(env, path);
        case REMOVAL_RECYCLE:
            return recycle_file(env, path);
        case REMOVAL_SET_ASIDE:
            return set_file_aside(env, path);
        case REMOVAL_SAVE:
            if (cause.reason == REMOVAL_FOREIGN) {
                return save_foreign_file(env, path, cause.owner);
            }
            return is_directory ? save_directory(env, path)
                                : save_file(env, path, REMOVAL_SAVED_SUFFIX);
    }
    return ERR_OK;
}

enum err removal_discard(struct env *env, const char *path,
                         enum removal_reason reason)
{
    ASSERT(reason == REMOVAL_UNFINISHED || reason == REMOVAL_OBSOLETE ||
           reason == REMOVAL_DIRECTORY || reason == REMOVAL_COPY);
    return removal_apply(env, path, (struct removal_cause){.reason = reason});
}

enum err removal_apply_segment(struct env *env, const char *dir,
                               const struct segment *segment,
                               struct removal_cause cause)
{
    char path[LIMIT_PATH];
    segment_file(path, dir, segment, "log");
    enum err e = removal_apply(env, path, cause);
    segment_file(path, dir, segment, "side");
    cause.facts &= ~(unsigned)REMOVAL_RECYCLABLE;
    enum err index = removal_apply(env, path, cause);
    return (e == ERR_OK || e == ERR_NOT_FOUND) && index != ERR_OK &&
                   index != ERR_NOT_FOUND
               ? index
               : e;
}

/* ---- replacing and cutting ----------------------------------------------- */
enum err removal_replace(struct env *env, const char *from, const char *to)
{
    const char *slash = strrchr(from, '/');
    ASSERT(slash != NULL && strncmp(from, to, (size_t)(slash + 1 - from)) == 0);
    ASSERT(!removal_has_suffix(to, REMOVAL_ASIDE_SUFFIX) &&
           !removal_has_suffix(to, REMOVAL_SAVED_SUFFIX));
    return env_file_rename(env, from, to);
}

enum err removal_cut(struct env_file *file, uint64_t size)
{
    uint64_t now;
    enum err e = env_file_size(file, &now);
    return e == ERR_OK && now > size ? env_file_truncate(file, size) : e;
}
